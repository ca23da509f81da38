// restore and recover. docs/internals/decisions.md explains why a rebuilt cluster keeps its name (ADR 67).
#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <thread>

#include "cluster/backup_file.hpp"
#include "cluster/cluster.hpp"
#include "cluster/connection.hpp"
#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/startup/rebuilt_directory.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/restore.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using detail::startup::rebuilt_directory;
using detail::startup::stored_member;

// The library's calls report no progress, so this shows how much they have written while it exists.
class written_bytes_bar {
 public:
  written_bytes_bar(std::string label, std::string directory)
      : thread_([this, name = std::move(label), path = std::move(directory)] { run(name, path); }) {}
  written_bytes_bar(const written_bytes_bar&) = delete;
  written_bytes_bar& operator=(const written_bytes_bar&) = delete;
  ~written_bytes_bar() {
    {
      const std::lock_guard lock(mutex_);
      ends_ = true;
    }
    ended_.notify_one();
    thread_.join();
  }

 private:
  static std::uint64_t bytes_in(const std::string& directory) {
    namespace fs = std::filesystem;
    const result<fs::path> root = detail::to_path(directory);
    std::uint64_t bytes = 0;
    std::error_code gone, unknown;
    for (fs::recursive_directory_iterator at(root ? *root : fs::path(), gone), end; !gone && at != end;
         at.increment(gone))
      if (const std::uintmax_t size = at->file_size(unknown); !unknown) bytes += size;
    return bytes;
  }

  void run(const std::string& label, const std::string& directory) {
    progress_bar bar(label, progress_bar::unit::bytes);
    std::unique_lock lock(mutex_);
    while (!ended_.wait_for(lock, std::chrono::milliseconds(200), [this] { return ends_; }))
      bar.show(bytes_in(directory), 0);
  }

  std::mutex mutex_;
  std::condition_variable ended_;
  bool ends_ = false;
  std::thread thread_;
};

struct dry_run_ends {};

// A rebuild creates this machine's directory of the new cluster.
class rebuild {
 public:
  explicit rebuild(const invocation& asked)
      : asked_(asked), revisions_above_(asked.number("revisions-above").value_or(0)) {
    const detail::startup::given_options given = server_options(asked);
    listed_ = detail::startup::read_addresses(given, "members");
    directory_ = given.text("directory");
    if (listed_.empty() || directory_.empty())
      wrong_usage(
          fmt::format("{} needs the server's variables: set CONFMAN_MEMBERS and CONFMAN_DIRECTORY, or "
                      "add --members and --directory, or --config",
                      asked.command->name));
    before_ = detail::startup::inspect_stored_member(directory_);
    const detail::startup::host_identity host = detail::startup::identify_this_host();
    given.read("id", self_);
    if (given.find("id") && !listed_.contains(self_))
      wrong_usage(
          fmt::format("{} is {}, but {} has no such entry: use the position or id of this machine's entry",
                      given.find("id")->source, self_, given.spelled("members")));
    if (self_ == 0) self_ = detail::startup::own_entry(listed_, given, host);
    for (const auto& [id, address] : listed_)
      if (self_ == 0 && address == before_.address) self_ = id;
    if (!listed_.contains(self_))
      wrong_usage(
          detail::startup::not_listed(given, host) +
          ". Run this on a listed machine. If its entry is an alias, add --id with the entry's position");
    if (asked.has("copy") && before_.has_data && before_.address != listed_.at(self_))
      wrong_usage(
          fmt::format("{} holds another member's data: give the copy its own directory", phrase(directory_)));
    is_new_ = !detail::name_is_taken(directory_);
    name_ = asked.has("cluster") ? asked.text("cluster") : given.text("cluster");
  }

  void restore(const std::string& path) {
    tell(fmt::format("confman: checking {}", phrase(path)));
    const backup_contents backup = checked_backup(path);
    const bool is_partitioned = backup.partitions != 0 || asked_.has("partitions");
    settle_name(before_.cluster.empty() ? backup.probable_cluster : before_.cluster, is_partitioned);
    require_stopped_cluster();
    if (const std::string& first = first_address(); !is_renamed() && first != listed_.at(self_))
      return leave_to(first);
    agree(fmt::format("The cluster will continue from {}, with {}{}. All writes after that backup are LOST.",
                      phrase(path), counted(backup.keys, "key"),
                      backup.partitions != 0 ? " as of " + utc_time(backup.time)
                                             : fmt::format(" at revision {}", backup.meta.at.index.value())));
    const options o = new_member(/*founds_alone=*/!is_renamed());
    if (place_ && !asked_.has("copy")) listen_for_readers();
    partitioning shape;
    if (backup.partitions != 0) shape = {backup.partitions, backup.replicas};
    {
      const written_bytes_bar bar("restoring", o.directory);
      require_success(is_partitioned ? confman::restore(path, o, with_flags(shape), successor())
                                     : confman::restore(path, o, successor()));
    }
    finish(o, backup.keys);
  }

