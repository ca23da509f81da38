#include "files/layout_records.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::string_view anchor_word = "anchor ", no_anchor = "none";

// Returns nothing for "/".
std::string_view parent_of(std::string_view directory) {
  directory.remove_suffix(1);
  return directory.substr(0, directory.rfind('/') + 1);
}

// It knows the revision that created each key, as the map will be after the pending changes.
class key_ages {
 public:
  static constexpr std::uint64_t absent = std::numeric_limits<std::uint64_t>::max();

  key_ages(const std::vector<item>& keys, const plan& pending) {
    auto change = pending.begin();
    const auto add_new_keys_before = [&](const std::string* key) {
      for (; change != pending.end() && (!key || change->key < *key); ++change)
        if (change->after) keys_.push_back({change->key, absent - 1});
    };
    for (const item& one : keys) {
      add_new_keys_before(&one.key);
      const bool changed = change != pending.end() && change->key == one.key;
      if (!one.owned && (!changed || change->after)) keys_.push_back({one.key, one.created});
      if (changed) ++change;
    }
    add_new_keys_before(nullptr);
  }

  [[nodiscard]] std::uint64_t created(std::string_view key) const {
    const auto found = std::ranges::lower_bound(keys_, key, {}, &age::key);
    return found != keys_.end() && found->key == key ? found->created : absent;
  }

  [[nodiscard]] std::uint64_t oldest_below(std::string_view directory) {
    const auto [known, is_new] = oldest_.try_emplace(std::string(directory), absent);
    if (!is_new) return known->second;
    for (auto one = std::ranges::lower_bound(keys_, directory, {}, &age::key);
         one != keys_.end() && one->key.starts_with(directory); ++one)
      known->second = std::min(known->second, one->created);
    return known->second;
  }

  // Returns the nearest directory with keys from `directory` up to `top`, or nothing.
  [[nodiscard]] std::string_view anchor_of(std::string_view directory, std::string_view top) {
    for (; directory.size() >= top.size(); directory = parent_of(directory))
      if (oldest_below(directory) != absent) return directory;
    return {};
  }

 private:
  struct age {
    std::string_view key;
    std::uint64_t created = 0;
  };
  std::vector<age> keys_;
  std::map<std::string, std::uint64_t> oldest_;
};

layout_record decode_record(const item& stored) {
  layout_record record{stored.key, stored.written.revision};
  const std::size_t first = layout_root.size() - 1;
  record.directory = stored.key.substr(first, stored.key.rfind('/') + 1 - first);
  std::string_view rest = stored.value;
  const std::string_view head = take_line(rest);
  if (!head.starts_with(anchor_word)) return record;
  std::string_view anchor;
  if (const std::string_view levels = head.substr(anchor_word.size()); levels != no_anchor) {
    const std::optional<std::uint64_t> up = parse_number(levels);
    if (!up) return record;
    anchor = record.directory;
    for (std::uint64_t i = 0; i < *up && !anchor.empty(); ++i) anchor = parent_of(anchor);
    if (anchor.empty()) return record;
  }
  if (result<files::file_layout> layout = files::layout_from_text(rest)) {
    record.anchor = anchor;
    record.layout = *std::move(layout);
  }
  return record;
}

// Each value has about `record_bytes` at most, unless a single entry is larger.
std::vector<std::string> encode_records(std::string_view directory, const files::file_layout& layout,
                                        std::string_view anchor, std::size_t record_bytes) {
  const std::string levels = std::to_string(std::ranges::count(directory.substr(anchor.size()), '/'));
  const std::string head = fmt::format("{}{}\n", anchor_word, anchor.empty() ? no_anchor : levels);
  files::file_layout part = without_entries(layout);
  std::vector<std::string> values;
  std::size_t bytes = 0;
  for (const files::detail::layout_entry& entry : layout.entries) {
    const std::size_t more = files::layout_to_text({layout.format, {}, {entry}}).size();
    if (bytes != 0 && bytes + more > record_bytes) {
      values.push_back(head + files::layout_to_text(part));
      part.entries.clear();
      bytes = 0;
    }
    part.entries.push_back(entry);
    bytes += more;
  }
  values.push_back(head + files::layout_to_text(part));
  return values;
}

