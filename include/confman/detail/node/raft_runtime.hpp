// A member and a partition host both drive their Raft groups with this runtime (ADR 35).
#pragma once

#include <algorithm>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/detail/async/background_thread.hpp"
#include "confman/detail/async/latch.hpp"
#include "confman/detail/monitor/event_kinds.hpp"
#include "confman/detail/node/asio_batching_queue.hpp"
#include "confman/detail/node/node_base.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/node/peer_tracker.hpp"
#include "confman/detail/node/tick_clock.hpp"
#include "confman/detail/platform/timer_step.hpp"
#include "confman/detail/transport/optional_transport.hpp"

namespace confman::detail {

[[nodiscard]] inline node_setup raft_node_setup(asio::any_io_executor callbacks, const node_options& o,
                                                int threads) {
  return {std::move(callbacks), o.own_callbacks, o.invalid, o.on_event, o.on_log, "confman queue", threads};
}

// Gives Raft the identity of the data directory, and a seed that differs between nodes and between restarts.
inline void set_identity(raft_options& raft, incarnation_id incarnation, std::uint64_t boot) {
  raft.incarnation = incarnation;
  raft.boot = boot;
  raft.seed = raft.self.value() ^ incarnation.value() ^ (boot << 20);
}

[[nodiscard]] inline std::int64_t microseconds_since_1970() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(since).count();
}

// This class schedules disk maintenance, which is due when the disk has become idle after a write.
class maintenance_timer {
 public:
  void wrote() noexcept { wanted_ = true; }

  // Advances the time, and returns whether maintenance should begin now.
  [[nodiscard]] bool due(tick_count passed, bool writing) noexcept {
    idle_ = writing || in_progress_ || !wanted_ ? 0 : idle_ + passed;
    return idle_ >= idle_ticks;
  }
  void begin() noexcept {
    in_progress_ = true;
    wanted_ = false;
  }
  void end(bool more) noexcept {
    in_progress_ = false;
    wanted_ = wanted_ || more;
  }
  // Returns how many ticks may pass before the next call of due().
  [[nodiscard]] tick_count quiet_ticks() const noexcept {
    return wanted_ && !in_progress_ ? idle_ticks : std::numeric_limits<tick_count>::max();
  }

 private:
  static constexpr tick_count idle_ticks = 3;

  bool wanted_ = false;
  bool in_progress_ = false;
  tick_count idle_ = 0;
};

// The runtime gives a Raft state machine its time, its transport, its disk and its requests. Every input
// follows one pattern: count_time(), then the input, then pump().
//
// `Owner` is a final class that derives from node_base and has the runtime as a member. The runtime calls it
// without virtual dispatch:
//   raft()              returns the optional `group` or `host`, which receives messages and disk failures.
//   machine()           returns the optional `group` or `router`, which receives ticks and requests.
//   waiting_writes()    returns the number of writes that are taken but not answered.
//   set_time(now)       receives the time of the next input.
//   reclaim_memory()    frees memory after a tick.
//   quiet_ticks()       returns how many ticks may pass before the owner or its machine has work.
//   work()              pumps the machine, and returns true if more work remains.
//   publish()           updates the status and the readiness after that work.
//   continue_leaving()  takes the next step of a graceful shutdown.
//   is_member(id)       returns whether a peer is in the current configuration.
//   maintains_disk()    returns whether the storage needs maintenance while it is idle.
//
// Thread safety: any thread may call enqueue() and the functions that the returned objects allow. Everything
// else runs on the Raft thread.
template <class Owner, class Transport, class Disk, class Request, class Policy = group_commit>
class raft_runtime {
 public:
  // The options must outlive the runtime.
  raft_runtime(Owner& owner, const node_options& options) noexcept
      : owner_(owner), options_(options), requests_(*this, options.mailbox_capacity) {}

