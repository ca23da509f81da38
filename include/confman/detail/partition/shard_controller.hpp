// Makes the groups of a host what the shard map says, and changes that map.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/host_groups.hpp"

namespace confman::detail {

// Operations of the keeper's own. They only take notes, and may be used again once they have ended.
struct controller_call {
  bool* news = nullptr;  // set at the end
  bool waits = false;
  bool ended = false;  // and the keeper hasn't looked yet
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

// Follows the rules of host. It remembers no step of a move: whoever leads a group compares its members with
// the shard map, and takes the next one. So a move goes on after any crash.
class shard_controller {
 public:
  CONFMAN_DECL shard_controller(host_groups& groups, std::vector<recovered_replica> found);
  CONFMAN_DECL ~shard_controller();

  [[nodiscard]] const shard_map& map() const noexcept { return map_; }
  [[nodiscard]] bool ready() const noexcept { return ready_; }
  // It has to proceed at the next turn, news or not.
  [[nodiscard]] bool waits() const noexcept { return waits_; }

  // Does what has become possible. Not while groups are being pumped.
  CONFMAN_DECL void proceed();
  CONFMAN_DECL void submit(shard_operation& operation);
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);
  CONFMAN_DECL void hand_over();
  // After the groups have stopped.
  CONFMAN_DECL void stop();

 private:
  struct request {
    shard_operation* operation;
    std::uint64_t ticket;
    bool sent = false;      // it is in the edit under way
    bool in_doubt = false;  // an earlier edit may have had it
    bool begun = false;
    std::uint64_t revision = 0;  // of a map that has it; this host may not have applied that yet
  };
  // This host's work for a group as its leader.
  struct reconciler {
    term_t term;
    std::uint64_t ticket = 0;  // taken while it led in that term
    tick_count pause_until = 0;
    controller_change change, transfer;
    controller_read proof;  // that it still led when it had seen `arrived`
    term_t proof_term;
    std::optional<shard> arrived;  // the group has the members that stay in this
    bool proved = false;
    controller_read first_read;                  // for ready()
    std::optional<std::uint32_t> first_read_by;  // the generation of the replica that made it
  };

  // --- the shard map: impl/shard_keeper.ipp ---

  [[nodiscard]] bool follow_map();
  void start_found();
  void place_replicas();
  // The map here is at least what was committed when a ticket up to `fresh_` was taken.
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

  // --- the members of groups: impl/shard_steering.ipp ---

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
    operation.id = ~std::uint64_t{0};  // no caller's, so that nobody cancels it
    operation.deadline = groups_.now() + 4 * election();
    groups_.busy(r).submit(operation);
  }
  [[nodiscard]] tick_count election() const noexcept { return groups_.raft().election_ticks; }
  [[nodiscard]] node_id self() const noexcept { return groups_.raft().self; }

  host_groups& groups_;
  hosted_replica* meta_ = nullptr;
  std::vector<recovered_replica> found_;  // they begin when the shard map is known
  shard_map map_;
  std::uint64_t revision_ = 0;  // of its key
  bool waits_ = false;
  bool removal_told_ = false;

  controller_read read_;
  std::uint64_t tickets_ = 1;  // the first is for ready()
  std::uint64_t reading_ = 0;
  std::uint64_t fresh_ = 0;
  bool ready_ = false;

  controller_write edit_;
  tick_count edit_at_ = 0;  // not before
  std::vector<request> requests_;
  std::vector<std::unique_ptr<reconciler>> reconcilers_;  // by group
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/shard_controller.ipp"
#include "confman/detail/partition/impl/shard_reconciler.ipp"
#endif
