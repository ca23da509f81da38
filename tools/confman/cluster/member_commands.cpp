// status, check, members and leader.
#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <thread>

#include "changes/catalogs.hpp"
#include "cluster/backup_file.hpp"
#include "cluster/cluster.hpp"
#include "commands.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/wire/file_signature.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;
using action = member_change::action;

node_id checked_id(std::string_view text) {
  const node_id id(parse_number(text).value_or(0));
  if (!id)
    wrong_usage(fmt::format("a member's ID must be a positive integer, not {}: see `confman members`",
                            excerpt(text)));
  return id;
}

std::uint8_t checked_priority(std::string_view text) {
  const std::uint64_t number = checked_number(text, "the priority");
  if (number > 255) wrong_usage("the priority must be between 0 and 255");
  return static_cast<std::uint8_t>(number);
}

const member& member_of(const configuration& members, node_id id) {
  if (const member* const m = members.find_member(id)) return *m;
  std::vector<std::string> ids;
  for (const node_id other : members.ids()) ids.push_back(std::to_string(other.value()));
  throw command_error(exit_code::no,
                      fmt::format("node {} is not a member: the members are {}", id.value(), listed(ids)));
}

node_status overview_of_cluster(cluster& in) {
  node_status now = in.overview();
  if (now.members.ids().empty()) throw command_error(exit_code::no, waiting_to_join(now.id));
  return now;
}

// Nobody should throw a good file away because it was called damaged.
void refuse_other_kinds(const std::string& path) {
  std::string head(detail::file_signature_bytes, '\0');
  std::ifstream(value_of(detail::to_path(path)), std::ios::binary).read(head.data(), std::ssize(head));
  if (const std::string_view advice = detail::advice_for_other_than_backup(head); !advice.empty())
    wrong_usage(fmt::format("{} {}", phrase(path), advice));
}

std::string partitioned_backup_view(const std::string& path, const backup_contents& found, bool json) {
  if (json) {
    json_line line;
    line.boolean("healthy", true).text("file", path).number("bytes", found.bytes).number("keys", found.keys);
    line.number("partitions", found.partitions).number("config_keys", found.config_keys);
    return line.time("time", found.time).finish();
  }
  return fmt::format("{}: a valid backup of {}, taken at {}, with {} in {} and {} in the config space\n",
                     phrase(path), size_in_words(found.bytes), utc_time(found.time),
                     counted(found.keys, "key"), counted(found.partitions, "partition"),
                     counted(found.config_keys, "key"));
}

void check_backup(const invocation& asked) {
  const std::string& path = asked.arguments[0];
  progress_bar bar("checking", progress_bar::unit::bytes);
  const auto read =
      read_backup(path, [&](std::uint64_t done, std::uint64_t total) { bar.show(done, total); });
  if (const failure& why = read.error(); why.code == errc::snapshot_damaged) {
    refuse_other_kinds(path);
    throw command_error(exit_code::no, why.what);
  }
  const backup_contents found = value_of(read);
  if (found.partitions != 0) return print(partitioned_backup_view(path, found, asked.has("json")));
  const std::uint64_t revision = found.meta.at.index.value();
  if (asked.has("json")) {
    json_line json;
    json.boolean("healthy", true).text("file", path).number("bytes", found.bytes);
    return print(json.number("keys", found.keys).number("revision", revision).finish());
  }
  print(fmt::format("{}: a valid backup of {}, with {} at revision {}\n", phrase(path),
                    size_in_words(found.bytes), counted(found.keys, "key"), revision));
}

// Open connections go on after a mistyped address, so nothing would show it until one of them breaks.
void check_move(cluster& in, const member& who, const std::string& address) {
  if (in.node_at(who.address) != who.id || in.node_at(address) == who.id) return;
  throw command_error(exit_code::no,
                      fmt::format("node {} still answers at {}, and not at the new address {}. Check the new "
                                  "address, or first restart the member so that it listens there. If only "
                                  "other members can reach the new address, add --force",
                                  who.id.value(), word(who.address), word(address)));
}

[[noreturn]] void refuse_on_hosts(std::string_view verb, node_id id) {
  const std::string remedy = verb == "remove" ? fmt::format("run `confman hosts remove {}`", id.value())
                             : verb == "add" ? "start the new host with the option `join`, and it adds itself"
                             : verb == "address"
                                 ? "restart the host with its new address"
                                 : "the hosts choose their voters themselves; see `confman hosts --help`";
  wrong_usage(
      fmt::format("this cluster is partitioned, so `confman members {}` does not apply: {}", verb, remedy));
}

