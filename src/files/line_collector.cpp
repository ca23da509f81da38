#include "line_collector.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/api/map/limits.hpp"
#include "references.hpp"

namespace confman::files::detail {

std::string path_of_names(std::span<const std::string> names, bool trim) {
  std::string path;
  for (const std::string& name : names) {
    if (!path.empty()) path += '/';
    path += key_part(trim ? trimmed(name) : std::string_view(name));
  }
  return path;
}

std::string_view rest_of_line(std::string_view text, std::size_t at) noexcept {
  text.remove_prefix(std::min(at, text.size()));
  return text.substr(0, text.find('\n'));
}

void line_collector::add(line_definition definition, repeating rule) {
  if (from_.strict()) {
    // The key collector refuses the names that would need escapes.
    std::string path;
    for (const std::string& name : definition.names) path.append(name) += '/';
    path.pop_back();
    return keys_.add(path, definition.at, std::move(definition.value.text));
  }
  note_invisible(definition.at, definition.names.back());
  std::string path = path_of_names(definition.names, trims_);
  if (path.size() >= max_key_bytes) return from_.problem(definition.at, validate_key('/' + path).what);
  const bool section = definition.value.as == spelling::empty_map;
  ++count_;
  if (section) ++headings_;
  if ((section ? headings_ : count_ - headings_) > options_.reading.max_keys)
    refuse_too_many(from_, definition.at, options_.reading.max_keys);
  paths_.add(path.size(), definition.at);
  if (section) {
    section_ =
        &sections_.try_emplace(std::move(path), record{std::move(definition), {}, count_}).first->second;
    return;
  }
  if (section_ != nullptr) section_->has_keys = true;
  if (const auto earlier = records_.find(path); earlier != records_.end()) {
    repeat(earlier->second, std::move(definition), rule);
  } else {
    records_.emplace(std::move(path), record{std::move(definition), {}, count_});
  }
}

void line_collector::repeat(record& earlier, line_definition later, repeating rule) {
  const std::string name = confman::detail::quoted(later.names.back());
  const std::size_t line = from_.line_of(earlier.first.at);
  if (!std::ranges::equal(earlier.first.names, later.names, {}, trimmed, trimmed)) {
    return from_.problem(later.at,
                         fmt::format("{} would have the same key as another name in line {}: rename one of "
                                     "them",
                                     name, line));
  }
  if (rule == repeating::replaces) {
    from_.note(later.at, fmt::format("{} is already defined in line {}: the last value is used", name, line));
    earlier = {std::move(later), {}, count_};
  } else if (rule == repeating::adds_after_comma) {
    from_.note(later.at, fmt::format("{} is already defined in line {}: the values are joined with a comma, "
                                     "and an export writes them in the place of the first",
                                     name, line));
    earlier.first.value.text += ',' + later.value.text;
  } else {
    if (earlier.more.empty()) {
      from_.note(
          later.at,
          fmt::format(
              "{} is already defined in line {}: its values become a list{}", name, line,
              options_.dialect.empty()
                  ? worded(". To use only the last one, set [[file.dialect|the option `dialect`]] to python")
                  : ""));
    }
    if (all_ordered_ && count_ != earlier.order + earlier.more.size() + 1)
      note_once(later.at,
                "an export writes a repeated name's values together, in the place of the first: check "
                "that they do not depend on the lines between them");
    earlier.more.push_back(std::move(later.value));
  }
}

const line_value* line_collector::find(std::span<const std::string> names) const {
  const auto found = records_.find(path_of_names(names, trims_));
  return found == records_.end() ? nullptr : &found->second.first.value;
}

void line_collector::pass_on(const std::string& path, record& found) {
  line_definition& first = found.first;
  layout_entry entry{path, first.value.as};
  if (all_ordered_ || first.ordered) entry.order = found.order;
  if (first.names != parts_of_path(path)) entry.names = std::move(first.names);
  if (!found.more.empty()) {
    found.more.insert(found.more.begin(), std::move(first.value));
    std::string list;
    for (std::size_t i = 0; i < found.more.size(); ++i) {
      list += (i == 0 ? '[' : ',') + in_quotes(found.more[i].text);
      if (options_.dialect == "php") entry.fingerprint += fingerprint_of(found.more[i].text, false);
      if (found.more[i].as != spelling::inferred) entry.items.push_back({i + 1, found.more[i].as});
    }
    first.value = {list + ']', spelling::repeated};
    entry.as = spelling::repeated;
    if (!entry.items.empty()) entry.list_size = found.more.size() + 1;
  }
  // Of the INI dialects, only that of PHP has references.
  const bool is_quoted = entry.as == spelling::text || entry.as == spelling::single_quoted;
  if (entry.as == spelling::bare || entry.as == spelling::reference ||
      (is_quoted && (!trims_ || options_.dialect == "php")))
    entry.fingerprint = fingerprint_of(first.value.text, !is_quoted);
  if (has_key(entry.as)) keys_.add(path, first.at, std::move(first.value.text));
  if (entry != layout_entry{path}) keys_.spell(std::move(entry));
}

void line_collector::finish() {
  for (auto& [path, section] : sections_) {
    if (section.has_keys) continue;
    if (records_.contains(path))
      from_.note(section.first.at, "this empty section has the same path as a key, so an export omits it");
    else
      pass_on(path, section);
  }
  while (!records_.empty()) {
    auto next = records_.extract(records_.begin());
    pass_on(next.key(), next.mapped());
  }
}

void line_collector::note_once(std::size_t at, std::string_view what) {
  if (noted_.contains(what)) return;
  noted_.emplace(what);
  from_.note(at, what);
}

void line_collector::note_invisible(std::size_t at, std::string_view text) const {
  if (from_.strict()) return;
  const std::size_t found = rest_of_line(from_.text(), at).find(text.substr(0, 16));
  from_.refuse_invisible(found == text.npos ? at : at + found, text);
}

void line_collector::check_for_flag(std::string_view line, std::size_t at, std::string_view dialect) {
  if (from_.strict() || flag_reported_ || !options_.dialect.empty() || !line.starts_with('-')) return;
  line.remove_prefix(line.starts_with("--") ? 2 : 1);
  if (line.empty() || !is_letter(line.front())) return;
  flag_reported_ = true;
  from_.problem(
      at, worded_format(
              "this line looks like a command-line flag: set [[file.format|the option `format`]] to gflags. "
              "If the dash belongs to the name, set [[file.dialect|the option `dialect`]] to {}",
              dialect));
}

}  // namespace confman::files::detail
