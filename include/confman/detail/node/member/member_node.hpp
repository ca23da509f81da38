// A member's node connects one Raft group to its storage, its transport and its users' requests.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/defer.hpp>
#include <asio/error.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <random>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/core/request_numbers.hpp"
#include "confman/detail/disk/disk_queue.hpp"
#include "confman/detail/disk/replay_committed.hpp"
#include "confman/detail/disk/snapshot_worker.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/group_node.hpp"
#include "confman/detail/node/member/notice_pacing.hpp"
#include "confman/detail/node/member/standby_thread.hpp"
#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/node/raft_runtime.hpp"
#include "confman/detail/node/setup_warnings.hpp"
#include "confman/detail/storage/any_storage.hpp"

namespace confman::detail {

// node_base describes the threads and the lifetime. A member has a second, standby thread, which runs the
// event loop while the first one is blocked in a disk write. The traits of `Storage` have the fields of
// storage_traits<any_storage>.
template <class Transport, class Storage>
class member_node final : public group_node<member_node<Transport, Storage>>, private group_owner {
 public:
  using transport_factory = std::function<std::unique_ptr<Transport>(asio::any_io_executor)>;

  member_node(asio::any_io_executor callbacks, node_options options, transport_factory make_transport,
              storage_traits<Storage> storage)
      : base(std::move(callbacks), std::move(options), 2),
        make_transport_(std::move(make_transport)),
        storage_(std::move(storage)) {
    machine_->watches().notify_many_by(
        [this](std::function<void()> notify) { return watch_thread_.run(std::move(notify)); });
  }
  ~member_node() override { base::discard_requests(); }

 private:
  using base = group_node<member_node>;
  using traits = storage_traits<Storage>;
  using worker = snapshot_worker<typename traits::file_system>;
  using source = event_source;
  using runtime = raft_runtime<member_node, Transport, disk_queue<Storage>, node_request>;
  friend runtime;
  friend base;
  // The base class depends on the template's parameters, so its names are not found without these lines.
  using base::active, base::bridge_, base::machine_, base::monitor_, base::options_, base::post, base::queue,
      base::ready_, base::report_failure, base::running, base::self, base::send;

  static constexpr std::size_t collect_per_tick = 4096;

  // The disk thread fills this in for create_group().
  struct recovered_state {
    recovered_log log;
    std::optional<snapshot_file> snapshot;
    std::chrono::seconds snapshot_time{0};  // It counts from 1970, and is 0 if the time is unknown.
    executed_entries replayed;
    cluster_metadata metadata;
  };
  struct last_snapshot final : cluster_operation {
    void complete(const failure&, version) override { ended = true; }
    void abandon() noexcept override { ended = true; }
    bool requested = false;
    bool ended = false;
  };

  // --- starting

  void serve(asio::io_context& context) override {
    standby_.serve([&] { base::serve(context); });
  }

  void open() override {
    runtime_.open(
        make_transport_(queue()), [this] { return recover(); }, [this] { create_group(); });
  }

  // Runs on the disk thread. It determines the cluster id, opens the log, loads the newest snapshot, and
  // replays the committed entries. It needs memory only for the state and for the uncommitted entries.
  [[nodiscard]] result<std::unique_ptr<Storage>> recover() {
    const std::atomic<bool>& cancelled = runtime_.cancelled();
    recovered_log& log = recovered_.log;
    if (failure f = settle_cluster(options_, runtime_.transport(), cancelled, storage_)) return f;
    options_.log.committed_bytes =
        std::min(options_.group.raft.max_cached_bytes, options_.group.raft.max_spare_bytes);
    auto opened = storage_.open(options_.directory, options_.log, log);
    if (!opened) return opened;
    remember_cluster(options_, storage_);
    files_ = storage_.make_file_system();
    if (storage_.built_in)
      if (auto warning = warn_of_volatile_directory(options_)) base::report(*std::move(warning));
    if (storage_.blocks && !detail::has_identity_file(*files_, options_.directory))
      if (auto warning = warn_of_unnamed_custom_storage(options_)) base::report(*std::move(warning));
    recovered_.metadata = detail::load_metadata(*files_, options_.directory, log.incarnation);
    auto store = worker::open(files_, options_.directory, options_.snapshots, cancelled);
    if (!store) return store.error();
    snapshots_ = *std::move(store);
    auto loaded = snapshots_->load_newest(!log.base.index);
    if (!loaded) return loaded.error();
    if (*loaded) {
      log.snapshot = (*loaded)->meta;
      recovered_.snapshot = (*loaded)->file;
      // A custom file system has no modification times.
      if (storage_.built_in)
        recovered_.snapshot_time = detail::modified_at(snapshots_->store().newest()->path);
      machine_->adopt(std::move((*loaded)->map));
    } else if (log.base.index) {
      for (const failure& why : snapshots_->store().damaged()) return why;
    }
    if (failure f = check_recovered(log)) return f;
    const auto replayed = caught("to replay the log", [&] {
      return replay_committed(**opened, log, *machine_, cancelled, [](const entry&, const apply_result&) {});
    });
    if (!replayed)
      return failure(replayed.error().code,
                     replayed.error().what + " (directory '" + options_.directory + "')");
    recovered_.replayed = *replayed;
    return opened;
  }

