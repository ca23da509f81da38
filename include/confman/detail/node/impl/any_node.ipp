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

}  // namespace confman::detail
