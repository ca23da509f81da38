// The processes of a listed machine share its directory, its lock and its member's address.
#pragma once

#include <cstdint>
#include <memory>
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

  // --- The operator sets these.
  sim::disk image;
  operator_change change = operator_change::none;  // It is committed, and has not been reversed.
  bool is_held = false;                            // No process starts.
  bool denies_access = false;                      // The member cannot open its directory.
  bool crashes_in_repairs = false;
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
  std::uint64_t revision = 0;
};

}  // namespace fleet_sim
