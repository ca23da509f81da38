// The Asio adapter of a host and its router: gives them a queue, time, a mailbox, a disk and a transport.
#pragma once

#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "confman/impl/partitioned_map_intake.hpp"
#include "confman/impl/partitioned_map_options.hpp"
#include "confman/impl/partitioned_map_watches.hpp"
#include "confman/partition/host.hpp"
#include "confman/partition/host_disk.hpp"
#include "confman/partition/router.hpp"
#include "confman/runtime/background_thread.hpp"
#include "confman/runtime/boot_clock.hpp"
#include "confman/runtime/child_executor.hpp"
#include "confman/runtime/disk_queue.hpp"
#include "confman/runtime/disk_upkeep.hpp"
#include "confman/runtime/latch.hpp"
#include "confman/runtime/node_reports.hpp"
#include "confman/runtime/peer_book.hpp"
#include "confman/runtime/readiness.hpp"
#include "confman/runtime/storage_traits.hpp"
#include "confman/runtime/tick_clock.hpp"
#include "confman/transport/tcp_transport.hpp"

namespace confman::detail {

// This node has the threads, lifetime and steps of runtime/node.hpp, which runs one group.
class host_node final : public any_host_node, private host_owner {
 public:
  CONFMAN_DECL host_node(asio::any_io_executor callbacks, host_node_options options);
  CONFMAN_DECL ~host_node() override;

  [[nodiscard]] asio::any_io_executor executor() const noexcept override {
    return options_.node.own_callbacks && forked() ? executor_of_child() : callbacks_;
  }
  [[nodiscard]] bool on_queue() const noexcept override { return queue_.running_in_this_thread(); }
  [[nodiscard]] bool forked() const noexcept override { return queue_.forked(); }

  CONFMAN_DECL void run(read_operation& finished, std::shared_ptr<read_operation> started) override;
  CONFMAN_DECL void begin() override;
  CONFMAN_DECL void stop() override;
  CONFMAN_DECL void close() override;
  [[nodiscard]] bool closing() const noexcept override { return closing_; }

  CONFMAN_DECL void submit(partitioned_call& call, partitioned_request&& what) override;
  void cancel(std::uint64_t operation) override {
    if (!forked()) calls_.cancel(operation);
  }

  [[nodiscard]] bool ready() const noexcept override { return ready_.ready() && !forked(); }
  CONFMAN_DECL void when_ready(read_operation& who) override;
  void stop_waiting(std::uint64_t operation, std::error_code why) override {
    if (!forked()) ready_.cancel(operation, why);
  }

  [[nodiscard]] CONFMAN_DECL partitioned_status status() const override;
  [[nodiscard]] failure last_failure() const override {
    return forked() ? failure(errc::process_forked) : reports_.last_failure();
  }
  [[nodiscard]] CONFMAN_DECL std::string last_refusal() const override;
  [[nodiscard]] hybrid_clock& clock() noexcept override { return clock_; }
  [[nodiscard]] const replica_table& replicas() const noexcept override { return replicas_; }
  [[nodiscard]] std::shared_ptr<watch_service> watches() const noexcept override { return watches_; }

 private:
  enum class state { idle, opening, running, leaving, stopping, stopped };
  using disk = host_disk<native_file_system>;
  struct numbered_write : host_write {
    write_seq seq;  // for the disk_queue; a host has one write at a time, and needs no number
  };
  struct leadership {
    confman::role role = confman::role::follower;
    node_id leader;
  };
  // Hears what the router passes on.
  struct for_watches final : host_listener {
    explicit for_watches(watch_service& service) : to(service) {}
    void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
      if (service == watch_service_number) to.receive(from, std::move(bytes));
    }
    void on_unreachable(node_id peer) override { to.unreachable(peer); }
    watch_service& to;
  };
  friend host_intake<host_node>;

  // Runs `work` on the queue.
  template <class Work>
  void post(Work work) {
    asio::post(queue_.get_executor(), std::move(work));
  }
  [[nodiscard]] node_id self() const noexcept { return options_.host.group.raft.self; }
  [[nodiscard]] bool takes_part() const noexcept {
    return state_ == state::running || state_ == state::leaving;
  }

  // --- starting ---
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_service> make_watches();
  CONFMAN_DECL void begin_once(state with);
  CONFMAN_DECL void broke_down();
  CONFMAN_DECL void open();
  [[nodiscard]] CONFMAN_DECL result<std::unique_ptr<disk>> open_disk();
  CONFMAN_DECL void opened(const failure& error);
  [[nodiscard]] CONFMAN_DECL transport_handlers make_handlers();

