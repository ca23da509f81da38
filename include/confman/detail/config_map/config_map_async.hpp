// Defines the member templates of any_config_map, and the operations that only they need.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/detail/config_map/scope_keys.hpp"

namespace confman {

template <class CompletionToken>
auto any_config_map::async_commit(const transaction& t, const once& token_of_session,
                                  CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, commit_result)>(
      detail::initiate_commit<detail::any_node>(node_that_calls()), token,
      detail::prepare_commit(options_, t, token_of_session));
}

template <class Change, class CompletionToken>
auto any_config_map::async_update(std::string_view key, Change change, CompletionToken&& token) {
  const std::shared_ptr<detail::any_node>& node = node_that_calls();
  return detail::start_update(detail::map_update_store{options_.self, options_.max_value_bytes}, node, key,
                              std::move(change), options_.request_timeout, node->executor(),
                              std::forward<CompletionToken>(token));
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change, std::error_code& error) {
  if (error = validate_key(key).code; error) {
    node_->count_refused_write(error);
    return {};
  }
  const auto done = detail::run_update<write_result>(
      true, options_.request_timeout, change,
      [&](bool confirmed) {
        detail::call_outcome<std::optional<map_entry>> now;
        now.value = get(key, confirmed ? linearizable : local, now.error.code);
        return now;
      },
      [&](const detail::planned_update& plan) {
        return run_blocking(detail::prepare(options_, plan.kind(), key, plan.wanted.value(), plan.seen, {}));
      });
  error = done.error.code;
  return done.value;
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change, failure& error) {
  const write_result done = update(key, std::move(change), error.code);
  const std::error_code code = error.code;
  error = code == errc::bad_option ? node_->check_write_key(key) : failure();
  if (code && !error) error = detail::explain_update(key, code);
  return done;
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change) {
  return detail::or_throw([&](failure& error) { return update(key, std::move(change), error); });
}

namespace detail {

// Creates the live_session for `lease`. It wakes the node's Raft thread when the lease needs attention.

[[nodiscard]] CONFMAN_DECL live_session hold_live(std::weak_ptr<any_node> node,
                                                  std::shared_ptr<lease_state> lease);
// Finishes an attempt to open `session`. Returns that session, or an empty one if the attempt failed.
[[nodiscard]] CONFMAN_DECL live_session opened_live(live_session session, lease_state& lease,
                                                    std::error_code code, const apply_result& answer);

template <class Handler>
class handler_live final : public handler_operation<handler_live<Handler>, write_operation, Handler> {
  using base = handler_operation<handler_live, write_operation, Handler>;

 public:
  handler_live(Handler&& handler, const asio::any_io_executor& executor, live_session session)
      : base(std::move(handler), executor), session_(std::move(session)) {}
  void complete(std::error_code code, const apply_result& answer) override {
    this->count_write(code);
    live_session session = opened_live(std::move(session_), *this->live, code, answer);
    base::bound::post(this->take(), code, std::move(session));
  }

 private:
  live_session session_;
};

class initiate_live : public initiation<any_node> {
 public:
  using initiation::initiation;

  template <class Handler>
  void operator()(Handler&& handler, std::chrono::milliseconds time_to_live, std::error_code refused,
                  lease_holder holder = lease_holder::application) const {
    // A rejected time to live could overflow when converted to nanoseconds.
    auto lease = std::make_shared<lease_state>(refused ? std::chrono::milliseconds() : time_to_live, holder);
    auto* operation = make<handler_live<std::decay_t<Handler>>, cancel_wait>(
        with_effects, std::forward<Handler>(handler), hold_live(node_, lease));
    operation->live = std::move(lease);
    if (refused) return refuse(*operation, refused);
    submit(operation);
  }
};

}  // namespace detail

template <class CompletionToken>
auto any_config_map::async_open_live(std::chrono::milliseconds time_to_live, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, live_session)>(
      detail::initiate_live(node_that_calls()), token, time_to_live, check_time_to_live(time_to_live).code);
}

template <class CompletionToken>
auto any_config_map::async_revoke_live(std::uint64_t live_session_id, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, write_result)>(
      detail::initiate_write<detail::any_node>(node_that_calls()), token,
      detail::prepare_revocation(options_, live_session_id));
}

namespace detail {

// Runs the node, and then lets the attached settings wait for the member to catch up.
class initiate_run_of_map : public initiate_run<any_node> {
 public:
  initiate_run_of_map(std::shared_ptr<any_node> node, std::shared_ptr<settings_of_map> attached)
      : initiate_run<any_node>(std::move(node)), attached_(std::move(attached)) {}

