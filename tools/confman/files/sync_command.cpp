// sync: keeps a file equal to an export of a directory, and runs a command after each change.
//
// A watch only says that something has changed. The content always comes from a linearizable read, so a
// member that lags cannot take the file back in time, and a lost watch needs no recovery but a new one.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <set>
#include <thread>

#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "exit_code.hpp"
#include "files/exports.hpp"
#include "files/sync_schedule.hpp"
#include "files/synced_file.hpp"
#include "hosts/space_hints.hpp"
#include "keys/txn_text.hpp"
#include "system/child.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

struct sync_request {
  std::string directory, path;
  std::optional<files::file_format> format{};
  std::vector<std::string> check{}, reload{};
  std::chrono::milliseconds settle{}, command_timeout{};
};

sync_request sync_request_of(const invocation& asked) {
  const std::vector<std::string>& words = asked.arguments;
  if (asked.dashes ? asked.dashes != 2u || words.size() == 2 : words.size() != 2)
    wrong_usage(
        "put the command after --, as in: confman sync /billing/ billing.json -- systemctl reload billing");
  sync_request wanted{asked.directory(0), words[1]};
  const detail::file_kind kind = detail::kind_of_file(wanted.path);
  if (wanted.path == "-" || !value_of(detail::to_path(wanted.path)).has_filename() ||
      kind == detail::file_kind::directory || kind == detail::file_kind::other)
    wrong_usage(
        fmt::format("{} is not a regular file, so it can't be replaced atomically: name a file, as in: "
                    "confman sync /billing/ billing.json",
                    word(wanted.path)));
  if (asked.text("format") == "directory")
    wrong_usage("a folder can't be replaced atomically: choose a --format that is one file, such as json");
  wanted.format = format_of_export(asked, wanted.path);
  wanted.reload.assign(words.begin() + 2, words.end());
  if (!wanted.reload.empty() && wanted.reload.front().empty())
    wrong_usage("the command after -- is empty: name a program, or leave out the -- and what follows it");
  if (asked.has("check")) wanted.check = command_words_of(asked.text("check"), "--check");
  if (std::ranges::count(wanted.check, wanted.path) != 0)
    tell(fmt::format(
        "confman: warning: --check names {}, which still has the old content during the check. Leave it out: "
        "confman adds the path of the new content as the last argument",
        word(wanted.path)));
  wanted.settle = asked.time("settle").value_or(200ms);
  wanted.command_timeout = asked.time("command-timeout").value_or(1min);
  if (wanted.command_timeout == 0ms) wrong_usage("--command-timeout must be more than 0, such as 30s or 1h");
  return wanted;
}

// The client's thread sets these.
struct watch_flags {
  std::atomic<bool> changed{false};
  std::atomic<bool> lost{true};  // The next read must start a watch first.
};

// This class reads the file's content from the cluster, and notices when it may have changed.
class sync_source {
 public:
  struct content {
    std::string text;
    std::size_t keys = 0;
    key_list read_at;
  };

  sync_source(const invocation& asked, const sync_request& wanted)
      : asked_(asked),
        wanted_(wanted),
        in_(asked, [flags = flags_] { flags->changed = flags->lost = true; }) {}

  [[nodiscard]] bool take_change() { return flags_->changed.exchange(false); }
  [[nodiscard]] bool has_answered() const { return has_answered_; }

  // The calls block while the cluster is away, so they run on another thread, and a signal ends them.
  [[nodiscard]] content read() {
    std::future<content> done = std::async(std::launch::async, [this] { return read_blocking(); });
    try {
      while (done.wait_for(20ms) != std::future_status::ready) throw_if_interrupted();
    } catch (const interrupted&) {
      in_.close();
      throw;
    }
    try {
      return done.get();
    } catch (const failure_exception& error) {
      throw command_error(failure(error.code(), error.what()));
    }
  }

 private:
  void start_watch(const std::vector<std::string>& prefixes) {
    const auto on_changes = [flags = flags_](const auto&, timeline_id) { flags->changed = true; };
    const auto on_partition = [flags = flags_](const partition_changes& batch) {
      if (!batch.changes.empty() || batch.anew) flags->changed = true;
    };
    const auto on_end = [flags = flags_](const failure&) { flags->changed = flags->lost = true; };
    if (in_.on_partitions())
      in_.watch(partitioned_watch_options{.prefixes = prefixes}, {on_changes, on_partition, on_end});
    else
      in_.watch(watch_options{.prefixes = prefixes}, {on_changes, on_partition, on_end});
  }

