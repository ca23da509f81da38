#include "files/layout_store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <random>

#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

// The revisions of different partitions cannot be compared, so there a record applies to every key that
// exists.
key_list with_comparable_ages(key_list keys) {
  if (keys.position)
    for (item& one : keys.items) one.created = 0;
  return keys;
}

// Returns the error only if the role may not list these keys, and throws any other.
result<key_list> list_if_allowed(cluster& in, const list_request& what) {
  try {
    return with_comparable_ages(in.list(what));
  } catch (const failure_exception& error) {
    if (error.code() != errc::not_allowed) throw;
    return failure(error.code(), error.what());
  }
}

result<key_list> list_records(cluster& in, const std::string& directory,
                              std::optional<std::uint64_t> revision = {}) {
  if (directory.size() > max_layout_directory_bytes || directory.starts_with(layout_root)) return key_list();
  const std::string records = records_directory(directory);
  try {
    return list_if_allowed(in, {.prefix = records, .values = true, .revision = revision});
  } catch (const failure_exception& error) {
    // The error is not specific to the records, so the message names the user's directory.
    std::string what = error.what();
    if (const std::size_t at = what.find(records); at != what.npos)
      what.replace(at, records.size(), directory);
    throw failure_exception(failure(error.code(), std::move(what)));
  }
}

// Lists the keys that the records depend on, as far as the role may.
result<key_list> list_keys_for(cluster& in, std::vector<layout_record>& records, const std::string& directory,
                               std::optional<std::uint64_t> revision = {}) {
  const std::string top = top_directory(records, directory);
  result<key_list> keys = list_if_allowed(in, {.prefix = top, .revision = revision});
  if (keys || top == directory) return keys;
  // An anchor that can't be checked is taken to hold.
  for (layout_record& record : records)
    if (record.anchor.size() < directory.size()) record.anchor.clear();
  return list_if_allowed(in, {.prefix = directory, .revision = revision});
}

bool same_records(const key_list& a, const key_list& b) {
  return std::ranges::equal(a.items, b.items, [](const item& x, const item& y) {
    return x.key == y.key && x.written.revision == y.written.revision;
  });
}

std::string damage_of(const layout_record& record) {
  return fmt::format(
      "confman: ignoring the stored types and names in {}, which is damaged or was written by "
      "a newer confman",
      word(record.key));
}

}  // namespace

keys_with_layouts read_with_layouts(cluster& in, const std::string& directory,
                                    const std::function<key_list()>& read_keys, const warning_sink& warn) {
  constexpr int most_attempts = 5;
  keys_with_layouts read;
  result<key_list> stored = list_records(in, directory);
  // Without a history, two listings can't be read at one revision. An import between them shows as a change
  // of the records.
  for (int attempt = 1;; ++attempt) {
    read.keys = with_comparable_ages(read_keys());
    if (!stored) break;
    const key_list before = *std::exchange(stored, list_records(in, directory));
    if (!stored || same_records(before, *stored)) break;
    if (attempt < most_attempts) continue;
    read.settled = false;
    break;
  }
  read.denied = stored.error();
  if (!stored) return read;
  std::vector<layout_record> records = decode_records(stored->items);
  for (const layout_record& record : records)
    if (!record.layout) warn(damage_of(record) + ". To replace it, import the file again");
  std::optional<key_list> wider;
  if (top_directory(records, directory) != directory) wider = value_of(list_keys_for(in, records, directory));
  read.live = live_layouts(records, wider ? wider->items : read.keys.items);
  return read;
}

keys_with_layouts select_with_layouts(const key_list& all, const std::string& directory) {
  keys_with_layouts read{{all.revision}};
  const bool has_records =
      directory.size() <= max_layout_directory_bytes && !directory.starts_with(layout_root);
  std::vector<item> stored;
  for (const item& one : all.items) {
    if (has_records && one.key.starts_with(records_directory(directory))) stored.push_back(one);
    if (one.key.starts_with(directory) &&
        (!one.key.starts_with(layout_root) || directory.starts_with(layout_root)))
      read.keys.items.push_back(one);
  }
  std::vector<layout_record> records = decode_records(stored);
  read.live = live_layouts(records, all.items);
  return read;
}

