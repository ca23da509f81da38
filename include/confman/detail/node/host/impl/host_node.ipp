#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <utility>

#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/node/host/host_node.hpp"
#include "confman/detail/node/setup_warnings.hpp"
#include "confman/detail/partition/placement/shard_stop.hpp"

namespace confman::detail {

struct host_node::shard_request final : shard_operation {
  shard_request(host_node& on, partitioned_call& of) : node(on), call(of) {}
  void complete(const failure& error) override {
    const std::unique_ptr<shard_request> own(this);
    failure why = error;
    if (why.code == errc::timed_out)
      why.what += change_progress(node.host_->shards(), node.health_.refresh(*node.host_), change);
    call.complete_change(why, std::move(report));
  }
  void abandon() noexcept override {
    call.abandon();
    delete this;
  }
  host_node& node;
  partitioned_call& call;
};

CONFMAN_DECL host_node::host_node(asio::any_io_executor callbacks, host_node_options options)
    : group_node(std::move(callbacks), std::move(options.node), 1,
                 [] { return std::chrono::duration_cast<std::chrono::microseconds>(boot_now()); }),
      host_options_(std::move(options.host)),
      router_options_(options.router),
      tcp_options_(std::move(options.tcp)),
      change_timeout_(options.change_timeout),
      watches_(make_watches()),
      backups_(std::make_shared<host_backups>([this] { post([this] { runtime_.pump(); }); })) {
  machine_->hide_key(reserved_config_key);
}

CONFMAN_DECL host_node::~host_node() {
  discard_requests();
}

CONFMAN_DECL std::shared_ptr<watch_service> host_node::make_watches() {
  watch_service::hooks to;
  to.send = [this](node_id peer, shared_bytes&& bytes) {
    post([this, peer, bytes = std::move(bytes)]() mutable {
      if (active()) host_->send(peer, watch_service_number, std::move(bytes));
    });
  };
  to.begun = [this] { post([this] { runtime_.pump(); }); };
  to.broke = [this] { post([this, why = explain_exception()] { begin_stop(why); }); };
  to.warn = [this](const failure& what) { report_failure(event_source::application, what); };
  const auto timeout = 3 * host_options_.group.raft.election_ticks * options_.tick;
  return std::make_shared<watch_service>(self(), replicas_, options_.watch, router_options_.seed, timeout,
                                         std::move(to));
}

CONFMAN_DECL void host_node::services::on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) {
  if (service == watch_service_number)
    node.watches_->receive(from, std::move(bytes));
  else if (service == health_service_number)
    node.health_.receive(from, bytes.view());
  else if (service == backup_service_number)
    node.backups_->receive(from, std::move(bytes));
}

CONFMAN_DECL void host_node::services::on_unreachable(node_id peer) {
  node.watches_->unreachable(peer);
  node.health_.unreachable(peer);
}

// --- any thread

CONFMAN_DECL void host_node::submit(partitioned_call& call, partitioned_request&& what) {
  const bool writes = !what.change && what.route.writes();
  const auto refuse = [&](failure why) {
    if (writes) count_refused_write(why.code);
    call.fail(std::move(why));
  };
  if (what.refused) return refuse(std::move(what.refused));
  call.take(std::move(what));
  const route_request& r = call.request;
  if (std::optional<map_entry> found;
      r.kind == route_kind::get && r.freshness == route_freshness::stale && replicas_.get(r.key, found)) {
    route_answer answer;
    if (found) answer.entries.push_back(*std::move(found));
    return call.complete(std::move(answer));
  }
  const std::error_code refused = send(call);
  if (refused == errc::busy)
    refuse({refused, "too many requests are pending (options.max_pending_requests): retry later"});
  else if (refused)
    refuse(forked() ? failure(errc::process_forked) : failure(errc::stopped));
}

CONFMAN_DECL void host_node::submit(backup_call& call, std::string path) {
  if (refusal()) return call.finish(forked() ? failure(errc::process_forked) : failure(errc::stopped), {});
  backups_->write(call.id, std::move(path), [&call](result<partitioned_backup_result> written) {
    written ? call.finish({}, *std::move(written)) : call.finish(written.error(), {});
  });
}

