#include "completion.hpp"

#include <algorithm>
#include <exception>
#include <iterator>

#include "completion_scripts.hpp"
#include "hosts/spaces.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

std::vector<std::string> strings_of(const std::vector<std::string_view>& views) {
  return {views.begin(), views.end()};
}

// The flags among `words` that all commands take, with their values.
std::vector<std::string> connection_flags(const std::vector<std::string>& words) {
  const std::vector<const flag_usage*> common = command_usage{}.all_flags();
  std::vector<std::string> kept;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t sign = words[i].find('=');
    const flag_usage* const flag = find_flag(words[i].substr(0, sign));
    if (std::find(common.begin(), common.end(), flag) == common.end() || flag->value.empty()) continue;
    kept.push_back(words[i]);
    if (sign == std::string::npos && i + 1 < words.size()) kept.push_back(words[++i]);
  }
  return kept;
}

completions values_of(const flag_usage& flag, const std::vector<std::string>& words,
                      const completion_sources& sources) {
  if (flag.name == "program") return {false, sources.programs(connection_flags(words))};
  if (flag.name == "format") return {false, strings_of(split(format_names, ' '))};
  if (flag.name == "space") return {false, strings_of(split(space_names, ' '))};
  if (flag.name == "skip")
    return {false, strings_of(split(std::string(check_names).append(" ").append(host_check_names), ' '))};
  return {flag.value == "FILE"};
}

completions candidates(const std::vector<std::string>& words, const std::string& begun,
                       const completion_sources& sources) {
  if (std::find(words.begin(), words.end(), "--") != words.end()) return {true};
  const command_words found = find_command_words(words);
  const command_usage command = found.command ? *found.command : command_usage{};
  if (found.open_flag) return values_of(*found.open_flag, words, sources);
  completions all;
  if (begun.starts_with('-')) {
    for (const flag_usage* f : command.all_flags()) all.words.push_back("--" + std::string(f->name));
    if (!found.command) all.words.emplace_back("--version");
    return all;
  }
  if (found.arguments.empty()) all.words = strings_of(commands_below(command.name));
  // The subcommands are offered even if the cluster doesn't answer.
  const auto add = [&](const auto& source) {
    try {
      std::ranges::move(source(connection_flags(words)), std::back_inserter(all.words));
    } catch (const std::exception&) {
      return;
    }
  };
  const std::string_view wanted = command.argument(found.arguments.size());
  all.files = wanted == "FILE" || wanted == "CATALOG";
  if (wanted == "SHELL") all.words = {"bash", "zsh", "fish"};
  if (wanted == "PROGRAM") all.words = sources.programs(connection_flags(words));
  if (wanted == "ID" && command.name.starts_with("rollout"))
    add(sources.rollout_ids);
  else if ((wanted == "ID" && command.name != "members add") ||
           (command.name == "hosts move" && (wanted == "FROM" || wanted == "TO")))
    all.words = sources.member_ids(connection_flags(words));
  if (wanted == "ID" && command.name == "leader") all.words.emplace_back("any");
  if ((wanted == "KEY" || wanted == "DIRECTORY" || wanted == "PREFIX") && (begun.empty() || begun[0] == '/'))
    add([&](std::vector<std::string> flags) {
      if (needs_config_space(command)) flags.emplace_back("--space=config");
      return sources.keys(flags, begun.empty() ? "/" : begun);
    });
  if (wanted == "DIRECTORY") std::erase_if(all.words, [](const std::string& w) { return !w.ends_with('/'); });
  return all;
}

}  // namespace

completions complete(std::vector<std::string> words, const completion_sources& sources) {
  if (words.empty()) words.emplace_back();
  const std::string begun = std::move(words.back());
  words.pop_back();
  try {
    completions all = candidates(words, begun, sources);
    // The shell prints what it is offered.
    std::erase_if(all.words, [&](const std::string& w) {
      return !w.starts_with(begun) || printable(w) != w || w.find_first_of("\t\n") != std::string::npos;
    });
    return all;
  } catch (const std::exception&) {
    return {};  // a message would land in the middle of the line that is being typed
  }
}

std::string_view completion_script(std::string_view shell) {
  return shell == "bash" ? bash_script : shell == "zsh" ? zsh_script : shell == "fish" ? fish_script : "";
}

}  // namespace confman::cli