  // --- running ---
  CONFMAN_DECL void receive(message&& m);
  CONFMAN_DECL void pump();
  CONFMAN_DECL void count_time();
  CONFMAN_DECL void tidy_up(tick_count passed);
  CONFMAN_DECL void plan_wake_up();
  CONFMAN_DECL void disk_done(disk_answer&& answer);

  // --- stopping ---
  CONFMAN_DECL void leave();
  CONFMAN_DECL void begin_stop(const failure& why);
  CONFMAN_DECL void finish_stop();
  CONFMAN_DECL void refuse_late_calls();

  // --- what the host asks for, and its reports ---
  void send(message&& m) override {
    if (transport_) transport_->send(std::move(m));
  }
  CONFMAN_DECL void on_hosts(const configuration& hosts) override;
  CONFMAN_DECL void on_contact(node_id peer, const std::string& address) override;
  CONFMAN_DECL void run(disk_job&& job) override;
  CONFMAN_DECL void run(snapshot_job&& job) override;
  void destroy(loaded_map&& map) override { freeing_.destroy(std::move(map)); }
  void discard(discarded_memory&& memory) override { freeing_.destroy(std::move(memory)); }
  void on_dropped(replica_id, std::shared_ptr<map_state>&& map) override { freeing_.destroy(std::move(map)); }
  [[nodiscard]] detail::boot_time boot_time() const override { return boot_now(); }
  [[nodiscard]] CONFMAN_DECL std::int64_t wall_time() const override;
  void on_time(std::chrono::microseconds correction) override { clock_.correct(correction); }
  void on_stamp(std::int64_t stamp) override { clock_.start_after(hybrid_time(stamp)); }
  CONFMAN_DECL void on_replica(replica_id id, const std::shared_ptr<map_state>& map) override;
  CONFMAN_DECL void on_serving(partition_id partition, const std::shared_ptr<map_state>& map) override;
  void on_rest(partition_id partition, bool rests) override { replicas_.set_resting(partition, rests); }
  CONFMAN_DECL void on_shard_map(const shard_map& shards) override;
  CONFMAN_DECL void on_role(replica_id id, confman::role now, term_t, node_id leader) override;
  CONFMAN_DECL void on_refused(node_id by) override;
  void on_event(const failure& what) override { report(event_source::group, what); }
  CONFMAN_DECL void report(event_source source, const failure& what);

  const asio::any_io_executor callbacks_;
  const host_node_options options_;
  node_reports reports_;
  hybrid_clock clock_;
  replica_table replicas_;
  owned_context queue_{"confman queue"};  // before what uses its executor
  const std::shared_ptr<watch_service> watches_;
  for_watches listener_{*watches_};
  host_intake<host_node> calls_;
  std::atomic<state> state_{state::idle};
  std::atomic<bool> prepared_{false};  // by run()
  std::atomic<bool> wanted_{false};    // by begin()
  std::atomic<bool> asked_to_stop_{false};
  std::atomic<bool> closing_{false};    // the owner's destructor waits
  std::atomic<bool> closed_{false};     // the queue's thread has ended
  std::mutex late_mutex_;               // serializes refuse_late_calls()
  std::atomic<bool> cancelled_{false};  // ends the start, and the work on snapshots
  std::atomic<std::size_t> awake_{0};
  mutable std::mutex status_mutex_;  // guards the next two
  std::string last_refusal_;
  std::vector<leadership> leaderships_;  // by partition
  std::once_flag begun_;
  read_operation* run_ = nullptr;
  std::shared_ptr<read_operation> started_;
  recovered_host found_;
  disk* opened_disk_ = nullptr;  // the disk_queue's, for the snapshots' thread
  std::optional<asio::steady_timer> timer_;
  std::optional<tick_clock> ticks_;
  peer_book peers_;
  readiness ready_;
  std::unique_ptr<tcp_transport> transport_;
  std::optional<host> host_;
  std::optional<router> router_;
  tick_count leaves_by_ = 0;
  tick_count next_quarrel_ = 0;  // to be told
  bool pumping_ = false;
  bool pump_posted_ = false;
  bool broken_ = false;  // by an exception
  disk_upkeep upkeep_;
  disk_queue<disk, numbered_write> disk_;  // last: the threads end before anything else goes
  background_thread snapshots_{"confman snaps"};
  background_thread freeing_{"confman memory"};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/impl/partitioned_map_node.ipp"
#endif
