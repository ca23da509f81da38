#pragma once

#include <algorithm>
#include <utility>
#include <variant>

#include "confman/detail/core/request_numbers.hpp"
#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/partition/host/host_groups.hpp"
#include "confman/detail/partition/watch_messages.hpp"

namespace confman::detail {

// The clock begins late enough to give a replica a head start. Hosts that start together take their turns at
// different moments, or their elections would clash more often.
CONFMAN_DECL host_groups::host_groups(const host_options& options, host_owner& owner)
    : options_(options),
      owner_(owner),
      idle_beat_(std::max(raft().election_ticks / 2 / raft().heartbeat_ticks, 1u) * raft().heartbeat_ticks),
      turn_at_(raft().election_ticks),
      now_(turn_at_ + raft().self.value() % raft().heartbeat_ticks) {}

// --- replicas ---

CONFMAN_DECL hosted_replica* host_groups::find(replica_id id) const noexcept {
  hosted_replica* const r = find(id.group);
  return r && r->id == id ? r : nullptr;
}

CONFMAN_DECL hosted_replica& host_groups::start(recovered_replica&& found, configuration bootstrap,
                                                bool eager) {
  const replica_id id = found.id;
  group_options own = options_.of_group(id.group);
  own.raft.group = id.group;
  own.raft.incarnation = raft().incarnation + id.generation;
  own.raft.seed = hash_numbers(raft().seed, id.group.value(), raft().self.value());
  // The host keeps the counted number, because it orders the host's beats.
  own.raft.boot = unique_boot(raft().boot, raft().seed);
  own.raft.priority_check_ticks = 0;  // the shard map says who should lead
  own.assured_format = 2;             // the first that has hosts
  if (id.group == meta_group) own.state_limit = {"partitioning.max_config_bytes", reserved_config_key};
  // A partition frees the entries that all followers have while their memory is still in the processor's
  // cache.
  if (id.group != meta_group) own.raft.max_spare_bytes = 1024;
  if (id.group != meta_group && own.first_candidate != early_candidate::none)
    own.first_candidate = eager ? early_candidate::self : early_candidate::none;
  owner_.on_replica(id, found.map);
  if (replicas_.size() <= id.group.value()) replicas_.resize(id.group.value() + 1);
  std::unique_ptr<hosted_replica>& r = replicas_[id.group.value()];
  CONFMAN_ASSERT(!r, "a host has one replica of a group");
  r = std::make_unique<hosted_replica>(*this, own, std::move(bootstrap), std::move(found));
  ++size_;
  awake_.push_back(r.get());
  const tick_count head_start = eager ? raft().election_ticks : 0;
  r->raft.skip_ticks(turn_at_ - head_start);
  busy(*r).tick(head_start);
  return *r;
}

CONFMAN_DECL hosted_replica& host_groups::create(replica_id id, configuration bootstrap, bool eager) {
  steps_.push_back({replica_write::action::create, id, {}});
  recovered_replica empty;
  empty.id = id;
  empty.map = id.group == meta_group ? owner_.directory_map() : std::make_shared<map_state>(options_.history);
  return start(std::move(empty), std::move(bootstrap), eager);
}

CONFMAN_DECL hosted_replica& host_groups::create(recovered_replica&& seeded) {
  steps_.push_back({replica_write::action::create, seeded.id, {}});
  return start(std::move(seeded), {}, true);
}

CONFMAN_DECL void host_groups::drop(replica_id id) {
  steps_.push_back({replica_write::action::drop, id, {}});
  next_.push_back({id, std::nullopt});
  --size_;
  std::unique_ptr<hosted_replica> r = std::move(replicas_[id.group.value()]);
  for (auto* list : {&awake_, &due_, &held_}) std::erase(*list, r.get());
  lists_stale_ = true;
  if (r->serving) owner_.on_serving(partition_of(id.group), nullptr);
  if (r->quiesced) owner_.on_quiesced(partition_of(id.group), false);
  r->raft.stop();
  r->map->watches().close();
  std::shared_ptr<map_state> state = r->map;
  r.reset();
  owner_.on_dropped(id, std::move(state));
  if (listener) listener->on_changed(partition_of(id.group));
}

CONFMAN_DECL void host_groups::note_commit(const hosted_replica& r) {
  if (write_batch note = r.core().commit_note(); !note.empty())
    steps_.push_back({replica_write::action::write, r.id, std::move(note)});
}

CONFMAN_DECL void host_groups::note_base(const hosted_replica& r) {
  const log_view& log = r.core().log();
  if (log.floor().index == log.last_index() && !r.core().has_ready(true))
    steps_.push_back({replica_write::action::write, r.id, {}, log.place_at(log.last_index())});
}

// The waiting steps come first, because they may create a replica or hold its earlier entries.
CONFMAN_DECL host_write host_groups::last_write() const {
  if (failed) return {};
  host_write last = steps_;
  for_each([&](const hosted_replica& r) {
    if (write_batch batch = r.core().last_write(); !batch.empty())
      last.push_back({replica_write::action::write, r.id, std::move(batch)});
  });
  return last;
}

// --- inputs ---

CONFMAN_DECL bool host_groups::tick(tick_count passed) {
  now_ += passed;
  const tick_count whole = (now_ - turn_at_) / raft().heartbeat_ticks * raft().heartbeat_ticks;
  turn_at_ += whole;
  if (whole == 0 || !running()) return false;
  in_turn_ = true;
  for (hosted_replica* const r : awake_) {
    ++group_turns;
    touch(*r).tick(whole);
    remind(*r);
    // Collecting interrupts all threads of the process, so a busy partition does it only in every fourth
    // turn.
    const bool its_turn = (turn_at_ / raft().heartbeat_ticks + r->id.group.value()) % 4 == 0;
    r->collects = !its_turn && !r->is_meta_group() && now_ - r->worked_at <= whole;
    if (!r->collects) tidy(*r);
  }
  watch_peers();
  return true;
}

CONFMAN_DECL void host_groups::tidy(hosted_replica& r) {
  r.collects = r.map->collect() != 0;
  if (discarded_memory memory = r.map->take_discarded(); !memory.empty()) owner_.discard(std::move(memory));
}

CONFMAN_DECL std::error_code host_groups::receive(message&& m) {
  if (!running()) return errc::stopped;
  auto* const own = std::get_if<host_message>(&m.body);
  if (!own) {
    const bool is_work = !std::holds_alternative<metadata_notice>(m.body);  // It accompanies heartbeats.
    return deliver(std::move(m), is_work);
  }
  if (m.cluster != raft().cluster) return errc::wrong_cluster;
  if (m.to != raft().self || m.from == m.to || !m.from) return errc::unknown_peer;
  if (own->service == 0) return receive_beat(m, own->bytes.view());
  if (own->service == round_service_number && options_.format >= round_format)
    return receive_round(m, own->bytes.view());
  // After a wipe that this host has survived, the sender's revisions belong to another timeline.
  const host_peer* const sender = own->service == watch_service_number ? peer(m.from) : nullptr;
  if (sender && sender->bound && sender->bound != m.incarnation) return errc::wrong_incarnation;
  if (listener) listener->on_message(m.from, own->service, std::move(own->bytes));
  return {};
}

// A founder that was away at the founding is bound to the first replica that answers under its id. A later
// replica on that host has promised nothing of what the founder's has.
[[nodiscard]] inline bool would_pass_for_founder(const configuration& members, const message& m) {
  const member* const sender = members.find_member(m.from);
  return sender && !sender->incarnation &&
         (std::holds_alternative<vote_response>(m.body) || std::holds_alternative<append_ok>(m.body));
}

CONFMAN_DECL std::error_code host_groups::deliver(message&& m, bool is_work) {
  const replica_route route = replica_route::unpack(m.group);
  hosted_replica* const r = find(route.group);
  if (!r) return errc::unknown_peer;
  if (route.addressee != 0 && route.addressee != replica_route::tag_of(r->core().options().incarnation))
    return errc::unknown_peer;
  // An old copy of a directory must not catch up, because its partitions would then lead alone.
  if (r->raft.awaits_listed_members() && !std::holds_alternative<join_request>(m.body))
    return errc::unknown_peer;
  // The replicas that a recovery has replaced may still have a majority among themselves.
  if (std::min(route.generation, r->id.generation) < r->oldest_generation) return errc::wrong_incarnation;
  // Answers to its last heartbeats would wake a leader that has just quiesced.
  if (r->quiesced && m.term <= r->core().term() && std::holds_alternative<heartbeat_response>(m.body))
    return {};
  // A host that was removed while it was down must neither wake the group nor keep it awake. A quiesced group
  // has a leader, so it can refuse the pre-vote. A metadata notice precedes each pre-vote.
  const bool campaigns =
      std::holds_alternative<pre_vote_request>(m.body) || std::holds_alternative<metadata_notice>(m.body);
  const bool stranger_campaigns = campaigns && !r->core().members().contains(m.from);
  if (r->quiesced && stranger_campaigns) return errc::unknown_peer;
  if (route.generation != 0 && would_pass_for_founder(r->core().members(), m)) return errc::wrong_incarnation;
  m.group = route.group;
  m.incarnation = m.incarnation + route.generation;
  // The fleet's reports do not involve Raft, so they must not keep the group awake.
  if (std::holds_alternative<control_message>(m.body)) return r->raft.receive(std::move(m));
  return (is_work && !stranger_campaigns ? busy(*r) : touch(*r)).receive(std::move(m));
}

CONFMAN_DECL void host_groups::unknown_to(node_id id) {
  if (const auto known = peers_.find(id); known != peers_.end()) known->second.rejects = true;
  touch(*find(meta_group)).unknown_to(id);
}

// A quiesced group has no message in flight that could be lost.
CONFMAN_DECL void host_groups::unreachable(node_id id) {
  if (!running()) return;
  if (const auto found = peers_.find(id); found != peers_.end()) found->second.broken = true;
  for (hosted_replica* const r : awake_)
    if (r->core().members().contains(id) || r->core().leader() == id) touch(*r).unreachable(id);
  if (listener) listener->on_unreachable(id);
}

CONFMAN_DECL void host_groups::done(disk_answer&& answer) {
  if (const auto* write = std::get_if<disk_written>(&answer)) return written(write->error);
  auto& read = std::get<disk_fetched>(answer);
  if (hosted_replica* const r = find(read.replica)) touch(*r).fetched(read.what, std::move(read.entries));
}

CONFMAN_DECL void host_groups::written(const failure& error) {
  CONFMAN_ASSERT(writing_, "the disk answers the write that it was given");
  writing_ = false;
  if (error) return fail(error);
  for (const unsynced& u : in_flight_) {
    if (!u.seq) {
      if (running()) owner_.run(snapshot_job{u.replica, snapshot_job::remove{}});
    } else if (hosted_replica* const r = find(u.replica)) {
      touch(*r).persisted(*u.seq, {});
    }
  }
  in_flight_.clear();
  for (hosted_replica* const r : held_) {
    r->held = false;
    touch(*r);
  }
  held_.clear();
}

CONFMAN_DECL void host_groups::done(snapshot_answer&& answer) {
  hosted_replica* const r = find(answer.replica);
  failure error;
  if (const auto* taken = std::get_if<snapshot_answer::taken>(&answer.what)) {
    error = taken->outcome.error();
    if (r) busy(*r).snapshot_taken(taken->outcome);  // ticks free the entries before it
  } else if (auto* read = std::get_if<snapshot_answer::read>(&answer.what)) {
    if (r) touch(*r).snapshot_read_done(read->what, std::move(read->bytes));
  } else if (auto* got = std::get_if<snapshot_answer::received>(&answer.what)) {
    error = got->outcome.error();
    if (r)
      touch(*r).snapshot_received(got->from, std::move(got->outcome));
    else if (got->outcome && got->outcome->loaded)
      owner_.destroy(std::move(got->outcome->loaded->map));
  } else if (const auto* settled = std::get_if<snapshot_answer::settled>(&answer.what)) {
    error = settled->error;
    if (r) touch(*r).snapshot_settled(error);
  } else {
    error = std::get<snapshot_answer::removed>(answer.what).error;
    if (error && running()) report(error);
  }
  if (error.code == errc::sync_failed) fail(error);
}

CONFMAN_DECL void host_groups::send(node_id to, std::uint8_t service, shared_bytes bytes) {
  if (!running()) return;
  note_backlog(to, bytes.size());
  owner_.send(
      {raft().cluster, {}, raft().self, to, raft().incarnation, {}, host_message{service, std::move(bytes)}});
}

CONFMAN_DECL void host_groups::fail(const failure& why) {
  if (running()) failed = why;
}

// A fault of one partition mostly hits dozens: a person needs to read it once.
CONFMAN_DECL void host_groups::report(const failure& what) {
  const auto [last, first] = reported_at_.emplace(what.code, now_);
  if (!first && now_ - last->second < 10 * tick_count{raft().election_ticks}) return;
  last->second = now_;
  owner_.on_event(what);
}

// --- the round ---

// A group gets its write taken although the disk is busy once that lasts: only so it notices a disk that
// stalls.
CONFMAN_DECL void host_groups::pump() {
  const bool hold = writing_ && now_ - writing_since_ <= raft().heartbeat_ticks;
  pumped_.swap(due_);
  for (std::size_t i = 0, prepared = 0; i < pumped_.size() && running(); ++i) {
    if (i == prepared) prepared = prepare_entries(i);
    hosted_replica* const r = pumped_[i];
    ++group_turns;
    r->raft.hold_writes(hold);
    r->due = r->raft.pump();
    if (r->due) {
      due_.push_back(r);
    } else if (hold && !r->held && !r->raft.write_in_flight() && r->core().has_ready(true)) {
      r->held = true;
      held_.push_back(r);
    }
    if (r->is_meta_group())
      news = news || !meta_has_news || meta_has_news();
    else if (r->changed)
      notice(*r);
  }
  pumped_.clear();
}

// The leader tells nothing to a replica that it has removed, which only finds that it has no leader any more.
CONFMAN_DECL void host_groups::notice(hosted_replica& r) {
  r.changed = false;
  const partition_id partition = partition_of(r.id.group);
  // A leader has no backlog once it has applied an entry of its term, and nobody else takes the writes.
  if (r.leaving && r.leads() && r.map->applied().term == r.core().term()) r.current = true;
  const bool serves =
      r.votes() && r.core().applied() >= r.known_at_start && (!r.leaving || (r.current && r.core().leader()));
  if (std::exchange(r.serving, serves) != serves) owner_.on_serving(partition, serves ? r.map : nullptr);
  if (listener) listener->on_changed(partition);
}

CONFMAN_DECL bool host_groups::end_round() {
  if (!writing_ && !steps_.empty() && !awaits_appends()) {
    gathering_.begin_write(steps_.size());
    writing_ = true;
    writing_since_ = now_;
    ++writes;
    in_flight_.swap(next_);
    host_write steps;
    steps.reserve(steps_.size());
    steps.swap(steps_);
    owner_.run(disk_job(std::move(steps)));
  }
  send_rounds();
  // A host that stops may be gone before its next beat is due, so it tells all peers at once.
  if (stopping && !std::exchange(stop_announced_, true)) {
    beat_at_ = 0;
    in_turn_ = true;
  }
  const bool in_turn = std::exchange(in_turn_, false);
  if (in_turn) quiesce_idle_groups();
  if (in_turn || heartbeats_wait_) send_beats(in_turn);
  return !due_.empty();
}

}  // namespace confman::detail
