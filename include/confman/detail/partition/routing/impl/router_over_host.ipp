// This adapter connects the router to the real host.
#pragma once

#include <memory>
#include <utility>

#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/routing/route_host.hpp"
#include "confman/detail/partition/routing/router.hpp"

namespace confman::detail {

class routed_host final : public route_host {
 public:
  explicit routed_host(host& below) noexcept : host_(below) {}

  void set_listener(host_listener* listener) override { host_.set_listener(listener); }
  void tick(tick_count passed) override { host_.tick(passed); }
  [[nodiscard]] tick_count quiet_ticks() const override { return host_.quiet_ticks(); }
  bool pump() override { return host_.pump(); }
  void stop() override { host_.stop(); }

  void submit(partition_id partition, write_operation& o) override { host_.submit(partition, o); }
  void submit(partition_id partition, read_operation& o) override { host_.submit(partition, o); }
  [[nodiscard]] bool commits_early(partition_id partition, const shared_bytes& command) override {
    return host_.commits_early(partition, command);
  }
  void send(node_id to, std::uint8_t service, shared_bytes bytes) override {
    host_.send(to, service, std::move(bytes));
  }

  [[nodiscard]] node_id self() const noexcept override { return host_.self(); }
  [[nodiscard]] tick_count now() const noexcept override { return host_.now(); }
  [[nodiscard]] const shard_map& shards() const noexcept override { return host_.shards(); }
  [[nodiscard]] bool ready() const noexcept override { return host_.ready(); }
  [[nodiscard]] bool silent(node_id peer) const noexcept override { return host_.silent(peer); }
  [[nodiscard]] bool serves(partition_id p) const noexcept override { return host_.serves(p); }
  [[nodiscard]] node_id leader_of(partition_id p) const noexcept override { return host_.leader_of(p); }
  [[nodiscard]] const map_state* state(group_id id) const noexcept override { return host_.state(id); }

 private:
  host& host_;
};

CONFMAN_DECL router::router(const router_options& options, host& below, hybrid_clock& clock)
    : router(options, std::make_unique<routed_host>(below), clock) {}

}  // namespace confman::detail
