#include "wording.hpp"

#include <utility>

#include "confman/detail/startup/option_table.hpp"

namespace confmand {

std::optional<std::string> program_words(std::string_view code) {
  static constexpr std::pair<std::string_view, std::string_view> terms[] = {
      {"enable_clients", "leave --no-clients out"},
      {"confirm_loss", "the flag --acknowledged-writes-may-be-lost"},
      {"recover", "--recover-from"},
      {"members()", "GET /v1/members"},
      {"status()", "GET /v1/status"},
      {"diff()", "GET /v1/diff"},
      {"last_failure()", "the log"},
      {"note", "actor or comment "},
      {"revert", "roll back "},
  };
  for (const auto& [known, words] : terms)
    if (known == code) return std::string(words);
  constexpr auto program = confman::detail::startup::program_kind::confmand;
  const auto* const option = option_of_field(code, program);
  return option != nullptr ? std::optional(spelled(option->name, program)) : std::nullopt;
}

}  // namespace confmand
