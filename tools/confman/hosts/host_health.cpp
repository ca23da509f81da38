#include "hosts/host_health.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "confman/detail/partition/health/health_text.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::size_t stalled_moves_named = 5;

class host_examination {
 public:
  explicit host_examination(const survey& all)
      : all_(all), observer_(best_observer(all)), view_(*observer_.host), health_(view_.health) {}

  std::vector<finding> run() {
    check("leader", &host_examination::leader);
    check("answers", &host_examination::answers);
    check("spare", &host_examination::spare);
    check("hosts", &host_examination::hosts);
    check("partitions", &host_examination::partitions);
    check("replicas", &host_examination::replicas);
    check("moves", &host_examination::moves);
    return std::move(found_);
  }

 private:
  // Each check returns what to say if it has found nothing.
  void check(std::string_view name, std::string (host_examination::*function)()) {
    current_ = name;
    const std::size_t before = found_.size();
    std::string good = view_.known()      ? (this->*function)()
                       : name == "leader" ? problem(without_shard_map(observer_.node.id))
                                          : add(finding::result::skipped, "there is no cluster to check");
    if (found_.size() == before) add(finding::result::ok, std::move(good));
  }
  std::string add(finding::result is, std::string text) {
    found_.push_back({current_, is, std::move(text)});
    return {};
  }
  std::string problem(std::string text) { return add(finding::result::problem, std::move(text)); }
  [[nodiscard]] std::string named(group_condition condition) const {
    return detail::partitions_text(health_, condition);
  }
  // No command helps while the shard map cannot change.
  [[nodiscard]] std::string if_lost(const std::string& command) const {
    if (command.empty() || health_.directory.condition == group_condition::no_majority) return {};
    return fmt::format(" or, after a permanent loss, run `confman hosts {}`", command);
  }

  std::string leader() {
    const group_health& directory = health_.directory;
    if (directory.condition == group_condition::no_majority) return problem(without_majority(directory));
    if (!directory.leader)
      return problem(
          "the directory group has no leader, although enough voters are live: if this persists, check their "
          "logs and the network between them");
    return fmt::format("host {} leads the directory group", directory.leader.value());
  }

  // The check `hosts` reports the hosts that the cluster doesn't hear either.
  std::string answers() {
    std::vector<std::string> distant;
    for (const host_health& h : health_.hosts)
      if (h.liveness == host_liveness::live && !all_.answer_of(h.id))
        distant.push_back(std::to_string(h.id.value()));
    if (distant.empty()) return "all live hosts answer";
    const std::string text =
        fmt::format("this machine gets no answer from host{} {}, which host {} hears",
                    distant.size() == 1 ? "" : "s", listed(distant), observer_.node.id.value());
    // A cluster may open only some of its hosts to clients.
    return add(finding::result::skipped,
               text + ": the checks of single hosts need a route to each, and options.clients set on each");
  }

  std::string spare() {
    const std::int32_t tolerance = health_.failure_tolerance;
    if (tolerance > 0)
      return fmt::format("any {} may fail without losing a majority",
                         counted(static_cast<std::uint64_t>(tolerance), "host"));
    if (tolerance < 0)
      return problem(
          "a partition or the directory group has no majority of working replicas: see `confman hosts "
          "partitions --problems`");
    if (view_.shards.replicas < 3 || view_.shards.hosts.size() < 3)
      return problem(fmt::format(
          "with {} and {} of each partition, one failure stops writes: use at least three of both",
          counted(view_.shards.hosts.size(), "host"), counted(view_.shards.replicas, "replica")));
    return problem(
        "one more failure can stop writes: run `confman hosts can-stop ID` before you stop a host");
  }

