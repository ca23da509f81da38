// This header simulates a cluster with its clients and faults, on one thread and in virtual time.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "confman/sim/detail/applications.hpp"
#include "confman/sim/detail/decision.hpp"
#include "confman/sim/detail/fault_atlas.hpp"
#include "confman/sim/detail/lock_users.hpp"
#include "confman/sim/detail/node.hpp"
#include "confman/sim/detail/past_readers.hpp"
#include "confman/sim/detail/setting_readers.hpp"
#include "confman/sim/detail/watchers.hpp"

namespace confman::sim {

// A successful run returns an outcome.
struct outcome {
  statistics counts;
  std::uint64_t trace_hash = 0;  // Equal runs have equal hashes of their traces.
  std::uint64_t trace_count = 0;
};

// A world is one simulation run. It first injects faults while it checks the safety invariants. It then heals
// a quorum, which must elect a leader, write and read. Finally it heals all members, which must converge. A
// scenario always gives the same run: nothing depends on memory addresses, real clocks or an unspecified
// order.
//
// The world records each fault and administrative action as a decision. Replaying the decisions with the
// scenario reproduces the run, and replaying a subset gives a valid run with fewer faults.
//
//   confman::sim::world world(confman::sim::scenario::draw(42));
//   world.run();   // throws confman::sim::violation
//
// The constructors throw std::invalid_argument for a scenario that cannot run, such as one without clients.
// With `echo` a world prints every trace record. Threads: one at a time. Lifetime: a world copies its
// scenario, and runs once.
class world {
 public:
  // Creates a world that draws its decisions from the scenario's seed.
  explicit world(const scenario& plan, bool echo = false);
  // Creates a world that replays only `decisions`, ordered by time, and for equal times in the given order.
  world(const scenario& plan, std::vector<detail::decision> decisions, bool echo = false);
  ~world();
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  // Runs the application in every member, in place of the simulated watchers and lock users. Call it before
  // run().
  void host(application_suite suite) { applications_.use(std::move(suite)); }

  // Records the clients' requests and results in `calls`, which must outlive the run. Call it before run().
  void record(std::vector<recorded_call>& calls) { shared_.clients.record_calls(calls); }

  // Runs the simulation to its end. Throws `violation` if an invariant fails. Call it at most once.
  outcome run();

  // Returns the trace, for reporting a failure.
  [[nodiscard]] const detail::trace& log() const noexcept { return shared_.log; }
  // Returns the counters so far. The disks' counters are added at the end of the run.
  [[nodiscard]] const statistics& counts() const noexcept { return shared_.counts; }
  // Returns the scenario of this run.
  [[nodiscard]] const scenario& plan() const noexcept { return shared_.plan; }
  // Returns the decisions that have taken effect so far, in order.
  [[nodiscard]] const std::vector<detail::decision>& decisions() const noexcept { return decisions_; }

 private:
  world(const scenario& plan, std::vector<detail::decision>&& decisions, bool replays, bool echo);

  class write_call;
  class read_call;
  class change_call;
  class late_write;
  // A client retries this write of a session, because it does not know the outcome.
  struct write_again {
    std::uint64_t call = 0;
    std::uint64_t session = 0;
    std::uint64_t sequence = 0;
    shared_bytes command;
    unsigned attempts = 0;
  };
  struct client {
    detail::dice own{0};        // Its draws do not affect the other clients.
    std::uint32_t open = 0;     // This many calls are in progress.
    std::uint64_t token = 0;    // The client has seen no newer index.
    std::uint64_t session = 0;  // 0 means that the client has no session.
    std::uint64_t sequence = 0;
    std::vector<std::uint64_t> waiting;  // These sequences have no answer yet.
    std::deque<write_again> again;
  };

  // time
  template <class Done>
  bool run_until(micros end, Done&& done);
  void dispatch(const detail::event& e);
  [[nodiscard]] bool loses_keep_alive(const message& m) const;
  void dispatch_to(detail::node& n, const detail::event& e);
  void after(detail::node& n);

  // clients
  void client_turn(std::uint32_t who);
  void issue(std::uint32_t who);
  void issue_write(std::uint32_t who, detail::node& at, detail::call_kind kind, std::uint32_t key);
  void issue_transaction(std::uint32_t who, detail::node& at);
  void submit_write(std::uint32_t who, detail::node& at, detail::call_kind kind, std::uint64_t id,
                    write_again what);
  void send_again(std::uint32_t who);
  void upload(std::uint32_t who, detail::node& at, std::uint32_t key);
  void upload(std::uint32_t who, detail::node& at, std::uint64_t id, const detail::command_view& write);
  [[nodiscard]] bool write_through(const detail::decision& d, detail::node& at);
  void issue_read(std::uint32_t who, detail::node& at, detail::call_kind kind, std::uint32_t key);
  void cancel_one(detail::dice& own);
  void lose_calls(const detail::node& n);
  void check_visible(const detail::node& at, log_index written) const;
  void check_deadlines() const;
  [[nodiscard]] detail::node* pick_running(detail::dice& own);

