// This file builds a document from YAML's events. It expands aliases and merge keys.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "document.hpp"
#include "yaml_events.hpp"
#include "yaml_scalars.hpp"

namespace confman::files::detail {
namespace {

class yaml_builder {
 public:
  yaml_builder(const source& from, const yaml_events& events, std::string_view dialect)
      : from_(from), events_(events), all_(events.all), dialect_(dialect) {}

  // Returns the value that begins at event `i`.
  [[nodiscard]] node build(std::size_t i, std::size_t depth = 0) {
    const yaml_event& first = all_[i];
    if (depth > max_file_depth) refuse_too_deep(from_, first.at);
    if (first.is == yaml_part::alias) return build(first.target, depth + 1);
    note_tag(first);
    if (first.is == yaml_part::scalar) return scalar(first);
    node part{first.is == yaml_part::map ? node::kind::map : node::kind::list, first.at};
    part.tag = tag_of_collection(first);
    part.items.reserve(first.size);
    if (part.is == node::kind::list) {
      for (++i; all_[i].is != yaml_part::end; i = events_.after(i)) part.items.push_back(build(i, depth + 1));
    } else if (const std::vector<std::size_t> merged = members(i, part.items, depth); !merged.empty()) {
      sort_members(from_, part.items);
      for (const std::size_t each : merged) merge(each, part.items, depth + 1, true);
      drop_overridden(part.items);
    }
    return part;
  }

 private:
  [[nodiscard]] const std::string& tag_of(const yaml_event& event) const { return events_.tags[event.tag]; }
  [[nodiscard]] static bool is_untagged_plain(const yaml_event& event) {
    return event.plain && event.tag == 0;
  }

  [[nodiscard]] node scalar(const yaml_event& from) const {
    node value{node::kind::text, from.at};
    value.text = events_.text_of(from);
    if (from.tag != 0) {
      resolve_tagged_yaml(from_, dialect_, tag_of(from), from.plain, value);
    } else if (from.plain) {
      from_.refuse_invisible(from.at, value.text);
      resolve_plain_yaml(from_, dialect_, value);
    }
    return value;
  }

  // A setting that reads `!Ref bucket` receives only "bucket". Each such tag is reported once.
  void note_tag(const yaml_event& value) {
    const std::string& tag = tag_of(value);
    constexpr std::string_view resolved[] = {"",      "!",       "!!str", "!!null", "!!bool",
                                             "!!int", "!!float", "!!seq", "!!map",  "!!timestamp"};
    if (std::ranges::find(resolved, tag) != std::end(resolved) || !noted_tags_.insert(value.tag).second)
      return;
    from_.note(value.at,
               "this tag is not evaluated: the value after it is stored, and a YAML export restores "
               "the tag. Put quotes around text that begins with !");
  }

  [[nodiscard]] std::string tag_of_collection(const yaml_event& first) const {
    const std::string& tag = tag_of(first);
    if (tag.empty() || tag == "!" || tag == usual_yaml_tag(first.is)) return {};
    constexpr std::string_view others[] = {"!!str", "!!null", "!!bool",   "!!int",      "!!float",
                                           "!!seq", "!!map",  "!!binary", "!!timestamp"};
    if (std::ranges::find(others, tag) != std::end(others)) {
      from_.problem(first.at, fmt::format("a {} is not a value of the type {}: remove the tag",
                                          first.is == yaml_part::map ? "map" : "list", tag));
    }
    return tag;
  }

  // Appends the members of the map at event `i`. Returns the events of the values of its merge keys, in the
  // order of their precedence.
  std::vector<std::size_t> members(std::size_t i, std::vector<node>& all, std::size_t depth) {
    std::vector<std::size_t> merged;
    const std::size_t map_at = all_[i].at;
    for (++i; all_[i].is != yaml_part::end; i = events_.after(i)) {
      const yaml_event& name = all_[i].is == yaml_part::alias ? all_[all_[i].target] : all_[i];
      const std::size_t name_at = all_[i].at;
      i = events_.after(i);
      if (name.is != yaml_part::scalar) {
        report_collection_as_name(map_at, name_at);
        continue;
      }
      const std::string_view text = events_.text_of(name);
      if (is_untagged_plain(name)) from_.refuse_invisible(name_at, text);
      if (text == "<<" && (is_untagged_plain(name) || tag_of(name) == "!!merge")) {
        if (!merged.empty()) report_second_merge(name_at);
        merged.push_back(i);
        continue;
      }
      node value = build(i, depth + 1);
      value.name_at = name_at;
      set_name(name, value);
      check_colon(all_[i], name_at);
      all.push_back(std::move(value));
    }
    std::ranges::reverse(merged);
    return merged;
  }

