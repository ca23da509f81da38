#include "hosts/space_hints.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "changes/catalogs.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

// Returns "the key NAME" or "keys below NAME/" if the other space has that, or else "".
std::string held_by_other_space(cluster& in, const std::string& name) {
  const std::string directory = name.ends_with('/') ? name : name + '/';
  if (name != directory && in.other_space_has(name)) return "the key " + word(name);
  return in.other_space_has(directory) ? "keys below " + word(directory) : "";
}

}  // namespace

// A directory that was typed without its slash would just seem quiet.
void mention_directory(cluster& in, const std::string& key) {
  if (!key.ends_with('/') && in.has_keys_below(key + '/'))
    tell(fmt::format("confman: {} selects only that key; to select the keys below it, write {}", word(key),
                     word(key + '/')));
}

std::string in_which_space(cluster& in) {
  if (!in.is_partitioned()) return {};
  return in.on_partitions() ? " in the partitioned space" : " in the config space";
}

std::string where_missing(cluster& in, const std::string& name) {
  if (!in.is_partitioned()) return {};
  const std::string held = held_by_other_space(in, name);
  if (held.empty()) return in_which_space(in);
  return fmt::format("{0}, but the {1} space has {2}: use --space {1}", in_which_space(in),
                     in.on_partitions() ? "config" : "partitioned", held);
}

void mention_config_space(cluster& in, const invocation& asked, const std::string& name) {
  if (asked.has("space") || !in.on_partitions() || !in.other_space_has(name)) return;
  tell(
      fmt::format("confman: this command uses the partitioned space, but the config space also has {} {}: to "
                  "use that space, add --space config",
                  name.ends_with('/') ? "keys below" : "the key", word(name)));
}

void refuse_settings(cluster& in, const invocation& asked, const std::vector<std::string>& keys) {
  if (asked.has("force") || keys.empty()) return;
  auto found = keys.end();
  const auto none_is_declared = [&] {
    std::vector<std::string> declared;
    for (setting_row& row : setting_rows(read_catalogs(in), "/", {}))
      declared.push_back(std::move(row.declared.key));
    const secret_keys settings(declared);  // It also covers the fields below a setting.
    found = std::ranges::find_if(keys, [&](const std::string& key) { return settings.covers(key); });
    return found == keys.end();
  };
  if (in.holds_now(none_is_declared)) return;
  throw command_error(
      exit_code::no, fmt::format("{} is declared as a setting, but settings do not read partitioned keys, so "
                                 "nothing was changed: add --space config, or --force to write it anyway",
                                 word(*found)));
}

void require_config_history(cluster& in, const invocation& asked, const std::string& name) {
  if (asked.has("space") || !in.is_partitioned()) return;
  if (const std::string held = held_by_other_space(in, name); !held.empty())
    wrong_usage(
        fmt::format("the partitioned space has {}, but keeps no history, so `confman {}` works only "
                    "in the config space: if you mean that, add --space config",
                    held, asked.command->name));
  tell("confman: this command uses the config space, because partitioned keys have no history");
}

}  // namespace confman::cli
