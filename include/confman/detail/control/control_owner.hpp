// A member, or a simulation of one, gives its member_control access to the cluster through this interface.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/event.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::control {

using fleet::instant;

// Each `done` runs once, on the member_control's thread
// and never inside the call. It may be dropped if the member_control has been destroyed.
class control_owner {
 public:
  using completion = std::function<void(const failure&, std::uint64_t revision)>;

  [[nodiscard]] virtual instant now() const = 0;
  // Returns microseconds since 1970. Rollouts show this time, and decide nothing by it.
  [[nodiscard]] virtual std::int64_t wall_time() const = 0;
  [[nodiscard]] virtual map_snapshot snapshot() const = 0;
  [[nodiscard]] virtual node_status status() const = 0;
  [[nodiscard]] virtual cluster_id cluster() const = 0;
  [[nodiscard]] virtual timeline_id timeline() const = 0;
  // Returns false if the peer is known to run a release that cannot send rows.
  [[nodiscard]] virtual bool sends_rows(node_id peer) const = 0;
  // Returns false if the peer is known to run a release that ignores `strict` in a catalog.
  [[nodiscard]] virtual bool knows_strict(node_id /*peer*/) const { return true; }

  // After a success, and after compare_failed, snapshot() has reached the entry's revision.
  virtual void commit(const transaction& t, completion done) = 0;
  // Waits until snapshot() has `revision`, or for a linearizable read if that is 0.
  virtual void barrier(std::uint64_t revision, completion done) = 0;
  // The message may be lost. It has at most 64 KiB.
  virtual void send(node_id peer, std::string bytes) = 0;
  virtual void report(event what) = 0;

 protected:
  ~control_owner() = default;
};

}  // namespace confman::detail::control
