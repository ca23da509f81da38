#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/routing/router.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/partition/watch/watch_gate.hpp"

namespace confman::detail {

CONFMAN_DECL watch_starts::start watch_starts::add(const replica_table& replicas, bool from_now) {
  const std::lock_guard lock(mutex_);
  start made{++newest_, {}};
  if (!from_now) return made;
  const std::uint32_t count = replicas.partitions();
  for (partition_id p = 0; p < count; ++p)
    if (const auto map = replicas.share(p))
      made.here.raise(p, std::max(map->revision(), replicas.floors().revision(p)));
  if (count != 0 && made.here.entries().size() == count) return made;
  beginning_.insert(made.id);
  unheard_[made.id];
  any_unheard_ = true;
  oldest_beginning_ = *beginning_.begin();
  return made;
}

CONFMAN_DECL void watch_starts::note_unheard(std::uint64_t id, std::vector<partition_id> left) {
  const std::lock_guard lock(mutex_);
  if (const auto at = unheard_.find(id); at != unheard_.end()) at->second = std::move(left);
}

CONFMAN_DECL bool watch_starts::note_begun(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  unheard_.erase(id);
  any_unheard_ = !unheard_.empty();
  if (beginning_.erase(id) == 0) return false;
  oldest_beginning_ = beginning_.empty() ? 0 : *beginning_.begin();
  return true;
}

CONFMAN_DECL bool watch_starts::would_miss(std::uint64_t newest, const std::vector<partition_id>& written) {
  const std::lock_guard lock(mutex_);
  return std::any_of(unheard_.begin(), unheard_.upper_bound(newest), [&](const auto& watch) {
    const auto& left = watch.second;
    return !left || std::any_of(written.begin(), written.end(), [&](partition_id p) {
      return std::binary_search(left->begin(), left->end(), p);
    });
  });
}

CONFMAN_DECL void watch_starts::stop_waiting(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  beginning_.erase(beginning_.begin(), beginning_.upper_bound(id));
  oldest_beginning_ = beginning_.empty() ? 0 : *beginning_.begin();
}

CONFMAN_DECL held_writes::~held_writes() {
  for (const std::deque<held_write>* const list : {&held_, &overdue_})
    for (const held_write& each : *list) each.operation->abandon();
}

CONFMAN_DECL void held_writes::fail(route_operation& operation, failure why) {
  route_answer answer;
  answer.error = std::move(why);
  operation.complete(std::move(answer));
}

CONFMAN_DECL void held_writes::submit(route_operation& operation) {
  if (!operation.request.writes() || !starts_.any_unheard()) return router_.submit(operation);
  if (held_.size() + overdue_.size() >= capacity_) return fail(operation, failure(errc::busy));
  held_.push_back({&operation, starts_.newest(), (host_.now() + operation.deadline) / 2});
}

CONFMAN_DECL void held_writes::cancel(std::uint64_t id, std::error_code code) {
  for (std::deque<held_write>* const list : {&held_, &overdue_}) {
    const auto at =
        std::find_if(list->begin(), list->end(), [id](const held_write& w) { return w.operation->id == id; });
    if (at == list->end()) continue;
    route_operation& operation = *at->operation;
    list->erase(at);
    return fail(operation, {code, code.message()});
  }
  router_.cancel(id, code);
}

CONFMAN_DECL void held_writes::release(bool running) {
  if (!overdue_.empty() && (!running || std::exchange(retried_at_, host_.now()) != host_.now()))
    for (held_write& each : std::exchange(overdue_, {})) submit_held(std::move(each), running);
  while (!held_.empty()) {
    const held_write first = held_.front();
    // A partition that no host serves must not block the writes to other partitions forever.
    if (running && host_.now() >= first.until) starts_.stop_waiting(first.newest_watch);
    const std::uint64_t beginning = starts_.oldest_beginning();
    if (running && beginning != 0 && beginning <= first.newest_watch) return;
    held_.pop_front();
    submit_held(first, running);
  }
}

// Submits the write. If an earlier watch would miss it, the write waits instead, at most until its deadline.
CONFMAN_DECL void held_writes::submit_held(held_write write, bool running) {
  route_operation& operation = *write.operation;
  if (!running) return fail(operation, failure(errc::stopped));
  if (!starts_.any_unheard()) return router_.submit(operation);
  if (!write.partitions) write.partitions = partitions_of(operation.request);
  if (write.partitions && !starts_.would_miss(write.newest_watch, *write.partitions))
    return router_.submit(operation);
  if (host_.now() < operation.deadline) return overdue_.push_back(std::move(write));
  fail(operation,
       {errc::no_leader,
        "the write was not made: a watch on this host is still connecting to the key's partition, and "
        "would miss the write. Retry, and check that the other hosts are running and reachable"});
}

// Returns nothing while the shard map is unknown, and no partition for a commit that the router will refuse.
CONFMAN_DECL std::optional<std::vector<partition_id>> held_writes::partitions_of(
    const route_request& write) const {
  const std::uint32_t count = host_.partitions();
  if (count == 0) return std::nullopt;
  std::vector<partition_id> all;
  if (write.kind != route_kind::commit)
    all.push_back(partition_of(write.key, count));
  else if (const result<std::vector<transaction_part>> parts = split_transaction(write.value, count))
    for (const transaction_part& part : *parts) all.push_back(part.partition);
  return all;
}

}  // namespace confman::detail
