// One simulated member: the real group, log and map over a simulated disk and network.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/disk/replay_committed.hpp"
#include "confman/detail/disk/snapshot_worker.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/sim/detail/address_table.hpp"
#include "confman/sim/detail/event.hpp"
#include "confman/sim/detail/history.hpp"
#include "confman/sim/detail/memory_check.hpp"
#include "confman/sim/detail/network.hpp"
#include "confman/sim/detail/oracle.hpp"
#include "confman/sim/detail/settings.hpp"
#include "confman/sim/detail/trace.hpp"
#include "confman/sim/detail/transfer_check.hpp"
#include "confman/sim/disk.hpp"
#include "confman/sim/scenario.hpp"
#include "confman/sim/statistics.hpp"
#include "confman/sim/timeline.hpp"
#include "confman/storage/log.hpp"

namespace confman::sim::detail {

// What every part of a world shares.
struct environment {
  environment(const scenario& s, bool echo)
      : plan(s),
        log(echo),
        net(plan, time, counts, log),
        judge(plan.nodes + plan.spares, log, counts),
        clients(plan, log, counts),
        addresses(plan) {}

  const scenario plan;
  timeline<event> time;
  statistics counts;
  trace log;
  network net;
  oracle judge;
  history clients;
  address_table addresses;
  // For each node id, `now` is the newest format that its latest process reads, and `ever` is the maximum.
  struct release {
    format_number now = newest_format;
    format_number ever = 0;
  };
  std::array<release, most_nodes + 1> releases{};
};

// A process with its disk. The disk lives as long as the world; group, log and map live from start() to
// crash().
//
// The node takes its inputs through the functions below, each of which may end with a blown fuse (dead()):
// then nothing more leaves it, and its owner calls crash().
class node final : private group_owner {
 public:
  // `world` must outlive the node.
  node(environment& world, node_id id);
  node(const node&) = delete;
  node& operator=(const node&) = delete;

  // Opens the log and starts a process on what it finds. False: the power went meanwhile; call crash().
  [[nodiscard]] bool start();
  // The process begins to stop as the runtime does: it takes nothing from its own clients any more and hands
  // over what it leads; when that is done or given up, it answers what waits, and its disk finishes the write
  // in flight. Then it has left(): call crash(). Precondition: up(), not paused() and not leaving().
  void leave();
  // The process is gone, and its disk keeps what a loss of power keeps, see disk::power_off().
  void crash(survival mode, std::uint64_t seed);
  // The disk is replaced by an empty one; precondition: !up(). The next start() is that of a directory which
  // has never been used, and with `joins` also of a node that only knows some members to ask.
  void wipe(bool joins);

  // Keeps an image of the disk as a loss of power would leave it now, and brings that image back.
  // Precondition of the second: !up(), and an image.
  void keep_image() {
    image_ = std::make_unique<disk>(0, image_fuse_);
    disk_.copy_durable_to(*image_);
  }
  void put_back();

  // --- inputs; precondition: up() and not paused() ---
  void tick();
  void jump(std::uint64_t ticks);
  void receive(message&& m);
  // The transport has lost its connection to that member.
  void unreachable(node_id peer);
  void submit(write_operation& operation);
  void submit(read_operation& operation);
  void submit(cluster_operation& operation);
  void cancel(std::uint64_t operation);
  void pump();
  // The disk's side: an event of kind append, sync, persisted, maintain, fetch, fetched, work or worked.
  void maintain_log();
  void disk_event(event_kind kind);
  // A live session was given up or found lost here, and the group is to look at it.
  void look_up() { after_input(); }

  // --- faults ---
  [[nodiscard]] effect_fuse& fuse() noexcept { return fuse_; }
  [[nodiscard]] disk& platter() noexcept { return disk_; }
  [[nodiscard]] const disk& platter() const noexcept { return disk_; }
  // Damages all that the newest segment of the log holds, see disk::rot_throughout().
  [[nodiscard]] bool rot_log(std::uint64_t seed);
  // Damages the entries of the last sync, see disk::rot_tail(): it may forget that it acknowledged them.
  // Precondition: rottable_tail().
  [[nodiscard]] bool rot_tail(std::uint64_t seed);
  // The first of the entries that the very last sync has brought, if it brought nothing else. Only when down.
  [[nodiscard]] std::optional<log_index> rottable_tail() const noexcept {
    if (up() || tail_syncs_ == 0 || tail_syncs_ != disk_.counted().syncs) return {};
    return tail_from_;
  }
  void stall_until(micros when) noexcept { stalled_until_ = when; }
  // Its clock stands still for so many ticks, as after a jump back.
  void freeze_clock(std::uint64_t ticks) noexcept { frozen_ticks_ = ticks; }
  void pause() noexcept { paused_ = true; }
  // What waited for the process to go on, in order.
  [[nodiscard]] std::vector<event> resume() {
    paused_ = false;
    quiet_ = 0;  // who stood still may have to hurry
    return std::exchange(backlog_, {});
  }
  void keep_for_later(const event& e) { backlog_.push_back(e); }
  // What comes to the queue meanwhile: see keep_until_relieved().
  [[nodiscard]] bool waits_for_disk() const noexcept { return waits_for_disk_; }
  void keep_until_relieved(const event& e);
  // How it starts as long as its directory is empty: as one of the founders, or by asking these members to
  // join.
  [[nodiscard]] bool joined() const noexcept { return joins_; }
  void join(std::vector<node_id> contacts, bool as_learner, std::uint8_t priority) {
    joins_ = true;
    contacts_ = std::move(contacts);
    as_learner_ = as_learner;
    priority_ = priority;
  }