// Returns nothing if the member already has the requested setting. Stores the cluster's status in `before`.
std::optional<member_change> change_asked_for(cluster& in, const invocation& asked, node_status& before) {
  const std::string_view verb = split(asked.command->name, ' ').back();
  member who{checked_id(asked.arguments[0]), {}};
  if (verb == "add" || verb == "address") who.address = checked_address(asked.arguments[1]);
  if (verb == "priority") who.priority = checked_priority(asked.arguments[1]);
  if (asked.has("priority")) who.priority = checked_priority(asked.text("priority"));
  if (in.is_partitioned()) refuse_on_hosts(verb, who.id);
  before = overview_of_cluster(in);
  const configuration& members = before.members;
  if (verb == "add") {
    // The library would take this for a promotion or demotion, and keep the old address.
    const member* const there = members.find_member(who.id);
    if (there && (members.is_voter(who.id) || there->address != who.address || asked.has("learner")))
      throw command_error(exit_code::no,
                          fmt::format("{} is a member already; if it has lost its data directory, run "
                                      "`confman members remove` first, then add the member again",
                                      name_of(*there)));
    return member_change{asked.has("learner") ? action::add_learner : action::add_voter, who};
  }
  const member& now = member_of(members, who.id);
  if ((verb == "remove" || verb == "demote") && members.is_voter(who.id) && members.incoming.size() == 1 &&
      !members.joint())
    throw command_error(
        exit_code::no,
        fmt::format("node {} is the only voter, and a cluster needs at least one: add or promote another "
                    "voter first. To shut down the cluster, stop its processes",
                    who.id.value()));
  if (verb == "remove") {
    confirm(asked, fmt::format("This will remove {} from the cluster, and its copy of the data will no "
                               "longer be used. Continue?",
                               name_of(now)));
    return member_change{action::remove, who};
  }
  if (verb == "promote" || verb == "demote") {
    if (members.is_voter(who.id) == (verb == "promote")) return std::nullopt;
    return member_change{verb == "promote" ? action::add_voter : action::add_learner, who};
  }
  if (verb == "address") {
    who.priority = now.priority;  // an update sets both
    if (who.address != now.address && !asked.has("force")) check_move(in, now, who.address);
  }
  if (who.priority == now.priority && (who.address.empty() || who.address == now.address))
    return std::nullopt;
  return member_change{action::update, who};
}

// Adds advice to the library's message, and corrects the exit code of a change that was partly made.
[[noreturn]] void fail_change(const node_status& before, const member_change& change,
                              const command_error& error) {
  // A new voter is added as a learner first, and stays one if it does not catch up. A leader of release 0.3.0
  // that is deposed does not say whether it has got that far.
  const bool lost_leader =
      before.leader && (error.cause() == errc::no_leader || error.cause() == errc::not_leader ||
                        error.cause() == errc::unreachable || error.cause() == errc::timed_out);
  const bool partly = change.what == action::add_voter && !before.members.contains(change.who.id) &&
                      (lost_leader || error.cause() == errc::learner_behind);
  const exit_code code = partly ? exit_code::unknown : error.code();
  std::string what = error.what();
  if (error.cause() == errc::majority_at_risk) what += " (--force)";
  if (code == exit_code::unknown && change.what == action::add_voter && error.cause() != errc::learner_behind)
    what += fmt::format(
        ". Node {} becomes a voter only when it is running and has caught up: see `confman status`",
        change.who.id.value());
  throw command_error(code, what);
}

// Returns what the members say once another one leads: `to`, unless that is 0. Nothing: the hand-over is
// done, but no member has told of it in time.
std::optional<node_status> hand_over(cluster& in, const node_status& before, node_id to) {
  std::optional<command_error> failed;
  try {
    in.transfer_leadership(to.value());
  } catch (const command_error& error) {
    // The leader gives up after an election timeout, and the member that it has told may still take over.
    if (error.cause() != errc::transfer_failed && error.cause() != errc::outcome_unknown) throw;
    failed = error;
  }
  const auto deadline = std::chrono::steady_clock::now() + 2s;
  for (; std::chrono::steady_clock::now() < deadline; std::this_thread::sleep_for(20ms)) {
    try {
      node_status now = in.overview();
      const bool as_asked = to ? now.leader == to : now.leader != before.leader;
      if (now.leader && now.term > before.term && (as_asked || !failed)) return now;
    } catch (const command_error&) {  // its exit code would say that nothing was done
      continue;
    }
  }
  if (!failed) return std::nullopt;
  throw command_error(exit_code::unknown,
                      fmt::format("{} has not become the leader in time, but may still do so: run `confman "
                                  "status` to see the current leader and any problems",
                                  to ? fmt::format("node {}", to.value()) : "another member"));
}

}  // namespace

void run_status(const invocation& asked) {
  cluster in(asked);
  survey all = in.ask_all();
  add_process_reports(in, all);
  print(status_view(all, asked.has("json")));
  if (upgrade_is_due(all) && all.leader() && !asked.has("json"))
    tell("an upgrade is due: run `confman upgrade` to enable catalogs, rollouts and durable history");
}

