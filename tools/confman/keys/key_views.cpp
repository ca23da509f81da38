// The views of keys and their changes.
#include <fmt/format.h>

#include <algorithm>

#include "changes/secrets.hpp"
#include "hosts/spaces.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

void add_item(json_line& json, const item& one, bool value) {
  json.bytes("key", one.key);
  if (value) json.bytes("value", one.secret ? std::nullopt : std::optional(one.value));
  if (value && one.secret) json.boolean("secret", true);
  json.number("size", one.size)
      .origin(one.written)
      .number("created", one.created)
      .boolean("owned", one.owned);
}

std::string_view kind_of(const key_change& c) {
  return !c.after ? "erase" : c.before ? "change" : "add";
}

void add_event(json_line& json, const key_change& c, bool values) {
  json.text("kind", c.after ? "put" : "erase").bytes("key", c.key);
  if (values && c.after) json.bytes("value", c.secret || c.value_lost ? std::nullopt : c.after);
  if (c.secret) json.boolean("secret", true);
  if (c.value_lost) json.boolean("value_kept", false);
  json.origin(c.made);
}

void add_difference(json_line& json, const key_change& c) {
  json.text("kind", kind_of(c)).bytes("key", c.key);
  json.bytes("before", c.secret ? std::nullopt : c.before).bytes("after", c.secret ? std::nullopt : c.after);
  if (c.secret) json.boolean("secret", true);
}

// Long values are shown from where they differ: their beginnings may well be the same.
std::string before_and_after(const key_change& c) {
  if (c.secret) return std::string(hidden_value);
  if (!c.before || !c.after) return excerpt(c.after ? *c.after : c.before.value_or(""));
  const std::string_view a = *c.before, b = *c.after;
  if (a == b) return excerpt(a) + " (written again)";
  const auto same =
      static_cast<std::size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first - a.begin());
  if (same < 40 || std::max(a.size(), b.size()) <= 60) return excerpt(a) + " -> " + excerpt(b);
  std::size_t from = same - 16;
  while (from < same && decode_utf8(a.substr(from)).bytes == 0) ++from;
  return fmt::format("from byte {}: {} -> {}", from, excerpt(a.substr(from)), excerpt(b.substr(from)));
}

}  // namespace

void add_read_at(json_line& json, const key_list& all) {
  if (!all.position) return void(json.number("revision", all.revision));
  json.number("revision", std::nullopt).text("position", position_text(*all.position));
}

std::string item_json(const item& one) {
  json_line json;
  add_item(json, one, true);
  return json.finish();
}

std::string listing_json(const key_list& all, bool values) {
  json_line json;
  add_read_at(json, all);
  json.array("keys");
  for (const item& one : all.items)
    if (!one.directory) add_item(json.object(), one, values), json.end();
  json.end().array("directories");
  for (const item& one : all.items)
    if (one.directory) json.object().bytes("key", one.key).end();
  return json.finish();
}

std::string listing_text(const key_list& all, bool long_form) {
  table rows;
  if (long_form) rows.push_back({"KEY", "SIZE", "REVISION", "TIME", "ACTOR"});
  if (long_form && all.position) rows.back().emplace_back("PARTITION");
  for (const item& one : all.items) {
    if (!long_form)
      rows.push_back({phrase(one.key)});
    else if (one.directory)
      rows.push_back({word(one.key), "", "", "", ""});
    else
      rows.push_back({word(one.key), std::to_string(one.size), std::to_string(one.written.revision),
                      utc_time(one.written.time), word_or_nothing(one.written.actor)});
    if (!long_form || !all.position) continue;
    const std::optional<std::uint32_t> partition = one.written.partition;
    rows.back().push_back(partition ? std::to_string(*partition) : "");
  }
  return aligned(rows);
}

std::string tree_text(const key_list& all, const std::string& directory, bool values) {
  std::string out = phrase(directory) + '\n';
  std::string_view open = directory;  // the directories that stand above the next line
  for (const item& one : all.items) {
    const std::string_view key = one.key;
    std::size_t from = directory.size(), depth = 1;
    for (std::size_t slash; (slash = key.find('/', from)) != key.npos; from = slash + 1, ++depth)
      if (!open.starts_with(key.substr(0, slash + 1)))
        out += std::string(2 * depth, ' ') + word(key.substr(from, slash + 1 - from)) + '\n';
    open = key;
    out += std::string(2 * depth, ' ') + word(key.substr(from));
    out += values ? " = " + excerpt(one.value) + '\n' : "\n";
  }
  return out;
}

