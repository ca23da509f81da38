#include "confman/files/read_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "confman/api/map/limits.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "document.hpp"
#include "foreign_content.hpp"
#include "line_formats.hpp"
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

namespace {

// Suffixes that mark a template, as in app.yaml.example, do not change the format.
std::optional<file_format> format_of_name(const std::string& path) {
  using enum file_format;
  const std::string in_lower_case = lower_case(from_path(path_of(path).filename()));
  std::string_view name = in_lower_case;
  using ending = std::pair<std::string_view, file_format>;
  constexpr ending endings[] = {{".json", json}, {".jsonc", json}, {".yaml", yaml},
                                {".yml", yaml},  {".toml", toml},  {".properties", properties},
                                {".ini", ini},   {".env", env}};
  // A name such as .env.cfg is a .env file.
  constexpr ending weaker_endings[] = {
      {".json5", json},   {".cnf", ini},       {".cfg", ini},        {".service", ini},
      {".socket", ini},   {".timer", ini},     {".mount", ini},      {".target", ini},
      {".network", ini},  {".netdev", ini},    {".gitconfig", ini},  {".gitmodules", ini},
      {".path", ini},     {".slice", ini},     {".link", ini},       {".editorconfig", ini},
      {".flags", gflags}, {".gflags", gflags}, {".flagfile", gflags}};
  for (bool shortened = false;; shortened = true) {
    for (const auto& [text, format] : endings)
      if (name.ends_with(text)) return format;
    if (name.starts_with(".env.") || (shortened && name == "env")) return env;
    for (const auto& [text, format] : weaker_endings)
      if (name.ends_with(text)) return format;
    if (!remove_template_suffix(name)) return std::nullopt;
  }
}

}  // namespace

file_format format_of(const std::string& path, const std::optional<file_format>& said) {
  if (said) return *said;
  if (const auto format = format_of_name(path)) return *format;
  throw refusal(failure(
      errc::bad_option,
      worded_format(
          "{}: the format can't be determined from the file name: set [[file.format|the option `format`]], "
          "or use a name that ends in .json, .yaml, .toml, .env, .properties, .ini or .flags",
          path)));
}

node read_nested(const source& from, file_format format, const document_options& options,
                 std::string* version) {
  if (format == file_format::yaml) return read_yaml(from, options, version);
  return format == file_format::json ? read_json(from, options.reading) : read_toml(from, options.reading);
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
    throw refusal(failure(errc::bad_option,
                          worded_format("[[file.prefix|the option `prefix`]] is {}: it must be a directory "
                                        "of the map, such as /prod/, or / for the whole map",
                                        confman::detail::quoted(options.prefix))));
}

