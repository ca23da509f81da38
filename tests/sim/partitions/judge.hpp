// Records what each group has applied, and checks every replica and every result against that record.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/partition/recovery.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/log/host_write.hpp"
#include "sim/partitions/call.hpp"

namespace confman::sim::detail::partitions {

// Executes each entry on a map of its own when the first replica does, and notes how the users' keys change.
// It knows nothing of routing, sessions or two phases. The functions that are told something throw
// invariant_violation. Single-threaded.
class judge {
 public:
  // The entry with this index gave a key this state.
  struct key_change {
    std::uint64_t index = 0;
    seen_key to;
  };

  // A recovery has restarted a partition.
  struct restart {
    node_id from;                        // This survivor had the most recent log. It is 0 if there was none.
    version last;                        // That log ended here.
    std::uint64_t kept = 0;              // Up to this entry, that log had what the group had executed.
    std::uint64_t base = 0;              // The partition continues at this revision.
    bool lost_entries = false;           // The group had executed entries after `kept`.
    std::uint64_t lost_writes = 0;       // This many acknowledged writes were in those entries.
    std::uint64_t unapplied_writes = 0;  // This many puts were in entries that the survivor had not applied.
  };

  // For a cluster of so many partitions.
  explicit judge(std::uint32_t partitions);

  // The cluster is restored from these states, whose values come from an old cluster with so many calls.
  void on_restored(const std::map<group_id, std::shared_ptr<map_state>>& seeds, std::uint64_t old_calls);
  // The group has lost its majority, so a recovery may restart it.
  void allow_restart(group_id group) { may_restart_.insert(group); }
  // A replica on a surviving host has this state, and these further entries in its log.
  void on_survivor(node_id host, group_id group, const map_state& state, const std::vector<entry>& unapplied);
  // A replica begins with this state, which may be a recovery's seed.
  void on_replica(replica_id replica, const map_state& state);
  // The recovery has finished, and it or its dry run has returned this report.
  void on_recovered(const host_recovery_report& report) const;
  // Returns the partitions that a recovery has restarted.
  [[nodiscard]] const std::map<partition_id, restart>& restarts() const noexcept { return restarts_; }

  // This host leads the group, with a replica of this generation.
  void on_leader(group_id group, term_t term, node_id host, std::uint32_t generation = 0);
  // A replica has executed the entry.
  void on_applied(node_id host, group_id group, const entry& e);
  // A replica shows this state, however it came by it.
  void on_state(node_id host, group_id group, const map_view& state) const;

  // A plain get(key) on this host has read the partition at this revision.
  void on_local_read(node_id host, partition_id partition, std::uint64_t revision);
  // A watch on this host has delivered this revision, so no later read there may be older.
  void on_shown(node_id host, partition_id partition, std::uint64_t revision);

  // A call begins; its id must be next_id().
  void on_call(call begun);
  // The same call with its answer.
  void on_answer(const call& ended);
  // The process of this host has ended, and with it what its router has promised of local reads.
  void on_crash(node_id host) {
    told_on_.erase(host);
    shown_on_.erase(host);
  }
  // All is settled: each transaction is whole or has left nothing.
  void at_end() const;

  // Returns a key of the partition that no client writes.
  [[nodiscard]] const std::string& sample_key(partition_id partition) const { return samples_.at(partition); }
  // The id for the next call.
  [[nodiscard]] std::uint64_t next_id() const noexcept { return calls_.size() + 1; }
  // All calls, by id.
  [[nodiscard]] const std::deque<call>& calls() const noexcept { return calls_; }
  // The last entry of the group that any replica has executed.
  [[nodiscard]] std::uint64_t executed(group_id group) const;
  // Returns the number of partitions.
  [[nodiscard]] std::uint32_t partitions() const noexcept { return partitions_; }
  // Returns the key's partition. The config space counts as the partition after the last one.
  [[nodiscard]] partition_id space_of(const std::string& key) const;
  // Returns all changes of each key that a client has written.
  [[nodiscard]] const std::map<std::string, std::vector<key_change>>& history() const noexcept {
    return changes_;
  }
  // Returns the key's last change up to this entry.
  [[nodiscard]] key_change state_at(const std::string& key, std::uint64_t index) const;
  // Returns the clients' keys that exist in the partition after this entry.
  [[nodiscard]] std::map<std::string, seen_key> keys_at(partition_id space, std::uint64_t index) const;
  // Returns the newest revision of the partition that a caller has seen on this host.
  [[nodiscard]] std::uint64_t shown_on(node_id host, partition_id partition) const;
  // Returns the latest value of any key of the config space, or an empty string.
  [[nodiscard]] std::string config_value(std::string_view key) const;

