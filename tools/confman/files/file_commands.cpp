// import and export.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "changes/catalogs.hpp"
#include "changes/undone_changes.hpp"
#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/files/file_document.hpp"
#include "confman/files/write_file.hpp"
#include "exit_code.hpp"
#include "files/dump.hpp"
#include "files/exports.hpp"
#include "files/layout_store.hpp"
#include "files/map_settings.hpp"
#include "files/saved_state.hpp"
#include "hosts/space_hints.hpp"
#include "keys/writer.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using files::file_format;

constexpr std::size_t most_file_bytes = std::size_t{2} << 30;
constexpr std::size_t most_file_keys = 5'000'000;

// The limits grow with the file, so that a small file cannot take much memory, whatever its aliases repeat.
void limit_by_size(files::read_options& how, std::size_t file_bytes) {
  how.max_keys = std::min(most_file_keys, 500'000 + file_bytes / 2);  // a value takes two bytes or more
  how.max_bytes = std::min(most_file_bytes, (std::size_t{32} << 20) + 4 * file_bytes);
}

// Nothing: --format isn't there, or says dump.
std::optional<file_format> format_of(const invocation& asked) {
  constexpr std::pair<std::string_view, file_format> formats[] = {
      {"json", file_format::json},     {"yaml", file_format::yaml},
      {"yml", file_format::yaml},      {"toml", file_format::toml},
      {"env", file_format::env},       {"properties", file_format::properties},
      {"ini", file_format::ini},       {"directory", file_format::directory},
      {"gflags", file_format::gflags}, {"etcd", file_format::etcd},
      {"consul", file_format::consul}};
  if (!asked.has("format") || asked.text("format") == "dump") return std::nullopt;
  for (const auto& [name, format] : formats)
    if (asked.text("format") == name) return format;
  wrong_usage(
      fmt::format("there is no format {}: write one of {}", excerpt(asked.text("format")), format_names));
}

[[noreturn]] void refuse_file(const failure& why) {
  if (why.code == std::errc::not_supported)
    throw command_error(exit_code::no,
                        why.what + ". Nothing was written; --format dump can represent any key and value");
  throw command_error(why);
}

// Prints the first `most` lines, and counts the others.
void tell_some(const std::vector<std::string>& lines, std::size_t most, std::string_view label,
               std::string_view after_count = "", const warning_sink& warn = tell) {
  if (lines.size() == most + 1) ++most;
  for (std::size_t i = 0; i < std::min(most, lines.size()); ++i)
    warn(fmt::format("confman: {}{}", label, lines[i]));
  if (lines.size() > most)
    warn(
        fmt::format("confman: {}and {}{}", label, counted(lines.size() - most, "more", "more"), after_count));
}

key_list read_keys(cluster& in, const std::string& directory) {
  progress_bar bar("reading", progress_bar::unit::keys);
  return in.list(
      {.prefix = directory, .values = true, .progress = [&](std::uint64_t keys) { bar.show(keys, 0); }});
}

struct imported_file {
  files::file_document document{};
  // A folder and a dump without --typed say nothing about types, so their keys keep the stored ones.
  std::optional<layouts> types{};
  bool blank = false;       // The file has nothing but white space, or is an empty YAML document.
  secret_keys secrets{};    // Only a dump marks its secrets.
  std::string duplicate{};  // This note is about the first name that a map has twice.
};

imported_file read_dump(const invocation& asked, std::string_view text, const files::read_options& how) {
  for (const std::string_view flag : {"dialect", "document", "root"})
    if (asked.has(flag)) wrong_usage(fmt::format("--{} does not apply to a dump: leave it out", flag));
  dump_details details;
  files::file_tree tree = value_of(from_dump(text, how.name, &details));
  imported_file read{{asked.arguments.size() == 2 ? moved_to(std::move(tree), how.prefix) : std::move(tree)}};
  const std::string& directory = read.document.tree.prefix;
  if (details.layouts) read.types = layouts_from_text(*details.layouts, directory);
  for (std::string& path : details.secrets) path.insert(0, directory);
  read.secrets = secret_keys(details.secrets);
  return read;
}

// Some files are probably mistakes, and only programs that are not strict accept them.
bool changes_strict_settings(declared_settings& declared, const files::file_tree& tree, bool prune) {
  std::vector<std::string> names;
  if (prune) names.push_back(tree.prefix);
  for (const files::file_entry& entry : tree.entries) names.push_back(entry.key);
  return declared.find_strict(names).has_value();
}

// Only a program's catalog makes a key secret, and the cluster may not have that catalog yet.
void hide_secrets(cluster& in, const secret_keys& of_dump, plan& changes) {
  changes = of_dump.marked(std::move(changes));
  if (std::ranges::none_of(changes, &key_change::secret)) return;
  const secret_keys declared = read_secrets(in, "/");
  const auto exposed = std::ranges::find_if(
      changes, [&](const key_change& c) { return c.secret && c.after && !declared.covers(c.key); });
  if (exposed != changes.end())
    tell(
        fmt::format("confman: warning: the dump has secrets, such as {}, that no program declares here, so "
                    "listings and the history will show them. To prevent that, start the program before the "
                    "import, or run `confman settings add` with its catalog",
                    word(exposed->key)));
}

// A pipeline that skips its template step leaves such values. The message omits them, as they may be secret.
void refuse_placeholders(declared_settings& declared, const plan& changes) {
  std::vector<std::string> keys;
  for (const key_change& c : changes)
    if (c.after && ((c.after->starts_with("${") && c.after->find('}') == c.after->size() - 1) ||
                    (c.after->starts_with("{{") && c.after->find("}}") == c.after->size() - 2)))
      keys.push_back(c.key);
  if (const std::optional<std::string> setting = declared.find_strict(keys))
    wrong_usage(fmt::format(
        "the file gives {} a placeholder such as ${{NAME}}, which confman does not expand. Nothing was "
        "changed: render the file first, or add --force",
        word(*setting)));
}

// White space may follow a byte-order mark, and has NUL bytes in UTF-16.
bool is_blank_text(std::string_view text) {
  using namespace std::string_view_literals;
  return text.find_first_not_of(" \t\r\n\0\xef\xbb\xbf\xfe\xff"sv) == text.npos;
}

// Returns whether the text has a line outside its comments, such as YAML's ---.
bool has_more_than_comments(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); at = text.find_first_of("\r\n", text.find('#', at)))
    if (!is_blank_text(text.substr(at, text.find('#', at) - at))) return true;
  return false;
}