CONFMAN_DECL void host_node::cancel(std::uint64_t operation) {
  if (forked()) return;
  backups_->cancel(operation);
  send_always(*new cancel_request(operation));
}

CONFMAN_DECL confman::metrics host_node::metrics() const {
  confman::metrics m = group_node::metrics();
  if (forked()) return m;
  m.queues[static_cast<std::size_t>(queue_kind::writes)].used +=
      routed_writes_.load(std::memory_order_relaxed);
  m.queues[static_cast<std::size_t>(queue_kind::reads)].used += routed_reads_.load(std::memory_order_relaxed);
  m.watches = watches_->count();
  health_.add_to(m);
  return m;
}

CONFMAN_DECL partitioned_status host_node::host_status() const {
  partitioned_status s;
  s.id = self();
  if (forked()) return s;
  s.running = running();
  s.hosts = status().members;
  // A host that is stopping would still count itself as a working voter.
  if (s.running) s.health = health_.health();
  s.health.observer = s.id;
  s.shards = *replicas_.shards();
  s.awake = awake_.load(std::memory_order_relaxed);
  s.partitions.resize(s.shards.shards.size());
  for (partition_id p = 0; p < s.partitions.size(); ++p) {
    const std::shared_ptr<map_reader> map = replicas_.share(p);
    if (!map) continue;
    const read_guard view = map->read();
    const std::lock_guard lock(reports_mutex_);
    const leadership known = p < leaderships_.size() ? leaderships_[p] : leadership();
    s.partitions[p] = {
        true, known.role, known.leader, view.revision(), view.size(), view.approximate_bytes()};
  }
  return s;
}

CONFMAN_DECL std::string host_node::last_refusal() const {
  const std::lock_guard lock(reports_mutex_);
  return last_refusal_;
}

// --- the life cycle

CONFMAN_DECL void host_node::open() {
  runtime_.open(
      std::make_unique<tcp_transport>(queue(), tcp_options_), [this] { return recover(); },
      [this] { create_host(); });
}

// This function runs on the disk thread.
CONFMAN_DECL result<std::unique_ptr<host_node::disk>> host_node::recover() {
  host_disk_options how;
  how.log = options_.log;
  how.snapshots = options_.snapshots;
  how.make_map = [this](group_id which) {
    return which == meta_group ? directory_map() : std::make_shared<map_state>(host_options_.history);
  };
  files_ = storage_on_disk::make_file_system();
  if (failure wrong = check_expected_host_cluster(*files_, options_)) return wrong;
  auto made = disk::open(files_, options_.directory, how, runtime_.cancelled(), recovered_);
  if (!made) return made;
  opened_disk_ = made->get();
  recovered_metadata_ = load_metadata(*files_, options_.directory, recovered_.incarnation);
  remember_cluster<storage_on_disk>(options_);
  if (auto warning = warn_of_volatile_directory(options_)) report(*std::move(warning));
  return made;
}

CONFMAN_DECL void host_node::create_host() {
  host_options o = host_options_;
  identify(o.group, recovered_.incarnation, recovered_.boot, std::move(recovered_metadata_));
  o.group.raft.seed ^= router_options_.seed;  // An old image of the directory would repeat the seed.
  runtime_.transport().require_format(2);
  host_.emplace(o, std::exchange(recovered_.replicas, {}), static_cast<host_owner&>(*this));
  router_.emplace(router_options_, *host_, clock_);
  router_->set_listener(&listener_);
  router_->share_floors(replicas_.floors());
  held_.emplace(watches_->starts(), *host_, *router_, options_.mailbox_capacity);
  watches_->begin();
  backups_->begin({.tick = options_.tick}, *host_, clock_);
  transport_handlers handlers = runtime_.default_handlers();
  handlers.on_event = [this](const failure& what) { report_and_note(event_source::transport, what); };
  monitor_.set_time(std::chrono::steady_clock::now());
  monitor_.started(directory(), options_.directory, {});
  runtime_.start(o.group.raft, std::move(handlers));
  // The transport must know of the request before its first hello, or peers would refuse it.
  if (!o.group.join.contacts.empty()) host_->wake_directory().ask_to_join();
  update_status();  // The caller of start() may ask for the status at once.
  report({severity::info,
          event_kind::life,
          {},
          "host " + std::to_string(self().value()) + " has started in '" + options_.directory + "'"});
}

