#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <new>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/config_map/config_map_attached.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/settings/library_copy.hpp"

namespace confman {

namespace detail {

#if defined(CONFMAN_FINDS_PROGRAM)
extern "C" [[gnu::weak, gnu::visibility("hidden")]] void confman_has_map_code() {}  // See program_copy().
#endif

// Creates the map's callback thread. An exception from a callback becomes an event, and the member continues.
[[nodiscard]] inline std::shared_ptr<owned_context> make_callback_context(
    std::shared_ptr<event_gate> events) {
  return std::make_shared<owned_context>("confman calls", [events = std::move(events)] {
    events->report({errc::bad_value, "a callback threw an exception: " + what_was_thrown()});
  });
}

CONFMAN_DECL void report_to_application(const any_node& node, const std::shared_ptr<event_gate>& events,
                                        failure mistake) {
  if (node.forked()) return;
  (void)post_to_application(node.executor(),
                            [events, mistake = std::move(mistake)] { events->report_mistake(mistake); });
}

CONFMAN_DECL watch_end_function report_watch_end(std::weak_ptr<any_node> node,
                                                 std::weak_ptr<event_gate> events,
                                                 std::weak_ptr<event_quota> quota, std::string name) {
  return [node = std::move(node), events = std::move(events), quota = std::move(quota),
          name = std::move(name)](const change_batch& last) {
    const std::shared_ptr<any_node> of = node.lock();
    const std::shared_ptr<event_quota> limit = quota.lock();
    if (!of || !limit || of->forked() || of->closing()) return;
    failure why = last.error;
    if (why.code == errc::stopped) {
      const failure fault = of->last_failure();
      if (!fault) return;
      why.what = "the map has failed (" + fault.what + ")";
    }
    failure ended = watch_ended(name, why, last.through);
    if (!limit->admit(ended.what, std::chrono::steady_clock::now())) return;
    (void)post_to_application(of->executor(), [events, ended = std::move(ended)] {
      if (const std::shared_ptr<event_gate> gate = events.lock()) gate->report(ended);
    });
  };
}

CONFMAN_DECL std::vector<map_entry> list_entries(const map_view& view, std::string_view prefix) {
  std::vector<map_entry> entries;
  view.for_each_prefix(prefix, {}, [&](const record& r) {
    entries.emplace_back(r);
    return true;
  });
  return entries;
}

// Returns the code with a message that names the key or prefix, or no failure if there is no error.
[[nodiscard]] inline failure failure_for(std::string_view noun, std::string_view key, std::error_code code) {
  if (!code) return {};
  return {code, std::string(noun) + " " + detail::quoted(key) + ": " + code.message()};
}

// An upload may wait for others, and a node that still applies entries ends it at its own deadline. So
// `limit` counts only while the node applies nothing. Another thread may destroy the node meanwhile.
[[nodiscard]] inline call_outcome<apply_result> wait_for_upload(blocking_write& operation,
                                                                const std::weak_ptr<any_node>& node,
                                                                std::chrono::milliseconds limit) {
  const auto applied = [&node] {
    const std::shared_ptr<any_node> alive = node.lock();
    return alive ? alive->status().applied : log_index();
  };
  for (;;) {
    const log_index before = applied();
    // The node never ends a write with timed_out.
    call_outcome<apply_result> done = operation.wait_for(limit, errc::timed_out);
    if (done.error.code != errc::timed_out) return done;
    if (applied() == before) return {{errc::outcome_unknown, {}}};
  }
}

}  // namespace detail

CONFMAN_DECL any_config_map::any_config_map(options o, bool own_callbacks)
    : events_(std::make_shared<detail::event_gate>()),
      options_(detail::event_gate::guard(events_, std::move(o))),
      owned_(own_callbacks ? detail::make_callback_context(events_) : nullptr),
      settings_(std::make_shared<detail::settings_of_map>(events_)) {}

CONFMAN_DECL void any_config_map::live_in(std::shared_ptr<detail::any_node> node) {
  node_ = std::move(node);
  map_ = &node_->map();
}

CONFMAN_DECL any_config_map::~any_config_map() {
  if (!node_) return;  // The constructor has thrown.
  if (node_->forked() || (owned_ && owned_->forked())) {
    settings_->detach_after_fork();
    detail::keep_for_ever(std::move(clients_));
    detail::keep_for_ever(std::move(locks_));
    detail::keep_for_ever(std::move(settings_));
    detail::keep_for_ever(std::move(node_));
    detail::keep_for_ever(std::move(owned_));
  } else {
    if (clients_) clients_->end();  // This comes first, because a client may be about to take a lock.
    // A callback that is still running must not create the lock manager, because nothing would stop it.
    std::call_once(locks_made_, [] {});
    // A lock() before the start may have created the lock thread in the parent process.
    if (locks_ && locks_->forked()) detail::keep_for_ever(std::exchange(locks_, nullptr));
    if (locks_) locks_->end();
    settings_->end();
    node_->close();
    if (locks_) locks_->finish();
    if (clients_) clients_->finish();
    events_->close();
    settings_->finish();
    if (owned_) owned_->finish();  // A running callback may still use the map.
  }
}

CONFMAN_DECL any_config_map::executor_type any_config_map::own_executor() const {
  return owned_->get_executor();
}

CONFMAN_DECL const std::shared_ptr<detail::any_node>& any_config_map::node_that_calls() const {
  if (owned_) (void)owned_->start();
  return node_;
}

CONFMAN_DECL failure any_config_map::start() {
  if (!may_block())
    return {errc::would_deadlock,
            "start() would deadlock on the map's own thread: call it from another thread"};
  if (node_->forked()) return failure(errc::process_forked);
  if (ended_) return {errc::stopped, "start() was already called: create a new map to start again"};
  try {
    if (owned_ && !owned_->start()) return failure(errc::process_forked);
  } catch (const std::system_error&) {
    return detail::no_more_threads();
  }
  ended_ = std::make_shared<detail::blocking_read>();
  const auto started = std::make_shared<detail::blocking_read>();
  node_->run(*ended_, ended_, started);
  settings_->begin(*node_);
  return reason(*node_, started->answer.wait());
}

CONFMAN_DECL failure any_config_map::wait() {
  if (!ended_) return {errc::stopped, "wait(): the map was not started with start()"};
  if (!may_block())
    return {errc::would_deadlock,
            "wait() would deadlock on the map's own thread: call it from another thread"};
  if (node_->forked()) return failure(errc::process_forked);
  const auto ended = ended_;
  const auto node = node_;
  const std::error_code code = ended->answer.wait();
  // If the map is being destroyed, another thread has probably called exit(), perhaps in on_event. Pause, so
  // that this thread (often the main one) does not end the process first with a different status.
  if (node->closing()) std::this_thread::sleep_for(std::chrono::seconds(1));
  return reason(*node, code);
}

CONFMAN_DECL failure any_config_map::reason(const detail::any_node& node, std::error_code code) {
  if (!code) return {};
  failure last = node.last_failure();
  return last.code == code ? last : failure(code, "config_map: " + code.message());
}

CONFMAN_DECL failure any_config_map::wait_until_ready(std::chrono::milliseconds limit) {
  if (!may_block()) return failure(errc::would_deadlock);
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  node_->when_ready_for_callers(*operation);
  const std::error_code none_yet = errc::timed_out;
  const std::error_code code = operation->answer.wait_for(std::min(limit, detail::longest_wait), none_yet);
  if (code == errc::stopped)
    if (failure why = last_failure()) return why;
  if (!code) settings_->follow();
  if (code != none_yet) return reason(*node_, code);
  node_->stop_waiting(operation->id, none_yet);
  const node_status now = node_->status();
  return {none_yet,
          "node " + std::to_string(options_.self) + " is not ready after " + std::to_string(limit.count()) +
              " ms: " +
              (now.problem ? now.problem.what
               : now.leader
                   ? "it is catching up with the leader, node " + std::to_string(now.leader.value()) +
                         "; wait longer"
                   : "no leader is known; check that a majority of the voters are running "
                     "and can reach each other (to bootstrap a new cluster, all members must be running)")};
}

CONFMAN_DECL bool any_config_map::may_block() const {
  if (node_->on_queue() || (owned_ && owned_->running_in_this_thread())) return false;
  node_->begin();  // This thread may be the one that runs the application's executor.
  return true;
}

CONFMAN_DECL std::vector<map_entry> any_config_map::list(key_prefix prefix) const {
  return detail::list_entries(map_->snapshot(), prefix);
}

CONFMAN_DECL std::vector<map_entry> any_config_map::list(key_prefix prefix, consistency freshness,
                                                         std::error_code& error) const {
  read_barrier(freshness, error);
  return error ? std::vector<map_entry>() : list(prefix);
}

CONFMAN_DECL std::vector<map_entry> any_config_map::list(key_prefix prefix, consistency freshness,
                                                         failure& error) const {
  std::vector<map_entry> entries = list(prefix, freshness, error.code);
  error = detail::failure_for("prefix", prefix, error.code);
  return entries;
}

CONFMAN_DECL std::vector<map_entry> any_config_map::list(key_prefix prefix, consistency freshness) const {
  return detail::or_throw([&](failure& error) { return list(prefix, freshness, error); });
}

CONFMAN_DECL void any_config_map::read_barrier(consistency freshness, std::error_code& error) const {
  error.clear();
  const std::optional<detail::read_mode> mode = freshness.wait_for;
  if (!mode) return;
  if (!may_block()) {
    error = errc::would_deadlock;
    return;
  }
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = node_->next_operation();
  operation->mode = *mode;
  operation->token = freshness.token;
  operation->keep(operation);
  error = node_->send(*operation);
  if (error) return operation->release();
  error = operation->answer.wait_for(timeout(), errc::timed_out);
}

CONFMAN_DECL std::optional<map_entry> any_config_map::get(std::string_view key, consistency freshness,
                                                          std::error_code& error) const {
  error = validate_key(key).code;
  if (!error) read_barrier(freshness, error);
  if (error) return std::nullopt;
  return get(key);
}

CONFMAN_DECL std::optional<map_entry> any_config_map::get(std::string_view key, consistency freshness,
                                                          failure& error) const {
  error = validate_key(key);
  if (error) return std::nullopt;
  std::optional<map_entry> found = get(key, freshness, error.code);
  error = detail::failure_for("key", key, error.code);
  return found;
}

CONFMAN_DECL std::optional<map_entry> any_config_map::get(std::string_view key, consistency freshness) const {
  return detail::or_throw([&](failure& error) { return get(key, freshness, error); });
}

CONFMAN_DECL detail::call_outcome<version> any_config_map::cluster_blocking(
    detail::cluster_request request, std::optional<std::string> backup_path) {
  if (!may_block()) return {failure(errc::would_deadlock)};
  const bool has_deadline = request.what != detail::cluster_operation::action::snapshot;
  const auto operation = detail::make_blocking<detail::blocking_cluster>();
  operation->id = node_->next_operation();
  std::move(request).fill(*operation);
  if (backup_path) {
    operation->backup_node = node_.get();
    operation->backup_path = *std::move(backup_path);
  }
  if (const std::error_code refused = node_->send(*operation))
    operation->finish({refused, refused.message()}, {});
  auto done = has_deadline ? operation->wait_for(timeout(), errc::outcome_unknown) : operation->wait();
  if (done.error && done.error.what.empty())
    done.error.what =
        done.error.code == errc::stopped
            ? "the map was destroyed before the call finished; the call may still have taken effect"
            : done.error.code.message();
  return done;
}

CONFMAN_DECL failure any_config_map::backup(std::string path) {
  if (failure refused = node_->check_backup()) return refused;
  path = detail::from_here(path);
  return cluster_blocking({detail::cluster_operation::action::snapshot, {}, {}}, std::move(path)).error;
}

CONFMAN_DECL detail::call_outcome<write_result> any_config_map::run_blocking(
    result<detail::prepared_write> write) {
  if (!write || !may_block()) {
    failure why = write ? failure(errc::would_deadlock) : write.error();
    node_->count_refused_write(why.code);
    return {std::move(why)};
  }
  const std::chrono::milliseconds limit = timeout(write->value.size() / max_piece_bytes);
  const bool is_upload = !write->value.empty() && node_->uploads() != nullptr;
  const auto operation = detail::make_blocking<detail::blocking_write>();
  operation->id = node_->next_operation();
  if (const std::error_code refused = detail::send_write(node_, *operation, *std::move(write)))
    operation->finish({refused, std::move(operation->why)}, {});
  if (is_upload) return detail::wait_for_upload(*operation, node_, limit);
  return operation->wait_for(limit, errc::outcome_unknown);
}

CONFMAN_DECL write_result any_config_map::put(std::string_view key, std::string_view value,
                                              const once& token_of_session, std::error_code& error) {
  return write_blocking(detail::command_kind::put, key, value, 0, error, token_of_session);
}

CONFMAN_DECL write_result any_config_map::erase(std::string_view key, const once& token_of_session,
                                                std::error_code& error) {
  return write_blocking(detail::command_kind::erase, key, {}, 0, error, token_of_session);
}

CONFMAN_DECL write_result any_config_map::put(std::string_view key, std::string_view value,
                                              std::error_code& error) {
  return write_blocking(detail::command_kind::put, key, value, 0, error);
}

CONFMAN_DECL write_result any_config_map::put(std::string_view key, std::string_view value) {
  return write_throwing(detail::command_kind::put, key, value, 0);
}

CONFMAN_DECL write_result any_config_map::erase(std::string_view key, std::error_code& error) {
  return write_blocking(detail::command_kind::erase, key, {}, 0, error);
}

CONFMAN_DECL write_result any_config_map::erase(std::string_view key) {
  return write_throwing(detail::command_kind::erase, key, {}, 0);
}

CONFMAN_DECL write_result any_config_map::compare_exchange(std::string_view key,
                                                           std::uint64_t expected_revision,
                                                           std::string_view value, std::error_code& error) {
  return write_blocking(detail::command_kind::compare_exchange, key, value, expected_revision, error);
}

CONFMAN_DECL write_result any_config_map::compare_erase(std::string_view key, std::uint64_t expected_revision,
                                                        std::error_code& error) {
  return write_blocking(detail::command_kind::compare_erase, key, {}, expected_revision, error);
}

CONFMAN_DECL write_result any_config_map::compare_exchange(std::string_view key,
                                                           std::uint64_t expected_revision,
                                                           std::string_view value) {
  return write_throwing(detail::command_kind::compare_exchange, key, value, expected_revision);
}

CONFMAN_DECL write_result any_config_map::compare_erase(std::string_view key,
                                                        std::uint64_t expected_revision) {
  return write_throwing(detail::command_kind::compare_erase, key, {}, expected_revision);
}

CONFMAN_DECL write_result any_config_map::put(std::string_view key, std::string_view value, failure& error) {
  return write_explained(detail::command_kind::put, key, value, 0, error);
}

CONFMAN_DECL write_result any_config_map::erase(std::string_view key, failure& error) {
  return write_explained(detail::command_kind::erase, key, {}, 0, error);
}

CONFMAN_DECL write_result any_config_map::compare_exchange(std::string_view key,
                                                           std::uint64_t expected_revision,
                                                           std::string_view value, failure& error) {
  return write_explained(detail::command_kind::compare_exchange, key, value, expected_revision, error);
}

CONFMAN_DECL write_result any_config_map::compare_erase(std::string_view key, std::uint64_t expected_revision,
                                                        failure& error) {
  return write_explained(detail::command_kind::compare_erase, key, {}, expected_revision, error);
}

CONFMAN_DECL write_result any_config_map::write_explained(detail::command_kind kind, std::string_view key,
                                                          std::string_view value, std::uint64_t expected,
                                                          failure& error) {
  result<detail::prepared_write> write = detail::prepare(options_, kind, key, value, expected, {});
  const bool is_valid = static_cast<bool>(write);
  auto done = run_blocking(std::move(write));
  // The message for an invalid write or a reserved key already names the key.
  const bool is_explained = !is_valid || (done.error.code == errc::bad_option && !done.error.what.empty());
  error = is_explained ? std::move(done.error) : detail::failure_for("key", key, done.error.code);
  return done.value;
}

CONFMAN_DECL write_result any_config_map::write_throwing(detail::command_kind kind, std::string_view key,
                                                         std::string_view value, std::uint64_t expected) {
  return detail::or_throw([&](failure& error) { return write_explained(kind, key, value, expected, error); });
}

CONFMAN_DECL commit_result any_config_map::commit(const transaction& t, const once& token_of_session,
                                                  std::error_code& error) {
  result<detail::prepared_commit> commit = detail::prepare_commit(options_, t, token_of_session);
  auto done = commit ? run_blocking(std::move(commit->write)) : run_blocking(commit.error());
  error = done.error.code;
  return detail::explain_commit(commit ? commit->items.view() : std::string_view(), error, done.value,
                                std::move(done.error.what), map_);
}

CONFMAN_DECL commit_result any_config_map::commit(const transaction& t, failure& error) {
  commit_result done = commit(t, error.code);
  error = {error.code, done.what};
  return done;
}

CONFMAN_DECL commit_result any_config_map::commit(const transaction& t) {
  return detail::or_throw([&](failure& error) { return commit(t, error); });
}

CONFMAN_DECL failure any_config_map::change_members(std::vector<member_change> changes) {
  return cluster_blocking({detail::cluster_operation::action::change_members, std::move(changes), {}}).error;
}

CONFMAN_DECL failure any_config_map::change_members(std::vector<member_change> changes, forced_t) {
  return cluster_blocking({detail::cluster_operation::action::change_members, std::move(changes), {}, true})
      .error;
}

CONFMAN_DECL failure any_config_map::transfer_leadership(std::uint64_t to) {
  return cluster_blocking({detail::cluster_operation::action::transfer, {}, node_id(to)}).error;
}

CONFMAN_DECL result<version> any_config_map::take_snapshot() {
  const auto answer = cluster_blocking({detail::cluster_operation::action::snapshot, {}, {}});
  if (answer.error) return answer.error;
  return answer.value;
}

CONFMAN_DECL std::uint64_t any_config_map::open_session(std::chrono::milliseconds time_to_live,
                                                        std::error_code& error) {
  const auto done =
      run_blocking(detail::prepare_session(options_, detail::command_kind::session_open, 0, time_to_live));
  error = done.error.code;
  return done.value.revision;
}

CONFMAN_DECL write_result any_config_map::write_blocking(detail::command_kind kind, std::string_view key,
                                                         std::string_view value, std::uint64_t expected,
                                                         std::error_code& error,
                                                         const once& token_of_session) {
  const auto done = run_blocking(detail::prepare(options_, kind, key, value, expected, token_of_session));
  error = done.error.code;
  return done.value;
}

CONFMAN_DECL std::chrono::milliseconds any_config_map::timeout(std::size_t more_pieces) const {
  return options_.request_timeout * static_cast<std::int64_t>(more_pieces + 1) +
         std::chrono::milliseconds(500);
}

CONFMAN_DECL failure any_config_map::attach_settings(settings& which, std::string_view below) {
  if (!below.starts_with('/') || !below.ends_with('/') || !detail::is_valid_key(below))
    return {errc::bad_option, detail::worded("[[config_map::attach()]]: ") + detail::quoted(below) +
                                  " is not a valid prefix: it must begin and end with '/', such as /prod/"};
  if (node_->forked()) return failure(errc::process_forked);
  return settings_->add(which, below, node_, owned_ ? owned_->keep_alive() : nullptr,
                        options_.request_timeout);
}

namespace detail {

CONFMAN_DECL live_session hold_live(std::weak_ptr<any_node> node, std::shared_ptr<lease_state> lease) {
  return live_session(std::make_shared<live_hold>(std::move(lease), [node = std::move(node)] {
    const std::shared_ptr<any_node> n = node.lock();
    if (!n) return;
    try {
      n->send_always(*new wake_request());
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the next tick sees the change
    }
  }));
}

CONFMAN_DECL live_session opened_live(live_session session, lease_state& lease, std::error_code code,
                                      const apply_result& answer) {
  if (!code) {
    lease.opened(answer.revision, answer.previous_revision);
    return session;
  }
  session.close();
  return {};
}

CONFMAN_DECL result<prepared_write> prepare_revocation(const options& o, std::uint64_t live_session_id) {
  if (live_session_id == 0)
    return failure(errc::bad_option,
                   "0 is not a valid lease (live session) id: use the id that map_entry::owner() returns");
  const std::string value = pack_numbers({live_session_id});
  command_view command = command_by(o, command_kind::live_revoke);
  command.value = value;
  prepared_write write;
  write.command = encode(command);
  write.repeatable = true;
  return write;
}

}  // namespace detail

CONFMAN_DECL failure any_config_map::check_time_to_live(std::chrono::milliseconds time_to_live) const {
  return detail::check_time_to_live(time_to_live, options_.election_timeout);
}

CONFMAN_DECL live_session any_config_map::open_live(std::chrono::milliseconds time_to_live,
                                                    std::error_code& error) {
  error = check_time_to_live(time_to_live).code;
  if (!error && !may_block()) error = errc::would_deadlock;
  if (error) return node_->count_refused_write(error), live_session();
  const auto lease = std::make_shared<detail::lease_state>(time_to_live);
  const live_session session = detail::hold_live(node_, lease);
  const auto operation = detail::make_blocking<detail::blocking_write>();
  operation->id = node_->next_operation();
  operation->live = lease;
  if (const std::error_code refused = node_->send(*operation)) {
    node_->count_refused_write(refused);
    operation->finish({refused, {}}, {});
  }
  const auto done = operation->wait_for(timeout(), errc::outcome_unknown);
  error = done.error.code;
  return detail::opened_live(session, *lease, error, done.value);
}

}  // namespace confman
