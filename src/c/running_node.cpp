#include "running_node.hpp"

#include <thread>

#include "confman/detail/client/command_line.hpp"

namespace confman::detail::c_api {

running_node::use::use(std::shared_ptr<running_node> of) : of_(std::move(of)) {
  if (of_->process_.forked_since()) throw failure_exception(failure(errc::process_forked));
  // The count precedes the check, so either end() sees this use or this thread sees the stop.
  ++of_->uses_;
  if (!of_->stopping_) return;
  of_->leave();
  throw failure_exception(failure(errc::stopped));
}

running_node::running_node(std::shared_ptr<callback_gate> gate, node_config config, settings& attached)
    : gate_(std::move(gate)),
      kind_(config.kind == node_kind::member   ? CONFMAN_KIND_MEMBER
            : config.kind == node_kind::reader ? CONFMAN_KIND_READER
            : config.kind == node_kind::none   ? CONFMAN_KIND_NONE
                                               : CONFMAN_KIND_DEVELOPMENT),
      reach_(config.kind == node_kind::reader ? config.reader.prefix : "/"),
      node_(std::in_place, std::move(config), attached) {
  if (node_->kind() != node_kind::member) return;
  kind_ = CONFMAN_KIND_MEMBER;  // A name lookup may have made a member of a reader.
  reach_ = "/";
}

running_node::running_node(std::shared_ptr<callback_gate> gate, client_options options)
    : gate_(std::move(gate)),
      kind_(CONFMAN_KIND_CLIENT),
      probe_(std::make_shared<probe>()),
      client_log_(options.on_log),
      client_(std::in_place, std::move(options)) {
  (void)ready();
}

running_node::running_node(running_node* inherited)
    : gate_(inherited->gate_), kind_(inherited->kind_), reach_(inherited->reach_) {
  if (inherited->stopping_) throw failure_exception(failure(errc::stopped));
  if (!inherited->node_)
    fail(CONFMAN_ERR_UNSUPPORTED,
         "a client cannot continue after fork(): call confman_connect() in the child");
  inherited->node_->after_fork();
  node_ = std::exchange(inherited->node_, std::nullopt);
}

void running_node::leave() noexcept {
  if (--uses_ != 0 || !stopping_) return;
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
}

void running_node::stop() noexcept {
  const uncancellable throughout;
  const std::shared_ptr<running_node> self = shared_from_this();  // A callback may free the handle meanwhile.
  const bool is_first = !stopping_.exchange(true);
  if (process_.forked_since()) {
    if (!is_first) return;
    node_.reset();  // This frees the settings for a node of the child.
    client_.reset();
  } else if (callback_gate::has_lost_thread()) {
    keep_for_ever(self);  // The thread cannot be joined.
  } else if (callback_gate::in_callback()) {
    // Joining the node's threads here could deadlock with a callback that is waiting for this one.
    gate_->close();
    if (is_first) in_background([self] { self->end(); });
    (void)gate_->wait();  // This comes last, because a callback may be blocked in a call that end() fails.
  } else if (is_first) {
    end();
  } else {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return ended_; });
  }
}

void running_node::end() noexcept {
  try {
    node_ ? node_->map().stop() : command_line::close(*client_);  // This ends the calls in progress.
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the calls end at their deadlines
  }
  std::unique_lock lock(mutex_);
  for (const std::uint64_t number : holder_calls_) command_line::cancel(as_reader()->client(), number);
  changed_.wait(lock, [this] { return uses_ == 0; });
  lock.unlock();
  node_.reset();
  client_.reset();
  (void)gate_->close_and_wait();
  lock.lock();
  ended_ = true;
  changed_.notify_all();
}

bool running_node::ready() {
  if (node_) return node_->ready();
  if (probe_->succeeded) return true;
  if (probe_->pending.exchange(true)) return false;
  try {
    client_->async_status({}, [asked = probe_](std::error_code code, const member_status& answer) {
      if (!code && answer.ready) asked->succeeded = true;
      asked->pending = false;
    });
  } catch (...) {
    probe_->pending = false;
    throw;
  }
  return false;
}

void running_node::wait_until_ready(std::chrono::milliseconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  if (node_ && kind_ != CONFMAN_KIND_NONE) {
    throw_if_failed(node_->map().last_failure());
    throw_if_failed(as_reader() ? as_reader()->wait_until_ready(limit) : map()->wait_until_ready(limit));
  }
  while (!ready()) {
    if (stopping_) throw failure_exception(failure(errc::stopped));
    if (callback_gate::in_callback()) throw failure_exception(failure(errc::would_deadlock));
    if (std::chrono::steady_clock::now() >= deadline) {
      if (const membership_status now = membership(); node_)
        fail(CONFMAN_ERR_TIMED_OUT, "the node has its values, but its member is " +
                                        std::string(to_string(now.state)) + ": " +
                                        (now.cause ? now.cause.what : "wait longer"));
      const failure last = client_->last_failure();
      fail(CONFMAN_ERR_TIMED_OUT,
           "the client has found no ready member after " + std::to_string(limit.count()) + " ms: " +
               (last ? last.what : "check that a majority of the voters are running, or wait longer"));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

std::optional<map_entry> running_node::holder(std::string_view key) {
  if (as_reader() == nullptr) return with_store([&](auto& store) { return store.holder(key); });
  client& members = as_reader()->client();  // The reader may not hold the lock's keys.
  std::list<std::uint64_t> own(1);          // Once the call has started, nothing may throw.
  const auto entry = own.begin();
  auto found = command_line::holder(members, key, [&](std::uint64_t number) {
    *entry = number;
    const std::lock_guard lock(mutex_);
    holder_calls_.splice(holder_calls_.end(), own);
    if (stopping_) command_line::cancel(members, number);
  });
  const std::lock_guard lock(mutex_);
  holder_calls_.erase(entry);
  throw_if_failed(found.error && stopping_ ? failure(errc::stopped) : found.error);
  return std::move(found.value);
}

void running_node::require_in_reach(std::string_view key, bool is_prefix) const {
  if (key.starts_with(reach_) || (is_prefix && reach_.starts_with(key))) return;
  fail(CONFMAN_ERR_UNSUPPORTED, "this node is a reader of " + detail::quoted(reach_) +
                                    ", so it does not hold " + detail::quoted(key) +
                                    ": widen CONFMAN_PREFIX, or use a client from confman_connect()");
}

}  // namespace confman::detail::c_api