  template <class Handler, class Finish>
  void operator()(Handler&& handler, Finish finish) const {
    initiate_run<any_node>::operator()(std::forward<Handler>(handler), std::move(finish));
    attached_->begin(*node_);
  }

 private:
  std::shared_ptr<settings_of_map> attached_;
};

// The Raft thread only takes a snapshot for a list. list_below reads it on the handler's executor.
struct finish_snapshot {
  const map_reader* map;  // The map is alive, because its node completes the operation.

  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    Bound::post(std::move(bound), code, code ? std::nullopt : std::optional(map->snapshot()));
  }
};
struct list_below {
  std::string prefix;

  [[nodiscard]] std::vector<map_entry> operator()(const std::optional<map_snapshot>& now) const {
    return now ? list_entries(*now, prefix) : std::vector<map_entry>();
  }
};

}  // namespace detail

template <class CompletionToken>
auto any_config_map::async_run(CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code)>(
      detail::initiate_run_of_map(node_that_calls(), settings_), token, detail::finish_plain{});
}

template <class CompletionToken>
auto any_config_map::async_ready(CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code)>(
      detail::initiate_ready<detail::any_node>(node_that_calls()), token,
      detail::finish_ready{node_->executor(), settings_});
}

template <class CompletionToken>
auto any_config_map::async_get(std::string_view key, consistency freshness, CompletionToken&& token) {
  const std::error_code refused = validate_key(key).code;
  return asio::async_initiate<CompletionToken, void(std::error_code, std::optional<map_entry>)>(
      detail::initiate_read<detail::any_node>(node_that_calls()), token,
      refused ? std::nullopt : freshness.wait_for, freshness.token,
      detail::finish_get{map_, std::string(key), refused});
}

template <class CompletionToken>
auto any_config_map::async_list(key_prefix prefix, consistency freshness, CompletionToken&& token) {
  auto lists =
      detail::change_answer(std::forward<CompletionToken>(token), detail::list_below{std::string(prefix)});
  return asio::async_initiate<decltype(lists), void(std::error_code, std::optional<map_snapshot>)>(
      detail::initiate_read<detail::any_node>(node_that_calls()), lists, freshness.wait_for, freshness.token,
      detail::finish_snapshot{map_});
}

template <class CompletionToken>
auto any_config_map::async_read_barrier(consistency freshness, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code)>(
      detail::initiate_read<detail::any_node>(node_that_calls()), token, freshness.wait_for, freshness.token,
      detail::finish_plain{});
}

template <class CompletionToken>
auto any_config_map::async_change_members(std::vector<member_change> changes, CompletionToken&& token) {
  return cluster({detail::cluster_operation::action::change_members, std::move(changes), {}},
                 detail::finish_at{}, std::forward<CompletionToken>(token));
}

template <class CompletionToken>
auto any_config_map::async_change_members(std::vector<member_change> changes, forced_t,
                                          CompletionToken&& token) {
  return cluster({detail::cluster_operation::action::change_members, std::move(changes), {}, true},
                 detail::finish_at{}, std::forward<CompletionToken>(token));
}

template <class CompletionToken>
auto any_config_map::async_transfer_leadership(std::uint64_t to, CompletionToken&& token) {
  return cluster<void(std::error_code)>({detail::cluster_operation::action::transfer, {}, node_id(to)},
                                        detail::finish_without_place{}, std::forward<CompletionToken>(token));
}

template <class CompletionToken>
auto any_config_map::async_backup(std::string path, CompletionToken&& token) {
  path = detail::from_here(path);
  return cluster({detail::cluster_operation::action::snapshot, {}, {}, false, node_->check_backup()},
                 detail::finish_backup<detail::any_node>{node_.get(), std::move(path)},
                 std::forward<CompletionToken>(token));
}

template <class CompletionToken>
auto any_config_map::write(detail::command_kind kind, std::string_view key, std::string_view value,
                           std::uint64_t expected, const once& token_of_session, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, write_result)>(
      detail::initiate_write<detail::any_node>(node_that_calls()), token,
      detail::prepare(options_, kind, key, value, expected, token_of_session));
}

template <class CompletionToken>
auto any_config_map::session(detail::command_kind kind, std::uint64_t id,
                             std::chrono::milliseconds time_to_live, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, write_result)>(
      detail::initiate_write<detail::any_node>(node_that_calls()), token,
      detail::prepare_session(options_, kind, id, time_to_live));
}

}  // namespace confman
