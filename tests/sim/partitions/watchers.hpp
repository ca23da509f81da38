// Simulates programs that watch a partitioned map, and resume their watches on other hosts.
#pragma once

#include <deque>
#include <optional>

#include "sim/partitions/clients.hpp"
#include "sim/partitions/watch_judge.hpp"

namespace confman::sim::detail::partitions {

class host_watchers {
 public:
  host_watchers(stage& on, host_clients& clients)
      : stage_(on), clients_(clients), dice_(dice(on.p.seed).fork(6)) {}

  void start();
  // From now on, the watchers take their batches at once, and leave a host only if they must.
  void calm_down() noexcept { calm_ = true; }
  // Throws invariant_violation unless every watcher has all committed changes.
  void check_current() const;

 private:
  struct watcher {
    partitioned_watch_options what;
    machine* on = nullptr;
    std::uint64_t life = 0;  // The watch belongs to this process of the machine.
    std::uint64_t id = 0;
    std::uint64_t number = 0;  // It counts this watcher's watches.
    bool slow = false;
    std::deque<partitioned_batch> batches;
    std::optional<watch_judge> referee;

    [[nodiscard]] bool runs() const noexcept { return on && on->runs() && on->life() == life; }
  };

  void think(watcher& w);
  void draw_options(watcher& w);
  void begin(watcher& w, machine& on);
  void end(watcher& w);
  void receive(watcher& w, partitioned_batch&& batch);
  void take(watcher& w);

  stage& stage_;
  host_clients& clients_;
  dice dice_;
  std::deque<watcher> watchers_;
  bool calm_ = false;
};

}  // namespace confman::sim::detail::partitions