bool is_store(file_format format) {
  return format == file_format::etcd || format == file_format::consul;
}

// Returns nothing unless `text` is a valid export of etcd or Consul.
std::optional<files::file_document> as_store_export(std::string_view text, files::document_options how) {
  if (text.find("\"key\"") == text.npos && text.find("\"Key\"") == text.npos) return std::nullopt;
  how.reading.format.reset();
  result<files::file_document> read = files::parse_document(text, file_format::json, how);
  if (!read || !is_store(read->layout.format)) return std::nullopt;
  return *std::move(read);
}

// `text` is the content of `path`, which cannot be read again if it is a stream.
files::file_document read_content(const std::string& path, std::string text, bool stream,
                                  const files::document_options& how) {
  const std::optional<file_format> format = how.reading.format;
  if (!format && (stream || !files::detail::format_of_path(path)))
    if (std::optional<files::file_document> store = as_store_export(text, how)) return *std::move(store);
  if (!stream) {
    std::string().swap(text);  // read_document() reads its own copy.
    return value_of(files::read_document(path, how));
  }
  if (format) return value_of(files::parse_document(text, *format, how));
  wrong_usage(fmt::format(
      "{} is not a dump, and has no file extension that shows its format: add --format with one of {}",
      how.reading.name, format_names));
}

