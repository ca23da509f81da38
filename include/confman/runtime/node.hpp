// The Asio adapter of one group: gives it a queue, time, a mailbox, a disk thread and a transport.
#pragma once

#include <algorithm>
#include <asio/any_io_executor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/map/map_state.hpp"
#include "confman/platform/timer_step.hpp"
#include "confman/runtime/any_node.hpp"
#include "confman/runtime/background_thread.hpp"
#include "confman/runtime/boot_clock.hpp"
#include "confman/runtime/caught.hpp"
#include "confman/runtime/child_executor.hpp"
#include "confman/runtime/disk_queue.hpp"
#include "confman/runtime/disk_upkeep.hpp"
#include "confman/runtime/host_post.hpp"
#include "confman/runtime/latch.hpp"
#include "confman/runtime/node_mail.hpp"
#include "confman/runtime/node_monitor.hpp"
#include "confman/runtime/node_opening.hpp"
#include "confman/runtime/node_options.hpp"
#include "confman/runtime/node_reports.hpp"
#include "confman/runtime/node_storage.hpp"
#include "confman/runtime/optional_transport.hpp"
#include "confman/runtime/owned_context.hpp"
#include "confman/runtime/peer_book.hpp"
#include "confman/runtime/readiness.hpp"
#include "confman/runtime/stand_in.hpp"
#include "confman/runtime/tick_clock.hpp"

namespace confman {

// Thread safety: the public functions may be called from any thread; everything else happens on the queue, a
// thread of the node's own, except that the start reads the state on the disk's thread. Only the host's
// callbacks run on the host's executor: whatever that does, this member stays alive.
// Lifetime: shared; the queue's thread keeps it alive until close(), so what is posted to the queue refers to
// it plainly. The host's context must outlive it.
template <class Transport, class Storage>
class node final : public any_node, private node_storage<node<Transport, Storage>, Storage> {
  using disk_part = node_storage<node, Storage>;

 public:
  using worker = typename disk_part::worker;
  using transport_factory = std::function<std::unique_ptr<Transport>(asio::any_io_executor)>;

  node(asio::any_io_executor host, node_options options, transport_factory make_transport,
       storage_traits<Storage> storage = {})
      : any_node(options.history, options.watch),
        host_(std::move(host)),
        options_(std::move(options)),
        reports_(options_.group.raft.self, host_, options_.on_event, options_.on_log),
        monitor_(options_.group, options_.tick, options_.mailbox_capacity,
                 [this](event what) { reports_.log(std::move(what)); }),
        make_transport_(std::move(make_transport)),
        mail_(*this, options_.mailbox_capacity),
        found_(std::move(storage)) {
    machine_->watches().notify_many_by(
        [this](std::function<void()> tell) { return telling_.run(std::move(tell)); });
  }

  ~node() override {
    mail_.discard();
    if (run_) run_->abandon();
  }

  [[nodiscard]] asio::any_io_executor executor() const noexcept override {
    if (options_.own_callbacks && forked()) return detail::executor_of_child();
    return host_;
  }
  [[nodiscard]] bool on_queue() const noexcept override { return queue_.running_in_this_thread(); }
  [[nodiscard]] bool forked() const noexcept override { return queue_.forked(); }

  using any_node::run;
  void run(read_operation& finished, std::shared_ptr<void> owner,
           std::shared_ptr<read_operation> started) override {
    state expected = state::idle;
    if (!state_.compare_exchange_strong(expected, state::opening)) {
      const std::error_code refused = forked() ? errc::process_forked : errc::stopped;
      if (started) started->complete(refused);
      return finished.complete(refused);
    }
    // The queue may clear started_ as soon as prepared_ is set.
    const bool blocks = started != nullptr;
    run_ = &finished;
    run_owner_ = std::move(owner);
    started_ = std::move(started);
    post([this] { open(); });
    prepared_ = true;
    const bool waits = !blocks && !options_.own_callbacks && !wanted_;
    if (waits && detail::post_to_host(host_, [weak = weak_from_this()] {
          if (const auto self = weak.lock()) self->begin();
        }))
      return;
    begin();
  }
  void begin() override {
    if (state_ == state::idle) return;
    wanted_ = true;  // run() may be under way on another thread
    if (prepared_) begin_once(state::opening);
  }

