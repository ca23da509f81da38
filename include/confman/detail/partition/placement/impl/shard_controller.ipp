#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/partition/backup/restore_seed.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/placement/shard_controller.hpp"
#include "confman/detail/partition/placement/shard_planner.hpp"
#include "confman/detail/partition/placement/shard_safety.hpp"

namespace confman::detail {

CONFMAN_DECL shard_controller::shard_controller(host_groups& groups, std::vector<recovered_replica> found)
    : groups_(groups), survey_(groups), restarter_(groups) {
  const configuration& founders = groups.options().founders;
  for (recovered_replica& r : found) {
    if (r.id.group == meta_group)
      meta_ = &groups.start(std::move(r), founders, false);
    else
      found_.push_back(std::move(r));
  }
  if (!meta_) meta_ = &groups.create({meta_group, 0}, founders, false);
  catch_up_to_ = meta_->known_at_start;
  groups.meta_has_news = [this] { return viewed_ != view_directory(); };
}

CONFMAN_DECL shard_controller::~shard_controller() {
  for (const request& r : requests_) r.operation->abandon();
}

CONFMAN_DECL void shard_controller::proceed() {
  waits_ = false;
  const bool current = follow_map();
  if (!groups_.running()) return;
  viewed_ = current ? std::optional(view_directory()) : std::nullopt;
  const bool surveys = survey_.proceed(map_, revision_), restarts = restarter_.proceed();
  end_edit();
  if (current) {
    refresh();
    become_ready();
    reconcile_all();
    edit();
    refresh();  // This covers the tickets that were just taken.
  }
  end_requests(current);
  waits_ = waits_ || surveys || restarts || !requests_.empty();
}

// A host with an emptied directory must not answer for the replicas that it has lost.
CONFMAN_DECL bool shard_controller::receive(const message& m) {
  const auto* const body = std::get_if<host_message>(&m.body);
  if (!body || body->service != survey_service_number) return false;
  const host_peer* const sender = groups_.peer(m.from);
  if (groups_.running() && m.cluster == groups_.raft().cluster && m.to == self() && sender &&
      sender->listed && (!sender->bound || sender->bound == m.incarnation))
    survey_.receive(m.from, body->bytes.view(), revision_);
  return true;
}

// --- following the map ---

CONFMAN_DECL shard_controller::directory_view shard_controller::view_directory() const {
  const raft_core& core = meta_->core();
  const std::optional<map_entry> stored = stored_shard_map(*meta_->map);
  return {stored ? stored->modify_revision() : 0, core.committed_in_term(), core.change_under_way(),
          bool(core.transferring_to())};
}

// Returns true if map_ is the local meta replica's. A replica must never be created twice, because it would
// forget its promises. So a map's commit is made durable before any step for that map, and a restart never
// finds an older map. Under steady writes the replica never has everything applied and durable, so each
// condition names a fixed entry. The map must not be older than the configuration, or than a leader's term.
CONFMAN_DECL bool shard_controller::follow_map() {
  const raft_core& core = meta_->core();
  if (meta_->raft.awaits_listed_members()) return false;  // The partitions would elect themselves.
  if (core.applied() < std::max(catch_up_to_, std::min(core.commit(), core.members_at()))) return false;
  if (core.committed_in_term() && meta_->map->applied().term != core.term()) return false;
  const std::optional<map_entry> stored = stored_shard_map(*meta_->map);
  if (!stored || stored->modify_revision() == revision_) return true;
  if (const std::optional<restore_seed> seed = decode_restore_seed(stored->value())) {
    const result<bool> agreed = founders_agree(*seed, core.members());
    if (!agreed) groups_.fail(agreed.error());
    return bool(agreed);
  }
  // A replica that catches up skips the maps that were replaced long ago.
  if (catch_up_to_.value() < stored->modify_revision()) catch_up_to_ = core.commit();
  if (core.applied() < catch_up_to_ || core.stable().value() < stored->modify_revision()) return false;
  result<shard_map> next = decode_shard_map(stored->value());
  if (next && !map_.shards.empty() && next->shards.size() != map_.shards.size())
    next = failure(errc::bad_command,
                   "the shard map is invalid: its number of partitions has changed, although that number is "
                   "fixed at bootstrap; keep the data directory, and report this as a bug");
  if (!next) return groups_.fail(next.error()), false;
  groups_.note_commit(*meta_);
  const bool first = revision_ == 0;
  revision_ = stored->modify_revision();
  followed_at_ = groups_.now();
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

// Replicas of earlier generations have left the group, or belong to the group before its restart.
[[nodiscard]] inline std::uint32_t oldest_generation_of(const shard& s) {
  std::uint32_t oldest = s.generations;
  for (const shard_replica& r : s.replicas)
    if (!is_superseded(s, r)) oldest = std::min(oldest, r.generation);
  return oldest;
}

// A host that reuses the id of a removed one sees that host's maps while it catches up.
CONFMAN_DECL void shard_controller::place_replicas() {
  const member* const me = meta_->core().members().find_member(self());
  const bool is_me = me && (!me->incarnation || me->incarnation == groups_.raft().incarnation);
  std::vector<replica_id> restarts;
  for (partition_id p = 0; p < map_.shards.size() && groups_.running(); ++p) {
    const shard& wanted = map_.shards[p];
    const shard_replica* const place = wanted.find(self());
    hosted_replica* r = groups_.find(group_of(p));
    if (r) r->oldest_generation = oldest_generation_of(wanted);
    if (wanted.restarting && wanted.leader == self() && (!r || r->id.generation != place->generation)) {
      if (is_me) restarts.push_back({group_of(p), place->generation});
      continue;
    }
    if (r && (!place || place->generation != r->id.generation)) {
      groups_.drop(std::exchange(r, nullptr)->id);
      reconciler_of(group_of(p)).term = {};  // After a recovery, the group's terms can repeat.
    }
    if (!place || (!r && !is_me)) continue;
    if (!r)
      r = &groups_.create({group_of(p), place->generation},
                          place->generation == 0 ? founding_members(map_, p) : configuration{},
                          wanted.leader == self());
    r->oldest_generation = oldest_generation_of(wanted);
    if (std::exchange(r->leaving, place->leaving) == place->leaving) continue;
    r->current = ready_ && r->serving;  // Readiness doesn't wait for a leaving replica.
    r->changed = true;
    groups_.touch(*r);
  }
  restarter_.want(std::move(restarts));
  const shard_host* const listed = map_.find(self());
  const bool gone = is_me && listed && listed->state == host_state::leaving && replicas_on(map_, self()) == 0;
  if (!std::exchange(removal_told_, gone) && gone)
    groups_.owner().on_event(
        {errc::not_a_member,
         worded("this host is being removed from the cluster and has no partitions left: stop this host; to "
                "rejoin, start it with [[options.join]] and an empty directory")});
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
  // A change is done when nothing moves, so the moves that must follow begin in the same edit.
  if (finish_moves(next) && !updates_hosts) (void)replenish(next, facts());
  if (updates_hosts) {
    update_hosts(next);
    replace_faulty_targets(next);
  }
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

// Returns whether any move has finished.
CONFMAN_DECL bool shard_controller::finish_moves(shard_map& next) {
  bool any = false;
  for (partition_id p = 0; p < map_.shards.size(); ++p) {
    reconciler& s = reconciler_of(group_of(p));
    s.proved = s.proved && s.has_reached(map_.shards[p]) && map_.shards[p].moving;
    if (s.proved) finish_move(next.shards[p]);
    any = any || s.proved;
  }
  return any;
}

// The directory group's leader keeps the list of hosts equal to its committed configuration. If the
// cancellation of a removal has come too late for that configuration, the removal resumes.
CONFMAN_DECL void shard_controller::update_hosts(shard_map& next) const {
  const configuration& hosts = meta_->core().members();
  const host_facts known = facts();
  for (const shard_host& h : map_.hosts) {
    if (h.state == host_state::leaving || hosts.contains(h.id)) continue;
    if (result<shard_map> vacated = begin_change(next, {shard_change::action::remove, 0, h.id}, known))
      next = *std::move(vacated);
  }
  std::erase_if(next.hosts, [&](const shard_host& h) {
    return h.state == host_state::leaving && !hosts.contains(h.id) && replicas_on(next, h.id) == 0;
  });
  for (const node_id id : hosts.ids())
    if (!next.find(id) && next.hosts.size() < max_hosts && groups_.alive(id))
      add_host(next, id, groups_.options().rebalance_on_join, known);
  (void)replenish(next, known);
}

// The directory group's leader gives up a target that no host hears, or whose disk is stalled.
CONFMAN_DECL void shard_controller::replace_faulty_targets(shard_map& next) {
  const auto holds_up_moves = [&next](const host_facts& known) {
    return std::any_of(next.shards.begin(), next.shards.end(), [&known](const shard& s) {
      return s.moving && shard_planner::staying_live(s, known) < shard_planner::staying(s);
    });
  };
  if (!holds_up_moves(facts())) return;
  waits_ = true;
  const host_facts lasting = facts(target_timeout());
  if (groups_.now() < retarget_at_ || !holds_up_moves(lasting)) return;
  const survey_result* const survey = survey_.recent(0);
  if (!survey) return;
  retarget_at_ = groups_.now() + 3 * election();
  (void)retarget_moves(next, lasting, *survey);
}

CONFMAN_DECL host_facts shard_controller::facts(tick_count time) const {
  host_facts known{.stalled = survey_.stalled_for(map_, time)};
  for (const shard_host& h : map_.hosts) {
    const host_peer* const p = groups_.peer(h.id);
    if (!groups_.alive(h.id) && (!p || groups_.now() - p->heard_at >= time)) known.down.push_back(h.id);
  }
  return known;
}

}  // namespace confman::detail