imported_file read_import(const invocation& asked) {
  const std::string& path = asked.arguments[0];
  files::document_options how{{asked.directory(1), format_of(asked), asked.text("encoding"), input_name(path),
                               most_file_bytes, most_file_keys},
                              asked.text("dialect"),
                              std::nullopt,
                              asked.text("root")};
  if (const std::optional<std::uint64_t> number = asked.number("document")) {
    if (*number == 0) wrong_usage("--document counts from 1");
    how.document = static_cast<std::size_t>(std::min<std::uint64_t>(*number, most_file_bytes));
  }
  const std::string& name = how.reading.name;
  const detail::file_kind kind = path == "-" ? detail::file_kind::other : detail::kind_of_file(path);
  const bool folder = kind == detail::file_kind::directory;
  const bool stream = !folder && kind != detail::file_kind::regular;
  std::string text = folder ? "" : read_input(path, most_file_bytes);
  if (text.empty() && path.ends_with(".dump"))
    wrong_usage(name + " is empty: the export that wrote it must have failed");
  if (is_dump(text) || asked.text("format") == "dump") return read_dump(asked, text, how.reading);
  const bool blank = !folder && is_blank_text(text);
  if (stream && blank)
    wrong_usage(name + " is empty: the command that should have written it may have failed");
  if (asked.has("prune") && asked.arguments.size() == 1)
    wrong_usage(
        "--prune erases keys that are not in the file: specify the DIRECTORY to prune (/ for the whole map)");
  if (!folder) limit_by_size(how.reading, text.size());
  const bool has_markup = has_more_than_comments(text);
  std::string duplicate;
  how.on_duplicate = [&duplicate](const std::string& note) {
    duplicate = duplicate.empty() ? note : duplicate;
  };
  imported_file read{read_content(path, std::move(text), stream, how), {}, blank};
  read.duplicate = duplicate;
  const std::vector<files::detail::layout_entry> of_empty_document{{"", files::detail::spelling::null}};
  if (has_markup && read.document.layout.format == file_format::yaml &&
      read.document.layout.entries == of_empty_document)
    read.blank = true;
  if (!folder) read.types = layouts_of(read.document.tree, read.document.layout);
  return read;
}

// A dump of / by release 0.2.0 has the layout records as ordinary keys, which would not fit the new
// revisions.
void leave_out_records(files::file_document& document) {
  const auto is_reservation = [&](const files::file_entry& entry) {
    return entry.key == detail::stop_reservation_key && is_hidden(entry.key, document.tree.prefix);
  };
  if (std::erase_if(document.tree.entries, is_reservation) != 0)
    document.notes.push_back(fmt::format("leaving out {}, which only `confman hosts can-stop` writes",
                                         detail::stop_reservation_key));
  const std::size_t count = std::erase_if(document.tree.entries, [&](const files::file_entry& entry) {
    return is_hidden(entry.key, document.tree.prefix);
  });
  if (count != 0)
    document.notes.push_back(
        fmt::format("leaving out {} below {}: to copy types and names, export with --typed",
                    counted(count, "key"), layout_root));
}

// An export of etcd or Consul has absolute keys, but needs only the permissions for their common directory.
void narrow_to_keys(files::file_tree& tree, files::file_layout& layout) {
  if (tree.entries.empty()) return;
  std::string common = tree.entries.front().key;
  const auto include = [&](const std::string& key) {
    common.erase(std::ranges::mismatch(common, key).in1, common.end());
  };
  include(tree.entries.back().key);
  for (const files::detail::layout_entry& entry : layout.entries) include(tree.prefix + entry.path);
  common.resize(common.rfind('/') + 1);
  for (files::detail::layout_entry& entry : layout.entries)
    entry.path.erase(0, common.size() - tree.prefix.size());
  tree.prefix = std::move(common);
}

layout_source source_of(imported_file& file, bool prune) {
  layout_source source{file.document.tree.prefix};
  if (!file.types) return source;
  source.wanted = *std::move(file.types);
  source.replaces = prune;
  source.format = file.document.layout.format;
  if (!prune)
    for (const files::file_entry& entry : file.document.tree.entries) source.keys.push_back(entry.key);
  return source;
}

