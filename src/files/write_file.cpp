#include "confman/files/write_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "confman/api/map/limits.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "confman/files/read_file.hpp"
#include "document.hpp"
#include "line_formats.hpp"
#include "paths.hpp"
#include "whole_file.hpp"
#include "write_nested.hpp"

namespace confman::files {
namespace detail {
namespace fs = std::filesystem;

void refuse_key(const file_entry& entry, std::string_view why) {
  throw refusal(std::errc::not_supported,
                fmt::format("the format can't hold the key {}: {}", confman::detail::quoted(entry.key), why));
}

written_tree written(const file_tree& tree) {
  const std::string directory = directory_name(tree.prefix);
  written_tree all;
  all.reserve(tree.entries.size());
  for (const file_entry& entry : tree.entries) {
    if (!std::string_view(entry.key).starts_with(directory))
      refuse_key(entry, fmt::format("it isn't below {}, which is the tree's `prefix`", directory));
    const std::string_view path = std::string_view(entry.key).substr(directory.size());
    if (const std::string problem = problem_of_path(path); !problem.empty()) refuse_key(entry, problem);
    if (const failure bad = validate_key(entry.key)) refuse_key(entry, bad.what);
    if (!is_utf8(path)) refuse_key(entry, "it isn't UTF-8 text");
    if (!is_utf8(entry.value)) refuse_key(entry, "its value isn't UTF-8 text");
    all.push_back({path, &entry});
  }
  const auto before = [](const written_entry& a, const written_entry& b) { return a.path < b.path; };
  if (!std::is_sorted(all.begin(), all.end(), before)) std::sort(all.begin(), all.end(), before);
  const auto twice = std::adjacent_find(all.begin(), all.end(),
                                        [](const auto& a, const auto& b) { return a.path == b.path; });
  if (twice != all.end()) refuse_key(*twice->from, "it occurs twice in the tree");
  return all;
}

void refuse_values_with_names(const written_tree& tree) {
  for (const written_entry& entry : tree) {
    for (std::size_t slash = entry.path.rfind('/'); slash != std::string_view::npos && slash != 0;
         slash = entry.path.rfind('/', slash - 1)) {
      const std::string_view above = entry.path.substr(0, slash);
      const auto found =
          std::lower_bound(tree.begin(), tree.end(), above,
                           [](const written_entry& a, std::string_view path) { return a.path < path; });
      if (found != tree.end() && found->path == above)
        refuse_key(
            *found->from,
            fmt::format(
                "the key {} also exists, and in this format a name can't have both a value and keys below it",
                confman::detail::quoted(entry.from->key)));
    }
  }
}

std::vector<section> sections_of(const written_tree& tree) {
  std::map<std::string_view, written_tree> parts;
  for (const written_entry& entry : tree) {
    const std::size_t slash = entry.path.rfind('/');
    const bool first = slash == std::string_view::npos;
    parts[first ? std::string_view() : entry.path.substr(0, slash)].push_back(
        {first ? entry.path : entry.path.substr(slash + 1), entry.from});
  }
  std::vector<section> sections;
  sections.reserve(parts.size());
  for (auto& [name, entries] : parts) sections.push_back({name, std::move(entries)});
  return sections;
}

namespace {

std::string write_text(const written_tree& tree, file_format format, const write_options& options) {
  const bool comment = format != file_format::json && format != file_format::directory;
  if (tree.empty() && comment) return "# no keys\n";
  switch (format) {
    case file_format::json:
    case file_format::yaml:
    case file_format::toml:
      return write_nested(tree, format, options);
    case file_format::env:
      return write_env(tree);
    case file_format::properties:
      return write_properties(tree);
    case file_format::ini:
      return write_ini(tree);
    case file_format::gflags:
      return write_gflags(tree);
    case file_format::etcd:
    case file_format::consul:
      throw refusal(
          failure(errc::bad_option,
                  fmt::format("to_text() can't write the format {}: choose another one", name_of(format))));
    case file_format::directory:
      break;
  }
  throw refusal(failure(errc::bad_option,
                        "the directory format can't be written to a single string: use write_file()"));
}

// Empty if `text` is read as `tree` again, else why not.
std::string difference_after_reading(const std::string& text, const written_tree& tree, file_format format,
                                     const std::string& prefix) {
  read_options reading;
  reading.prefix = directory_name(prefix);
  reading.max_bytes = reading.max_keys = text.size() + 1;
  const result<file_tree> again = from_text(text, format, reading);
  if (!again) return again.error().what;
  const bool same = std::equal(again->entries.begin(), again->entries.end(), tree.begin(), tree.end(),
                               [](const file_entry& a, const written_entry& b) { return a == *b.from; });
  return same ? "" : "it would be read back as a different key or value";
}

// Each writer knows what its format can't hold. This asks the reader, which has the last word.
void refuse_what_changes(const std::string& text, const written_tree& tree, file_format format,
                         const write_options& options, const std::string& prefix) {
  const std::string why = difference_after_reading(text, tree, format, prefix);
  if (why.empty() || tree.empty()) return;
  for (const written_entry& entry : tree) {
    const written_tree alone{entry};
    const std::string reason =
        difference_after_reading(write_text(alone, format, options), alone, format, prefix);
    if (!reason.empty()) refuse_key(*entry.from, reason);
  }
  refuse_key(*tree.front().from, why);
}

void refuse_file_names(const written_entry& entry) {
  for (std::size_t at = 0; at < entry.path.size();) {
    const std::string_view name = entry.path.substr(at, entry.path.find('/', at) - at);
    at += name.size() + 1;
    if (name.starts_with('.'))
      refuse_key(
          *entry.from,
          "its file name would begin with a dot, and such files are skipped when the directory is read");
    if (const std::string_view why = problem_of_file_name(name); !why.empty()) refuse_key(*entry.from, why);
  }
}

void refuse_unless_empty(const fs::path& path) {
  const auto refuse = [&](const fs::path& /*found*/) {
    throw refusal(std::errc::directory_not_empty,
                  from_path(path) +
                      ": not an empty directory: specify a new or empty directory, because existing files "
                      "would later be read as additional keys");
  };
  std::error_code missing;
  const fs::file_type type = type_of(path, missing);
  if (missing) return;
  if (type != fs::file_type::directory) refuse(path);
  if (const std::error_code failed = for_each_in(path, refuse))
    throw refusal(failure(failed, from_path(path) + ": " + confman::detail::reason_of(failed)));
}

void write_directory(const fs::path& path, const written_tree& tree) {
  refuse_values_with_names(tree);
  refuse_unless_empty(path);
  if (tree.empty())
    throw refusal(
        std::errc::not_supported,
        from_path(path) + ": there are no keys to write, and the directory format needs at least one");
  for (const written_entry& entry : tree) {
    refuse_file_names(entry);
    if (!is_plain_text(entry.path)) refuse_key(*entry.from, "it has control characters");
    if (!is_plain_text(entry.from->value)) refuse_key(*entry.from, "its value has control characters");
    if (entry.from->value.starts_with("\xef\xbb\xbf"))
      refuse_key(*entry.from, "its value begins with a byte-order mark");
  }
  replace_directory(path, tree);
}

}  // namespace
}  // namespace detail

result<std::string> to_text(const file_tree& tree, file_format format, const write_options& options) {
  return detail::result_of<std::string>([&] {
    const detail::written_tree entries = detail::written(tree);
    std::string text = detail::write_text(entries, format, options);
    detail::refuse_what_changes(text, entries, format, options, tree.prefix);
    return text;
  });
}

namespace {

// Calls write(target). A link stays one: the target is the file that it names.
template <class Write>
failure at_place_of(const std::string& path, Write write) {
  try {
    write(detail::place_of(path));
    return {};
  } catch (const detail::refusal& refused) {
    return refused.error;
  } catch (const detail::fs::filesystem_error& error) {
    return {error.code(), fmt::format("{}: {}", path, error.code().message())};
  }
}

bool ends_with_slash(const std::string& path) {
  return !path.empty() && confman::detail::path_separators.find(path.back()) != std::string_view::npos;
}

void refuse_slash(const std::string& path) {
  if (ends_with_slash(path))
    throw detail::refusal(std::errc::is_a_directory, path + ": a file name can't end with '/'");
}

}  // namespace

failure write_file(const std::string& path, const file_tree& tree, const write_options& options) {
  return at_place_of(path, [&](const detail::fs::path& target) {
    std::error_code missing;
    const bool directory = !options.format && (ends_with_slash(path) || detail::type_of(target, missing) ==
                                                                            detail::fs::file_type::directory);
    const file_format format = directory ? file_format::directory : detail::format_of(path, options.format);
    if (format == file_format::directory) return detail::write_directory(target, detail::written(tree));
    refuse_slash(path);
    const result<std::string> text = to_text(tree, format, options);
    if (!text) throw detail::refusal(text.error());
    detail::replace_file(target, *text);
  });
}

result<std::string> detail::written_path(const std::string& path) {
  std::string found;
  if (failure refused =
          at_place_of(path, [&](const fs::path& target) { found = confman::detail::from_path(target); }))
    return refused;
  return found;
}

failure replace_file(const std::string& path, std::string_view bytes) {
  return at_place_of(path, [&](const detail::fs::path& target) {
    refuse_slash(path);
    detail::replace_file(target, bytes);
  });
}

}  // namespace confman::files
