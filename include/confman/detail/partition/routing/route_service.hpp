// The route service answers the requests of all routers, including this host's, from the local replicas.
#pragma once

#include <memory>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_links.hpp"

namespace confman::detail {

// Each request gets one reply within its ticks, from proceed(), changed() or tick(): never while the host or
// the asker is in the middle of its work.
class route_service {
 public:
  explicit route_service(route_links& links) : links_(links) {}
  route_service(const route_service&) = delete;
  route_service& operator=(const route_service&) = delete;
  // Operations that the host still has free themselves later.
  CONFMAN_DECL ~route_service();

  CONFMAN_DECL void receive(node_id from, routed_write&& request);
  CONFMAN_DECL void receive(node_id from, routed_query&& request);

  // Replies to what the host has completed.
  CONFMAN_DECL void proceed();
  [[nodiscard]] bool can_proceed() const noexcept { return !written_.empty() || !fresh_.empty(); }
  // Whether the host was given work since the last call.
  [[nodiscard]] bool take_submitted() noexcept { return std::exchange(submitted_, false); }

  // The replica here has changed: locks may be gone.
  CONFMAN_DECL void changed(partition_id partition);
  CONFMAN_DECL void tick();
  // Whether queries wait for locks; in this partition.
  [[nodiscard]] bool any_blocked() const noexcept { return !blocked_.empty(); }
  [[nodiscard]] CONFMAN_DECL bool any_blocked(partition_id partition) const noexcept;

 private:
  // An operation owns itself while the host has it. This points to null when the service is gone.
  using backlink = std::shared_ptr<route_service*>;

  struct served_write final : write_operation {
    CONFMAN_DECL void complete(std::error_code code, const apply_result& outcome) override;
    void abandon() noexcept override { delete this; }

    backlink service;
    node_id from;
    partition_id partition = 0;
    stamped_result result;
  };
  struct served_query final : read_operation {
    CONFMAN_DECL void complete(std::error_code code) override;
    void abandon() noexcept override { delete this; }

    backlink service;
    node_id from;
    partition_id partition = 0;
    partition_query query;
    std::error_code error;
  };

  static constexpr std::size_t kept_spare = 4096;

  [[nodiscard]] std::error_code refusal(node_id from, partition_id partition) const noexcept;
  [[nodiscard]] node_id leader_of(partition_id partition) const noexcept;
  void reply(served_write& w);
  // False: it has to wait for a lock.
  [[nodiscard]] bool reply(served_query& q);
  template <class Pick>
  void look_again(Pick&& pick);

  route_links& links_;
  const backlink self_ = std::make_shared<route_service*>(this);
  std::size_t waiting_ = 0;
  bool submitted_ = false;
  std::vector<std::unique_ptr<served_write>> written_, replying_, spare_;
  std::vector<std::unique_ptr<served_query>> fresh_, blocked_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_service.ipp"
#endif
