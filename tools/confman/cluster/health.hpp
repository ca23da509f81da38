// What is wrong with a cluster, in plain words, from what its members say. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/monitor/node_status.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman::cli {

struct host_view;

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
  // A member of 0.2.0 reports 0 for the remaining fields.
  timeline_id timeline{};
  std::uint64_t client_leases = 0;               // in the whole cluster
  std::uint64_t renewed_here = 0;                // of those, through this member
  std::chrono::seconds certificate_issued{};     // since 1970
  std::chrono::seconds authority_issued{};       // since 1970
  std::uint64_t authority_id = 0;                // It is 0 without TLS.
  std::uint64_t holders_on_other_authority = 0;  // These connections renew leases.
  // It is null unless the cluster is partitioned. The other fields then describe the config space.
  std::shared_ptr<const host_view> host{};
};

// A running confman::node says that its machine's member does not vote, or is about to fail.
struct machine_problem {
  node_id id;
  std::string process;
  std::string text;  // It is empty if the client may not read all keys.
};

struct fleet_report;

// All that was answered. At least one report isn't silent.
struct survey {
  std::vector<member_report> reports;
  std::chrono::seconds now{};  // since 1970
  // One survey can't show this, so the caller sets it from what a standby_observer says.
  bool holders_reconnect = false;
  // The caller sets this to the authority_id that everything must use by now, to check a CA rotation.
  std::optional<std::uint64_t> rotated_to{};
  std::shared_ptr<const fleet_report> fleet{};  // It is null unless the caller has asked for it.
  // The caller sets these two. An open port has the name of its process, and a description.
  std::vector<machine_problem> machines{};
  std::vector<std::pair<std::string, std::string>> open_ports{};

  // Null unless a member says of itself that it leads, in the highest term that a leader claims.
  [[nodiscard]] const member_report* leader() const;
  // The leader's, or else that of the member that is furthest ahead.
  [[nodiscard]] const member_report& best() const;
  [[nodiscard]] const configuration& members() const { return best().node.members; }
  [[nodiscard]] bool is_partitioned() const { return best().host != nullptr; }
  // Null if that member hasn't answered.
  [[nodiscard]] const member_report* answer_of(node_id id) const;
  // The answers of the members that hold the cluster's keys: not one that is refused or has nothing yet.
  [[nodiscard]] std::vector<const member_report*> holders() const;
  // As the leader sees that member; null without a leader, and for the leader.
  [[nodiscard]] const peer_metrics* seen_by_leader(node_id id) const;
  // Whether the leader hears from that member or, if the leader hasn't answered, a member that follows it is
  // connected to that member.
  [[nodiscard]] bool is_heard(node_id id) const;
  // Whether no member has answered at its address in the cluster, as happens through a port-forward.
  [[nodiscard]] bool from_outside() const;
  // Whether that member hasn't answered only because this machine is outside the cluster's network.
  [[nodiscard]] bool is_out_of_reach(node_id id) const;
  // The leader, which has answered or is only unreachable from here; 0: there is none.
  [[nodiscard]] node_id leader_id() const;
};

// A holder renews its lease through two members. If it uses fewer, it is either reconnecting, or it can reach
// only one member and will never use more. Only progress over time tells the two cases apart.
class standby_observer {
 public:
  // With default options, a holder redials within 2 s and renews through each connection every 5 s.
  static constexpr std::chrono::seconds period{8};
  enum class verdict {
    settled,       // All holders have two connections, or none has gained one for a whole period.
    undecided,     // The first period hasn't ended yet.
    reconnecting,  // A holder has gained a connection in the last period.
  };
  [[nodiscard]] verdict observe(const survey& all, std::chrono::steady_clock::time_point now);

 private:
  std::chrono::steady_clock::time_point began_{}, progressed_{};
  std::uint64_t missing_ = 0, connections_ = 0;  // at `progressed_`; 0 missing: nothing is being observed
};

struct finding {
  enum class result { ok, skipped, problem };
  std::string_view check;  // one of check_names
  result is = result::ok;
  std::string text;
};

// Explains why a process that knows no members has no cluster.
[[nodiscard]] std::string waiting_to_join(node_id id);

// At least one finding for each check, in the order of check_names. `rotation` needs survey::rotated_to.
// With is_partitioned(), the checks of examine_hosts() take the place of leader, answers, spare and lag.
[[nodiscard]] std::vector<finding> examine(const survey& all);

// What an operator should know although the cluster is healthy. These change no exit code.
[[nodiscard]] std::vector<std::string> warnings(const survey& all);

}  // namespace confman::cli