// Adds to `outdated` the directories whose records have parts that no longer apply.
layouts layouts_that_apply(const std::vector<layout_record>& records, key_ages& ages,
                           std::set<std::string>& outdated) {
  layouts all;
  for (const layout_record& record : records) {
    files::file_layout part = record.layout.value_or(files::file_layout());
    const bool anchored = record.anchor.empty() || ages.oldest_below(record.anchor) <= record.revision;
    const std::size_t removed = std::erase_if(part.entries, [&](const files::detail::layout_entry& entry) {
      return has_no_key(entry) ? !anchored : ages.created(key_of(record.directory, entry)) > record.revision;
    });
    if (!anchored || removed != 0 || is_blank(part)) outdated.insert(record.directory);
    if (is_blank(part) || (!anchored && part.entries.empty())) continue;
    files::file_layout& whole = all.try_emplace(record.directory, without_entries(part)).first->second;
    std::ranges::move(part.entries, std::back_inserter(whole.entries));
  }
  for (auto& one : all) sort_entries(one.second);
  return all;
}

// Removes what cannot apply to the keys. Returns whether anything remains.
bool fit_to_keys(const std::string& directory, files::file_layout& layout, key_ages& ages) {
  const bool has_keys = ages.oldest_below(directory) != key_ages::absent;
  std::erase_if(layout.entries, [&](const files::detail::layout_entry& entry) {
    if (has_no_key(entry)) return entry.path.empty() && has_keys;
    return ages.created(key_of(directory, entry)) == key_ages::absent;
  });
  return has_keys ? !is_blank(layout) : !layout.entries.empty();
}

}  // namespace

std::string records_directory(std::string_view directory) {
  return std::string(layout_root).append(directory.substr(1));
}

std::vector<layout_record> decode_records(const std::vector<item>& stored) {
  std::vector<layout_record> records;
  for (const item& one : stored)
    if (!one.owned) records.push_back(decode_record(one));
  return records;
}

std::string top_directory(const std::vector<layout_record>& records, std::string directory) {
  for (const layout_record& record : records)
    if (!record.anchor.empty() && record.anchor.size() < directory.size()) directory = record.anchor;
  return directory;
}

layouts live_layouts(const std::vector<layout_record>& records, const std::vector<item>& keys) {
  if (records.empty()) return {};
  key_ages ages(keys, {});
  std::set<std::string> outdated;
  return layouts_that_apply(records, ages, outdated);
}

layout_plan plan_layouts(const std::vector<layout_record>& records, const std::vector<item>& keys,
                         const plan& pending, const layout_source& source, std::size_t record_bytes) {
  key_ages ages(keys, pending);
  std::set<std::string> rewritten;
  const layouts live = layouts_that_apply(records, ages, rewritten);
  const std::string top = top_directory(records, source.directory);
  layout_plan made;
  layouts wanted = merged(live, source);
  for (auto one = wanted.begin(); one != wanted.end();) {
    const bool remains = fit_to_keys(one->first, one->second, ages);
    const bool unfit = remains && one->first.size() > max_layout_directory_bytes;
    if (unfit) made.unfit.push_back(one->first);
    one = remains && !unfit ? std::next(one) : wanted.erase(one);
  }
  made.differs = wanted != live;
  for (const auto& [directory, layout] : wanted)
    if (const auto old = live.find(directory); old == live.end() || old->second != layout)
      rewritten.insert(directory);
  for (const layout_record& record : records) {
    const bool has_own_keys = ages.oldest_below(record.directory) != key_ages::absent;
    if (!wanted.contains(record.directory) || (has_own_keys && record.anchor != record.directory))
      rewritten.insert(record.directory);
  }

  std::map<std::string, key_change> changes;
  for (const layout_record& record : records)
    if (rewritten.contains(record.directory)) changes[record.key] = {record.key, {}, {}, record.revision};
  for (const auto& [directory, layout] : wanted) {
    if (!rewritten.contains(directory)) continue;
    std::size_t number = 0;
    for (std::string& value :
         encode_records(directory, layout, ages.anchor_of(directory, top), record_bytes)) {
      const std::string key = records_directory(directory) + std::to_string(number++);
      changes.try_emplace(key, key_change{key}).first->second.after = std::move(value);
    }
  }
  for (auto& one : changes) made.changes.push_back(std::move(one.second));
  return made;
}

}  // namespace confman::cli
