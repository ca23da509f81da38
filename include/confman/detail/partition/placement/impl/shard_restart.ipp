#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/partition/placement/shard_recovery.hpp"
#include "confman/detail/partition/placement/shard_restart.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

// A job copies twice. The first copy can be changed while readers still use the old replica. The second one
// is what a start would load, so it has no history from which a watch could resume.
struct replica_restarter::job {
  struct copy {
    explicit copy(map_capture from) : encoder(std::move(from)) {}
    state_encoder encoder;
    state_loader loader;
  };

  replica_id id;
  log_place last;  // The old log ends here.
  term_t term;
  std::vector<entry> unapplied;
  std::unique_ptr<copy> copying;
  std::optional<map_capture> seed;  // It is set during the second copy.
  snapshot_meta meta;
  std::shared_ptr<map_state> state;  // It is set once the snapshot is being written.
  std::optional<result<snapshot_file>> written;
};

CONFMAN_DECL replica_restarter::replica_restarter(host_groups& groups) : groups_(groups) {}
CONFMAN_DECL replica_restarter::~replica_restarter() = default;

// The old log must be durable, so that a second attempt after a crash gives the same state.
CONFMAN_DECL void replica_restarter::begin(replica_id id) {
  const hosted_replica* const old = groups_.find(id.group);
  if (old && old->core().stable() < old->core().log().last_index()) return;
  job_ = std::make_unique<job>();
  job_->id = id;
  if (!old) return;
  const raft_core& core = old->core();
  job_->last = {core.log().last(), core.log().last_hash()};
  job_->term = core.term();
  for (log_index i = core.applied() + 1; i <= core.log().last_index(); ++i)
    job_->unapplied.push_back(core.log().at(i));
  if (core.applied()) job_->copying = std::make_unique<job::copy>(old->map->capture());
}

CONFMAN_DECL failure replica_restarter::make_seed(job& j, map_state& state) const {
  j.unapplied.push_back({j.term + 1, j.last.at.index + 1, entry_type::noop, {}, {}});
  for (const entry& e : std::exchange(j.unapplied, {}))
    if (state.apply(e).code == errc::format_unsupported) return state.unreadable(e);
  state.publish();
  const log_index first(restart_revision(j.id.generation));
  if (first <= state.applied().index)
    return {errc::bad_command, "the shard map names a revision that is already in use; report this as a bug"};
  state.skip_to(first);
  j.meta = {state.applied(),
            chain_hash(hash_numbers(j.last.hash.value(), j.id.group.value(), first.value())),
            {},
            first};
  j.meta.members.incoming = {{groups_.raft().self, groups_.raft().incarnation + j.id.generation}};
  j.seed.emplace(state.capture());
  j.copying = std::make_unique<job::copy>(state.capture());
  return {};
}

// Copies a few megabytes, so that the host's other groups keep working.
CONFMAN_DECL failure replica_restarter::advance(job& j) {
  groups_.news = true;
  std::string block;
  for (int blocks = 0; j.copying && j.copying->encoder.next(block);) {
    if (failure bad = j.copying->loader.append(block)) return bad;
    if (++blocks == 8) return {};
  }
  auto state = std::make_shared<map_state>(groups_.options().history);
  if (const std::unique_ptr<job::copy> copied = std::move(j.copying)) {
    result<loaded_map> loaded = copied->loader.finish();
    if (!loaded) return loaded.error();
    state->adopt(*std::move(loaded));
  }
  if (!j.seed) return make_seed(j, *state);
  j.state = std::move(state);
  groups_.owner().run(snapshot_job{j.id, snapshot_job::take{*std::move(j.seed), j.meta}});
  return {};
}

CONFMAN_DECL void replica_restarter::install(job& j, const snapshot_file& file) {
  if (const hosted_replica* const old = groups_.find(j.id.group)) groups_.drop(old->id);
  recovered_replica seeded;
  seeded.id = j.id;
  seeded.log.snapshot = j.meta;
  seeded.map = std::move(j.state);
  seeded.newest = file;
  groups_.create(std::move(seeded)).oldest_generation = j.id.generation;
  std::erase(wanted_, j.id);
  const std::string from = j.last.at.index
                               ? " from this host's replica, whose log ended at revision " +
                                     std::to_string(j.last.at.index.value()) + "; later writes are lost"
                               : " empty, because no replica survived; all its keys are lost";
  groups_.owner().on_event(
      {errc::history_lost, "recovery has restarted " + name_partitions({partition_of(j.id.group)}) + from});
}

CONFMAN_DECL bool replica_restarter::proceed() {
  if (!job_ && !wanted_.empty() && groups_.now() >= retry_at_) begin(wanted_.front());
  if (!job_) return !wanted_.empty();
  job& j = *job_;
  if (j.state && !j.written) return true;
  failure error;
  if (std::find(wanted_.begin(), wanted_.end(), j.id) == wanted_.end()) {
    if (j.written) groups_.owner().run(snapshot_job{j.id, snapshot_job::remove{}});
  } else if (!j.written) {
    error = advance(j);
    if (!error) return true;
  } else if (*j.written) {
    install(j, **j.written);
  } else {
    error = j.written->error();
  }
  if (error) {
    retry_at_ = groups_.now() + 10 * tick_count{groups_.raft().election_ticks};
    groups_.owner().on_event({error.code, "recovery can't restart " +
                                              name_partitions({partition_of(j.id.group)}) +
                                              " yet, and will try again: " + error.what});
  }
  job_.reset();
  groups_.news = true;
  return !wanted_.empty();
}

CONFMAN_DECL bool replica_restarter::done(const snapshot_answer& answer) {
  const auto* const taken = std::get_if<snapshot_answer::taken>(&answer.what);
  if (!taken || !job_ || answer.replica != job_->id) return false;
  if (!taken->outcome && taken->outcome.error().code == errc::sync_failed)
    groups_.fail(taken->outcome.error());
  job_->written = taken->outcome;
  groups_.news = true;
  return true;
}

}  // namespace confman::detail