  // --- observers ---
  [[nodiscard]] node_id id() const noexcept { return id_; }
  [[nodiscard]] bool up() const noexcept { return group_.has_value(); }
  [[nodiscard]] bool paused() const noexcept { return paused_; }
  [[nodiscard]] bool leaving() const noexcept { return leaving_; }
  [[nodiscard]] bool left() const noexcept { return up() && group_->stopped() && !writing_now_; }
  // Its power is gone, or it has failed for good: it has to be taken down.
  [[nodiscard]] bool dead() const noexcept { return fuse_.blown() || failed_; }
  [[nodiscard]] std::uint32_t run() const noexcept { return run_; }
  [[nodiscard]] micros tick_length() const noexcept { return tick_length_; }
  // The scenario as this node sees it.
  [[nodiscard]] const scenario& settings() const noexcept { return settings_; }
  [[nodiscard]] bool slow() const noexcept { return slow_; }
  // Precondition: up().
  [[nodiscard]] const raft_core& core() const noexcept { return group_->core(); }
  [[nodiscard]] const map_state& map() const noexcept { return *map_; }
  [[nodiscard]] watch_hub& watches() noexcept { return map_->watches(); }
  [[nodiscard]] tick_count now() const noexcept { return group_->now(); }
  // By the clock of its machine, which goes on whatever the process does, at a pace of its own.
  [[nodiscard]] confman::detail::boot_time boot_time() const override;
  [[nodiscard]] bool leads() const noexcept { return up() && core().role() == role::leader; }
  // It leads, and has just begun to write the end of a live session.
  [[nodiscard]] bool ends_sessions() noexcept { return std::exchange(ends_sessions_, false); }
  // Which directory it runs on, or would.
  [[nodiscard]] incarnation_id incarnation() const noexcept {
    return incarnation_id(0xA000 + id_.value() + (std::uint64_t{wipes_} << 24));
  }
  // It may have lost what it acknowledged, in this directory: nothing may hang on its word.
  [[nodiscard]] bool forgetful() const noexcept { return forgetful_; }
  // ... and was told so by a leader: it stops as often as it is started, until somebody replaces its disk.
  [[nodiscard]] bool stopped_for_loss() const noexcept { return forgetful_ && loss_noticed_; }
  // Why it has given up since some disks were put back, if it did.
  [[nodiscard]] std::error_code said() const noexcept { return said_; }

 private:
  // What the thread for snapshots has to do, and what came of it.
  struct take_job {
    map_capture state;
    snapshot_meta meta;
    std::optional<result<snapshot_file>> outcome;
  };
  struct read_job {
    piece_read what;
    std::optional<result<shared_bytes>> outcome;
  };
  struct receive_job {
    piece_write piece;
    std::optional<result<received_piece>> outcome;
  };
  struct settle_job {
    snapshot_file file;
    bool good;
    std::vector<snapshot_file> sent;
  };
  using job = std::variant<take_job, read_job, receive_job, settle_job>;
  struct fetch_job {
    entry_fetch what;
    std::optional<result<std::vector<entry>>> outcome;
  };
  void on_role(role r, term_t term, node_id leader) override;
  void on_applied(const entry& e, const apply_result& result) override;
  void on_failed(const failure& why) override;
  void on_refused(node_id by) override;
  void on_members(const configuration& members) override;
  void on_installed(const snapshot_meta& meta) override;
  void on_event(const failure& event) override;
  void on_metadata(const confman::detail::cluster_metadata& known, bool) override {
    if (!dead()) metadata_ = known;
  }
  [[nodiscard]] std::int64_t wall_time() const override { return world_.clients.wall_time(id_); }

