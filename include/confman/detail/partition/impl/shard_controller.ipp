#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/partition/config_space.hpp"
#include "confman/detail/partition/restore_seed.hpp"
#include "confman/detail/partition/shard_controller.hpp"

namespace confman::detail {

CONFMAN_DECL shard_controller::shard_controller(host_groups& groups, std::vector<recovered_replica> found)
    : groups_(groups) {
  const configuration& founders = groups.options().founders;
  for (recovered_replica& r : found) {
    if (r.id.group == meta_group)
      meta_ = &groups.start(std::move(r), founders, false);
    else
      found_.push_back(std::move(r));
  }
  if (!meta_) meta_ = &groups.create({meta_group, 0}, founders, false);
}

CONFMAN_DECL shard_controller::~shard_controller() {
  for (const request& r : requests_) r.operation->abandon();
}

CONFMAN_DECL void shard_controller::proceed() {
  waits_ = false;
  const bool current = follow_map();
  if (!groups_.running()) return;
  end_edit();
  if (current) {
    refresh();
    become_ready();
    reconcile_all();
    edit();
    refresh();  // This covers the tickets that were just taken.
  }
  end_requests(current);
  waits_ = waits_ || !requests_.empty();
}

// --- following the map ---

// Returns true if map_ is the local meta replica's. A replica must never be created twice, because it would
// forget its promises. So a map's commit is made durable before any step for that map, and a restart never
// finds an older map.
CONFMAN_DECL bool shard_controller::follow_map() {
  const raft_core& core = meta_->core();
  if (core.applied() < core.commit()) return false;
  const std::optional<map_entry> stored = stored_shard_map(*meta_->map);
  if (!stored || stored->modify_revision() == revision_) return true;
  if (const std::optional<restore_seed> seed = decode_restore_seed(stored->value())) {
    const result<bool> agreed = founders_agree(*seed, core.members());
    if (!agreed) groups_.fail(agreed.error());
    return bool(agreed);
  }
  if (meta_->raft.write_in_flight() || core.stable() < core.applied()) return false;
  result<shard_map> next = decode_shard_map(stored->value());
  if (next && !map_.shards.empty() && next->shards.size() != map_.shards.size())
    next = failure(errc::bad_command,
                   "the shard map is invalid: its number of partitions has changed, although that number is "
                   "fixed at bootstrap; keep the data directory, and report this as a bug");
  if (!next) return groups_.fail(next.error()), false;
  groups_.note_commit(*meta_);
  const bool first = revision_ == 0;
  revision_ = stored->modify_revision();
  map_ = *std::move(next);
  groups_.owner().on_shard_map(map_);
  if (groups_.listener) groups_.listener->on_shard_map();
  if (first) start_found();
  place_replicas();
  return true;
}

CONFMAN_DECL void shard_controller::start_found() {
  for (recovered_replica& r : std::exchange(found_, {})) {
    const partition_id partition = partition_of(r.id.group);
    if (r.id.group < meta_group || r.id.group >= group_of(static_cast<partition_id>(map_.shards.size())) ||
        r.id.generation > map_.shards[partition].generations)
      return groups_.fail({errc::log_damaged, "the data directory has a replica of group " +
                                                  std::to_string(r.id.group.value()) +
                                                  ", but the shard map has no record of that replica; remove "
                                                  "this host, and let it rejoin with an empty directory"});
    const shard& wanted = map_.shards[partition];
    configuration bootstrap = r.id.generation == 0 ? founding_members(map_, partition) : configuration{};
    groups_.start(std::move(r), std::move(bootstrap), wanted.leader == self());
  }
}

// A host that reuses the id of a removed one sees that host's maps while it catches up.
CONFMAN_DECL void shard_controller::place_replicas() {
  const member* const me = meta_->core().members().find_member(self());
  const bool is_me = me && (!me->incarnation || me->incarnation == groups_.raft().incarnation);
  for (partition_id p = 0; p < map_.shards.size() && groups_.running(); ++p) {
    const shard& wanted = map_.shards[p];
    const shard_replica* const place = wanted.find(self());
    hosted_replica* r = groups_.find(group_of(p));
    if (r && (!place || place->generation != r->id.generation)) groups_.drop(std::exchange(r, nullptr)->id);
    if (!place || (!r && !is_me)) continue;
    if (!r)
      r = &groups_.create({group_of(p), place->generation},
                          place->generation == 0 ? founding_members(map_, p) : configuration{},
                          wanted.leader == self());
    if (std::exchange(r->leaving, place->leaving) == place->leaving) continue;
    r->current = ready_ && r->serving;  // Readiness doesn't wait for a leaving replica.
    r->changed = true;
    groups_.touch(*r);
  }
  const shard_host* const listed = map_.find(self());
  const bool gone = is_me && listed && listed->state == host_state::leaving && replicas_on(map_, self()) == 0;
  if (gone && !std::exchange(removal_told_, true))
    groups_.owner().on_event({errc::not_a_member,
                              "this host is being removed from the cluster and has no partitions left: stop "
                              "this host; to rejoin, start it with options.join and an empty directory"});
}

CONFMAN_DECL void shard_controller::refresh() {
  if (std::exchange(read_.ended, false)) {
    if (read_.outcome) return void(waits_ = true);
    fresh_ = reading_;
  }
  if (read_.waits || fresh_ == tickets_) return;
  reading_ = tickets_;
  call(*meta_, read_);
}

// An operator takes the next host down when this one is ready, so every vote that it should have must count.
CONFMAN_DECL void shard_controller::become_ready() {
  if (ready_ || fresh_ == 0 || !map_.find(self())) return;
  bool all = !awaits_meta_vote();
  for (partition_id p = 0; p < map_.shards.size(); ++p) {
    const shard_replica* const place = map_.shards[p].find(self());
    if (place && !place->leaving && !has_caught_up(p)) all = false;
    const hosted_replica* const r = groups_.find(group_of(p));
    if (r && r->leaving && r->serving && !r->current)
      all = false, waits_ = true;  // It is about to stop serving.
  }
  ready_ = all && groups_.knows_time();
}

// Returns whether the replica is a committed voter and has completed a linearizable read since the start.
CONFMAN_DECL bool shard_controller::has_caught_up(partition_id partition) {
  hosted_replica* const r = groups_.find(group_of(partition));
  if (!r) return false;
  if (!r->serving || r->core().change_under_way()) return waits_ = true, false;
  reconciler& s = reconciler_of(r->id.group);
  if (s.first_read.waits) return false;
  if (s.first_read_by == r->id.generation && !s.first_read.outcome) return true;
  if (std::exchange(s.first_read.ended, false)) return waits_ = true, false;  // The next turn retries.
  s.first_read_by = r->id.generation;
  call(*r, s.first_read);
  return false;
}

CONFMAN_DECL bool shard_controller::awaits_meta_vote() const {
  const auto active = [this](node_id id) {
    return map_.find(id) && map_.find(id)->state == host_state::active;
  };
  if (!active(self())) return false;
  const raft_core& core = meta_->core();
  if (meta_->votes()) return core.change_under_way();
  const std::vector<member>& voters = core.members().incoming;
  const auto count =
      std::count_if(voters.begin(), voters.end(), [&](const member& m) { return active(m.id); });
  return static_cast<std::size_t>(count) < groups_.options().meta_voters;
}

// --- changing the map ---

CONFMAN_DECL void shard_controller::end_edit() {
  if (!std::exchange(edit_.ended, false)) return;
  if (edit_.outcome && edit_.outcome != errc::compare_failed) edit_at_ = groups_.now() + 1;
  for (request& r : requests_) {
    if (!std::exchange(r.sent, false)) continue;
    r.begun = !edit_.outcome;
    if (r.begun) r.revision = edit_.revision;
    r.in_doubt = r.in_doubt || edit_.outcome == errc::outcome_unknown;
  }
}

// Makes all of this host's changes to the map in one write. After a conflict, they are computed again.
CONFMAN_DECL void shard_controller::edit() {
  if (edit_.waits || edit_.ended) return;
  if (groups_.now() < edit_at_) return void(waits_ = true);
  const raft_core& core = meta_->core();
  const bool updates_hosts = core.committed_in_term() && !core.change_under_way();
  const auto proved = [](const std::unique_ptr<reconciler>& s) { return s && s->proved; };
  if (!updates_hosts && requests_.empty() && std::none_of(reconcilers_.begin(), reconcilers_.end(), proved))
    return;
  shard_map next = map_;
  std::uint64_t expected = revision_;
  if (next.shards.empty()) {
    if (!updates_hosts) return;
    restore_seed shape{groups_.options().partitions, groups_.options().replicas};
    const std::optional<map_entry> stored = stored_shard_map(*meta_->map);
    if (const std::optional<restore_seed> seed =
            stored ? decode_restore_seed(stored->value()) : std::nullopt) {
      if (const result<bool> agreed = founders_agree(*seed, core.members()); !agreed || !*agreed) return;
      shape = *seed;
      expected = stored->modify_revision();
    }
    next = found_shard_map(core.members().incoming, shape.partitions, shape.replicas);
  }
  for (partition_id p = 0; p < map_.shards.size(); ++p) {
    reconciler& s = reconciler_of(group_of(p));
    s.proved = s.proved && s.arrived->replicas == map_.shards[p].replicas && map_.shards[p].moving;
    if (s.proved) finish_move(next.shards[p]);
  }
  if (updates_hosts) update_hosts(next);
  if (!map_.shards.empty()) begin_requests(next);
  if (next == map_) {
    for (request& r : requests_) r.begun = r.begun || std::exchange(r.sent, false);
    return;
  }
  const std::string value = encode_shard_map(next);
  command_view command;
  command.kind = command_kind::compare_exchange;
  command.key = reserved_config_key;
  command.value = value;
  command.expected_revision = expected;
  command.timestamp = groups_.owner().wall_time();
  command.author = self();
  edit_.command = encode(command);
  edit_.in_doubt = false;
  edit_.client = true;  // It must not wait behind the writes that a starting program holds back.
  call(*meta_, edit_);
}

// The meta group's leader keeps the list of hosts equal to its committed configuration.
CONFMAN_DECL void shard_controller::update_hosts(shard_map& next) const {
  const configuration& hosts = meta_->core().members();
  std::erase_if(next.hosts, [&](const shard_host& h) {
    return h.state == host_state::leaving && !hosts.contains(h.id) && replicas_on(next, h.id) == 0;
  });
  for (const node_id id : hosts.ids())
    if (!next.find(id) && next.hosts.size() < max_hosts && groups_.alive(id))
      add_host(next, id, groups_.options().rebalance_on_join);
  (void)replenish(next);
}

// Returns whether the map shows the change as done. It covers the changes that are refused once they are
// done.
[[nodiscard]] inline bool has_happened(const shard_map& map, const shard_change& change) {
  if (change.what == shard_change::action::remove) return !map.find(change.host);
  if (change.what != shard_change::action::move) return false;
  const shard& moved = map.shards[change.partition];
  return !moved.find(change.host) && moved.find(change.to);
}

// A stale map could refuse a valid change, so each request waits for a fresh map.
CONFMAN_DECL void shard_controller::begin_requests(shard_map& next) {
  std::vector<std::pair<shard_operation*, failure>> refused;
  std::erase_if(requests_, [&](request& r) {
    if (r.begun || r.ticket > fresh_) return false;
    result<shard_map> changed = begin_change(next, r.operation->change);
    if (changed) {
      next = *std::move(changed);
      r.sent = true;
    } else if (!r.in_doubt) {
      refused.emplace_back(r.operation, changed.error());
    } else if (has_happened(next, r.operation->change)) {
      r.begun = true;
    } else {
      refused.emplace_back(r.operation, unfinished(r, errc::no_leader));
    }
    return !r.sent && !r.begun;
  });
  for (const auto& [operation, why] : refused) operation->complete(why);
}

// A host that removes itself never learns of the last step.
CONFMAN_DECL bool shard_controller::is_done(const request& r) const {
  const shard_change& change = r.operation->change;
  if (!r.operation->until_done) return true;
  if (revision_ < r.revision) return false;
  if (change.what == shard_change::action::remove && change.host == self())
    return replicas_on(map_, self()) == 0;
  return change_is_done(map_, change);
}

CONFMAN_DECL failure shard_controller::unfinished(const request& r, errc unsent) {
  if (r.begun)
    return {errc::timed_out,
            "the shard map was changed, but replicas are still moving; if they make no progress, check for "
            "hosts that are down"};
  if (r.sent || r.in_doubt)
    return {errc::outcome_unknown,
            "the change to the shard map was not confirmed, and may or may not be applied; check the shard "
            "map in status(), or retry"};
  if (unsent != errc::no_leader) return failure(unsent);
  return {unsent,
          "the shard map wasn't changed: its Raft group has no leader; check that a majority of its hosts "
          "are running"};
}

CONFMAN_DECL void shard_controller::end_requests(bool current) {
  std::vector<std::pair<shard_operation*, failure>> over;
  std::erase_if(requests_, [&](const request& r) {
    const bool done = current && r.begun && is_done(r);
    if (!done && groups_.now() < r.operation->deadline) return false;
    over.emplace_back(r.operation, done ? failure{} : unfinished(r, errc::no_leader));
    return true;
  });
  for (const auto& [operation, outcome] : over) operation->complete(outcome);
}

CONFMAN_DECL void shard_controller::submit(shard_operation& operation) {
  constexpr std::size_t most_requests = 4096;
  if (!groups_.running()) return operation.complete(failure(errc::stopped));
  if (requests_.size() >= most_requests) return operation.complete(failure(errc::busy));
  requests_.push_back({&operation, take_ticket()});
  groups_.news = true;
}

CONFMAN_DECL void shard_controller::cancel(std::uint64_t id, std::error_code code) {
  const auto named = [id](const request& r) { return r.operation->id == id; };
  const auto found = std::find_if(requests_.begin(), requests_.end(), named);
  if (found == requests_.end()) return;
  shard_operation* const operation = found->operation;
  requests_.erase(found);
  operation->complete({code, code.message()});
}

CONFMAN_DECL void shard_controller::stop() {
  for (const request& r : std::exchange(requests_, {})) r.operation->complete(unfinished(r, errc::stopped));
}

}  // namespace confman::detail
