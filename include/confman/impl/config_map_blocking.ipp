#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/impl/config_map_attached.hpp"
#include "confman/impl/config_map_events.hpp"
#include "confman/runtime/blocking_operation.hpp"
#include "confman/runtime/caught.hpp"
#include "confman/runtime/longest_wait.hpp"

namespace confman {

namespace detail {

// Where the map's own thread calls functions of the user's: one that throws must not end a member.
[[nodiscard]] inline std::shared_ptr<owned_context> make_context_of_calls(
    std::shared_ptr<event_gate> events) {
  return std::make_shared<owned_context>("confman calls", [events = std::move(events)] {
    events->report({errc::bad_value, "a callback threw an exception: " + what_was_thrown()});
  });
}

CONFMAN_DECL void tell_host(const any_node& node, const std::shared_ptr<event_gate>& events,
                            failure mistake) {
  if (node.forked()) return;
  (void)post_to_host(node.executor(),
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
    (void)post_to_host(of->executor(), [events, ended = std::move(ended)] {
      if (const std::shared_ptr<event_gate> gate = events.lock()) gate->report(ended);
    });
  };
}

}  // namespace detail

CONFMAN_DECL any_config_map::any_config_map(options o, bool own_callbacks)
    : events_(std::make_shared<detail::event_gate>()),
      options_(detail::event_gate::guard(events_, std::move(o))),
      owned_(own_callbacks ? detail::make_context_of_calls(events_) : nullptr),
      settings_(std::make_shared<detail::settings_of_map>(events_)) {}

CONFMAN_DECL void any_config_map::live_in(std::shared_ptr<any_node> node) {
  node_ = std::move(node);
  map_ = &node_->map();
}

CONFMAN_DECL any_config_map::~any_config_map() {
  if (!node_) return;  // the constructor has thrown
  if (node_->forked() || (owned_ && owned_->forked())) {
    settings_->leave_behind();
    detail::keep_for_ever(std::move(clients_));
    detail::keep_for_ever(std::move(locks_));
    detail::keep_for_ever(std::move(settings_));
    detail::keep_for_ever(std::move(node_));
    detail::keep_for_ever(std::move(owned_));
  } else {
    if (clients_) clients_->end();  // first: a client may be about to take the first lock
    // A callback that is still running must not start the first lock desk, because nothing would end it.
    std::call_once(locks_made_, [] {});
    // A lock() before the map ran has started the desk's thread alone, and that may be in the parent.
    if (locks_ && locks_->forked()) detail::keep_for_ever(std::exchange(locks_, nullptr));
    if (locks_) locks_->end();
    settings_->end();
    node_->close();
    if (locks_) locks_->finish();
    if (clients_) clients_->finish();
    events_->close();
    if (owned_) owned_->finish();  // a callback that still runs may use the map
  }
}

CONFMAN_DECL any_config_map::executor_type any_config_map::own_executor() const {
  return owned_->get_executor();
}

CONFMAN_DECL const std::shared_ptr<any_node>& any_config_map::node_that_calls() const {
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
    return no_more_threads();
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
  // The map is destroyed while this thread waits for it: another thread has called exit(), perhaps in
  // on_event. That thread ends the process with its status if this one, often the main one, doesn't do so
  // first.
  if (node->closing()) std::this_thread::sleep_for(std::chrono::seconds(1));
  return reason(*node, code);
}

CONFMAN_DECL failure any_config_map::reason(const any_node& node, std::error_code code) {
  if (!code) return {};
  failure last = node.last_failure();
  return last.code == code ? last : failure(code, "config_map: " + code.message());
}

CONFMAN_DECL failure any_config_map::wait_until_ready(std::chrono::milliseconds limit) {
  if (!may_block()) return failure(errc::would_deadlock);
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  node_->when_ready(*operation);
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
              (now.leader
                   ? "it is catching up with the leader, node " + std::to_string(now.leader.value()) +
                         "; wait longer"
                   : "no leader is known; check that a majority of the members are running "
                     "and can reach each other (to bootstrap a new cluster, all members must be running)")};
}

CONFMAN_DECL bool any_config_map::may_block() const {
  if (node_->on_queue() || (owned_ && owned_->running_in_this_thread())) return false;
  node_->begin();  // this thread may be the one that is to run the host's executor
  return true;
}

CONFMAN_DECL std::vector<map_entry> any_config_map::list(key_prefix prefix) const {
  std::vector<map_entry> entries;
  const map_snapshot view = map_->snapshot();
  view.for_each_prefix(prefix, {}, [&](const record& r) {
    entries.emplace_back(r);
    return true;
  });
  return entries;
}

CONFMAN_DECL void any_config_map::read_barrier(consistency freshness, std::error_code& error) const {
  error.clear();
  const std::optional<read_mode> mode = freshness.wait_for;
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
  error = operation->answer.wait_for(patience(), errc::timed_out);
}

CONFMAN_DECL std::optional<map_entry> any_config_map::get(std::string_view key, consistency freshness,
                                                          std::error_code& error) const {
  error = validate_key(key).code;
  if (!error) read_barrier(freshness, error);
  if (error) return std::nullopt;
  return get(key);
}

CONFMAN_DECL detail::cluster_answer any_config_map::cluster_blocking(detail::cluster_request request) {
  if (!may_block()) return {failure(errc::would_deadlock), {}};
  const bool has_deadline = request.what != cluster_operation::action::snapshot;
  const auto operation = std::make_shared<detail::blocking_cluster>();
  operation->id = node_->next_operation();
  std::move(request).fill(*operation);
  operation->keep(operation);
  if (const std::error_code refused = node_->send(*operation)) {
    operation->release();
    return {{refused, refused.message()}, {}};
  }
  if (!has_deadline) return operation->answer.wait();
  return operation->answer.wait_for(patience(), {failure(errc::outcome_unknown), {}});
}

