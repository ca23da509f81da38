// Simulates the queue in which the calls of a host wait for a round, with the real queue and pacing policy.
#pragma once

#include <chrono>
#include <functional>
#include <optional>

#include "confman/detail/node/batching_queue.hpp"
#include "confman/detail/node/round_pacing.hpp"
#include "sim/partitions/stage.hpp"

namespace confman::sim::detail::partitions {

class machine;

// It does in virtual time what asio_batching_queue and raft_runtime do for a host_node.
class call_queue {
 public:
  call_queue(stage& on, machine& of);

  // Calls deliver() on the host's queue, or abandon() if the process ends first.
  void send(bool may_wait, std::function<void()> deliver, std::function<void()> abandon);
  // Delivers all calls now.
  void take();
  // Abandons all calls. It must precede the destruction.
  void discard();
  // Call it before and after writes are answered.
  void follow_answers();

 private:
  struct request {
    bool small_write = false;
    std::function<void()> deliver, abandon;
    request* next_item = nullptr;

    [[nodiscard]] bool may_wait() const noexcept { return small_write; }
  };

  void drain();

  stage& stage_;
  machine& machine_;
  basic_batching_queue<request, round_pacing> requests_{~std::size_t{0}};
  std::optional<round_pacing::time_point> timer_;
};

}  // namespace confman::sim::detail::partitions