  void create_group() {
    recovered_state found = std::exchange(recovered_, {});
    group_options g = options_.group;
    g.listed = options_.members.ids();
    base::identify(g, found.log.incarnation, unique_boot(found.log.boot, std::random_device{}()),
                   found.metadata);
    machine_->set_timeline(found.metadata.timeline);
    group_.emplace(g, options_.members, std::move(found.log), static_cast<group_owner&>(*this), *machine_,
                   found.snapshot, found.replayed);
    transport_handlers handlers = runtime_.default_handlers();
    handlers.on_message = [this](message&& m) {
      const node_id from = m.from;
      const bool answers_heartbeat = std::holds_alternative<heartbeat_response>(m.body);
      if (runtime_.receive(std::move(m))) monitor_.received(from, answers_heartbeat);
    };
    handlers.on_down = [this](node_id peer) {
      runtime_.count_time();
      group_->peer_down(peer);
      runtime_.pump();
    };
    handlers.on_other_cluster = [this](node_id peer) { group_->other_cluster_at(peer); };
    handlers.on_event = [this](const failure& what) {
      if (what.code == errc::wrong_node) group_->id_refused(what);
      report_failure(source::transport, what);
    };
    monitor_.set_time(std::chrono::steady_clock::now());
    monitor_.started(*group_, options_.directory, found.snapshot_time);
    runtime_.start(g.raft, std::move(handlers));
    // The transport must know of the request before its first hello, or peers would refuse it.
    group_->ask_to_join();
    // The caller of start() may ask for the status at once.
    base::publish_members(group_->core().members());
    update_status();
    if (joins_automatically() && options_.cluster.began_unnamed && !options_.cluster.joins && !g.join.claim)
      report_failure(
          source::application,
          {errc::bad_option,
           worded("this cluster was bootstrapped without a name, so a member with an empty directory cannot "
                  "find it with [[options.auto_join]] alone: also set [[options.join]] on all members")});
  }
  [[nodiscard]] bool joins_automatically() const noexcept { return options_.group.join.automatic; }

  // --- requests

  std::size_t take_requests() override {
    runtime_.count_time();
    send_commit_notices();
    if (!running()) return base::deliver_requests();
    const std::size_t before = waiting_writes();
    const std::size_t taken = base::deliver_requests();
    if (waiting_writes() > before) notices_.took(std::chrono::steady_clock::now(), waiting_writes());
    return taken;
  }
  [[nodiscard]] group& group_for_work() noexcept { return *group_; }
  void submit_write(write_operation& operation) { group_->submit(operation); }
  // No peer could connect to a new member that has no address.
  [[nodiscard]] failure check_operation(const cluster_operation& operation) const {
    for (const member_change& c : operation.changes)
      if ((c.what == member_change::action::add_voter || c.what == member_change::action::add_learner) &&
          c.who.address.empty() && !group_->core().members().contains(c.who.id))
        return check_member_address(c.who.id.value(), c.who.address);
    return {};
  }
  void accept_control(node_id peer, const shared_bytes& bytes) override {
    if (active()) group_->send_control(peer, bytes);
  }
  void accept_cancel(std::uint64_t operation) override {
    if (group_) group_->cancel(operation, asio::error::operation_aborted);
  }

  // --- the runtime's owner

  [[nodiscard]] std::optional<group>& raft() noexcept { return group_; }
  [[nodiscard]] std::optional<group>& machine() noexcept { return group_; }
  // A member that is catching up may need listed peers that its own configuration does not have yet.
  [[nodiscard]] bool is_member(node_id id) const {
    return group_->core().members().contains(id) ||
           (!ready_.ready() && (options_.members.contains(id) || options_.group.join.addresses.contains(id)));
  }
  [[nodiscard]] bool maintains_disk() const noexcept { return storage_.blocks; }
  [[nodiscard]] tick_count quiet_ticks() const { return collecting_ ? 1 : group_->quiet_ticks(); }
  [[nodiscard]] std::size_t waiting_writes() const noexcept { return group_->waiting_writes(); }
  void reclaim_memory() {
    collecting_ = machine_->collect(collect_per_tick) != 0;
    if (discarded_memory discarded = machine_->take_discarded(); !discarded.empty())
      runtime_.destroy(std::move(discarded));
  }