  std::string hosts() {
    if (health_.cut_off)
      problem(fmt::format(
          "host {} hears only a minority of the hosts, and no host with a better view answers: either the "
          "others are down, or it is cut off from them",
          observer_.node.id.value()));
    for (const host_health& h : health_.hosts) {
      const std::uint64_t id = h.id.value();
      if (h.liveness == host_liveness::silent)
        problem(fmt::format(
            "host {} has been {} for {}: start it{}", id, h.stopping ? "stopped" : "silent",
            time_in_words(h.silence),
            if_lost(health_.partition_counts.no_majority == 0 ? fmt::format("remove {}", id) : "")));
      else if (h.liveness == host_liveness::unknown)
        problem(fmt::format("no heartbeat has arrived from host {} yet: check that it is running", id));
      else if (h.disk_stalled)
        problem(
            fmt::format("the disk of host {0} is stalled: check it, or run `confman hosts drain {0}`", id));
      else if (h.lagging)
        problem(detail::lag_text(h) + ": check its disk, its load and its network");
      else if (!h.reports)
        problem(
            fmt::format("host {} sends no health reports: if it runs release 0.2.0, finish the upgrade", id));
    }
    return fmt::format("{} live, and none lags", health_.hosts.size() == 1
                                                     ? "the only host is"
                                                     : fmt::format("all {} hosts are", health_.hosts.size()));
  }

  std::string partitions() {
    const partition_totals& counts = health_.partition_counts;
    if (counts.no_majority != 0)
      problem(
          fmt::format("no majority, so no writes and no linearizable reads, in {}: start the silent hosts{}",
                      named(group_condition::no_majority), if_lost("recover ID...")));
    if (counts.no_leader != 0)
      problem(
          fmt::format("no leader in {}, although enough replicas are live: if this persists, check the "
                      "logs of their hosts and the network between them",
                      named(group_condition::no_leader)));
    if (counts.unknown != 0)
      problem(
          fmt::format("no current report from the leader of {}: if this persists, check the hosts that "
                      "`confman hosts partitions --problems` names",
                      named(group_condition::unknown)));
    return "every partition has a leader";
  }

  std::string replicas() {
    constexpr std::string_view remedy =
        "start or remove the silent hosts, check the network between the hosts, wait for those that catch "
        "up, or add a host";
    if (health_.partition_counts.under_replicated != 0)
      problem(fmt::format("too few working replicas in {}: {}", named(group_condition::under_replicated),
                          remedy));
    if (health_.directory.condition == group_condition::under_replicated)
      problem(fmt::format("the directory group has {} of {} working voters: {}",
                          health_.directory.caught_up_voters, health_.directory.wanted, remedy));
    return "no partition with a leader is under-replicated";
  }

  std::string moves() {
    std::size_t stalled = 0;
    for (const move_health& move : health_.moves)
      if (move.stalled && ++stalled <= stalled_moves_named)
        problem(fmt::format("a move has made no progress for {} ({}): start its hosts, or remove a dead one",
                            time_in_words(move.idle), detail::move_text(move)));
    if (stalled > stalled_moves_named)
      problem(fmt::format("and {}: see `confman hosts partitions --problems`",
                          counted(stalled - stalled_moves_named, "more stalled move")));
    return health_.moves.empty()
               ? "no partition is moving"
               : counted(health_.moves.size(), "move") + " in progress, and none is stalled";
  }

  const survey& all_;
  const member_report& observer_;
  const host_view& view_;
  const cluster_health& health_;
  std::string_view current_;
  std::vector<finding> found_;
};

}  // namespace

const member_report& best_observer(const survey& all) {
  const member_report* best = &all.best();
  const auto rank = [](const member_report& r) {
    return std::tuple(r.host->known(), !r.host->health.cut_off);
  };
  for (const node_id id : all.members().ids())
    if (const member_report* const r = all.answer_of(id); r && r->host && rank(*r) > rank(*best)) best = r;
  return *best;
}

std::vector<finding> examine_hosts(const survey& all) {
  return host_examination(all).run();
}

std::string without_majority(const group_health& directory) {
  return fmt::format(
      "the directory group has {} of {} live voters, so neither it nor the shard map can change. Start the "
      "other "
      "hosts; if they are permanently lost, restore a backup or recover offline, as the runbooks describe",
      directory.live_voters, directory.voters);
}

std::string without_shard_map(node_id id) {
  return fmt::format(
      "host {} does not know the shard map yet: a new cluster needs all of its hosts to start, and a joining "
      "host must reach a running cluster",
      id.value());
}

}  // namespace confman::cli
