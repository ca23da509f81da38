// This file turns a nested document into keys, values and layout entries.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/key_part.hpp"
#include "document.hpp"

namespace confman::files::detail {
namespace {

// Lists are stored as JSON, so the layout keeps what JSON can't say about their items.
void store_items(const source& from, node& part, layout_entry& entry) {
  layout_item item{entry.list_size++, part.as, part.bare_name, part.tag};
  if (part.is == node::kind::number) {
    if (from.strict()) {
      const std::string number = as_json_number(part.text);
      from.refuse(part.at, fmt::format("lists are stored as JSON, and {0} is not a valid JSON number: write "
                                       "{1}{2}\"{0}\" if it is text",
                                       part.text, number, number.empty() ? "" : ", or "));
    }
    std::string number = same_json_number(part.text);
    item.as = number.empty() ? spelling::bare : spelling::inferred;
    if (!number.empty()) {
      part.is = node::kind::literal;
      part.text = std::move(number);
    }
  }
  if (item.position != 0 && item != layout_item{item.position}) entry.items.push_back(item);
  for (node& each : part.items) store_items(from, each, entry);
}

spelling spelling_of_leaf(const node& leaf) {
  if (leaf.is == node::kind::nothing) return spelling::null;
  if (leaf.is == node::kind::map) return spelling::empty_map;
  if (leaf.is == node::kind::number) return spelling::bare;
  return leaf.is != node::kind::text || leaf.as == spelling::bare ? leaf.as : spelling::text;
}

// A file can have thousands of names to which the same note applies, so they share one.
class shared_note {
 public:
  template <class Sentence>
  void count(std::size_t at, Sentence sentence) {
    if (count_++ != 0 && at >= at_) return;
    at_ = at;
    sentence_ = sentence();
  }
  void report(const source& from) const {
    if (count_ == 1) from.note(at_, sentence_);
    if (count_ > 1) from.note(at_, fmt::format("{} (this applies to {} names)", sentence_, count_));
  }

 private:
  std::size_t count_ = 0;
  std::size_t at_ = 0;
  std::string sentence_;
};

class flattener {
 public:
  flattener(const source& from, key_collector& keys) : from_(from), keys_(keys) {}

  void add_document(node& root) {
    root_ = &root;
    add_members(root, claim::plain);
    add_deferred();
    name_lookalikes();
    for (auto& [path, entry] : entries_) keys_.spell(std::move(entry));
    nulls_.report(from_);
    escapes_.report(from_);
  }

 private:
  // If several leaves have the same path, the first in this order keeps it. The first two are those to which
  // read_file() gives a key.
  enum class claim { plain, slash, escaped, no_key };

  struct leaf {
    claim rank;
    std::size_t at;
    layout_entry entry;
    std::string value;
  };

  void add_members(node& map, claim above) {
    const std::size_t length = path_.size();
    for (node& item : map.items) {
      if (item.name.empty() && from_.strict()) from_.refuse(item.name_at, problem_of_path(""));
      const std::string part = from_.strict() ? item.name : key_part(item.name);
      path_.append(length != 0 ? "/" : "").append(part);
      claim own = part.find('/') == std::string::npos ? claim::plain : claim::slash;
      if (part != item.name) own = claim::escaped;
      open_.push_back(&item);
      if (fits(path_, item.name_at)) add_member(item, own, above);
      open_.pop_back();
      path_.resize(length);
      item = {};  // The keys can use its memory.
    }
  }

  // Longer paths can't be keys, and would add up.
  [[nodiscard]] bool fits(const std::string& path, std::size_t at) const {
    if (path.size() < max_key_bytes + (from_.strict() ? 1 : 0)) return true;
    from_.problem(at, validate_key('/' + path).what);
    return false;
  }

