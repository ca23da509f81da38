// This file exports INI with a layout, in the dialect in which the file was read.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <tuple>

#include "export_lines.hpp"
#include "ini_values.hpp"
#include "references.hpp"

namespace confman::files::detail {
namespace {

// Python continues a value in indented lines.
[[nodiscard]] std::string with_indented_lines(std::string_view value) {
  std::string text;
  for (const char c : value) text.append(text.ends_with('\n') && c != '\n' ? "    " : "") += c;
  return text;
}

// Python also strips the white space beyond ASCII.
[[nodiscard]] bool has_unicode_space_at_an_end(std::string_view value) {
  constexpr std::string_view spaces[] = {"\u0085", "\u00a0", "\u2002", "\u2003", "\u2009",
                                         "\u2028", "\u2029", "\u202f", "\u3000"};
  return std::ranges::any_of(
      spaces, [value](std::string_view space) { return value.starts_with(space) || value.ends_with(space); });
}

[[nodiscard]] std::vector<std::string> ini_candidates(const line_value& value, ini_dialect dialect) {
  const std::string& text = value.text;
  if (dialect == ini_dialect::systemd) return {text};
  if (dialect == ini_dialect::python) return {with_indented_lines(text)};
  const bool php = dialect == ini_dialect::php;
  const std::string_view escaped = dialect == ini_dialect::common ? "" : php ? "\"\\" : "\"\\\n\t\r\b";
  const std::string double_quoted = in_double_quotes(text, escaped), single_quoted = '\'' + text + '\'';
  if (php && value.as != spelling::text && value.as != spelling::bare && text.find("${") != text.npos)
    return {single_quoted};
  std::vector<std::string> candidates;
  if (value.as == spelling::text) candidates.push_back(double_quoted);
  // PHP expands ${name} in double quotes.
  if (value.as == spelling::single_quoted ||
      (php && value.as != spelling::bare && text.find('$') != text.npos))
    candidates.push_back(single_quoted);
  if (!php || value.as == spelling::bare || is_php_word(text))
    candidates.push_back(dialect == ini_dialect::common ? with_indented_lines(text) : text);
  candidates.insert(candidates.end(), {double_quoted, single_quoted});
  return candidates;
}

// Returns the items of a list of single values, or nothing if the text is no such list.
[[nodiscard]] std::optional<std::vector<line_value>> repeated_values(const exported_name& name) {
  const std::optional<node> list = parse_list(name.key->value, false);
  if (!list) return std::nullopt;
  std::vector<line_value> values;
  for (const node& item : list->items) {
    if (item.is != node::kind::text && item.is != node::kind::literal) return std::nullopt;
    values.push_back({item.text});
  }
  // In PHP only an imported value may expand. It keeps its spelling at any position, and passes it to no
  // other.
  const std::string_view fingerprints = name.entry->fingerprint;
  std::map<std::string_view, spelling> imported;
  for (const layout_item& item : name.entry->items) {
    if (item.position == 0) continue;
    const std::string_view own = fingerprints.substr(
        std::min<std::size_t>((item.position - 1) * checksum_digits, fingerprints.size()), checksum_digits);
    if (!own.empty() && own != "none")
      imported.emplace(own, item.as);
    else if (name.entry->list_size == values.size() + 1 && item.position <= values.size())
      values[item.position - 1].as = item.as;
  }
  for (line_value& value : values) {
    if (const auto same = imported.find(fingerprint_of(value.text, false)); same != imported.end())
      value.as = same->second;
    else if (!fingerprints.empty() && value.text.find("${") != std::string::npos)
      value.as = spelling::inferred;
  }
  return values;
}

class ini_exporter {
 public:
  explicit ini_exporter(line_export& out) : out_(out), dialect_(ini_dialect_of(out.dialect)) {}

  void write() {
    std::string_view heading;
    const std::vector<placed> all = in_file_order();
    for (const placed& line : all) {
      if (line.heading != heading) {
        heading = line.heading;
        out_.file.text.append(out_.file.text.empty() ? "" : "\n").append(written_heading(line));
      }
      if (line.name->key != nullptr) write_key(*line.name, line.heading);
    }
  }

 private:
  struct placed {
    const exported_name* name;
    std::string heading;  // It includes the line feed, and is empty before the first section.
    std::size_t order;
  };

  // Returns the heading of a key's section, or of an empty section.
  [[nodiscard]] std::string heading_of(const exported_name& name) {
    const auto parts = std::span(name.names).first(name.names.size() - (name.key != nullptr ? 1 : 0));
    if (parts.empty()) return {};
    std::string section = parts.front();
    for (const std::string& part : parts.subspan(1)) section += '/' + part;
    if (const std::string path = path_of_names(parts, true); key_part(trimmed(section)) != path) {
      out_.lose(name, "is written with the escaped names of its path, because sections can't be nested");
      section = path;
    }
    return '[' + section + "]\n";
  }

  // Splits the heading [Route~2] into the section's name and its number. Other headings have the number 1.
  [[nodiscard]] std::pair<std::string_view, std::size_t> numbered_section(std::string_view heading) const {
    const std::string_view section = heading.empty() ? heading : heading.substr(1, heading.size() - 3);
    const std::string_view name = section.substr(0, section.rfind('~'));
    const std::string_view digits = section.substr(std::min(name.size() + 1, section.size()));
    std::size_t number = 0;
    (void)std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (number < 2 || digits != std::to_string(number) || !is_separate_section(name, dialect_))
      return {section, 1};
    return {name, number};
  }