  void stop() override {
    if (state_ == state::idle || forked()) return;
    asked_to_stop_ = true;
    post([this] { leave(); });
  }

  void close() override {
    reports_.begin_closing(options_.own_callbacks);
    if (state idle = state::idle; state_.compare_exchange_strong(idle, state::stopped)) {
      map().watches().close();
      ready_.end(errc::stopped);
    } else {
      begin_once(state::stopping);  // what has never begun opens nothing any more
      post([this] {
        closing_ = true;
        if (state_ == state::stopped) return queue_.stop();
        state_ == state::leaving ? go_on_leaving() : leave();
      });
      queue_.join();
      mail_.close();
    }
    reports_.end_closing();
  }
  [[nodiscard]] bool closing() const noexcept override { return closing_; }

  [[nodiscard]] std::error_code send(mail& letter) override {
    const state s = state_.load(std::memory_order_acquire);
    if (s == state::idle || s == state::stopped) return errc::stopped;
    if (forked()) return errc::process_forked;
    if (asked_to_stop_) return errc::stopped;
    return mail_.send(letter);
  }
  void send_always(mail& letter) override {
    if (forked()) return letter.discard();
    mail_.send_always(letter);
  }

  [[nodiscard]] bool ready() const noexcept override { return ready_.ready(); }
  void when_ready(read_operation& who) override {
    if (state_ == state::idle) return who.complete(errc::stopped);
    when_run_and_ready(who);
  }
  void when_run_and_ready(read_operation& who) override {
    if (forked()) return who.complete(errc::process_forked);
    ready_.wait(who);
  }
  void stop_waiting(std::uint64_t operation, std::error_code why) override {
    if (!forked()) ready_.cancel(operation, why);
  }

  [[nodiscard]] node_status status() const override {
    if (!forked()) return reports_.status();
    node_status nothing;
    nothing.id = options_.group.raft.self;
    return nothing;
  }
  [[nodiscard]] failure last_failure() const override {
    return forked() ? failure(errc::process_forked) : reports_.last_failure();
  }
  [[nodiscard]] confman::metrics metrics() const override {
    if (forked()) return {};
    confman::metrics m = monitor_.read();
    requests_.read_into(m);
    reports_.add_to(m);
    disk_.read_into(m);
    m.queues[static_cast<std::size_t>(queue_kind::mailbox)].used =
        std::min(mail_.size(), options_.mailbox_capacity);
    return m;
  }
  void report(event what) override {
    if (!forked()) reports_.log(std::move(what));
  }

 private:
  enum class state { idle, opening, running, leaving, stopping, stopped };
  using traits = storage_traits<Storage>;
  using source = detail::event_source;
  friend disk_part;
  friend node_mail<node>;
  static constexpr bool tidies_up = traits::blocks && requires(Storage & s) { s.maintain(); };

  void copy(version at, std::string path, std::function<void(result<version>)> done) override {
    if (!in_background([at, path = std::move(path)](worker& w) { return w.copy(at, path); },
                       [done](node&, result<version> copied) { done(std::move(copied)); }))
      done(failure(errc::stopped, "the map is shutting down: the backup was not written"));
  }

  // Runs `work` on the queue.
  template <class Work>
  void post(Work work) {
    asio::post(queue_.get_executor(), std::move(work));
  }

