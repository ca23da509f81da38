// The shard controller makes a host's groups match the shard map, and changes that map.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/host/host_groups.hpp"
#include "confman/detail/partition/placement/shard_restart.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"

namespace confman::detail {

// The controller's own operations only record their outcome. They may be reused once they have ended.
struct controller_call {
  bool* news = nullptr;  // The flag is set when the operation ends.
  bool waits = false;
  bool ended = false;  // It has ended, and the controller has not yet seen the outcome.
  std::error_code outcome;

  void end(std::error_code code) noexcept {
    waits = false;
    ended = *news = true;
    outcome = code;
  }
};
struct controller_read final : read_operation, controller_call {
  void complete(std::error_code code) override { end(code); }
};
struct controller_write final : write_operation, controller_call {
  void complete(std::error_code code, const apply_result& result) override {
    revision = result.revision;
    end(code);
  }
  std::uint64_t revision = 0;
};
struct controller_change final : cluster_operation, controller_call {
  void complete(const failure& error, version) override { end(error.code); }
};

// The rules of class host apply. The controller stores no step of a move: a group's leader compares the
// members with the shard map, and takes the next step. So a move resumes after any crash.
class shard_controller {
 public:
  CONFMAN_DECL shard_controller(host_groups& groups, std::vector<recovered_replica> found);
  CONFMAN_DECL ~shard_controller();

  [[nodiscard]] const shard_map& map() const noexcept { return map_; }
  [[nodiscard]] bool ready() const noexcept { return ready_; }
  // Returns whether proceed() must run at the next turn, even without news.
  [[nodiscard]] bool waits() noexcept { return survey_.write_age() >= stall_timeouts * election() || waits_; }

  // Takes every step that has become possible. Don't call it while groups are being pumped.
  CONFMAN_DECL void proceed();
  CONFMAN_DECL void submit(shard_operation& operation);
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);
  // These return true if the input was for the controller.
  [[nodiscard]] CONFMAN_DECL bool receive(const message& m);
  [[nodiscard]] bool done(const snapshot_answer& answer) { return restarter_.done(answer); }
  CONFMAN_DECL void hand_over();
  // Call this after the groups have stopped.
  CONFMAN_DECL void stop();

 private:
  struct request {
    shard_operation* operation;
    std::uint64_t ticket;
    std::uint64_t survey;   // It needs the survey with this number, or a later one.
    bool sent = false;      // The edit in flight contains it.
    bool in_doubt = false;  // An earlier edit may have applied it.
    bool begun = false;
    std::uint64_t revision = 0;  // The map has the change from this revision on. This host may lag.
    std::uint64_t subject = 0;   // It was the result of subject_of() when the change began.
    std::size_t moves = 0;       // The change waited for this many partitions when it began.
  };
  // Only these properties of the directory group can make a step possible. Its users' writes change none.
  struct directory_view {
    std::uint64_t stored_revision = 0;
    bool committed_in_term = false, change_under_way = false, transferring = false;

    friend bool operator==(const directory_view&, const directory_view&) = default;
  };
  // A reconciler holds this host's work as the leader of one group.
  struct reconciler {
    term_t term;
    std::uint64_t ticket = 0;  // It was taken while this host led in that term.
    tick_count pause_until = 0;
    controller_change change, transfer;
    controller_read proof;  // It proves that this host still led after it saw `arrived`.
    term_t proof_term;
    std::optional<shard> arrived;  // The group consists of this shard's staying replicas.
    bool proved = false;
    controller_read first_read;                  // ready() waits for it.
    std::optional<std::uint32_t> first_read_by;  // The generation of the replica that made the read.

    [[nodiscard]] bool has_reached(const shard& wanted) const {
      return arrived && arrived->replicas == wanted.replicas && arrived->generations == wanted.generations;
    }
  };

  // --- the shard map: impl/shard_controller.ipp ---

