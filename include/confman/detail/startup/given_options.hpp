// These types hold the options that a process was given from outside, as text. confman::node has their
// bodies. All functions report a mistake by throwing failure_exception.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/base/text.hpp"
#include "confman/detail/base/wording.hpp"
#include "confman/detail/startup/option_table.hpp"
#include "confman/node_config.hpp"

namespace confman::detail::startup {

// A later layer overrides an earlier one.
enum class option_layer { defaults, file, environment, flags };

struct given_option {
  std::string name;    // For example, "tls-ca".
  std::string value;   // A list has commas between its items.
  std::string source;  // Messages begin with it: "--confman-id", "CONFMAN_ID" or "a.toml, line 3: id".
  option_layer layer = option_layer::defaults;

  // Says that `part` of the value is not what is `wanted`.
  [[noreturn]] void refuse(std::string_view part, std::string_view wanted) const;
  // Parses `part` of the value. An option whose name ends in "-bytes" also accepts a unit.
  [[nodiscard]] std::uint64_t number(std::string_view part, std::uint64_t least, std::uint64_t most) const;
  // Parses the whole value, within the limits of the option table.
  [[nodiscard]] std::uint64_t number() const;
  // Splits the value at its commas, and trims the items.
  [[nodiscard]] std::vector<std::string> items() const;
};

[[noreturn]] void refuse(std::string what);

// This vocabulary names a host program's options by their variables. While they are read, it names the flag
// of one that was given as a flag.
[[nodiscard]] std::optional<std::string> host_words(std::string_view code);
// The C API has set a vocabulary that extends host_words().
[[nodiscard]] inline vocabulary host_vocabulary() noexcept {
  return current_vocabulary() != nullptr ? current_vocabulary() : host_words;
}

// Returns the name with '-' for each '_', which TOML files, gflags and Abseil often have.
[[nodiscard]] std::string with_dashes(std::string_view name);

// Returns a paragraph for each of the program's flags.
[[nodiscard]] std::string describe_flags(program_kind program);

// It merges the layers, and knows which names exist. Reading the file is its only I/O.
class given_options {
 public:
  given_options(const option_sources& from, program_kind program);

  // Returns the last value in the highest layer that has the option, or null.
  [[nodiscard]] const given_option* find(std::string_view name) const;
  // Returns all values in that layer, for an option that may be repeated.
  [[nodiscard]] std::vector<given_option> all(std::string_view name) const;
  // Returns the value, or "".
  [[nodiscard]] std::string text(std::string_view name) const;
  // Parses the lists such as "1=a,2=b" in all(); a later list wins. `wanted` describes an item.
  [[nodiscard]] std::map<std::uint64_t, std::string> by_id(std::string_view name,
                                                           std::string_view wanted) const;

  // These functions leave `out` unchanged if the option was not given.
  void read(std::string_view name, bool& out) const;
  void read(std::string_view name, severity& out) const;
  template <class Number>
  void read(std::string_view name, Number& out) const {
    if (const given_option* const one = find(name)) out = static_cast<Number>(one->number());
  }
  // Parses a duration with its unit, of at most a day.
  void read_duration(std::string_view name, std::chrono::milliseconds least,
                     std::chrono::milliseconds& out) const;
  [[nodiscard]] bool is_on(std::string_view name) const;

  // Makes messages say --id instead of --confman-id, for a program that has passed its own flags on.
  void drop_flag_prefix();

  [[nodiscard]] program_kind program() const noexcept { return program_; }
  [[nodiscard]] std::string spelled(std::string_view name) const { return startup::spelled(name, program_); }
  // Returns a message for each variable or option that is ignored.
  [[nodiscard]] const std::vector<std::string>& warnings() const noexcept { return warnings_; }

 private:
  void add(given_option one);
  void add_unrepeatable(const given_option& one);
  void add_flags(const std::vector<std::string>& words);
  // Returns the variables that name no option.
  [[nodiscard]] std::vector<given_option> add_environment(
      const std::map<std::string, std::string>& variables);
  void add_variable(const given_option& one);
  void add_if_it_protects(const given_option& one);
  void refuse_unread_protection(const given_option& config) const;
  void report_unknown(const given_option& variable);
  void add_file(const given_option& config);
  [[noreturn]] void refuse_name(const std::string& where, std::string_view prefix,
                                std::string_view name) const;

  program_kind program_;
  std::vector<given_option> options_;
  std::vector<std::string> warnings_;
};

}  // namespace confman::detail::startup