CONFMAN_DECL void host_node::leave() {
  if (runtime_.begin_leaving()) begin_goodbye();
  runtime_.pump();
}

// The host ends its leases, and then transfers its leaderships.
CONFMAN_DECL void host_node::continue_leaving() {
  if (!hand_over_until_) {
    if (says_goodbye(directory())) return;
    hand_over_until_ = host_->now() + options_.group.raft.election_ticks;
    host_->hand_over();
    return runtime_.pump();
  }
  if (!host_->handing_over() || host_->now() >= *hand_over_until_) begin_stop({});
}

CONFMAN_DECL void host_node::interrupt() {
  runtime_.interrupt();
  work_for_own_writes();
  update_status();  // A stalled disk write may delay the rest of the stop.
}

CONFMAN_DECL bool host_node::release() {
  // Neither watchers nor backups wait for the last disk write.
  watches_->close();
  backups_->close();
  return runtime_.release([this] { return numbered_write{host_->last_write(), {}}; });
}

CONFMAN_DECL void host_node::on_stopped() {
  all_ready_.end(errc::stopped);
  health_.stopped();
  watches_->close();  // A node that has never run has watches, but is not released.
  update_status();
  machine_->watches().close();
  if (host_ && !last_failure())
    report({severity::info, event_kind::life, {}, "host " + std::to_string(self().value()) + " has stopped"});
}

// --- calls

CONFMAN_DECL std::size_t host_node::take_requests() {
  runtime_.count_time();
  if (held_) held_->release(running());
  return deliver_requests();
}

CONFMAN_DECL void host_node::accept_call(partitioned_call& call) {
  if (!running()) return call.fail(failure(errc::stopped));
  if (!call.change) {
    call.deadline = request_deadline();
    return held_->submit(call);
  }
  auto operation = std::make_unique<shard_request>(*this, call);
  operation->id = call.id;
  operation->change = *call.change;
  operation->until_done = call.until_done;
  operation->deadline = call.until_done ? deadline_after(change_timeout_) : request_deadline();
  host_->submit(*operation.release());
}

CONFMAN_DECL void host_node::accept_cancel(std::uint64_t id) {
  if (!held_) return;
  const std::error_code aborted = asio::error::operation_aborted;
  held_->cancel(id, aborted);
  host_->cancel(id, aborted);
}

// --- the runtime's owner

CONFMAN_DECL void host_node::reclaim_memory() {
  for (std::shared_ptr<map_reader>& map : replicas_.take_unread()) runtime_.destroy(std::move(map));
}

CONFMAN_DECL tick_count host_node::quiet_ticks() const {
  const tick_count now = host_->now(), control_at = bridge_.next_work_at();
  if (replicas_.retiring() || !held_->empty() || backups_->needs_every_tick() || control_at <= now) return 1;
  return std::min(router_->quiet_ticks(), control_at - now);
}

CONFMAN_DECL bool host_node::work() {
  held_->release(running());
  const bool might_become_ready = may_become_ready();
  work_on_config();
  runtime_.batching_queue().follow_answers();
  // The map's own thread for callbacks would otherwise wake up for each completed write.
  const post_batch callbacks(own_callback_executor());
  bool more = router_->pump();
  more = backups_->pump() || more;
  health_.work(*host_);
  runtime_.batching_queue().follow_answers();
  // NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): ~post_batch() removes that reference
  return more || (!might_become_ready && may_become_ready());
}

