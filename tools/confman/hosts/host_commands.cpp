// hosts, and the commands below it.
#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "cluster/cluster.hpp"
#include "commands.hpp"
#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/placement/shard_stop.hpp"
#include "exit_code.hpp"
#include "hosts/host_views.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;
using detail::shard_change;
using host_action = shard_change::action;
using host_clock = std::chrono::steady_clock;

constexpr auto host_poll = 200ms;

node_id checked_host(std::string_view text) {
  const node_id id(parse_number(text).value_or(0));
  if (!id)
    wrong_usage(
        fmt::format("a host's ID must be a positive integer, not {}: see `confman hosts`", excerpt(text)));
  return id;
}

survey survey_hosts(cluster& in) {
  survey all = in.ask_members();
  if (!all.is_partitioned())
    wrong_usage("this cluster is not partitioned, so it has no hosts: use `confman members`");
  return all;
}

// The report has a view that is known().
member_report observe_hosts(cluster& in) {
  const survey all = survey_hosts(in);
  const member_report& observer = best_observer(all);
  if (!observer.host->known()) throw command_error(exit_code::not_done, without_shard_map(observer.node.id));
  return observer;
}

void require_host(const host_view& view, node_id id) {
  if (view.shards.find(id)) return;
  std::vector<std::string> ids;
  ids.reserve(view.shards.hosts.size());
  for (const shard_host& h : view.shards.hosts) ids.push_back(std::to_string(h.id.value()));
  throw command_error(exit_code::no,
                      fmt::format("there is no host {}: the hosts are {}", id.value(), listed(ids)));
}

void mention_cut_off(const member_report& observer) {
  if (observer.host->health.cut_off)
    tell(fmt::format("confman: host {} hears only a minority of the hosts, so this may be out of date",
                     observer.node.id.value()));
}

std::optional<host_clock::time_point> deadline_of_wait(const invocation& asked) {
  const std::optional<std::chrono::milliseconds> limit = asked.time("wait");
  return limit ? std::optional(host_clock::now() + *limit) : std::nullopt;
}

// A move_follower waits until a change of the shard map has finished, and reports the progress.
class move_follower {
 public:
  // `observer` is a report from before the change.
  move_follower(cluster& in, const invocation& asked, const member_report& observer, shard_change change)
      : in_(in),
        change_(std::move(change)),
        deadline_(deadline_of_wait(asked)),
        timeline_(observer.timeline) {}

  // Returns the view after the change.
  std::shared_ptr<const host_view> run() {
    const tell_if_interrupted note(continues);
    // A host shows a new shard map a moment after it has applied it, so one look is not enough.
    for (int done = 0;; std::this_thread::sleep_for(host_poll)) {
      const std::optional<member_report> seen = look_despite_outage();
      if (seen) require_same_cluster(*seen);
      done = seen && is_done(*seen) ? done + 1 : 0;
      if (seen && done == 2) return seen->host;
      if (done != 0) continue;
      if (seen) report(seen->host->health);
      if (deadline_ && host_clock::now() >= *deadline_)
        throw command_error(exit_code::unknown, fmt::format("--wait has expired, and {}", continues));
    }
  }

 private:
  static constexpr std::string_view continues =
      "the replicas continue to move: `confman hosts wait` follows them";

  [[nodiscard]] bool is_leaving(node_id id) const {
    return change_.what == host_action::remove && id == change_.host;
  }

  // Asks one host for as long as its view is usable. A host that is removed may never hear that it is gone.
  member_report look() {
    if (!address_.empty())
      if (member_report again = in_.ask_one(address_); again.host && !again.host->health.cut_off)
        return again;
    survey all = survey_hosts(in_);
    for (const member_report& r : all.reports) needed_ = std::max(needed_, r.node.applied);
    const auto stays = [this](const member_report& r) { return r.host && !is_leaving(r.node.id); };
    if (std::ranges::any_of(all.reports, stays))
      std::erase_if(all.reports, [&](const member_report& r) { return !stays(r); });
    address_ = best_observer(all).address;
    return best_observer(all);
  }

  // The moves outlast a restart of all hosts, so the wait does too. Returns nothing during an outage.
  std::optional<member_report> look_despite_outage() {
    constexpr auto longest_outage = 10min;
    try {
      member_report seen = look();
      outage_began_.reset();
      return seen;
    } catch (const command_error& error) {
      if (error.code() != exit_code::not_done ||
          (outage_began_ && host_clock::now() - *outage_began_ > longest_outage))
        throw command_error(exit_code::unknown, fmt::format("{}\n{}", error.what(), continues));
      if (outage_began_) return std::nullopt;
      outage_began_ = host_clock::now();
      tell(fmt::format("confman: waiting for the cluster: {}", error.what()));
      return std::nullopt;
    }
  }

