#include "text/wording.hpp"

#include <utility>

namespace confman::cli {

std::optional<std::string> program_words(std::string_view code) {
  static constexpr std::pair<std::string_view, std::string_view> terms[] = {
      {"client_options.addresses", "--address"},
      {"client_options.cluster", "--cluster"},
      {"client_options.request_timeout", "--timeout"},
      {"options.request_timeout", "--timeout"},
      {"lock_options.wait", "--wait"},
      {"client_options.max_result_bytes", "the command line's size limit"},
      {"client_options.config_space", "--space config"},
      {"file.prefix", "DIRECTORY"},
      {"raise_max_bytes", "import each subdirectory separately"},
      {"list_and_watch", "run `confman ls --json`, and start a new watch with its `position` as --after"},
      {"damaged_file", ". No cluster can be restored from this file: use another copy"},
      {"members()", "`confman members`"},
      {"status()", "`confman status`"},
      {"holder()", "`confman lock KEY`"},
      {"diff()", "`confman diff`"},
      {"last_failure()", "the member's log"},
      {"cpp_only", ""},
      {"call", ""},  // The user knows the command, but not the calls that it makes.
  };
  for (const auto& [known, words] : terms)
    if (known == code) return std::string(words);
  const std::string name(code.substr(code.find('.') + 1));
  if (code.starts_with("file.")) return "--" + name;
  if (code.starts_with("options.")) return "the member option " + name;
  return std::nullopt;
}

}  // namespace confman::cli
