// Simulates one machine of a partitioned cluster: its disk, its clocks, and a process with a host and router.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "confman/detail/node/tick_clock.hpp"
#include "confman/detail/partition/backup/backup_restore.hpp"
#include "confman/detail/partition/backup/backup_service.hpp"
#include "confman/detail/partition/health/health_monitor.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/log/host_disk.hpp"
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/routing/router.hpp"
#include "confman/sim/disk.hpp"
#include "sim/partitions/call_queue.hpp"
#include "sim/partitions/picture.hpp"
#include "sim/partitions/stage.hpp"
#include "sim/partitions/watch_thread.hpp"

namespace confman::sim::detail::partitions {

// No clock is behind this when a world begins: microseconds since 1970.
inline constexpr std::int64_t first_time_of_day = 1'800'000'000'000'000;

[[nodiscard]] configuration founders_of(const plan& p);

// It drives host and router as the runtime does: it sleeps for as long as they say that nothing is due, so a
// timer that they forget to name never fires.
class machine final : private host_owner, private host_listener {
 public:
  // `contacts`: whom it asks to join; none for a founder.
  machine(stage& on, host_network& net, node_id id, std::vector<node_id> contacts);
  ~machine();

  [[nodiscard]] node_id id() const noexcept { return id_; }
  [[nodiscard]] bool runs() const noexcept { return process_ != nullptr; }
  [[nodiscard]] bool takes_calls() const noexcept { return runs() && !process_->leaving && !paused(); }
  [[nodiscard]] bool was_ready() const noexcept { return was_ready_; }
  // Returns a number that changes whenever a process starts or ends.
  [[nodiscard]] std::uint64_t life() const noexcept { return life_; }
  [[nodiscard]] confman::detail::boot_time boot_time() const override;
  [[nodiscard]] tick_clock::time_point steady() const;
  // These need a process.
  [[nodiscard]] bool leaves() const { return process_->leaving; }
  [[nodiscard]] call_queue& queue() const { return process_->queue; }
  [[nodiscard]] watch_thread& watches() const { return process_->watches; }
  [[nodiscard]] backup_service& backups() const { return *process_->backups; }
  [[nodiscard]] cluster_health health() const { return process_->monitor.read(); }
  [[nodiscard]] held_writes& calls() const { return *process_->held; }
  [[nodiscard]] host& own_host() const { return *process_->groups; }
  [[nodiscard]] router& own_router() const { return *process_->routes; }
  // Returns the state that a plain get(key) reads, or null if it would ask another host.
  [[nodiscard]] const map_state* local_state(const std::string& key) const;
  [[nodiscard]] hybrid_clock& clock() const { return process_->clock; }
  // The latest hybrid time that this process has answered to a write, or observed.
  [[nodiscard]] std::int64_t& latest_time() const { return process_->latest_time; }
  [[nodiscard]] host_picture portray();
  // Shows the judge the state and the log of this host's replica, if it has one.
  void show_survivor(group_id group);

  // Does that on the host's queue, if the process runs: now, or when its pause is over.
  void input(const std::function<void()>& what);
  // The same later, unless the process has ended by then.
  void later(micros delay, std::function<void()> what);
  // Calls input(what) when the steady clock reaches `when`, unless the process has ended by then.
  void at(tick_clock::time_point when, std::function<void()> what);
  // Does that later on another thread of the process, which does not pump the host.
  void beside(micros delay, std::function<void()> what);
  void receive(message&& m);

  // Writes a restored data directory. Call it before the first start.
  void restore(const restored_founder& founder);
  void start();
  // `down`: after so long it starts again.
  void crash(survival mode, micros down);
  void crash_at_effect(std::uint64_t effects, micros down);
  void stop(micros down);
  void switch_off();
  void pause(micros length);
  void stall_disk(micros length) { stalled_until_ = stage_.now() + length; }
  void fail_disk(std::uint64_t calls) { disk_.fail_after(calls); }
  // For so long, its files can grow by only `room` bytes.
  void fill_disk(std::uint64_t room, micros length);
  void set_clock(std::int64_t offset) { clock_offset_ = offset; }
  // No fault goes on, and it runs unless it is switched off.
  void heal();

 private:
  struct process {
    static constexpr micros never = ~micros{0};

    process(machine& on, tick_clock::time_point now);

