// A replica does what member_node does: it runs the real group, log and snapshots, here on a simulated disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/group/consistency.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/detail/disk/snapshot_worker.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/detail/node/large_write.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/node/readiness.hpp"
#include "confman/detail/node/tick_clock.hpp"
#include "confman/sim/disk.hpp"
#include "confman/storage/log.hpp"
#include "fleet/world.hpp"

namespace fleet_sim {

class replica;

struct backup {
  snapshot_meta meta;
  std::vector<std::string> blocks{};
  bool keep_revisions = false;
};
[[nodiscard]] std::shared_ptr<const backup> make_backup(const history& of);

class member_site final : public site {
 public:
  member_site(world& in, machine& on, history& part_of, std::uint64_t id);

  // Creates the data directory as confman::restore() does.
  void restore(const backup& from);
  [[nodiscard]] node_options translated() const;

  history& of;
  options settings;
  sim::effect_fuse fuse;
  sim::disk disk;
  replica* raft = nullptr;  // It is set while the member runs.
  // A node's process learns here that its member has failed. Any other member must not fail.
  std::function<void(const failure&)> on_failed;
  std::uint64_t old_images = 0;  // This count stands for the random number of a start.

 private:
  [[nodiscard]] std::unique_ptr<process> launch() override;
  void lose_unsynced_data(bool power_loss) override;

  incarnation_id incarnation_;  // A new directory gets it.
};

// Any thread of the process may call the public functions. The handlers run on `thread`, and must post.
class replica final : private group_owner, private request_receiver, private upload_port {
 public:
  // Throws failure_exception if the directory cannot be opened.
  explicit replica(member_site& at);
  ~replica() { home_.raft = nullptr; }

  [[nodiscard]] const group& raft() const noexcept { return *group_; }
  [[nodiscard]] const raft_core& core() const noexcept { return group_->core(); }
  [[nodiscard]] map_state& map() noexcept { return map_; }
  [[nodiscard]] bool ready() const noexcept { return ready_.ready(); }
  [[nodiscard]] bool running() const noexcept { return !leaves_by_ && !thread.ended(); }
  [[nodiscard]] const lease_view& leases() const noexcept { return leases_; }
  [[nodiscard]] control_bridge& bridge() noexcept { return bridge_; }
  [[nodiscard]] std::int64_t wall_time() const override;
  [[nodiscard]] node_status status() const;

  // With `lease`, the write opens that lease and needs no command.
  void propose(result<prepared_write> what, write_job::handler done, std::shared_ptr<lease_state> lease = {});
  void read(consistency freshness, std::function<void(std::error_code)> done);
  template <class Operation>
  void submit(Operation& operation) {
    input(0, [this, &operation] { accept(operation); });
  }
  // Ends the group as if it had found this failure itself.
  void fail(const failure& why) {
    input(0, [this, why] { group_->storage_failed(why); });
  }
  void call(lease_call what, lease_handler done);
  void send_control(node_id peer, const std::string& bytes);
  void operate(cluster_operation::action what, std::vector<member_change> changes = {});
  // Runs `work` and then the group, on the Raft thread.
  void input(micros delay, std::function<void()> work);
  // Ends the member's leases, hands its leadership over, and stops the group, as config_map::stop() does.
  void leave(std::function<void()> done);
  void stop();

  loop& thread;

 private:
  using worker = snapshot_worker<sim::disk>;

  void recover();
  void pump();
  [[nodiscard]] member_site* route(node_id to);
  void continue_leaving();
  template <class Operation>
  [[nodiscard]] bool admit(Operation& operation);
  [[nodiscard]] tick_count deadline() const;
  void on_disk(std::function<void()> job);
  void require(const failure& error, std::string_view step);

  // --- request_receiver
  void accept(write_operation& operation) override;
  void accept(read_operation& operation) override;
  void accept(cluster_operation& operation) override;
  void accept_cancel(std::uint64_t) override {}

  // --- upload_port
  void send_always(node_request& request) override;
  [[nodiscard]] bool accepts_entries() const override { return running(); }
  void submit_entry(write_operation& entry) override { group_->submit(entry); }
  [[nodiscard]] tick_count group_ticks() override { return group_->now(); }
  [[nodiscard]] std::chrono::microseconds steady_time() const override {
    return std::chrono::microseconds(w_.net.now());
  }

  // --- group_owner
  void send(message&& m) override;
  void on_contact(node_id peer, const std::string& address) override { contacts_[peer] = address; }
  void write(write_batch&& batch) override;
  void fetch(const entry_fetch& what) override;
  void take_snapshot(map_capture&& state, const snapshot_meta& meta) override;
  void read_snapshot(const piece_read& what) override;
  void receive_snapshot(piece_write&& piece) override;
  void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) override;
  void destroy(loaded_map&&) override {}
  [[nodiscard]] detail::boot_time boot_time() const override { return thread.boot_now(); }
  void on_role(role now, term_t term, node_id leader) override;
  void on_applied(const entry& e, const apply_result&) override { w_.judge.applied(home_.of, e); }
  void on_failed(const failure& why) override { w_.nodes ? home_.on_failed(why) : require(why, "the group"); }
  void on_refused(node_id) override {
    if (!w_.nodes) require({errc::wrong_incarnation, "a peer refused it"}, "the group");
  }
  void on_installed(const snapshot_meta&) override { w_.judge.count("installed snapshots"); }
  void on_metadata(const cluster_metadata& known, bool) override;
  void on_control(node_id from, const shared_bytes& bytes) override { bridge_.on_peer(from, bytes); }
  void on_leases(const lease_view& all) override { leases_ = all; }
  void on_event(const failure& what) override { w_.net.trace(home_.host, "group: {}", what.what); }

  member_site& home_;
  world& w_;
  const format_number reads_;
  const node_options options_;
  const std::atomic<bool> never_cancelled_{false};
  std::optional<confman::log<sim::disk>> log_;
  std::unique_ptr<worker> snapshots_;
  map_state map_;
  readiness ready_;
  control_bridge bridge_{options_.reports_process, options_.tick};
  upload_queue uploads_{*this, options_.group,
                        static_cast<tick_count>(options_.request_timeout / options_.tick) + 1};
  incarnation_id incarnation_;
  cluster_metadata stored_;
  bool is_unstored_ = false;
  lease_view leases_;
  tick_clock clock_;
  const std::unique_ptr<loop_timer> timer_;
  std::map<node_id, micros> last_arrival_;  // A connection keeps its messages in order.
  std::map<node_id, std::string> contacts_, heard_from_;
  micros disk_free_ = 0;
  std::optional<tick_count> leaves_by_;
  bool hands_over_ = false;
  std::function<void()> left_;
  std::optional<group> group_;
};

}  // namespace fleet_sim
