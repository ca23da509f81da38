#pragma once

#include <memory>
#include <utility>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/node/any_node.hpp"

namespace confman::detail {

CONFMAN_DECL any_node::any_node(node_setup setup, const history_limits& history, const watch_limits& watches)
    : node_base(std::move(setup)),
      machine_(std::make_unique<map_state>(history)),
      map_(*machine_),
      watch_limits_(watches) {}

CONFMAN_DECL any_node::any_node(node_setup setup, map_reader& map, const watch_limits& watches)
    : node_base(std::move(setup)), map_(map), watch_limits_(watches) {}

CONFMAN_DECL any_node::~any_node() = default;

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