std::string typed_text(const files::file_tree& tree, const layouts& live, file_format format,
                       const warning_sink& warn) {
  const files::file_layout layout = joined(live, tree.prefix, format);
  const std::optional<files::file_tree> reduced = without_empty_maps(tree, layout);
  result<files::exported_document> made = files::export_document(reduced ? *reduced : tree, layout, format);
  if (!made) refuse_file(made.error());
  tell_some(made->losses, made->losses.size(), "", "", warn);
  return std::move(made->text);
}

std::string untyped_text(const files::file_tree& tree, const layouts& live, file_format format,
                         const warning_sink& warn) {
  constexpr std::size_t losses_shown = 3;
  const files::file_layout layout = joined(live, tree.prefix, format);
  result<std::string> text = files::to_text(tree, format);
  if (!text && files::export_document(tree, layout, format))
    throw command_error(exit_code::no, text.error().what +
                                           ". Nothing was written: add --typed, which can write it. "
                                           "--format dump can represent any key and value");
  if (!text) refuse_file(text.error());
  const std::vector<std::string> losses = files::detail::losses_of_text(tree, layout, format);
  tell_some(losses, losses_shown, "", "", warn);
  if (!losses.empty()) warn("confman: this export loses types or names: add --typed to keep them");
  return *std::move(text);
}

// Each partition is read at a moment of its own. If a second listing finds the same revisions, the keys had
// those values together between the two listings. Only a linearizable listing waits for open transactions.
bool is_snapshot(cluster& in, const invocation& asked, const std::string& directory, const key_list& read) {
  if (!read.position) return true;
  const auto same = [](const item& a, const item& b) {
    return a.key == b.key && a.written.revision == b.written.revision;
  };
  return !asked.has("stale") && std::ranges::equal(read.items, in.list({directory}).items, same);
}

void warn_of_inexact_export(const invocation& asked, const export_source& source) {
  if (!source.read.settled)
    tell("confman: imports ran during this export, so some types and names may be newer than the values");
  if (!source.snapshot)
    tell(fmt::format(
        "confman: warning: this export is not a snapshot of one moment, because {}. It may hold a "
        "part of a transaction; `confman backup` never does",
        asked.has("stale") ? "--stale reads each partition as far as one replica has it"
                           : "keys changed while the partitions were read"));
  if (source.left_out != 0)
    tell(fmt::format("confman: leaving out {}: locks and ephemeral keys are not exported",
                     counted(source.left_out, "key")));
}

void print_export(const invocation& asked, const std::string& path, std::size_t keys, const key_list& read,
                  bool snapshot, const std::string& space) {
  if (asked.has("json")) {
    json_line json;
    add_read_at(json.text("file", path).number("keys", keys), read);
    if (read.position) json.boolean("snapshot", snapshot);
    return print(json.finish());
  }
  print(fmt::format("{}: {}{}{}\n", phrase(path), counted(keys, "key"), space,
                    read.position ? "" : fmt::format(" at revision {}", read.revision)));
}

}  // namespace

files::file_tree keys_of_import(const invocation& asked, bool is_strict) {
  imported_file file = read_import(asked);
  if (is_strict && !file.duplicate.empty()) wrong_usage(file.duplicate + ". Merge the two definitions");
  leave_out_records(file.document);
  tell_some(file.document.notes, file.document.notes.size(), "note: ");
  return std::move(file.document.tree);
}