  // The shard map of another cluster says nothing about the change.
  void require_same_cluster(const member_report& seen) {
    if (!timeline_) timeline_ = seen.timeline;
    if (seen.timeline && seen.timeline != timeline_)
      throw command_error(exit_code::unknown,
                          "the cluster was restored or bootstrapped again, so the old cluster's moves have "
                          "ended: `confman hosts` shows the hosts of the new one");
  }

  [[nodiscard]] bool is_done(const member_report& seen) const {
    if (seen.node.applied < needed_ || !seen.host->known()) return false;
    if (is_leaving(seen.node.id) && detail::replicas_on(seen.host->shards, seen.node.id) == 0) return true;
    return detail::change_is_done(seen.host->shards, change_);
  }

  void report(const cluster_health& health) {
    std::string line = moves_progress(health);
    if (line.empty() || host_clock::now() < next_line_) return;
    // A stalled move says the most, and otherwise one that is being copied.
    const auto rank = [](const move_health& move) { return std::pair(move.stalled, move.total != 0); };
    if (const auto shown = std::ranges::max_element(health.moves, {}, rank); shown != health.moves.end())
      line += "; " + detail::move_text(*shown);
    if (line == last_line_) return;
    tell(last_line_ = std::move(line));
    next_line_ = host_clock::now() + 1s;
  }

  cluster& in_;
  const shard_change change_;
  const std::optional<host_clock::time_point> deadline_;
  timeline_id timeline_;
  std::optional<host_clock::time_point> outage_began_;
  std::string address_, last_line_;
  log_index needed_;  // A host that has applied this much of the directory group's log knows the change.
  host_clock::time_point next_line_{};
};

// Without a majority the request would only time out, and leave its outcome open.
void require_changeable(const member_report& observer) {
  const group_health& directory = observer.host->health.directory;
  if (directory.condition == group_condition::no_majority)
    throw command_error(exit_code::not_done, "nothing was changed: " + without_majority(directory));
}

host_recovery_report begin_host_change(cluster& in, const invocation& asked, const shard_change& change) {
  result<host_recovery_report> begun = in.change_hosts(change);
  const failure& why = begun.error();
  // The arguments have been checked, so this error is about the state of the cluster.
  if (why.code == errc::bad_change) throw command_error(exit_code::no, why.what);
  if (exit_code_of(why.code) != exit_code::unknown) return value_of(std::move(begun));
  if (change.what == host_action::recover && !change.force)
    throw command_error(exit_code::not_done,
                        "the cluster has not reported what a recovery would do, and "
                        "nothing was changed: see `confman status`");
  throw command_error(
      exit_code::unknown,
      fmt::format("{}. `confman hosts` shows the current state, and it is safe to run `confman {}` "
                  "again",
                  why.what, asked.command->name));
}

partition_id checked_partition(const host_view& view, std::string_view text) {
  const std::uint64_t number = checked_number(text, "PARTITION");
  if (number >= view.shards.shards.size())
    wrong_usage(fmt::format("there is no partition {}: the partitions are 0 to {}", number,
                            view.shards.shards.size() - 1));
  return static_cast<partition_id>(number);
}

shard_change host_change_of(const invocation& asked, const host_view& view) {
  constexpr std::pair<std::string_view, host_action> verbs[] = {
      {"hosts drain", host_action::drain},   {"hosts resume", host_action::resume},
      {"hosts remove", host_action::remove}, {"hosts cancel", host_action::cancel},
      {"hosts move", host_action::move},     {"hosts prefer", host_action::lead}};
  shard_change change{.force = asked.has("force")};
  for (const auto& [name, what] : verbs)
    if (asked.is(name)) change.what = what;
  const std::vector<std::string>& words = asked.arguments;
  if (words.size() > 1) change.partition = checked_partition(view, words[0]);
  if (!words.empty()) require_host(view, change.host = checked_host(words[words.size() > 1 ? 1 : 0]));
  if (words.size() > 2) require_host(view, change.to = checked_host(words[2]));
  return change;
}