  // A repeated section gets its number from its position in the file.
  [[nodiscard]] std::string written_heading(const placed& line) {
    const auto [name, number] = numbered_section(line.heading);
    std::size_t& count = section_counts_[std::string(trimmed(name))];
    if (number == count + 1) {
      ++count;
      return fmt::format("[{}]\n", name);
    }
    if (number != 1)
      out_.lose(*line.name,
                "is in a section that is written with its number, because an earlier one is missing");
    return line.heading;
  }

  // Returns whether the position of a line matters across sections, which may then be opened repeatedly.
  [[nodiscard]] bool is_layered(const std::vector<placed>& all) const {
    return dialect_ == ini_dialect::mysql || dialect_ == ini_dialect::git ||
           std::ranges::any_of(all, [](const placed& line) {
             return line.heading.find('*') != std::string::npos || line.heading.starts_with("[include") ||
                    is_ini_include(line.name->names.back());
           });
  }

  // A new key ends its section. In a layered file it starts the section, so that it precedes an !include.
  [[nodiscard]] std::vector<placed> in_file_order() {
    std::vector<placed> all;
    std::map<std::string, std::size_t> first_order;
    for (const exported_name& name : out_.names) {
      std::string heading = name.as == spelling::null ? "" : heading_of(name);
      if (name.key == nullptr &&
          (heading.empty() || !out_.reads_back(heading + "k=", std::string(name.path) + "/k", ""))) {
        out_.leave_out(name);
        continue;
      }
      if (std::size_t& first = first_order[heading]; name.order != 0 && (first == 0 || name.order < first))
        first = name.order;
      all.push_back({&name, std::move(heading), name.order});
    }
    // The repetitions of a section must stay in sequence, even if one of them is new.
    std::map<std::pair<std::string_view, std::size_t>, std::size_t*> sections;
    for (auto& [heading, order] : first_order) sections[numbered_section(heading)] = &order;
    std::size_t previous = 0;
    for (const auto& [section, order] : sections)
      previous = *order = std::max(*order, section.second == 1 ? 0 : previous);
    const bool layered = is_layered(all);
    for (placed& line : all)
      if (line.order == 0 || !layered) line.order = first_order[line.heading];
    std::ranges::stable_sort(all, {}, [this, layered](const placed& line) {
      return std::tuple(!line.heading.empty(), line.order, numbered_section(line.heading),
                        !layered && line.name->order == 0, line.name->order);
    });
    return all;
  }

  void write_key(const exported_name& name, const std::string& heading) {
    std::optional<std::vector<line_value>> values;
    if (name.as == spelling::repeated) values = repeated_values(name);
    const bool has_lists =
        dialect_ == ini_dialect::systemd || dialect_ == ini_dialect::mysql || dialect_ == ini_dialect::git;
    if (!values && has_lists && name.as == spelling::inferred && name.key->value.starts_with("[\"") &&
        parse_list(name.key->value, false))
      out_.lose(name, "is written as one JSON value, because the imported file did not repeat the name");
    if (!values) return write_line(name, heading, {name.key->value, name.as});
    if (values->size() < 2) out_.lose(name, "is a list of fewer than two items, and is written as one value");
    if (values->empty()) values->emplace_back();
    for (const line_value& value : *values) write_line(name, heading, value);
  }

  void write_line(const exported_name& name, const std::string& heading, const line_value& value) {
    const std::string& plain = name.names.back();
    std::vector<std::string> candidates;
    if (value.as == spelling::no_value) candidates.emplace_back();
    if (is_ini_include(plain)) candidates.push_back(' ' + value.text);
    for (const std::string& candidate : ini_candidates(value, dialect_))
      candidates.push_back('=' + candidate);
    const std::optional<std::string> rest =
        out_.first_readable(heading + plain, name.path, value.text, candidates);
    if (!rest && !out_.reads_back(heading + plain + '=', name.path, ""))
      refuse_key(*name.key,
                 "its name or section has a character that INI reserves, such as = or a line break");
    if (!rest)
      refuse_key(
          *name.key,
          "INI has no way to write the control characters, line breaks, quotes or spaces of its value: "
          "choose another format, such as json");
    if (dialect_ == ini_dialect::common && value.as != spelling::text &&
        value.as != spelling::single_quoted && rest->starts_with('=') &&
        rest->substr(1) != with_indented_lines(value.text))
      out_.lose(name, "needs quotes, which Python's configparser keeps in the value");
    if ((dialect_ == ini_dialect::common || dialect_ == ini_dialect::python) &&
        has_unicode_space_at_an_end(value.text))
      out_.lose(name, "begins or ends with a Unicode space, which Python's configparser removes");
    out_.file.text += plain + *rest + '\n';
  }

  line_export& out_;
  ini_dialect dialect_;
  std::map<std::string, std::size_t> section_counts_;
};

}  // namespace

void export_ini(line_export& out) {
  ini_exporter(out).write();
}

}  // namespace confman::files::detail
