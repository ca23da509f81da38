#include "confman/files/read_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "confman/api/map/limits.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "document.hpp"
#include "paths.hpp"
#include "whole_file.hpp"

namespace confman::files {
namespace detail {
namespace fs = std::filesystem;

fs::path path_of(std::string_view text) {
  result<fs::path> path = confman::detail::to_path(text);
  if (!path) throw refusal(path.error());
  return *std::move(path);
}

file_format format_of(const std::string& path, const std::optional<file_format>& said) {
  if (said) return *said;
  const std::string name = lower(from_path(path_of(path).filename()));
  struct ending {
    std::string_view text;
    file_format format;
  };
  constexpr ending endings[] = {{".json", file_format::json}, {".jsonc", file_format::json},
                                {".yaml", file_format::yaml}, {".yml", file_format::yaml},
                                {".toml", file_format::toml}, {".properties", file_format::properties},
                                {".ini", file_format::ini},   {".env", file_format::env}};
  for (const ending& each : endings)
    if (name.ends_with(each.text)) return each.format;
  if (name.starts_with(".env.")) return file_format::env;
  throw refusal(
      failure(errc::bad_option,
              fmt::format("{}: the format can't be determined from the file name: set the option `format`, "
                          "or use a name that ends in .json, .yaml, .toml, .env, .properties or .ini",
                          path)));
}

std::string value_of_file(std::string_view bytes, const std::string& encoding, const std::string& name) {
  std::string value = decode(bytes, encoding, name);
  if (value.ends_with('\n')) value.pop_back();
  return value;
}

namespace {

[[noreturn]] void refuse_code(const std::string& path, std::error_code code) {
  throw refusal(failure(code, fmt::format("{}: {}", path, confman::detail::reason_of(code))));
}

// A service seldom runs in the directory that its author thinks of.
[[noreturn]] void refuse_path(const std::string& path, std::error_code why) {
  std::error_code unknown;
  const fs::path here = fs::current_path(unknown);
  if (unknown || path_of(path).is_absolute()) refuse_code(path, why);
  throw refusal(failure(why, fmt::format("{}: {} (the path is relative to the working directory {}): correct "
                                         "the path, or use an absolute one",
                                         path, confman::detail::reason_of(why), from_path(here))));
}

// An empty one, perhaps of a variable that isn't set, must not let an import erase all of the map.
void check_prefix(const read_options& options) {
  if (validate_key(options.prefix))
    throw refusal(failure(errc::bad_option, fmt::format("the option `prefix` is {}: it must be a directory "
                                                        "of the map, such as /prod/, or / for the whole map",
                                                        confman::detail::quoted(options.prefix))));
}

[[noreturn]] void refuse_size(const std::string& path, std::size_t limit) {
  throw refusal(
      std::errc::file_too_large,
      fmt::format("{}: more than {} bytes: is this a configuration file? If so, raise the option `max_bytes`",
                  path, limit));
}

// `left`: how many bytes may still be read.
std::string read_bytes(const std::string& path, std::size_t& left, std::size_t limit) {
  std::string bytes;
  const std::error_code failed = confman::detail::read_regular_file(path, left, bytes);
  if (failed == std::errc::file_too_large) refuse_size(path, limit);
  if (failed) refuse_code(path, failed);
  left -= bytes.size();
  return bytes;
}

class directory_reader {
 public:
  explicit directory_reader(const read_options& options)
      : options_(options), left_(options.max_bytes), tree_{{}, directory_name(options.prefix)} {}

  [[nodiscard]] file_tree read(const fs::path& directory) {
    read(directory, without_links(directory), tree_.prefix, 1);
    if (tree_.entries.empty())
      throw refusal(
          std::errc::bad_message,
          from_path(directory) +
              ": there is no file in this directory: is the path wrong, or is a volume not mounted?");
    std::sort(tree_.entries.begin(), tree_.entries.end(),
              [](const file_entry& a, const file_entry& b) { return a.key < b.key; });
    return std::move(tree_);
  }

 private:
  // It counts what is read for the first time, and what is read again because links lead to it.
  struct repetition {
    std::uint64_t first = 0;
    std::uint64_t again = 0;
  };

  static fs::path without_links(const fs::path& path) {
    std::error_code failed;
    const fs::path real = fs::canonical(path, failed);
    return failed ? path : real;
  }

