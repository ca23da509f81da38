// Callers of a test_host, who remember how their calls ended.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "lib/check_failure.hpp"
#include "partition/host_harness.hpp"

namespace confman::testing {

using namespace confman::detail;
using confman_test::check_failure;

struct noted_write final : write_operation {
  void complete(std::error_code code, const apply_result&) override { outcome = code; }
  partition_id partition = 0;
  std::string key;
  std::optional<std::error_code> outcome;
};
struct noted_read final : read_operation {
  void complete(std::error_code code) override { outcome = code; }
  std::optional<std::error_code> outcome;
};
struct noted_change final : shard_operation {
  void complete(const failure& error) override { outcome = error; }
  std::optional<failure> outcome;
};

// Returns whether the text contains these words, and shows it if not.
inline bool mentions(const std::string& text, const std::string& words) {
  const bool found = text.find(words) != std::string::npos;
  if (!found) MESSAGE(text);
  return found;
}

inline bool is_of_service(const message& m, std::uint8_t service) {
  const auto* const own = std::get_if<host_message>(&m.body);
  return own && own->service == service;
}

inline command_view command_to_put(std::string_view key, std::string_view value = {}) {
  command_view command;
  command.key = key;
  command.value = value;
  return command;
}

inline shard_change move_of(partition_id partition, std::uint64_t from, std::uint64_t to) {
  return {shard_change::action::move, partition, node_id(from), node_id(to)};
}
inline shard_change change_of(shard_change::action what, std::uint64_t id, bool force = false) {
  return {what, 0, node_id(id), {}, force};
}

inline void short_logs(host_options& o) {
  o.group.snapshots.log_entries = 16;
  o.group.snapshots.tail_entries = 2;
}

// First, so that they outlive the cluster.
struct noted_calls {
  std::deque<noted_write> writes;
  std::deque<noted_read> reads;
  std::deque<noted_change> changes;
};

class called_cluster : public noted_calls, public host_cluster {
 public:
  explicit called_cluster(cluster_plan plan = {}) : host_cluster(std::move(plan)) {}

  void calm_down() {
    REQUIRE(run_until([this] { return steady() && all_rest(); }));
  }

  noted_write& submit(std::uint64_t on, partition_id partition, const command_view& command,
                      tick_count time = 500) {
    noted_write& w = note_write(on, command, time);
    w.partition = partition;
    at(on).submit(partition, w);
    return w;
  }
  noted_write& submit_config(std::uint64_t on, const command_view& command) {
    noted_write& w = note_write(on, command, 500);
    at(on).submit_config(w);
    return w;
  }
  // Of a key of its own.
  noted_write& put(std::uint64_t on, partition_id partition) {
    const std::string key = "/" + std::to_string(writes.size() + 1);
    command_view command = command_to_put(key, key);
    command.author = node_id(on);
    return submit(on, partition, command);
  }
  noted_read& read(std::uint64_t on, partition_id partition) {
    noted_read& r = reads.emplace_back();
    r.deadline = at(on).now() + 500;
    at(on).submit(partition, r);
    return r;
  }
  noted_change& begin(std::uint64_t on, const shard_change& change, tick_count time = 2000) {
    noted_change& c = changes.emplace_back();
    c.id = changes.size();
    c.change = change;
    c.deadline = at(on).now() + time;
    at(on).submit(c);
    return c;
  }
  template <class Call>
  auto await(Call& call) {
    REQUIRE(run_until([&call] { return call.outcome.has_value(); }));
    return *call.outcome;
  }
  // Returns once the change is complete, or has failed.
  failure perform(std::uint64_t on, const shard_change& change, tick_count time = 2000) {
    return await(begin(on, change, time));
  }
  // Returns once the shard map has the change, or has refused it.
  failure ask(std::uint64_t on, const shard_change& change) {
    noted_change& c = begin(on, change);
    c.until_done = false;
    return await(c);
  }

  // Host 1 gets these bytes from a host that is no member.
  std::error_code receive_from_stranger(std::uint8_t service, std::string_view bytes) {
    const raft_options& raft = (*this)[1]->options().group.raft;
    const host_message body{service, shared_bytes::copy(bytes)};
    return at(1).receive({raft.cluster, {}, node_id(9), raft.self, incarnation_id(1), {}, body});
  }

  // Each host has just the replicas that the shard map says, they are the voters of their groups, and they
  // have every write that has succeeded.
  void check_placement() {
    const shard_map map = (*running().front())->shards();
    for (partition_id p = 0; p < map.shards.size(); ++p) {
      CAPTURE(p);
      const shard& s = map.shards[p];
      const std::uint64_t hash = (*this)[leader(group_of(p))]->state(group_of(p))->read().replica_hash();
      for (test_host* h : running()) {
        const group* const g = (*h)->find(group_of(p));
        REQUIRE((g != nullptr) == (s.find(h->id) != nullptr));
        CHECK((*h)->serves(p) == (g != nullptr));
        CHECK(h->serving[p].get() == (*h)->state(group_of(p)));
        if (!g) continue;
        CHECK(g->core().members().ids().size() == s.replicas.size());
        for (const shard_replica& r : s.replicas) CHECK(g->core().members().is_voter(r.host));
        CHECK(h->serving[p]->read().replica_hash() == hash);
      }
    }
    std::size_t lost = 0;
    for (const noted_write& w : writes)
      if (w.outcome == std::error_code{})
        lost += (*this)[leader(group_of(w.partition))].serving[w.partition]->get(w.key) ? 0 : 1;
    CHECK(lost == 0);
    for (test_host* h : running()) {
      CHECK_MESSAGE(!h->failed, h->failed.what);
      CHECK(h->disk->replicas() == (*h)->replicas());
    }
  }
  void check_placement_at_rest() {
    calm_down();
    check_placement();
  }

 private:
  noted_write& note_write(std::uint64_t on, const command_view& command, tick_count time) {
    noted_write& w = writes.emplace_back();
    w.key = command.key;
    w.command = encode(command);
    w.deadline = at(on).now() + time;
    return w;
  }
};

// A cluster that has been founded, and has come to rest.
struct calm_cluster : called_cluster {
  explicit calm_cluster(cluster_plan plan = {}) : called_cluster(std::move(plan)) { calm_down(); }
};

}  // namespace confman::testing
