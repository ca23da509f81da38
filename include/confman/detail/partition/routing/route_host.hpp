// This interface is the router's view of the host below it.
#pragma once

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/partition/host/host_owner.hpp"

namespace confman::detail {

// Each function is that of the same name in class host. Tests put a cluster here whose every step they
// choose.
class route_host {
 public:
  virtual ~route_host() = default;

  virtual void set_listener(host_listener* listener) = 0;
  virtual void tick(tick_count passed) = 0;
  [[nodiscard]] virtual tick_count quiet_ticks() const = 0;
  virtual bool pump() = 0;
  virtual void stop() = 0;

  virtual void submit(partition_id partition, write_operation& operation) = 0;
  virtual void submit(partition_id partition, read_operation& operation) = 0;
  [[nodiscard]] virtual bool commits_early(partition_id, const shared_bytes& /*command*/) { return false; }
  virtual void send(node_id to, std::uint8_t service, shared_bytes bytes) = 0;

  [[nodiscard]] virtual node_id self() const noexcept = 0;
  [[nodiscard]] virtual tick_count now() const noexcept = 0;
  [[nodiscard]] virtual const shard_map& shards() const noexcept = 0;
  [[nodiscard]] virtual bool ready() const noexcept { return true; }
  [[nodiscard]] virtual bool silent(node_id peer) const noexcept = 0;
  [[nodiscard]] virtual bool serves(partition_id partition) const noexcept = 0;
  [[nodiscard]] virtual node_id leader_of(partition_id partition) const noexcept = 0;
  [[nodiscard]] virtual const map_state* state(group_id group) const noexcept = 0;
};

}  // namespace confman::detail
