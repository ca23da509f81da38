// The public map and its operations use a member, a reader or a partition host through this
// interface, so a user's file compiles neither a transport nor a storage.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/group/lease_call.hpp"
#include "confman/detail/map/live_table.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/monitor/request_meter.hpp"
#include "confman/detail/node/node_base.hpp"
#include "confman/detail/node/node_request.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman {
class any_config_map;
}  // namespace confman

namespace confman::detail {

class control_bridge;
class map_state;
class upload_queue;
namespace service {
class served_partitions;
}  // namespace service

// This is a node that has a local copy of one map. Thread safety: any thread may call the public functions.
class any_node : public node_base {
 public:
  CONFMAN_DECL ~any_node() override;

  [[nodiscard]] map_reader& map() noexcept { return map_; }
  [[nodiscard]] const watch_limits& limits_of_watches() const noexcept { return watch_limits_; }

  // Queues a request. After an error (stopped, busy or process_forked) the caller still owns the request.
  [[nodiscard]] virtual std::error_code send(node_request& request) = 0;
  // Queues a request that must not be refused, such as a cancellation. A forked child discards it.
  virtual void send_always(node_request& request) = 0;

  // Returns the cluster id that the data directory stores, or 0 until the directory is open.
  [[nodiscard]] cluster_id cluster() const noexcept { return cluster_id(cluster_.load()); }
  // Returns the id of the cluster's history, or 0 if it is unknown. A member's id never changes once known.
  [[nodiscard]] virtual timeline_id timeline() const noexcept { return {}; }
  // Returns the name of the cluster that this one was restored to replace, or an empty string.
  [[nodiscard]] virtual std::string replaces() const { return {}; }
  [[nodiscard]] virtual std::vector<former_member> former_members() const { return {}; }
  [[nodiscard]] virtual node_status status() const = 0;
  // Returns all metrics except those of client connections, which the map adds.
  [[nodiscard]] virtual confman::metrics metrics() const = 0;
  // Counts a write that failed before it was queued.
  void count_refused_write(std::error_code why) noexcept { requests_.refused_write(why); }
  [[nodiscard]] request_meter& requests() noexcept { return requests_; }

  // --- Only a reader with a member in the same process overrides these functions.

  // Returns that member while it runs, unless it lags behind the reader. It has the history and the catalogs.
  [[nodiscard]] virtual std::shared_ptr<any_config_map> own_member() const { return nullptr; }
  // Lets another member validate an encoded transaction, and blocks meanwhile. It returns nothing if
  // own_member() should validate it.
  [[nodiscard]] virtual std::optional<failure> check_remotely(std::string_view /*items*/) { return {}; }
  // Returns that member's node if it takes this node's calls now.
  [[nodiscard]] virtual std::shared_ptr<any_node> call_target() const { return nullptr; }
  // Works like send(), for a write that is too large for one entry, and so must not go to call_target() as it
  // is.
  [[nodiscard]] virtual std::error_code send_whole(node_request& request) { return send(request); }

  // --- Only a partition host overrides these functions.

  // These return why this node refuses every write of the key, the encoded transaction, or a map's backup.
  [[nodiscard]] virtual failure check_write_key(std::string_view) const { return {}; }
  [[nodiscard]] virtual failure check_transaction(std::string_view /*items*/) const { return {}; }
  [[nodiscard]] virtual failure check_backup() const { return {}; }
  // Returns the client service's access to the partitioned keys, or null.
  [[nodiscard]] virtual std::shared_ptr<service::served_partitions> serve_partitions() { return nullptr; }

  // --- A reader does not override these functions, with which a node serves clients.

  // Returns false while a member was last heard as 0.2.0 or older.
  [[nodiscard]] virtual bool offers_leases() const noexcept { return false; }
  // Returns all leases as of the last applied entry, in constant time.
  [[nodiscard]] virtual lease_view leases() const { return {}; }
  // Returns whether host applications anywhere in the cluster have been writing steadily in the last second.
  [[nodiscard]] virtual bool hosts_write() const noexcept { return false; }
  // Returns null for a reader.
  [[nodiscard]] virtual control_bridge* bridge() noexcept { return nullptr; }
  // Returns null for a reader. Only the node's thread may call the queue.
  [[nodiscard]] virtual upload_queue* uploads() noexcept { return nullptr; }
  // Returns whether the session's write can still take effect. Only the node's thread may call it.
  [[nodiscard]] CONFMAN_DECL bool awaits_write(std::uint64_t session, std::uint64_t sequence) const noexcept;
  // Queues a control_message to a peer. It may be lost, but also goes out while the member is leaving.
  CONFMAN_DECL void send_control(node_id peer, shared_bytes bytes);

  // Queues a call on clients' leases, which takes at most the request timeout. `done` runs on the node's
  // thread and must not block. It runs before this function returns if the node refuses the call.
  CONFMAN_DECL void submit_lease_call(lease_call call, lease_handler done);

  // Copies the snapshot at `at`, or a newer one, to `path`. It then calls done(result<version>) on the Raft
  // thread, even if the node stops meanwhile. The caller must be an operation that the group is completing.
  template <class Done>
  void copy_snapshot(version at, const std::string& path, Done done) {
    // NOLINTNEXTLINE(performance-unnecessary-value-param): `done` may take the result by value
    copy(at, path, [shared = std::make_shared<Done>(std::move(done))](result<version> copied) {
      (*shared)(std::move(copied));
    });
  }

  // Returns the clock that gives the application the cluster's time.
  [[nodiscard]] hybrid_clock& clock() noexcept { return *used_clock_; }
  // Prepares this member, before its start, for the calls of `front`. It corrects that node's clock, and its
  // operation numbers differ from that node's.
  void serve_for(any_node& front) noexcept {
    used_clock_ = &front.clock();
    numbers_.skip_lower_half();
  }
  [[nodiscard]] std::uint64_t next_upload() noexcept { return numbers_.next_upload(); }

 protected:
  // The cluster's time is a correction of `base_clock`, or of the system clock if that is empty.
  CONFMAN_DECL any_node(node_setup setup, const history_limits& history, const watch_limits& watches,
                        hybrid_clock::machine_clock base_clock);
  // A reader applies no log, so it has no machine_. `map` must outlive the node.
  CONFMAN_DECL any_node(node_setup setup, map_reader& map, const watch_limits& watches);

  virtual void copy(version at, std::string path, std::function<void(result<version>)> done) = 0;

  const std::unique_ptr<map_state> machine_;
  std::atomic<std::uint64_t> cluster_{0};
  hybrid_clock clock_;
  request_meter requests_;

 private:
  map_reader& map_;
  hybrid_clock* used_clock_ = &clock_;
  const watch_limits watch_limits_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/any_node.ipp"
#endif
