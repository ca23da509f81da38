// Tracks the address of each member, and the addresses that other members know for it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "confman/api/core/configuration.hpp"
#include "confman/sim/scenario.hpp"

namespace confman::sim::detail {

// A member is reached where the log says that it is, where the options of the asking process say so, or where
// it was heard from; and a member that can reach another one is reached by it as well, over the same
// connection. In a world where nobody moves there are no addresses.
class address_table {
 public:
  explicit address_table(const scenario& plan) : used_((plan.faults & fault::move) != 0) {}

  [[nodiscard]] bool used() const noexcept { return used_; }
  // Where it is. Empty: there are no addresses.
  [[nodiscard]] std::string of(node_id id) const { return used_ ? text(id, moves_[id.value()]) : ""; }
  // An address at which the member never is.
  [[nodiscard]] std::string mistyped(node_id id) const { return used_ ? text(id, 250) : ""; }

  // The member comes back at another address.
  void move(node_id id) noexcept { ++moves_[id.value()]; }
  // A process begins, or somebody has looked after it. `right`: its options name the members as they are;
  // else as they did before.
  void configure(node_id at, bool right) noexcept {
    view& own = views_[at.value()];
    if (right) own.options = moves_;
    own.heard = own.options;
  }
  void follow_log(node_id at, const configuration& members) {
    if (!used_) return;
    view& own = views_[at.value()];
    own.log = {};
    for (const node_id id : members.ids()) own.log[id.value()] = members.find_member(id)->address;
  }
  void hear(node_id at, node_id from) noexcept {
    views_[at.value()].heard[from.value()] = moves_[from.value()];
  }
  [[nodiscard]] bool reaches(node_id from, node_id to) const {
    return !used_ || knows(from, to) || knows(to, from);
  }

 private:
  static constexpr std::size_t size = most_nodes + 1;
  using places = std::array<std::uint32_t, size>;  // how often each had moved
  struct view {
    places options{};
    places heard{};
    std::array<std::string, size> log;
  };

  [[nodiscard]] static std::string text(node_id id, std::uint32_t place) {
    return "10.0." + std::to_string(place) + "." + std::to_string(id.value()) + ":7400";
  }
  [[nodiscard]] bool knows(node_id at, node_id other) const {
    const view& own = views_[at.value()];
    const std::uint32_t place = moves_[other.value()];
    return own.options[other.value()] == place || own.heard[other.value()] == place ||
           own.log[other.value()] == of(other);
  }

  bool used_;
  places moves_{};
  std::array<view, size> views_{};
};

}  // namespace confman::sim::detail
