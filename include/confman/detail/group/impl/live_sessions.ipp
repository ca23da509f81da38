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
  if (revoking_.size() == max_revocations || !revoking_.insert(id).second) return;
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
  if (const auto* response = std::get_if<live_response>(&m.body)) {
    own_.answered(*response, now);
  } else if (const auto* renewed = std::get_if<lease_renewal_response>(&m.body)) {
    of_clients_.answered(*renewed);
  } else if (core_.role() != role::leader) {
    return {};
  } else if (const auto* batch = std::get_if<lease_renewal_request>(&m.body)) {
    if (batch->leases.empty() || batch->leases.size() > max_renewed_together) return errc::bad_command;
    ask({m.from, m.incarnation, batch->number, batch->leases}, now);
  } else {
    const auto& request = std::get<live_request>(m.body);
    expiry_.heard(m.incarnation, request.given_up);
    ask({m.from, m.incarnation, request.number}, now);
  }
  return {};
}

CONFMAN_DECL void live_sessions::follow(const entry& e) {
  seen_ = map_.live().changes();
  // The change may have been a snapshot's, which a leader never installs.
  if (e.type != entry_type::command) return;
  const result<command_view> command = decode(e.payload, map_.reads());
  if (!command) return;
  if (command->kind == command_kind::live_open) expiry_.opened(e.index.value());
  if (command->kind == command_kind::live_revoke) expiry_.revoked(packed_number(command->value, 0));
  if (command->kind != command_kind::live_end) return;
  for (std::size_t i = 0; i < count_packed(command->value); ++i)
    expiry_.ended(packed_number(command->value, i));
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

CONFMAN_DECL void live_sessions::answer(const asked& by, tick_count now) {
  const auto respond = [&](auto response, auto& here, auto... time) {
    if (by.from == core_.options().self)
      here.answered(response, time...);
    else
      owner_.send(core_.envelope(by.from, std::move(response)));
  };
  if (by.of_clients.empty())
    respond(live_response{by.number, expiry_.alive(by.incarnation)}, own_, now);
  else
    respond(lease_renewal_response{by.number, expiry_.renew(by.of_clients)}, of_clients_);
}

CONFMAN_DECL void live_sessions::proceed(tick_count now) {
  const raft_options& self = core_.options();
  expiry_.end_due();
  for (; !silent_.empty() && revoking_.size() < max_revocations; silent_.pop_back())
    revoke(silent_.back(), now);
  for (const asked& by : std::exchange(waiting_, {})) ask(by, now);
  for (const asked& by : std::exchange(confirmed_, {})) answer(by, now);
  for (lease_renewal_request& batch : of_clients_.next(formats_.leader_reads(core_), now)) {
    if (core_.leader() == self.self)
      ask({self.self, self.incarnation, batch.number, std::move(batch.leases)}, now);
    else
      owner_.send(core_.envelope(core_.leader(), std::move(batch)));
  }
  const std::optional<live_request> request = own_.next(now);
  for (const std::uint64_t id : own_.take_revocations()) revoke(id, now);
  if (!request) return;
  if (core_.leader() != self.self) return owner_.send(core_.envelope(core_.leader(), *request));
  expiry_.heard(self.incarnation, request->given_up);
  ask({self.self, self.incarnation, request->number}, now);
}

CONFMAN_DECL void live_sessions::leadership(bool leads) {
  confirmed_.clear();
  waiting_.clear();
  expiry_.lose_leadership();
  expiry_.follow(!leads && core_.leader());
  silent_ = leads ? expiry_.lead() : std::vector<std::uint64_t>();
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
  if (checks_.empty()) return never;
  const tick_count now = time_at(owner_.boot_time()), next = checks_.begin()->first;
  // The group's ticks may be longer than those here.
  return now < next ? std::max<tick_count>(options_.shortest(next - now), 1) : 1;
}

CONFMAN_DECL std::vector<std::uint64_t> lease_expiry::lead() {
  leads_ = true;
  looked_at_ = owner_.boot_time();
  const tick_count now = led_since_ = read_clock();
  const auto has_ended = [this](const auto& each) { return !map_.live().find(each.first); };
  std::erase_if(revoked_at_, has_ended);  // A snapshot does not report its changes.
  std::vector<std::uint64_t> silent;
  for (const detail::live_session_row& s : *map_.live().image()) {
    tick_count passed = 0;
    if (s.revoked) {
      const detail::boot_time since = revoked_at_.try_emplace(s.id, looked_at_).first->second;
      passed = std::min(static_cast<tick_count>((looked_at_ - since) / options_.tick), now);
    } else if (const auto sum = silence_.find(s.id);
               sum != silence_.end() && sum->second >= timeout(s.time_to_live_ms)) {
      silent.push_back(s.id);
    }
    start_timer(s, now - passed);
  }
  return silent;
}

// A lease that has outlasted its time under another leader was alive then.
CONFMAN_DECL void lease_expiry::follow(bool has_other_leader) {
  if (silence_.empty()) return;
  const detail::boot_time now = owner_.boot_time();
  const auto term = static_cast<tick_count>((now - follows_since_.value_or(now)) / options_.tick);
  follows_since_ = has_other_leader ? std::optional(now) : std::nullopt;
  std::erase_if(silence_, [&](const auto& each) {
    const detail::live_session_row* const s = map_.live().find(each.first);
    return !s || term >= timeout(s->time_to_live_ms);
  });
  if (silence_.empty()) follows_since_.reset();
}

// A live holder may well be silent during a short term, so such a term counts half.
CONFMAN_DECL void lease_expiry::lose_leadership() {
  if (!std::exchange(leads_, false)) return;
  const tick_count now = read_clock();
  for (const auto& [id, t] : timers_) {
    const detail::live_session_row* const s = map_.live().find(id);
    if (!s || t.revoked || t.heard > led_since_) {
      silence_.erase(id);
    } else {
      const tick_count term = now - led_since_;
      silence_[id] += 2 * term >= timeout(s->time_to_live_ms) ? term : term / 2;
    }
  }
  timers_.clear();
  checks_.clear();
}

inline void lease_expiry::start_timer(const detail::live_session_row& s, tick_count now) {
  timer& t = timers_.try_emplace(s.id, timer{now, never, s.revoked}).first->second;
  schedule(s.id, t, t.heard + timeout(s.time_to_live_ms));
}

inline void lease_expiry::renew(std::uint64_t id, timer& t, tick_count now) {
  t.heard = now;
  if (!silence_.empty()) silence_.erase(id);
}

inline void lease_expiry::schedule(std::uint64_t id, timer& t, tick_count at) {
  checks_.erase({std::exchange(t.check_at, at), id});
  checks_.emplace(at, id);
}

// The entry that opens a session counts as its first keep-alive.
CONFMAN_DECL void lease_expiry::opened(std::uint64_t id) {
  if (const detail::live_session_row* const s = leads_ ? map_.live().find(id) : nullptr)
    start_timer(*s, read_clock());
}

// A revoked session is never confirmed again, so its timer runs from the revocation.
CONFMAN_DECL void lease_expiry::revoked(std::uint64_t id) {
  if (const detail::live_session_row* const s = map_.live().find(id); s && s->revoked)
    revoked_at_.try_emplace(id, owner_.boot_time());
  const auto found = timers_.find(id);
  if (found == timers_.end() || std::exchange(found->second.revoked, true)) return;
  found->second.heard = read_clock();
}

CONFMAN_DECL void lease_expiry::ended(std::uint64_t id) {
  silence_.erase(id);
  revoked_at_.erase(id);
  const auto found = timers_.find(id);
  if (found == timers_.end()) return;
  checks_.erase({found->second.check_at, id});
  timers_.erase(found);
}

CONFMAN_DECL void lease_expiry::heard(incarnation_id incarnation,
                                      const std::vector<std::uint64_t>& given_up) {
  const tick_count now = read_clock();
  const auto timer_of = [&](std::uint64_t id) -> timer* {
    const detail::live_session_row* const s = map_.live().find(id);
    const auto found =
        s && !s->is_of_client() && s->incarnation == incarnation ? timers_.find(id) : timers_.end();
    return found == timers_.end() || found->second.ending ? nullptr : &found->second;
  };
  for (const std::uint64_t id : map_.live().of_members())
    if (timer* const t = timer_of(id); t && !t->revoked) renew(id, *t, now);
  for (const std::uint64_t id : given_up) {
    timer* const t = timer_of(id);
    if (!t) continue;
    t->given_up = true;
    schedule(id, *t, now);
  }
}

inline bool lease_expiry::is_alive(const detail::live_session_row& s) const {
  const auto found = timers_.find(s.id);
  return found != timers_.end() && !s.revoked && !found->second.ending;
}

CONFMAN_DECL std::vector<std::uint64_t> lease_expiry::alive(incarnation_id incarnation) const {
  std::vector<std::uint64_t> ids;
  for (const std::uint64_t id : map_.live().of_members())
    if (const detail::live_session_row& s = *map_.live().find(id);
        s.incarnation == incarnation && is_alive(s))
      ids.push_back(id);
  return ids;
}

CONFMAN_DECL std::vector<std::uint8_t> lease_expiry::renew(const std::vector<lease_proof>& leases) {
  const tick_count now = read_clock();
  std::vector<std::uint8_t> renewed(leases.size());
  for (std::size_t i = 0; i < leases.size(); ++i) {
    const detail::live_session_row* const s = map_.live().find(leases[i].id);
    if (!s || !s->is_verified_by(leases[i].verifier) || !is_alive(*s)) continue;
    renew(s->id, timers_.at(s->id), now);
    renewed[i] = 1;
  }
  return renewed;
}

CONFMAN_DECL tick_count lease_expiry::timeout(std::uint64_t time_to_live_ms) const noexcept {
  const std::uint64_t longest = options_.longest(time_to_live_ms * 1000);
  // One extra tick covers the tick in which the keep-alive arrived, and one covers rounding.
  return longest / static_cast<std::uint64_t>(options_.tick.count()) + 2;
}

CONFMAN_DECL void lease_expiry::end_due() {
  if (checks_.empty()) return;
  const tick_count now = read_clock();
  if (now < paused_until_ || !core_.committed_in_term()) return;
  std::vector<std::uint64_t> due;
  std::size_t keys = 0;
  while (checks_.begin()->first <= now) {
    const std::uint64_t id = checks_.begin()->second;
    timer& t = timers_.at(id);
    const tick_count at = t.given_up ? now : t.heard + timeout(map_.live().find(id)->time_to_live_ms);
    if (at > now) {
      schedule(id, t, at);
      continue;
    }
    // One entry erases no more than a transaction may.
    keys += 1 + map_.live().keys_of(id).size();
    if (!due.empty() && keys > max_transaction_keys) {
      paused_until_ = now + 1;
      break;
    }
    due.push_back(id);
    schedule(id, t, now + 1);  // The log may have no room now.
  }
  if (!due.empty()) propose(due);
}

CONFMAN_DECL void lease_expiry::propose(const std::vector<std::uint64_t>& ids) {
  const std::string value = detail::pack_numbers(ids);
  command_view end;
  end.kind = command_kind::live_end;
  end.value = value;
  end.author = core_.options().self;
  end.timestamp = owner_.wall_time();
  if (core_.propose(encode(end)).code) return;
  for (const std::uint64_t id : ids) {
    timer& t = timers_.at(id);
    t.ending = true;
    checks_.erase({t.check_at, id});
  }
}

}  // namespace confman::detail