  bool work() {
    const bool may_ask = may_become_ready();
    base::ask_for_readiness(may_ask);
    if (running()) base::work_for_control();
    base::work_for_own_writes();
    monitor_.look_at_queues(*group_);
    runtime_.batching_queue().follow_answers();
    bool more = group_->pump();
    if (!storage_.blocks) {
      while (written_) {
        group_->persisted(*std::exchange(written_, std::nullopt), std::exchange(write_failure_, {}));
        more = group_->pump() || more;
      }
    }
    runtime_.batching_queue().follow_answers();
    return more || (!may_ask && may_become_ready());
  }
  [[nodiscard]] bool may_become_ready() const noexcept {
    return !ready_.ready() && group_->core().leader() && group_->knows_timeline() && group_->has_joined();
  }

  void publish() {
    update_status();
    const bool is_held =
        group_->awaits_listed_members() || (group_->core().leader() && !group_->has_joined());
    base::publish_problem(joins_automatically() || is_held ? group_->problem() : failure());
    base::publish_to_control(*group_);
    if (ready_.ready() && std::exchange(members_changed_, false)) compare_members();
  }
  void update_status() {
    if (group_) base::publish_status(*group_, group_->hosts_write());
  }
  void log_group_event(event what) { base::report(std::move(what)); }
  // Reports where the options differ from the cluster's configuration.
  void compare_members() {
    const configuration& members = group_->core().members();
    if (auto warning = warn_of_unlisted_voters(options_, members);
        warning && warning->what != unlisted_voters_) {
      unlisted_voters_ = warning->what;
      base::report(*std::move(warning));
    }
    if (std::exchange(members_compared_, true)) return;
    if (auto warning = warn_of_ignored_priority(options_, members)) base::report(*std::move(warning));
    report_missing_members();
  }
  // The options may name members that were removed, or that the cluster was bootstrapped without.
  void report_missing_members() {
    std::string missing;
    for (const node_id id : options_.members.ids())
      if (!is_member(id)) missing += (missing.empty() ? "node " : ", node ") + std::to_string(id.value());
    if (missing.empty()) return;
    if (joins_automatically())
      return log_group_event({severity::info,
                              event_kind::members,
                              {},
                              worded("[[options.members]] contains ") + missing +
                                  ", but the cluster's member list doesn't: a node joins when it starts with "
                                  "an empty directory"});
    report_failure(source::application,
                   {errc::not_a_member,
                    worded("[[options.members]] contains ") + missing +
                        worded(", but the cluster's member list doesn't: either start each missing node with "
                               "[[options.join]], or remove that node from [[options.members]]")});
  }

  // --- stopping

  void leave() override {
    if (runtime_.begin_leaving()) base::begin_goodbye();
    runtime_.pump();
  }
  // The member ends its leases, transfers leadership, and takes a snapshot. close() skips the snapshot.
  void continue_leaving() {
    if (base::says_goodbye(*group_)) return;
    if (!std::exchange(transfer_started_, true)) {
      group_->hand_over();
      return runtime_.pump();
    }
    if (group_->handing_over()) return;
    if (!options_.snapshot_on_stop || base::closing() || last_snapshot_.ended || !group_->core().applied())
      return base::begin_stop({});
    if (std::exchange(last_snapshot_.requested, true)) return;
    last_snapshot_.deadline = base::no_deadline;
    group_->submit(last_snapshot_);
    runtime_.pump();
  }
  void interrupt() override {
    runtime_.interrupt();
    base::work_for_own_writes();
    update_status();  // A stalled disk write may delay the rest of the stop.
  }
  bool release() override {
    return runtime_.release([this] { return group_->core().last_write(); });
  }
  void on_stopped() override {
    watch_thread_.close();
    update_status();
    machine_->watches().close();
    if (!base::last_failure()) monitor_.stopped();
  }

  // --- the group's messages

