#pragma once

#include <algorithm>
#include <new>

#include "confman/detail/map/watch.hpp"
#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/feed_server.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/storage/file_paths.hpp"

namespace confman::detail::service {

CONFMAN_DECL server::server(event_loop& on, served_source& of, served_map* of_member, const options& given,
                            connection_counters& counts)
    : loop(on),
      source(of),
      settings(given),
      counters(counts),
      share(on, of_member ? given.clients.time_percent : 100,
            of_member ? given.clients.busy_time_percent : 100,
            [of_member] { return of_member != nullptr && of_member->hosts_write(); }),
      map_(of_member),
      scratch_(std::size_t{256} << 10),
      timer_(on.make_timer([this] { make_round(); })) {}

CONFMAN_DECL server::server(event_loop& on, served_source& of, std::shared_ptr<feed_server> feeds,
                            const options& given, connection_counters& counts)
    : server(on, of, static_cast<served_map*>(nullptr), given, counts) {
  readers = std::move(feeds);
}

CONFMAN_DECL server::server(event_loop& on, served_map& of, const options& given,
                            const std::string& directory, connection_counters& counts)
    : server(on, of, &of, given, counts) {
  partitions = of.partitions();
  leases.emplace(on, of, share);
  control =
      std::make_unique<control_host>(on, of, share, node_id(given.self), !given.process.program.empty());
  control->on_change();
  turns.emplace(of.state(), [&on](std::function<void()> work) { on.post(std::move(work)); });
  if (directory.empty()) return;
  backup_directory = directory + "/client-backup";
  detail::remove_tree(backup_directory);  // of a process that died during a backup
}

CONFMAN_DECL server::~server() = default;

CONFMAN_DECL void server::accept(std::unique_ptr<byte_stream> stream, connection_ticket ticket) {
  if (!stream) return;
  if (finished_) return stream->close();
  share.enter(work_class::handshake);
  const std::uint64_t number = ++last_connection_;
  const auto client = std::make_shared<connection>(*this, number, std::move(stream), std::move(ticket));
  connections_.emplace(number, client);
  client->begin();
  plan_round();
}

CONFMAN_DECL void server::admit(opener open, connection_ticket ticket) {
  if (finished_) return void(open(false));
  plan_round(true);
  arrivals_.push_back({loop.now(), std::move(open), std::move(ticket)});
  plan_handshake();
}

CONFMAN_DECL void server::drop_arrivals(loop_time until) {
  for (; !arrivals_.empty() && arrivals_.front().at <= until; arrivals_.pop_front())
    arrivals_.front().open(false);
}

CONFMAN_DECL std::chrono::milliseconds server::dead_after() const noexcept {
  return 2 * std::max(settings.clients.idle_timeout, settings.clients.stall_timeout);
}

CONFMAN_DECL void server::end() {
  ended_ = true;
  share.lift_limits();
  if (leases) leases->flush();
  if (control) control->end();
}

CONFMAN_DECL void server::finish() {
  ended_ = finished_ = true;
  timer_->cancel();
  if (readers) readers->finish();
  if (control) control->finish();
  drop_arrivals(loop_time::max());
  handshake_queue_.clear();
  while (!connections_.empty()) std::shared_ptr(connections_.begin()->second)->finish();
  share.lift_limits();
  share.finish();
  turns.reset();
  left_locks_.clear();
}

CONFMAN_DECL void server::report(severity how, event_kind kind, std::error_code code,
                                 const std::string& what) {
  constexpr std::chrono::seconds period{10};
  constexpr unsigned most = 5;
  const loop_time now = loop.now();
  told& lately = told_[{kind, code.value()}];
  if (lately.events == 0 || now - lately.since >= period) lately = {now, 0, lately.left_out};
  if (lately.events == most) return void(++lately.left_out);
  ++lately.events;
  const std::uint64_t others = std::exchange(lately.left_out, 0);
  source.report(
      {how, kind, code,
       what + (others == 0 ? "" : " (" + std::to_string(others) + " similar events were suppressed)")});
}

CONFMAN_DECL void server::queue_handshake(const std::shared_ptr<connection>& who) {
  handshake_queue_.push_back(who);
  plan_handshake();
}

CONFMAN_DECL void server::end_handshake() noexcept {
  --handshakes_;
  plan_handshake();
}

CONFMAN_DECL void server::plan_handshake() noexcept {
  const bool may_start = !handshake_queue_.empty() && handshakes_ < settings.clients.max_handshakes;
  if (handshake_planned_ || (!may_start && arrivals_.empty())) return;
  try {
    share.defer(work_class::handshake, [this] { start_handshake(); });
    handshake_planned_ = true;
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the next round tries again
  }
}

// The newest comes first, because after a burst the oldest have little time left, or have given up.
// Handshakes precede arrivals, or a storm of connections could use the whole share without serving any.
CONFMAN_DECL void server::start_handshake() {
  handshake_planned_ = false;
  while (!handshake_queue_.empty() && handshakes_ < settings.clients.max_handshakes) {
    const std::shared_ptr<connection> next = handshake_queue_.back().lock();
    handshake_queue_.pop_back();
    if (!next || next->closed()) continue;
    ++handshakes_;
    next->shake_hands();
    return plan_handshake();
  }
  if (arrivals_.empty()) return;
  arrival newest = std::move(arrivals_.back());
  arrivals_.pop_back();
  accept(newest.open(true), std::move(newest.ticket));
  plan_handshake();
}

CONFMAN_DECL void server::leave_handler() noexcept {
  if (handshakes_ != 0) share.enter(work_class::handshake);
}

CONFMAN_DECL void server::keep_until(std::shared_ptr<client_lock> lock, loop_time until) {
  left_locks_.emplace(until, std::move(lock));
  left_locks_quota_.set(left_locks_.size());
}

CONFMAN_DECL std::shared_ptr<void> server::count_combination(const watch_options& what) {
  const auto [at, added] = combinations_.try_emplace({what.keys, what.prefixes}, 0);
  if (added && combinations_.size() > settings.clients.max_watch_combinations) {
    combinations_.erase(at);
    return nullptr;
  }
  ++at->second;
  return {this, [counted = at](server* self) {
            if (--counted->second == 0) self->combinations_.erase(counted);
          }};
}

CONFMAN_DECL log_index server::members_at(const node_status& now) {
  if (now.members != members_) {
    members_ = now.members;
    members_at_ = std::max(now.last, now.applied);
  }
  return members_at_;
}

CONFMAN_DECL std::size_t server::count_holders_on_other_authority() const {
  const loop_time now = loop.now();
  return static_cast<std::size_t>(
      std::count_if(connections_.begin(), connections_.end(), [now](const auto& each) {
        return now < each.second->holds_until && each.second->uses_other_authority();
      }));
}

// One timer looks after all deadlines. With many connections it does so less often, and costs the same.
CONFMAN_DECL void server::plan_round(bool needed) {
  needed = needed || !connections_.empty() || !arrivals_.empty() || !left_locks_.empty();
  if (round_planned_ || finished_ || !needed) return;
  const auto looked_at = static_cast<std::int64_t>(connections_.size() + used[resource::watches]);
  timer_->set(loop.now() + std::chrono::milliseconds(100) + std::chrono::microseconds(50) * looked_at);
  round_planned_ = true;
}

CONFMAN_DECL void server::make_round() {
  round_planned_ = false;
  plan_round();  // This comes first, because the round may throw.
  share.enter(work_class::urgent);
  const loop_time now = loop.now();
  left_locks_.erase(left_locks_.begin(), left_locks_.upper_bound(now));
  left_locks_quota_.set(left_locks_.size());
  drop_arrivals(now - settings.clients.hello_timeout);
  std::erase_if(handshake_queue_, [](const std::weak_ptr<connection>& each) { return each.expired(); });
  if (leases) leases->prune(now);
  if (used[resource::watches] != 0) {
    // Three quarters of the history are left for the notice's way, and for the client's next failover.
    const std::uint64_t floor = source.state().watches().floor(), newest = source.state().revision();
    old_revision = newest - (newest - std::min(floor, newest)) / 4;
  }
  const bool running = source.status().running;
  for (auto next = connections_.begin(); next != connections_.end();) {
    const std::shared_ptr<connection> client = (next++)->second;  // It may remove itself.
    client->look(now, running);
  }
  report_throttling(now);
  plan_handshake();
  leave_handler();
}

// Throttled requests succeed, only later, so nothing else tells the operator which option limits them.
CONFMAN_DECL void server::report_throttling(loop_time now) {
  const loop_time::duration period = now - pauses_counted_from_;
  if (period < std::chrono::seconds(10)) return;
  pauses_counted_from_ = now;
  const bool lasts = share.take_paused_time() > period / 4;
  if (!lasts || now < throttling_reported_at_ + std::chrono::minutes(10)) return;
  throttling_reported_at_ = now;
  const std::string limit = share.limited_by_hosts() ? worded("[[options.clients.busy_time_percent]] is ") +
                                                           std::to_string(settings.clients.busy_time_percent)
                                                     : worded("[[options.clients.time_percent]] is ") +
                                                           std::to_string(settings.clients.time_percent);
  report(severity::warning, event_kind::bound, {},
         "clients' requests are delayed, because they have used up their share of a core (" + limit +
             "): reduce their load, or raise that option");
}

}  // namespace confman::detail::service