void confirm_host_change(const invocation& asked, const member_report& observer, const shard_change& change) {
  const bool removes = change.what == host_action::remove;
  if (!removes && !change.force) return;
  const member* const known = observer.node.members.find_member(change.host);
  const host_health* const seen = observer.host->health.find(change.host);
  confirm(
      asked,
      fmt::format("This will {} host {} ({}, {}), which has {}{}. Continue?", removes ? "remove" : "drain",
                  change.host.value(), word(known ? known->address : ""),
                  to_string(seen ? seen->liveness : host_liveness::unknown),
                  counted(detail::replicas_on(observer.host->shards, change.host), "replica"),
                  change.force ? ", even if partitions lose their majority or have too few replicas" : ""));
}

// A move, a drain and a removal also end when they are cancelled.
std::string outcome_of_change(const shard_change& change, const host_view& view) {
  const std::uint64_t id = change.host.value();
  const shard_host* const host = view.shards.find(change.host);
  const bool drains = change.what == host_action::drain, removes = change.what == host_action::remove;
  if (host &&
      ((drains && host->state == host_state::active) || (removes && host->state != host_state::leaving)))
    throw command_error(exit_code::no,
                        fmt::format("the {} of host {} was cancelled", drains ? "drain" : "removal", id));
  if (const failure missed = detail::check_arrival(view.shards, change))
    throw command_error(exit_code::no, missed.what);
  if (drains) return fmt::format("host {} is drained", id);
  if (removes) return fmt::format("host {} was removed: stop its process, and delete its data directory", id);
  if (change.what == host_action::rebalance) return "the replicas are spread evenly";
  if (change.what == host_action::move)
    return fmt::format("partition {} has moved from host {} to host {}", change.partition, id,
                       change.to.value());
  if (change.what == host_action::lead)
    return fmt::format("host {} is the preferred leader of partition {}", id, change.partition);
  return fmt::format("host {} is active, and has {}", id,
                     counted(detail::replicas_on(view.shards, change.host), "replica"));
}

void print_host_outcome(const invocation& asked, bool finished, const std::string& text) {
  print(asked.has("json") ? json_line().boolean("finished", finished).text("text", text).finish()
                          : text + '\n');
}

constexpr std::string_view has_begun = "the change has begun: `confman hosts wait` follows it";

void change_hosts(cluster& in, const invocation& asked) {
  const member_report observer = observe_hosts(in);
  const shard_change change = host_change_of(asked, *observer.host);
  require_changeable(observer);
  confirm_host_change(asked, observer, change);
  (void)begin_host_change(in, asked, change);
  // The request was sent anyway, because the observer may not have seen a change that has just begun.
  if (change.what == host_action::cancel &&
      observer.host->shards.find(change.host)->state == host_state::active)
    tell(fmt::format("confman: no drain or removal of host {} was seen, so there was nothing to cancel",
                     change.host.value()));
  if (asked.has("detach")) return print_host_outcome(asked, false, std::string(has_begun));
  print_host_outcome(asked, true,
                     outcome_of_change(change, *move_follower(in, asked, observer, change).run()));
}

void recover_hosts(cluster& in, const invocation& asked) {
  shard_change change{.what = host_action::recover};
  for (const std::string& id : asked.arguments) change.lost.push_back(checked_host(id));
  const member_report observer = observe_hosts(in);
  require_changeable(observer);
  const auto show = [&](const host_recovery_report& report) {
    print(asked.has("json") ? recovery_json(report)
                            : report.what + (report.what.ends_with('\n') ? "" : "\n"));
  };
  const host_recovery_report planned = begin_host_change(in, asked, change);
  if (planned.lost.empty()) throw command_error(exit_code::no, planned.what);
  if (asked.has("dry-run")) return show(planned);
  if (!asked.has("yes")) tell(planned.what);
  confirm(asked,
          fmt::format("This will remove {}, and restart {} from what survives. Acknowledged writes may "
                      "be permanently lost. Continue?",
                      counted(planned.lost.size(), "host"), counted(planned.partitions.size(), "partition")));
  change.force = true;
  show(begin_host_change(in, asked, change));
  if (asked.has("detach")) return tell(has_begun);
  const std::string missing =
      detail::explain_missing_replicas(move_follower(in, asked, observer, change).run()->shards);
  tell("the recovery has finished" + (missing.empty() ? "" : ", but " + missing));
}

// A view_poller asks only one host, because each answer describes all partitions. It asks all hosts again now
// and then, in case that host's view is worse than it knows.
class view_poller {
 public:
  explicit view_poller(cluster& in) : in_(in) {}