  // The transport exists from open() until release().
  [[nodiscard]] Transport& transport() noexcept { return *transport_; }
  [[nodiscard]] Disk& disk() noexcept { return disk_; }
  [[nodiscard]] const Disk& disk() const noexcept { return disk_; }
  // Copies the disk's metrics into `m`. Any thread may call it.
  void read_disk_into(metrics& m) const {
    disk_.read_into(m);
    const std::lock_guard lock(health_mutex_);
    m.disk_free_bytes = health_.free_bytes;
    m.disk_is_low = health_.is_low;
    m.disk_is_damaged = health_.is_damaged;
    m.damaged_files = health_.damaged_files;
  }
  [[nodiscard]] auto& batching_queue() noexcept { return requests_; }
  [[nodiscard]] const auto& batching_queue() const noexcept { return requests_; }
  [[nodiscard]] background_thread& snapshot_thread() noexcept { return snapshot_thread_; }
  // This flag tells long work on other threads that the node is stopping.
  [[nodiscard]] const std::atomic<bool>& cancelled() const noexcept { return cancelled_; }
  // Destroys a large object on another thread.
  template <class Memory>
  void destroy(Memory memory) {
    memory_thread_.destroy(std::move(memory));
  }

  // --- starting

  // Listens, runs open_storage() on the disk thread, then create_machine() on the Raft thread. That function
  // must call start().
  template <class OpenStorage, class CreateMachine>
  void open(std::unique_ptr<Transport> transport, OpenStorage open_storage, CreateMachine create_machine) {
    transport_ = std::move(transport);
    timer_.emplace(queue());
    if (const failure error = detail::listen(*transport_)) return base().begin_stop(error);
    disk_.open(queue(), std::move(open_storage), [this, create_machine](const failure& error) {
      if (!base().still_opening()) return;
      if (error) return base().begin_stop(error);
      // The transport connects to the members in the options, although some may have been removed since.
      peers_.set_members(options_.members.ids());
      create_machine();
      base().complete_start();
      drain();
    });
  }

  // Returns the handlers for start(). The owner may replace some of them.
  [[nodiscard]] transport_handlers default_handlers() {
    transport_handlers handlers;
    handlers.on_message = [this](message&& m) { receive(std::move(m)); };
    handlers.on_batch_end = [this] { pump(); };
    handlers.on_unreachable = [this](node_id peer) {
      count_time();
      owner_.raft()->unreachable(peer);
      pump();
    };
    handlers.on_address = [this](node_id peer, const std::string& address) {
      count_time();
      owner_.raft()->heard_at(peer, address);
      pump();
    };
    handlers.on_unknown_here = [this](node_id peer) { owner_.raft()->unknown_to(peer); };
    handlers.on_event = [this](const failure& what) { base().report_failure(event_source::transport, what); };
    handlers.on_news = [this](const event& what) { base().report(what); };
    return handlers;
  }

  void start(const raft_options& identity, transport_handlers handlers) {
    detail::start(*transport_, identity.cluster, identity.incarnation, std::move(handlers));
    clock_.emplace(options_.tick, std::chrono::steady_clock::now(), timer_step);
    base().state_ = state::running;
    disk_.on_notice(queue(), [this](const failure& what, bool fatal) {
      if (!fatal) return base().report_failure(event_source::disk, what);
      owner_.raft()->storage_failed(what);
      pump();
    });
    disk_.on_report(queue(), [this](const disk_report& report) { follow_disk(report); });
    note_write();  // The previous run may have left work for maintenance.
  }

  // --- running

  // Returns false if the queue is full.
  [[nodiscard]] bool enqueue(Request& request) {
    if (!requests_.send(request)) return false;
    base().after_enqueue();
    return true;
  }

  // Returns true if Raft accepts the message. The transport's on_batch_end calls pump() afterwards.
  bool receive(message&& m) {
    count_time();
    auto& raft = *owner_.raft();
    const std::error_code refused = raft.receive(std::move(m));
    if (refused == errc::two_leaders && raft.now() >= next_two_leaders_report_) {
      next_two_leaders_report_ = raft.now() + 10 * options_.group.raft.election_ticks;
      base().report_failure(event_source::group, failure(errc::two_leaders));
    }
    return !refused;
  }
  void send(message&& m) {
    if (transport_) transport_->send(std::move(m));
  }

