#pragma once

#include <algorithm>

#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/platform/timer_step.hpp"
#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/feed_server.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/storage/file_paths.hpp"

namespace confman::detail::service {

CONFMAN_DECL server::server(const executor_type& on, served_source& of, std::shared_ptr<feed_server> feeds,
                            const options& given, connection_counters& counts)
    : executor(on),
      source(of),
      settings(given),
      counters(counts),
      readers(std::move(feeds)),
      // Windows charges a whole step of its timers to the thread that runs just then.
      share(given.clients.time_percent, given.clients.busy_time_percent, of.state().revision(),
            detail::timer_step),
      scratch_(std::size_t{256} << 10),
      timer_(on),
      settled_at_(clock::now()),
      settled_use_(detail::processor_time_of_this_thread()) {}

CONFMAN_DECL server::server(const executor_type& on, served_map& of, const options& given,
                            const std::string& directory, connection_counters& counts)
    : server(on, of, nullptr, given, counts) {
  map_ = &of;
  backup_directory = directory + "/client-backup";
  detail::remove_tree(backup_directory);  // of a process that died during a backup
}

CONFMAN_DECL server::~server() = default;

CONFMAN_DECL void server::accept(native_socket descriptor, connection_limiter::ticket ticket) {
  std::shared_ptr<connection> client;
  try {
    client = std::make_shared<connection>(*this, std::move(ticket));
    connections_.emplace(client.get(), client);
  } catch (const std::bad_alloc&) {
    detail::close_descriptor(descriptor);
    return;
  }
  client->begin(descriptor);
  plan_round();
}

CONFMAN_DECL std::chrono::nanoseconds server::throttle() {
  const clock::time_point now = clock::now();
  // The thread's clock costs a system call.
  if (ended_ || now - settled_at_ < std::chrono::milliseconds(1)) return {};
  const std::chrono::nanoseconds use = detail::processor_time_of_this_thread();
  const std::chrono::nanoseconds pause =
      share.settle(now - std::exchange(settled_at_, now), use - std::exchange(settled_use_, use),
                   source.state().revision());
  paused_ += pause;
  return pause;
}

CONFMAN_DECL void server::finish() {
  ended_ = finished_ = true;
  timer_.cancel();
  if (readers) readers->finish();
  handshake_queue_.clear();
  while (!connections_.empty()) std::shared_ptr(connections_.begin()->second)->finish();
  left_locks_.clear();
}

CONFMAN_DECL void server::report(severity how, event_kind kind, std::error_code code,
                                 const std::string& what) {
  constexpr std::chrono::seconds period{10};
  constexpr unsigned most = 5;
  const clock::time_point now = clock::now();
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
  if (handshakes_ == settings.clients.max_handshakes) return handshake_queue_.push_back(who);
  ++handshakes_;
  who->shake_hands();
}

CONFMAN_DECL void server::end_handshake() {
  // The newest first: after a rush the oldest have little time left, or have given up.
  while (!handshake_queue_.empty()) {
    const std::shared_ptr<connection> next = handshake_queue_.back().lock();
    handshake_queue_.pop_back();
    if (next && connections_.count(next.get()) != 0) return next->shake_hands();
  }
  --handshakes_;
}

CONFMAN_DECL void server::forget(const connection& closed) {
  connections_.erase(&closed);
}

CONFMAN_DECL void server::keep_until(std::shared_ptr<client_lock> lock, clock::time_point until) {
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

CONFMAN_DECL std::vector<std::shared_ptr<connection>> server::all_connections() const {
  std::vector<std::shared_ptr<connection>> all;
  all.reserve(connections_.size());
  for (const auto& each : connections_) all.push_back(each.second);
  return all;
}

// One timer looks after all deadlines. With many connections it does so less often, and costs the same.
CONFMAN_DECL void server::plan_round() {
  if (round_planned_ || finished_ || (connections_.empty() && left_locks_.empty())) return;
  const auto looked_at = static_cast<std::int64_t>(connections_.size() + used[resource::watches]);
  timer_.expires_after(std::chrono::milliseconds(100) + std::chrono::microseconds(50) * looked_at);
  timer_.async_wait([this](std::error_code) {
    round_planned_ = false;
    if (finished_) return;
    plan_round();  // first: the round may throw
    make_round();
  });
  round_planned_ = true;
}

CONFMAN_DECL void server::make_round() {
  const clock::time_point now = clock::now();
  left_locks_.erase(left_locks_.begin(), left_locks_.upper_bound(now));
  left_locks_quota_.set(left_locks_.size());
  std::erase_if(handshake_queue_, [](const std::weak_ptr<connection>& each) { return each.expired(); });
  const bool running = source.status().running;
  for (const std::shared_ptr<connection>& client : all_connections())
    client->guard([&] { client->look(now, running); });
}

}  // namespace confman::detail::service
