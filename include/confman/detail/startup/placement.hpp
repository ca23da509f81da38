// These rules decide under which id, and with which peers, a machine runs its member (ADR 65).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/monitor/node_status.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/error.hpp"

namespace confman::detail::startup {

using member_list = std::map<std::uint64_t, std::string>;

// A directory that replaces a damaged one must join, and must never bootstrap a cluster.
enum class rejoin : std::uint8_t { no, as_voter, as_learner };

struct directory_facts {
  bool has_data = false;
  bool has_joined = false;       // It has data, and no record says that it is still joining.
  incarnation_id incarnation{};  // This and the following facts are 0 or empty if they are unknown.
  timeline_id timeline{};
  rejoin mark = rejoin::no;
  node_id node{};
  std::string cluster{};
  std::string address{};   // The member had this address at its last start.
  member_list members{};   // These are the members that it has known last.
  bool is_copy = false;    // Its original has been seen running elsewhere.
  std::string original{};  // That original has had this address.
  bool has_lock = false;   // The file of the machine's lock exists.
  bool is_moving = false;  // It has come from other addresses, which its log may still have.
};

// The option `members`, and what the other options leave open.
struct list_options {
  member_list entries{};     // If this is empty, the member runs as its options say.
  bool has_ids = false;      // Otherwise the keys of `entries` are only positions.
  bool has_own_id = false;   // An option or a certificate gives this machine's id.
  std::string cluster{};     // This is the cluster's name, or its default.
  bool has_cluster = false;  // An option or a certificate gives that name.
};

// The host name, the interfaces and the name servers say where this machine is.
struct own_place {
  std::string address{};  // This is its entry, or else the directory's address if that leads here.
  bool is_listed = false;
  std::string listen{};

  friend bool operator==(const own_place&, const own_place&) = default;
};

struct member_plan {
  node_id self{};
  member_list members{};
  std::string cluster{};
  std::string listen{};
  bool is_moving = false;  // See machine_claim::is_moving.
  cluster_id joins{};      // See machine_claim::joins.

  friend bool operator==(const member_plan&, const member_plan&) = default;
};

struct probe_answer {
  node_status node{};
  std::string cluster{};
  std::vector<std::string> dropped{};  // See member_status::dropped.
  cluster_id id{};                     // It is 0 if the cluster's name determines it.
};

[[nodiscard]] member_list addresses_of(const configuration& members);
[[nodiscard]] std::vector<std::string> sorted_addresses(const member_list& list);
// The result does not depend on the order of the addresses, and is never 0.
[[nodiscard]] std::uint64_t digest_of(std::vector<std::string> addresses);

// Gives each entry the id that `known` has for its address, and `own` the id `self` unless that is 0. The
// result has `own` even if `entries` lacks it. Other entries get their positions, or else other ids that
// `known` lacks.
[[nodiscard]] member_list number_entries(const member_list& entries, const member_list& known,
                                         const std::string& own, node_id self);

// The class does no I/O. One thread may use it at a time. `now` never goes back.
class placement {
 public:
  using instant = std::chrono::microseconds;

  class prober {
   public:
    // Asks the member at `address` for its status, and later passes the outcome to on_answer().
    virtual void probe(const std::string& address) = 0;

   protected:
    ~prober() = default;
  };

  enum class verdict : std::uint8_t {
    start,     // The member may start with plan().
    wait,      // Answers are pending.
    doubt,     // The member must not start for now.
    copy,      // The directory is a copy, and the machine needs a new one.
    discard,   // No cluster has accepted the directory, and it has another cluster's name.
    unlisted,  // The machine runs no member.
  };
  struct decision {
    verdict next = verdict::start;
    failure cause{};
    std::optional<std::string> original{};  // The owner must record the directory as this member's copy.
  };
  enum class correction : std::uint8_t { none, restart, new_directory };

  // `first` applies until a decision replaces it. `asks` must outlive this object.
  placement(list_options list, member_plan first, std::string directory, prober& asks)
      : list_(std::move(list)), directory_(std::move(directory)), asks_(asks), plan_(std::move(first)) {}

