// Takes a group's snapshots, sends them to followers, and installs those that it receives.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/member_operations.hpp"
#include "confman/detail/group/snapshot_transfer.hpp"
#include "confman/detail/group/snapshot_trigger.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/storage/disk_report.hpp"

namespace confman::detail {

// When a snapshot is taken, and how much of the log is kept behind it for followers that are a little late.
struct snapshot_policy {
  // Another snapshot is taken when so much was applied since the last one. A large state waits for more, see
  // snapshot_trigger.
  std::uint64_t log_bytes = std::uint64_t{256} << 20;
  std::uint64_t log_entries = 1'000'000;
  std::uint64_t tail_bytes = std::uint64_t{32} << 20;  // kept in the log before the snapshot's place
  std::uint64_t tail_entries = 50'000;
  snapshot_transfer_options transfer;
  // Above this size, a log is also compacted when it is much larger than the state. Such snapshots are at
  // least `pause` apart and take a small share of the time, so that they cost no throughput.
  std::uint64_t small_log_bytes = ~std::uint64_t{0};
  tick_count pause = 0;
};

// A snapshot that was received or found, ready to replace the state.
struct loaded_snapshot {
  snapshot_meta meta;
  snapshot_file file;
  loaded_map map;
};

// What has happened to a piece that was handed to receive_snapshot().
struct received_piece {
  piece_written written;
  std::optional<loaded_snapshot> loaded;  // with the last piece
};

// Free of I/O, threads and clocks, as the group is that owns it.
class group_snapshots {
 public:
  CONFMAN_DECL group_snapshots(const snapshot_policy& policy, raft_core& core, group_owner& owner,
                               map_state& map, std::optional<snapshot_file> newest,
                               const executed_entries& since);

  ~group_snapshots() {
    for (cluster_operation* o : take_waiting()) o->abandon();
  }

  [[nodiscard]] const std::optional<snapshot_file>& newest() const noexcept { return newest_; }
  // How many operations wait for one.
  [[nodiscard]] std::size_t waiting() const noexcept { return waiting_.size(); }
  // A snapshot is on its way to a follower: ticks may have something to do for it.
  [[nodiscard]] bool sending() const noexcept { return !senders_.empty(); }
  [[nodiscard]] const outgoing_snapshots& senders() const noexcept { return senders_; }

  CONFMAN_DECL void tick(tick_count now);

  // Entries were applied.
  CONFMAN_DECL void applied(std::uint64_t entries, std::uint64_t bytes);

  // The volume has room for this many bytes of log between two snapshots.
  void set_log_budget(std::uint64_t bytes) noexcept { budget_ = bytes; }
  // Replaces all applied entries by a snapshot, and keeps no tail.
  CONFMAN_DECL void compact();
  // Takes a snapshot in place of the newest one, which is damaged.
  CONFMAN_DECL void rewrite();
  // Returns whether the file of the newest snapshot was deleted. Call it with each report. The names of
  // this group's files begin with `prefix`.
  [[nodiscard]] CONFMAN_DECL bool is_missing(const disk_report& report, const std::string& prefix);
  // Returns true from rewrite() until a snapshot is durable.
  [[nodiscard]] bool rewrites() const noexcept { return lost_one_ && !newest_; }
  // The operation wants a snapshot now. It joins the one that is being taken only if that contains everything
  // applied.
  CONFMAN_DECL void request(cluster_operation& operation);
  [[nodiscard]] CONFMAN_DECL std::vector<cluster_operation*> take_waiting();
  template <class Pick>
  [[nodiscard]] std::vector<cluster_operation*> take_if(Pick&& pick) {
    std::vector<cluster_operation*> taken;
    std::erase_if(waiting_, [&](const waiter& w) {
      if (!pick(*w.operation)) return false;
      taken.push_back(w.operation);
      return true;
    });
    return taken;
  }

  // Followers that need what the log no longer holds. A follower may be named again during its transfer.
  CONFMAN_DECL void wanted(const std::vector<node_id>& followers);
  // Entries from there on can't be read back from the disk: followers that need them get a snapshot, which
  // may have to be taken first.
  CONFMAN_DECL void unreadable(log_index from);
  CONFMAN_DECL void unreachable(node_id peer);
  void lost_leadership() { senders_.clear(); }

  // --- messages ---

  CONFMAN_DECL void receive(node_id from, snapshot_piece&& piece);
  CONFMAN_DECL void receive(node_id from, const snapshot_piece_response& answer);
  CONFMAN_DECL void receive(snapshot_erasures&& offered);

  // --- answers of the storage ---
  // A failure that one of these returns ends the node: sync_failed (see snapshot_store), log_diverged,
  // history_lost (the core knows the details). Any other failure of the disk costs one snapshot, and is an
  // event.

  [[nodiscard]] CONFMAN_DECL failure taken(const result<snapshot_file>& outcome);
  CONFMAN_DECL void read(const piece_read& what, result<shared_bytes> bytes);
  // True: the state was replaced by a snapshot at core().applied(), from which everything goes on.
  [[nodiscard]] CONFMAN_DECL result<bool> received(result<received_piece> outcome);

 private:
  struct waiter {
    cluster_operation* operation;
    log_index least;  // what the snapshot must contain
  };

  void take();
  [[nodiscard]] bool outgrows_state() const noexcept;

  // Sets a snapshot aside, since a restart would begin with it and drop the log.
  void set_aside(loaded_snapshot&& refused);
  // Whether a snapshot that install() didn't want agrees with this log, as far as that can still be told.
  [[nodiscard]] bool agrees(const snapshot_meta& meta) const;
  // The file may be older than the newest snapshot, if one was received while this one was taken.
  void became_durable(const snapshot_file& file, const snapshot_meta& meta);
  // Lets the snapshot replace the older ones. Only now, since until here the transfer of one of them may have
  // begun.
  void settle(const snapshot_file& file) { owner_.settle_snapshot(file, true, senders_.files()); }
  // Shortens the log, once the state contains what the snapshot does.
  void cut_log();

  // From where on the log is kept: a tail for followers that are a little late, and what a follower that is
  // being sent an older snapshot will ask for next.
  [[nodiscard]] log_index keep_from(log_index at) const;

  void complete_waiting(version at);
  void fail_waiting(const failure& why);

  void issue_reads() {
    for (const piece_read& r : senders_.reads()) owner_.read_snapshot(r);
  }
  void act(node_id from, incoming_snapshot::step&& step);
  void send(node_id to, message_body body) { owner_.send(core_.envelope(to, std::move(body))); }

  snapshot_policy policy_;
  snapshot_trigger trigger_;
  raft_core& core_;
  group_owner& owner_;
  map_state& map_;
  std::optional<snapshot_file> newest_;  // durable here
  std::optional<version> missing_;       // The last report lacked this snapshot.
  std::optional<snapshot_meta> ahead_;   // of the newest, which the state has not reached yet
  std::optional<snapshot_meta> taking_;  // on its way to the disk
  std::vector<waiter> waiting_;
  outgoing_snapshots senders_;
  incoming_snapshot receiver_;
  shared_bytes offered_erasures_;  // The storage ignores them unless they name the snapshot that it receives.
  tick_count now_ = 0;
  tick_count retry_at_ = 0;
  tick_count began_at_ = 0;  // The latest snapshot began then.
  tick_count pause_until_ = 0;
  std::uint64_t budget_ = ~std::uint64_t{0};
  bool lost_one_ = false;
  bool drops_tail_ = false;  // The next cut keeps no tail.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/group_snapshots.ipp"
#endif