  void set_name(const yaml_event& name, node& member) const {
    const std::string& tag = tag_of(name);
    member.name = events_.text_of(name);
    if (tag.empty()) {
      member.bare_name = name.plain && is_bare_yaml_name(from_, member.name, member.name_at);
    } else if (tag != "!" && tag != "!!str") {
      // The tag may be dropped if the name has the same type without it.
      const node typed = scalar(name);
      member.bare_name = typed.is != node::kind::text && typed.tag.empty();
      if (!member.bare_name)
        return from_.problem(member.name_at,
                             fmt::format("a name can't have the tag {}: remove the tag", tag));
      member.name = typed.text;
    }
  }

  void report_collection_as_name(std::size_t map_at, std::size_t name_at) const {
    if (std::string_view(from_.text()).substr(map_at).starts_with("{{"))
      return from_.problem(map_at, fmt::format("a name must be text, and {}", yaml_template_advice));
    from_.problem(name_at, "a name must be text: put quotes around it if it begins with [ or {");
  }

  // The specification forbids this, but most parsers accept it, and older Compose files rely on that.
  void report_second_merge(std::size_t at) const {
    if (from_.strict())
      from_.refuse(at, "this mapping has a second <<: use a single << with a list, such as <<: [*a, *b]");
    from_.note(at, "this mapping has a second <<: its values override those of the earlier <<");
  }

  // Without a space after its colon, "port:80" below "server:" is the server's text, not a name with a value.
  void check_colon(const yaml_event& value, std::size_t name_at) const {
    const std::string_view text = events_.text_of(value);
    const std::size_t colon = text.find(':');
    if (!is_untagged_plain(value) || colon == std::string::npos || colon == 0 ||
        from_.line_of(value.at) == from_.line_of(name_at))
      return;
    const auto in_name = [](char c) {
      return is_letter(c) || is_digit(c) || c == '_' || c == '-' || c == '.';
    };
    const std::string_view word = text.substr(0, colon);
    if (!std::all_of(word.begin(), word.end(), in_name)) return;
    if (from_.strict()) {
      from_.refuse(value.at, fmt::format("this colon is ambiguous: write a space after the colon if {} is a "
                                         "name, or put quotes around the whole value if it is text",
                                         word));
    }
    if (!text.substr(colon).starts_with("://"))
      from_.note(value.at,
                 fmt::format("this is read as text: write a space after the colon if {} is a name", word));
  }

  // "<<" adds the names that its mapping lacks; in a list of maps, the first map that has a name counts. This
  // appends the members in that order, also those of merges in merges, so that they are sorted once.
  void merge(std::size_t i, std::vector<node>& all, std::size_t depth, bool may_be_list) {
    const yaml_event& first = all_[i];
    if (depth > max_file_depth) refuse_too_deep(from_, first.at);
    if (first.is == yaml_part::alias) return merge(first.target, all, depth + 1, may_be_list);
    if (first.is != yaml_part::map && (first.is != yaml_part::list || !may_be_list))
      return from_.problem(first.at, "the value of the merge key << must be a map, or a list of maps");
    if (const std::string tag = tag_of_collection(first); !tag.empty())
      from_.note(first.at, fmt::format("the tag {} does not apply where << merges this value", tag));
    if (first.is == yaml_part::list) {
      for (++i; all_[i].is != yaml_part::end; i = events_.after(i)) merge(i, all, depth + 1, false);
      return;
    }
    const std::size_t before = all.size();
    const std::vector<std::size_t> merged = members(i, all, depth);
    sort_members(from_, std::span(all).subspan(before));
    for (const std::size_t each : merged) merge(each, all, depth + 1, true);
  }

  // Keeps the first member of each name. The others must be valid, too. The names 1 and "1" do not override
  // each other, so both stay, and sort_names() reports them.
  void drop_overridden(std::vector<node>& all) const {
    const auto same = [](const node& a, const node& b) {
      return a.name == b.name && a.bare_name == b.bare_name;
    };
    std::stable_sort(all.begin(), all.end(), [](const node& a, const node& b) { return a.name < b.name; });
    for (std::size_t i = 1; i < all.size(); ++i)
      if (same(all[i], all[i - 1])) sort_names(from_, all[i]);
    all.erase(std::unique(all.begin(), all.end(), same), all.end());
    all.shrink_to_fit();
  }

  const source& from_;
  const yaml_events& events_;
  const std::deque<yaml_event>& all_;
  std::string_view dialect_;
  std::set<std::uint32_t> noted_tags_;
};

}  // namespace

node read_yaml(const source& from, const document_options& options, std::string* version) {
  const yaml_events events = read_yaml_events(from, options);
  if (version) *version = events.version;
  if (events.all.empty()) return {};
  return yaml_builder(from, events, options.dialect.empty() ? events.version : options.dialect).build(0);
}

}  // namespace confman::files::detail
