#pragma once

#include <chrono>
#include <memory>
#include <utility>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/node/any_node.hpp"

namespace confman::detail {

CONFMAN_DECL any_node::any_node(node_setup setup, const history_limits& history, const watch_limits& watches,
                                hybrid_clock::machine_clock base_clock)
    : node_base(std::move(setup)),
      machine_(std::make_unique<map_state>(history)),
      clock_(std::chrono::milliseconds(500), std::move(base_clock)),
      map_(*machine_),
      watch_limits_(watches) {}

CONFMAN_DECL any_node::any_node(node_setup setup, map_reader& map, const watch_limits& watches)
    : node_base(std::move(setup)), map_(map), watch_limits_(watches) {}

CONFMAN_DECL any_node::~any_node() = default;

CONFMAN_DECL bool any_node::awaits_write(std::uint64_t session, std::uint64_t sequence) const noexcept {
  return machine_->sessions().awaits(session, sequence);
}

struct queued_control_message final : node_request {
  void deliver(request_receiver& to) override {
    const std::unique_ptr<queued_control_message> self(this);
    to.accept_control(peer, bytes);
  }
  void discard() noexcept override { delete this; }

  node_id peer;
  shared_bytes bytes;
};

CONFMAN_DECL void any_node::send_control(node_id peer, shared_bytes bytes) {
  if (state_ == state::stopped) return;  // Nothing may drain the queue any more.
  auto request = std::make_unique<queued_control_message>();
  request->peer = peer;
  request->bytes = std::move(bytes);
  send_always(*request.release());
}

// The request owns itself while it is queued.
struct queued_lease_call final : node_request {
  void deliver(request_receiver& to) override {
    const std::unique_ptr<queued_lease_call> self(this);
    to.accept_lease_call(std::move(call), std::move(done));
  }
  void discard() noexcept override { delete this; }

  lease_call call;
  lease_handler done;
};

CONFMAN_DECL void any_node::submit_lease_call(lease_call call, lease_handler done) {
  auto request = std::make_unique<queued_lease_call>();
  request->call = std::move(call);
  request->done = std::move(done);
  if (const std::error_code refused = send(*request))
    return request->done({failure(refused, refused.message())});
  (void)request.release();
}

}  // namespace confman::detail
