// This file chooses the dialect and the reader of a format that lists its keys without nesting.
#include "line_formats.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace confman::files::detail {
namespace {

[[nodiscard]] std::vector<std::string_view> dialects_of_lines(file_format format) {
  if (format == file_format::env) return {"compose", "docker"};
  if (format == file_format::properties) return {"java"};
  if (format == file_format::ini) return {"python", "mysql", "php", "git", "systemd"};
  if (format == file_format::etcd) return {"empty-values"};
  return {};
}

void check_dialect_of_lines(const std::string& dialect, file_format format) {
  const std::vector<std::string_view> known = dialects_of_lines(format);
  if (dialect.empty() || std::ranges::find(known, dialect) != known.end()) return;
  std::string choices;
  for (const std::string_view name : known)
    choices.append(choices.empty() ? ", or set it to " : name == known.back() ? " or " : ", ").append(name);
  throw refusal(
      failure(errc::bad_option,
              worded_format("the format {} has no dialect {}: omit [[file.dialect|the option `dialect`]]{}",
                            name_of(format), confman::detail::quoted(dialect), choices)));
}

// Returns the path in lower case, without the suffixes of a template.
[[nodiscard]] std::string significant_name(const std::string& path) {
  const std::string whole = lower_case(path);
  std::string_view name = whole;
  for (bool more = true; more;) more = remove_template_suffix(name);
  return std::string(name);
}

// A name that ends in .ini never chooses a dialect, so that read_file() and read_document() agree on it.
[[nodiscard]] std::string ini_dialect_of_file(const std::string& path, std::string_view text) {
  const std::string name = significant_name(path);
  const auto ends_with = [&](std::initializer_list<std::string_view> endings) {
    return std::ranges::any_of(endings, [&](std::string_view ending) { return name.ends_with(ending); });
  };
  if (ends_with({".service", ".socket", ".timer", ".mount", ".target", ".network", ".netdev", ".path",
                 ".slice", ".link"}))
    return "systemd";
  if (ends_with({".gitconfig", ".gitmodules"})) return "git";
  if (ends_with({"setup.cfg"})) return "python";
  // OpenSSL also uses .cnf.
  const bool mysql = name.ends_with("my.cnf") || text.find("[mysql") != text.npos ||
                     text.find("[mariadb") != text.npos || text.find("[client") != text.npos;
  return name.ends_with(".cnf") && mysql ? "mysql" : "";
}

}  // namespace

bool remove_template_suffix(std::string_view& name) noexcept {
  constexpr std::string_view templates[] = {
      "example", "sample", "dist", "default",     "defaults",   "template", "tmpl", "tpl",     "in",
      "local",   "orig",   "bak",  "development", "production", "dev",      "prod", "staging", "test"};
  const std::size_t last = name.find_last_of(".-_");
  if (last == name.npos || std::ranges::find(templates, name.substr(last + 1)) == std::end(templates))
    return false;
  name = name.substr(0, last);
  return true;
}

std::string read_lines(const source& from, file_format format, const document_options& options,
                       key_collector& keys) {
  check_dialect_of_lines(options.dialect, format);
  if (format == file_format::etcd || format == file_format::consul) {
    read_store(from, format, options, keys);
    return {};
  }
  document_options chosen = options;
  bool guessed = false;
  if (format == file_format::ini && !from.strict() && options.dialect.empty() && !options.reading.format) {
    chosen.dialect = ini_dialect_of_file(options.reading.name, from.text());
    if (!chosen.dialect.empty())
      from.note(0, fmt::format("this file is read in the dialect {} because of its name", chosen.dialect));
    guessed = chosen.dialect.empty() && significant_name(options.reading.name).ends_with(".cfg");
  }
  line_collector lines(from, format, chosen, keys);
  if (format == file_format::env)
    read_env(from, chosen, lines);
  else if (format == file_format::properties)
    read_properties(from, lines);
  else if (format == file_format::gflags)
    read_gflags(from, lines);
  else
    read_ini(from, chosen.dialect, guessed, lines, keys);
  lines.finish();
  return chosen.dialect;
}

}  // namespace confman::files::detail
