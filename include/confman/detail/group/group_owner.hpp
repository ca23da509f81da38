// The interface through which a group uses the services of its owner and reports events to it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "confman/api/map/command.hpp"
#include "confman/detail/core/ready.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/group/snapshot_transfer.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// The group calls these on its queue, inside its inputs. They must neither block nor call into the group.
// Where a function of the group is named, the owner calls it later with the answer.
class group_owner {
 public:
  // --- the network ---

  // Takes a message to its addressee, or drops it.
  virtual void send(message&& m) = 0;
  // From here on a peer that reads only older formats is refused.
  virtual void require_format(format_number) {}

  // --- the log ---

  // Makes the batch durable, then calls persisted(). The group hands out one batch at a time.
  virtual void write(write_batch&& batch) = 0;
  // Reads entries that only the disk has, then calls fetched().
  virtual void fetch(const entry_fetch& what) = 0;

  // --- snapshots ---

  // Writes a snapshot of this state, then calls snapshot_taken(). The group asks for one at a time.
  virtual void take_snapshot(map_capture&& state, const snapshot_meta& meta) = 0;
  // Reads a piece of a file that is being sent, then calls snapshot_read_done().
  virtual void read_snapshot(const piece_read& what) = 0;
  // Writes a piece that was received, then calls snapshot_received(). The group hands out one at a time.
  virtual void receive_snapshot(piece_write&& piece) = 0;
  // Lets a good snapshot replace older ones; those in `sent` stay readable if a piece of them was read
  // before. Sets any other snapshot aside. Then calls snapshot_settled().
  virtual void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) = 0;
  // Frees a state, away from the group's queue since it takes a while. Needs no answer.
  virtual void destroy(loaded_map&& state) = 0;

  // --- time: none of it decides what Raft does ---

  // By a clock that nobody sets, and that goes on while the machine sleeps. Above 0.
  [[nodiscard]] virtual detail::boot_time boot_time() const { return detail::boot_time(1); }
  // Microseconds since 1970; 0: this owner has no such clock.
  [[nodiscard]] virtual std::int64_t wall_time() const { return 0; }
  // What to add to wall_time() for the cluster's time.
  virtual void on_time(std::chrono::microseconds /*correction*/) {}
  // Readers here see entries up to this stamp.
  virtual void on_stamp(std::int64_t) {}

  // --- reports ---

  virtual void on_role(role, term_t, node_id /*leader, 0 for none*/) {}
  // An entry was executed; before readers can see it.
  virtual void on_applied(const entry&, const apply_result&) {}
  // The group has stopped for good: its storage failed or its log diverged.
  virtual void on_failed(const failure&) {}
  // A member refuses this node: another data directory is bound to its id.
  virtual void on_refused(node_id by) = 0;
  // The effective configuration changed, by an append, a truncation or a snapshot.
  virtual void on_members(const configuration&) {}
  // A member that this node isn't configured with is at this address.
  virtual void on_contact(node_id, const std::string& /*address*/) {}
  // The state was replaced by a snapshot; before readers are told.
  virtual void on_installed(const snapshot_meta&) {}
  // A snapshot is durable here; before those who asked for one are told.
  virtual void on_snapshot(const snapshot_meta&) {}
  // The metadata may have changed. The owner stores it for group_options::metadata of the next run. A new
  // timeline is reported before reads can see its entries.
  virtual void on_metadata(const cluster_metadata&, bool /*offers_leases*/) {}
  // Leases were opened, revoked or ended; before the writes that did so complete.
  virtual void on_leases(const lease_view&) {}
  // A member has sent a control_message.
  virtual void on_control(node_id /*from*/, const shared_bytes&) {}
  // Something a person may have to know; the group goes on.
  virtual void on_event(const failure&) {}

 protected:
  ~group_owner() = default;
};

}  // namespace confman::detail