 private:
  [[nodiscard]] group_id group_at(partition_id space) const noexcept {
    return space == partitions_ ? meta_group : group_of(space);
  }
  struct executed_entry {
    chain_hash entry;
    std::uint64_t state = 0;
    term_t term;
  };
  // A record holds a group's history from the bootstrap or from a seed on. After a recovery, the lost hosts
  // may still continue the earlier record.
  struct group_record {
    std::uint64_t base = 0;  // The seed has this revision.
    std::uint32_t generation = 0;
    std::uint64_t seed_hash = 0;
    map_state map;
    std::vector<executed_entry> entries;
    std::map<std::string, std::uint64_t> keys;  // with their revisions
    std::int64_t stamp = 0;
    std::map<term_t, node_id> leaders;
    std::uint64_t calls = 0;  // This many calls had begun when the last entry was executed.

    [[nodiscard]] std::uint64_t end() const noexcept { return base + entries.size(); }
    [[nodiscard]] const executed_entry& at(std::uint64_t index) const { return entries.at(index - base - 1); }
  };
  // For keys: the entry of the newest change that somebody was told of.
  using told_keys = std::map<std::string, std::uint64_t>;
  struct call_record {
    told_keys floor;                                             // of a read: what it must not be behind
    std::vector<std::pair<std::string, std::uint64_t>> awaited;  // and which of owed_ it must see
    told_keys effects;                                           // of a write: where it has put each key
    std::size_t branch = 0;
    bool doubtful = false;  // A recovery has lost entries that its outcome may depend on.
  };
  struct survivor {
    node_id host;
    version last;
    map_state map;
    std::vector<entry> unapplied;
  };

  void note_changes(group_record& record, partition_id partition, std::uint64_t index);
  void begin_history(group_id group, std::uint32_t generation, const map_state& seed);
  // Returns the last record that begins at or before the index, or else the first one.
  [[nodiscard]] std::size_t record_number(group_id group, std::uint64_t index) const;
  [[nodiscard]] const group_record& record_at(group_id group, std::uint64_t index) const {
    return groups_.at(group)[record_number(group, index)];
  }
  void forget_lost_writes(partition_id partition, restart& made, bool conflicts);
  void apply_rest_of_log(survivor& best, restart& made);
  // Returns whether a recovery has replaced the history to which this entry of the partition belongs.
  [[nodiscard]] bool is_replaced(partition_id partition, std::uint64_t index) const;
  [[nodiscard]] bool is_doubtful(const call& c) const { return records_[c.id - 1].doubtful; }
  [[nodiscard]] bool is_asked_for(const seen_key& put) const;
  void note_change(key_change change);
  void note_effect(const seen_key& put);
  [[nodiscard]] std::uint64_t place_of(const call& c, const std::string& key) const;
  void check_write(const call& c);
  void check_unmet(const call& c) const;
  // Returns the first put of the call that has had no effect, or null.
  [[nodiscard]] const key_edit* missing_put(const call& c) const;
  void check_whole(const call& c, promise which) const;
  [[nodiscard]] std::uint64_t floor_of(const call& read, const std::string& key) const;
  void check_read(const call& c);
  void tell(const call& c, const std::string& key, std::uint64_t index);

  std::uint32_t partitions_;
  std::vector<std::string> samples_;                     // by partition
  std::map<group_id, std::deque<group_record>> groups_;  // Every group has at least one record.
  std::set<group_id> may_restart_;
  std::map<group_id, survivor> survivors_;  // Each has the most recent log of its group.
  std::map<partition_id, restart> restarts_;
  std::map<std::string, std::vector<key_change>> changes_;
  std::deque<call> calls_;
  std::deque<call_record> records_;
  told_keys told_;
  std::map<node_id, told_keys> told_on_;
  // Holds for each host and partition the newest revision that a caller has seen there.
  std::map<node_id, std::map<partition_id, std::uint64_t>> shown_on_;
  // Commits that were acknowledged while the key's partition had only their intent.
  std::map<std::string, std::vector<std::uint64_t>> owed_;
};

}  // namespace confman::sim::detail::partitions