[[noreturn]] void refuse_size(const std::string& path, std::size_t limit) {
  throw refusal(std::errc::file_too_large,
                worded_format("{}: more than {} bytes: is this a configuration file? If so, "
                              "[[raise_max_bytes|raise the option `max_bytes`]]",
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
                    worded_format("{}: there are more than {} files: read each subdirectory "
                                  "separately[[cpp_only|, or raise the option `max_keys`]]",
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

// Returns `etcd` or `consul` for an export of that store, unless the options ask for ordinary JSON.
file_format format_of_json(const source& from, const document_options& options) {
  const bool asked = options.reading.format == file_format::json;
  const std::optional<file_format> store = asked && from.strict() ? std::nullopt : store_of_export(from);
  if (!store) return file_format::json;
  const std::string_view name = *store == file_format::etcd ? "etcd" : "Consul";
  if (!asked) {
    from.note(0, worded_format("this file is read as an export of {}: to read it as ordinary JSON, set "
                               "[[file.format|the option `format`]] to json",
                               name));
    return *store;
  }
  const std::string advice = worded_format(
      "this is an export of {}, but it is read as ordinary JSON: to import the store's keys, set "
      "[[file.format|the option `format`]] to {}",
      name, name_of(*store));
  // A list without `root` is refused next, and a refusal shows no notes.
  if (*store == file_format::consul && options.root.empty())
    from.problem(0, advice);
  else
    from.note(0, advice);
  return file_format::json;
}

file_document read_source(const source& from, file_format format, const document_options& options) {
  if (from.text().find_first_not_of(" \t\n") == std::string::npos) {
    if (from.strict() || format == file_format::json) {
      from.refuse(
          0,
          "the file is empty, which suggests a failed export: if it should have no keys, write {} in a "
          "JSON file, or add a comment line in any other format");
    }
    from.note(0, "the file is empty");
  }
  if (from.text().starts_with("```"))
    from.refuse(0, "remove the lines with ```, which are Markdown code fences");
  file_document read;
  key_collector keys(from, options.reading);
  if (format == file_format::json) format = format_of_json(from, options);
  read.layout.format = format;
  if (is_nested(format)) {
    read.layout.dialect = options.dialect;
    node root = read_nested(from, format, options, &read.layout.yaml_version);
    read.layout.root = flatten(from, std::move(root), options, keys);
  } else {
    read.layout.dialect = read_lines(from, format, options, keys);
  }
  if (read.layout.root != options.root)
    from.note(
        0,
        worded(
            "[[file.root|the option `root`]] is ignored, because the file is not a list or a single value"));
  read.tree = keys.finish();
  read.layout.entries = keys.take_layout();
  return read;
}

// The readers of the other formats check their own dialects.
void check_options(file_format format, const document_options& options) {
  const auto refuse = [](std::string what) { throw refusal(failure(errc::bad_option, std::move(what))); };
  if (!options.dialect.empty() &&
      (format == file_format::toml || format == file_format::json || format == file_format::directory))
    refuse(worded_format("the format {} has no dialects: remove [[file.dialect|the option `dialect`]]",
                         name_of(format)));
  if (options.document.value_or(1) != 1 && format != file_format::yaml)
    refuse(worded_format(
        "a file in the format {} has one document: remove [[file.document|the option `document`]]",
        name_of(format)));
  if (!options.root.empty() && (key_part(options.root) != options.root || !is_utf8(options.root))) {
    refuse(worded_format(
        "[[file.root|the option `root`]] is {}: it must be a name without '/' at its ends, such as items",
        confman::detail::quoted(options.root)));
  }
}

// `last` is the failure that ended the reading, if there is one. The first problem gives the error code.
[[noreturn]] void refuse_problems(const findings& found, const failure& last) {
  if (found.problems.empty()) throw refusal(last);
  // The constructor of a failure would escape the line breaks, and shorten the list.
  failure all(std::make_error_code(found.problems.begin()->second), "");
  for (const auto& problem : found.problems) all.what += problem.first.second + '\n';
  all.what += last.what;
  if (!last) all.what.pop_back();
  throw refusal(std::move(all));
}

file_document read_text(std::string_view bytes, file_format format, const document_options& options,
                        bool strict) {
  const read_options& reading = options.reading;
  if (format == file_format::directory)
    throw refusal(failure(errc::bad_option, fmt::format("a directory can't be read from text: use {}()",
                                                        strict ? "read_file" : "read_document")));
  if (bytes.size() > reading.max_bytes)
    refuse_size(reading.name.empty() ? "the text" : reading.name, reading.max_bytes);
  check_options(format, options);
  refuse_foreign_bytes(bytes, reading.name);
  findings found;
  // Java reads such a file as ISO-8859-1, in which every byte is a character.
  const bool latin = !strict && format == file_format::properties && reading.encoding.empty() &&
                     !is_utf8(bytes) && bytes.find('\0') == bytes.npos;
  const std::string_view controls = strict                              ? ""
                                    : format == file_format::json       ? "\x7f"
                                    : format == file_format::properties ? "\f"
                                                                        : "";
  const source from(reading.name,
                    decode(bytes, latin ? "ISO-8859-1" : reading.encoding, reading.name, controls),
                    strict ? nullptr : &found);
  if (latin)
    from.note(0, worded("the file is not UTF-8, so it is read as ISO-8859-1: set [[file.encoding|the option "
                        "`encoding`]] if it has another one"));
  result<file_document> read = result_of<file_document>([&] { return read_source(from, format, options); });
  const bool failed = !read || !found.problems.empty();
  // These formats take nearly any line for a name, so their readers don't fail on other text.
  if (failed || format == file_format::ini || format == file_format::properties ||
      format == file_format::gflags)
    refuse_foreign_text(from);
  if (failed) refuse_problems(found, read ? failure() : read.error());
  file_document document = *std::move(read);
  for (const auto& note : found.notes) document.notes.push_back(note.second);
  if (options.on_duplicate && (format == file_format::json || format == file_format::yaml))
    for (const auto& note : found.duplicates) options.on_duplicate(note.second);
  return document;
}

file_document read_path(const std::string& path, document_options options, bool strict) {
  read_options& reading = options.reading;
  check_prefix(reading);
  std::error_code failed;
  const fs::file_type type = type_of(path_of(path), failed);
  if (failed) refuse_path(path, failed);
  if (type == fs::file_type::directory) {
    if (reading.format && *reading.format != file_format::directory)
      throw refusal(failure(
          errc::bad_option,
          path +
              worded(
                  ": this is a directory, but [[file.format|the option `format`]] specifies a file format")));
    check_options(file_format::directory, options);
    return {read_directory(path, reading), {file_format::directory}};
  }
  // Opening anything else, such as a pipe, could wait for ever.
  if (type != fs::file_type::regular)
    throw refusal(
        std::errc::invalid_argument,
        fmt::format("{}: not a regular file: read a pipe or device yourself, and pass the text to {}()", path,
                    strict ? "from_text" : "parse_document"));
  reading.name = path;
  std::size_t left = reading.max_bytes;
  // A file of gflags has no customary name, so only its content identifies it.
  if (!strict && !reading.format && !format_of_name(path)) {
    const std::string bytes = read_bytes(path, left, reading.max_bytes);
    refuse_foreign_bytes(bytes, path);
    if (looks_like_gflags(bytes)) return read_text(bytes, file_format::gflags, options, strict);
  }
  const file_format format = format_of(path, reading.format);
  if (format == file_format::directory)
    throw refusal(failure(
        errc::bad_option,
        path + worded(": this is a file, but [[file.format|the option `format`]] specifies a directory")));
  return read_text(read_bytes(path, left, reading.max_bytes), format, options, strict);
}

}  // namespace

file_tree read_directory(const std::string& path, const read_options& options) {
  return directory_reader(options).read(path_of(path));
}

}  // namespace detail

result<file_tree> read_file(const std::string& path, const read_options& options) {
  return detail::result_of<file_tree>([&] { return detail::read_path(path, {options}, true).tree; });
}

result<file_tree> from_text(std::string_view bytes, file_format format, const read_options& options) {
  return detail::result_of<file_tree>([&] {
    detail::check_prefix(options);
    document_options how{options};
    how.reading.format = format;  // The caller has named the format, so it is not detected.
    return detail::read_text(bytes, format, how, true).tree;
  });
}

result<file_format> detail::format_of_path(const std::string& path) {
  return detail::result_of<file_format>([&] { return detail::format_of(path, std::nullopt); });
}

result<file_document> read_document(const std::string& path, const document_options& options) {
  return detail::result_of<file_document>([&] { return detail::read_path(path, options, false); });
}

result<file_document> parse_document(std::string_view bytes, file_format format,
                                     const document_options& options) {
  return detail::result_of<file_document>([&] {
    detail::check_prefix(options.reading);
    return detail::read_text(bytes, format, options, false);
  });
}

}  // namespace confman::files