  void begin_once(state with) {
    std::call_once(begun_, [&] {
      state_ = with;
      try {
        queue_.start([self = std::static_pointer_cast<node>(shared_from_this())](asio::io_context& queue) {
          self->turns_.serve([&] { self->live(queue); });
        });
      } catch (const std::exception&) {
        broke_down();  // on this thread: there is no other
      }
    });
  }

  // The queue's thread.
  void live(asio::io_context& queue) {
    for (;;) {
      try {
        queue.run();
        return;
      } catch (const std::exception&) {
        broke_down();
      }
    }
  }
  // An exception was caught in the middle of something: from here on the node can only close. If that throws,
  // too, it ends the process.
  void broke_down() {
    if (std::exchange(broken_, true)) throw;
    pumping_ = false;
    if (state_ == state::stopping || state_ == state::stopped) return finish_stop();
    begin_stop(what_was_thrown(options_.group.raft.self));
  }

  // --- starting ---

  void open() {
    if (state_ != state::opening) return finish_stop();
    if (options_.invalid) return begin_stop(options_.invalid);
    timer_.emplace(queue_.get_executor());
    transport_ = make_transport_(queue_.get_executor());
    if (const failure error = detail::listen(*transport_)) return begin_stop(error);
    disk_.open(
        queue_.get_executor(), [this] { return found_.open(options_, *transport_, *machine_, cancelled_); },
        [this](const failure& error) { opened(error); });
  }

  void opened(const failure& error) {
    if (state_ == state::stopped) return;
    if (state_ != state::opening) return finish_stop();
    if (error) return begin_stop(error);
    group_options g = options_.group;
    cluster_ = g.raft.cluster.value();
    g.raft.incarnation = found_.log.incarnation;
    g.raft.boot = found_.log.boot;
    g.live.relied_on_until = &detail::relied_on_until(found_.log.incarnation);
    g.raft.seed = g.raft.self.value() ^ found_.log.incarnation.value() ^ (found_.log.boot << 20);
    // The transport has links to these; the links to those that are no members any more are given up.
    peers_.begin_with(options_.members.ids());
    group_.emplace(g, options_.members, std::move(found_.log), static_cast<group_owner&>(*this), *machine_,
                   found_.newest, found_.since);
    found_.log = {};
    transport_handlers handlers;
    handlers.on_message = [this](message&& m) { receive(std::move(m)); };
    handlers.on_unreachable = [this](node_id peer) {
      count_time();
      group_->unreachable(peer);
      pump();
    };
    handlers.on_batch_end = [this] { pump(); };
    handlers.on_event = [this](const failure& what) { reports_.failed(source::transport, what); };
    handlers.on_news = [this](const event& what) { reports_.log(what); };
    handlers.on_unknown_here = [this](node_id peer) { group_->unknown_to(peer); };
    handlers.on_other_cluster = [this](node_id peer) { group_->other_cluster_at(peer); };
    handlers.on_address = [this](node_id peer, const std::string& address) {
      count_time();
      group_->heard_at(peer, address);
      pump();
    };
    monitor_.set_time(std::chrono::steady_clock::now());
    monitor_.started(*group_, options_.directory, found_.snapshot_time);
    detail::start(*transport_, g.raft.cluster, g.raft.incarnation, std::move(handlers));
    state_ = state::running;
    clock_.emplace(options_.tick, std::chrono::steady_clock::now(), detail::timer_step);
    disk_.on_notice(queue_.get_executor(), [this](const failure& what, bool ends) {
      if (!ends) return reports_.failed(source::disk, what);
      group_->storage_failed(what);
      pump();
    });
    if constexpr (tidies_up) upkeep_.wrote();  // what is there from before
    update_status();                           // before anybody who waited for the start can ask
    if (const auto started = std::exchange(started_, nullptr)) started->complete({});
    mail_.drain();
  }

  // --- running ---

