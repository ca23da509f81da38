// The commands and their flags: the one list that the parser, --help and completion all read. No I/O.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace confman::cli {

struct flag_usage {
  std::string_view name;      // without its dashes
  char letter;                // 0: none
  std::string_view value;     // what --help calls it; empty: the flag takes none
  std::string_view variable;  // of the environment, used where the flag isn't given
  std::string_view help;

  [[nodiscard]] bool value_is_optional() const { return value.starts_with('['); }
};

struct command_usage {
  std::string_view name;       // "members add" is a command of its own
  std::string_view arguments;  // [OPTIONAL] ones in brackets, REPEATED... ones with dots
  std::string_view flags;      // their names, beside those that all commands take
  std::string_view summary;
  std::string_view details;
  std::string_view examples;
  bool writes = false;  // It changes keys, so it also takes the flags for validation and rollouts.

  [[nodiscard]] std::size_t least_arguments() const;
  [[nodiscard]] std::size_t most_arguments() const;
  // What stands at that place, without brackets and dots: "KEY". Empty beyond the last.
  [[nodiscard]] std::string_view argument(std::size_t index) const;
  // Its own, and then those that all commands take.
  [[nodiscard]] std::vector<const flag_usage*> all_flags() const;
};

[[nodiscard]] const std::vector<command_usage>& all_commands();
// Null if there is none.
[[nodiscard]] const command_usage* find_command(std::string_view name);
// By "--name" or "-n". Some names have another meaning for a command that writes.
[[nodiscard]] const flag_usage* find_flag(std::string_view spelled, const command_usage* command = nullptr);
// The commands below `parent`, by their last word; below "" are those of one word.
[[nodiscard]] std::vector<std::string_view> commands_below(std::string_view parent);
// The command that other tools call so, or that `typed` is near to; empty if there is none.
[[nodiscard]] std::string_view meant_command(std::string_view parent, std::string_view typed);

// Of the program, if `command` is null.
[[nodiscard]] std::string help_text(const command_usage* command);

inline constexpr std::string_view default_address = "127.0.0.1:7401";
inline constexpr std::string_view format_names =
    "dump json yaml toml env properties ini gflags directory etcd consul";
inline constexpr std::string_view check_names =
    "leader answers spare members lag states disk bounds certificates ports versions leases values splits "
    "strays "
    "rollouts limits processes";
inline constexpr std::string_view host_check_names = "hosts partitions replicas moves";

}  // namespace confman::cli
