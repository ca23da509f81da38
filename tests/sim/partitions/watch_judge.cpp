#include "sim/partitions/watch_judge.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace confman::sim::detail::partitions {

watch_judge::watch_judge(const judge& truth, partitioned_watch_options what, node_id host)
    : truth_(truth), what_(std::move(what)), host_(host), first_call_(truth.next_id()) {
  for (partition_id p = 0; p < truth.partitions(); ++p) {
    if (what_.after)
      at_[p] = what_.after->changes_of(p);
    else
      shown_[p] = truth.shown_on(host, p);
  }
}

void watch_judge::fail(promise which, partition_id partition, const std::string& what) const {
  const auto at = at_.find(partition);
  throw invariant_violation(which, fmt::format("a watch on host {}, at {} in group {}, {}", host_.value(),
                                               at == at_.end() ? "its start" : std::to_string(at->second),
                                               group_of(partition).value(), what));
}

bool watch_judge::selects(partition_id partition, const std::string& key) const {
  return truth_.space_of(key) == partition &&
         (std::find(what_.keys.begin(), what_.keys.end(), key) != what_.keys.end() ||
          std::any_of(what_.prefixes.begin(), what_.prefixes.end(),
                      [&](const std::string& prefix) { return key.starts_with(prefix); }));
}

watch_judge::keys watch_judge::state_at(partition_id partition, std::uint64_t revision) const {
  keys state = truth_.keys_at(partition, revision);
  std::erase_if(state, [&](const auto& each) { return !selects(partition, each.first); });
  return state;
}

// A watch from now on must deliver the writes that began on its host after it.
void watch_judge::check_start(partition_id partition, std::uint64_t start, promise which) const {
  for (const auto& [key, changes] : truth_.history()) {
    if (!selects(partition, key)) continue;
    if (!what_.every_change && truth_.state_at(key, start).to.revision == 0) continue;  // A diff omits it.
    for (const judge::key_change& c : changes) {
      const std::uint64_t writer = call_in(c.to.value);
      if (c.index <= start && c.index == c.to.revision && writer >= first_call_ &&
          truth_.calls()[writer - 1].host == host_)
        fail(which, partition, "has missed " + describe(truth_.calls()[writer - 1]));
    }
  }
}

// A diff without changes is not delivered, so only a watch of every change notices short-lived keys.
void watch_judge::check_silence(partition_id partition, std::uint64_t to, promise which) const {
  const auto at = at_.find(partition);
  if (at == at_.end()) return check_start(partition, to, which);
  if (at->second == to) return;
  for (const auto& each : truth_.history()) {
    const std::string& key = each.first;
    const judge::key_change last = truth_.state_at(key, to);
    if (last.index <= at->second || !selects(partition, key)) continue;
    if (what_.every_change || last.to != truth_.state_at(key, at->second).to)
      fail(which, partition, fmt::format("has missed the change of {} at {}", key, last.index));
  }
}

void watch_judge::advance(partition_id partition, std::uint64_t to) {
  const auto at = at_.find(partition);
  if (to < (at == at_.end() ? shown_.at(partition) : at->second) || to > truth_.executed(group_of(partition)))
    fail(promise::watch_order, partition, fmt::format("continues after {}", to));
  check_silence(partition, to, promise::watch_gap);
  at_[partition] = to;
}

static seen_key seen_in(const map_entry& e) {
  return {std::string(e.key()), e.modify_revision(), std::string(e.value()), e.timestamp()};
}

void watch_judge::apply(const partitioned_batch& batch, std::size_t index, keys& state) const {
  const change& c = batch.changes[index];
  const std::string key(c.key());
  if (!selects(batch.partition, key)) fail(promise::watch_state, batch.partition, "is told of " + key);
  const auto known = state.find(key);
  const map_entry& before = c.kind == change_kind::erase ? c.entry : batch.before.at(index);
  if (before && (known == state.end() || known->second != seen_in(before)))
    fail(promise::watch_state, batch.partition, "is told a wrong previous value of " + key);
  if (c.kind == change_kind::erase) return void(state.erase(key));
  if (known != state.end() && known->second.revision >= c.entry.modify_revision())
    fail(promise::watch_order, batch.partition, "is told again of " + key);
  state[key] = seen_in(c.entry);
}

void watch_judge::take_changes(const partitioned_batch& batch) {
  const partition_id p = batch.partition;
  for (std::size_t i = 0; i < batch.changes.size();) {
    const std::uint64_t revision = batch.changes[i].revision();
    advance(p, revision - 1);
    keys state = state_at(p, revision - 1);
    for (; i < batch.changes.size() && batch.changes[i].revision() == revision; ++i) apply(batch, i, state);
    if (state != state_at(p, revision))
      fail(promise::watch_state, p, fmt::format("is told other changes than those of {}", revision));
    at_[p] = revision;
  }
}

// The simulated keys are so few that every diff fits into one batch.
void watch_judge::take_diff(const partitioned_batch& batch) {
  const partition_id p = batch.partition;
  const std::uint64_t to = batch.through.changes_of(p);
  if (what_.every_change) fail(promise::watch_gap, p, "needs every change and gets a diff");
  const bool known = at_.contains(p);
  if (to < (known ? at_[p] : shown_.at(p))) fail(promise::watch_order, p, fmt::format("returns to {}", to));
  const keys wanted = state_at(p, to);
  keys state = batch.anew ? keys() : known ? state_at(p, at_[p]) : wanted;
  if (!known && !batch.anew) {  // The diff's base is unknown, so only its changes can be checked.
    for (const change& c : batch.changes) {
      state.erase(std::string(c.key()));
      if (c.kind == change_kind::put) state[std::string(c.key())] = seen_in(c.entry);
    }
  } else {
    for (std::size_t i = 0; i < batch.changes.size(); ++i) apply(batch, i, state);
  }
  if (state != wanted) fail(promise::watch_state, p, fmt::format("resyncs to a wrong state at {}", to));
  at_[p] = to;
}

void watch_judge::on_batch(const partitioned_batch& batch) {
  if (batch.error && !(what_.every_change && batch.error.code == errc::compacted))
    fail(promise::watch_live, batch.partition, "has ended: " + batch.error.what);
  batch.anew || batch.from_snapshot ? take_diff(batch) : take_changes(batch);
  if (!batch.changes.empty()) advance(batch.partition, batch.through.changes_of(batch.partition));
  for (const version_vector::entry& e : batch.through.entries())
    advance(static_cast<partition_id>(e.writer), e.changes);
}

void watch_judge::check_current() const {
  for (partition_id p = 0; p < truth_.partitions(); ++p)
    check_silence(p, truth_.executed(group_of(p)), promise::watch_live);
}

}  // namespace confman::sim::detail::partitions