CONFMAN_DECL bool host_node::pump_within(std::chrono::microseconds time) {
  if (timer_step > std::chrono::milliseconds(1) || !running()) return false;
  if (!round_timer_) round_timer_.emplace(queue());
  const auto now = std::chrono::steady_clock::now();
  if (const auto expiry = round_timer_->expiry(); now < expiry && expiry <= now + time + time / 8)
    return true;
  round_timer_->expires_at(now + time);
  round_timer_->async_wait([this](std::error_code error) {
    if (!error) runtime_.pump();
  });
  return true;
}

CONFMAN_DECL void host_node::publish() {
  awake_.store(host_->figures().awake, std::memory_order_relaxed);
  routed_writes_.store(router_->waiting_writes(), std::memory_order_relaxed);
  routed_reads_.store(router_->waiting_reads(), std::memory_order_relaxed);
  publish_config();
  if (!all_ready_.ready() && ready_.ready() && host_->ready() && replicas_.keep_reads_local())
    all_ready_.set_ready();
}

// --- the disk

CONFMAN_DECL void host_node::run(disk_job&& job) {
  if (const auto* const fetch = std::get_if<replica_fetch>(&job))
    return runtime_.disk().read(queue(), *fetch, [this, asked = *fetch](result<std::vector<entry>> entries) {
      disk_done(disk_fetched{asked.replica, asked.what, std::move(entries)});
    });
  runtime_.note_write();
  runtime_.disk().write(queue(), {std::get<host_write>(std::move(job)), {}},
                        [this](write_seq, failure error) { disk_done(disk_written{std::move(error)}); });
}

CONFMAN_DECL void host_node::disk_done(disk_answer&& answer) {
  if (state_ == state::stopped) return;
  runtime_.count_time();
  monitor_.look_at_disk(directory());
  host_->done(std::move(answer));
  runtime_.after_disk_job();
}

CONFMAN_DECL void host_node::run(snapshot_job&& job) {
  using outcome = result<snapshot_answer>;
  (void)runtime_.snapshot_thread().run(
      queue(),
      [on = opened_disk_, job = std::move(job)]() mutable {
        return caught("to work on a snapshot", [&] { return outcome(on->run(std::move(job))); });
      },
      [this](outcome answer) {
        if (!active()) return;
        runtime_.count_time();
        answer ? host_->done(*std::move(answer)) : host_->storage_failed(answer.error());
        runtime_.pump();
      });
}

// --- the host's reports

CONFMAN_DECL void host_node::report_and_note(event_source source, const failure& what) {
  // A joining host and the other hosts refuse each other's connections until it has been admitted.
  const bool joins = !host_options_.group.join.contacts.empty() && host_ && !host_->shards().find(self());
  if (!joins || source != event_source::transport || what.code != errc::unknown_peer)
    report_failure(source, what);
  const auto refusals = {errc::wrong_cluster,    errc::wrong_incarnation, errc::unknown_peer,
                         errc::already_a_member, errc::bad_certificate,   errc::tls_mismatch};
  if (std::none_of(refusals.begin(), refusals.end(), [&](errc code) { return what.code == code; })) return;
  const std::lock_guard lock(reports_mutex_);
  last_refusal_ = what.what;
}

CONFMAN_DECL void host_node::on_refused(node_id by) {
  report_and_note(
      event_source::group,
      {errc::wrong_incarnation,
       "host " + std::to_string(by.value()) + " rejects this host (host " + std::to_string(self().value()) +
           "), because '" + options_.directory +
           "' is not the data directory with which this host joined the cluster. Put the original "
           "directory back (never an older copy). If the original is lost, call remove_host(" +
           std::to_string(self().value()) +
           worded(") on another host, then restart this host with [[options.join]] and an empty directory")});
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
  if (before->shards.empty()) machine_->set_timeline(founding_timeline(shards));
  watches_->look_again();
  health_.on_shard_map(*before, shards);
}

CONFMAN_DECL void host_node::on_role(replica_id id, confman::role now, term_t, node_id leader) {
  if (id.group == meta_group) return;
  const partition_id partition = partition_of(id.group);
  const std::lock_guard lock(reports_mutex_);
  if (leaderships_.size() <= partition) leaderships_.resize(std::size_t{partition} + 1);
  leaderships_[partition] = {now, leader};
}

}  // namespace confman::detail
