// Finds the transactions that were abandoned in the replicas here, and completes or aborts them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/partition/route_service.hpp"
#include "confman/detail/partition/transaction_coordinator.hpp"

namespace confman::detail {

// It looks only at partitions that have changed since its last sweep or had records then, and only in memory:
// an idle host has nothing to sweep. Time decides when it acts, never what is right: each step is conditional
// on the records, so any number of finders and the coordinator may act at once.
class transaction_recovery {
 public:
  transaction_recovery(const route_calls& calls, const route_service& service)
      : calls_(calls), service_(service) {}

  // The replica here has changed.
  void changed(partition_id partition) { watched_.try_emplace(partition); }
  CONFMAN_DECL void tick();
  [[nodiscard]] bool idle() const noexcept { return watched_.empty(); }

 private:
  static constexpr tick_count sweep_interval = 5;
  // The leader acts first, and so does a host on which something waits for a lock. Others take so many
  // times as long.
  static constexpr tick_count backoff_factor = 3;

  struct sighting {
    tick_count since = 0;
    tick_count swept = 0;
    tick_count not_before = 0;  // after a try that has failed
  };
  using sightings = std::map<std::string, sighting, std::less<>>;  // by the transaction's name
  struct recovery {
    partition_id found_in = 0, home = 0;
    std::string name;
    map_entry intent;  // in `found_in`
    tick_count deadline = 0;
    std::optional<std::uint32_t> branch;
    std::size_t pending = 0;
    bool failed = false;
  };
  using shared_recovery = std::shared_ptr<recovery>;

  // False: nothing is left there.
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
#include "confman/detail/partition/impl/transaction_recovery.ipp"
#endif
