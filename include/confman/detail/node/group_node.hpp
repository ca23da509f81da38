// A member and a partition host both offer one Raft group's map through any_node. This is their common part.
#pragma once

#include <algorithm>
#include <asio/any_io_executor.hpp>
#include <asio/error.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/monitor/node_monitor.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/detail/node/large_write.hpp"
#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/node/own_writes.hpp"
#include "confman/detail/node/raft_runtime.hpp"

namespace confman::detail {

// This class passes users' requests to the group, and publishes the group's status, metadata and leases.
//
// `Base` is any_node or derives from it. `Node` is the final class, which is called without virtual dispatch:
//   runtime_              is its raft_runtime.
//   raft()                returns the optional `group` or `host`, whose ticks measure the deadlines.
//   group_for_work()      returns the group, ready for an operation.
//   submit_write(write)   gives a user's write to the group.
//   check_operation(op)   returns why a cluster operation is refused, if it is.
//   log_group_event(e)    receives the events of the group's monitor.
//
// Thread safety: any thread may call the public functions. The others run on the Raft thread.
template <class Node, class Base = any_node>
class group_node : public Base, protected request_receiver, private upload_port {
 public:
  [[nodiscard]] std::error_code send(node_request& request) final {
    if (const std::error_code refused = this->refusal()) return refused;
    request.measure_by(&this->requests_);
    if (node().runtime_.enqueue(request)) return {};
    request.measure_by(nullptr);
    monitor_.mailbox_was_full();
    return errc::busy;
  }
  void send_always(node_request& request) final {
    this->forked() ? request.discard() : node().runtime_.batching_queue().send_always(request);
  }

  [[nodiscard]] node_status status() const final {
    if (this->forked()) {
      node_status only_id;
      only_id.id = self();
      return only_id;
    }
    const std::lock_guard lock(status_mutex_);
    return status_;
  }
  [[nodiscard]] confman::metrics metrics() const override {
    if (this->forked()) return {};
    confman::metrics m = monitor_.read();
    this->requests_.read_into(m);
    this->count_events(m);
    node().runtime_.read_disk_into(m);
    m.queues[static_cast<std::size_t>(queue_kind::mailbox)].used =
        std::min(node().runtime_.batching_queue().size(), options_.mailbox_capacity);
    return m;
  }

  [[nodiscard]] timeline_id timeline() const noexcept final { return this->machine_->timeline(); }
  [[nodiscard]] std::string replaces() const final {
    if (this->forked()) return {};
    const std::lock_guard lock(status_mutex_);
    return metadata_.replaces;
  }
  [[nodiscard]] std::vector<former_member> former_members() const final {
    const std::lock_guard lock(status_mutex_);
    return metadata_.former;
  }
  [[nodiscard]] bool offers_leases() const noexcept final { return offers_leases_; }
  [[nodiscard]] lease_view leases() const final {
    if (this->forked()) return {};
    const std::lock_guard lock(status_mutex_);
    return leases_;
  }
  [[nodiscard]] bool hosts_write() const noexcept final { return hosts_write_; }
  [[nodiscard]] control_bridge* bridge() noexcept final { return &bridge_; }
  [[nodiscard]] upload_queue* uploads() noexcept final { return &uploads_; }

 protected:
  // A snapshot has no deadline, because its duration depends on the state's size and on the disk.
  static constexpr tick_count no_deadline = ~tick_count{0};

  group_node(asio::any_io_executor callbacks, node_options options, int threads,
             hybrid_clock::machine_clock base_clock = {})
      : Base(detail::raft_node_setup(std::move(callbacks), options, threads), options.history, options.watch,
             std::move(base_clock)),
        options_(std::move(options)),
        monitor_(options_.group, options_.tick, options_.mailbox_capacity,
                 [this](event what) { node().log_group_event(std::move(what)); }) {
    status_.id = self();
  }

  [[nodiscard]] node_id self() const noexcept { return options_.group.raft.self; }
  [[nodiscard]] failure explain_exception() const final { return what_was_thrown(self()); }

  // Completes the options of the group with what the data directory has.
  void identify(group_options& g, incarnation_id incarnation, std::uint64_t boot, cluster_metadata stored) {
    this->cluster_ = g.raft.cluster.value();
    detail::set_identity(g.raft, incarnation, boot);
    g.live.relied_on_until = &detail::relied_on_until(incarnation);
    g.first_candidate = early_candidate::by_priority;
    incarnation_ = incarnation;
    (void)publish_metadata(stored, false);
    g.metadata = std::move(stored);
  }