  void recover(std::vector<std::string> survivors) {
    if (survivors.empty()) survivors.push_back(directory_);
    const stored_member survivor = detail::startup::inspect_stored_member(survivors.front());
    if (!survivor.has_data)
      wrong_usage(
          fmt::format("{} holds no member's data: run this on a surviving member, or name its directory",
                      phrase(survivors.front())));
    if (!survivor.is_host && (survivors.size() > 1 || asked_.has("partitions")))
      wrong_usage(
          "this cluster is not partitioned, so it is recovered from one directory, without --partitions. "
          "Compare the survivors with --dry-run");
    if (asked_.has("replicas") && !asked_.has("partitions"))
      wrong_usage("--replicas needs --partitions here");
    settle_name(survivor.cluster, survivor.is_host);
    require_stopped_cluster();
    options o = new_member(/*founds_alone=*/true);
    if (place_ && !asked_.has("copy") && !asked_.has("dry-run")) listen_for_readers();
    tell(fmt::format("confman: reading a copy of {}", phrase(survivors.front())));
    std::optional<written_bytes_bar> bar(std::in_place, "copying", o.directory + ".recovery");
    // The library describes the loss just before it writes anything.
    o.on_log = [&](const event& loss) {
      bar.reset();
      agree(printable(loss.what) + '.');
      bar.emplace("recovering", o.directory);
    };
    constexpr auto confirmed = lost_writes::i_know_that_acknowledged_writes_may_be_lost;
    const auto shape = asked_.has("partitions") ? std::optional(with_flags({})) : std::nullopt;
    const std::uint64_t keys =
        survivor.is_host ? value_of(detail::recover_hosts(survivors, o, shape, confirmed, successor())).keys
                         : value_of(recover_lost_majority(survivors.front(), o, confirmed, successor())).keys;
    bar.reset();
    finish(o, keys);
  }

 private:
  static backup_contents checked_backup(const std::string& path) {
    progress_bar bar("checking", progress_bar::unit::bytes);
    return value_of(
        read_backup(path, [&](std::uint64_t done, std::uint64_t total) { bar.show(done, total); }));
  }

  [[nodiscard]] bool is_renamed() const { return asked_.has("new-cluster"); }

  [[nodiscard]] const std::string& first_address() const {
    return std::ranges::min_element(listed_, {}, [](const auto& entry) { return entry.second; })->second;
  }

  void settle_name(const std::string& found, bool is_partitioned) {
    if (is_partitioned && !is_renamed())
      wrong_usage(
          "a partitioned cluster needs a new name: add --new-cluster NAME, and start its hosts with that");
    // The server's variable may already have the new name.
    if (name_.empty() || name_ == asked_.text("new-cluster")) name_ = found;
    if (name_.empty() && !(is_renamed() && asked_.has("copy")))
      wrong_usage(
          "the source does not say how its cluster was named: add --cluster NAME. By default, that is the "
          "name of the servers' program");
  }

  // The old members would continue the old cluster beside the new one.
  void require_stopped_cluster() const {
    invocation quick = asked_;
    quick.waits_for_cluster = false;
    quick.chosen_members.clear();
    quick.flags.erase("cluster");
    quick.flags["timeout"] = "2s";
    for (const auto& [id, address] : listed_) {
      quick.flags["address"] = address;
      const member_report there = cluster(quick).ask_one(address);
      const bool refuses = exit_code_of(there.silent.code) == exit_code::not_allowed;
      if (refuses || (there.node.last && !(is_renamed() && there.cluster == asked_.text("new-cluster"))))
        throw command_error(
            exit_code::not_done,
            fmt::format("a member is running at {}, so nothing was changed: stop the servers of "
                        "all listed machines first",
                        word(address)));
    }
  }

  void agree(const std::string& loss) const {
    std::string plan = loss;
    plan += fmt::format("\nThis machine becomes node {} of {} in {}.", self_,
                        word(is_renamed() ? asked_.text("new-cluster") : name_), phrase(directory_));
    if (before_.has_data && !is_renamed()) plan += " Its present files move to a subdirectory.";
    if (!is_renamed() && listed_.size() > 1 && !asked_.has("copy"))
      plan += asked_.is("recover")
                  ? "\nRecover on ONE machine only, and move the data directories of the others away."
                  : "\nRun this command on each other listed machine that still has data, or the old cluster "
                    "continues there.";
    plan += asked_.has("copy")
                ? "\nThe old cluster's readers will not follow this copy."
                : "\nThe readers will follow it. If a process may still hold a lock, wait 1.23 "
                  "times its time to live before you start the servers.";
    tell(plan);
    if (asked_.has("dry-run")) throw dry_run_ends();
    confirm(asked_, "Continue?");
  }

