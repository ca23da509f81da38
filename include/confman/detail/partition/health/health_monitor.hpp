// The health monitor gives a host its view of the whole cluster, and logs what an operator must know.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/config.hpp"
#include "confman/event.hpp"

namespace confman::detail {

class host;

// host::send() carries health reports under this number.
inline constexpr std::uint8_t health_service_number = 4;

// The monitor has no I/O, threads or clocks. It only reads the host's groups, so it never wakes one. It works
// in rounds of half an election timeout, and needs no timer, because a host wakes that often for its beats.
// A round visits the partitions only if a group has worked, or a host or a report has changed.
//
// Thread safety: any thread may call read() and summary(). The rest runs on the host's queue.
class health_monitor {
 public:
  // `tick` is the length of the host's ticks. `sink` receives the events, and must not call the monitor.
  CONFMAN_DECL health_monitor(std::chrono::milliseconds tick, std::function<void(event)> sink);
  health_monitor(const health_monitor&) = delete;
  health_monitor& operator=(const health_monitor&) = delete;
  CONFMAN_DECL ~health_monitor();

  // These two only take notes, so a host_listener may call them. Malformed bytes are ignored.
  CONFMAN_DECL void receive(node_id from, std::string_view bytes);
  CONFMAN_DECL void unreachable(node_id peer);

  // Call this after each host::pump(), and before the transport is flushed, always with the same host. It
  // returns true if a round was due, and otherwise costs one comparison.
  CONFMAN_DECL bool poll(host& below);
  // Brings the view up to date without waiting for the next round, and returns it. The reference stays valid.
  // Unlike poll(), this sends and logs nothing, so it may be called from inside the host.
  CONFMAN_DECL const cluster_health& refresh(const host& below);

  // These return the view as of the last round or refresh().
  [[nodiscard]] CONFMAN_DECL cluster_health read() const;
  [[nodiscard]] CONFMAN_DECL cluster_summary summary() const;

 private:
  class parts;
  std::unique_ptr<parts> parts_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/health/impl/health_monitor.ipp"
#endif