  // Links multiply a directory as aliases multiply YAML: 30 directories can have a billion paths.
  void refuse_repetition(const fs::path& path) const {
    if (paths_.again <= 10'000 + 100 * paths_.first && bytes_.again <= (32u << 20) + 4 * bytes_.first) return;
    throw refusal(
        std::errc::value_too_large,
        fmt::format("{}: too many symbolic links lead to the same files ({} paths and {} bytes were read "
                    "more than once): remove some of the links, or read each subdirectory separately",
                    from_path(path), paths_.again, bytes_.again));
  }

  // `real`: the directory's path without links. `key`: what it stands for, with a '/' at its end.
  void read(const fs::path& directory, const fs::path& real, const std::string& key, std::size_t depth) {
    const std::error_code failed = for_each_in(directory, [&](const fs::path& path) {
      const std::string name = from_path(path.filename());
      // Editors, desktops and Kubernetes keep their own files there under such names.
      if (name.starts_with('.')) return;
      if (const std::string_view problem = problem_of_file_name(name); !problem.empty())
        throw refusal(std::errc::bad_message, fmt::format("{}: {}: rename it", from_path(path), problem));
      std::error_code unknown;
      read_entry(path, fs::is_symlink(path, unknown) ? without_links(path) : real / path.filename(),
                 key + name, depth);
    });
    if (failed) refuse_code(from_path(directory), failed);
  }

  void read_entry(const fs::path& path, const fs::path& real, const std::string& key, std::size_t depth) {
    if (++entries_ > options_.max_keys)
      throw refusal(std::errc::value_too_large,
                    fmt::format("{}: there are more than {} files: read each subdirectory separately, or "
                                "raise the option `max_keys`",
                                from_path(path), options_.max_keys));
    std::error_code failed;
    const fs::file_type type = type_of(path, failed);
    if (failed) refuse_code(from_path(path), failed);
    const bool again = !seen_.insert(real.native()).second;
    ++(again ? paths_.again : paths_.first);
    refuse_repetition(path);
    if (type == fs::file_type::directory) {
      if (depth == max_file_depth)
        throw refusal(std::errc::value_too_large,
                      fmt::format("{}: nested more than {} levels deep: use fewer levels", from_path(path),
                                  max_file_depth));
      return read(path, real, key + '/', depth + 1);
    }
    if (type != fs::file_type::regular)
      throw refusal(std::errc::bad_message,
                    fmt::format("{}: neither a file nor a directory: remove it", from_path(path)));
    if (const failure bad = validate_key(key))
      throw refusal(failure(bad.code, from_path(path) + ": " + bad.what));
    if (!is_plain_text(key))
      throw refusal(
          std::errc::illegal_byte_sequence,
          fmt::format("{}: the file's name isn't UTF-8 text: rename it", confman::detail::quoted(key)));
    const std::string bytes = read_bytes(from_path(path), left_, options_.max_bytes);
    (again ? bytes_.again : bytes_.first) += bytes.size();
    tree_.entries.push_back({key, value_of_file(bytes, options_.encoding, from_path(path))});
  }

  const read_options& options_;
  std::size_t left_;
  file_tree tree_;
  std::size_t entries_ = 0;
  std::set<fs::path::string_type> seen_;
  repetition paths_;
  repetition bytes_;
};

file_tree read_text(std::string_view bytes, file_format format, const read_options& options) {
  if (format == file_format::directory)
    throw refusal(failure(errc::bad_option, "a directory can't be read from text: use read_file()"));
  if (bytes.size() > options.max_bytes)
    refuse_size(options.name.empty() ? "the text" : options.name, options.max_bytes);
  const source from(options.name, decode(bytes, options.encoding, options.name));
  if (from.text().find_first_not_of(" \t\n") == std::string::npos) {
    from.refuse(0,
                "the file is empty, which suggests a failed export: if it should have no keys, write {} in a "
                "JSON file, or add a comment line in any other format");
  }
  if (from.text().starts_with("```"))
    from.refuse(0, "remove the lines with ```, which are Markdown code fences");
  if (format == file_format::json) return keys_of(from, read_json(from, options), options);
  if (format == file_format::yaml) return keys_of(from, read_yaml(from, options), options);
  if (format == file_format::toml) return keys_of(from, read_toml(from, options), options);
  key_collector keys(from, options);
  if (format == file_format::env)
    read_env(from, keys);
  else if (format == file_format::properties)
    read_properties(from, keys);
  else
    read_ini(from, keys);
  return keys.finish();
}

}  // namespace

file_tree read_directory(const std::string& path, const read_options& options) {
  return directory_reader(options).read(path_of(path));
}

}  // namespace detail

result<file_tree> read_file(const std::string& path, const read_options& options) {
  return detail::result_of<file_tree>([&] {
    detail::check_prefix(options);
    std::error_code failed;
    const detail::fs::file_type type = detail::type_of(detail::path_of(path), failed);
    if (failed) detail::refuse_path(path, failed);
    if (type == detail::fs::file_type::directory) {
      if (options.format && *options.format != file_format::directory)
        throw detail::refusal(
            failure(errc::bad_option,
                    path + ": this is a directory, but the option `format` specifies a file format"));
      return detail::read_directory(path, options);
    }
    // Opening anything else, such as a pipe, could wait for ever.
    if (type != detail::fs::file_type::regular)
      throw detail::refusal(
          std::errc::invalid_argument,
          path + ": not a regular file: read a pipe or device yourself, and pass the text to from_text()");
    const file_format format = detail::format_of(path, options.format);
    if (format == file_format::directory)
      throw detail::refusal(failure(
          errc::bad_option, path + ": this is a file, but the option `format` specifies a directory"));
    read_options named = options;
    named.name = path;
    std::size_t left = options.max_bytes;
    return detail::read_text(detail::read_bytes(path, left, options.max_bytes), format, named);
  });
}

result<file_tree> from_text(std::string_view bytes, file_format format, const read_options& options) {
  return detail::result_of<file_tree>([&] {
    detail::check_prefix(options);
    return detail::read_text(bytes, format, options);
  });
}

}  // namespace confman::files
