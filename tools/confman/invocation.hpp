// What the user asked for. All here throws command_error with exit_code::usage at what is wrong. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "usage.hpp"

namespace confman::cli {

struct invocation {
  const command_usage* command = nullptr;  // null: only flags were given
  std::vector<std::string> arguments;
  std::optional<std::size_t> dashes;  // how many of them stand before "--", if that is there
  std::map<std::string, std::string, std::less<>> flags;  // by name, with those from the environment
  // use_environment() sets these four.
  std::string secret;             // It replaces --secret-file.
  bool dials_plain = false;       // The cluster is at the first stage of its move to TLS.
  std::string chosen_members;     // This line says where --address has come from.
  std::string unused_members;     // These addresses of the server's were not certain to be meant.
  bool waits_for_cluster = true;  // If no member answers, a request is retried until --timeout.

  [[nodiscard]] bool has(std::string_view flag) const { return flags.contains(flag); }
  [[nodiscard]] std::string text(std::string_view flag) const;  // empty if it isn't there
  [[nodiscard]] std::optional<std::uint64_t> number(std::string_view flag) const;
  [[nodiscard]] std::optional<std::chrono::milliseconds> time(std::string_view flag) const;
  [[nodiscard]] bool is(std::string_view name) const { return command && command->name == name; }
  // Those of --address, each as host:port.
  [[nodiscard]] std::vector<std::string> addresses() const;
  // An argument that names a directory, with its final slash; "/" if it isn't there.
  [[nodiscard]] std::string directory(std::size_t index) const;
};

// Returns null for a variable that isn't set.
using environment = std::function<const char*(const char*)>;

// `words`: without the program's name.
[[nodiscard]] invocation parse_arguments(const std::vector<std::string>& words, const environment& variable);

// The same without judging them, for a line that is still being typed. `rest`: the words but the command's.
struct command_words {
  const command_usage* command = nullptr;
  std::vector<std::string> rest;
  std::vector<std::string> arguments;  // those of `rest` before "--" that are neither flags nor their values
  const flag_usage* open_flag = nullptr;  // the last word is a flag that lacks its value
  // This flag has taken the next word as its optional value. In `rest`, such flags are "--name=value".
  const flag_usage* greedy_flag = nullptr;
};
[[nodiscard]] command_words find_command_words(const std::vector<std::string>& words);

[[nodiscard]] std::string checked_key(std::string_view key);
[[nodiscard]] std::string checked_address(std::string_view address);
// `what` names it in the message.
[[nodiscard]] std::uint64_t checked_number(std::string_view text, std::string_view what);

}  // namespace confman::cli
