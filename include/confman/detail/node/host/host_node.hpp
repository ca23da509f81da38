// A partition host's node connects a `host` and its `router` to the disk, the transport and its users' calls.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/detail/disk/disk_queue.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/group_node.hpp"
#include "confman/detail/node/host/host_backups.hpp"
#include "confman/detail/node/host/host_calls.hpp"
#include "confman/detail/node/host/host_clients.hpp"
#include "confman/detail/node/host/host_monitor.hpp"
#include "confman/detail/node/host/host_node_options.hpp"
#include "confman/detail/node/host/host_watches.hpp"
#include "confman/detail/node/raft_runtime.hpp"
#include "confman/detail/node/round_pacing.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/log/host_disk.hpp"
#include "confman/detail/partition/routing/router.hpp"
#include "confman/detail/partition/watch/watch_gate.hpp"
#include "confman/storage/storage_traits.hpp"
#include "confman/transport/tcp_transport.hpp"

namespace confman::detail {

// node_base describes the threads and the lifetime. group_node offers the directory group as the config
// space.
class host_node final : public group_node<host_node, any_host_node>, private host_owner {
 public:
  CONFMAN_DECL host_node(asio::any_io_executor callbacks, host_node_options options);
  CONFMAN_DECL ~host_node() override;

  CONFMAN_DECL void submit(partitioned_call& call, partitioned_request&& what) override;
  CONFMAN_DECL void submit(backup_call& call, std::string path) override;
  CONFMAN_DECL void cancel(std::uint64_t operation) override;
  [[nodiscard]] CONFMAN_DECL partitioned_status host_status() const override;
  [[nodiscard]] CONFMAN_DECL std::string last_refusal() const override;
  [[nodiscard]] const replica_table& replicas() const noexcept override { return replicas_; }
  [[nodiscard]] std::shared_ptr<watch_service> watches() const noexcept override { return watches_; }
  [[nodiscard]] std::shared_ptr<host_backups> backups() const noexcept override { return backups_; }
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const override;

  [[nodiscard]] CONFMAN_DECL failure check_write_key(std::string_view key) const override;
  [[nodiscard]] CONFMAN_DECL failure check_transaction(std::string_view items) const override;
  [[nodiscard]] CONFMAN_DECL failure check_backup() const override;
  [[nodiscard]] std::shared_ptr<service::served_partitions> serve_partitions() override {
    return make_host_clients(*this);
  }

 private:
  using disk = host_disk<native_file_system>;
  struct numbered_write : host_write {
    write_seq seq;  // disk_queue requires it, but a host has only one write at a time.
  };
  using runtime =
      raft_runtime<host_node, tcp_transport, disk_queue<disk, numbered_write>, node_request, round_pacing>;
  friend runtime;
  friend group_node;
  using group_node::send;
  [[nodiscard]] static bool maintains_disk() noexcept { return true; }

  struct leadership {
    confman::role role = confman::role::follower;
    node_id leader;
  };
  // This listener passes the messages that are not for the router to the node's other services.
  struct services final : host_listener {
    explicit services(host_node& of) : node(of) {}
    CONFMAN_DECL void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override;
    CONFMAN_DECL void on_unreachable(node_id peer) override;
    host_node& node;
  };
  struct shard_request;
  // The status of the config space is published when one of these values changes.
  using config_progress = std::tuple<term_t, node_id, role, log_index, log_index, log_index, log_index, bool>;

  // --- the life cycle
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_service> make_watches();
  CONFMAN_DECL void open() override;
  [[nodiscard]] CONFMAN_DECL result<std::unique_ptr<disk>> recover();
  CONFMAN_DECL void create_host();
  CONFMAN_DECL void leave() override;
  CONFMAN_DECL void interrupt() override;
  CONFMAN_DECL bool release() override;
  CONFMAN_DECL void on_stopped() override;

  // --- calls
  CONFMAN_DECL std::size_t take_requests() override;
  CONFMAN_DECL void accept_call(partitioned_call& call) override;
  CONFMAN_DECL void accept_cancel(std::uint64_t id) override;