    tick_clock ticks;
    hybrid_clock clock;
    confman::detail::replica_table replicas;
    watch_thread watches;
    health_monitor monitor;
    call_queue queue;
    std::unique_ptr<host_disk<disk>> storage;
    std::unique_ptr<host> groups;
    std::unique_ptr<router> routes;
    std::unique_ptr<held_writes> held;
    std::unique_ptr<backup_service> backups;
    std::deque<disk_job> disk_jobs;
    std::deque<snapshot_job> snapshot_jobs;
    std::deque<std::function<void()>> backlog;  // of a pause
    std::set<node_id> addresses;                // the hosts that it knows how to reach
    std::map<group_id, std::uint64_t> shown;    // the revisions that the judge has seen
    std::int64_t latest_time = 0;
    micros pump_at = never;
    tick_clock::time_point round_timer;  // See pump_within().
    std::uint64_t alarms = 0;            // only the last one that was set counts
    bool ready = false;
    bool leaving = false;
    bool failed = false;
  };

  void send(message&& m) override;
  void on_hosts(const configuration& hosts) override;
  void on_contact(node_id peer, const std::string&) override { process_->addresses.insert(peer); }
  void run(disk_job&& job) override;
  void run(snapshot_job&& job) override;
  void destroy(loaded_map&& state) override { const loaded_map gone = std::move(state); }
  void on_dropped(replica_id replica, std::shared_ptr<map_state>&&) override;
  [[nodiscard]] std::int64_t wall_time() const override;
  [[nodiscard]] bool pump_within(std::chrono::microseconds time) override;
  void on_time(std::chrono::microseconds correction) override { process_->clock.correct(correction); }
  void on_replica(replica_id replica, const std::shared_ptr<map_state>&) override;
  void on_serving(partition_id partition, const std::shared_ptr<map_state>& state) override {
    process_->replicas.serve(partition, state);
    watches().look_again();
  }
  void on_quiesced(partition_id partition, bool quiesced) override {
    process_->replicas.set_quiesced(partition, quiesced);
  }
  void on_shard_map(const shard_map& map) override;
  void on_role(replica_id replica, role now, term_t term, node_id leader) override;
  void on_applied(replica_id replica, const entry& e, const apply_result&) override;
  void on_installed(replica_id replica, const snapshot_meta& meta) override;
  void on_failed(const failure& why) override;
  void on_refused(node_id by) override;
  [[nodiscard]] std::shared_ptr<map_state> directory_map() override;
  void on_metadata(const cluster_metadata& known, bool) override { metadata_ = known; }
  void on_event(const failure& what) override;
  void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override;
  void on_unreachable(node_id peer) override;
  void on_shard_map() override {}

  [[nodiscard]] bool is_old() const noexcept { return stage_.p.format_of(id_) < newest_format; }
  [[nodiscard]] bool paused() const noexcept { return stage_.now() < paused_until_; }
  [[nodiscard]] host_disk_options options_of_disk();
  [[nodiscard]] host_options options_of_host(const recovered_host& found);
  void pump_in(micros delay);
  void pump();
  void show_states();
  void read_locally();
  void check_readiness();
  void check_guard(const shard_map& before, const shard_map& after);
  void end_if_dead();
  void resume();
  void continue_stopping(micros latest, micros down);
  void on_disk(micros delay, std::function<void()> work);
  void next_disk_job();
  void finish_disk_job(disk_answer&& answer);
  void maintain_log();
  void count_refusals(const char* what);
  void next_snapshot_job();

  stage& stage_;
  host_network& net_;
  const node_id id_;
  const std::vector<node_id> contacts_;
  dice dice_;
  effect_fuse fuse_;
  disk disk_;
  const std::atomic<bool> never_cancelled_{false};
  const std::uint64_t clock_rate_;  // of its steady clock, in thousandths
  std::int64_t clock_offset_;
  std::uint64_t life_ = 0;  // what was planned in another one is void
  std::uint64_t errors_before_ = 0;
  std::uint64_t refusals_before_ = 0;
  std::uint64_t refusals_counted_ = 0;  // These refusals of a full disk are in the counts.
  micros full_until_ = 0;
  micros paused_until_ = 0;
  micros stalled_until_ = 0;
  micros down_after_effect_ = 0;
  cluster_metadata metadata_;  // The node stores this in a file.
  bool switched_off_ = false;
  bool was_ready_ = false;
  std::unique_ptr<process> process_;
};

// By id, from 1 on.
using machines = std::deque<machine>;

}  // namespace confman::sim::detail::partitions
