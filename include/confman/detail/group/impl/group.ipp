#pragma once

#include "confman/detail/group/group.hpp"
#include "confman/detail/map/system_keys.hpp"

namespace confman::detail {

CONFMAN_DECL group::group(const group_options& options, configuration bootstrap, recovered_log recovered,
                          group_owner& owner, map_state& map, std::optional<snapshot_file> newest_snapshot,
                          const executed_entries& since)
    : options_(options),
      moved_(bootstrap, options.raft.self, options.join.request.address),
      core_(options.raft, std::move(bootstrap), std::move(recovered)),
      owner_(owner),
      map_(map),
      hosts_(options.live.tick, options.raft.election_ticks),
      metadata_(core_, owner, hosts_, options.metadata ? map.reads() : oldest_format,
                options.metadata.value_or(cluster_metadata{})),
      formats_(map.reads(), 2 * options.raft.election_ticks, options.assured_format, &metadata_.known()),
      gate_(map, options.max_state_bytes, options.state_limit),
      clock_(core_, owner, options.live.tick),
      writes_({options.max_waiting, options.max_forwarded, options.max_forwarded_bytes,
               options.early_commit_round_trip},
              core_, owner, gate_, formats_, clock_, hosts_),
      live_(core_, owner, map, reads_, writes_, formats_, options.live),
      lease_writes_(core_, owner, map, reads_, writes_, metadata_),
      snapshots_(options.snapshots, core_, owner, map, std::move(newest_snapshot), since),
      joining_(options.join, core_, metadata_.known().joining),
      auto_join_(options.join.automatic ? std::make_unique<auto_join>(options_.join, core_, owner) : nullptr),
      changes_(core_),
      founding_(core_, options.founding_wait),
      disk_(options.raft.election_ticks) {
  metadata_.set_joining(joining_.pending());
  record_listed();
  writes_.upgrade_if_new(std::min(options.format_if_new, map.reads()));
  formats_.follow(map_.format(), owner_);
  notify_stamp();
  notify_leases();
}

CONFMAN_DECL group::~group() {
  writes_.abandon();
  for (read_operation* r : reads_.take_if([](const read_operation&) { return true; }).operations)
    r->abandon();
  for (cluster_operation* o : take_cluster([](const cluster_operation&) { return true; })) o->abandon();
}

CONFMAN_DECL void group::tick(tick_count passed) {
  for (; passed > 0; --passed) tick_once();
}

// Each component caches the time and must be updated now, because inputs may arrive before the next tick.
CONFMAN_DECL void group::skip_ticks(tick_count passed) {
  clock_.tick(now_ += passed);
  hosts_.tick(now_);
  formats_.skip_to(now_);
  if (running()) snapshots_.tick(now_);
}

CONFMAN_DECL tick_count group::quiet_ticks() const {
  if (!running()) return expiry_interval;
  if (core_.role() == role::leader &&
      (write_in_flight_ || snapshots_.sending() || moved_.due(core_) || formats_.waits(map_.format())))
    return 1;
  if (founding_.holds_votes() || holds_election()) return 1;
  tick_count quiet =
      std::min<tick_count>({core_.quiet_ticks(), early_.next_in(now_), failover_.next_in(now_)});
  if (writes_.waiting() + reads_.size() + cluster_operations() != 0)
    quiet = std::min(quiet, expiry_interval - now_ % expiry_interval);
  quiet = std::min(quiet, live_.next_in(now_));
  return std::min(quiet, joining_.next_in(now_, core_).value_or(quiet));
}

CONFMAN_DECL bool group::idle() const {
  if (!running() || write_in_flight_ || writes_.waiting() + reads_.size() + cluster_operations() != 0)
    return false;
  if (core_.applied() != core_.log().last_index() || core_.has_ready(true)) return false;
  if (map_.live().size() != 0 || live_.renewals_wait()) return false;  // Both run out by ticks.
  if (metadata_.will_repeat()) return false;
  if (core_.role() != role::leader) return !joining_.next_in(now_, core_);
  return core_.committed_in_term() && !core_.transferring_to() && !snapshots_.sending() &&
         !moved_.due(core_) && !formats_.waits(map_.format());
}

CONFMAN_DECL std::error_code group::receive(message&& m) {
  if (!running()) return errc::stopped;
  if (const std::error_code error = core_.check_envelope(m)) return error;
  // A node that asks to join is no member yet; its term says nothing here.
  const bool joins =
      std::holds_alternative<join_request>(m.body) || std::holds_alternative<join_response>(m.body);
  if (m.term > highest_term && !joins) return errc::bad_command;
  if (auto_join_) auto_join_->heard(m, now_);
  if (joins || sole_voter_.waits()) sole_voter_.heard(m);
  if (std::holds_alternative<metadata_notice>(m.body)) return metadata_.receive(std::move(m), now_);
  if (const std::error_code error = metadata_.admit(m, now_)) return error;
  if (core_.members().contains(m.from)) {
    if (m.reads != 0) formats_.heard(m.from, m.reads, now_);  // peer_formats passes 0 for unknown
    clock_.heard(m);
  }
  if (std::holds_alternative<forward_request>(m.body) || std::holds_alternative<forward_response>(m.body) ||
      std::holds_alternative<extended_forward_request>(m.body))
    return writes_.receive(std::move(m));
  if (std::holds_alternative<live_request>(m.body) || std::holds_alternative<live_response>(m.body) ||
      std::holds_alternative<lease_renewal_request>(m.body) ||
      std::holds_alternative<lease_renewal_response>(m.body)) {
    has_leases_ = true;
    return live_.receive(m, now_);
  }
  if (joins) return receive_join(m);
  if (std::holds_alternative<control_message>(m.body)) return receive_control(std::move(m));
  if (auto* offered = std::get_if<snapshot_erasures>(&m.body)) {
    snapshots_.receive(std::move(*offered));
    return {};
  }
  if (std::holds_alternative<snapshot_piece>(m.body) ||
      std::holds_alternative<snapshot_piece_response>(m.body))
    return receive_snapshot(std::move(m));
  return step(std::move(m));
}

CONFMAN_DECL std::error_code group::step(message&& m) {
  const node_id from = m.from;
  const term_t term = m.term;
  const format_number reads = m.reads;
  if (std::optional<message> request = founding_.counter_request(m)) owner_.send(*std::move(request));
  if (joining_.pending()) joining_.screen(m, core_);
  if (!founding_.admit(m, now_) || (auto_join_ && !auto_join_->admit(m))) {
    missed_.heard(from, now_);
    return {};
  }
  if (const auto* append = std::get_if<append_request>(&m.body)) writes_.measure(*append);
  const auto* const pre_vote = std::get_if<pre_vote_request>(&m.body);
  const auto rival =
      pre_vote && pre_vote->campaign_term > core_.term() ? std::optional(pre_vote->last) : std::nullopt;
  const std::error_code error = core_.step(std::move(m));
  if (!error && rival) failover_.asked(core_, from, *rival);
  if (!error) missed_.heard(from, now_);
  if (!error && from == core_.leader()) {
    if (reads != 0 && term == core_.term()) formats_.leader_heard(term, reads);
    writes_.leader_heard();
    if (auto news = moved_.address_report(core_, now_)) owner_.send(core_.envelope(from, *std::move(news)));
  }
  if (error == errc::history_lost) fail(lost_history());
  if (error == errc::format_unsupported)
    fail({error, "node " + std::to_string(options_.raft.self.value()) + ": leader " +
                     std::to_string(from.value()) +
                     " sent a member list in a format that this version of confman can't read: upgrade this "
                     "member to the leader's confman version, and keep its data directory; nothing is lost"});
  if (error == errc::log_damaged)
    fail({error, "node " + std::to_string(options_.raft.self.value()) +
                     ": its log lacks entries that it acknowledged earlier. The data directory was emptied "
                     "or replaced, or its disk has lost data; " +
                     (auto_join_ ? "put back the directory that it used last (never an older copy), or "
                                   "restart it with an empty one"
                                 : "put the original directory back (never an older copy), or remove this "
                                   "member and add it again "
                                   "with an empty directory")});
  if (error == errc::log_diverged)
    fail(another_history(errc::log_diverged, "its log differs from that of leader " +
                                                 std::to_string(from.value()) +
                                                 ": both have an entry with the same index and term, but the "
                                                 "logs differ at or before that entry"));
  return error;
}

CONFMAN_DECL void group::persisted(write_seq seq, const failure& error) {
  write_in_flight_ = false;
  disk_.ended(now_);
  if (!running()) return;
  if (error) return fail(error);
  core_.persisted(seq);
}

CONFMAN_DECL void group::fetched(const entry_fetch& what, result<std::vector<entry>> entries) {
  if (!running()) return;
  // Released while it was being read: no news.
  if (!entries && entries.error().code != errc::compacted) {
    owner_.on_event(entries.error());
    snapshots_.unreadable(what.from);
  }
  core_.entries_fetched(what.peer, what.from, entries ? *std::move(entries) : std::vector<entry>{});
}

CONFMAN_DECL void group::snapshot_taken(const result<snapshot_file>& outcome) {
  if (!running()) return;
  if (const failure f = snapshots_.taken(outcome)) fail(f);
}

CONFMAN_DECL void group::snapshot_settled(const failure& outcome) {
  if (running() && outcome.code == errc::sync_failed) return fail(outcome);
  if (outcome) owner_.on_event(outcome);
}

CONFMAN_DECL void group::snapshot_received(node_id, result<received_piece> outcome) {
  if (!running()) {
    if (outcome && outcome->loaded) owner_.destroy(std::move(outcome->loaded->map));
    return;
  }
  const result<bool> replaced = snapshots_.received(std::move(outcome));
  if (!replaced) return fail(replaced.error().code == errc::history_lost ? lost_history() : replaced.error());
  if (!*replaced) return;
  formats_.follow(map_.format(), owner_);
  notify_stamp();
  notify_leases();
  notice_members();
  const log_index at = core_.applied();
  writes_.jumped(at);
  writes_.visible(at);
  changes_.jumped(at);
  for (read_operation* r : reads_.applied(at)) r->complete({});
}

CONFMAN_DECL void group::unreachable(node_id peer) {
  if (!running()) return;
  core_.unreachable(peer);
  snapshots_.unreachable(peer);
  founding_.unreachable(peer);
  if (peer != core_.leader()) return;
  writes_.leader_unreachable();
}

CONFMAN_DECL void group::heard_at(node_id peer, const std::string& address) {
  if (running() && !check_member_address(peer.value(), address)) moved_.heard_at(core_, peer, address);
}

CONFMAN_DECL void group::submit(write_operation& operation) {
  if (!running()) return operation.complete(errc::stopped, {});
  if (operation.live) {
    has_leases_ = true;
    const shared_bytes open = live_.begin(operation.live);
    if (operation.command.empty()) operation.command = open;
  }
  writes_.submit(operation);
}

CONFMAN_DECL void group::submit(read_operation& operation) {
  if (!running()) return operation.complete(errc::stopped);
  if (reads_.size() >= options_.max_waiting) return operation.complete(errc::busy);
  if (operation.mode == read_mode::applied_version)
    return wait_until_applied(operation.token.index, operation);
  const read_id id = reads_.ask(operation);
  if (const std::error_code error = core_.read(id)) {
    reads_.forget(id);
    operation.complete(error);
  }
}

CONFMAN_DECL void group::submit(cluster_operation& operation) {
  if (!running())
    return operation.complete({errc::stopped, worded("the map is not running: start it, or, if it has "
                                                     "stopped, see [[last_failure()]] for the cause")},
                              {});
  if (cluster_operations() >= options_.max_waiting) return operation.complete(failure(errc::busy), {});
  switch (operation.what) {
    case cluster_operation::action::change_members: {
      if (const failure bad = check_addresses(operation.changes)) return operation.complete(bad, {});
      if (formats_.raising(map_.format(), now_))
        return operation.complete(
            {errc::change_in_flight, "the cluster is upgrading to a newer data format: retry in a moment"},
            {});
      if (const failure alone = problem())
        return operation.complete({errc::not_leader, "membership change: " + alone.what}, {});
      return changes_.submit(operation);
    }
    case cluster_operation::action::transfer: {
      const std::error_code error = core_.transfer_leadership(operation.target);
      if (error) return operation.complete({error, error.message()}, {});
      if (operation.target == options_.raft.self) return operation.complete({}, {});
      return transfers_.push_back(&operation);
    }
    case cluster_operation::action::snapshot:
      return snapshots_.request(operation);
  }
}

CONFMAN_DECL void group::submit(lease_call call, tick_count deadline, lease_handler done) {
  if (!running()) return done({failure(errc::stopped)});
  has_leases_ = true;
  if (call.what == lease_call::action::renew)
    live_.of_clients().add(std::move(call.leases), deadline, std::move(done));
  else
    lease_writes_.submit(std::move(call), deadline, std::move(done));
}

CONFMAN_DECL void group::send_control(node_id peer, shared_bytes bytes) {
  if (!running() || map_.format() < system_keys_format) return;
  if (peer != options_.raft.self && core_.members().contains(peer))
    owner_.send(core_.envelope(peer, control_message{std::move(bytes)}));
}

CONFMAN_DECL bool group::end_live_sessions() {
  if (!running()) return false;
  const bool in_use = live_.give_up_all();
  live_.proceed(now_);
  return in_use;
}

CONFMAN_DECL void group::hand_over() {
  if (running() && core_.role() == role::leader) (void)core_.transfer_leadership(node_id{});
}

CONFMAN_DECL void group::cancel(std::uint64_t id, std::error_code code) {
  writes_.finish([id](const write_operation& w) { return w.id == id; }, code, code);
  finish_reads([id](const read_operation& o) { return o.id == id; }, code);
  finish_cluster([id](const cluster_operation& o) { return o.id == id; }, code);
}

CONFMAN_DECL bool group::pump() {
  if (running() && !holds_election()) {
    early_.proceed(core_, now_);
    failover_.proceed(core_, now_);
  }
  for (int rounds = 0; running() && core_.has_ready(may_write()); ++rounds) {
    if (rounds == max_pump_rounds) break;
    pump_once();
    if (core_.applied() < core_.commit()) break;
  }
  notice_changes();
  if (running()) {
    if (has_leases_) lease_writes_.proceed();
    writes_.pass_on();
    if (has_leases_) live_.proceed(now_);
  }
  return running() && core_.has_ready(may_write());
}

CONFMAN_DECL void group::stop() {
  if (stopped_) return;
  stopped_ = true;
  live_.stop();
  finish_all(errc::stopped);
}

CONFMAN_DECL void group::tick_once() {
  clock_.tick(++now_);
  hosts_.tick(now_);
  if (!running()) return;
  for (message& vote : founding_.release(now_)) (void)core_.step(std::move(vote));
  if (!holds_election()) core_.tick();
  formats_.raise(core_, map_.format(), now_);
  writes_.raise_first();
  if (const failure f = gate_.notice()) owner_.on_event(f);
  snapshots_.tick(now_);
  watch_disk();
  metadata_.tick(now_);
  ask_to_join();
  if (missed_.report_due(core_, now_))
    if (const failure alone = problem()) owner_.on_event(alone);
  correct_addresses();
  if (now_ % expiry_interval == 0) expire();
}

CONFMAN_DECL void group::pump_once() {
  ready work = core_.take_ready(may_write());
  notice_members();  // the owner needs a new member's address before the first message to it
  for (message& m : work.messages) {
    clock_.tell(m);
    founding_.sent(m, now_);
    metadata_.before_send(m, now_);
    if (auto_join_) ask_before_pre_vote(m);
    owner_.send(std::move(m));
  }
  core_.give_back(std::move(work.messages));
  for (const entry_fetch& f : work.fetches) owner_.fetch(f);
  snapshots_.wanted(work.snapshots_wanted);
  if (!work.write.empty()) {
    write_in_flight_ = true;
    std::uint64_t bytes = 0;
    for (const entry& e : work.write.entries) bytes += cost(e);
    disk_.began(now_, bytes);
    owner_.write(std::move(work.write));
  }
  apply(work.apply_first, work.apply_last);
  for (const read_answer& a : work.reads)
    if (read_operation* operation = reads_.answered(a.id)) wait_until_applied(a.index, *operation);
  notice_changes();
}

CONFMAN_DECL void group::apply(log_index first, log_index last) {
  if (last < first) return;
  std::uint64_t bytes = 0;
  const auto entry_at = [&](std::size_t i) -> const entry& { return core_.log().at(first + i); };
  const std::size_t count = last - first + 1;
  const std::size_t done = map_.apply_all(count, entry_at, [&](const entry& e, const apply_result& result) {
    owner_.on_applied(e, result);
    bytes += cost(e);
    changes_.applied({e.term, e.index});
    live_.applied(e);
    writes_.applied(e, result, map_.stamps());
  });
  notify_stamp();
  notify_leases();
  map_.publish();
  if (done != 0) {
    last = first + (done - 1);
    core_.applied(last);
    gate_.applied(last);
    writes_.tell();
    writes_.visible(last);
    for (read_operation* r : reads_.applied(last)) r->complete({});
    snapshots_.applied(done, bytes);
  }
  formats_.follow(map_.format(), owner_);
  if (done != count) fail(map_.unreadable(entry_at(done)));
}

// Before readers see the entries.
CONFMAN_DECL void group::notify_stamp() {
  if (map_.stamps().started()) owner_.on_stamp(map_.stamps().at(map_.applied().index.value()));
}

CONFMAN_DECL void group::notify_leases() {
  const live_table& leases = map_.live();
  if (std::exchange(lease_changes_, leases.changes()) == leases.changes()) return;
  has_leases_ = has_leases_ || leases.size() != 0;
  owner_.on_leases({leases.image(), map_.fence_base()});
}

CONFMAN_DECL void group::wait_until_applied(log_index index, read_operation& operation) {
  if (core_.applied() >= index) return operation.complete({});
  reads_.wait_until_applied(index, operation);
}

CONFMAN_DECL void group::notice_changes() {
  if (core_.refused_by() != refused_by_) {
    refused_by_ = core_.refused_by();
    if (!joining_.pending()) owner_.on_refused(refused_by_);  // Otherwise the leader replaces the directory.
  }
  if (joining_.pending()) {
    joining_.follow(core_);
    metadata_.set_joining(joining_.pending());
  }
  if (sole_voter_.waits()) sole_voter_.follow();
  notice_members();
  end_cluster_operations();
  if (core_.leader() == leader_ && core_.term() == term_ && core_.role() == role_) return;
  if (core_.role() != role::leader) {
    snapshots_.lost_leadership();
    gate_.lost_leadership();
  }
  const bool another_leader = core_.leader() != leader_ || core_.term() != term_;
  leader_ = core_.leader();
  term_ = core_.term();
  role_ = core_.role();
  clock_.restart();
  live_.leadership(role_ == role::leader);
  owner_.on_role(role_, term_, leader_);
  if (!another_leader) return;
  writes_.leader_changed();
}

CONFMAN_DECL failure group::check_addresses(const std::vector<member_change>& changes) const {
  for (const member_change& change : changes) {
    if (change.what == member_change::action::remove) continue;
    if (change.who.address.empty()) continue;
    if (failure bad = check_member_address(change.who.id.value(), change.who.address)) {
      bad.what = "membership change: " + bad.what;
      return bad;
    }
  }
  return {};
}

CONFMAN_DECL void group::notice_members() {
  // A committed entry keeps its term, and looking up an old entry costs cache misses.
  const log_index floor = core_.log().floor().index;
  if (members_at_ == core_.members_at() && members_floor_ == floor) return metadata_.publish();
  members_floor_ = core_.members_at() <= core_.commit() ? std::optional(floor) : std::nullopt;
  if (members_at_ != core_.members_at() || members_term_ != core_.log().term_at(core_.members_at())) {
    members_at_ = core_.members_at();
    members_term_ = core_.log().term_at(*members_at_);
    owner_.on_members(core_.members());
    if (core_.members().ids().size() > 1) record_listed();
    metadata_.members_changed(now_);
  }
  metadata_.publish();
}

CONFMAN_DECL void group::end_cluster_operations() {
  if (changes_.size() != 0) changes_.proceed();
  if (transfers_.empty()) return;
  const bool leads = core_.role() == role::leader;
  if (leads ? bool(core_.transferring_to()) : !core_.leader()) return;
  for (cluster_operation* o : std::exchange(transfers_, {})) {
    const bool done = !leads && (!o->target || o->target == core_.leader());
    o->complete(done ? failure{} : failure(errc::transfer_failed), {});
  }
}

CONFMAN_DECL void group::watch_disk() {
  if (!write_in_flight_ || core_.role() != role::leader) return;
  if (core_.members().incoming.size() < 2) return;
  if (!disk_.stalls(now_)) return;
  owner_.on_event({errc::storage_failed, "node " + std::to_string(options_.raft.self.value()) +
                                             ": a disk write has been pending for at least one election "
                                             "timeout, so this member steps down as leader; check the disk"});
  core_.resign();
}

CONFMAN_DECL void group::correct_addresses() {
  // Nobody else can tell a node's only member that it has moved.
  if (const configuration& all = core_.members();
      options_.join.claim && all.incoming.size() == 1 && all.incoming.front().id == options_.raft.self &&
      all.incoming.front().address != options_.join.request.address)
    heard_at(options_.raft.self, options_.join.request.address);
  const std::vector<member_change> moved = moved_.tick(core_, now_);
  if (moved.empty()) return;
  std::string what;
  for (const member_change& c : moved)
    what += (what.empty() ? "" : ", ") + name_of(*core_.members().find_member(c.who.id)) + " has moved to " +
            c.who.address;
  if (!core_.propose_change(moved).error)
    owner_.on_event({errc::bad_address, what + ": the leader is updating the member list"});
}

CONFMAN_DECL failure group::lost_history() const {
  const raft_core::contradiction& c = *core_.contradicted();
  const std::string index = std::to_string(c.theirs.index.value()), ours = std::to_string(c.ours.value());
  return another_history(
      errc::history_lost,
      "its log contradicts that of leader " + std::to_string(c.leader.value()) +
          (c.ours == c.theirs.term ? ": both have log entry " + index + " of term " + ours +
                                         ", but the logs differ at or before that entry"
                                   : ": log entry " + index + " was committed in term " + ours +
                                         ", but the leader's entry is from term " +
                                         std::to_string(c.theirs.term.value()) + " instead"));
}

CONFMAN_DECL failure group::another_history(errc code, const std::string& found) const {
  const version last = core_.log().last();
  return {code,
          "node " + std::to_string(options_.raft.self.value()) + ": " + found +
              ". A data directory is stale (reverted to an earlier state), or a disk has lost data. "
              "Keep this member's directory, and find out which member's directory is stale. This "
              "member's log ends at entry " +
              std::to_string(last.index.value()) + " of term " + std::to_string(last.term.value()) +
              recovery_advice(options_.raft.group,
                              worded(". If the other members lost data that this member still has, stop them "
                                     "and create a new cluster from this directory with "
                                     "[[recover|recover_lost_majority() (confman/restore.hpp)]]. Otherwise, "
                                     "remove this member and add it again with an empty directory"))};
}

CONFMAN_DECL std::error_code group::receive_control(message&& m) {
  const member* const sender = core_.members().find_member(m.from);
  if (!sender) return errc::unknown_peer;
  if (sender->incarnation && sender->incarnation != m.incarnation) return errc::wrong_incarnation;
  owner_.on_control(m.from, std::get<control_message>(std::move(m.body)).bytes);
  return {};
}

CONFMAN_DECL std::error_code group::receive_snapshot(message&& m) {
  if (const std::error_code error = core_.admit(m)) return error;
  if (m.term != core_.term()) return {};  // of an earlier one nothing is taken
  if (auto* piece = std::get_if<snapshot_piece>(&m.body)) {
    if (core_.leader() && core_.leader() != m.from) return errc::two_leaders;
    snapshots_.receive(m.from, std::move(*piece));
  } else {
    snapshots_.receive(m.from, std::get<snapshot_piece_response>(m.body));
  }
  return {};
}

CONFMAN_DECL void group::expire() {
  writes_.ask_log();
  writes_.finish([this](const write_operation& w) { return w.deadline <= now_; }, errc::outcome_unknown,
                 errc::no_leader);
  finish_reads([this](const read_operation& o) { return o.deadline <= now_; }, errc::timed_out);
  changes_.expire(now_);
  finish_cluster([this](const cluster_operation& o) { return o.deadline <= now_; }, errc::outcome_unknown);
}

CONFMAN_DECL void group::finish_all(std::error_code reason) {
  writes_.finish([](const write_operation&) { return true; }, errc::outcome_unknown, reason);
  finish_reads([](const read_operation&) { return true; }, reason);
  live_.of_clients().fail_all({reason, reason.message()});
  lease_writes_.fail_all({reason, reason.message()});
  // The other members can still complete a membership change or a leadership transfer that has begun.
  finish_cluster([](const cluster_operation& o) { return o.what != cluster_operation::action::snapshot; },
                 errc::outcome_unknown);
  finish_cluster([](const cluster_operation&) { return true; }, reason);
}

CONFMAN_DECL void group::fail(const failure& why) {
  if (failed_) return;
  failed_ = why;
  finish_all(why.code);
  owner_.on_failed(failed_);
}

}  // namespace confman::detail