std::string event_view(const key_change& change, timeline_id timeline, bool values, bool json) {
  if (json) {
    json_line line;
    add_event(line, change, values);
    return line.timeline(timeline).finish();
  }
  table row{{std::to_string(change.made.revision), utc_time(change.made.time),
             word_or_nothing(change.made.actor), change.after ? "put" : "erase", word(change.key)}};
  if (values && change.after) row[0].push_back(excerpt(change.secret ? hidden_value : *change.after));
  return aligned(row);
}

std::string partition_event_view(const key_change& change, const partition_position& after, bool values,
                                 bool json) {
  if (!json)
    return fmt::format("{}:{}", change.made.partition.value_or(0), event_view(change, {}, values, false));
  json_line line;
  add_event(line, change, values);
  return line.timeline(after.timeline).text("position", position_text(after)).finish();
}

std::string resync_view(std::uint32_t partition, const partition_position& after, bool json) {
  if (!json) return aligned({{fmt::format("{}:-", partition), "", "", "resync", ""}});
  json_line line;
  line.text("kind", "resync").number("partition", partition);
  return line.timeline(after.timeline).text("position", position_text(after)).finish();
}

std::string history_view(const std::vector<key_change>& changes, std::uint64_t oldest, bool json,
                         bool with_keys) {
  if (json) {
    json_line line;
    line.number("oldest_revision", oldest).array("changes");
    for (const key_change& c : changes) add_event(line.object(), c, true), line.end();
    return line.finish();
  }
  table rows{{"REVISION", "TIME", "ACTOR", "KIND", "VALUE", "COMMENT"}};
  if (with_keys) rows.back().insert(rows.back().begin() + 4, "KEY");
  for (const key_change& c : changes) {
    const std::string value = !c.after       ? ""
                              : c.secret     ? std::string(hidden_value)
                              : c.value_lost ? "(not-kept)"
                                             : short_word(*c.after);
    rows.push_back({std::to_string(c.made.revision), utc_time(c.made.time), word_or_nothing(c.made.actor),
                    c.after ? "put" : "erase", value, phrase_or_nothing(c.made.comment)});
    if (with_keys) rows.back().insert(rows.back().begin() + 4, word(c.key));
  }
  return aligned(rows);
}

std::string diff_view(const std::vector<key_change>& changes, std::uint64_t from, std::uint64_t to,
                      bool json) {
  if (json) {
    json_line line;
    line.number("from", from).number("to", to).array("changes");
    for (const key_change& c : changes) add_difference(line.object(), c), line.origin(c.made).end();
    return line.finish();
  }
  if (changes.empty()) return {};
  table rows{{"KIND", "KEY", "REVISION", "ACTOR", "VALUE"}};
  for (const key_change& c : changes)
    rows.push_back({std::string(kind_of(c)), word(c.key),
                    c.made.revision ? std::to_string(c.made.revision) : "", word_or_nothing(c.made.actor),
                    before_and_after(c)});
  return aligned(rows);
}

std::string plan_text(const std::vector<key_change>& changes, std::size_t most) {
  table rows;
  for (const key_change& c : changes) {
    if (rows.size() == most) break;
    rows.push_back({std::string(kind_of(c)), word(c.key)});
    if (c.before || c.after) rows.back().push_back(before_and_after(c));
  }
  const std::size_t left = changes.size() - rows.size();
  return aligned(rows) +
         (left == 0 ? "" : fmt::format("and {}: --dry-run shows all\n", counted(left, "more", "more")));
}

void add_plan(json_line& json, const std::vector<key_change>& changes, std::uint64_t revision,
              const std::vector<std::string>& notes) {
  json.number("revision", revision != 0 ? std::optional(revision) : std::nullopt).array("changes");
  for (const key_change& c : changes) add_difference(json.object(), c), json.end();
  if (!notes.empty()) json.end().array("notes");
  for (const std::string& note : notes) json.object().text("text", note).end();
  json.end();
}

std::string plan_json(const std::vector<key_change>& changes, std::uint64_t revision,
                      const std::vector<std::string>& notes) {
  json_line line;
  add_plan(line, changes, revision, notes);
  return line.finish();
}

std::string plan_summary(const std::vector<key_change>& changes, bool past) {
  constexpr std::pair<std::string_view, std::string_view> verbs[] = {
      {"add", "added"}, {"change", "changed"}, {"erase", "erased"}};
  std::vector<std::string> parts;
  for (const auto& verb : verbs) {
    const auto count = std::count_if(changes.begin(), changes.end(),
                                     [&](const key_change& c) { return kind_of(c) == verb.first; });
    if (count != 0)
      parts.push_back(fmt::format("{} {}", past ? verb.second : verb.first,
                                  counted(static_cast<std::uint64_t>(count), "key")));
  }
  return listed(parts);
}

}  // namespace confman::cli