  // Delivers the ticks that have passed while the Raft thread slept. It must precede every other input, or
  // Raft would count the silence before the input as silence after it.
  void count_time() {
    if (!base().active() || pumping_) return;
    const auto now = std::chrono::steady_clock::now();
    owner_.set_time(now);
    const tick_count passed = clock_->passed(now);
    if (passed == 0) return;
    owner_.machine()->tick(passed);
    owner_.reclaim_memory();
    peers_.tick(passed, [this](node_id peer) {
      if (owner_.is_member(peer)) return false;
      detail::remove_peer(*transport_, peer);
      return true;
    });
    if (owner_.maintains_disk()) maintain_disk(passed);
  }

  // Lets the machine act on its inputs, sends its messages, and schedules the next wake-up.
  void pump() {
    if (!base().active() || pumping_) return;
    count_time();
    pumping_ = true;
    bool more = false;
    {
      const wake_batch blocked_callers;  // This guard wakes the callers that the work completes together.
      more = owner_.work();
    }
    pumping_ = false;
    flush_if_possible(*transport_);
    owner_.publish();
    if (owner_.raft()->failed()) return stop_after(owner_.raft()->failed());
    // Only one pump is pending at a time, so that the Raft thread reads its sockets between any two.
    if (more && !std::exchange(pump_posted_, true))
      base().post([this] {
        pump_posted_ = false;
        pump();
      });
    if (base().state_ == state::leaving) owner_.continue_leaving();
    if (base().active()) schedule_wake_up();
  }

  // The owner calls this before each disk write.
  void note_write() noexcept {
    if (owner_.maintains_disk()) maintenance_.wrote();
  }
  // The owner calls this instead of pump() after the result of a disk job, because release() may be waiting.
  void after_disk_job() { base().state_ == state::stopping ? base().finish_stop() : pump(); }

  void set_members(const configuration& members) {
    const std::vector<node_id> ids = members.ids();
    peers_.set_members(ids);
    for (const node_id id : ids) {
      const member& peer = *members.find_member(id);
      if (!peer.address.empty()) connect(id, peer.address);
      if (transport_) detail::bind_peer(*transport_, id, peer.incarnation);
    }
  }
  // Connects to a peer that may be no member. Such a peer is disconnected some time after release_contacts().
  void add_peer(node_id peer, const std::string& address) {
    peers_.add_contact(peer);
    connect(peer, address);
  }
  void release_contacts() { peers_.release_contacts(); }

  // --- stopping

  // Sets the state `leaving`. It returns false if the node was already leaving.
  [[nodiscard]] bool begin_leaving() {
    if (!running()) return false;
    owner_.take_requests();  // Writes from before stop() may be waiting for a batch.
    base().state_ = state::leaving;
    leaving_deadline_ = owner_.raft()->now() + options_.group.raft.election_ticks;
    return true;
  }
  [[nodiscard]] bool leaving_timed_out() const { return owner_.raft()->now() >= leaving_deadline_; }

  // This implements node_base::interrupt().
  void interrupt() {
    cancelled_.store(true, std::memory_order_relaxed);
    disk_.stop_waiting();
    if (timer_) timer_->cancel();
    if (owner_.machine()) owner_.machine()->stop();
  }

  // This implements node_base::release(). Unless the node has failed, the result of last_write() is stored.
  template <class LastWrite>
  [[nodiscard]] bool release(LastWrite last_write) {
    cancelled_.store(true, std::memory_order_relaxed);  // An exception can have prevented interrupt().
    const bool consistent = owner_.raft() && !base().broken_;
    if (consistent && owner_.raft()->write_in_flight()) return false;
    if (transport_) transport_->stop();
    snapshot_thread_.close();  // It uses the data directory, which disk_.close() unlocks.
    disk_.close(consistent && !owner_.raft()->failed() ? last_write() : decltype(last_write()){});
    memory_thread_.close();
    // This function can run inside a transport callback, so it posts the transport's destruction.
    if (transport_) base().post([stopped = std::move(transport_)] {});
    return true;
  }