  // While more writes are expected at once, a commit notice waits for their append message, which saves the
  // follower a packet and a wake-up. Any other message sends the waiting notices first.
  void send(message&& m) override {
    monitor_.sent(m);
    if (std::holds_alternative<commit_notice>(m.body) && running() &&
        notices_.delays(std::chrono::steady_clock::now())) {
      commit_notices_.push_back(std::move(m));
      return schedule_commit_notices();
    }
    send_commit_notices();
    runtime_.send(std::move(m));
  }
  void send_commit_notices() {
    if (active())
      for (message& m : commit_notices_) runtime_.send(std::move(m));
    commit_notices_.clear();
  }
  // A pending timer is not postponed, because that would cost a system call per batch. It restarts itself.
  void schedule_commit_notices() {
    if (std::exchange(notice_timer_set_, true)) return;
    if (!notice_timer_) notice_timer_.emplace(queue());
    notice_timer_->expires_at(notices_.deadline());
    notice_timer_->async_wait([this](std::error_code error) {
      if (error) return;
      notice_timer_set_ = false;
      if (commit_notices_.empty()) return;
      if (std::chrono::steady_clock::now() < notices_.deadline()) return schedule_commit_notices();
      send_commit_notices();
      runtime_.pump();
    });
  }
  void require_format(format_number format) override { detail::require_format(runtime_.transport(), format); }

  // --- the group's log

  void write(write_batch&& batch) override {
    runtime_.note_write();
    if (storage_.blocks) {
      if (should_write_inline(batch)) return write_inline(std::move(batch));
      runtime_.disk().write(queue(), std::move(batch),
                            [this](write_seq seq, const failure& error) { persisted(seq, error); });
    } else if (auto outcome = runtime_.disk().write_now(batch)) {
      write_failure_ = *std::move(outcome);
      written_ = batch.seq;
    }
  }
  // Waiting for a fast disk costs less than two thread switches, if no other request needs the Raft thread.
  [[nodiscard]] bool should_write_inline(const write_batch& batch) const {
    const std::size_t this_write = group_->core().role() == role::leader ? 1 : 0;
    if (!runtime_.disk().quick() || group_->waiting_writes() + group_->waiting_reads() > this_write)
      return false;
    std::uint64_t bytes = 0;
    for (const entry& e : batch.entries) bytes += cost(e);
    // A larger write goes to the disk thread, so that the Raft thread can apply the previous batch meanwhile.
    return bytes < small_write_bytes;
  }
  // The write gets a handler of its own, so that no work is half done if the standby thread takes over.
  void write_inline(write_batch&& batch) {
    asio::defer(queue(), [this, batch = std::move(batch)]() mutable {
      failure error;
      if (standby_.wait_for([&]() noexcept { error = runtime_.disk().write_here(batch); }))
        return persisted(batch.seq, error);
      post_to_standby(batch.seq, error);
      standby_thread::leave();
    });
  }
  // The node cannot even stop without this result, and this thread has left the event loop, so it retries.
  void post_to_standby(write_seq seq, const failure& error) {
    for (;;) {
      try {
        return post([this, seq, error] {
          persisted(seq, error);
          standby_thread::hand_back();
        });
      } catch (const std::bad_alloc&) {
        std::this_thread::sleep_for(options_.tick);
      }
    }
  }
  void persisted(write_seq seq, const failure& error) {
    runtime_.count_time();
    monitor_.look_at_disk(*group_);
    group_->persisted(seq, error);
    runtime_.after_disk_job();
  }

  void fetch(const entry_fetch& what) override {
    auto done = [this, what](result<std::vector<entry>> entries) {
      runtime_.count_time();
      group_->fetched(what, std::move(entries));
      runtime_.pump();
    };
    if (storage_.blocks)
      runtime_.disk().read(queue(), what, std::move(done));
    else
      post([done, entries = runtime_.disk().read_now(what)]() mutable { done(std::move(entries)); });
  }

  // --- the group's snapshots

