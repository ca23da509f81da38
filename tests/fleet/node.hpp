// The processes of a listed machine share its directory, its lock and its member's address.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/startup/membership_rules.hpp"
#include "fleet/reader.hpp"
#include "fleet/replica.hpp"

namespace fleet_sim {

struct node_site;

enum class operator_change : std::uint8_t { none, removal, demotion };

// The functions for the directory take the steps of machine_directory, on the simulated disk.
struct node_machine {
  explicit node_machine(member_site& of) : member(of), image(0, of.fuse) {}

  [[nodiscard]] startup::directory_facts inspect();
  [[nodiscard]] failure set_aside(startup::rejoin how);
  [[nodiscard]] failure resume_set_aside();
  [[nodiscard]] bool is_listed() const;
  // Gives this machine the durable contents of the other one's disk.
  void take_disk_of(node_machine& other);
  void remove_marks();
  // The directory vanishes with its lock, so the member fails.
  void lose_directory();
  void lose_power();

  member_site& member;
  std::vector<node_site*> sites;
  const std::shared_ptr<memory_file_system> saved_state = std::make_shared<memory_file_system>();
  node_site* holder = nullptr;  // This process has the lock.
  node_site* runner = nullptr;  // This process has started the member, and has not stopped it.
  bool shows_ready = false;     // A holder has set this mark, which survives its crash.

  // The directory has these facts in small files, whose faults the simulation leaves out.
  struct {
    std::string address;
    startup::member_list members;
    incarnation_id copy;
    std::string original;
    bool is_moving = false;
  } notes;

  // --- The operator sets these.
  startup::member_list list;  // Each process takes it at its start.
  sim::disk image;
  operator_change change = operator_change::none;  // It is committed, and has not been reversed.
  bool is_held = false;                            // No process starts.
  bool denies_access = false;                      // The member cannot open its directory.
  bool crashes_in_repairs = false;
  bool has_copy = false;    // The disk is a copy of one that is still in use.
  micros ill_until = 0;     // The faults of the disk and of the member's network end at this time.
  micros outage_until = 0;  // Until this time, too many machines are down for a majority.
  std::string_view sealed;  // For this reason, nobody may open or move the log while the holder lives.

 private:
  template <class Steps>
  [[nodiscard]] failure interrupt(Steps steps);
  [[nodiscard]] failure move_files();
};

// Each process has a `machine` of its own for its reader's connections, with the listed machine's clock.
struct node_site final : reader_site {
  node_site(world& in, machine& on, node_machine& of) : reader_site(in, on, false, {}), at(of) {
    files = of.saved_state;
    on.drift = of.member.host.drift;
  }
  [[nodiscard]] std::unique_ptr<process> launch() override;
  [[nodiscard]] bool has_failed_member() const noexcept {
    return state != member_state::joining && membership_status{state}.lacks_vote();
  }

  node_machine& at;
  micros down_until = 0;  // The supervisor starts the process again at this time.

  // The running process shows these to its probes.
  member_state state = member_state::joining;
  bool has_started = false, is_ready = false;
  bool needs_restart = false;  // It has sealed a directory, which the machine may have lost since.
  std::uint64_t revision = 0;
};

// The operators of both kinds of worlds share these steps.
class node_fleet {
 public:
  explicit node_fleet(world& in);
  node_fleet(node_fleet&&) = delete;
  virtual ~node_fleet();

 protected:
  node_machine& add_machine(machine& on, std::uint64_t processes);
  void note(const node_machine& on, std::string_view event);
  // Lets the time pass, and starts the processes that should run.
  void pass(micros time);
  void await(micros limit, const std::function<shortfall()>& lacks);
  // Describes the first process of the machine that is down or fails the test.
  [[nodiscard]] static shortfall find(const node_machine& on, invariant which, std::string_view what,
                                      const std::function<bool(const node_site&)>& passes);
  void stop(node_machine& on);
  void start_and_wait(node_machine& on);
  // Waits until every remaining process has what it should have.
  void finish();

  [[nodiscard]] static node_id id_of(const node_machine& on) { return node_id(on.member.settings.self); }
  [[nodiscard]] static bool votes(const node_machine& on);
  // Returns the leader if it can take a change of the members now.
  [[nodiscard]] const member_site* idle_leader() const;
  [[nodiscard]] static bool has_changed(const node_machine& on, operator_change how,
                                        const member_site& leader);
  static void propose(const member_site& leader, member_change::action what, const node_machine& on);
  void change_members(node_machine& on, operator_change how);
  // Proposes the next step that reverses change_members(), if one is left.
  static void reverse_change(const member_site& leader, const node_machine& on);
  // Runs every 100 ms.
  virtual void on_step() = 0;

  world& w_;
  network& net_;
  dice& random_;
  std::deque<node_machine> machines_;

 private:
  void supervise(node_machine& on);
};

}  // namespace fleet_sim
