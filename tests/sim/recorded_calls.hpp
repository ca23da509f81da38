// The history of a simulated run without the run: a test makes the calls and their entries by hand.
#pragma once

#include <cstdint>
#include <string>

#include "confman/detail/map/map_state.hpp"
#include "confman/sim/detail/history.hpp"

namespace confman_test {

inline confman::entry command_entry(std::uint64_t index, const confman::detail::command_view& command) {
  return {confman::term_t(1), confman::log_index(index), confman::entry_type::command, encode(command), {}};
}

// A command whose author is member 1.
inline confman::detail::command_view authored(
    confman::detail::command_kind kind = confman::detail::command_kind::put) {
  confman::detail::command_view command;
  command.kind = kind;
  command.author = confman::node_id(1);
  return command;
}

struct recorded_calls {
  explicit recorded_calls(const confman::sim::scenario& of = {}) : plan(of) {}

  // The entry of a call that writes this key, stamped by member 1. `command` has the other fields.
  [[nodiscard]] confman::entry write_entry(std::uint64_t at, confman::sim::detail::history::call_id call,
                                           std::uint32_t key,
                                           confman::detail::command_view command = {}) const {
    const std::string name = confman::sim::detail::history::key_name(key);
    const std::string value = command.kind == confman::detail::command_kind::put ? calls.value_of(call) : "";
    command.key = name;
    command.value = value;
    command.timestamp = calls.stamp(call, confman::node_id(1));
    return command_entry(at, command);
  }

  confman::sim::scenario plan;
  confman::sim::detail::trace log;
  confman::sim::statistics counts;
  confman::sim::detail::history calls{plan, log, counts};
};

}  // namespace confman_test
