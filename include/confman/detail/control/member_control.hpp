// member_control keeps a member's view of the fleet, stores catalogs, drives rollouts and answers requests.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/config.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/event.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::fleet {
class table;
}

namespace confman::detail::control {

using fleet::instant;

// The sender of a request has these permissions. The default is a caller without any limit.
struct rights {
  // An empty function allows every key.
  std::function<bool(std::string_view key)> reads{}, writes{};
  bool administer = true;
  bool declare = true;
  std::string actor{};  // If it is set, it replaces the actor that a request names.

  [[nodiscard]] bool may_read(std::string_view key) const { return !reads || reads(key); }
  [[nodiscard]] bool may_write(std::string_view key) const { return !writes || writes(key); }
};

// These are the inputs and outputs of a member_control. Each `done` runs once, on the member_control's thread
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

  // After a success, and after compare_failed, snapshot() has reached the entry's revision.
  virtual void commit(const transaction& t, completion done) = 0;
  // Waits until snapshot() has `revision`, or for a linearizable read if that is 0.
  virtual void barrier(std::uint64_t revision, completion done) = 0;
  // Raises the cluster's format to system_keys_format.
  virtual void raise_format(completion done) = 0;
  // The message may be lost. It has at most 64 KiB.
  virtual void send(node_id peer, std::string bytes) = 0;
  virtual void report(event what) = 0;

 protected:
  ~control_owner() = default;
};

// The metrics show these figures. All but the last describe the whole cluster.
struct figures {
  std::uint64_t live = 0, lost = 0, unknown = 0, unhealthy = 0;  // They count processes.
  std::uint64_t refusing = 0;                                    // These live processes refuse a value.
  std::uint64_t split_keys = 0;
  std::uint64_t catalogs = 0;
  std::uint64_t running_rollouts = 0, holding_rollouts = 0;
  std::uint64_t rollbacks = 0;  // This member has seen so many rollouts being rolled back since its start.
};

// A member_control has no I/O, and only one thread may use it. Any call may move next_time().
class member_control {
 public:
  using handler = std::function<void(result<answer>)>;

  // `owner` must outlive this object. `seed` differs between processes.
  CONFMAN_DECL member_control(control_owner& owner, node_id self, std::uint64_t seed);
  CONFMAN_DECL ~member_control();
  member_control(const member_control&) = delete;
  member_control& operator=(const member_control&) = delete;

  // The member's feed puts its readers' rows into this table. Call on_change() afterwards.
  [[nodiscard]] CONFMAN_DECL fleet::table& rows() noexcept;

  // Takes the member's own row, with the JSON of its catalog. A row with `left` goes to the peers at once.
  CONFMAN_DECL void on_own_row(fleet::process_row row, std::shared_ptr<const std::string> catalog);
  // Returns whether the catalog of the member's own row is stored, or cannot be stored.
  [[nodiscard]] CONFMAN_DECL bool own_catalog_settled() const;
  // Returns whether all peers have acknowledged this member's rows.
  [[nodiscard]] CONFMAN_DECL bool flushed() const;
  // Takes what a peer's member_control has sent. Malformed bytes are ignored.
  CONFMAN_DECL void on_peer(node_id from, std::string_view bytes);
  // Call this when the table, the format, the leader or a system key may have changed. It is cheap, and only
  // brings next_time() forward.
  CONFMAN_DECL void on_change();
  CONFMAN_DECL void on_time();
  // Returns instant::max() while the cluster's format cannot store system keys.
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  // Calls `done` once, possibly before it returns, unless this object is destroyed first.
  CONFMAN_DECL void handle(request asked, rights who, handler done);

  [[nodiscard]] CONFMAN_DECL figures measure();

 private:
  class parts;
  std::unique_ptr<parts> parts_;
};

}  // namespace confman::detail::control
