// import, export and backup.
#include <fmt/format.h>

#include <filesystem>
#include <thread>

#include "amounts.hpp"
#include "backup_file.hpp"
#include "child.hpp"
#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/files/read_file.hpp"
#include "confman/files/write_file.hpp"
#include "confman/storage/file_system.hpp"
#include "dump.hpp"
#include "exit_code.hpp"
#include "json.hpp"
#include "system.hpp"
#include "terminal.hpp"
#include "text.hpp"
#include "writer.hpp"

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

std::filesystem::path path_of(const std::string& text) {
  return value_of(detail::to_path(text));
}

// Nothing: --format isn't there, or says dump.
std::optional<file_format> format_of(const invocation& asked) {
  constexpr std::pair<std::string_view, file_format> formats[] = {
      {"json", file_format::json}, {"yaml", file_format::yaml},
      {"yml", file_format::yaml},  {"toml", file_format::toml},
      {"env", file_format::env},   {"properties", file_format::properties},
      {"ini", file_format::ini},   {"directory", file_format::directory}};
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

files::file_tree read_tree(const invocation& asked) {
  const std::string& path = asked.arguments[0];
  files::read_options how{asked.directory(1), format_of(asked), asked.text("encoding"),
                          input_name(path),   most_file_bytes,  most_file_keys};
  const detail::file_kind kind = path == "-" ? detail::file_kind::other : detail::kind_of_file(path);
  const bool folder = kind == detail::file_kind::directory;
  const bool stream = !folder && kind != detail::file_kind::regular;
  std::string text = folder ? "" : read_input(path, most_file_bytes);
  if (text.empty() && path.ends_with(".dump"))
    wrong_usage(how.name + " is empty: the export that wrote it must have failed");
  if (is_dump(text) || asked.text("format") == "dump") {
    files::file_tree tree = value_of(from_dump(text, how.name));
    return asked.arguments.size() == 2 ? moved_to(std::move(tree), how.prefix) : tree;
  }
  if (stream && !how.format)
    wrong_usage(how.name +
                (text.empty()
                     ? " is empty"
                     : " is not a dump, and has no file extension that shows its format: add --format"));
  if (asked.has("prune") && asked.arguments.size() == 1)
    wrong_usage(
        "--prune erases keys that are not in the file: specify the DIRECTORY to prune (/ for the whole map)");
  if (!folder) limit_by_size(how, text.size());
  if (!stream) std::string().swap(text);  // read_file() reads its own copy.
  result<files::file_tree> tree =
      stream ? files::from_text(text, *how.format, how) : files::read_file(path, how);
  if (!tree) refuse_file(tree.error());
  return *std::move(tree);
}

key_list read_keys(cluster& in, const std::string& directory) {
  progress_bar bar("reading", progress_bar::unit::keys);
  return in.list(
      {.prefix = directory, .values = true, .progress = [&](std::uint64_t keys) { bar.show(keys, 0); }});
}

struct backup_source {
  std::string address;
  std::uint64_t revision = 0;  // that the backup must reach
};

// A majority confirms this revision. The leader's own word is less: it may be deposed, or so new that it has
// yet to apply the last writes. Its word has to do for a role that may not read "/".
std::uint64_t confirmed_revision(cluster& in) {
  try {
    return in.revision("/");
  } catch (const failure_exception& error) {
    if (error.code() == errc::not_allowed) return 0;
    throw command_error(exit_code::not_done, fmt::format("no backup was taken, because it could miss recent "
                                                         "writes: {}; add --stale to take a backup anyway",
                                                         error.what()));
  }
}

// Any member gives a backup of what it has, also one that has been cut off for weeks.
backup_source up_to_date_member(const invocation& asked) {
  using namespace std::chrono_literals;
  cluster in(asked);
  const auto deadline = std::chrono::steady_clock::now() + asked.time("timeout").value_or(10s);
  std::optional<std::uint64_t> confirmed;
  for (;; std::this_thread::sleep_for(100ms)) {
    const survey all = in.ask_members();
    const node_status& best = all.best().node;
    if (best.leader && !confirmed) confirmed = confirmed_revision(in);
    const std::uint64_t needed = std::max(best.applied.value(), confirmed.value_or(0));
    // In the order of the reports, so that the members which the user has named come first.
    for (const member_report& r : all.reports)
      if (best.leader && all.answer_of(r.node.id) == &r && r.node.applied.value() >= needed)
        return {r.address, needed};
    if (std::chrono::steady_clock::now() >= deadline)
      throw command_error(failure(
          errc::no_leader,
          "no backup was taken, because it could miss recent writes: no reachable member reports a leader"));
  }
}

}  // namespace

