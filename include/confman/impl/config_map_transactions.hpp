// The members of any_config_map that change many keys at once, or one by its value.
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
  // All that is needed of the options, which may be gone before this ends.
  options limits;
  limits.self = options_.self;
  limits.max_value_bytes = options_.max_value_bytes;
  auto prepare = [limits = std::move(limits)](command_kind kind, std::string_view of, std::string_view value,
                                              std::uint64_t expected) {
    return detail::prepare(limits, kind, of, value, expected, {});
  };
  const std::shared_ptr<any_node>& node = node_that_calls();
  return asio::async_compose<CompletionToken, void(std::error_code, write_result)>(
      detail::update_steps<any_node, Change, decltype(prepare)>(node, key, std::move(change),
                                                                std::move(prepare), options_.request_timeout),
      token, node->executor());
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change, std::error_code& error) {
  if (error = validate_key(key).code; error) {
    node_->count_refused_write(error);
    return {};
  }
  const auto deadline = std::chrono::steady_clock::now() + options_.request_timeout;
  for (bool confirmed = false;;) {
    const auto plan = detail::planned_update::make(*map_, key, change);
    if (plan.what.what() != edit::action::keep) {
      const write_result done = write_blocking(plan.kind(), key, plan.what.value(), plan.seen, error);
      if (error != errc::compare_failed || std::chrono::steady_clock::now() > deadline) return done;
      confirmed = false;
    } else if (confirmed) {
      return plan.kept();
    } else {
      // It may have kept what was replaced long ago, elsewhere.
      read_barrier(linearizable, error);
      if (error) return {};
      confirmed = true;
    }
  }
}

template <class Change>
write_result any_config_map::update(std::string_view key, Change change) {
  std::error_code error;
  const write_result done = update(key, std::move(change), error);
  if (error) detail::throw_failure(detail::explain_update(key, error));
  return done;
}

}  // namespace confman