  void add_member(node& item, claim own, claim above) {
    if (own == claim::escaped) {
      escapes_.count(item.name_at, [&] {
        return fmt::format("the name {} can't be part of a key, and is escaped as {}",
                           confman::detail::quoted(item.name), confman::detail::quoted(key_part(item.name)));
      });
    }
    if (item.is != node::kind::map || item.items.empty()) return add_leaf(item, std::max(own, above));
    if (own != claim::plain && !from_.strict()) renamed_maps_.insert(path_);
    add_members(item, std::max(own, above));
  }

  void add_leaf(node& item, claim rank) {
    leaf next{rank, item.name_at, {path_, spelling_of_leaf(item)}, {}};
    if (item.is == node::kind::list) {
      store_items(from_, item, next.entry);
      if (next.entry.items.empty()) next.entry.list_size = 0;
      write_value(next.value, item, list_style::compact);
    } else if (item.is == node::kind::nothing) {
      if (from_.strict()) {
        from_.refuse(item.at,
                     fmt::format("{} has no value: write \"\" for an empty value, or remove the name",
                                 confman::detail::quoted(path_)));
      }
      nulls_.count(item.name_at,
                   [&] { return confman::detail::quoted(path_) + " is null, so it has no key"; });
    } else {
      next.value = std::move(item.text);
    }
    if (!has_key(next.entry.as)) next.rank = claim::no_key;
    if (from_.strict()) {
      if (next.rank != claim::no_key) keys_.add(path_, next.at, std::move(next.value));
      return;
    }
    for (std::size_t i = 0; i < open_.size(); ++i) {
      if (rank != claim::plain) next.entry.names.push_back(open_[i]->name);
      if (open_[i]->bare_name) next.entry.bare_names.push_back(i);
    }
    next.entry.tags = tags_from_inside();
    any_renamed_ = any_renamed_ || rank != claim::plain;
    charge(next.entry, next.at);
    if (next.rank == claim::plain)
      keep(std::move(next));
    else
      deferred_.push_back(std::move(next));
  }

  [[nodiscard]] std::vector<std::string> tags_from_inside() const {
    std::vector<std::string> tags;
    for (std::size_t i = 0; i <= open_.size(); ++i) {
      const std::string& tag = (i == open_.size() ? root_ : open_[open_.size() - 1 - i])->tag;
      if (tag.empty()) continue;
      tags.resize(i);
      tags.push_back(tag);
    }
    return tags;
  }

  // Each entry has a copy of the names above it, which takes much more memory than the file in deep maps.
  void charge(const layout_entry& entry, std::size_t at) {
    if (entry == layout_entry{entry.path}) return;
    layout_bytes_ += entry.path.size() + entry.names.size() * sizeof(std::string) +
                     entry.bare_names.size() * sizeof(std::size_t);
    for (const std::string& tag : entry.tags) layout_bytes_ += sizeof(std::string) + tag.size();
    if (layout_bytes_ <= (std::size_t{64} << 20) + 16 * from_.text().size()) return;
    from_.refuse(
        at,
        fmt::format("the layout of this file takes more than {} MiB: use fewer levels above its keys, or "
                    "split the file",
                    layout_bytes_ >> 20),
        std::errc::value_too_large);
  }

  void keep(leaf kept) {
    if (kept.rank != claim::no_key) keys_.add(kept.entry.path, kept.at, std::move(kept.value));
    if (kept.entry != layout_entry{kept.entry.path}) entries_[kept.entry.path] = kept.entry;
  }

