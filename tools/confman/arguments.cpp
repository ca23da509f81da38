// The one file that includes CLI11, which is slow to compile. CLI11 reads the flags. It gets no positional
// arguments to fill, since it would split a value such as [1,2] and take a value such as "status" for a
// command.
#include <fmt/format.h>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>

#include "confman/detail/settings/value_spellings.hpp"
#include "exit_code.hpp"
#include "hosts/spaces.hpp"
#include "invocation.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

// Stands for the program itself, where no command is given.
constexpr command_usage no_command{"", "", "version", "", "", ""};

std::string see_help(const command_usage& command) {
  return fmt::format("See `confman {}{}--help`", command.name, command.name.empty() ? "" : " ");
}

[[noreturn]] void refuse_command(const command_usage& parent, const std::string& typed) {
  if (parent.name == "hosts" && typed == "add")
    wrong_usage("no command adds a host: start it with a new id and the option `join`, and it adds itself");
  const std::string_view meant = meant_command(parent.name, typed);
  const std::string before = parent.name.empty() ? "" : std::string(parent.name) + ' ';
  wrong_usage(
      fmt::format("there is no command `{}{}`. {}", before, excerpt(typed),
                  meant.empty() ? see_help(parent) : fmt::format("Did you mean `{}{}`?", before, meant)));
}

[[noreturn]] void refuse_flag(const command_usage& command, const std::string& spelled) {
  const std::string flag = spelled.substr(0, spelled.find('='));
  std::vector<std::string_view> names;
  for (const flag_usage* f : command.all_flags())
    if (f->name != "force") names.push_back(f->name);  // A guess must not lead anyone to skip the checks.
  const std::string_view bare =
      std::string_view(flag).substr(std::min(flag.find_first_not_of('-'), flag.size()));
  std::string_view meant = bare.size() > 1 ? nearest(bare, names) : "";
  for (const std::string_view other : {"endpoints", "endpoint", "host", "server", "confman-members"})
    if (bare == other) meant = "address";
  std::string advice = see_help(command);
  if (command.name == "put") advice = "If this is the value, put `--` before it. " + advice;
  if (command.name == "lock" || command.name == "announce" || command.name == "sync")
    advice = "Put `--` before the command that you want to run. " + advice;
  if (bare == "secret") meant = "secret-file";
  if (!meant.empty()) advice = fmt::format("Did you mean --{}?", meant);
  wrong_usage(fmt::format("{} has no flag {}. {}", command.name.empty() ? "confman" : command.name,
                          excerpt(flag), advice));
}

// Reads the flags among `words` into `asked`, and leaves the rest as its arguments.
void read_flags(const command_usage& command, std::vector<std::string> words, invocation& asked) {
  CLI::App app;
  app.set_help_flag();
  app.allow_extras();
  app.allow_windows_style_options(false);  // /json is a key
  std::vector<std::pair<const flag_usage*, CLI::Option*>> options;
  for (const flag_usage* f : command.all_flags()) {
    const std::string names =
        fmt::format("--{}", f->name) + (f->letter ? std::string{',', '-', f->letter} : "");
    options.emplace_back(f, f->value.empty() ? app.add_flag(names) : app.add_option(names)->take_last());
  }
  std::reverse(words.begin(), words.end());
  try {
    app.parse(words);
  } catch (const CLI::ParseError& error) {
    wrong_usage(fmt::format("{}. {}", error.what(), see_help(command)));
  }
  for (const auto& [f, option] : options)
    if (option->count() != 0) asked.flags[std::string(f->name)] = option->results().back();
  asked.arguments = app.remaining();
  for (const std::string& w : asked.arguments)
    if (w.size() > 1 && w[0] == '-' && (w[1] < '0' || w[1] > '9')) refuse_flag(command, w);
}

