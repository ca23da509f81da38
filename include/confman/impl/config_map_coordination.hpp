// The members of any_config_map that open live sessions.
#pragma once

#include <chrono>
#include <memory>
#include <system_error>
#include <utility>

#include "confman/config_map.hpp"

namespace confman {

namespace detail {

[[nodiscard]] CONFMAN_DECL live_session hold_live(std::weak_ptr<any_node> node,
                                                  std::shared_ptr<live_claim> claim);
// The result of an attempt to open `session`: that session, or an empty one if the attempt has failed.
[[nodiscard]] CONFMAN_DECL live_session opened_live(live_session session, live_claim& claim,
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
                  lease_holder holder = lease_holder::host) const {
    // A time that was refused may be too long to count in nanoseconds.
    auto claim = std::make_shared<live_claim>(refused ? std::chrono::milliseconds() : time_to_live, holder);
    auto* operation = make<handler_live<std::decay_t<Handler>>, cancel_wait>(
        with_effects, std::forward<Handler>(handler), hold_live(node_, claim));
    operation->live = std::move(claim);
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
      detail::initiate_write<any_node>(node_that_calls()), token,
      detail::prepare_revocation(options_, live_session_id));
}

}  // namespace confman