  // {"a/b": 1, "a": {"b": 2}} has the path a/b twice. The weaker claim gets a/b~2, unless that is taken too.
  void add_deferred() {
    std::map<std::string, std::size_t, std::less<>> taken;  // with the last number that each path was given
    for (std::size_t i = 0; any_renamed_ && i < keys_.size(); ++i) taken.emplace(keys_.path_at(i), 1);
    std::ranges::stable_sort(deferred_, {}, &leaf::rank);
    std::vector<leaf*> displaced;
    for (leaf& each : deferred_)
      if (any_renamed_ && !taken.emplace(each.entry.path, 1).second) displaced.push_back(&each);
    for (leaf* each : displaced) {
      layout_entry& entry = each->entry;
      if (entry.names.empty()) entry.names = parts_of_path(entry.path);
      const std::string wanted = entry.path;
      do entry.path = fmt::format("{}~{}", wanted, ++taken[wanted]);
      while (!taken.emplace(entry.path, 1).second);
      if (!fits(entry.path, each->at) || each->rank == claim::no_key) continue;
      from_.note(each->at, fmt::format("another name also has the path {}, so this one is stored as {}",
                                       confman::detail::quoted(wanted), confman::detail::quoted(entry.path)));
    }
    for (leaf& each : deferred_) keep(std::move(each));
  }

  // An export puts a new key a/b/c into the map "a/b" if there is one. A key that was in a: {b: {}} instead
  // therefore needs its names.
  void name_lookalikes() {
    if (renamed_maps_.empty()) return;
    const auto name = [&](std::string_view path) {
      for (std::size_t slash = path.find('/'); slash != path.npos; slash = path.find('/', slash + 1)) {
        if (!renamed_maps_.contains(path.substr(0, slash))) continue;
        layout_entry& entry = entries_[std::string(path)];
        if (!entry.names.empty()) return;
        entry.path = std::string(path);
        entry.names = parts_of_path(path);
        return charge(entry, 0);
      }
    };
    for (const auto& [path, entry] : entries_) name(path);
    for (std::size_t i = 0; i < keys_.size(); ++i) name(keys_.path_at(i));
  }

  const source& from_;
  key_collector& keys_;
  const node* root_ = nullptr;
  std::string path_;
  std::vector<const node*> open_;  // These are the members that lead to `path_`.
  std::deque<leaf> deferred_;
  std::map<std::string, layout_entry> entries_;
  std::set<std::string, std::less<>> renamed_maps_;  // These maps have a name that is not one part of a path.
  bool any_renamed_ = false;
  std::size_t layout_bytes_ = 0;
  shared_note nulls_;
  shared_note escapes_;
};

[[noreturn]] void refuse_root(const source& from, const node& root) {
  // An import that erases what the file lacks would erase everything.
  if (root.is == node::kind::nothing) {
    from.refuse(
        root.at,
        fmt::format(
            "the file contains only null, which suggests a failed export: write {{}} if it "
            "should have no keys{}",
            from.strict() ? "" : worded(", or set [[file.root|the option `root`]] to a name for this null")));
  }
  if (from.strict()) {
    from.refuse(root.at,
                "the file must consist of names with values, such as {\"port\": 80} in JSON, port: 80 in "
                "YAML, port = 80 in TOML");
  }
  from.refuse(root.at, worded_format("the file is {} rather than names with values: set [[file.root|the "
                                     "option `root`]] to the name of a key that should hold it",
                                     root.is == node::kind::list ? "a list" : "a single value"));
}

}  // namespace

std::string key_part(std::string_view name) {
  return name.empty() ? "%" : confman::detail::key_part_of(name);
}

std::string flatten(const source& from, node root, const document_options& options, key_collector& keys) {
  if (root.is == node::kind::nothing && root.text.empty() && root.tag.empty()) {
    keys.spell({"", spelling::null});
    return {};
  }
  sort_names(from, root);
  if (root.is == node::kind::map) {
    if (root.items.empty() && !root.tag.empty())
      keys.spell({.path = "", .as = spelling::empty_map, .tags = {root.tag}});
    flattener(from, keys).add_document(root);
    return {};
  }
  if (options.root.empty()) refuse_root(from, root);
  node holder{node::kind::map, root.at};
  root.name = options.root;
  root.name_at = root.at;
  holder.items.push_back(std::move(root));
  flattener(from, keys).add_document(holder);
  return options.root;
}

}  // namespace confman::files::detail