void check_count(const command_usage& command, const std::vector<std::string>& arguments) {
  const std::string usage = fmt::format("Usage: confman {} {}", command.name, command.arguments);
  if (arguments.size() < command.least_arguments()) {
    const std::string_view example = split(command.examples, '\n').front();
    wrong_usage(fmt::format("{} is missing. {}, as in: confman {}", command.argument(arguments.size()), usage,
                            example));
  }
  if (command.name == "export" && arguments.size() == 2)
    wrong_usage(fmt::format("unexpected extra argument {}: to write a file, put --output before its name. {}",
                            excerpt(arguments[1]), usage));
  if (command.name == "import" && arguments.size() > 2 && arguments[1].find('.') != std::string::npos)
    wrong_usage(
        fmt::format("import takes one file. If {} overrides {}, merge them first: with one import each, the "
                    "servers would "
                    "use the first file's values for a moment. {}",
                    excerpt(arguments[1]), excerpt(arguments[0]), usage));
  if (arguments.size() > command.most_arguments())
    wrong_usage(fmt::format("unexpected extra argument {}; quote arguments that contain spaces. {}",
                            excerpt(arguments[command.most_arguments()]), usage));
}

// A command with subcommands may also take arguments, as in `settings /billing/`.
void check_subcommand(const command_usage& command, command_words& found) {
  if (found.arguments.empty() || commands_below(command.name).empty()) return;
  const std::string& first = found.arguments[0];
  const auto at = std::find(found.rest.begin(), found.rest.end(), first);
  // In `confman --endpoints HOST get KEY`, the mistake is the flag, whose value looks like a command.
  if (command.name.empty() && at != found.rest.begin()) {
    const std::string& flag = *std::prev(at);
    if (flag.size() > 2 && flag.starts_with("--") && !find_flag(flag.substr(0, flag.find('='))))
      refuse_flag(command, flag);
  }
  if (!command.name.empty() && first == "list")
    found.rest.erase(at);
  else if (command.most_arguments() == 0 || (first[0] != '/' && !meant_command(command.name, first).empty()))
    refuse_command(command, first);
}

// In `put KEY --wait 5s`, the last word may be the key's value or the flag's.
void check_ambiguity(const invocation& asked, const flag_usage* greedy) {
  if (!greedy || !asked.is("put") || asked.arguments.size() != 1 || asked.has("file")) return;
  wrong_usage(
      fmt::format("{0} may be the value of the key or of --{1}: write VALUE before --{1}, or write - to read "
                  "it from standard input",
                  excerpt(asked.text(greedy->name)), greedy->name));
}

}  // namespace

invocation parse_arguments(const std::vector<std::string>& words, const environment& variable) {
  if (!words.empty() && (words[0] == "help" || words[0] == "version")) {
    std::vector<std::string> as_flag(words.begin() + 1, words.end());
    as_flag.push_back("--" + words[0]);
    return parse_arguments(as_flag, variable);
  }
  command_words found = find_command_words(words);
  const command_usage& command = found.command ? *found.command : no_command;
  check_subcommand(command, found);
  if (found.open_flag)
    wrong_usage(fmt::format("--{} needs a value: {}", found.open_flag->name, found.open_flag->value));

  const auto dashes = std::find(found.rest.begin(), found.rest.end(), "--");
  std::vector<std::string> before;
  for (auto w = found.rest.begin(); w != dashes; ++w) {
    // To CLI11 --yes=no is a --yes that was given.
    const flag_usage* const flag = find_flag(w->substr(0, w->find('=')), &command);
    if (flag && flag->value.empty() && w->find('=') != w->npos)
      wrong_usage(fmt::format("--{} takes no value: give it alone, or leave it out", flag->name));
    // After "--comment=" CLI11 would take the next word for the value.
    const bool empty_value = flag && w->find('=') == w->size() - 1;
    before.push_back(empty_value ? w->substr(0, w->size() - 1) : *w);
    if (empty_value) before.emplace_back();
  }
  invocation asked;
  asked.command = found.command;
  read_flags(command, std::move(before), asked);
  if (dashes != found.rest.end()) {
    asked.dashes = asked.arguments.size();
    asked.arguments.insert(asked.arguments.end(), dashes + 1, found.rest.end());
  }
  const bool names_space = asked.has("space");
  for (const flag_usage* f : command.all_flags()) {
    const char* const value = f->variable.empty() ? nullptr : variable(std::string(f->variable).c_str());
    // A file of variables may leave line ends in them. Programs that read the same variables drop them too.
    const std::string_view bare = detail::strip_spaces(value ? value : "");
    if (!bare.empty()) asked.flags.emplace(f->name, bare);  // doesn't replace a flag that was given
  }
  if (!found.command || asked.has("help")) return asked;
  check_count(command, asked.arguments);
  settle_space(asked, !names_space);
  check_ambiguity(asked, found.greedy_flag);
  return asked;
}

}  // namespace confman::cli