void run_import(const invocation& asked) {
  cluster in(asked);
  invocation explained = asked;
  const std::string file = detail::from_path(path_of(input_name(asked.arguments[0])).filename());
  explained.flags.emplace("comment", file.empty() ? "import" : "import of " + excerpt(file));
  writer out(in, explained);
  files::file_tree wanted = read_tree(asked);
  std::vector<item> current = read_keys(in, wanted.prefix).items;
  out.propose(plan_import(std::move(current), std::move(wanted), asked.has("prune")));
}

void run_export(const invocation& asked) {
  const std::string path = asked.text("output") == "-" ? "" : asked.text("output");
  const std::optional<file_format> format = format_of(asked);
  const bool dump =
      asked.has("format") ? !format : path.empty() || path.ends_with(".dump") || path.ends_with(".jsonl");
  if (format == file_format::directory && path.empty())
    wrong_usage("--format directory needs --output FOLDER");
  if (!path.empty() && detail::kind_of_file(path) == detail::file_kind::other)
    wrong_usage(path + " is not a regular file: omit --output, and redirect standard output with > or |");
  files::file_tree tree{{}, asked.directory(0)};
  cluster in(asked);
  key_list all = read_keys(in, tree.prefix);
  for (item& one : all.items)
    if (!one.owned) tree.entries.push_back({std::move(one.key), std::move(one.value)});
  if (tree.entries.size() != all.items.size())
    tell(fmt::format("confman: leaving out {}: locks and ephemeral keys are not exported",
                     counted(all.items.size() - tree.entries.size(), "key")));
  // A mistyped name must not give a file that erases everything when it is imported with --prune.
  if (tree.entries.empty() && tree.prefix != "/")
    throw command_error(exit_code::no, "there are no keys below " + word(tree.prefix));
  if (path.empty()) {
    const result<std::string> text = dump ? to_dump(tree) : files::to_text(tree, *format);
    if (!text) refuse_file(text.error());
    return print(*text);
  }
  if (const failure why =
          dump ? files::replace_file(path, to_dump(tree)) : files::write_file(path, tree, {format}))
    refuse_file(why);
  print(asked.has("json") ? json_line()
                                .text("file", path)
                                .number("keys", tree.entries.size())
                                .number("revision", all.revision)
                                .finish()
                          : fmt::format("{}: {} at revision {}\n", phrase(path),
                                        counted(tree.entries.size(), "key"), all.revision));
}

void run_backup(const invocation& asked) {
  const std::string& path = asked.arguments[0];
  if (path == "-")
    wrong_usage("a backup can't go to standard output, because it is verified after writing: specify a file");
  if (const std::string why = detail::why_not_writable(detail::from_path(path_of(path).parent_path() / "."));
      !why.empty())
    wrong_usage(fmt::format("can't write {}: {}", path, why));
  invocation from = asked;
  backup_source source;
  if (!asked.has("stale")) {
    source = up_to_date_member(asked);
    from.flags["address"] = source.address;
  }
  hold_signals();
  {  // The bar must end before the summary is printed.
    progress_bar bar("backup", progress_bar::unit::bytes);
    cluster(from).backup(
        path, [&](std::uint64_t done, std::uint64_t total) { bar.show(done, total); }, throw_if_interrupted);
  }
  const backup_contents made = value_of(read_backup(path, nullptr));
  const std::uint64_t revision = made.meta.at.index.value();
  if (revision < source.revision) {  // the client has gone on to another member
    (void)native_file_system().remove(path);
    throw command_error(exit_code::not_done,
                        fmt::format("the backup was discarded, because the member that sent it is behind (at "
                                    "revision {} instead of {}): try again",
                                    revision, source.revision));
  }
  print(asked.has("json")
            ? json_line().text("file", path).number("bytes", made.bytes).number("revision", revision).finish()
            : fmt::format("{}: {} at revision {}\n", phrase(path), size_in_words(made.bytes), revision));
}

}  // namespace confman::cli
