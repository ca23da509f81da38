// This file defines the templates of any_config_map for transactions and updates.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/config_map.hpp"

namespace confman {

template <class CompletionToken>
auto any_config_map::async_commit(const transaction& t, const once& token_of_session,
                                  CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, commit_result)>(
      detail::initiate_commit<any_node>(node_that_calls()), token,
      detail::prepare_commit(options_, t, token_of_session));
}

template <class Change, class CompletionToken>
auto any_config_map::async_update(std::string_view key, Change change, CompletionToken&& token) {
  const std::shared_ptr<any_node>& node = node_that_calls();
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
  error = error ? detail::explain_update(key, error.code) : failure();
  return done;
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change) {
  failure error;
  const write_result done = update(key, std::move(change), error);
  if (error) detail::throw_failure(error);
  return done;
}

}  // namespace confman