  void receive(message&& m) {
    count_time();
    const node_id from = m.from;
    const bool answers_heartbeat = std::holds_alternative<heartbeat_response>(m.body);
    const std::error_code refused = group_->receive(std::move(m));
    if (!refused) return monitor_.received(from, answers_heartbeat);
    if (refused != errc::two_leaders || group_->now() < next_quarrel_) return;
    next_quarrel_ = group_->now() + 10 * options_.group.raft.election_ticks;  // it comes with each message
    reports_.failed(source::group, failure(errc::two_leaders));
  }

  void pump() {
    if (!group_ || !transport_ || pumping_) return;
    count_time();
    pumping_ = true;
    if (read_operation* const read = ready_.next_read(group_->now(), bool(group_->core().leader()))) {
      read->deadline = group_->now() + 2 * options_.group.raft.election_ticks;
      group_->submit(*read);
    }
    monitor_.look_at_queues(*group_);
    const bool more = let_group_work();
    pumping_ = false;
    flush_if_possible(*transport_);
    update_status();
    if (ready_.ready()) reports_.compare(options_.members, group_->core().members());
    if (group_->failed() && takes_part()) {
      failure why = group_->failed();
      if (why.code != errc::storage_failed && why.code != errc::sync_failed)
        why.what += " (directory '" + options_.directory + "')";
      return begin_stop(why);
    }
    // One at a time, so that the queue reads its sockets between any two portions.
    if (more && !std::exchange(pump_posted_, true))
      post([this] {
        pump_posted_ = false;
        pump();
      });
    if (state_ == state::leaving) go_on_leaving();
    if (takes_part()) plan_wake_up();
  }
  // True: there is more to do.
  bool let_group_work() {
    const detail::wake_batch blocked_callers;
    mail_.follow_answers();
    bool more = group_->pump();
    if constexpr (!traits::blocks) {
      while (written_) {
        group_->persisted(*std::exchange(written_, std::nullopt), std::exchange(write_failure_, {}));
        more = group_->pump() || more;
      }
    }
    mail_.follow_answers();
    return more;
  }

  // Runs work(worker) on the background thread, then done(node, its result) on the queue. False: it doesn't,
  // this node has ended.
  template <class Work, class Done>
  bool in_background(Work work, Done done) {
    return background_.run(
        queue_.get_executor(),
        [w = found_.snapshots.get(), work = std::move(work)]() mutable { return work(*w); },
        [this, done = std::move(done)](auto outcome) mutable {  // NOLINT(*-value-param): `done` may keep it
          count_time();
          done(*this, std::move(outcome));
          pump();
        });
  }

  void persisted(write_seq seq, const failure& error) {
    count_time();
    monitor_.look_at_disk(*group_);
    group_->persisted(seq, error);
    if (state_ == state::stopping) return finish_stop();
    pump();
  }

  // --- time ---

  // Called before any other input: the group has slept while nothing was due, and must not take the silence
  // of that time for silence after the input.
  void count_time() {
    if (!takes_part() || pumping_) return;
    const auto now = std::chrono::steady_clock::now();
    monitor_.set_time(now);
    requests_.begin_turn();
    const tick_count passed = clock_->passed(now);
    if (passed == 0) return;
    group_->tick(passed);
    tidy_up(passed);
  }

  void plan_wake_up() {
    if (!clock_->plan(quiet_ticks())) return;
    timer_->expires_at(clock_->wake());
    timer_->async_wait([this](std::error_code error) {
      if (error || !takes_part()) return;
      clock_->woke();
      pump();
    });
  }
  // So many ticks may pass before anything here needs to know of them.
  [[nodiscard]] tick_count quiet_ticks() const {
    if (state_ == state::leaving || collecting_) return 1;
    return std::min(group_->quiet_ticks(), upkeep_.quiet_ticks());
  }

  void tidy_up(tick_count passed) {
    collecting_ = machine_->collect(collect_per_tick) != 0;
    if (discarded_memory discarded = machine_->take_discarded(); !discarded.empty())
      freeing_.destroy(std::move(discarded));
    maintain_if_idle(passed);
    for (tick_count i = 0; i < passed; ++i)
      peers_.tick([this](node_id gone) {
        if (!group_->core().members().contains(gone)) detail::remove_peer(*transport_, gone);
      });
  }