  void keep_watching() {
    if (!flags_->lost.exchange(false)) return;
    const std::string& directory = wanted_.directory;
    // An import may change only the types. Members of 0.2.0 need a separate permission for those.
    const auto with_layouts = [&] { return start_watch({directory, records_directory(directory)}), true; };
    try {
      if (directory.size() > max_layout_directory_bytes || !unless(errc::not_allowed, with_layouts))
        start_watch({directory});
    } catch (const std::exception&) {
      flags_->lost = true;
      throw;
    }
  }

  export_source read_one_moment(const warning_sink& warn) {
    constexpr int most_attempts = 3;
    for (int attempt = 0; attempt < most_attempts; ++attempt)
      if (export_source source = read_export(in_, asked_, wanted_.format, warn);
          source.snapshot && source.read.settled)
        return source;
    throw command_error(exit_code::not_done,
                        fmt::format("the keys below {} keep changing while they are read, so the file could "
                                    "show a part of a transaction",
                                    word(wanted_.directory)));
  }

  content read_blocking() {
    if (!asked_.has("once")) keep_watching();  // The watch begins first, so no change falls between the two.
    std::set<std::string> warnings;
    const warning_sink warn = [&](std::string_view line) {
      warnings.emplace(line);
      if (warned_.emplace(line).second) tell(line);
    };
    export_source source = read_one_moment(warn);
    const bool is_first = !std::exchange(has_answered_, true);
    if (source.tree.entries.empty() && !asked_.has("allow-empty"))
      throw command_error(exit_code::no,
                          fmt::format("there are no keys below {}{}. If that is intended, add --allow-empty",
                                      word(wanted_.directory), where_missing(in_, wanted_.directory)));
    if (is_first) mention_config_space(in_, asked_, wanted_.directory);
    std::string text = export_text(source, wanted_.format, asked_.has("typed"), warn);
    warned_ = std::move(warnings);
    return {std::move(text), source.tree.entries.size(), std::move(source.read.keys)};
  }

  const invocation& asked_;
  const sync_request& wanted_;
  const std::shared_ptr<watch_flags> flags_ = std::make_shared<watch_flags>();
  cluster in_;
  std::set<std::string> warned_;  // A warning is not repeated while it applies.
  bool has_answered_ = false;
};

class file_sync {
 public:
  file_sync(const invocation& asked, const sync_request& wanted)
      : wanted_(wanted), json_(asked.has("json")), file_(wanted.path), source_(asked, wanted) {}

  void run_once() {
    if (const bool written = refresh(); !written && !file_.reload_is_owed()) return;
    if (const std::string why = reload(); !why.empty())
      throw command_error(
          exit_code::unknown,
          fmt::format("{} is up to date, but {}. The next sync runs it again", wanted_.path, why));
  }

  [[noreturn]] void run_until_interrupted() {
    using step = sync_schedule::step;
    const auto now = [] { return std::chrono::steady_clock::now(); };
    for (sync_schedule schedule(wanted_.settle, file_.reload_is_owed());;) {
      throw_if_interrupted();
      if (source_.take_change()) schedule.changed(now());
      const step next = schedule.next(now());
      if (next == step::refresh) {
        const sync_schedule::refresh_end end = refresh_or_report();
        schedule.refreshed(now(), end);
      } else if (next == step::inspect) {
        schedule.inspected(now(), file_.was_edited());
      } else if (next == step::wait) {
        std::this_thread::sleep_for(50ms);
      } else if (const std::string why = reload(); why.empty()) {
        schedule.reloaded();
      } else {
        tell(fmt::format("confman: {}; retrying in {}", why, time_in_words(schedule.reload_failed(now()))));
      }
    }
  }

