// Simulates the thread that runs a host's watch_server and watch_merger, as watch_service does.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "confman/detail/partition/watch/watch_gate.hpp"
#include "confman/detail/partition/watch/watch_merger.hpp"
#include "confman/detail/partition/watch/watch_server.hpp"
#include "sim/partitions/stage.hpp"

namespace confman::sim::detail::partitions {

class machine;

class watch_thread {
 public:
  using receiver = std::function<void(partitioned_batch&&)>;

  watch_thread(stage& on, machine& of, const replica_table& replicas, std::uint64_t seed);

  [[nodiscard]] watch_starts& starts() noexcept { return starts_; }
  // Returns the watch's id. Each batch must be answered with taken().
  [[nodiscard]] std::uint64_t add(partitioned_watch_options what, receiver deliver);
  void remove(std::uint64_t id);
  void taken(std::uint64_t id, partition_id partition);
  void report_position(std::uint64_t id);

  void receive(node_id from, shared_bytes bytes);
  void unreachable(node_id peer);
  void look_again();

 private:
  [[nodiscard]] watch_merger::time now() const;
  void post(std::function<void()> work);
  void plan_timers();
  void send(node_id to, watch_message&& m);
  void open(node_id from, watch_message&& m);

  stage& stage_;
  machine& machine_;
  const replica_table& replicas_;
  dice dice_;
  std::deque<std::function<void()>> queue_;
  bool ticking_ = false;
  bool checking_ = false;
  watch_starts starts_;
  watch_server server_;
  watch_merger merger_;
  std::map<std::uint64_t, receiver> receivers_;
};

}  // namespace confman::sim::detail::partitions