  // The report has a view that is known().
  member_report look() {
    if (!address_.empty() && host_clock::now() < survey_at_)
      if (member_report again = in_.ask_one(address_);
          again.host && again.host->known() && !again.host->health.cut_off)
        return again;
    address_.clear();
    member_report observer = observe_hosts(in_);
    address_ = observer.address;
    survey_at_ = host_clock::now() + 10s;
    return observer;
  }

 private:
  cluster& in_;
  std::string address_;
  host_clock::time_point survey_at_{};
};

// The write fails with compare_failed unless the view, and so its verdict, has the latest reservation.
failure reserve_stop(cluster& in, const cluster_health& health, node_id id) {
  const host_health* const stopped = health.find(id);
  const std::string value = detail::stop_reservation_text(stopped ? *stopped : host_health{.id = id});
  return in.write(std::string(detail::stop_reservation_key), value, health.reservation_revision).error;
}

void can_stop_host(cluster& in, const invocation& asked) {
  const node_id id = checked_host(asked.arguments[0]);
  const host_clock::time_point deadline = deadline_of_wait(asked).value_or(host_clock::now());
  // Even without --wait, a view gets this many polls to show the reservation that has won against ours.
  int conflicts_left = 25;
  view_poller poller(in);
  for (bool told = false;; std::this_thread::sleep_for(host_poll)) {
    const bool last = host_clock::now() >= deadline;
    member_report observer;
    try {
      observer = poller.look();
    } catch (const command_error& error) {
      if (last || error.code() != exit_code::not_done) throw;
      continue;
    }
    require_host(*observer.host, id);
    const stop_verdict verdict = detail::judge_stop(observer.host->shards, observer.host->health, id);
    if (!verdict.safe && !last) {
      if (!std::exchange(told, true) && !verdict.reasons.empty()) tell("waiting: " + verdict.reasons.front());
      continue;
    }
    const bool reserves = verdict.safe && !asked.has("dry-run");
    if (const failure why = reserves ? reserve_stop(in, observer.host->health, id) : failure()) {
      const exit_code code = exit_code_of(why.code);
      const bool conflict = why.code == errc::compare_failed;
      const bool may_pass = conflict || code == exit_code::not_done || code == exit_code::unknown;
      if (may_pass && (!last || (conflict && --conflicts_left > 0))) continue;
      throw command_error(code, fmt::format("the stop of host {} could not be reserved: {}. --dry-run checks "
                                            "without a reservation",
                                            id.value(), why.what));
    }
    print(stop_view(id, verdict, asked.has("json")));
    if (verdict.safe) return;
    throw command_error(exit_code::no, fmt::format("it is not safe to stop host {} now", id.value()));
  }
}

void show_partitions(cluster& in, const invocation& asked) {
  const bool locates = asked.is("hosts locate");
  const std::string key = locates ? checked_key(asked.arguments[0]) : "";
  const node_id only = locates || asked.arguments.empty() ? node_id() : checked_host(asked.arguments[0]);
  const member_report observer = observe_hosts(in);
  const host_view& view = *observer.host;
  if (only) require_host(view, only);
  mention_cut_off(observer);
  const auto count = static_cast<std::uint32_t>(view.shards.shards.size());
  print(partitions_view(view,
                        locates ? std::vector{detail::partition_of(key, count)}
                                : select_partitions(view, only, asked.has("problems")),
                        asked.has("json")));
}

}  // namespace

void run_hosts(const invocation& asked) {
  if (asked.has("detach") && asked.has("wait")) wrong_usage("--detach can't be combined with --wait");
  (void)asked.time("wait");  // A mistyped time must fail before anything changes.
  cluster in(asked);
  if (asked.is("hosts")) {
    const survey all = survey_hosts(in);
    mention_cut_off(best_observer(all));
    return print(hosts_view(all, asked.has("json")));
  }
  if (asked.is("hosts partitions") || asked.is("hosts locate")) return show_partitions(in, asked);
  if (asked.is("hosts can-stop")) return can_stop_host(in, asked);
  if (asked.is("hosts recover")) return recover_hosts(in, asked);
  if (!asked.is("hosts wait")) return change_hosts(in, asked);
  (void)move_follower(in, asked, observe_hosts(in), {.what = host_action::rebalance}).run();
  print_host_outcome(asked, true, "no replica is moving");
}

}  // namespace confman::cli
