// A member's map with four changes that the history of the simulated run knows, too.
#pragma once

#include <cstdint>

#include "confman/detail/map/map_state.hpp"
#include "recorded_calls.hpp"

namespace confman_test {

struct four_writes : recorded_calls {
  explicit four_writes(confman::detail::history_limits limits = {}) : map(limits) {}

  confman::detail::map_state map;

  // /k0 is written at 1, /k/1 at 2, /k0 again at 3, and erased at 4.
  void write_all() {
    write(0, 1);
    write(1, 2);
    write(0, 3);
    write(0, 4, true);
    map.publish();
  }
  void write(std::uint32_t key, std::uint64_t index, bool erase = false) {
    using confman::sim::detail::call_kind;
    const confman::node_id member{1};
    const auto call = calls.begin(member, erase ? call_kind::erase : call_kind::put, key);
    confman::detail::command_view command;
    command.kind = erase ? confman::detail::command_kind::erase : confman::detail::command_kind::put;
    const confman::entry e = write_entry(index, call, key, command);
    calls.on_applied(member, e, map.apply(e));
  }
};

}  // namespace confman_test