  // decisions
  static constexpr micros never = ~micros{0};
  // An aftermath says which data survives a coming power loss, and how long the node stays down.
  struct aftermath {
    survival survive = survival::some;
    micros down = 0;
    std::uint64_t seed = 0;
  };
  [[nodiscard]] micros next_decision() const;
  void decide();
  void perform(const detail::decision& d);
  [[nodiscard]] bool carry_out(const detail::decision& d);
  [[nodiscard]] bool strike(const detail::decision& d, detail::node& n);
  void strike_disk(const detail::decision& d, detail::node& n);
  void jump_wall_clock(const detail::node& n, std::uint64_t seed, std::int64_t sign);
  [[nodiscard]] bool strike_down(const detail::decision& d, detail::node& n);
  [[nodiscard]] bool administer(const detail::decision& d, detail::node& n);
  void partition(const detail::decision& d);
  void power_loss(const detail::decision& d);
  void arm(detail::node& n, const detail::decision& d);
  void pause(detail::node& n, const detail::decision& d);
  [[nodiscard]] bool rot(detail::node& n, std::uint64_t seed);
  [[nodiscard]] bool rot_tail(detail::node& n, std::uint64_t seed);
  [[nodiscard]] bool latent_rot(detail::node& n, std::uint64_t seed);
  [[nodiscard]] bool wipe(detail::node& n);
  [[nodiscard]] bool move(const detail::node& n);
  [[nodiscard]] bool change(const detail::decision& d, detail::node& at);
  void submit(change_call& call, const detail::decision& d, detail::node& at);
  void check_change(const detail::node& at, const configuration& before,
                    const std::vector<member_change>& changes) const;
  [[nodiscard]] bool invite(const detail::decision& d, detail::node& n);
  [[nodiscard]] bool retire(const detail::decision& d, detail::node& n);

  // what becomes of nodes
  void crash(detail::node& n);
  void crash(detail::node& n, const aftermath& what);
  void restart(detail::node& n);
  void resume(detail::node& n);

  // drawing decisions
  void draw_trouble();
  void draw_fault(fault::set one);
  void draw_partition(detail::decision d);
  void draw_leader_cut(detail::decision d);
  void defer(const detail::decision& d);
  void react_to_election(const detail::node& n);
  void react_to_hand_over(const detail::node& n);
  void react_to_crash(const detail::node& n, bool was_up);
  void react_to_change(const detail::node& leader);
  void react_to_end(const detail::node& leader);
  void react_to_last_piece(const detail::node& n);
  void draw_go_between();
  void go_between(const detail::node& leader, const detail::node& asks, detail::node_set both);
  [[nodiscard]] detail::decision part(const detail::node& at, detail::node_set side, detail::cut_shape shape);
  [[nodiscard]] detail::decision new_decision(detail::decision_kind kind, const detail::node& n);
  void draw_fuse(detail::decision& d, std::uint64_t least, std::uint64_t most);
  void draw_aftermath(detail::decision& d);
  [[nodiscard]] detail::node& pick_victim();
  [[nodiscard]] detail::node* leader();
  [[nodiscard]] survival draw_survival();

  // the members
  void admin_turn();
  void draw_changes(const configuration& members, detail::decision& d);
  [[nodiscard]] std::optional<detail::member_edit> draw_change(const configuration& members);
  [[nodiscard]] bool draw_invitation(const configuration& members);
  void draw_retirement();
  change_call& new_change(detail::node& at);
  [[nodiscard]] bool may_retire(const detail::node& n) const;
  [[nodiscard]] bool may_wipe(const detail::node& victim) const;
  template <class Counts>
  [[nodiscard]] bool can_decide(const configuration& c, Counts&& counts) const;
  [[nodiscard]] bool is_member(const detail::node& n) const;
  template <class Holds>
  [[nodiscard]] bool for_waiting_changes(Holds&& holds, std::span<const member_change> first = {}) const;

