#pragma once

#include <algorithm>
#include <utility>

#include "confman/impl/partitioned_map_node.hpp"
#include "confman/platform/timer_step.hpp"
#include "confman/runtime/cluster_claim.hpp"

namespace confman::detail {

CONFMAN_DECL host_node::host_node(asio::any_io_executor callbacks, host_node_options options)
    : callbacks_(std::move(callbacks)),
      options_(std::move(options)),
      reports_(self(), callbacks_, options_.node.on_event, options_.node.on_log),
      clock_(std::chrono::milliseconds(500),
             [] { return std::chrono::duration_cast<std::chrono::microseconds>(boot_now()); }),
      watches_(make_watches()),
      calls_(*this, options_.node.mailbox_capacity) {}

CONFMAN_DECL host_node::~host_node() {
  calls_.discard();
  if (run_) run_->abandon();
}

CONFMAN_DECL std::shared_ptr<watch_service> host_node::make_watches() {
  watch_service::hooks to;
  to.send = [this](node_id peer, shared_bytes&& bytes) {
    post([this, peer, bytes = std::move(bytes)]() mutable {
      if (takes_part()) host_->send(peer, watch_service_number, std::move(bytes));
    });
  };
  to.begun = [this] { post([this] { pump(); }); };
  to.broke = [this] { post([this, why = what_was_thrown(self())] { begin_stop(why); }); };
  to.warn = [this](const failure& what) { reports_.failed(event_source::host, what); };
  const auto patience = 3 * options_.host.group.raft.election_ticks * options_.node.tick;
  return std::make_shared<watch_service>(self(), replicas_, options_.node.watch, options_.router.seed,
                                         patience, std::move(to));
}

// --- any thread ---

CONFMAN_DECL void host_node::run(read_operation& finished, std::shared_ptr<read_operation> started) {
  state expected = state::idle;
  if (!state_.compare_exchange_strong(expected, state::opening)) {
    const std::error_code refused = forked() ? errc::process_forked : errc::stopped;
    if (started) started->complete(refused);
    return finished.complete(refused);
  }
  const bool waits = !started && !options_.node.own_callbacks;
  run_ = &finished;
  started_ = std::move(started);
  post([this] { open(); });
  prepared_ = true;
  if (waits && !wanted_ && post_to_host(callbacks_, [weak = weak_from_this()] {
        if (const auto node = weak.lock()) node->begin();
      }))
    return;
  begin();
}

CONFMAN_DECL void host_node::begin() {
  if (state_ == state::idle) return;
  wanted_ = true;  // run() may be under way on another thread
  if (prepared_) begin_once(state::opening);
}

CONFMAN_DECL void host_node::stop() {
  if (state_ == state::idle || forked()) return;
  asked_to_stop_ = true;
  post([this] { leave(); });
}

CONFMAN_DECL void host_node::close() {
  reports_.begin_closing(options_.node.own_callbacks);
  // A callback that runs during the destructor must not start a map that has never run.
  if (state idle = state::idle; state_.compare_exchange_strong(idle, state::stopped)) {
    watches_->close();
    ready_.end(errc::stopped);
  } else {
    begin_once(state::stopping);  // what has never begun opens nothing any more
    post([this] {
      closing_ = true;
      state_ == state::stopped ? queue_.stop() : leave();
    });
    queue_.join();
    closed_ = true;
    refuse_late_calls();
  }
  reports_.end_closing();
}

// A callback may post a call just as the queue ends. Its handler keeps the executor busy until the call is
// completed, and the map's destructor waits for that executor.
CONFMAN_DECL void host_node::refuse_late_calls() {
  const std::lock_guard lock(late_mutex_);
  calls_.take();
}

CONFMAN_DECL void host_node::submit(partitioned_call& call, partitioned_request&& what) {
  if (what.refused) return call.fail(std::move(what.refused));
  call.take(std::move(what));
  const route_request& r = call.request;
  if (std::optional<map_entry> found;
      r.kind == route_kind::get && r.freshness == route_freshness::stale && replicas_.get(r.key, found)) {
    route_answer answer;
    if (found) answer.entries.push_back(*std::move(found));
    return call.complete(std::move(answer));
  }
  if (forked()) return call.fail(failure(errc::process_forked));
  const state now = state_.load(std::memory_order_acquire);
  if (now == state::idle || now == state::stopped || asked_to_stop_) return call.fail(failure(errc::stopped));
  if (!calls_.send(call))
    call.fail({errc::busy, "too many requests are pending (options.max_pending_requests): retry later"});
  if (closed_) refuse_late_calls();
}

CONFMAN_DECL void host_node::when_ready(read_operation& who) {
  if (state_ == state::idle) return who.complete(errc::stopped);
  if (forked()) return who.complete(errc::process_forked);
  ready_.wait(who);
}

CONFMAN_DECL partitioned_status host_node::status() const {
  partitioned_status s;
  s.id = self();
  if (forked()) return s;
  s.running = state_ == state::running;
  s.hosts = reports_.status().members;
  s.shards = *replicas_.shards();
  s.awake = awake_.load(std::memory_order_relaxed);
  s.partitions.resize(s.shards.shards.size());
  for (partition_id p = 0; p < s.partitions.size(); ++p) {
    const std::shared_ptr<map_reader> map = replicas_.share(p);
    if (!map) continue;
    const read_guard view = map->read();
    const std::lock_guard lock(status_mutex_);
    const leadership known = p < leaderships_.size() ? leaderships_[p] : leadership();
    s.partitions[p] = {
        true, known.role, known.leader, view.revision(), view.size(), view.approximate_bytes()};
  }
  return s;
}

CONFMAN_DECL std::string host_node::last_refusal() const {
  const std::lock_guard lock(status_mutex_);
  return last_refusal_;
}

// --- starting ---

CONFMAN_DECL void host_node::begin_once(state with) {
  std::call_once(begun_, [&] {
    state_ = with;
    try {
      queue_.start([node = std::static_pointer_cast<host_node>(shared_from_this())](asio::io_context& queue) {
        for (;;) {
          try {
            queue.run();
            return;
          } catch (const std::exception&) {
            node->broke_down();
          }
        }
      });
    } catch (const std::exception&) {
      broke_down();  // on this thread: there is no other
    }
  });
}

// An exception was caught in the middle of something: from here on the node can only close. If that throws,
// too, it ends the process.
CONFMAN_DECL void host_node::broke_down() {
  if (std::exchange(broken_, true)) throw;
  pumping_ = false;
  if (state_ == state::stopping || state_ == state::stopped) return finish_stop();
  begin_stop(what_was_thrown(self()));
}

CONFMAN_DECL void host_node::open() {
  if (state_ != state::opening) return finish_stop();
  if (options_.node.invalid) return begin_stop(options_.node.invalid);
  timer_.emplace(queue_.get_executor());
  transport_ = std::make_unique<tcp_transport>(queue_.get_executor(), options_.tcp);
  if (const failure error = transport_->listen()) return begin_stop(error);
  disk_.open(
      queue_.get_executor(), [this] { return open_disk(); }, [this](const failure& error) { opened(error); });
}

// On the disk's thread.
CONFMAN_DECL result<std::unique_ptr<host_node::disk>> host_node::open_disk() {
  host_disk_options how;
  how.log = options_.node.log;
  how.snapshots = options_.node.snapshots;
  how.make_map = [history = options_.host.history](group_id) { return std::make_shared<map_state>(history); };
  const auto& files = storage_on_disk::make_file_system();
  if (failure wrong = check_host_claim(*files, options_.node)) return wrong;
  auto made = disk::open(files, options_.node.directory, how, cancelled_, found_);
  if (!made) return made;
  opened_disk_ = made->get();
  remember_cluster<storage_on_disk>(options_.node);
  return made;
}

CONFMAN_DECL void host_node::opened(const failure& error) {
  if (state_ == state::stopped) return;
  if (state_ != state::opening) return finish_stop();
  if (error) return begin_stop(error);
  host_options o = options_.host;
  o.group.raft.incarnation = found_.incarnation;
  o.group.raft.boot = found_.boot;
  o.group.raft.seed = self().value() ^ found_.incarnation.value() ^ (found_.boot << 20);
  // The transport has links to these; the links to those that are no hosts any more are given up.
  peers_.begin_with(o.founders.ids());
  host_.emplace(o, std::exchange(found_.replicas, {}), static_cast<host_owner&>(*this));
  router_.emplace(options_.router, *host_, clock_);
  router_->set_listener(&listener_);
  router_->share_floors(replicas_.floors());
  watches_->begin();
  transport_->require_format(2);
  transport_->start(o.group.raft.cluster, found_.incarnation, make_handlers());
  ticks_.emplace(options_.node.tick, std::chrono::steady_clock::now(), timer_step);
  state_ = state::running;
  disk_.on_notice(queue_.get_executor(), [this](const failure& what, bool ends) {
    if (!ends) return reports_.failed(event_source::disk, what);
    host_->storage_failed(what);
    pump();
  });
  upkeep_.wrote();  // what is there from before
  reports_.log(
      {severity::info,
       event_kind::life,
       {},
       "host " + std::to_string(self().value()) + " has started in '" + options_.node.directory + "'"});
  if (const auto started = std::exchange(started_, nullptr)) started->complete({});
  calls_.drain();
}

CONFMAN_DECL transport_handlers host_node::make_handlers() {
  transport_handlers handlers;
  handlers.on_message = [this](message&& m) { receive(std::move(m)); };
  handlers.on_unreachable = [this](node_id peer) {
    count_time();
    host_->unreachable(peer);
    pump();
  };
  handlers.on_batch_end = [this] { pump(); };
  handlers.on_event = [this](const failure& what) { report(event_source::transport, what); };
  handlers.on_news = [this](const event& what) { reports_.log(what); };
  handlers.on_unknown_here = [this](node_id peer) { host_->unknown_to(peer); };
  handlers.on_address = [this](node_id peer, const std::string& address) {
    count_time();
    host_->heard_at(peer, address);
    pump();
  };
  return handlers;
}

// --- running ---

CONFMAN_DECL void host_node::receive(message&& m) {
  count_time();
  if (host_->receive(std::move(m)) != errc::two_leaders || host_->now() < next_quarrel_) return;
  next_quarrel_ = host_->now() + 10 * options_.host.group.raft.election_ticks;  // it comes with each message
  reports_.failed(event_source::group, failure(errc::two_leaders));
}

CONFMAN_DECL void host_node::pump() {
  if (!takes_part() || pumping_) return;
  count_time();
  pumping_ = true;
  bool more = false;
  {
    const wake_batch blocked_callers;
    calls_.release();
    calls_.follow_answers();
    more = router_->pump();
    calls_.follow_answers();
  }
  pumping_ = false;
  transport_->flush();
  awake_.store(host_->figures().awake, std::memory_order_relaxed);
  const bool turns_ready = !ready_.ready() && host_->ready() && replicas_.keep_reads_local();
  if (read_operation* const caught_up = ready_.next_read(host_->now(), turns_ready)) caught_up->complete({});
  if (failure why = host_->failed()) {
    if (why.code != errc::storage_failed && why.code != errc::sync_failed)
      why.what += " (directory '" + options_.node.directory + "')";
    return begin_stop(why);
  }
  if (state_ == state::leaving && (!host_->handing_over() || host_->now() >= leaves_by_))
    return begin_stop({});
  // The node posts one pump at a time, so that the queue reads its sockets between any two portions.
  if (more && !std::exchange(pump_posted_, true))
    post([this] {
      pump_posted_ = false;
      pump();
    });
  plan_wake_up();
}

// Called before any other input: the host has slept while nothing was due, and must not take the silence of
// that time for silence after the input.
CONFMAN_DECL void host_node::count_time() {
  if (!takes_part() || pumping_) return;
  const tick_count passed = ticks_->passed(std::chrono::steady_clock::now());
  if (passed == 0) return;
  router_->tick(passed);
  tidy_up(passed);
}

CONFMAN_DECL void host_node::tidy_up(tick_count passed) {
  for (std::shared_ptr<map_reader>& map : replicas_.take_unread()) freeing_.destroy(std::move(map));
  for (tick_count i = 0; i < passed; ++i)
    peers_.tick([this](node_id gone) { transport_->remove_peer(gone); });
  if (!upkeep_.due(passed, host_->write_in_flight()) || state_ != state::running) return;
  upkeep_.begin();
  disk_.maintain(queue_.get_executor(), [this](result<bool> more) {
    upkeep_.end(more && *more);
    if (!more) host_->storage_failed(more.error());
    pump();
  });
}

CONFMAN_DECL void host_node::plan_wake_up() {
  const bool soon = state_ == state::leaving || replicas_.retiring() || calls_.holds_writes();
  if (!ticks_->plan(soon ? 1 : std::min(router_->quiet_ticks(), upkeep_.quiet_ticks()))) return;
  timer_->expires_at(ticks_->wake());
  timer_->async_wait([this](std::error_code error) {
    if (error || !takes_part()) return;
    ticks_->woke();
    pump();
  });
}

// --- the disk ---

CONFMAN_DECL void host_node::run(disk_job&& job) {
  if (const auto* const fetch = std::get_if<replica_fetch>(&job))
    return disk_.read(queue_.get_executor(), *fetch,
                      [this, asked = *fetch](result<std::vector<entry>> entries) {
                        disk_done(disk_fetched{asked.replica, asked.what, std::move(entries)});
                      });
  upkeep_.wrote();
  disk_.write(queue_.get_executor(), {std::get<host_write>(std::move(job)), {}},
              [this](write_seq, failure error) { disk_done(disk_written{std::move(error)}); });
}

CONFMAN_DECL void host_node::disk_done(disk_answer&& answer) {
  if (state_ == state::stopped) return;
  count_time();
  host_->done(std::move(answer));
  state_ == state::stopping ? finish_stop() : pump();
}

CONFMAN_DECL void host_node::run(snapshot_job&& job) {
  using outcome = result<snapshot_answer>;
  (void)snapshots_.run(
      queue_.get_executor(),
      [on = opened_disk_, job = std::move(job)]() mutable {
        return caught("to work on a snapshot", [&] { return outcome(on->run(std::move(job))); });
      },
      [this](outcome answer) {
        if (!takes_part()) return;
        count_time();
        answer ? host_->done(*std::move(answer)) : host_->storage_failed(answer.error());
        pump();
      });
}

// --- stopping ---

CONFMAN_DECL void host_node::leave() {
  if (state_ == state::leaving) return;
  if (state_ != state::running) return begin_stop({});
  calls_.take();  // writes from before the stop may have been held for a batch
  state_ = state::leaving;
  leaves_by_ = host_->now() + options_.host.group.raft.election_ticks;
  host_->hand_over();
  pump();
}

CONFMAN_DECL void host_node::begin_stop(const failure& why) {
  const state before = state_;
  if (before == state::stopping || before == state::stopped) return;
  state_ = state::stopping;
  cancelled_.store(true, std::memory_order_relaxed);
  disk_.stop_waiting();
  if (why) reports_.ended(why);
  if (timer_) timer_->cancel();
  if (router_) router_->stop();
  // Else the disk is still being opened.
  if (before != state::opening || why) finish_stop();
}

CONFMAN_DECL void host_node::finish_stop() {
  if (host_ && host_->write_in_flight() && !broken_) return;  // disk_done() comes back here
  watches_->close();
  if (transport_) transport_->stop();
  snapshots_.close();  // before the disk, which it uses
  disk_.close({host_ && !host_->failed() && !broken_ ? host_->commit_notes() : host_write(), {}});
  freeing_.close();
  state_ = state::stopped;
  while (calls_.take() != 0) {
  }
  ready_.end(errc::stopped);
  const std::error_code code = last_failure().code;
  if (!code && host_)
    reports_.log(
        {severity::info, event_kind::life, {}, "host " + std::to_string(self().value()) + " has stopped"});
  if (const auto started = std::exchange(started_, nullptr))
    started->complete(code ? code : make_error_code(errc::stopped));
  if (read_operation* const finished = std::exchange(run_, nullptr)) finished->complete(code);
  // The queue destroys the transport later, since a handler of it may be running below this call.
  if (transport_) post([gone = std::move(transport_)] {});
  // Until close() ends the queue it goes on, and late calls are answered.
  if (closing_) post([this] { queue_.stop(); });
}

// --- the host's reports ---

CONFMAN_DECL void host_node::report(event_source source, const failure& what) {
  reports_.failed(source, what);
  const auto refusals = {errc::wrong_cluster,    errc::wrong_incarnation, errc::unknown_peer,
                         errc::already_a_member, errc::bad_certificate,   errc::tls_mismatch};
  if (std::none_of(refusals.begin(), refusals.end(), [&](errc code) { return what.code == code; })) return;
  const std::lock_guard lock(status_mutex_);
  last_refusal_ = what.what;
}

CONFMAN_DECL void host_node::on_refused(node_id by) {
  report(event_source::group,
         {errc::wrong_incarnation,
          "host " + std::to_string(by.value()) + " rejects this host (host " +
              std::to_string(self().value()) + "), because '" + options_.node.directory +
              "' is not the data directory with which this host joined the cluster. Restore the original "
              "directory. If the original is lost, call remove_host(" +
              std::to_string(self().value()) +
              ") on another host, then restart this host with options.join and an empty directory"});
}

CONFMAN_DECL void host_node::on_hosts(const configuration& hosts) {
  reports_.members(hosts);
  if (!transport_) return;
  peers_.follow(hosts, [this](node_id id, const std::string& address) { on_contact(id, address); });
  for (const node_id id : hosts.ids()) transport_->bind_peer(id, hosts.find_member(id)->incarnation);
}

CONFMAN_DECL void host_node::on_contact(node_id peer, const std::string& address) {
  if (peer == self() || !transport_) return;
  if (const failure bad = transport_->add_peer(peer, address)) reports_.failed(event_source::transport, bad);
}

CONFMAN_DECL std::int64_t host_node::wall_time() const {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(since).count();
}

CONFMAN_DECL void host_node::on_replica(replica_id, const std::shared_ptr<map_state>& map) {
  map->watches().notify_many_by(
      [this](std::function<void()> tell) { return watches_->post(std::move(tell)); });
}

CONFMAN_DECL void host_node::on_serving(partition_id partition, const std::shared_ptr<map_state>& map) {
  replicas_.serve(partition, map);
  watches_->look_again();
}

CONFMAN_DECL void host_node::on_shard_map(const shard_map& shards) {
  const std::shared_ptr<const shard_map> before = replicas_.shards();
  replicas_.set_shards(shards);
  watches_->look_again();
  if (before->shards.empty() && shards.shards.size() != options_.host.partitions)
    reports_.failed(event_source::host,
                    {errc::bad_option,
                     "partitioning.partitions is " + std::to_string(options_.host.partitions) +
                         ", but the cluster was bootstrapped with " + std::to_string(shards.shards.size()) +
                         ", and that number can't be changed: correct the option. Until you do, the "
                         "per-partition limits on this host are wrong, because the host divides "
                         "options.max_state_bytes and its other limits by the value of this option"});
  if (before->shards.empty() && shards.replicas != options_.host.replicas)
    reports_.log({severity::warning, event_kind::host, errc::bad_option,
                  "partitioning.replicas is " + std::to_string(options_.host.replicas) +
                      ", but the cluster was bootstrapped with " + std::to_string(shards.replicas) +
                      ", and that number can't be changed: correct the option"});
  const auto tell = [this](node_id id, const char* news) {
    reports_.log({severity::info, event_kind::members, {}, "host " + std::to_string(id.value()) + news});
  };
  for (const shard_host& h : shards.hosts) {
    const shard_host* const known = before->find(h.id);
    if (before->hosts.empty() || (known && *known == h)) continue;
    if (h.state == host_state::active) tell(h.id, known ? " accepts partitions again" : " has joined");
    if (h.state == host_state::draining)
      tell(h.id, " is being drained: its partitions are moving to other hosts");
    if (h.state == host_state::leaving)
      tell(h.id, " is being removed: other hosts are taking over its partitions");
  }
  for (const shard_host& h : before->hosts)
    if (!shards.find(h.id)) tell(h.id, " was removed");
  const auto moves = [](const shard_map& map) {
    return std::any_of(map.shards.begin(), map.shards.end(), [](const shard& s) { return s.moving; });
  };
  if (moves(*before) != moves(shards))
    tell(self(), moves(shards) ? " reports that partitions have started to move"
                               : " reports that all partition moves have finished");
}

CONFMAN_DECL void host_node::on_role(replica_id id, confman::role now, term_t, node_id leader) {
  if (id.group == directory_group) return;
  const partition_id partition = partition_of(id.group);
  const std::lock_guard lock(status_mutex_);
  if (leaderships_.size() <= partition) leaderships_.resize(std::size_t{partition} + 1);
  leaderships_[partition] = {now, leader};
}

}  // namespace confman::detail