layout_source layouts_at(cluster& in, const std::string& directory, std::uint64_t revision) {
  const result<key_list> stored = list_records(in, directory, revision);
  if (!stored) return {directory};
  std::vector<layout_record> records = decode_records(stored->items);
  if (records.empty()) return {directory, {}, true};
  const key_list keys = value_of(list_keys_for(in, records, directory, revision));
  return {directory, live_layouts(records, keys.items), true};
}

std::string layout_permission(std::string_view verbs, const std::string& directory) {
  const std::string records = records_directory(directory);
  return fmt::format("the role needs permission to {} {} or, on members of 0.2.0, {}", verbs, word(directory),
                     word(records.substr(0, records.size() - 1)));
}

layout_plan layout_update::plan_after(const plan& pending, std::size_t record_bytes) {
  const result<key_list> stored = list_records(in_, source_.directory);
  if (!stored) {
    if (!source_.wanted.empty()) tell_not_stored(stored.error());
    return {};
  }
  if (source_.directory.starts_with(layout_root) || (stored->items.empty() && source_.wanted.empty()))
    return {};
  std::vector<layout_record> records = decode_records(stored->items);
  for (const layout_record& record : records)
    if (!record.layout) warn_once(damage_of(record));
  const key_list keys = value_of(list_keys_for(in_, records, source_.directory));
  layout_plan made = plan_layouts(records, keys.items, pending, source_, record_bytes);
  if (!made.unfit.empty())
    warn_once(
        fmt::format("confman: types and names are not stored for directories of more than {} bytes, "
                    "such as {}: use shorter names",
                    max_layout_directory_bytes, excerpt(made.unfit.front())));
  return made;
}

// An import adds records to one directory, and checks a random sample of the others at each level above it.
// That keeps the share of outdated records small at a fixed cost.
plan layout_update::plan_cleanup() {
  constexpr std::size_t sample_size = 16;
  const std::string& own = source_.directory;
  plan changes;
  if (source_.wanted.empty() || own.size() > max_layout_directory_bytes) return changes;
  // Members would report a restricted role's requests for other directories as security events.
  if (!in_.sees_everything()) return changes;
  for (std::size_t slash = 0; slash + 1 < own.size(); slash = own.find('/', slash + 1)) {
    const result<key_list> level =
        list_if_allowed(in_, {.prefix = records_directory(own.substr(0, slash + 1)), .one_level = true});
    if (!level) continue;
    std::vector<std::string> others;
    for (const item& one : level->items)
      if (std::string name = one.key.substr(layout_root.size() - 1); one.directory && !own.starts_with(name))
        others.push_back(std::move(name));
    std::shuffle(others.begin(), others.end(), std::mt19937_64(level->revision));
    others.resize(std::min(others.size(), sample_size));
    for (const std::string& other : others) {
      const result<key_list> first = list_if_allowed(in_, {.prefix = other, .limit = 1});
      if (!first || !first->items.empty()) continue;
      std::ranges::move(layout_update(in_, {other}).plan_after({}).changes, std::back_inserter(changes));
    }
  }
  return changes;
}

void layout_update::tell_not_stored(const failure& why) {
  warn_once(fmt::format(
      "confman: the types and names below {} were not stored, so `confman export --typed` may differ from "
      "the file: {}",
      word(source_.directory),
      why.code == errc::not_allowed ? layout_permission("read and write", source_.directory)
                                    : why.what + ". To store them, run the same command again"));
}

void layout_update::warn_once(const std::string& text) {
  if (told_.insert(text).second) tell(text);
}

}  // namespace confman::cli