  // Runs job(worker) on the snapshot thread, then done(result) on the Raft thread. It returns false, and does
  // neither, if the node has stopped.
  template <class Job, class Done>
  bool on_snapshot_thread(Job job, Done done) {
    return runtime_.snapshot_thread().run(
        queue(), [w = snapshots_.get(), job = std::move(job)]() mutable { return job(*w); },
        [this, done = std::move(done)](auto&& outcome) mutable {
          runtime_.count_time();
          done(std::forward<decltype(outcome)>(outcome));
          runtime_.pump();
        });
  }
  void take_snapshot(map_capture&& capture, const snapshot_meta& meta) override {
    on_snapshot_thread(
        [capture = std::move(capture), meta](worker& w) mutable { return w.take(std::move(capture), meta); },
        [this](const result<snapshot_file>& outcome) { group_->snapshot_taken(outcome); });
  }
  void read_snapshot(const piece_read& what) override {
    on_snapshot_thread(
        [what](worker& w) { return w.read(what); },
        [this, what](result<shared_bytes> bytes) { group_->snapshot_read_done(what, std::move(bytes)); });
  }
  void receive_snapshot(piece_write&& piece) override {
    const node_id from = piece.from;
    on_snapshot_thread([piece = std::move(piece)](worker& w) { return w.receive(piece); },
                       [this, from](result<received_piece> outcome) {
                         group_->snapshot_received(from, std::move(outcome));
                       });
  }
  void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) override {
    on_snapshot_thread([file, good, sent = std::move(sent)](worker& w) { return w.settle(file, good, sent); },
                       [this](const failure& error) { group_->snapshot_settled(error); });
  }
  void copy(version at, std::string path, std::function<void(result<version>)> done) override {
    if (!ready_.ready() || !group_->core().leader())
      base::report(
          {severity::warning,
           event_kind::snapshot,
           {},
           "the backup may lack recent writes, because this member has no leader or has not caught up: "
           "take it on a member that is up to date, or keep your previous backup too"});
    copy_snapshot(at, path, [this, at, path, done = std::move(done)](result<version> copied) {
      if (copied.error().code != errc::snapshot_damaged || !running()) return done(std::move(copied));
      report_failure(source::group, copied.error());
      group_->rewrite_snapshot();  // The snapshot thread does this before the second copy.
      copy_snapshot(at, path, done);
    });
  }

  void copy_snapshot(version at, const std::string& path, const std::function<void(result<version>)>& done) {
    if (!on_snapshot_thread([at, path](worker& w) { return w.copy(at, path); }, done))
      done(failure(errc::stopped, "the map is shutting down: the backup was not written"));
  }
  void destroy(loaded_map&& loaded) override { runtime_.destroy(std::move(loaded)); }

  // --- the group's metadata and leases

  void on_metadata(const cluster_metadata& known, bool offers) override {
    if (!base::publish_metadata(known, offers)) return;
    machine_->set_timeline(known.timeline);
    if (storage_.blocks) base::store_metadata(*files_, storage_.built_in);
  }
  void on_leases(const lease_view& all) override { base::publish_leases(all); }

  // --- the group's clocks and reports

  [[nodiscard]] detail::boot_time boot_time() const override { return detail::boot_now(); }
  [[nodiscard]] std::int64_t wall_time() const override { return detail::microseconds_since_1970(); }
  void on_time(std::chrono::microseconds correction) override { base::clock().correct(correction); }
  void on_stamp(std::int64_t stamp) override { base::clock().start_after(hybrid_time(stamp)); }
  void on_event(const failure& what) override { report_failure(source::group, what); }
  // The caller of async_snapshot() must find the snapshot in the status.
  void on_snapshot(const snapshot_meta&) override { update_status(); }
  void on_control(node_id from, const shared_bytes& bytes) override { bridge_.on_peer(from, bytes); }
  void on_contact(node_id peer, const std::string& address) override { runtime_.add_peer(peer, address); }
  void on_members(const configuration& members) override {
    members_changed_ = true;
    base::publish_members(members);
  }
  void on_refused(node_id by) override {
    on_event({errc::wrong_incarnation,
              "node " + std::to_string(self().value()) + ", directory '" + options_.directory + "': node " +
                  std::to_string(by.value()) +
                  " rejects this member, because this member joined the cluster with a different data "
                  "directory; " +
                  (joins_automatically() ? "put back the directory that it used last (never an older copy), "
                                           "or restart it with an empty one"
                                         : "put the original directory back (never an older copy). To use "
                                           "the current directory instead, remove this "
                                           "member and add it again")});
  }

  const transport_factory make_transport_;
  const traits storage_;
  standby_thread standby_{options_.tick};
  runtime runtime_{*this, options_};
  background_thread watch_thread_{"confman watches"};  // It delivers a change that matches many watches.
  recovered_state recovered_;
  std::unique_ptr<worker> snapshots_;                    // After the start only the snapshot thread uses it.
  std::shared_ptr<typename traits::file_system> files_;  // It stores the snapshots and the metadata.
  last_snapshot last_snapshot_;  // It precedes the group, whose destructor may abandon it.
  std::optional<group> group_;
  std::vector<message> commit_notices_;
  notice_pacing notices_;
  std::optional<asio::steady_timer> notice_timer_;
  std::string unlisted_voters_;  // This warning was given last.
  bool notice_timer_set_ = false;
  bool collecting_ = false;  // The map is still freeing old versions.
  bool members_compared_ = false;
  bool members_changed_ = true;  // The configuration has changed since compare_members().
  bool transfer_started_ = false;
  // A storage that does not block writes inside group::pump(). work() reports the result afterwards.
  std::optional<write_seq> written_;
  failure write_failure_;
};

}  // namespace confman::detail