  // Two machines that restored alone would form two clusters.
  void leave_to(const std::string& first) {
    const std::string rule =
        fmt::format("the backup is restored only at {}, and the others join that member", word(first));
    if (!before_.has_data)
      wrong_usage(rule + ": run this command there. This machine's directory is already empty");
    tell(fmt::format("The files in {} will move to a subdirectory, because {}.", phrase(directory_), rule));
    if (asked_.has("dry-run")) return;
    confirm(asked_, "Continue?");
    const std::string kept = rebuilt_directory(directory_).set_aside();
    print(asked_.has("json") ? json_line().text("directory", directory_).text("previous", kept).finish()
                             : fmt::format("The old files are in {}. Restore the backup at {} too.\n",
                                           phrase(kept), word(first)));
  }

  [[nodiscard]] options new_member(bool founds_alone) {
    options o;
    o.self = self_;
    o.members = founds_alone ? decltype(listed_){{self_, listed_.at(self_)}} : listed_;
    o.cluster = is_renamed() ? asked_.text("new-cluster") : detail::startup::unused_cluster_name();
    o.directory = is_renamed() ? directory_ : place_.emplace(directory_).draft();
    return o;
  }

  void listen_for_readers() {
    tell("confman: listening for running readers");
    const result<std::uint64_t> heard = attempt([this] {
      const detail::startup::given_options given = server_options(asked_);
      options o{.self = self_, .members = listed_};
      detail::startup::read_member(given, detail::startup::identify_this_host(), o);
      o.cluster = name_;
      if (!o.tls) o.tls = options_of(asked_).tls;
      return value_of(place_->listen_for_readers(std::move(o)));
    });
    if (heard) revisions_above_ = std::max(revisions_above_, *heard);
    if (!heard)
      tell(fmt::format("confman: warning: {}. Readers of an earlier restore may need a restart",
                       heard.error().what));
  }

  [[nodiscard]] restore_options successor() const {
    return {.replaces = asked_.has("copy") ? "" : name_, .revisions_above = revisions_above_};
  }

  [[nodiscard]] partitioning with_flags(partitioning shape) const {
    const auto read = [this](const char* flag, auto& number) {
      number =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(asked_.number(flag).value_or(number), 1U << 30));
    };
    read("partitions", shape.partitions);
    read("replicas", shape.replicas);
    return shape;
  }

  void finish(const options& o, std::uint64_t keys) {
    const std::string kept = place_ ? place_->install(o, name_) : "";
    const std::string& name = is_renamed() ? o.cluster : name_;
    if (asked_.has("json"))
      return print(json_line()
                       .text("cluster", name)
                       .text("directory", directory_)
                       .number("keys", keys)
                       .text("previous", kept)
                       .finish());
    print(fmt::format("{}: cluster {} with {}\n", phrase(directory_), word(name), counted(keys, "key")));
    if (!kept.empty()) print(fmt::format("The old files are in {}\n", phrase(kept)));
    if (is_new_)
      tell("The directory is new. If the server runs as another user, `chown -R` it to that user.");
    const char* const others = o.members.size() > 1 ? "Run this command on the other listed machines too. "
                               : listed_.size() > 1
                                   ? "The other listed machines join if they have no data. Writes need a "
                                     "majority of the list, so shorten it if too few will start. "
                                   : "";
    tell(fmt::format("{}Start the servers {}.", others, is_renamed() ? "with the new name" : "as usual"));
  }

  const invocation& asked_;
  std::map<std::uint64_t, std::string> listed_;
  std::uint64_t self_ = 0, revisions_above_;
  std::string directory_, name_;  // The name is that of the old cluster.
  stored_member before_;
  bool is_new_ = false;  // The directory did not exist.
  std::optional<rebuilt_directory> place_;
};

}  // namespace

void run_restore(const invocation& asked) try {
  rebuild(asked).restore(asked.arguments[0]);
} catch (const dry_run_ends&) {
  tell("confman: this was a dry run, so nothing was changed");
}

void run_recover(const invocation& asked) try {
  rebuild(asked).recover(asked.arguments);
} catch (const dry_run_ends&) {
  tell("confman: this was a dry run, so nothing was changed");
}

}  // namespace confman::cli
