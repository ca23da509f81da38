// backup.
#include <fmt/format.h>

#include <filesystem>
#include <thread>

#include "cluster/backup_file.hpp"
#include "cluster/cluster.hpp"
#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/storage/file_system.hpp"
#include "exit_code.hpp"
#include "system/child.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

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
    // Every host gives a backup with all acknowledged writes, or none.
    if (all.is_partitioned()) {
      if (all.best().node.leader && best_observer(all).host->health.partition_counts.no_majority == 0)
        return {};
      if (std::chrono::steady_clock::now() < deadline) continue;
      throw command_error(
          exit_code::not_done,
          "no backup was taken, because the directory group and every partition need a majority: "
          "run `confman status` to find the cause");
    }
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

void run_backup(const invocation& asked) {
  const std::string& path = asked.arguments[0];
  const bool names_stream = path == "-" || path.starts_with("/dev/std") || path.starts_with("/dev/fd/") ||
                            path.starts_with("/proc/self/fd/");
  if (names_stream || detail::kind_of_file(path) == detail::file_kind::other)
    wrong_usage(
        "a backup can't go to standard output or a pipe, because it is verified after writing: "
        "specify a file");
  const std::filesystem::path folder = value_of(detail::to_path(path)).parent_path() / ".";
  if (const std::string why = detail::why_not_writable(detail::from_path(folder)); !why.empty())
    wrong_usage(fmt::format("can't write {}: {}", path, why));
  invocation from = asked;
  backup_source source;
  if (!asked.has("stale")) {
    source = up_to_date_member(asked);
    if (!source.address.empty()) from.flags["address"] = source.address;
  }
  hold_signals();
  {  // The bar must end before the summary is printed.
    progress_bar bar("backup", progress_bar::unit::bytes);
    cluster(from).backup(
        path, [&](std::uint64_t done, std::uint64_t total) { bar.show(done, total); }, throw_if_interrupted);
  }
  const backup_contents made = value_of(read_backup(path, nullptr));
  if (made.partitions != 0) {
    json_line json;
    json.text("file", path).number("bytes", made.bytes).number("partitions", made.partitions);
    return print(asked.has("json")
                     ? json.time("time", made.time).finish()
                     : fmt::format("{}: {}, with {} and the config space\n", phrase(path),
                                   size_in_words(made.bytes), counted(made.partitions, "partition")));
  }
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
