// The shard controller makes a host's groups match the shard map, and changes that map.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/host_groups.hpp"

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
  [[nodiscard]] bool waits() const noexcept { return waits_; }

  // Takes every step that has become possible. Don't call it while groups are being pumped.
  CONFMAN_DECL void proceed();
  CONFMAN_DECL void submit(shard_operation& operation);
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);
  // These return true if the input was for the controller.
  [[nodiscard]] bool receive(const message&) { return false; }
  [[nodiscard]] bool done(const snapshot_answer&) { return false; }
  CONFMAN_DECL void hand_over();
  // Call this after the groups have stopped.
  CONFMAN_DECL void stop();

 private:
  struct request {
    shard_operation* operation;
    std::uint64_t ticket;
    bool sent = false;      // The edit in flight contains it.
    bool in_doubt = false;  // An earlier edit may have applied it.
    bool begun = false;
    std::uint64_t revision = 0;  // The map has the change from this revision on. This host may lag.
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
  };

  // --- the shard map: impl/shard_controller.ipp ---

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
  void update_hosts(shard_map& next) const;
  void begin_requests(shard_map& next);
  void end_requests(bool current);
  [[nodiscard]] bool is_done(const request& r) const;
  [[nodiscard]] static failure unfinished(const request& r, errc unsent);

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
  std::uint64_t revision_ = 0;  // The modify revision of the shard map's key.
  bool waits_ = false;
  bool removal_told_ = false;

  controller_read read_;
  std::uint64_t tickets_ = 1;  // The first ticket is for ready().
  std::uint64_t reading_ = 0;
  std::uint64_t fresh_ = 0;
  bool ready_ = false;

  controller_write edit_;
  tick_count edit_at_ = 0;  // The next edit must not begin earlier.
  std::vector<request> requests_;
  std::vector<std::unique_ptr<reconciler>> reconcilers_;  // The index is the group.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/shard_controller.ipp"
#include "confman/detail/partition/impl/shard_reconciler.ipp"
#endif