void run_check(const invocation& asked) {
  if (!asked.arguments.empty()) return check_backup(asked);
  const std::string skip = asked.text("skip");
  const std::string names = fmt::format("{} {}", check_names, host_check_names);
  const std::vector<std::string_view> skipped = split(skip, ','), known = split(names, ' ');
  for (const std::string_view name : skipped)
    if (std::find(known.begin(), known.end(), name) == known.end())
      wrong_usage(fmt::format("there is no check named {}: the checks are {}", excerpt(name), names));
  const auto deadline = std::chrono::steady_clock::now() + asked.time("wait").value_or(0ms);
  const auto is_skipped = [&](std::string_view name) { return std::ranges::count(skipped, name) != 0; };
  const auto is_problem = [&](const finding& f) {
    return f.is == finding::result::problem && !is_skipped(f.check);
  };
  const auto fleet_wait = is_skipped("values") && is_skipped("splits") ? 0ms : fleet_wait_of(asked);
  standby_observer holders;
  for (;; std::this_thread::sleep_for(250ms)) {
    const bool last = std::chrono::steady_clock::now() >= deadline;
    survey all;
    try {
      cluster in(asked);
      all = in.ask_all();
      if (asked.has("rotation")) all.rotated_to = in.authority_id();
      if (is_upgraded(all) && all.leader_id()) all.fleet = report_on_fleet(in, fleet_wait);
      add_process_reports(in, all);
    } catch (const command_error& error) {
      if (last || error.code() != exit_code::not_done) throw;
      holders = {};
      continue;
    }
    // Holders may be unable to reconnect while something else is wrong, so that time says nothing about them.
    if (is_skipped("leases") || std::ranges::any_of(examine(all), is_problem)) {
      holders = {};
    } else {
      const standby_observer::verdict seen = holders.observe(all, std::chrono::steady_clock::now());
      if (seen == standby_observer::verdict::undecided) continue;
      all.holders_reconnect = seen == standby_observer::verdict::reconnecting;
    }
    std::vector<finding> findings = examine(all);
    std::erase_if(findings, [&](const finding& f) { return is_skipped(f.check); });
    const auto problems = std::ranges::count_if(findings, is_problem);
    if (problems != 0 && !last) continue;
    print(findings_view(findings, asked.has("json")));
    if (problems == 0) return;
    throw command_error(exit_code::no, counted(static_cast<std::uint64_t>(problems), "problem"));
  }
}

void run_members(const invocation& asked) {
  cluster in(asked);
  const bool changes = asked.command->name != "members";
  if (changes) {
    node_status before;
    const std::optional<member_change> change = change_asked_for(in, asked, before);
    if (!change) tell("there is nothing to change: the member already has the requested setting");
    try {
      if (change) in.change_members(*change, asked.has("force"));
    } catch (const command_error& error) {
      fail_change(before, *change, error);
    }
    if (change && change->what == action::remove)
      tell("the member was removed: stop its process if it is still running");
    if (change && asked.command->name == "members demote")
      tell(
          "if the member is configured with `join`, remove that option; otherwise the member will become a "
          "voter again when it restarts");
  }
  node_status now;
  try {
    now = in.overview();
  } catch (const command_error& error) {
    if (!changes) throw;
    // The error's own exit code would say that nothing was done.
    return tell(
        fmt::format("confman: the change succeeded, but the members can't be listed now: {}", error.what()));
  }
  if (now.members.ids().empty())
    tell("confman: " + waiting_to_join(now.id));
  else if (!now.leader && !changes)
    tell("confman: there is no leader, so this list may be out of date");
  if (!changes && in.is_partitioned())
    tell(
        "confman: this cluster is partitioned, and these are the members of its directory group: see "
        "`confman "
        "hosts`");
  print(members_view(now.members, now.leader, asked.has("json")));
}

void run_leader(const invocation& asked) {
  const bool change = !asked.arguments.empty();
  const node_id to = change && asked.arguments[0] != "any" ? checked_id(asked.arguments[0]) : node_id();
  cluster in(asked);
  if (in.is_partitioned()) {
    if (change)
      wrong_usage(
          "this cluster is partitioned, so each partition has a leader of its own: run `confman hosts prefer "
          "PARTITION ID`. A host that stops hands over its leaderships by itself");
    tell("confman: this is the leader of the directory group; `confman hosts partitions` shows the others");
  }
  node_status now = overview_of_cluster(in);
  if (to && !now.members.is_voter(member_of(now.members, to).id))
    throw command_error(
        exit_code::no,
        fmt::format("node {0} is a learner and can't lead: run `confman members promote {0}` first",
                    to.value()));
  if (change && !to && now.members.incoming.size() == 1)
    throw command_error(exit_code::no,
                        "there is no other voter to transfer leadership to: see `confman members`");
  if (change && (!to || to != now.leader)) {
    const std::optional<node_status> after = hand_over(in, now, to);
    if (!after)
      return tell(
          "confman: leadership was transferred, but no member reports the new leader yet: see `confman "
          "status`");
    now = *after;
  }
  if (!now.leader)
    throw command_error(exit_code::no, "there is no leader: run `confman status` to find the cause");
  const member* const leader = now.members.find_member(now.leader);
  const std::string address = leader ? leader->address : "";
  if (asked.has("json"))
    return print(json_line()
                     .number("id", now.leader.value())
                     .text("address", address)
                     .number("term", now.term.value())
                     .finish());
  print(aligned({{"ID", "ADDRESS", "TERM"},
                 {std::to_string(now.leader.value()), word(address), std::to_string(now.term.value())}}));
}

}  // namespace confman::cli