 private:
  using state = node_base::state;
  friend asio_batching_queue<Request, raft_runtime, Policy>;

  struct disk_health {
    std::optional<std::uint64_t> free_bytes;
    bool is_low = false;
    bool is_damaged = false;
    std::uint64_t damaged_files = 0;
  };

  [[nodiscard]] node_base& base() const noexcept { return owner_; }
  [[nodiscard]] auto queue() const noexcept { return base().queue(); }
  [[nodiscard]] bool running() const noexcept { return base().running(); }
  [[nodiscard]] std::size_t waiting_writes() const noexcept { return owner_.waiting_writes(); }

  void connect(node_id peer, const std::string& address) {
    if (peer == options_.group.raft.self || !transport_) return;
    if (const failure bad = detail::add_peer(*transport_, peer, address))
      base().report_failure(event_source::transport, bad);
  }

  // Submits the queued requests, unless they should wait for a larger batch.
  void drain() {
    if (base().state_ == state::opening || requests_.waits()) return;
    owner_.take_requests();
    pump();
  }

  void schedule_wake_up() {
    const tick_count quiet =
        base().state_ == state::leaving ? 1 : std::min(owner_.quiet_ticks(), maintenance_.quiet_ticks());
    if (!clock_->plan(quiet)) return;
    timer_->expires_at(clock_->wake());
    timer_->async_wait([this](std::error_code error) {
      if (error || !base().active()) return;
      clock_->woke();
      pump();
    });
  }

  void maintain_disk(tick_count passed) {
    if (!maintenance_.due(passed, owner_.raft()->write_in_flight()) || !running()) return;
    maintenance_.begin();
    disk_.maintain(queue(), [this](result<bool> more) {
      maintenance_.end(more && *more);
      if (!more) owner_.raft()->storage_failed(more.error());
      pump();
    });
  }

  void follow_disk(const disk_report& report) {
    if (!running()) return;
    count_time();
    if (report.found) base().report_failure(event_source::disk, report.found);
    const bool low = report.is_low(owner_.raft()->state_bytes());
    if (low && !health_.is_low)
      base().report_failure(
          event_source::disk,
          {errc::storage_failed, "the volume of '" + options_.directory + "' has only " +
                                     std::to_string(report.free_bytes.value_or(0) >> 20) +
                                     " MiB free, and this member stops if it fills up: enlarge the volume, "
                                     "or free some space outside that directory"});
    const bool missing = owner_.raft()->follow_disk(report);
    if (missing)
      base().report_failure(event_source::disk,
                            describe_damage(errc::snapshot_damaged, "a snapshot in " + options_.directory));
    {
      const std::lock_guard lock(health_mutex_);
      health_ = {report.free_bytes, low, report.log_is_damaged || owner_.raft()->rewrites_snapshot(),
                 health_.damaged_files + (report.found ? 1 : 0) + (missing ? 1 : 0)};
    }
    pump();
  }

  void stop_after(failure why) {
    // The storage's own errors already name a file.
    if (why.code != errc::storage_failed && why.code != errc::sync_failed)
      why.what += " (directory '" + options_.directory + "')";
    base().begin_stop(why);
  }

  Owner& owner_;
  const node_options& options_;
  asio_batching_queue<Request, raft_runtime, Policy> requests_;
  std::atomic<bool> cancelled_{false};
  mutable std::mutex health_mutex_;  // Only the Raft thread changes health_.
  disk_health health_;
  // open() creates the timer, because a forked child must not share its descriptors.
  std::optional<asio::steady_timer> timer_;
  std::optional<tick_clock> clock_;
  std::unique_ptr<Transport> transport_;
  peer_tracker peers_;
  maintenance_timer maintenance_;
  tick_count next_two_leaders_report_ = 0;  // Every message from the other leader has this error.
  tick_count leaving_deadline_ = 0;
  bool pumping_ = false;
  bool pump_posted_ = false;
  Disk disk_;
  background_thread snapshot_thread_{"confman snaps"};
  background_thread memory_thread_{"confman memory"};  // It is separate, so it never waits for a snapshot.
};

}  // namespace confman::detail