void run_import(const invocation& asked) {
  constexpr std::size_t notes_shown = 5;
  cluster in(asked);
  invocation explained = asked;
  const std::string name =
      detail::from_path(value_of(detail::to_path(input_name(asked.arguments[0]))).filename());
  explained.flags.emplace("comment", name.empty() ? "import" : "import of " + excerpt(name));
  writer out(in, explained);
  imported_file file = read_import(asked);
  auto& [tree, layout, notes] = file.document;
  leave_out_records(file.document);
  if (asked.has("no-layout")) file.types = layouts();
  if (is_store(layout.format) && asked.arguments.size() == 1) narrow_to_keys(tree, layout);
  std::vector<std::string> nulls = keys_spelled(files::detail::spelling::null, layout, tree.prefix);
  std::erase(nulls, tree.prefix);  // An empty document is no key.
  const bool prune = asked.has("prune");
  declared_settings declared(in);
  if (!file.duplicate.empty() && !asked.has("force") && changes_strict_settings(declared, tree, prune))
    wrong_usage(file.duplicate + ". Nothing was changed: merge the two definitions, or add --force");
  const bool has_no_values = tree.entries.empty();  // An empty map does not count as a value.
  declared_maps maps(in, declared);
  maps.add_empty(file.document, prune);
  out.checks().guard_against_rollouts([&, &wanted = file.document.tree](const std::string& key) {
    return prune ? key.starts_with(wanted.prefix)
                 : std::ranges::binary_search(wanted.entries, key, {}, &files::file_entry::key) ||
                       std::ranges::binary_search(nulls, key);
  });
  std::vector<item> current = read_keys(in, tree.prefix).items;
  mention_config_space(in, asked, tree.prefix);
  // A failed command or template leaves such a file. Without `strict`, comments and {} say "no keys".
  if (prune && has_no_values && !asked.has("allow-empty") &&
      (file.blank || !nulls.empty() || changes_strict_settings(declared, tree, prune)) &&
      !std::ranges::all_of(current, &item::owned))
    wrong_usage(
        fmt::format("{} has no values, so --prune would erase all keys below {}. Nothing was changed: "
                    "if that is intended, add --allow-empty",
                    input_name(asked.arguments[0]), word(tree.prefix)));
  std::ranges::move(maps.filled(current, tree), std::back_inserter(nulls));
  std::ranges::sort(nulls);
  if (!prune) {
    std::ranges::move(notes_on_kept_keys(current, tree, layout, nulls), std::back_inserter(notes));
    std::ranges::move(maps.notes_on_kept_entries(current, tree, nulls), std::back_inserter(notes));
  }
  tell_some(notes, asked.has("dry-run") ? notes.size() : notes_shown, "note: ", ": --dry-run shows all");

  layout_update update(in, source_of(file, prune));
  std::vector<std::string> keys;
  if (asked.has("wait") || prune)
    for (const files::file_entry& entry : tree.entries) keys.push_back(entry.key);
  const undone_changes undone(current, tree.prefix,
                              in.certified_actor().empty() ? actor_of(asked) : in.certified_actor());
  plan changes = plan_import(std::move(current), std::move(tree), prune, nulls);
  if (prune) out.checks().refuse_misplaced_file(changes, keys);
  if (!asked.has("force")) refuse_placeholders(declared, changes);
  undone.mention(in, changes);
  hide_secrets(in, file.secrets, changes);
  const bool unchanged = changes.empty();
  out.propose(std::move(changes), &update, notes);
  if (unchanged) out.checks().report_unchanged(keys);
}

std::optional<file_format> format_of_export(const invocation& asked, const std::string& path) {
  const std::optional<file_format> format = format_of(asked);
  if (format == file_format::directory && path.empty())
    wrong_usage("--format directory needs --output FOLDER");
  if (format && is_store(*format))
    wrong_usage(fmt::format("--format {} is only for import: export with --format json, or as a dump",
                            asked.text("format")));
  const detail::file_kind kind = path.empty() ? detail::file_kind::regular : detail::kind_of_file(path);
  if (kind == detail::file_kind::other)
    wrong_usage(path + " is not a regular file: omit --output, and redirect standard output with > or |");
  if (asked.has("format") || path.empty() || path.ends_with(".dump") || path.ends_with(".jsonl"))
    return format;
  if (kind == detail::file_kind::directory || !value_of(detail::to_path(path)).has_filename())
    return file_format::directory;
  return value_of(files::detail::format_of_path(path));
}