  // See log::maintain().
  void maintain_if_idle(tick_count passed) {
    if constexpr (tidies_up) {
      if (!upkeep_.due(passed, group_->write_in_flight()) || state_ != state::running) return;
      upkeep_.begin();
      disk_.maintain(queue_.get_executor(), [this](result<bool> more) {
        upkeep_.end(more && *more);
        if (!more) group_->storage_failed(more.error());
        pump();
      });
    }
  }

  // --- stopping ---

  [[nodiscard]] bool takes_part() const noexcept {
    return state_ == state::running || state_ == state::leaving;
  }

  void leave() {
    if (state_ != state::running) return begin_stop({});
    mail_.take();  // writes from before the stop may have been held for a batch
    state_ = state::leaving;
    leaves_by_ = group_->now() + options_.group.raft.election_ticks;
    group_->end_live_sessions();
    pump();
    go_on_leaving();
  }
  // Called until there is nothing to wait for; each step has a bound of its own.
  void go_on_leaving() {
    if (state_ != state::leaving) return;
    if (group_->ending_live_sessions() && group_->now() < leaves_by_) return;
    if (!std::exchange(hands_over_, true)) {
      group_->hand_over();
      pump();
    }
    if (state_ != state::leaving || group_->handing_over()) return;
    if (options_.snapshot_on_stop && !closing_ && !final_snapshot_.asked && group_->core().applied()) {
      final_snapshot_.asked = true;
      final_snapshot_.deadline = no_deadline;
      group_->submit(final_snapshot_);
      pump();
    }
    if (final_snapshot_.asked && !final_snapshot_.ended && !closing_) return;
    begin_stop({});
  }

  void begin_stop(const failure& why) {
    const state before = state_;
    if (before == state::stopping || before == state::stopped) return;
    state_ = state::stopping;
    cancelled_.store(true, std::memory_order_relaxed);
    disk_.stop_waiting();
    if (why) reports_.ended(why);
    if (timer_) timer_->cancel();
    if (group_) group_->stop();
    // Else the storage is still being opened.
    if (before != state::opening || why) finish_stop();
  }

  void finish_stop() {
    if (group_ && group_->write_in_flight() && !broken_) return;  // persisted() comes back here
    if (transport_) transport_->stop();
    disk_.close(group_ && !group_->failed() && !broken_ ? group_->core().commit_note() : write_batch{});
    for (background_thread* t : {&background_, &freeing_, &telling_}) t->close();
    finish();
  }

  void finish() {
    state_ = state::stopped;
    while (mail_.take() != 0) {
    }
    ready_.end(errc::stopped);
    update_status();
    map().watches().close();
    const std::error_code code = last_failure().code;
    if (!code) monitor_.stopped();
    if (const auto started = std::exchange(started_, nullptr))
      started->complete(code ? code : make_error_code(errc::stopped));
    if (read_operation* finished = std::exchange(run_, nullptr)) finished->complete(code);
    // One of the transport's handlers may be running below this call, so the transport is destroyed later.
    if (transport_) post([gone = std::move(transport_)] {});
    // close() ends the queue, behind what the disk's threads have posted before they ended. Until then the
    // queue goes on, and late letters are answered.
    if (closing_) post([this] { queue_.stop(); });
  }

  // --- what the group asks for, but for the disk; and its reports ---