CONFMAN_DECL failure any_config_map::backup(std::string path) {
  if (!may_block()) return failure(errc::would_deadlock);
  path = detail::from_here(path);
  const auto operation = std::make_shared<detail::blocking_backup<any_node>>(*node_, std::move(path));
  operation->id = node_->next_operation();
  operation->keep(operation);
  if (const std::error_code refused = node_->send(*operation)) {
    operation->release();
    return {refused, refused.message()};
  }
  return operation->answer.wait();
}

CONFMAN_DECL write_result any_config_map::run_blocking(result<detail::prepared_write> write,
                                                       std::error_code& error) {
  if (!write || !may_block()) {
    error = write ? make_error_code(errc::would_deadlock) : write.error().code;
    node_->count_refused_write(error);
    return {};
  }
  const std::chrono::milliseconds limit = patience(write->value.size() / max_piece_bytes);
  const auto operation = std::make_shared<detail::blocking_write>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  error = detail::send_write(node_, *operation, *std::move(write));
  if (error) return operation->release(), write_result{};
  const detail::write_answer answer = operation->answer.wait_for(limit, {errc::outcome_unknown, {}});
  error = answer.code;
  return answer.outcome;
}

CONFMAN_DECL write_result any_config_map::write_throwing(command_kind kind, std::string_view key,
                                                         std::string_view value, std::uint64_t expected) {
  std::error_code error;
  const write_result outcome = write_blocking(kind, key, value, expected, error);
  if (error) {
    // Refused before it was sent: then there is more to say than the code does.
    const result<detail::prepared_write> write = detail::prepare(options_, kind, key, value, expected, {});
    detail::throw_failure(write ? failure{error, "key " + detail::quoted(key) + ": " + error.message()}
                                : write.error());
  }
  return outcome;
}

CONFMAN_DECL commit_result any_config_map::commit(const transaction& t, const once& token_of_session,
                                                  std::error_code& error) {
  const auto refuse = [&error](std::error_code code, std::string why = {}) {
    error = code;
    return detail::explain_commit({}, code, {}, std::move(why));
  };
  result<detail::prepared_commit> commit = detail::prepare_commit(options_, t, token_of_session);
  if (!commit || !may_block()) {
    const failure why = commit ? failure(errc::would_deadlock) : commit.error();
    node_->count_refused_write(why.code);
    return refuse(why.code, why.what);
  }
  const std::chrono::milliseconds limit = patience(commit->write.value.size() / max_piece_bytes);
  const auto operation = std::make_shared<detail::blocking_commit>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  if (const std::error_code refused = detail::send_write(node_, *operation, std::move(commit->write))) {
    operation->release();
    return refuse(refused);
  }
  detail::commit_answer answer = operation->answer.wait_for(limit, {errc::outcome_unknown, {}, {}});
  error = answer.code;
  return detail::explain_commit(commit->items.view(), answer.code, answer.outcome, std::move(answer.why),
                                map_);
}

CONFMAN_DECL commit_result any_config_map::commit(const transaction& t) {
  std::error_code error;
  commit_result done = commit(t, error);
  if (error) detail::throw_failure({error, done.what});
  return done;
}

CONFMAN_DECL failure any_config_map::change_members(std::vector<member_change> changes) {
  return cluster_blocking({cluster_operation::action::change_members, std::move(changes), {}}).error;
}

CONFMAN_DECL failure any_config_map::change_members(std::vector<member_change> changes, forced_t) {
  return cluster_blocking({cluster_operation::action::change_members, std::move(changes), {}, true}).error;
}

CONFMAN_DECL failure any_config_map::transfer_leadership(std::uint64_t to) {
  return cluster_blocking({cluster_operation::action::transfer, {}, node_id(to)}).error;
}

CONFMAN_DECL result<version> any_config_map::take_snapshot() {
  const detail::cluster_answer answer = cluster_blocking({cluster_operation::action::snapshot, {}, {}});
  if (answer.error) return answer.error;
  return answer.at;
}

CONFMAN_DECL std::uint64_t any_config_map::open_session(std::chrono::milliseconds time_to_live,
                                                        std::error_code& error) {
  return run_blocking(detail::prepare_session(options_, command_kind::session_open, 0, time_to_live), error)
      .revision;
}

CONFMAN_DECL write_result any_config_map::write_blocking(command_kind kind, std::string_view key,
                                                         std::string_view value, std::uint64_t expected,
                                                         std::error_code& error,
                                                         const once& token_of_session) {
  return run_blocking(detail::prepare(options_, kind, key, value, expected, token_of_session), error);
}

CONFMAN_DECL std::chrono::milliseconds any_config_map::patience(std::size_t more_pieces) const {
  return options_.request_timeout * static_cast<std::int64_t>(more_pieces + 1) +
         std::chrono::milliseconds(500);
}

CONFMAN_DECL failure any_config_map::attach_settings(settings& which, std::string_view below) {
  if (!below.starts_with('/') || !below.ends_with('/') || !detail::is_valid_key(below))
    return {errc::bad_option, "config_map::attach(): " + detail::quoted(below) +
                                  " is not a valid prefix: it must begin and end with '/', such as /prod/"};
  if (node_->forked()) return failure(errc::process_forked);
  return settings_->add(
      std::make_shared<detail::attached_settings>(node_, events_, owned_ ? owned_->keep_alive() : nullptr,
                                                  below, options_.request_timeout),
      which);
}

}  // namespace confman