  void send(message&& m) override;
  void write(write_batch&& batch) override;
  void fetch(const entry_fetch& what) override;
  void take_snapshot(map_capture&& state, const snapshot_meta& meta) override;
  void read_snapshot(const piece_read& what) override;
  void receive_snapshot(piece_write&& piece) override;
  void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) override;
  void destroy(loaded_map&& state) override;
  void add_job(job&& what);
  void do_fetch();
  void finish_fetch();
  void do_job();
  void finish_job();
  void note_published();
  void hand_over();
  void continue_leaving();
  void check_round_trip(const map_capture& state);
  [[nodiscard]] bool open_snapshots(recovered_log& found, std::optional<snapshot_file>& newest);
  // The start fails: by a fault of the world, or the run does. Returns false.
  bool refuse_start(const failure& why);
  void after_input();
  void check_step();
  void check_quiet(tick_count quiet, std::uint64_t effects);
  void check_sent(const message& m);
  void pass_tick();
  void check_disk_watched() const;
  void check_refusals(const message& m);
  void check_told(node_id leader, log_index commit) const;
  void choose_settings();
  void choose_clocks();
  void choose_release();
  [[nodiscard]] format_number reads() const noexcept { return world_.releases[id_.value()].now; }
  void note_arrived(version snapshot);
  void schedule(event_kind kind, micros delay);
  void note_tail();
  [[nodiscard]] bool damage_noticed(const failure& why) const;
  void check_fetched(const fetch_job& done);
  void check_settled(const snapshot_file& file, bool good) const;
  void hear(node_id from);
  void disk_failed(const failure& f);
  void end_disk_wait();
  void check_read(const read_job& done, std::uint64_t damaged_before);
  void check_shadow();
  [[nodiscard]] log_options options_of_log() const;
  [[nodiscard]] snapshot_options options_of_snapshots() const;
  [[nodiscard]] group_options options_of_group(const recovered_log& found) const;
  [[nodiscard]] configuration bootstrap() const;

  environment& world_;
  node_id id_;
  dice dice_;
  effect_fuse fuse_;
  disk disk_;
  effect_fuse image_fuse_;
  std::unique_ptr<disk> image_;
  std::error_code said_;
  micros tick_length_;
  std::int64_t boot_drift_ = 0;  // so many thousandths longer is a second of its machine
  dice settings_dice_;
  bool slow_;
  scenario settings_;
  std::uint32_t run_ = 0;  // counts the processes
  bool paused_ = false;
  bool failed_ = false;
  bool leaving_ = false;
  bool ends_sessions_ = false;
  tick_count leaves_at_ = 0;  // it waits no longer for the end of its live sessions
  bool hands_over_ = false;
  node_id hands_over_to_;  // while it leaves: to whom it began to
  term_t leaves_in_;       // ... and in which term
  bool pump_scheduled_ = false;
  bool maintenance_scheduled_ = false;
  micros stalled_until_ = 0;
  std::uint64_t frozen_ticks_ = 0;
  std::uint64_t errors_before_ = 0;  // of the disk, when this process began
  std::vector<event> backlog_;
  write_batch writing_;
  bool writing_now_ = false;
  bool waits_for_disk_ = false;
  micros relieved_at_ = 0;          // at the latest
  std::uint64_t missed_ticks_ = 0;  // while it waits
  failure write_failure_;
  log_index published_;
  tick_count write_began_ = 0;
  bool was_member_ = false;    // this process knows that it was one
  std::uint64_t effects_ = 0;  // what the group has wanted done, and its changes of role
  tick_count quiet_ = 0;       // so many ticks, less one, it wants nothing, unless something comes
  memory_check memory_;
  transfer_check transfers_;
  bool snapshotting_ = false;
  log_index snapshot_begun_;
  log_index newest_ready_;        // the newest snapshot that the group was told of
  bool reporting_taken_ = false;  // ... just now, one that it had taken itself
  std::deque<fetch_job> fetches_;
  std::deque<job> jobs_;
  std::uint32_t wipes_ = 0;
  confman::detail::cluster_metadata metadata_;  // It survives a crash, as its file would.
  bool forgetful_ = false;
  bool loss_noticed_ = false;
  bool tail_hurt_ = false;            // since the last start
  std::uint64_t appended_syncs_ = 0;  // of the disk, when the batch that is written came
  std::uint64_t tail_syncs_ = 0;      // ... after a sync of entries alone; 0: it wasn't one
  log_index tail_from_;
  hard_state synced_state_;
  bool joins_ = false;
  bool as_learner_ = false;
  std::uint8_t priority_ = 1;
  std::vector<node_id> contacts_;
  std::atomic<bool> never_cancelled_{false};
  // The process. The group refers to the others, so it goes first.
  std::optional<log<disk>> log_;
  std::unique_ptr<snapshot_worker<disk>> worker_;
  std::optional<map_state> map_;
  std::optional<group> group_;
};

}  // namespace confman::sim::detail
