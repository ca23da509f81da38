// A host's owner runs the host and receives its reports.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/log/host_disk_jobs.hpp"

namespace confman::detail {

// The host calls these on its queue, inside its inputs. They must neither block nor call the host's inputs.
class host_owner {
 public:
  // --- the network ---

  // Takes a message to its addressee, or drops it. Flush after pump().
  virtual void send(message&& m) = 0;
  // Reports each configuration of the directory group, including the first: the hosts' addresses and
  // incarnations.
  virtual void on_hosts(const configuration&) {}
  // A host that this one isn't configured with is at this address.
  virtual void on_contact(node_id, const std::string& /*address*/) {}

  // --- the disk ---

  // Each is for host_disk::run(), in this order among its kind; host::done() takes the answer. The host hands
  // out one host_write at a time.
  virtual void run(disk_job&& job) = 0;
  virtual void run(snapshot_job&& job) = 0;

  // --- memory that takes a while to free: better not on the queue ---

  virtual void destroy(loaded_map&& state) = 0;
  virtual void discard(discarded_memory&&) {}
  // The replica is gone from this host; its watches are closed.
  virtual void on_dropped(replica_id, std::shared_ptr<map_state>&&) {}

  // --- time: as in group_owner, but for on_time() ---

  [[nodiscard]] virtual detail::boot_time boot_time() const { return detail::boot_time(1); }
  // Asks for a pump() after about this time or earlier, which is usually less than a tick. Returns false if
  // the owner has no timer that is precise enough.
  [[nodiscard]] virtual bool pump_within(std::chrono::microseconds) { return false; }
  [[nodiscard]] virtual std::int64_t wall_time() const { return 0; }
  // The cluster's time of day is boot_time() plus `correction`. So the router's clock has to read
  // boot_time() and add this: a clock that can be set would take the cluster's stamps along.
  virtual void on_time(std::chrono::microseconds /*correction*/) {}
  virtual void on_stamp(std::int64_t) {}

  // --- the directory group; all but the first function are as in group_owner ---

  // Returns the empty state for a directory replica that the disk does not have yet.
  [[nodiscard]] virtual std::shared_ptr<map_state> directory_map() { return make_directory_map(); }
  virtual void require_format(format_number) {}
  // The owner stores the metadata for host_options::group of the next run.
  virtual void on_metadata(const cluster_metadata&, bool /*offers_leases*/) {}
  virtual void on_leases(const lease_view&) {}
  virtual void on_control(node_id /*from*/, const shared_bytes&) {}
  virtual void on_snapshot(const snapshot_meta&) {}

  // --- reports ---

  // A replica has begun here: a new one, or one from the disk. Before anything else is reported of it.
  virtual void on_replica(replica_id, const std::shared_ptr<map_state>&) {}
  // From now on this state answers local reads of the partition; null: none does. See host::serves().
  virtual void on_serving(partition_id, const std::shared_ptr<map_state>&) {}
  // The partition's replica has quiesced or woken.
  virtual void on_quiesced(partition_id, bool /*quiesced*/) {}
  virtual void on_shard_map(const shard_map&) {}
  virtual void on_role(replica_id, role, term_t, node_id /*leader, 0 for none*/) {}
  virtual void on_applied(replica_id, const entry&, const apply_result&) {}
  virtual void on_installed(replica_id, const snapshot_meta&) {}
  // The host has stopped for good, with all its groups: its disk failed, or a log diverged.
  virtual void on_failed(const failure&) {}
  // A host refuses this one: another data directory is bound to its id.
  virtual void on_refused(node_id by) = 0;
  // Something a person may have to know; the host goes on.
  virtual void on_event(const failure&) {}

 protected:
  ~host_owner() = default;
};

// The layer above a host listens through this. Its functions only take notes: they must not call the host's
// inputs.
class host_listener {
 public:
  // Another host has given these bytes to host::send().
  virtual void on_message(node_id /*from*/, std::uint8_t /*service*/, shared_bytes&&) {}
  // The replica here has applied entries or installed a snapshot, knows another leader, has begun or ceased
  // to serve, or was made or dropped.
  virtual void on_changed(partition_id) {}
  virtual void on_shard_map() {}
  // Messages to this host may be lost: its link broke, it fell silent, or it has restarted.
  virtual void on_unreachable(node_id) {}

 protected:
  ~host_listener() = default;
};

}  // namespace confman::detail
