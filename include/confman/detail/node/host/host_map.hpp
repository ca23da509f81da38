// A host_map is the map that partitioned_map::config() returns. It owns the host's node and callback thread.
#pragma once

#include <memory>
#include <optional>

#include "confman/config_map.hpp"
#include "confman/detail/node/host/host_calls.hpp"

namespace confman::detail {

class host_map final : public any_config_map {
 public:
  // Without an executor, callbacks run on the map's own thread.
  CONFMAN_DECL host_map(std::optional<executor_type> executor, options o, const partitioning& how);

  // Returns the node, whose any_node side is the config space.
  [[nodiscard]] std::shared_ptr<any_host_node> node() const noexcept {
    return std::static_pointer_cast<any_host_node>(node_);
  }
};

}  // namespace confman::detail
