// Transaction recovery finds abandoned transactions in the local replicas, and completes or aborts them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_service.hpp"
#include "confman/detail/partition/routing/transaction_coordinator.hpp"

namespace confman::detail {

// A sweep reads only memory, and only partitions that have changed or had records at the last sweep, so an
// idle host sweeps nothing. Time decides when recovery acts, but never the outcome. Each step is conditional
// on the records, so the coordinator and any number of recovering hosts may act at once.
class transaction_recovery {
 public:
  transaction_recovery(const route_calls& calls, const route_service& service)
      : calls_(calls), service_(service) {}

  // Call this when the partition's local replica has changed.
  void changed(partition_id partition) { watched_.try_emplace(partition); }
  CONFMAN_DECL void tick();
  [[nodiscard]] bool idle() const noexcept { return watched_.empty(); }

 private:
  static constexpr tick_count sweep_interval = 5;
  // The leader acts first, as does a host that waits for a lock. Other hosts wait this many times as long.
  static constexpr tick_count backoff_factor = 3;

  struct sighting {
    tick_count since = 0;
    tick_count swept = 0;
    tick_count not_before = 0;  // It delays the retry after a failure.
  };
  using sightings = std::map<std::string, sighting, std::less<>>;  // The key is the transaction's name.
  struct recovery {
    partition_id found_in = 0, home = 0;
    std::string name;
    map_entry intent;  // The intent in `found_in`.
    tick_count deadline = 0;
    std::optional<std::uint32_t> branch;
    std::size_t pending = 0;
    bool failed = false;
  };
  using shared_recovery = std::shared_ptr<recovery>;

  // Returns false if the partition has no records left.
  bool sweep(partition_id partition, sightings& seen);
  void recover(const shared_recovery& r);
  void act_on(const shared_recovery& r, const map_entry& decision, const map_entry& intent_at_home);
  void resolve_others(const shared_recovery& r, const decision_record& decision);
  void resolve(const shared_recovery& r, partition_id partition, const map_entry& intent);
  void arrived(const shared_recovery& r);
  void end(const recovery& r);
  void write(const recovery& r, partition_id partition, const std::string& items, route_writes::handler done);

  route_calls calls_;
  const route_service& service_;
  std::map<partition_id, sightings> watched_;
  tick_count next_sweep_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/transaction_recovery.ipp"
#endif
