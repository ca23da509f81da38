#include "hosts/spaces.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/api/partition/shard_map.hpp"
#include "exit_code.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

bool is_among(std::string_view names, const command_usage& command) {
  return std::ranges::count(split(names, ' '), command.name.substr(0, command.name.find(' '))) != 0;
}

}  // namespace

bool works_on_partitions(const command_usage& command) {
  return is_among("get put erase ls tree txn watch import export sync", command);
}

bool needs_config_space(const command_usage& command) {
  return is_among("history diff rollback settings fleet rollout upgrade lock unlock announce leases",
                  command);
}

void settle_space(invocation& asked, bool from_environment) {
  if (!asked.has("space")) return;
  const std::string space = asked.text("space");
  if (space != "config" && space != "partitioned")
    wrong_usage(fmt::format("{} must be config or partitioned, not {}",
                            from_environment ? "CONFMAN_SPACE" : "--space", excerpt(space)));
  if (space == "config" || !asked.command || !needs_config_space(*asked.command)) return;
  if (!from_environment)
    wrong_usage(
        fmt::format("`confman {}` works only in the config space, because partitioned keys have no "
                    "common order of revisions: write --space config",
                    asked.command->name));
  asked.flags.erase("space");
}

void refuse_config_flags(const invocation& asked) {
  if (asked.has("revision"))
    wrong_usage(
        "--revision can't be used with partitioned keys, because each partition counts its own revisions and "
        "keeps no history: leave it out, or add --space config to read the config space");
  for (const std::string_view flag : {"stages", "wait", "now"})
    if (asked.has(flag))
      wrong_usage(
          fmt::format("--{} is for settings, which are in the config space, but this command would "
                      "write partitioned keys: add --space config, or leave out --{}",
                      flag, flag));
}

std::string space_flag(const invocation& asked) {
  return asked.text("space") == "config" ? " --space config" : "";
}

std::string position_text(const partition_position& position) {
  std::string text;
  for (const version_vector::entry& one : position.versions.entries())
    text += fmt::format("{}{}:{}", text.empty() ? "" : ",", one.writer, one.changes);
  if (text.empty()) text = "0:0";
  return position.timeline ? text + '@' + in_hex(position.timeline.value()) : text;
}

std::optional<partition_position> parse_position(std::string_view text) {
  const std::size_t sign = std::min(text.find('@'), text.size());
  const std::optional<resume_point> timeline = parse_resume_point('0' + std::string(text.substr(sign)));
  const std::vector<std::string_view> pairs = split(text.substr(0, sign), ',');
  if (!timeline || pairs.empty()) return std::nullopt;
  partition_position position{{}, timeline->timeline};
  for (const std::string_view pair : pairs) {
    const std::size_t colon = pair.find(':');
    if (colon == pair.npos) return std::nullopt;
    const std::optional<std::uint64_t> partition = parse_number(pair.substr(0, colon));
    const std::optional<std::uint64_t> revision = parse_number(pair.substr(colon + 1));
    if (!partition || !revision || *partition >= detail::max_partitions) return std::nullopt;
    position.versions.raise(*partition, *revision);
  }
  return position;
}

partition_position position_after(const partition_changes& batch, std::size_t index,
                                  partition_position before) {
  if (index + 1 >= batch.changes.size()) return batch.through;
  if (batch.anew || batch.from_snapshot) return before;
  before.versions.raise(batch.partition, batch.changes[index + 1].made.revision - 1);
  return before;
}

std::string revision_text(std::uint64_t revision, std::optional<std::uint32_t> partition) {
  return fmt::format("revision {}{}", revision, partition ? fmt::format(" of partition {}", *partition) : "");
}

}  // namespace confman::cli