namespace {

void move_keys_to_tree(export_source& source) {
  std::vector<item> items = std::exchange(source.read.keys.items, {});
  for (item& one : items)
    if (!one.owned) source.tree.entries.push_back({std::move(one.key), std::move(one.value)});
  source.left_out = items.size() - source.tree.entries.size();
}

export_source read_saved_export(const invocation& asked) {
  if (asked.has("revision") || asked.has("stale"))
    wrong_usage("a saved state has one revision and needs no member: leave out --revision and --stale");
  const std::string directory = asked.directory(0);
  export_source source{{{}, directory},
                       select_with_layouts(read_saved_state(asked.text("state"), directory), directory)};
  move_keys_to_tree(source);
  return source;
}

}  // namespace

export_source read_export(cluster& in, const invocation& asked, std::optional<file_format> format,
                          const warning_sink& warn) {
  const std::string directory = asked.directory(0);
  export_source source{{{}, directory},
                       read_with_layouts(
                           in, directory, [&] { return read_keys(in, directory); }, warn)};
  source.snapshot = is_snapshot(in, asked, directory, source.read.keys);
  if (!format && !in.on_partitions()) source.secrets = read_strict_secrets(in, directory);
  move_keys_to_tree(source);
  return source;
}

std::string export_text(const export_source& source, std::optional<file_format> format, bool typed,
                        const warning_sink& warn) {
  const files::file_tree& tree = source.tree;
  const layouts& live = source.read.live;
  if (typed && source.read.denied)
    warn("confman: the stored types and names can't be read, so types are inferred from the values: " +
         layout_permission("read", tree.prefix));
  if (format == file_format::directory) {
    if (!live.empty())
      warn(
          "confman: a folder loses the types and names of imported files: to keep them, use --typed with "
          "another format");
    return {};
  }
  // Release 0.2.0 had no gflags format, so no script expects its untyped form.
  if (format && (typed || format == file_format::gflags)) return typed_text(tree, live, *format, warn);
  if (format) return untyped_text(tree, live, *format, warn);
  dump_details details;
  if (typed)
    details.layouts = layouts_to_text(live, tree.prefix);
  else if (!live.empty())
    warn("confman: this dump loses the types and names of imported files: add --typed to keep them");
  for (const files::file_entry& entry : tree.entries)
    if (source.secrets.covers(entry.key)) details.secrets.push_back(entry.key.substr(tree.prefix.size()));
  return to_dump(tree, details);
}

void run_export(const invocation& asked) {
  const std::string path = asked.text("output") == "-" ? "" : asked.text("output");
  const std::optional<file_format> format = format_of_export(asked, path);
  const bool typed = asked.has("typed"), folder = format == file_format::directory;
  std::optional<cluster> in;
  if (!asked.has("state")) in.emplace(asked);
  const export_source source = in ? read_export(*in, asked, format, tell) : read_saved_export(asked);
  const files::file_tree& tree = source.tree;
  const keys_with_layouts& read = source.read;
  warn_of_inexact_export(asked, source);
  // A mistyped name must not give a file that erases everything when it is imported with --prune.
  if (tree.entries.empty() && tree.prefix != "/" && (!typed || read.live.empty()))
    throw command_error(exit_code::no,
                        "there are no keys below " + word(tree.prefix) +
                            (!read.live.empty() ? ": add --typed to export its nulls and empty maps"
                             : in               ? where_missing(*in, tree.prefix)
                                                : ""));
  if (in) mention_config_space(*in, asked, tree.prefix);
  const std::string text = export_text(source, format, typed, tell);
  if (path.empty()) return print(text);
  if (const failure why = folder ? files::write_file(path, tree, {format}) : files::replace_file(path, text))
    refuse_file(why);
  print_export(asked, path, tree.entries.size(), read.keys, source.snapshot, in ? in_which_space(*in) : "");
}

}  // namespace confman::cli