  [[nodiscard]] const member_plan& plan() const noexcept { return plan_; }

  // Call this repeatedly while no member runs.
  [[nodiscard]] decision decide(const directory_facts& directory, const own_place& place, instant now);
  // Call this repeatedly while the member is open. `directory` is as it was before the start.
  [[nodiscard]] correction review(const directory_facts& directory, const own_place& place,
                                  const node_status& own, bool is_ready, instant now);
  void on_answer(const std::string& address, const result<probe_answer>& answer);
  void end_move() noexcept { plan_.is_moving = false; }
  // Records that the peers have refused the member, because its original is running.
  void on_original() noexcept { is_refused_ = true; }
  // Returns whether the cluster had no member at this address when the directory was new.
  [[nodiscard]] bool has_added_itself() const noexcept { return has_added_itself_; }

  // Records a reader with this list and another history than the member's.
  void on_other_history(const held_state& reader, instant now);
  // Records that the member at `address` has connected to this one.
  void on_caller(const std::string& address, instant now);
  // Returns why others contradict the member, or no failure. `own` is 0 before the bootstrap.
  [[nodiscard]] failure objection(timeline_id own, instant now) const;
  // Returns whether a member without data may take part in a first election.
  [[nodiscard]] bool may_bootstrap(instant now) const;

  // Takes the id of a directory that another process runs.
  void assume(const directory_facts& directory) noexcept;
  // Takes the machine's id from its cluster's members. Precondition: The directory has no data.
  void assume(const configuration& members, const own_place& place);

 private:
  struct contact {
    bool is_pending = false;
    instant asked_at = instant::min();
    instant settled_at = instant::min();  // The probe that has ended last began then.
    std::optional<probe_answer> answer{};
    std::optional<probe_answer> last_answer{};  // A failed probe does not replace it.
    bool is_foreign = false;                    // The client has refused the cluster at this address.
  };

  // Probes the address at intervals, and returns whether a probe has ended during the current decision.
  bool ask(const std::string& address, instant now);
  [[nodiscard]] const probe_answer* answer_at(const std::string& address) const;
  // These two return whether all their probes have ended.
  bool find_cluster(const own_place& place, instant now);
  bool ask_entries(const own_place& place, const member_list& known, instant now);

  [[nodiscard]] decision decide_for_new(const own_place& place, instant now);
  [[nodiscard]] decision decide_for_unlisted(const directory_facts& directory, const own_place& place,
                                             instant now);
  [[nodiscard]] decision on_copy(const directory_facts& directory, const own_place& place, bool is_new);
  void ask_callers(instant now);
  [[nodiscard]] bool has_original(const directory_facts& directory) const;
  [[nodiscard]] bool is_listed_cluster(const probe_answer& answer, const own_place& place) const;
  [[nodiscard]] member_plan plan_for_new(const own_place& place) const;
  [[nodiscard]] member_plan plan_for_data(const directory_facts& directory, const own_place& place,
                                          member_list known) const;

  const list_options list_;
  const std::string directory_;  // Messages name it.
  prober& asks_;
  member_plan plan_;
  own_place place_;  // The plan is for this place.
  std::map<std::string, contact> contacts_;
  std::optional<instant> deciding_since_;
  instant started_at_{0};

  std::optional<probe_answer> cluster_;  // A member of the listed cluster has given this answer.
  member_list latest_;                   // The running member has had these members.
  std::string previous_;                 // The directory has come from this address.
  bool suspects_original_ = false, is_refused_ = false, has_added_itself_ = false;

  std::optional<instant> listens_since_;  // Readers could have reached a member since then.
  std::optional<held_state> other_history_;
  instant other_history_at_{0};
  std::map<std::string, instant> callers_;  // Each has connected last at that time.
  bool awaits_caller_ = false;
  std::string former_peer_;  // This caller has data, so the member must not bootstrap until that time.
  instant former_peer_until_ = instant::min();
};

}  // namespace confman::detail::startup
