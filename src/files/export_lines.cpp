// This file exports .env, .properties and gflags with a layout. Where a value can be written in several ways,
// it takes the first that the reader gives back.
#include "export_lines.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>

#include "references.hpp"
#include "typed_values.hpp"

namespace confman::files::detail {
namespace {

[[nodiscard]] result<file_document> read_exported(std::string_view text, file_format format,
                                                  const std::string& dialect) {
  document_options options;
  options.dialect = dialect;
  options.reading.max_bytes = options.reading.max_keys = text.size() + 1;
  return parse_document(text, format, options);
}

[[nodiscard]] std::string_view parent_of_path(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return path.substr(0, slash == path.npos ? 0 : slash);
}

// A layout may come from storage, so its names count only if they give its path.
[[nodiscard]] bool has_valid_names(const layout_entry& entry, const file_layout& layout) {
  return !entry.names.empty() && path_of_names(entry.names, layout.format == file_format::ini) == entry.path;
}

// Returns the original names of the directories whose paths don't show them, for keys that were added there.
[[nodiscard]] std::map<std::string, std::vector<std::string>, std::less<>> renamed_directories(
    const file_layout& layout) {
  std::map<std::string, std::vector<std::string>, std::less<>> directories;
  for (const layout_entry& entry : layout.entries) {
    if (!has_valid_names(entry, layout)) continue;
    std::vector<std::string> names = entry.names;
    if (entry.as != spelling::empty_map) names.pop_back();
    const auto differs = [](const std::string& name) { return key_part(trimmed(name)) != name; };
    if (std::ranges::none_of(names, differs)) continue;
    std::string path = path_of_names(names, layout.format == file_format::ini);
    directories.try_emplace(std::move(path), std::move(names));
  }
  return directories;
}

[[nodiscard]] bool has_keys_below(const written_tree& keys, std::string_view path) {
  const std::string directory = std::string(path) + '/';
  const auto next = std::ranges::lower_bound(keys, std::string_view(directory), {}, &written_entry::path);
  return next != keys.end() && next->path.starts_with(directory);
}

[[nodiscard]] bool is_radix_spelling(spelling as) noexcept {
  return as == spelling::hexadecimal || as == spelling::octal || as == spelling::zero_octal ||
         as == spelling::binary;
}

[[nodiscard]] bool has_references(const exported_name& name) noexcept {
  return (name.as == spelling::bare || name.as == spelling::reference) && has_expansion(name.key->value);
}

// Beside references, a backtick is stored with the backslash that keeps a shell from running a command.
[[nodiscard]] std::string with_env_references(const std::string& value) {
  const std::string text = in_double_quotes(value, "\"\\");
  std::string kept;
  for (std::size_t i = 0; i < text.size(); ++i)
    if (text.compare(i, 3, "\\\\`") != 0) kept += text[i];
  return kept;
}

[[nodiscard]] std::vector<std::string> env_candidates(const exported_name& name, bool docker) {
  const std::string& value = name.key->value;
  if (docker) return {value};
  std::vector<std::string> candidates;
  if (is_portable_env_value(value) || name.as == spelling::bare) candidates.push_back(value);
  if (has_references(name)) candidates.push_back(with_env_references(value));
  // The readers disagree on these spellings, so each gets what the imported file gave it.
  if (name.as == spelling::text) candidates.push_back(in_double_quotes(value, "$`\"\\"));
  if (name.as == spelling::single_quoted && value.find('\'') == value.npos && !value.ends_with('\\'))
    candidates.push_back('\'' + value + '\'');
  candidates.push_back(in_env_quotes(value));
  return candidates;
}

// No spelling gives these values to both shells and python-dotenv. `text` is the one for shells.
void report_dotenv_difference(line_export& out, const exported_name& name, std::string_view text) {
  const std::string& value = name.key->value;
  if (out.dialect == "docker" || name.as != spelling::inferred) return;
  if (value.ends_with('\\'))
    out.lose(name, "ends with a backslash, after which python-dotenv may misread the following lines");
  else if (text.starts_with('"') && (text.find("\\$") != text.npos || text.find("\\`") != text.npos))
    out.lose(name, "needs a backslash before $ or `, which python-dotenv keeps in the value");
  else if (value.find('}', value.find("${")) != value.npos)
    out.lose(name, "has ${...} as text, which python-dotenv expands unless its interpolation is off");
}

// The spelling of an imported value must not make a later value expand, or run as a command.
void quote_if_changed(line_export& out, exported_name& name, file_format format) {
  const std::string &value = name.key->value, &fingerprint = name.entry->fingerprint;
  const bool php = out.dialect == "php" && (value + fingerprint).find("${") != value.npos;
  if ((format != file_format::env && !php) || name.as == spelling::no_value || name.as == spelling::repeated)
    return;
  const bool expands =
      name.as == spelling::bare || name.as == spelling::reference || (php && name.as == spelling::text);
  if (!expands && fingerprint.empty()) return;
  if (may_expand(value, fingerprint, name.as != spelling::bare)) return;
  if (fingerprint.empty() && has_expansion(value))
    out.lose(name, "is written as text, because it may have changed: import the file again to let it expand");
  name.as = spelling::inferred;
}

void export_env(line_export& out) {
  std::ranges::stable_sort(out.names, {}, &exported_name::order);
  for (const exported_name& name : out.names) {
    const std::string& plain = name.names.front();
    if (name.key == nullptr) {
      const bool fits = is_env_name(plain) ? !plain.starts_with('-') : out.dialect == "docker";
      if (name.as == spelling::null && name.names.size() == 1 && fits)
        out.file.text += plain + '\n';
      else
        out.leave_out(name);
      continue;
    }
    if (name.names.size() != 1) refuse_nested_key(*name.key);
    const std::string& value = name.key->value;
    std::string before = plain + '=';
    // A shell would run a part of a name such as `a;b`.
    const bool has_syntax = out.dialect != "docker" && plain.find_first_of("\\'\";&|<>()$`") != plain.npos;
    if (has_syntax ||
        ((!is_env_name(plain) || plain.starts_with('-')) && !out.reads_back(before, name.path, ""))) {
      before = '\'' + plain + "'=";
      if (!out.reads_back(before, name.path, "")) refuse_key(*name.key, "this format has no such names");
    }
    const std::optional<std::string> text =
        is_harmless_value(value)
            ? value
            : out.first_readable(before, name.path, value, env_candidates(name, out.dialect == "docker"));
    if (!text)
      refuse_key(*name.key, "its value has control characters, or line breaks in the dialect docker");
    report_dotenv_difference(out, name, *text);
    if (name.as == spelling::no_value) out.lose(name, "had no value in the file, and is written with one");
    out.file.text += before + *text + '\n';
  }
}

void export_properties(line_export& out) {
  std::map<std::string, const file_entry*> by_java_name;
  for (const exported_name& name : out.names) {
    if (name.key == nullptr) {
      out.leave_out(name);
      continue;
    }
    std::string line, java_name;
    for (const std::string& part : name.names) {
      if (&part != &name.names.front()) line += '.';
      java_name += '.' + part;
      // Java reads these escapes as the characters. confman would take those for a separator or a flag.
      for (const char c : properties_text(part, true)) {
        if (c == '.' || (c == '-' && line.empty() && out.dialect.empty()))
          line += c == '.' ? "\\u002E" : "\\u002D";
        else
          line += c;
      }
    }
    if (const auto [other, fresh] = by_java_name.try_emplace(java_name, name.key); !fresh)
      refuse_key(*name.key, fmt::format("it would have the same name as {}: rename one of them",
                                        confman::detail::quoted(other->second->key)));
    if (name.as != spelling::no_value || !name.key->value.empty() || line.empty())
      line += '=' + properties_text(name.key->value, false);
    out.file.text += line + '\n';
  }
}

[[nodiscard]] std::string flag_line(const line_export& out, const exported_name& name) {
  const std::string &flag = name.names.back(), &value = name.key->value;
  std::vector<std::string> candidates;
  if (name.as == spelling::no_value) candidates = {flag, "no" + flag};
  candidates.push_back(flag + '=' + value);
  if (candidates.size() == 1 && is_env_name(flag) && !flag.starts_with('-') && is_harmless_value(value))
    return "--" + candidates.front() + '\n';
  const std::optional<std::string> line = out.first_readable("--", key_part(flag), value, candidates);
  if (!line)
    refuse_key(*name.key, "a flag can't have spaces or = in its name, or line breaks or control characters");
  return "--" + *line + '\n';
}

// A directory is written only as the list of programs that it was in the file.
void export_gflags(line_export& out, const file_layout& layout) {
  std::map<std::string, std::string, std::less<>> filters;
  for (const layout_entry& entry : layout.entries) {
    if (layout.format != file_format::gflags) break;
    const std::vector<std::string> names =
        has_valid_names(entry, layout) ? entry.names : parts_of_path(entry.path);
    if (names.size() == 2) filters.try_emplace(key_part(names.front()), names.front());
  }
  for (exported_name& name : out.names) {
    if (name.key == nullptr || name.names.size() == 1) continue;
    const auto filter = filters.find(path_of_names(std::span(name.names).first(name.names.size() - 1)));
    if (filter == filters.end()) refuse_nested_key(*name.key);
    name.names = {filter->second, name.names.back()};
  }
  // New flags come last, where they override those of a --flagfile.
  std::ranges::stable_sort(out.names, {}, [](const exported_name& name) {
    return std::pair(name.names.size(),
                     name.order == 0 ? std::numeric_limits<std::size_t>::max() : name.order);
  });
  std::string_view programs;
  for (const exported_name& name : out.names) {
    if (name.key == nullptr) {
      out.leave_out(name);
      continue;
    }
    if (name.names.size() == 2 && name.names.front() != programs) {
      programs = name.names.front();
      out.file.text.append(out.file.text.empty() ? "" : "\n").append(programs) += '\n';
    }
    out.file.text += flag_line(out, name);
  }
}

// Each line has been checked alone. This finds a line that changes the meaning of the next one.
void check_whole_export(const line_export& out, file_format format) {
  const result<file_document> again = read_exported(out.file.text, format, out.dialect);
  if (!again)
    throw refusal(
        std::errc::not_supported,
        "the format can't hold these keys, so choose another one. The file would not be readable: " +
            again.error().what);
  const auto path_of_key = [](const file_entry& key) { return std::string_view(key.key).substr(1); };
  for (const exported_name& name : out.names) {
    if (name.key != nullptr && !std::ranges::binary_search(again->tree.entries, name.path, {}, path_of_key))
      refuse_key(*name.key, "it would be read back as a different key");
  }
}

// Returns how to_text() differs from export_document() for this name, or an empty text.
[[nodiscard]] std::string_view loss_in_plain_text(const exported_name& name, file_format format, bool own) {
  const std::string& value = name.key->value;
  const bool ini = format == file_format::ini;
  if (name.as == spelling::no_value && format != file_format::env &&
      (format == file_format::gflags ? value == "true" || value == "false" : value.empty() || (ini && own)))
    return "had no value in the file, and is written with one";
  if (!own) return {};
  if (name.as == spelling::repeated) return "was repeated in the file, and is written as one list";
  if (format == file_format::env && has_references(name))
    return "has references, and is written in quotes that keep them from being expanded";
  const bool quoted = name.as == spelling::text || name.as == spelling::single_quoted;
  if (ini && quoted != ini_needs_quotes(value))
    return quoted ? "had quotes in the file, and is written without them"
                  : "had no quotes in the file, and is written with them";
  if (name.entry != nullptr && name.names != parts_of_path(name.path) &&
      !(ini && name.names.size() == 2 && name.names.front() == parent_of_path(name.path) &&
        name.names.front() + '/' + name.names.back() == name.path))
    return "had another name in the file, and is written under its path";
  return {};
}

// to_text() knows no dialects, so the program for which the file was written may read another value.
[[nodiscard]] bool dialect_misreads(const line_export& out, const exported_name& name, file_format format) {
  if (out.dialect.empty() || (format != file_format::ini && format != file_format::env)) return false;
  const written_tree key{{name.path, name.key}};
  return !out.reads_back(format == file_format::ini ? write_ini(key) : write_env(key), name.path,
                         name.key->value);
}

}  // namespace

line_export::line_export(const file_tree& tree, const file_layout& layout, file_format format)
    : dialect(layout.format == format ? layout.dialect : ""),
      format_(format),
      directory_(directory_name(tree.prefix)) {
  const bool own = layout.format == format;
  const written_tree keys = written(tree);
  std::map<std::string_view, const layout_entry*> entries;
  for (const written_entry& key : keys) names.push_back({key.path, key.from});
  for (const layout_entry& entry : layout.entries) {
    if (has_key(entry.as)) {
      entries[entry.path] = &entry;
    } else if (std::ranges::binary_search(keys, std::string_view(entry.path), {}, &written_entry::path)) {
      if (entry.as == spelling::null) entries[entry.path] = &entry;  // The new key keeps the names.
    } else if (problem_of_path(entry.path).empty() && (own || !has_keys_below(keys, entry.path))) {
      names.push_back({entry.path, nullptr, &entry});
    }
  }
  std::ranges::stable_sort(names, {}, &exported_name::path);
  const auto directories = renamed_directories(layout);
  const auto in_this_format = [&](std::vector<std::string> original) {
    if (layout.format == file_format::ini && !own)  // Only INI ignores the spaces around a name.
      for (std::string& part : original) part = std::string(trimmed(part));
    return original;
  };
  for (exported_name& name : names) {
    if (const auto found = entries.find(name.path); name.key != nullptr && found != entries.end())
      name.entry = found->second;
    name.names = parts_of_path(name.path);
    if (name.entry != nullptr && has_valid_names(*name.entry, layout)) {
      name.names = in_this_format(name.entry->names);
    } else if (const auto parent = directories.find(parent_of_path(name.path)); parent != directories.end()) {
      std::string last = std::move(name.names.back());
      name.names = in_this_format(parent->second);
      name.names.push_back(std::move(last));
    }
    if (name.entry == nullptr) continue;
    const spelling as = name.entry->as;
    if (own) name.order = name.entry->order;
    if (name.key == nullptr || as == spelling::no_value || (own && as != spelling::null)) name.as = as;
    if (name.key != nullptr) quote_if_changed(*this, name, format);
    if (is_radix_spelling(as)) lose(name, "is written as a decimal number");
    if (as == spelling::repeated && !own) lose(name, "was repeated in the file, and is written as one list");
    if (!name.entry->tags.empty()) lose(name, "is written without its YAML tag");
  }
  if (!layout.root.empty())
    lose({layout.root}, "was the whole file, and is written under this name, because the format needs one");
}

bool line_export::reads_back(std::string_view text, std::string_view path, std::string_view value) const {
  const result<file_document> read = read_exported(std::string(text) + '\n', format_, dialect);
  if (!read || read->tree.entries.size() != 1) return false;
  const file_entry& key = read->tree.entries.front();
  return std::string_view(key.key).substr(1) == path && key.value == value;
}

std::optional<std::string> line_export::first_readable(std::string_view before, std::string_view path,
                                                       std::string_view value,
                                                       const std::vector<std::string>& candidates) const {
  for (const std::string& candidate : candidates)
    if (reads_back(std::string(before) + candidate, path, value)) return candidate;
  return std::nullopt;
}

void line_export::lose(const exported_name& name, std::string_view what) {
  file.losses.push_back(sentence_about(directory_ + std::string(name.path), what));
}

void line_export::leave_out(const exported_name& name) {
  lose(name, fmt::format("is left out, because the format {} can't express {} there", name_of(format_),
                         name.as == spelling::null ? "null" : "an empty map"));
}

exported_document export_lines(const file_tree& tree, const file_layout& layout, file_format format) {
  if (format == file_format::etcd || format == file_format::consul)
    throw refusal(failure(
        errc::bad_option,
        fmt::format("the format {} can only be read: choose another, such as json", name_of(format))));
  line_export out(tree, layout, format);
  if (format == file_format::env) export_env(out);
  if (format == file_format::properties) export_properties(out);
  if (format == file_format::ini) export_ini(out);
  if (format == file_format::gflags) export_gflags(out, layout);
  if (out.file.text.empty()) out.file.text = "# no keys\n";
  check_whole_export(out, format);
  return std::move(out.file);
}

std::vector<std::string> losses_of_lines(const file_tree& tree, const file_layout& layout,
                                         file_format format) {
  // A tree that no format can hold has no text, and so no losses.
  const auto losses = result_of<std::vector<std::string>>([&] {
    line_export out(tree, layout, format);
    for (const exported_name& name : out.names) {
      const std::string_view loss =
          name.key == nullptr ? (name.as == spelling::null ? "has no value, and is left out"
                                                           : "is an empty map or section, and is left out")
                              : loss_in_plain_text(name, format, layout.format == format);
      if (!loss.empty())
        out.lose(name, loss);
      else if (dialect_misreads(out, name, format))
        out.lose(name, fmt::format("is written in a way that the dialect {} reads differently", out.dialect));
      if (name.key == nullptr || name.order == 0) continue;
      const bool includes = name.names.back().starts_with("!include") || name.names.back() == "flagfile";
      if (includes && loss.empty()) out.lose(name, "includes other files, and is written as an ordinary key");
    }
    return std::move(out.file.losses);
  });
  return losses ? *losses : std::vector<std::string>();
}

}  // namespace confman::files::detail
