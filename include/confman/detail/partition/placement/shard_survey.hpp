// A survey asks all hosts whom they hear and what their replicas contain (docs/format/hosts.md). Changes of
// the shard map rely on it, so that neither old heartbeats nor one broken link can mislead them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/partition/placement/shard_survivors.hpp"

namespace confman::detail {

class host_groups;

inline constexpr std::uint8_t survey_service_number = 5;
// Hosts that read this format answer surveys, and know version 2 of the shard map.
inline constexpr format_number survey_format = 3;
// A disk is stalled once a write has been pending for this many election timeouts.
inline constexpr tick_count stall_timeouts = 2;

struct surveyed_replica {
  incarnation_id incarnation;
  bool leads = false;
  version last;
  log_index commit;
  std::uint64_t keys = 0;
  configuration members;
};

struct survey_answer {
  std::map<node_id, tick_count> heard;  // The ticks since the host last heard from each peer.
  // The rest is filled in only if the asking host misses some host, or knows of a stalled disk.
  std::map<partition_id, surveyed_replica> replicas;
  std::vector<open_transaction> transactions;
};

struct survey_result {
  shard_map map;               // Every answer comes from a host that has followed this map or a later one.
  std::uint64_t revision = 0;  // The directory group has written that map at this revision.
  host_facts facts;
  std::vector<node_id> outdated;             // These hosts run release 0.2.0, or have never sent a beat.
  std::map<node_id, survey_answer> answers;  // It includes this host's own answer.
};

// The rules of class host apply. One survey runs at a time, and serves everyone who has asked before it
// began. A host whose disk stalls may never get to answer, so it tells all hosts without being asked.
class host_survey {
 public:
  explicit host_survey(host_groups& groups) noexcept : groups_(groups) {}

  // Returns the number of a survey that begins after this call.
  [[nodiscard]] CONFMAN_DECL std::uint64_t ask();
  // Returns the latest result if its number is at least `number`, it is at most two election timeouts old,
  // and this host still hears the same hosts. Otherwise it returns null, and a survey follows. The result is
  // valid until the next proceed().
  [[nodiscard]] CONFMAN_DECL const survey_result* recent(std::uint64_t number);

  // Returns for how long the calls of this function have seen the same write in flight. Call it in each turn.
  [[nodiscard]] CONFMAN_DECL tick_count write_age() noexcept;
  // Returns the hosts of the map, including this one, whose disks are stalled by a write of at least this
  // age.
  [[nodiscard]] CONFMAN_DECL std::vector<node_id> stalled_for(const shard_map& map, tick_count time) const;
  [[nodiscard]] bool is_stalled(node_id id) const noexcept { return stalls_.contains(id); }

  // `revision` is that of `map`. Returns true while a survey runs or a disk is stalled.
  [[nodiscard]] CONFMAN_DECL bool proceed(const shard_map& map, std::uint64_t revision);
  // `revision` is that of the local shard map. Malformed bytes are ignored.
  CONFMAN_DECL void receive(node_id from, std::string_view bytes, std::uint64_t revision);

 private:
  struct stall {
    tick_count age = 0, told_at = 0;
  };

  void track_stalls(const shard_map& map);
  [[nodiscard]] bool advance(const shard_map& map, std::uint64_t revision);
  [[nodiscard]] std::vector<node_id> silent_hosts(const shard_map& map) const;
  [[nodiscard]] bool awaits(const survey_result& running, node_id id) const;
  [[nodiscard]] survey_answer own_answer(bool details) const;
  void conclude(survey_result&& running);

  host_groups& groups_;
  std::uint64_t wanted_ = 0, begun_ = 0, ended_ = 0;  // These are numbers of surveys.
  tick_count begun_at_ = 0, repeat_at_ = 0, ended_at_ = 0;
  std::vector<node_id> silent_;  // This host did not hear these when the survey began.
  std::optional<survey_result> running_;
  survey_result result_;
  std::map<node_id, stall> stalls_;
  std::uint64_t seen_write_ = 0;  // write_age() first saw the write with this number at `seen_at_`.
  tick_count seen_at_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_survey.ipp"
#endif