  // --- requests

  std::size_t deliver_requests() {
    return node().runtime_.batching_queue().take([this](node_request& request) { request.deliver(*this); });
  }
  // The destructor of `Node` calls this.
  void discard_requests() noexcept {
    node().runtime_.batching_queue().discard([](node_request& request) { request.discard(); });
  }
  void accept(write_operation& operation) final {
    if (!this->running()) return operation.complete(errc::stopped, {});
    operation.deadline = request_deadline();
    submit_entry(operation);
  }
  void accept(read_operation& operation) final {
    if (!this->running()) return operation.complete(errc::stopped);
    operation.deadline = request_deadline();
    node().group_for_work().submit(operation);
  }
  void accept(cluster_operation& operation) final {
    if (!this->running()) return operation.complete(failure(errc::stopped), {});
    if (const failure refused = node().check_operation(operation)) return operation.complete(refused, {});
    const bool is_snapshot = operation.what == cluster_operation::action::snapshot;
    operation.deadline = is_snapshot ? no_deadline : request_deadline();
    node().group_for_work().submit(operation);
  }
  void accept_lease_call(lease_call&& call, lease_handler&& done) final {
    if (!this->running()) return done({failure(errc::stopped)});
    node().group_for_work().submit(std::move(call), request_deadline(), std::move(done));
  }
  void cancel_upload(std::uint64_t id) final {
    own_writes_.end(id, asio::error::operation_aborted);
    uploads_.cancel(id, asio::error::operation_aborted);
  }
  [[nodiscard]] tick_count deadline_after(std::chrono::milliseconds time) {
    return node().raft()->now() + static_cast<tick_count>(time / options_.tick) + 1;
  }
  [[nodiscard]] tick_count request_deadline() { return deadline_after(options_.request_timeout); }

  // --- steps of the runtime's owner

  void set_time(std::chrono::steady_clock::time_point now) noexcept {
    monitor_.set_time(now);
    this->requests_.begin_turn();
  }
  // Submits the read that makes the node ready, if one is due.
  void ask_for_readiness(bool may_ask) {
    const tick_count now = node().raft()->now();
    read_operation* const read = this->ready_.next_read(now, may_ask);
    if (!read) return;
    read->deadline = now + 2 * options_.group.raft.election_ticks;
    bridge_.before_first_read();
    node().group_for_work().submit(*read);
  }
  void work_for_control() {
    bridge_.work(node().group_for_work(), *this->machine_, this->ready_.ready(), options_.request_timeout);
  }
  void work_for_own_writes() {
    if (own_writes_.empty()) return;
    if (!this->running()) return own_writes_.end({}, errc::stopped);
    own_writes_.work(node().raft()->now(), !bridge_.holds_writes());
  }
  void publish_to_control(const group& g) {
    if (const failure old = bridge_.publish(g, *this->machine_, this->ready_.ready());
        old && !options_.keeps_format)
      this->report_failure(event_source::application, old);
  }
  // Tells the other processes that this one stops, and ends its leases.
  void begin_goodbye() {
    group& g = node().group_for_work();
    bridge_.begin_goodbye(g, *this->machine_);
    if (g.end_live_sessions()) this->report_failure(event_source::application, stopped_with_lock_in_use());
  }
  [[nodiscard]] bool says_goodbye(const group& g) {
    return bridge_.says_goodbye(node().raft()->now()) ||
           (g.ending_live_sessions() && !node().runtime_.leaving_timed_out());
  }

  // --- what other threads can read

