#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/group/live_sessions.hpp"

namespace confman::detail {

// Waits for the confirmation that this member still leads. After a failover the next leader answers the read,
// which confirms nothing, because that leader has not seen the keep-alive. The object deletes itself.
class live_sessions::confirmation final : public read_operation {
 public:
  confirmation(live_sessions& of, const asked& by) : of_(of), by_(by), term_(of.core_.term()) {}
  void complete(std::error_code code) override {
    const std::unique_ptr<confirmation> self(this);
    const bool leads = of_.core_.role() == role::leader && of_.core_.term() == term_;
    if (!code && leads) of_.confirmed_.push_back(by_);
  }
  void abandon() noexcept override { delete this; }

 private:
  live_sessions& of_;
  const asked by_;
  const term_t term_;
};

// A write that revokes a session and then deletes itself. If it fails, keep_alive requests it again.
class live_sessions::revocation final : public write_operation {
 public:
  revocation(live_sessions& of, std::uint64_t session) : of_(of), session_(session) {}
  void complete(std::error_code, const apply_result&) override {
    const std::unique_ptr<revocation> self(this);
    of_.revoking_.erase(session_);
  }
  void abandon() noexcept override { delete this; }

 private:
  live_sessions& of_;
  const std::uint64_t session_;
};

CONFMAN_DECL void live_sessions::revoke(std::uint64_t id, tick_count now) {
  constexpr std::size_t most_in_flight = 64;  // leaves room for the application's writes
  if (revoking_.size() == most_in_flight || !revoking_.insert(id).second) return;
  const std::string value = detail::pack_numbers({id});
  command_view command;
  command.kind = command_kind::live_revoke;
  command.value = value;
  command.author = core_.options().self;
  auto write = std::make_unique<revocation>(*this, id);
  write->command = encode(command);
  write->repeatable = true;
  write->deadline = now + 2 * tick_count{core_.options().election_ticks};
  writes_.submit(*write.release());
}

CONFMAN_DECL shared_bytes live_sessions::begin(const std::shared_ptr<detail::lease_state>& lease) {
  lease->sent(owner_.boot_time());
  own_.add(lease);
  const raft_options& o = core_.options();
  const std::string value = detail::pack_numbers({o.incarnation.value(), o.cluster.value()});
  command_view open;
  open.kind = command_kind::live_open;
  open.value = value;
  open.time_to_live_ms = lease->marked_ms();
  open.author = o.self;
  open.timestamp = owner_.wall_time();
  return encode(open);
}

CONFMAN_DECL std::error_code live_sessions::receive(const message& m, tick_count now) {
  if (const std::error_code error = core_.admit(m)) return error;
  if (const auto* answer = std::get_if<live_response>(&m.body)) {
    own_.answered(*answer, now);
    return {};
  }
  const auto& request = std::get<live_request>(m.body);
  if (core_.role() != role::leader) return {};
  expiry_.heard(m.incarnation, request.given_up);
  ask({m.from, m.incarnation, request.number}, now);
  return {};
}

// If other reads have filled the core's queue, the keep-alive waits in `waiting_` and isn't refused.
CONFMAN_DECL void live_sessions::ask(const asked& by, tick_count now) {
  constexpr std::size_t most_waiting = 1024;
  auto waits = std::make_unique<confirmation>(*this, by);
  waits->deadline = now + 2 * tick_count{core_.options().election_ticks};
  const read_id id = reads_.ask(*waits);
  if (!core_.read(id)) return (void)waits.release();
  reads_.forget(id);
  if (waiting_.size() < most_waiting) waiting_.push_back(by);
}

CONFMAN_DECL void live_sessions::proceed(tick_count now) {
  expiry_.end_due();
  for (const asked& by : std::exchange(waiting_, {})) ask(by, now);
  for (const asked& by : std::exchange(confirmed_, {})) {
    live_response answer{by.number, expiry_.alive(by.incarnation)};
    if (by.from == core_.options().self)
      own_.answered(answer, now);
    else
      owner_.send(core_.envelope(by.from, std::move(answer)));
  }
  const std::optional<live_request> request = own_.next(now);
  for (const std::uint64_t id : own_.take_revocations()) revoke(id, now);
  if (!request) return;
  const raft_options& self = core_.options();
  if (core_.leader() != self.self) return owner_.send(core_.envelope(core_.leader(), *request));
  expiry_.heard(self.incarnation, request->given_up);
  ask({self.self, self.incarnation, request->number}, now);
}

// Reports frequent failovers. Each one restarts all lease timers, so they can keep leases from expiring.
CONFMAN_DECL void live_sessions::watch_leaders(tick_count now) {
  const auto& all = *map_.live().image();
  const tick_count timeout = all.empty() ? 0 : expiry_.timeout(all.front().time_to_live_ms);
  if (now - led_since_ >= timeout) unstable_since_ = now;
  led_since_ = now;
  if (now - unstable_since_ <= 4 * timeout) return;
  unstable_since_ = now;  // the report repeats after the same time
  owner_.on_event(
      {errc::no_leader,
       "leases (live sessions) can't expire, because failovers are too frequent and each new "
       "leader restarts the lease timers. Dead processes keep their locks and ephemeral keys until a leader "
       "is stable. Check for a slow disk, a slow network, or an election_timeout that is too short"});
}

CONFMAN_DECL void live_sessions::leadership(bool leads, tick_count now) {
  confirmed_.clear();
  waiting_.clear();
  if (core_.leader()) watch_leaders(now);
  expiry_.lose_leadership();
  if (leads) expiry_.lead();
}

// A leader calls this at each heartbeat, so a gap of more than an election timeout is a pause of the process.
// The gap doesn't count as time: keep-alives may have arrived that the leader has yet to read.
CONFMAN_DECL tick_count lease_expiry::read_clock() {
  const detail::boot_time time = owner_.boot_time();
  if (time - looked_at_ > options_.tick * static_cast<std::int64_t>(core_.options().election_ticks))
    stood_still_ += time - looked_at_;
  looked_at_ = time;
  return time_at(time);
}

CONFMAN_DECL tick_count lease_expiry::next_in() const noexcept {
  if (next_ == never) return never;
  const tick_count now = time_at(owner_.boot_time());
  // The group's ticks may be longer than those here.
  return now < next_ ? std::max<tick_count>(options_.shortest(next_ - now), 1) : 1;
}

CONFMAN_DECL void lease_expiry::lead() {
  leads_ = true;
  looked_at_ = owner_.boot_time();
  const tick_count now = read_clock();
  leads_since_ = now;
  const auto& all = *map_.live().image();
  newest_ = all.empty() ? 0 : all.back().id;
  follow(now);  // includes earlier revocations
}

CONFMAN_DECL void lease_expiry::lose_leadership() noexcept {
  leads_ = false;
  heard_.clear();
  revoked_.clear();
  given_up_.clear();
  ending_.clear();
  next_ = never;
}

CONFMAN_DECL void lease_expiry::heard(incarnation_id incarnation,
                                      const std::vector<std::uint64_t>& given_up) {
  const tick_count now = read_clock();
  heard_[incarnation] = now;
  for (const std::uint64_t id : given_up) {
    const detail::live_session_row* const s = map_.live().find(id);
    if (!s || s->incarnation != incarnation || ending_.contains(id)) continue;
    given_up_.insert(id);
    next_ = now;
  }
}

CONFMAN_DECL std::vector<std::uint64_t> lease_expiry::alive(incarnation_id incarnation) const {
  std::vector<std::uint64_t> ids;
  for (const detail::live_session_row& s : *map_.live().image())
    if (s.incarnation == incarnation && !s.revoked && !ending_.contains(s.id)) ids.push_back(s.id);
  return ids;
}

CONFMAN_DECL tick_count lease_expiry::timeout(std::uint64_t time_to_live_ms) const noexcept {
  const std::uint64_t longest = options_.longest(time_to_live_ms * 1000);
  // One extra tick covers the tick in which the keep-alive arrived, and one covers rounding.
  return longest / static_cast<std::uint64_t>(options_.tick.count()) + 2;
}

// An entry that opens a session counts as a keep-alive of its process.
CONFMAN_DECL void lease_expiry::follow(tick_count now) {
  seen_ = map_.live().changes();
  const auto& all = *map_.live().image();
  for (auto s = all.rbegin(); s != all.rend() && s->id > newest_; ++s) heard_[s->incarnation] = now;
  if (!all.empty()) newest_ = std::max(newest_, all.back().id);
  const auto gone = [this](std::uint64_t id) { return !map_.live().find(id); };
  std::erase_if(ending_, gone);
  std::erase_if(given_up_, gone);
  std::erase_if(revoked_, [&](const auto& r) { return gone(r.first); });
  for (const detail::live_session_row& s : all)
    if (s.revoked) revoked_.emplace(s.id, now);
  next_ = now;
}

// A revoked session is never confirmed again, so its timer runs from the revocation.
CONFMAN_DECL tick_count lease_expiry::last_heard(const detail::live_session_row& s) const {
  if (const auto since = revoked_.find(s.id); since != revoked_.end()) return since->second;
  const auto spoke = heard_.find(s.incarnation);
  return spoke == heard_.end() ? leads_since_ : spoke->second;
}

CONFMAN_DECL void lease_expiry::end_due() {
  if (!leads_) return;
  if (map_.live().size() == 0 && seen_ == map_.live().changes()) {
    next_ = never;
    return;
  }
  const tick_count now = read_clock();
  if (seen_ != map_.live().changes()) follow(now);
  if (now < next_ || !core_.committed_in_term()) return;
  next_ = never;
  std::vector<std::uint64_t> due;
  std::size_t keys = 0;
  for (const detail::live_session_row& s : *map_.live().image()) {
    if (ending_.contains(s.id)) continue;
    const tick_count at = given_up_.contains(s.id) ? now : last_heard(s) + timeout(s.time_to_live_ms);
    if (at > now) {
      next_ = std::min(next_, at);
      continue;
    }
    // One entry erases no more than a transaction may.
    keys += 1 + map_.live().keys_of(s.id).size();
    if (!due.empty() && keys > max_transaction_keys) {
      next_ = now + 1;
      break;
    }
    due.push_back(s.id);
  }
  if (!due.empty() && !propose(due)) next_ = now + 1;
}

CONFMAN_DECL bool lease_expiry::propose(const std::vector<std::uint64_t>& ids) {
  const std::string value = detail::pack_numbers(ids);
  command_view end;
  end.kind = command_kind::live_end;
  end.value = value;
  end.author = core_.options().self;
  end.timestamp = owner_.wall_time();
  if (core_.propose(encode(end)).code) return false;
  ending_.insert(ids.begin(), ids.end());
  return true;
}

}  // namespace confman::detail
