// What is wrong with a cluster, in plain words, from what its members say. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/monitor/node_status.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman::cli {

// What one address has answered.
struct member_report {
  std::string address;
  failure silent{};  // why it didn't; then the rest is empty
  node_status node{};
  std::string cluster{};
  std::string version{};
  std::uint64_t state_hash = 0;  // 0: the client may not know it, or there are no keys
  std::uint64_t hash_revision = 0;
  confman::metrics figures{};
  bool hides_hash = false;  // the client may not read all keys
  // Whether other machines may connect without TLS. Nothing: the member is too old to say.
  std::optional<bool> plain_beyond_loopback{};
};

// All that was answered. At least one report isn't silent.
struct survey {
  std::vector<member_report> reports;
  std::chrono::seconds now{};  // since 1970

  // Null unless a member says of itself that it leads, in the highest term that a leader claims.
  [[nodiscard]] const member_report* leader() const;
  // The leader's, or else that of the member that is furthest ahead.
  [[nodiscard]] const member_report& best() const;
  [[nodiscard]] const configuration& members() const { return best().node.members; }
  // Null if that member hasn't answered.
  [[nodiscard]] const member_report* answer_of(node_id id) const;
  // The answers of the members that hold the cluster's keys: not one that is refused or has nothing yet.
  [[nodiscard]] std::vector<const member_report*> holders() const;
  // As the leader sees that member; null without a leader, and for the leader.
  [[nodiscard]] const peer_metrics* seen_by_leader(node_id id) const;
};

struct finding {
  enum class result { ok, skipped, problem };
  std::string_view check;  // one of check_names
  result is = result::ok;
  std::string text;
};

// At least one finding for each check, in the order of check_names.
[[nodiscard]] std::vector<finding> examine(const survey& all);

// What an operator should know although the cluster is healthy. These change no exit code.
[[nodiscard]] std::vector<std::string> warnings(const survey& all);

}  // namespace confman::cli