  // the end
  [[nodiscard]] std::string describe_nodes() const;
  [[nodiscard]] std::string describe_addresses();
  static constexpr std::uint64_t most_pieces = 100'000;  // This many snapshot pieces count as progress.
  // Returns whether some node's configuration has `id` as a voter.
  [[nodiscard]] bool votes_somewhere(node_id id) const;
  [[nodiscard]] bool sufficient(const std::vector<bool>& healed) const;
  void heal_network();
  void heal(detail::node& n);
  [[nodiscard]] detail::decision draw_quorum();
  void heal_quorum();
  void heal_these(const detail::decision& d);
  void keep_quorum(const detail::node& leader);
  [[nodiscard]] micros serve_by();
  template <class What>
  [[nodiscard]] bool is_behind(What&& what, std::uint64_t slack);
  [[nodiscard]] bool lacks_entries();
  [[nodiscard]] bool lacks_snapshot();
  void check_liveness();
  void hide_leader(const detail::node& from);
  void ruin();
  [[nodiscard]] bool belongs(const detail::node& n);
  [[nodiscard]] detail::node& pick_healed(detail::dice& own);
  void check_stability();
  void check_bound();
  void check_priorities();
  void check_transfer();
  void check_absent();
  void check_locks();
  void check_addresses();
  void wait_for_convergence();
  void converge();
  [[nodiscard]] bool converged();

  // directories that are put back
  [[nodiscard]] std::optional<detail::decision> draw_put_back();
  [[nodiscard]] bool put_back(const detail::decision& d);
  [[nodiscard]] bool sound(const configuration& members) const;
  void lose_history(detail::node& n, detail::dice& own);
  void write_late(detail::dice& own);
  void write_for_a_while(detail::dice& own, std::uint64_t writes);
  [[nodiscard]] bool agreed();
  bool await_agreement();
  [[nodiscard]] bool has_slow_snapshots() const;
  void check_history(bool forked, bool replaced);

  detail::environment shared_;
  detail::dice dice_;  // Only the decisions draw from it.
  std::vector<client> clients_;
  std::vector<detail::decision> decisions_;  // These decisions have taken effect.
  const bool replays_;                       // If set, the world runs script_ instead of drawing.
  std::vector<detail::decision> script_;     // It excludes the decision that picks the quorum.
  std::optional<detail::decision> quorum_script_;
  std::size_t next_ = 0;                  // It indexes script_.
  std::deque<detail::decision> pending_;  // These reactions to events are due a moment later.
  micros trouble_at_ = never;
  micros admin_at_ = never;
  std::uint32_t partitions_ = 0;
  std::vector<std::unique_ptr<detail::node>> nodes_;  // Element i has id i + 1.
  detail::watchers watchers_{shared_, nodes_};
  detail::past_readers past_{shared_, nodes_};
  detail::setting_readers settings_{shared_, nodes_};
  detail::lock_users lock_users_{shared_, nodes_};
  detail::applications applications_{shared_};
  detail::fault_atlas atlas_{shared_.judge, nodes_};
  std::list<write_call> writes_;
  std::list<read_call> reads_;
  std::vector<write_call*> free_writes_;
  std::vector<read_call*> free_reads_;
  std::list<change_call> changes_;
  std::vector<change_call*> free_changes_;
  std::list<late_write> late_writes_;
  std::uint64_t changes_asked_ = 0;
  std::pair<term_t, log_index> seen_change_{};   // This joint configuration was last seen to begin.
  std::vector<term_t> led_;                      // Each node was last seen to lead in this term.
  std::vector<std::optional<aftermath>> armed_;  // A decision has prepared these power losses, by id.
  std::vector<aftermath> stops_;                 // These apply when a stopping process ends, by id.
  std::vector<std::uint64_t> pause_seeds_;       // The node's id is the index.
  std::vector<bool> fell_;     // By id, it says whether the last crash hit a running process, not a recovery.
  std::vector<bool> in_use_;   // By id, it says whether the node was started and will be restarted.
  std::vector<bool> removed_;  // By id, it says whether the node's removal was requested since then.
  std::vector<node_id> quorum_;
  micros healed_at_ = 0;                   // The quorum's last member was healed at this time.
  micros behind_at_ = 0;                   // A quorum member was last seen to need a snapshot then.
  micros handed_over_at_ = 0;              // A timeout_now last arrived at this time.
  micros lease_ended_at_ = 0;              // A leader last wrote the end of a lease at this time.
  node_id hidden_;                         // This quorum member does not hear the leader.
  std::pair<term_t, log_index> judged_{};  // The quorum was last compared with this leader and configuration.
  bool troubled_ = true;
  bool clients_active_ = true;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t fresh_reads_ = 0;
};

}  // namespace confman::sim
