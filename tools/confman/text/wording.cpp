#include "text/wording.hpp"

#include <algorithm>
#include <utility>

namespace confman::cli {
namespace {

// The first match applies, so a phrase comes before any shorter one that it begins with.
constexpr std::pair<std::string_view, std::string_view> library_phrases[] = {
    {"client_options.addresses", "--address"},
    {"client_options.cluster", "--cluster"},
    {"client_options.request_timeout", "--timeout"},
    {"options.request_timeout", "--timeout"},
    {"request_timeout", "--timeout"},
    {"lock_options.wait", "--wait"},
    {"lock_options.time_to_live", "--ttl"},
    {"client_options.max_result_bytes: raise that limit, or", "the command line's size limit:"},
    {"client_options.max_result_bytes", "the command line's size limit"},
    {", raise that limit, or use list_pages()", ""},
    {"the option `prefix`", "DIRECTORY"},
    {"The option `prefix`", "DIRECTORY"},
    {"raise the option `max_bytes`", "import each subdirectory separately"},
    {"client_options.config_space, or --space config on the command line", "--space config"},
    {"client_options.config_space", "--space config"},
    {", or if its custom transport lacks tcp_options.on_client", ""},
    {"call list(), and start a new watch from the versions in its result, with the map's timeline()",
     "run `confman ls --json`, and start a new watch with its `position` as --after"},
    {"Call list() again, and start a new watch from the versions in its result",
     "Run `confman ls --json`, and start a new watch with its `position` as --after"},
    {"call recover()", "run `confman hosts recover`"},
    {"first, or force the change", "first, or add --force"},
    {"members()", "`confman members`"},
    {"status()", "`confman status`"},
    {"holder()", "`confman lock KEY`"},
    {"diff()", "`confman diff`"},
    {"modify_revision()", "revision"},
    {"last_failure()", "the member's log"},
};

constexpr std::string_view the_option = "the option `";

// Returns the name in "the option `NAME`" at the start of `text`, if import has a flag of that name.
std::string_view file_option(std::string_view text) {
  if (!text.starts_with(the_option) && !text.starts_with("The option `")) return {};
  text.remove_prefix(the_option.size());
  for (const std::string_view name : {"dialect", "document", "encoding", "format", "root"})
    if (text.starts_with(name) && text.substr(name.size()).starts_with('`')) return name;
  return {};
}

constexpr std::string_view member_options = "options.";

// A file such as options.yaml is not an option.
bool is_member_option(std::string_view text) {
  constexpr std::string_view beginnings[] = {"clients", "cluster", "directory", "history_", "join",
                                             "listen",  "max_",    "members",   "self",     "tls"};
  if (!text.starts_with(member_options)) return false;
  text.remove_prefix(member_options.size());
  return std::ranges::any_of(beginnings, [&](std::string_view name) { return text.starts_with(name); });
}

// Returns the length of the clause at the start of `text` if its advice is only for programs, and else 0.
std::size_t advice_for_programs(std::string_view text) {
  constexpr std::string_view names[] = {"watch_options", "watch_buffer_", "list()", "`max_keys`",
                                        "`max_bytes`"};
  if (!text.starts_with("; ") && !text.starts_with(", or ")) return 0;
  for (const std::string_view end : {"; ", ", or ", ". ", "\n"}) text = text.substr(0, text.find(end, 1));
  const auto is_named = [&](std::string_view name) { return text.find(name) != text.npos; };
  return std::ranges::any_of(names, is_named) ? text.size() : 0;
}

}  // namespace

std::string in_terms_of_flags(std::string_view text) {
  std::string out;
  bool begins_word = true;
  while (!text.empty()) {
    const auto found = std::ranges::find_if(library_phrases, [&](const auto& phrase) {
      return (begins_word || phrase.first[0] == ',') && text.starts_with(phrase.first);
    });
    std::size_t taken = 1;
    if (found != std::end(library_phrases)) {
      taken = found->first.size();
      out += found->second;
    } else if (const std::string_view name = file_option(text); !name.empty()) {
      taken = the_option.size() + name.size() + 1;
      out.append("--").append(name);
    } else if (begins_word && is_member_option(text)) {
      taken = member_options.size();
      out += "the member option ";
    } else if (const std::size_t dropped = advice_for_programs(text)) {
      taken = dropped;
    } else {
      if (begins_word && (text[0] == '\'' || text[0] == '"'))
        if (const std::size_t end = text.find(text[0], 1); end != text.npos) taken = end + 1;
      out += text.substr(0, taken);
    }
    begins_word = text[taken - 1] == ' ' || text[taken - 1] == '(' || text[taken - 1] == '\n';
    text.remove_prefix(taken);
  }
  return out;
}

}  // namespace confman::cli
