// A world is one run of the simulation: members, clients and readers, and an operator who causes faults.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/detail/group/operation.hpp"
#include "confman/options.hpp"
#include "fleet/machine.hpp"
#include "fleet/oracle.hpp"

namespace fleet_sim {

class world;
class member_site;

// A shortfall says what a process still lacks after all faults have ended.
struct shortfall {
  invariant which = invariant::progress;
  std::string what{};  // It is empty if nothing is lacking.
};

// A process lives from its start to its crash. Its destructor has no effect outside the process.
class process {
 public:
  virtual ~process() = default;
  // Adds the places and announcements that the process still wants.
  virtual void add_wanted(tags& all) const = 0;
  [[nodiscard]] virtual shortfall lacks() = 0;
  // Begins an orderly stop, which calls `done` outside the process's threads.
  virtual void leave(std::function<void()> done) = 0;

  std::vector<loop*> threads;

 protected:
  // Runs the handlers that the ended threads still have.
  void drain() {
    for (bool more = true; std::exchange(more, false);)
      for (loop* const each : threads) more = each->drain() || more;
  }
};

// A site is a machine with the configuration and the files of the program that runs there.
class site {
 public:
  site(world& in, machine& on) : w(in), host(on) {}
  site(site&&) = delete;
  virtual ~site() = default;

  // Does nothing if the program runs or is retired.
  void start();
  void crash(bool power_loss);
  // The operator moves the program to a cluster that is no successor, which its files may prevent.
  virtual void reconfigure() {}
  // Stops the program in an orderly way, and then calls `then`.
  void stop(std::function<void()> then);

  world& w;
  machine& host;
  std::unique_ptr<process> running;
  bool leaving = false;
  bool retired = false;

 protected:
  [[nodiscard]] virtual std::unique_ptr<process> launch() = 0;
  virtual void lose_unsynced_data(bool /*power_loss*/) {}

 private:
  std::uint64_t runs_ = 0;
};

[[nodiscard]] std::unique_ptr<site> make_client(world& w, machine& on);
// `sources` is empty for a reader that is configured with the members' addresses.
[[nodiscard]] std::unique_ptr<site> make_reader(world& w, machine& on, bool relay,
                                                std::vector<std::string> sources);

// A write_job owns itself until it has called `done`.
struct write_job final : write_operation {
  using handler = std::function<void(std::error_code, const apply_result&, const std::string& why)>;
  explicit write_job(handler then) : done(std::move(then)) {}
  void complete(std::error_code code, const apply_result& outcome) override {
    const std::unique_ptr<write_job> self(this);
    done(code, outcome, why);
  }
  void abandon() noexcept override { delete this; }

  handler done;
};

// A read_job does the same.
struct read_job final : read_operation {
  explicit read_job(std::function<void(std::error_code)> then) : done(std::move(then)) {}
  void complete(std::error_code code) override {
    const std::unique_ptr<read_job> self(this);
    done(code);
  }
  void abandon() noexcept override { delete this; }

  std::function<void(std::error_code)> done;
};

struct backup;

class world {
 public:
  // Only a world of a fleet begins with processes. The operators of the others add them.
  enum class scenario : std::uint8_t { fleet, nodes, lists };
  world(std::uint64_t seed, bool print, scenario of);
  world(world&&) = delete;
  ~world();

  // Runs the faults, heals them, and waits until every process has what it should have.
  void run();

  // Returns a tag that no other value of the run has.
  [[nodiscard]] std::string tag(std::string_view kind) { return fmt::format("{}{}", kind, next_number()); }
  [[nodiscard]] std::uint64_t next_number() noexcept { return ++last_number_; }
  [[nodiscard]] bool has_old_member() const;
  // Returns whether invariant 8 applies to a call that began at this time.
  [[nodiscard]] bool is_calm_since(micros time) const noexcept { return time >= judge.disturbed_until; }
  // Returns the member with this id, or null.
  [[nodiscard]] member_site* find_member(const history& of, node_id id) const;
  [[nodiscard]] member_site* member_at(const std::string& address) const;
  [[nodiscard]] std::shared_ptr<security> client_certificate(std::string role = "app") const;

  network net;
  dice& random = net.random;
  oracle judge{net};

  const bool nodes;  // The members belong to the processes of confman::node.
  const bool lists;  // Their lists change, so messages go by address.
  // A gentle world has one fault at a time, which invariants 3 and 8 assume.
  const bool gentle = random.chance(400);
  const bool tls = !nodes && random.chance(300);
  const bool old_clients = !nodes && random.chance(300);
  const bool old_members = !nodes && !gentle && random.chance(250);
  const bool has_disaster = !nodes && !gentle && random.chance(600);
  const bool has_bulk = !nodes && random.chance(gentle ? 500 : 150);
  // The members grant the relay's role the right to feed readers, but the other readers do not.
  const bool has_false_relay = tls && random.chance(300);
  // The members name a program, so a new cluster raises its format, and they exchange their rows.
  const bool names_program = lists || (!old_members && random.chance(400));
  const micros time_to_live = gentle ? 6 * second : random.pick(3 * second, 4 * second);
  options settings;  // All members share them.

  history* current = nullptr;
  std::vector<std::string> addresses;  // Clients and readers are configured with these members.
  bool healing = false;                // Applications begin nothing new.
  bool only_renewals = false;          // All other faults are over, so invariant 10 applies.

 private:
  friend class node_fleet;
  friend class node_operator;

  // --- world.cpp
  void found_cluster(history& fresh, const std::vector<machine*>& on, const backup* from = nullptr);
  member_site& add_member(history& of, machine& on, std::uint64_t id);
  void observe();
  [[nodiscard]] shortfall lacks();
  [[nodiscard]] member_site* leader() const;
  [[nodiscard]] std::vector<member_site*> present_members() const;

  // --- faults.cpp
  void cause_fault();
  void fail_gently();
  void fail_roughly();
  void restart(site& which, micros down);
  void pause(machine& which, micros time);
  void isolate(const std::vector<machine*>& some, micros time);
  micros congest(machine& which);
  void outlast_leases(machine& which);
  void transfer_leadership();
  void renew(machine& which);
  void renew_some_later();
  void renew_and_wait();
  void roll(std::vector<member_site*> left);
  void replace(std::vector<member_site*> left);
  void take_over(site& gone);
  void cause_disaster();
  void heal();
  // Calls `step` every 100 ms until it returns true.
  void poll(std::function<bool()> step);
  void finish_procedure();

  std::vector<std::unique_ptr<member_site>> members_;
  std::vector<std::unique_ptr<site>> others_;
  std::vector<machine*> first_machines_;
  site* relay_ = nullptr;
  std::set<std::string> configured_;  // Some process is or was configured with these addresses.
  std::shared_ptr<const backup> backup_;
  bool operating_ = false;  // A procedure of several steps is under way.
  micros next_fault_ = 0;
  micros leader_seen_ = 0;
  std::uint64_t last_number_ = 0;
};

// These run a world of nodes or of lists, in place of world::run().
void run_nodes(world& w);
void run_lists(world& w);

}  // namespace fleet_sim
