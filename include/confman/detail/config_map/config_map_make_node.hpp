// Defines make_node(), and so includes the whole implementation of a member.
#pragma once

#include <memory>
#include <utility>

#include "confman/detail/config_map/config_map_node.hpp"
#include "confman/detail/node/member/member_node.hpp"

namespace confman::detail {

// Validates the user's options, and converts them to the node's options.
[[nodiscard]] CONFMAN_DECL node_options translate(const options& o);

template <class Transport, class Storage>
std::shared_ptr<any_node> make_node(node_plan<Transport, Storage>&& plan) {
  node_options o = translate(plan.o);
  o.own_callbacks = plan.own_callbacks;
  return std::make_shared<member_node<Transport, Storage>>(
      std::move(plan.application), std::move(o), std::move(plan.make_transport), std::move(plan.storage));
}

}  // namespace confman::detail
