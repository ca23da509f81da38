#pragma once

#include <algorithm>

#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/map/intents.hpp"

namespace confman::detail {

CONFMAN_DECL std::size_t group_writes::waiting() const noexcept {
  return proposals_.size() + forwarded_.size() + again_.size() + unsent_.size() + held_.size() +
         unseen_.size();
}

CONFMAN_DECL void group_writes::submit(write_operation& operation) {
  if (waiting() >= limits_.max_waiting) return operation.complete(errc::busy, {});
  operation.turn = ++turns_;
  put_back();
  end_unused_roll_call();
  // The write queues after those that wait, so one caller's writes keep their order. The exception is a write
  // that needs a format which the cluster does not write yet.
  if (!unsent_.empty() || !offer(operation)) unsent_.push_back(&operation);
}

CONFMAN_DECL std::error_code group_writes::receive(message&& m) {
  if (const std::error_code error = core_.admit(m)) return error;
  if (auto* plain = std::get_if<forward_request>(&m.body)) {
    accept(m.from, m.term, {plain->request, std::move(plain->command)});
    return {};
  }
  if (auto* request = std::get_if<extended_forward_request>(&m.body)) {
    accept(m.from, m.term, std::move(*request));
    return {};
  }
  const auto& response = std::get<forward_response>(m.body);
  if (response.status == forward_status::unknown && forwarded_.contains(response.request))
    doubt_forwarded();  // that node doesn't lead any more
  else if (write_operation* const w = forwarded_.take(response.request))
    answered(*w, response);
  return {};
}

CONFMAN_DECL void group_writes::applied(const entry& e, const apply_result& result,
                                        const detail::entry_stamps& stamps) {
  proposals_.applied({e.term, e.index}, [&](const proposal& p, bool own) {
    if (own && p.local && stamps.started()) p.local->stamp = stamps.at(e.index.value());
    outcomes_.push_back({p, own, result});
  });
  // An old leader reports no activity of hosts, so all writes through other members count as theirs.
  const format_number leader_reads = formats_.leader_reads(core_);
  if (leader_reads != 0 && leader_reads < extended_messages_format && e.type == entry_type::command &&
      !ours(e.payload))
    if (const auto command = decode(e.payload); command && is_application_write(*command)) hosts_.wrote();
  if (forwarded_.size() == 0) return;
  if (e.term > forwarded_.term()) return end_forwarded();
  if (e.type != entry_type::command || !ours(e.payload)) return;
  write_operation* const w = forwarded_.applied(e, result, unseen_.contains(e.index));
  if (!w) return;
  if (stamps.started()) w->stamp = stamps.at(e.index.value());
  told_by_log_.push_back({w, result});
}

CONFMAN_DECL void group_writes::end_forwarded() {
  forwarded_writes::ended_writes ended = forwarded_.end_term();
  told_by_log_.insert(told_by_log_.end(), ended.answered.begin(), ended.answered.end());
  lost_.insert(lost_.end(), ended.unknown.begin(), ended.unknown.end());
  for (write_operation* const w : ended.never) (ours(w->command) ? again_ : lost_).push_back(w);
}

CONFMAN_DECL void group_writes::tell() {
  std::vector<outcome> decided = std::exchange(outcomes_, {});
  for (const outcome& o : decided) answer(o.p, o.applied, o.result);
  decided.clear();
  if (outcomes_.empty()) outcomes_ = std::move(decided);  // the next batch uses its memory
  for (const answered_write& w : std::exchange(told_by_log_, {}))
    w.operation->complete(w.result.code, w.result);
  for (write_operation* const w : std::exchange(lost_, {})) lose(*w);
}

CONFMAN_DECL void group_writes::visible(log_index at) {
  while (!unseen_.empty() && unseen_.begin()->first <= at) {
    const answered_write k = unseen_.begin()->second;
    unseen_.erase(unseen_.begin());
    k.operation->complete(k.result.code, k.result);
  }
}

CONFMAN_DECL void group_writes::jumped(log_index at) {
  std::vector<write_operation*> lost;
  proposals_.jumped(at, [&](const proposal& p) {
    if (p.local) lost.push_back(p.local);
    if (p.remote) respond(p.remote, {p.request, forward_status::unknown, {}, {}});
  });
  for (write_operation* w : lost) lose(*w);
  // The state has entries of this term, so undecided proposals of earlier terms can no longer be applied.
  const term_t term = core_.log().term_at(at).value_or(term_t{});
  for (const proposal& p : proposals_.take_if([&](const proposal& q) { return q.at.term < term; }))
    outcomes_.push_back({p, false, {}});
  forwarded_.skipped(at);
  if (forwarded_.size() != 0 && forwarded_.term() < term) end_forwarded();
  tell();
}

CONFMAN_DECL void group_writes::leader_heard() {
  if (std::exchange(reachable_, true)) return;
  ask_again();
  offer_unsent();
}

CONFMAN_DECL void group_writes::leader_unreachable() {
  reachable_ = false;
  doubt_forwarded();
}

CONFMAN_DECL void group_writes::leader_changed() {
  leader_ = core_.leader();
  term_ = core_.term();
  reachable_ = true;
  round_trip_.restart();
  leader_is_distant_ = false;
  doubt_forwarded();
  ask_again();
  offer_unsent();
}

CONFMAN_DECL void group_writes::pass_on() {
  if (std::exchange(expects_early_commit_, false)) ask_log();
  if (!held_.empty() && !core_.transferring_to() && !is_behind_followers()) release_held();
  put_back();
  if (unsent_.empty() || undecided()) return;
  const bool now = core_.role() == role::leader
                       ? !core_.transferring_to()
                       : knows_leader() && !forwarded_.full(limits_.max_forwarded / 2 + 1,
                                                            limits_.max_forwarded_bytes / 2 + 1);
  if (now) offer_unsent();
}

CONFMAN_DECL bool group_writes::raise_first() {
  if (gate_.written() >= first_format_ || !gate_.is_unused()) first_format_ = 0;
  if (first_format_ == 0 || core_.role() != role::leader) return false;
  // An earlier leader's entries may still have a write.
  return !gate_.is_current(core_.term()) ||
         formats_.may_write(core_, first_format_, gate_.written()) == cluster_format::answer::soon;
}

CONFMAN_DECL void group_writes::abandon() noexcept {
  const taken writes = take([](const write_operation&) { return true; });
  for (write_operation* w : writes.sent) w->abandon();
  for (write_operation* w : writes.unsent) w->abandon();
}

CONFMAN_DECL bool group_writes::offer(write_operation& operation) {
  const write_gate::verdict may = gate_.check(operation.command);
  if (may.code) return refuse(operation, may.code), true;
  if (undecided()) return false;
  if (holds_own_ && !operation.client) return false;
  if (operation.after != 0 || operation.max_client_leases != 0) {
    const format_number leader_reads = formats_.leader_reads(core_);
    if (leader_reads == 0) return false;
    if (leader_reads < extended_messages_format) {
      if (!operation.in_doubt)
        operation.why = cluster_format::blame(core_.leader(), extended_messages_format);
      return refuse(operation, errc::format_unsupported), true;
    }
  }
  const bool is_load = !operation.client && is_application_write(may.command);
  if (core_.role() == role::leader) {
    if (core_.transferring_to()) return false;
    const conditions are = check_conditions(operation, may.command, !unsent_.empty());
    if (are == conditions::undecided) return false;
    if (are == conditions::unmet) return refuse(operation, errc::busy), true;
    if (const auto may_now = may_write(may); may_now != cluster_format::answer::yes) {
      if (may_now == cluster_format::answer::soon) return false;
      if (!operation.in_doubt) operation.why = formats_.explain(core_, may.needs);
      return refuse(operation, errc::format_unsupported), true;
    }
    const raft_core::proposed proposed = propose_stamped(operation.command);
    if (proposed.code) return refuse(operation, proposed.code), true;
    gate_.proposed(proposed.at.index, may, operation.max_client_leases != 0);
    if (is_load) hosts_.wrote();
    proposals_.add({proposed.at, &operation, {}, 0});
    return true;
  }
  if (!knows_leader() || forwarded_.full(limits_.max_forwarded, limits_.max_forwarded_bytes)) return false;
  if (is_load) hosts_.wrote();
  if (round_trip_.wants(operation.command)) round_trip_.forwarded(operation.command, owner_.boot_time());
  forward(forwarded_.add(operation, {core_.term(), core_.applied()}), operation);
  return true;
}

// The leader decides whether early commit is safe. These conditions only avoid useless requests.
CONFMAN_DECL bool group_writes::wants_early_commit(const write_operation& operation) const noexcept {
  return (leader_is_distant_ || round_trip_.is_long()) && core_.members().incoming.size() == 3 &&
         core_.members().is_voter(core_.options().self) && ours(operation.command);
}

// offer() has checked that the leader of this term can check the write's conditions.
CONFMAN_DECL void group_writes::forward(std::uint64_t request, const write_operation& operation) {
  const bool early = wants_early_commit(operation);
  const bool extended = early || operation.client || operation.after != 0 || operation.max_client_leases != 0;
  if (!extended || formats_.leader_reads(core_) < extended_messages_format)
    return send(core_.leader(), forward_request{request, operation.command});
  expects_early_commit_ = expects_early_commit_ || early;
  send(core_.leader(), extended_forward_request{request, operation.command, operation.client, operation.after,
                                                operation.max_client_leases, early});
}

CONFMAN_DECL void group_writes::refuse(write_operation& operation, std::error_code why) {
  operation.complete(operation.in_doubt ? make_error_code(errc::outcome_unknown) : why, {});
}

CONFMAN_DECL void group_writes::lose(write_operation& operation) {
  if (!operation.repeatable) return operation.complete(errc::outcome_unknown, {});
  operation.in_doubt = true;
  again_.push_back(&operation);
}

CONFMAN_DECL bool group_writes::knows_leader() const noexcept {
  return core_.leader() && core_.leader() == leader_ && core_.term() == term_ && reachable_;
}

CONFMAN_DECL void group_writes::offer_unsent() {
  put_back();
  const std::vector<write_operation*> waiting = std::exchange(unsent_, {});
  for (write_operation* w : waiting)
    if (!offer(*w)) unsent_.push_back(w);
}

CONFMAN_DECL void group_writes::put_back() {
  if (again_.empty()) return;
  unsent_.insert(unsent_.end(), again_.begin(), again_.end());
  again_.clear();
  // An earlier write may come back after a later one: one has an answer, the other waits for the log.
  std::sort(unsent_.begin(), unsent_.end(),
            [](const write_operation* a, const write_operation* b) { return a->turn < b->turn; });
}

CONFMAN_DECL void group_writes::doubt_forwarded() {
  asks_again_ = true;
  for (write_operation* w : forwarded_.take_if([this](const write_operation& o) { return !ours(o.command); }))
    lose(*w);
  ask_log();
}

CONFMAN_DECL void group_writes::ask_log() {
  for (const answered_write& w : forwarded_.doubt()) w.operation->complete(w.result.code, w.result);
}

// The requests keep their numbers, and a leader accepts each number only once.
CONFMAN_DECL void group_writes::ask_again() {
  if (!asks_again_ || !knows_leader()) return;
  asks_again_ = false;
  if (forwarded_.term() != core_.term()) return;
  forwarded_.for_each([this](std::uint64_t request, const write_operation& w) { forward(request, w); });
}

CONFMAN_DECL void group_writes::answer(const proposal& p, bool applied, const apply_result& result) {
  if (p.local && applied) return p.local->complete(result.code, result);
  // Another entry took the place: this one can never be applied.
  if (p.local) return again_.push_back(p.local);
  if (!p.remote) return;
  if (applied)
    respond(p.remote, {p.request, forward_status::applied, result.at, encode(result)});
  else
    respond(p.remote, {p.request, forward_status::not_applied, {}, {}});
}

CONFMAN_DECL void group_writes::accept(node_id from, term_t term, extended_forward_request&& request) {
  // There is no answer, because this may duplicate a request that this member accepted while it led, so
  // not_applied could be wrong. The sender learns of the failover, and finds the outcome in its log.
  if (term != core_.term() || core_.role() != role::leader) return;
  if (!filter_.accept(term, from, request.request)) return;
  if (waiting() >= limits_.max_waiting) return respond(from, {request.request, forward_status::busy, {}, {}});
  end_unused_roll_call();
  if (holds_first_ || is_behind_followers()) return held_.push_back({from, term, std::move(request)});
  if (core_.transferring_to()) return held_.push_back({from, term, std::move(request)});
  propose(from, std::move(request));
}

CONFMAN_DECL void group_writes::propose(node_id from, extended_forward_request&& request) {
  const write_gate::verdict may = gate_.check(request.command);
  if (may.code) {
    apply_result refused;
    refused.code = may.code;
    return respond(from, {request.request, forward_status::applied, {}, encode(refused)});
  }
  const conditions are = check_conditions(request, may.command, !held_.empty());
  if (are == conditions::undecided) return held_.push_back({from, core_.term(), std::move(request)});
  if (are == conditions::unmet) return respond(from, {request.request, forward_status::busy, {}, {}});
  if (const auto may_now = may_write(may); may_now != cluster_format::answer::yes) {
    if (may_now == cluster_format::answer::soon) {
      holds_first_ = first_format_ != 0;  // Later writes must not overtake this one.
      return held_.push_back({from, core_.term(), std::move(request)});
    }
    apply_result refused;
    refused.code = make_error_code(errc::format_unsupported);
    const std::string why = formats_.explain(core_, may.needs);
    return respond(from, {request.request, forward_status::applied, {}, encode(refused, why)});
  }
  const raft_core::proposed proposed = propose_stamped(request.command);
  if (proposed.code) {
    const bool full = proposed.code == errc::busy;
    return respond(from,
                   {request.request, full ? forward_status::busy : forward_status::not_applied, {}, {}});
  }
  if (request.early) core_.announce_when_durable();
  gate_.proposed(proposed.at.index, may, request.max_client_leases != 0);
  if (!request.client && is_application_write(may.command)) hosts_.wrote();
  proposals_.add({proposed.at, nullptr, from, request.request});
}

CONFMAN_DECL void group_writes::release_held() {
  holds_first_ = false;
  for (held_write& w : std::exchange(held_, {})) {
    if (core_.role() == role::leader && core_.term() == w.term)
      propose(w.from, std::move(w.request));
    else
      respond(w.from, {w.request.request, forward_status::not_applied, {}, {}});
  }
}

CONFMAN_DECL void group_writes::answered(write_operation& operation, const forward_response& response) {
  const result<apply_result> decoded = decode_apply_result(response.result, &operation.why);
  switch (response.status) {
    case forward_status::applied:
      if (!decoded) return operation.complete(errc::outcome_unknown, {});
      // A leader of an older build can't say more than the code.
      if (decoded->code == errc::format_unsupported && operation.why.empty()) {
        const result<command_view> command = decode(operation.command);
        operation.why = cluster_format::blame(core_.leader(), command ? format_of(*command) : newest_format);
      }
      if (!forwarded_.adopt(decoded->at.index, operation)) return;
      // The caller may read here as soon as it is told, and must see its write, or the one that it lost
      // against.
      if (core_.applied() >= decoded->at.index) return operation.complete(decoded->code, *decoded);
      unseen_.emplace(decoded->at.index, answered_write{&operation, *decoded});
      return;
    case forward_status::not_applied:
      return again_.push_back(&operation);
    case forward_status::busy:
      return refuse(operation, errc::busy);
    case forward_status::unknown:
      break;
  }
  lose(operation);  // a status of a later version
}

CONFMAN_DECL write_gate::verdict write_gate::check(const shared_bytes& command) {
  const result<command_view> decoded = decode(command, map_.reads());
  if (!decoded) return {decoded.error().code, 0};
  const format_number format = format_of(*decoded);
  const format_number needs = format > map_.format() ? format : format_number{0};
  const std::size_t bytes = map_.growth(*decoded);
  if (limit_ == 0 || bytes == 0) return {{}, bytes, needs, *decoded};
  if (decoded->kind == command_kind::transaction ? decoded->guarded && detail::needs_no_room(decoded->value)
                                                 : decoded->key == detail::roomless_upload_key)
    return {{}, 0, needs, *decoded};
  if (!decoded->key.empty() && decoded->key == terms_.exempt_key) return {{}, 0, needs, *decoded};
  const std::size_t used = map_.state_bytes() + in_flight_;
  if (used <= limit_ && bytes <= limit_ - used) return {{}, bytes, needs, *decoded};
  if (!refused_) {
    const std::size_t value = decoded->kind == command_kind::upload_piece
                                  ? static_cast<std::size_t>(decoded->total_bytes)
                                  : decoded->value.size();
    const std::string what = decoded->kind == command_kind::transaction
                                 ? "a transaction"
                                 : "the value of " + detail::quoted(decoded->key);
    refused_ = failure(errc::state_full, what + " (" + std::to_string(value) +
                                             " bytes) was refused: " + used_text(used) +
                                             "; erase keys, or raise that limit on every member");
  }
  return {make_error_code(errc::state_full), 0};
}

// A retry of a write that has its place in the log only repeats that write's result.
CONFMAN_DECL bool write_gate::is_in_order(const command_view& command, std::uint64_t after) const {
  const auto has_place = [&](std::uint64_t sequence) {
    return unapplied_.contains({command.session, sequence}) ||
           !map_.sessions().awaits(command.session, sequence);
  };
  return after == 0 || after < command.acknowledged || has_place(after) || has_place(command.sequence);
}

CONFMAN_DECL void write_gate::proposed(log_index at, const verdict& passed, bool opens_client_lease) {
  const command_view& command = passed.command;
  // The writes of a partitioned map are guarded, and have no conditions.
  if (command.sequence != 0 && !command.guarded) unapplied_.add(at, {command.session, command.sequence});
  if (opens_client_lease) unapplied_.add_client_lease(at);
  const std::size_t bytes = passed.bytes;
  if (limit_ == 0 || bytes == 0) return;
  while (!proposals_.empty() && proposals_.back().at >= at) drop(proposals_.back()), proposals_.pop_back();
  proposals_.push_back({at, bytes});
  in_flight_ += bytes;
}

CONFMAN_DECL void write_gate::applied(log_index last) {
  unapplied_.forget(last);
  while (!proposals_.empty() && proposals_.front().at <= last)
    drop(proposals_.front()), proposals_.pop_front();
}

CONFMAN_DECL void write_gate::lost_leadership() noexcept {
  unapplied_.forget(log_index(~std::uint64_t{0}));
  proposals_.clear();
  in_flight_ = 0;
}

CONFMAN_DECL failure write_gate::notice() {
  if (limit_ == 0) return {};
  const std::size_t used = map_.state_bytes();
  if (used < limit_ / 10 * 8) {
    warned_ = told_ = false;
    refused_ = {};
    return {};
  }
  if (refused_ && !told_) {
    told_ = warned_ = true;
    return refused_;
  }
  if (warned_ || used < limit_ / 10 * 9) return {};
  warned_ = true;
  return {errc::state_full,
          used_text(used) + ": puts will be refused soon; erase keys, or raise that limit on every member"};
}

}  // namespace confman::detail