 private:
  // Returns whether it has replaced the file.
  bool refresh() {
    const sync_source::content wanted = source_.read();
    file_.keep_locked();
    const std::size_t hash = std::hash<std::string>()(wanted.text);
    const bool differs = !file_.holds(wanted.text);
    if (differs) {
      if (!wanted_.check.empty()) file_.with_candidate(wanted.text, [&](const auto& path) { check(path); });
      const bool is_new = detail::kind_of_file(wanted_.path) == detail::file_kind::missing;
      file_.replace(wanted.text, !wanted_.reload.empty());
      if (hash == last_hash_)
        tell(fmt::format("confman: restored {}, which another program had changed or removed", wanted_.path));
      if (is_new)
        tell(fmt::format(
            "confman: created {}, which only this user can read. If the program runs as another user, change "
            "the file's owner or mode; sync keeps both",
            wanted_.path));
    }
    if (differs || !last_hash_) print_file(wanted, differs);
    last_hash_ = hash;
    return differs;
  }

  // A problem is told once, however often it recurs.
  sync_schedule::refresh_end refresh_or_report() {
    using end = sync_schedule::refresh_end;
    try {
      const bool written = refresh();
      if (!std::exchange(problem_, {}).empty())
        tell(fmt::format("confman: resumed; {} is up to date", wanted_.path));
      return written ? end::written : end::unchanged;
    } catch (const command_error& error) {
      const exit_code code = error.code();
      // Wrong flags or certificates should fail the start, instead of leaving a process that never works.
      if (!source_.has_answered() && (code == exit_code::usage || code == exit_code::not_allowed)) throw;
      const bool of_cluster = error.cause().category() == confman_category();
      const bool away = of_cluster && code == exit_code::not_done;
      // The cluster's errors name the member that was tried last, so their words differ during one problem.
      const std::string problem = away ? "unavailable" : of_cluster ? error.cause().message() : error.what();
      if (std::exchange(problem_, problem) != problem)
        tell(fmt::format("confman: not updating {}{}: {}", wanted_.path,
                         away ? " while the cluster is unavailable" : "", error.what()));
      return away ? end::unavailable : end::failed;
    }
  }

  // These two return why the command has failed, or nothing.
  [[nodiscard]] std::string run_step(std::string_view role, const std::vector<std::string>& command) const {
    std::string why;
    try {
      const child_end end = run_with_timeout(command, wanted_.command_timeout);
      if (end.status != 0) why = fmt::format("failed with status {}", end.status);
      if (end.ended_by_us)
        why = fmt::format("was terminated after {} (--command-timeout)",
                          time_in_words(wanted_.command_timeout));
    } catch (const command_error& error) {
      why = fmt::format("failed: {}", error.what());
    }
    return why.empty() ? why : fmt::format("the {} command {} {}", role, word(command[0]), why);
  }
  [[nodiscard]] std::string reload() const {
    if (wanted_.reload.empty()) return {};
    if (std::string why = run_step("reload", wanted_.reload); !why.empty()) return why;
    file_.reloaded();
    print_event(json_line().text("kind", "reloaded").text("file", wanted_.path), "reloaded");
    return {};
  }

  void check(const std::string& candidate) const {
    std::vector<std::string> command = wanted_.check;
    command.push_back(candidate);
    if (const std::string why = run_step("check", command); !why.empty())
      throw command_error(exit_code::no, why + ", so the new content was not installed");
  }

  void print_file(const sync_source::content& shown, bool written) const {
    json_line json;
    json.text("kind", written ? "written" : "unchanged")
        .text("file", wanted_.path)
        .number("keys", shown.keys);
    add_read_at(json, shown.read_at);
    print_event(
        json,
        fmt::format("{}{}, {}", counted(shown.keys, "key"),
                    shown.read_at.position ? "" : fmt::format(" at revision {}", shown.read_at.revision),
                    written ? "written" : "unchanged"));
  }
  // Unlike print(), it ignores errors: a log on a full disk must not stop the updates.
  void print_event(json_line& json, std::string_view text) const {
    write_all(standard::output, json_ ? json.finish() : fmt::format("{}: {}\n", phrase(wanted_.path), text));
  }

  const sync_request& wanted_;
  const bool json_;
  synced_file file_;
  sync_source source_;
  std::optional<std::size_t> last_hash_;  // The file had this content after the last successful refresh.
  std::string problem_;
};

}  // namespace

void run_sync(const invocation& asked) {
  treat_output_as_log();
  const sync_request wanted = sync_request_of(asked);
  hold_signals();
  file_sync work(asked, wanted);
  if (asked.has("once")) return work.run_once();
  ignore_reload_signals();
  try {
    work.run_until_interrupted();
  } catch (const interrupted&) {
    return;  // A signal is the normal way to stop.
  }
}

}  // namespace confman::cli
