// These functions list the fields of the requests and answers that only a partitioned cluster has.
#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail::protocol::codec {

// --- answers

void fields(auto& a, many_values& x) {
  a(x.entries, x.placed);
}
void fields(auto& a, partition_changes& x) {
  a(x.partition, x.changes).replaced(x.changes, x.before);
  a(x.from_snapshot, x.anew, x.continues, x.moved, x.timeline);
  a.require(x.moved.size() <= max_partitions, "it names too many partitions");
}
void fields(auto& a, partition_status& x) {
  a(x.here).within(x.role, role::follower, role::leader)(x.leader, x.revision, x.keys, x.bytes);
}
void fields(auto& a, hosts_answer& x) {
  a(x.status.id, x.status.running, x.status.hosts, x.status.partitions).size(x.status.awake);
  a(x.shards, x.health);
}
void fields(auto& a, restarted_partition& x) {
  a(x.partition, x.from, x.last, x.known_committed, x.keys, x.complete, x.missing, x.first_revision);
}
void fields(auto& a, hosts_changed& x) {
  a(x.report.applied, x.report.lost, x.report.partitions, x.report.doubtful_transactions, x.report.what);
}

// --- requests

void fields(auto& a, get_many& x) {
  a(x.keys);
}
void fields(auto& a, watch_partitions& x) {
  a(x.what.keys, x.what.prefixes, x.what.after, x.what.every_change, x.what.timeline, x.seen);
}
void fields(auto& a, change_hosts& x) {
  a.within(x.change.what, shard_change::action::move, shard_change::action::recover);
  a(x.change.partition, x.change.host, x.change.to, x.change.force, x.change.lost);
}

}  // namespace confman::detail::protocol::codec