  // --- the config space: impl/host_config.ipp
  [[nodiscard]] const group& directory() const noexcept { return *host_->find(meta_group); }
  [[nodiscard]] group& group_for_work() { return host_->wake_directory(); }
  void submit_write(write_operation& operation) { host_->submit_config(operation); }
  void accept_control(node_id peer, const shared_bytes& bytes) override {
    if (active()) host_->send_control(peer, bytes);
  }
  void accept_wake() override {
    if (active()) (void)host_->wake_directory();
  }
  [[nodiscard]] CONFMAN_DECL static failure check_operation(const cluster_operation& operation);
  CONFMAN_DECL void copy(version, std::string, std::function<void(result<version>)> done) override;
  CONFMAN_DECL void log_group_event(event what);
  [[nodiscard]] CONFMAN_DECL bool may_become_ready() const;
  CONFMAN_DECL void work_on_config();
  CONFMAN_DECL void publish_config();
  CONFMAN_DECL void update_status();
  // The node owns the map, and outlives the host.
  [[nodiscard]] std::shared_ptr<map_state> directory_map() override {
    return {std::shared_ptr<void>(), machine_.get()};
  }
  void require_format(format_number format) override { runtime_.transport().require_format(format); }
  CONFMAN_DECL void on_metadata(const cluster_metadata& known, bool offers) override;
  void on_leases(const lease_view& all) override { publish_leases(all); }
  void on_control(node_id from, const shared_bytes& bytes) override { bridge_.on_peer(from, bytes); }
  // The caller of async_snapshot() must find the snapshot in the status.
  void on_snapshot(const snapshot_meta&) override { update_status(); }

  // --- the runtime's owner
  [[nodiscard]] std::optional<host>& raft() noexcept { return host_; }
  [[nodiscard]] std::optional<router>& machine() noexcept { return router_; }
  [[nodiscard]] bool is_member(node_id id) const { return directory().core().members().contains(id); }
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const;
  [[nodiscard]] std::size_t waiting_writes() const noexcept {
    return router_->waiting_writes() + directory().waiting_writes();
  }
  CONFMAN_DECL void reclaim_memory();
  CONFMAN_DECL bool work();
  CONFMAN_DECL void publish();
  CONFMAN_DECL void continue_leaving();

  // --- the host's output
  void send(message&& m) override { runtime_.send(std::move(m)); }
  void on_hosts(const configuration& hosts) override { publish_members(hosts); }
  void on_contact(node_id peer, const std::string& address) override { runtime_.add_peer(peer, address); }
  CONFMAN_DECL void run(disk_job&& job) override;
  CONFMAN_DECL void disk_done(disk_answer&& answer);
  CONFMAN_DECL void run(snapshot_job&& job) override;
  void destroy(loaded_map&& map) override { runtime_.destroy(std::move(map)); }
  void discard(discarded_memory&& memory) override { runtime_.destroy(std::move(memory)); }
  void on_dropped(replica_id, std::shared_ptr<map_state>&& map) override { runtime_.destroy(std::move(map)); }
  [[nodiscard]] detail::boot_time boot_time() const override { return boot_now(); }
  [[nodiscard]] std::int64_t wall_time() const override { return microseconds_since_1970(); }
  [[nodiscard]] CONFMAN_DECL bool pump_within(std::chrono::microseconds time) override;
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

  const host_options host_options_;
  const router_options router_options_;
  const tcp_options tcp_options_;
  const std::chrono::milliseconds change_timeout_;
  replica_table replicas_;
  const std::shared_ptr<watch_service> watches_;
  const std::shared_ptr<host_backups> backups_;
  host_monitor health_{host_options_, options_.tick, [this](event what) { report(std::move(what)); },
                       [this](const failure& what) { report_failure(event_source::application, what); }};
  services listener_{*this};
  runtime runtime_{*this, options_};
  std::atomic<std::size_t> awake_{0};
  std::atomic<std::size_t> routed_writes_{0}, routed_reads_{0};  // These wait in the router.
  mutable std::mutex reports_mutex_;  // It guards the next two fields, which only the queue changes.
  std::string last_refusal_;
  std::vector<leadership> leaderships_;  // The index is the partition.
  recovered_host recovered_;
  cluster_metadata recovered_metadata_;
  std::shared_ptr<native_file_system> files_;  // It stores the log, the snapshots and the metadata.
  disk* opened_disk_ = nullptr;                // The disk queue owns it, and the snapshot thread uses it too.
  std::optional<asio::steady_timer> round_timer_;  // See pump_within().
  std::optional<host> host_;
  std::optional<router> router_;
  std::optional<held_writes> held_;
  std::optional<tick_count> hand_over_until_;  // It is set when the host begins to transfer its leaderships.
  tick_count control_worked_at_ = 0;
  tick_count config_period_ = 0;
  std::optional<config_progress> config_shown_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_config.ipp"
#include "confman/detail/node/host/impl/host_node.ipp"
#endif
