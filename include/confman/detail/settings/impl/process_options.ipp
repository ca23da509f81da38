#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/base/error_text.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail {

inline constexpr std::size_t max_process_text_bytes = 64;
inline constexpr std::size_t max_process_labels = 8;

// Returns what is wrong with a name, a version or a label, or "" if nothing is.
[[nodiscard]] inline std::string fault_of_process_text(std::string_view text) {
  if (text.size() > max_process_text_bytes)
    return "has " + std::to_string(text.size()) + " bytes: shorten it to " +
           std::to_string(max_process_text_bytes);
  for (std::size_t step = 0; !text.empty(); text.remove_prefix(step)) {
    step = printable_bytes(text);
    if (step == 0) return "has a control character or is not UTF-8: use printable text";
  }
  return {};
}

[[nodiscard]] inline std::string fault_of_process_label(const std::string& name, const std::string& value) {
  if (name.empty() || value.empty()) return "has an empty name or value: give it both, or omit it";
  if (name.find_first_of("=,") != std::string::npos || value.find(',') != std::string::npos)
    return "cannot be named in a list of stages such as 1,zone=eu,100%: remove each ',', and each '=' from "
           "its name";
  return fault_of_process_text(name + value);
}

CONFMAN_DECL failure validate_process(const process_options& options, std::string_view prefix,
                                      const std::string& owner) {
  const auto wrong = [&owner](const char* field, const std::string& what) {
    return failure(errc::bad_option, words_for(owner + "process." + field) + what);
  };
  if (options.program.empty() &&
      (!options.version.empty() || !options.name.empty() || !options.labels.empty() ||
       !options.closed.empty() || options.health || options.strict))
    return wrong("program", " is empty, so the other process options would have no effect: name the program");
  for (const auto& [option, text] :
       {std::pair("program", &options.program), std::pair("version", &options.version),
        std::pair("name", &options.name)})
    if (const std::string fault = fault_of_process_text(*text); !fault.empty())
      return wrong(option, " " + detail::quoted(*text) + " " + fault);
  if (options.labels.size() > max_process_labels)
    return wrong("labels", " has " + std::to_string(options.labels.size()) + " labels: use at most " +
                               std::to_string(max_process_labels));
  for (const auto& [name, value] : options.labels)
    if (const std::string fault = fault_of_process_label(name, value); !fault.empty())
      return wrong("labels",
                   ": the label " + detail::quoted(name) + " = " + detail::quoted(value) + " " + fault);
  for (const std::string& directory : options.closed) {
    if (!directory.ends_with('/') || !is_valid_key(directory))
      return wrong("closed", ": " + detail::quoted(directory) +
                                 " is not a directory: it must begin and end with '/', such as /billing/");
    if (!directory.starts_with(prefix))
      return wrong("closed", ": " + detail::quoted(directory) + " is outside the reader's prefix " +
                                 detail::quoted(prefix) + ": close only directories that the reader reads");
  }
  return {};
}

}  // namespace confman::detail
