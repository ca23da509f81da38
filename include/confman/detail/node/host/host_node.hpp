// A partition host's node connects a `host` and its `router` to the disk, the transport and its users' calls.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/disk/disk_queue.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/host/host_calls.hpp"
#include "confman/detail/node/host/host_node_options.hpp"
#include "confman/detail/node/host/host_watches.hpp"
#include "confman/detail/node/raft_runtime.hpp"
#include "confman/detail/partition/host.hpp"
#include "confman/detail/partition/host_disk.hpp"
#include "confman/detail/partition/router.hpp"
#include "confman/storage/storage_traits.hpp"
#include "confman/transport/tcp_transport.hpp"

namespace confman::detail {

// node_base describes the threads and the lifetime.
class host_node final : public any_host_node, private host_owner {
 public:
  CONFMAN_DECL host_node(asio::any_io_executor callbacks, host_node_options options);
  CONFMAN_DECL ~host_node() override;

  CONFMAN_DECL void submit(partitioned_call& call, partitioned_request&& what) override;
  CONFMAN_DECL void cancel(std::uint64_t operation) override;
  [[nodiscard]] CONFMAN_DECL partitioned_status status() const override;
  [[nodiscard]] CONFMAN_DECL std::string last_refusal() const override;
  [[nodiscard]] hybrid_clock& clock() noexcept override { return clock_; }
  [[nodiscard]] const replica_table& replicas() const noexcept override { return replicas_; }
  [[nodiscard]] std::shared_ptr<watch_service> watches() const noexcept override { return watches_; }

 private:
  using disk = host_disk<native_file_system>;
  struct numbered_write : host_write {
    write_seq seq;  // disk_queue requires it, but a host has only one write at a time.
  };
  using runtime = raft_runtime<host_node, tcp_transport, disk_queue<disk, numbered_write>, partitioned_call>;
  friend runtime;
  static constexpr bool maintains_disk = true;

  struct leadership {
    confman::role role = confman::role::follower;
    node_id leader;
  };
  // This listener passes the messages that are not for the router to the watch service.
  struct for_watches final : host_listener {
    explicit for_watches(watch_service& service) : to(service) {}
    void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
      if (service == watch_service_number) to.receive(from, std::move(bytes));
    }
    void on_unreachable(node_id peer) override { to.unreachable(peer); }
    watch_service& to;
  };
  // A write waits for the watches that were made before it; see watch_service::oldest_beginning().
  struct held_write {
    partitioned_call* call;
    std::uint64_t newest_watch;
    tick_count until;
    std::optional<std::vector<partition_id>> partitions{};  // They are computed only when they are needed.
  };
  struct cancel_request;
  struct shard_request;

  [[nodiscard]] node_id self() const noexcept { return options_.host.group.raft.self; }

  // --- the life cycle
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_service> make_watches();
  CONFMAN_DECL void open() override;
  [[nodiscard]] CONFMAN_DECL result<std::unique_ptr<disk>> recover();
  CONFMAN_DECL void create_host();
  CONFMAN_DECL void leave() override;
  CONFMAN_DECL void interrupt() override;
  CONFMAN_DECL bool release() override;
  CONFMAN_DECL void on_stopped() override;
  [[nodiscard]] failure explain_exception() const override { return what_was_thrown(self()); }

  // --- calls
  CONFMAN_DECL std::size_t take_requests() override;
  CONFMAN_DECL void accept(partitioned_call& call);
  CONFMAN_DECL void accept_cancel(std::uint64_t id);
  CONFMAN_DECL void release_held_writes();
  CONFMAN_DECL void submit_held(held_write write);
  [[nodiscard]] CONFMAN_DECL std::optional<std::vector<partition_id>> partitions_of(
      const route_request& write) const;

  // --- the runtime's owner
  [[nodiscard]] std::optional<host>& raft() noexcept { return host_; }
  [[nodiscard]] std::optional<router>& machine() noexcept { return router_; }
  [[nodiscard]] bool is_member(node_id id) const { return hosts_.contains(id); }
  [[nodiscard]] bool needs_every_tick() const {
    return replicas_.retiring() || !held_.empty() || !overdue_.empty();
  }
  static void set_time(std::chrono::steady_clock::time_point) noexcept {}
  CONFMAN_DECL void reclaim_memory();
  CONFMAN_DECL bool work();
  CONFMAN_DECL void publish();
  CONFMAN_DECL void continue_leaving();

  // --- the host's output
  void send(message&& m) override { runtime_.send(std::move(m)); }
  CONFMAN_DECL void on_hosts(const configuration& hosts) override;
  void on_contact(node_id peer, const std::string& address) override { runtime_.add_peer(peer, address); }
  CONFMAN_DECL void run(disk_job&& job) override;
  CONFMAN_DECL void disk_done(disk_answer&& answer);
  CONFMAN_DECL void run(snapshot_job&& job) override;
  void destroy(loaded_map&& map) override { runtime_.destroy(std::move(map)); }
  void discard(discarded_memory&& memory) override { runtime_.destroy(std::move(memory)); }
  void on_dropped(replica_id, std::shared_ptr<map_state>&& map) override { runtime_.destroy(std::move(map)); }
  [[nodiscard]] detail::boot_time boot_time() const override { return boot_now(); }
  [[nodiscard]] std::int64_t wall_time() const override { return microseconds_since_1970(); }
  void on_time(std::chrono::microseconds correction) override { clock_.correct(correction); }
  void on_stamp(std::int64_t stamp) override { clock_.start_after(hybrid_time(stamp)); }
  CONFMAN_DECL void on_replica(replica_id id, const std::shared_ptr<map_state>& map) override;
  CONFMAN_DECL void on_serving(partition_id partition, const std::shared_ptr<map_state>& map) override;
  void on_quiesced(partition_id partition, bool quiesced) override {
    replicas_.set_quiesced(partition, quiesced);
  }
  CONFMAN_DECL void on_shard_map(const shard_map& shards) override;
  CONFMAN_DECL void on_role(replica_id id, confman::role now, term_t, node_id leader) override;
  CONFMAN_DECL void on_refused(node_id by) override;
  void on_event(const failure& what) override { report_and_note(event_source::group, what); }
  // Reports a failure, and keeps it for last_refusal() if it is a refusal.
  CONFMAN_DECL void report_and_note(event_source source, const failure& what);

  const host_node_options options_;
  hybrid_clock clock_;
  replica_table replicas_;
  const std::shared_ptr<watch_service> watches_;
  for_watches listener_{*watches_};
  runtime runtime_{*this, options_.node};
  std::atomic<std::size_t> awake_{0};
  mutable std::mutex status_mutex_;  // It guards the next three fields, which only the queue changes.
  configuration hosts_;
  std::string last_refusal_;
  std::vector<leadership> leaderships_;  // The index is the partition.
  recovered_host recovered_;
  disk* opened_disk_ = nullptr;  // The disk queue owns it, and the snapshot thread uses it too.
  std::optional<host> host_;
  std::optional<router> router_;
  std::deque<held_write> held_;
  std::deque<held_write> overdue_;  // These writes wait only for watches of their own partitions.
  tick_count retried_at_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_node.ipp"
#endif