  [[nodiscard]] directory_view view_directory() const;
  [[nodiscard]] bool follow_map();
  void start_found();
  void place_replicas();
  // The local map is at least as new as the one committed when any ticket up to `fresh_` was taken.
  [[nodiscard]] std::uint64_t take_ticket() noexcept { return ++tickets_; }
  void refresh();
  void become_ready();
  [[nodiscard]] bool has_caught_up(partition_id partition);
  [[nodiscard]] bool awaits_meta_vote() const;
  void end_edit();
  void edit();
  [[nodiscard]] bool finish_moves(shard_map& next);
  void update_hosts(shard_map& next) const;
  void replace_faulty_targets(shard_map& next);
  // Returns the hosts that have been silent or stalled for this long, as this host sees it. That view
  // suffices to choose among hosts, but not to take anything from one.
  [[nodiscard]] CONFMAN_DECL host_facts facts(tick_count time = 0) const;
  [[nodiscard]] bool works(node_id id) const noexcept { return groups_.alive(id) && !survey_.is_stalled(id); }
  // A move gives up a target that has not worked for this long.
  [[nodiscard]] tick_count target_timeout() const noexcept { return 10 * election(); }

  // --- the operators' changes: impl/shard_requests.ipp ---

  [[nodiscard]] std::uint64_t subject_of(const shard_map& map, const shard_change& change) const;
  [[nodiscard]] result<shard_map> plan(request& r, const shard_map& from, const survey_result& survey) const;
  CONFMAN_DECL void begin_requests(shard_map& next);
  CONFMAN_DECL void end_requests(bool current);
  [[nodiscard]] failure cancellation_of(const request& r) const;
  [[nodiscard]] failure conclude(const request& r) const;
  [[nodiscard]] std::string obstacle_of(const request& r);
  [[nodiscard]] std::optional<failure> outcome_of(const request& r);
  [[nodiscard]] std::string progress_of(const request& r) const;
  [[nodiscard]] failure unfinished(const request& r, errc unsent) const;

  // --- the members of groups: impl/shard_reconciler.ipp ---

  reconciler& reconciler_of(group_id group);
  void reconcile_all();
  [[nodiscard]] bool may_reconcile(hosted_replica& r, reconciler& s);
  void reconcile(hosted_replica& r, const shard& wanted, std::uint32_t& filling);
  [[nodiscard]] bool move_replicas(hosted_replica& r, const shard& wanted, std::uint32_t& filling);
  void prove_arrival(hosted_replica& r, const shard& wanted);
  void reconcile_meta_group();
  [[nodiscard]] std::optional<member_change> next_for_meta_group() const;
  [[nodiscard]] bool willing(node_id host) const;
  template <class Eligible>
  [[nodiscard]] node_id successor(const hosted_replica& r, Eligible&& eligible) const;
  void change(hosted_replica& r, const member_change& one);
  void transfer(hosted_replica& r, node_id to);

  template <class Call>
  void call(hosted_replica& r, Call& operation) {
    operation.news = &groups_.news;
    operation.waits = true;
    operation.ended = false;
    operation.id = ~std::uint64_t{0};  // No caller has this id, so nobody cancels the operation.
    operation.deadline = groups_.now() + 4 * election();
    groups_.busy(r).submit(operation);
  }
  [[nodiscard]] tick_count election() const noexcept { return groups_.raft().election_ticks; }
  [[nodiscard]] node_id self() const noexcept { return groups_.raft().self; }

  host_groups& groups_;
  hosted_replica* meta_ = nullptr;
  std::vector<recovered_replica> found_;  // They start when the shard map is known.
  shard_map map_;
  std::uint64_t revision_ = 0;            // The modify revision of the shard map's key.
  tick_count followed_at_ = 0;            // This host took that revision at this time.
  log_index catch_up_to_;                 // The next map is taken once this entry is applied.
  std::optional<directory_view> viewed_;  // It is unset while map_ is not the local meta replica's.
  bool waits_ = false;
  bool removal_told_ = false;

  controller_read read_;
  std::uint64_t tickets_ = 1;  // The first ticket is for ready().
  std::uint64_t reading_ = 0;
  std::uint64_t fresh_ = 0;
  bool ready_ = false;

  controller_write edit_;
  tick_count edit_at_ = 0;      // The next edit must not begin earlier.
  tick_count retarget_at_ = 0;  // Faulty targets are not looked for earlier.
  host_survey survey_;
  replica_restarter restarter_;
  std::vector<request> requests_;
  std::vector<std::unique_ptr<reconciler>> reconcilers_;  // The index is the group.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_controller.ipp"
#include "confman/detail/partition/placement/impl/shard_reconciler.ipp"
#include "confman/detail/partition/placement/impl/shard_requests.ipp"
#endif