  void send(message&& m) override {
    monitor_.sent(m);
    mail_.send_to_peer(std::move(m));
  }
  void require_format(format_number format) override { detail::require_format(*transport_, format); }
  [[nodiscard]] detail::boot_time boot_time() const override { return detail::boot_now(); }
  [[nodiscard]] std::int64_t wall_time() const override {
    return std::chrono::duration_cast<std::chrono::microseconds>(
               std::chrono::system_clock::now().time_since_epoch())
        .count();
  }
  void on_time(std::chrono::microseconds correction) override { clock().correct(correction); }
  void on_stamp(std::int64_t stamp) override { clock().start_after(hybrid_time(stamp)); }
  void on_refused(node_id by) override { reports_.refused(by, options_.directory); }
  void on_event(const failure& what) override { reports_.failed(source::group, what); }
  // The caller of async_snapshot() finds it in the status.
  void on_snapshot(const snapshot_meta&) override { update_status(); }
  void on_contact(node_id peer, const std::string& address) override { add_peer(peer, address); }
  void on_members(const configuration& members) override {
    peers_.follow(members, [this](node_id id, const std::string& address) { add_peer(id, address); });
    for (const node_id id : members.ids())
      if (transport_) detail::bind_peer(*transport_, id, members.find_member(id)->incarnation);
    reports_.members(members);
    monitor_.members(members);
  }
  void add_peer(node_id peer, const std::string& address) {
    if (peer == options_.group.raft.self || !transport_) return;
    if (const failure bad = detail::add_peer(*transport_, peer, address))
      reports_.failed(source::transport, bad);
  }
  void update_status() {
    if (!group_) return;
    monitor_.end_turn(*group_, *machine_, state_ == state::running, *this);
    reports_.show(group_->core(), state_ == state::running);
  }

  // Of snapshots: how long one takes depends on the state and the disk, and the disk's errors end it.
  static constexpr tick_count no_deadline = ~tick_count{0};
  static constexpr std::size_t collect_per_tick = 4096;

  struct last_snapshot final : cluster_operation {
    void complete(const failure&, version) override { ended = true; }
    void abandon() noexcept override { ended = true; }
    bool asked = false;
    bool ended = false;
  };

  asio::any_io_executor host_;
  node_options options_;
  node_reports reports_;
  detail::node_monitor monitor_;
  detail::owned_context queue_{"confman queue", {}, 2};  // before what uses its executor
  detail::stand_in turns_{options_.tick};
  transport_factory make_transport_;
  node_mail<node> mail_;
  std::atomic<state> state_{state::idle};
  std::atomic<bool> prepared_{false};  // by run()
  std::atomic<bool> wanted_{false};    // by begin()
  std::atomic<bool> asked_to_stop_{false};
  std::once_flag begun_;
  read_operation* run_ = nullptr;
  std::shared_ptr<void> run_owner_;
  std::shared_ptr<read_operation> started_;
  node_opening<Storage> found_;         // its worker is used on the background thread from the start on
  std::atomic<bool> cancelled_{false};  // ends the work on snapshots
  std::optional<asio::steady_timer> timer_;
  std::optional<tick_clock> clock_;
  peer_book peers_;
  readiness ready_;               // before the group, which may abandon its read
  last_snapshot final_snapshot_;  // the same
  std::unique_ptr<Transport> transport_;
  std::optional<group> group_;
  tick_count next_quarrel_ = 0;  // to be told
  tick_count leaves_by_ = 0;     // live sessions or not
  bool hands_over_ = false;
  bool pumping_ = false;
  bool pump_posted_ = false;
  std::atomic<bool> closing_{false};  // the owner's destructor waits
  bool broken_ = false;               // by an exception
  bool collecting_ = false;           // replaced states are being freed
  disk_upkeep upkeep_;
  std::optional<write_seq> written_;  // storage that doesn't block: done, to be acknowledged after the pump
  failure write_failure_;
  background_thread background_{"confman snaps"};
  background_thread freeing_{"confman memory"};   // never waits for a snapshot
  background_thread telling_{"confman watches"};  // many watches at once of a change
  disk_queue<Storage> disk_;                      // last: the threads end before anything else goes
};

}  // namespace confman