  void publish_status(const group& g, bool hosts_write) {
    monitor_.end_turn(g, *this->machine_, this->running(), g.owner());
    hosts_write_.store(hosts_write, std::memory_order_relaxed);
    const raft_core& core = g.core();
    const member* const listed = core.members().find_member(self());
    const bool accepted = listed && listed->incarnation == core.options().incarnation;
    // Until the configuration has this node and its leader, a peer that it lacks may be needed to catch up.
    if (accepted && core.members().contains(core.leader())) node().runtime_.release_contacts();
    const std::lock_guard lock(status_mutex_);
    status_.role = core.role();
    status_.leader = core.leader();
    status_.term = core.term();
    status_.last = core.log().last_index();
    status_.stable = core.stable();
    status_.commit = core.commit();
    status_.applied = core.applied();
    status_.running = this->running();
    status_.first = core.log().first_index();
    status_.snapshot = core.snapshot() ? core.snapshot()->at.index : log_index{};
    status_.change_under_way = core.change_under_way();
    status_.refused_by = accepted ? node_id{} : core.refused_by();
  }
  void publish_problem(failure problem) {
    if (problem.what == status_.problem.what) return;
    const std::lock_guard lock(status_mutex_);
    status_.problem = std::move(problem);
  }
  void publish_members(const configuration& members) {
    node().runtime_.set_members(members);
    {
      const std::lock_guard lock(status_mutex_);
      status_.members = members;
    }
    monitor_.members(members);
  }
  void publish_leases(const lease_view& all) {
    const std::lock_guard lock(status_mutex_);
    leases_ = all;
  }
  // Returns whether the metadata must be stored.
  [[nodiscard]] bool publish_metadata(const cluster_metadata& known, bool offers) {
    offers_leases_ = offers;
    if (known == metadata_) return is_unstored_;
    {
      const std::lock_guard lock(status_mutex_);
      metadata_ = known;
    }
    bridge_.on_metadata(known);
    return true;
  }
  // Stores the published metadata on the disk thread. An idle node thus needs no snapshot thread, and a
  // founder's metadata is durable before its first vote. Only the snapshot thread may use a custom file
  // system, so it stores the metadata in that case.
  template <class FileSystem>
  void store_metadata(FileSystem& files, bool native) {
    auto store = [this, &files, bytes = encode_metadata(metadata_, incarnation_)] {
      return caught("to store the cluster's metadata",
                    [&] { return detail::store_metadata(files, options_.directory, bytes); });
    };
    const auto done = [this](const failure& error) {
      const bool is_repeated = std::exchange(is_unstored_, static_cast<bool>(error));
      if (!error) return;
      if (error.code != errc::sync_failed) {
        if (!is_repeated) this->report_failure(event_source::disk, error);
        if (this->running()) node().group_for_work().metadata_not_stored();
        return;
      }
      node().runtime_.count_time();
      node().raft()->storage_failed(error);
      node().runtime_.pump();
    };
    if (native)
      node().runtime_.disk().run_latest(this->queue(), std::move(store), done);
    else
      (void)node().runtime_.snapshot_thread().run(this->queue(), std::move(store), done);
  }

  node_options options_;  // The disk thread may set the cluster id while the node opens.
  node_monitor monitor_;
  control_bridge bridge_{options_.reports_process, options_.tick};  // It outlives the group's operations.

 private:
  [[nodiscard]] Node& node() noexcept { return static_cast<Node&>(*this); }
  [[nodiscard]] const Node& node() const noexcept { return static_cast<const Node&>(*this); }

  [[nodiscard]] bool accepts_entries() const final { return this->running(); }
  void submit_entry(write_operation& entry) final {
    if (!options_.validates_own_writes) return node().submit_write(entry);
    if (const std::uint64_t now = this->machine_->revision(); std::exchange(hashed_at_, now) != now)
      catalogs_hash_ = system_hash(this->machine_->read(), key_tag::catalog);
    own_writes_.add(entry, bridge_.holds_writes() ? std::nullopt : std::optional(catalogs_hash_));
  }
  void ask_for_verdict(own_writes::question asked) {
    bridge_.validate(std::move(asked), [this](own_writes::verdict got) {
      send_always(*new posted_task([this, whole = std::move(got)] {
        this->running() ? own_writes_.on_verdict(whole) : own_writes_.end({}, errc::stopped);
      }));
    });
  }
  [[nodiscard]] tick_count group_ticks() final { return node().raft()->now(); }
  [[nodiscard]] std::chrono::microseconds steady_time() const final {
    return std::chrono::duration_cast<std::chrono::microseconds>(
        std::chrono::steady_clock::now().time_since_epoch());
  }

  upload_queue uploads_{*this, options_.group,
                        static_cast<tick_count>(options_.request_timeout / options_.tick) + 1};
  own_writes own_writes_{{[this](write_operation& write) { node().submit_write(write); },
                          [this](own_writes::question asked) { ask_for_verdict(std::move(asked)); }},
                         options_.group.max_waiting};
  std::uint64_t hashed_at_ = 0, catalogs_hash_ = 0;  // The map had this hash of catalogs at this revision.
  incarnation_id incarnation_;
  bool is_unstored_ = false;  // The last attempt to store the metadata has failed.
  std::atomic<bool> offers_leases_{false};
  std::atomic<bool> hosts_write_{false};
  mutable std::mutex status_mutex_;  // It guards the fields below, which only the Raft thread changes.
  node_status status_;
  cluster_metadata metadata_;
  lease_view leases_;
};

}  // namespace confman::detail
