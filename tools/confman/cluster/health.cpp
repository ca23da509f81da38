#include "cluster/health.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <tuple>

#include "changes/fleet_health.hpp"
#include "cluster/open_ports.hpp"
#include "hosts/host_health.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"
#include "usage.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto slow_sync = 100ms;
constexpr std::uint64_t least_slow_syncs = 5;  // a young member's first few say nothing
constexpr auto long_lag = 5s;
constexpr auto certificate_notice = 14 * 24h;

std::string node(node_id id) {
  return fmt::format("node {}", id.value());
}

std::string own_problem(const member_report& r) {
  return fmt::format("{} reports: {}", node(r.node.id), r.node.problem.what);
}

bool is_nearly_full(std::uint64_t used, std::uint64_t limit) {
  return limit != 0 && used >= limit - limit / 10;
}

// A cluster may be given its name one member after the other.
bool same_cluster(const member_report& a, const member_report& b) {
  return a.cluster == b.cluster || a.cluster.empty() || b.cluster.empty();
}

// "node 1 and node 2 have X; node 3 has Y", of names by what they have.
std::string groups(const std::map<std::string, std::vector<std::string>>& by_what) {
  std::string text;
  for (const auto& [what, who] : by_what)
    text += fmt::format("{}{} {} {}", text.empty() ? "" : "; ", listed(who), who.size() == 1 ? "has" : "have",
                        what);
  return text;
}

// The client's sentence begins with the call and "ADDRESS: " or "node 3 (ADDRESS): ".
std::string cause_of_silence(const member_report& r) {
  if (r.silent.code == errc::wrong_cluster) return "a member of another cluster answers there";
  const std::string& what = r.silent.what;
  const std::size_t named = what.find(r.address);
  const std::size_t colon = named == what.npos ? named : what.find(": ", named + r.address.size());
  return colon == what.npos ? what : what.substr(colon + 2);
}

struct lease_counts {
  std::uint64_t leases = 0;
  std::uint64_t connections = 0;  // Each lease should have two.
  std::uint64_t missing = 0;
};

// Returns nothing unless all members have answered.
std::optional<lease_counts> count_leases(const survey& all) {
  lease_counts counts{all.best().client_leases};
  const std::vector<node_id> ids = all.members().ids();
  for (const node_id id : ids) {
    const member_report* const r = all.answer_of(id);
    if (!r) return std::nullopt;
    counts.connections += r->renewed_here;
  }
  if (ids.size() > 1) counts.missing = 2 * counts.leases - std::min(2 * counts.leases, counts.connections);
  return counts;
}

// Says what is known of the members that are unreachable. Returns "" if there are none.
std::string reach_in_words(const survey& all) {
  std::vector<std::string> distant;
  for (const node_id id : all.members().ids())
    if (all.is_out_of_reach(id)) distant.push_back(node(id));
  if (distant.empty()) return {};
  const std::string witness = node(all.best().node.id);
  const std::string_view them = distant.size() == 1 ? "it" : "them";
  return fmt::format("this machine can't reach {}, but {}", listed(distant),
                     all.leader() ? fmt::format("the leader, {}, hears from {}", witness, them)
                                  : fmt::format("{} is connected to {}", witness, them));
}

// Returns a warning if the members have different quotas, and otherwise "". They differ during
// the rolling restart that changes it, so this is no reason for `check` to fail.
std::string different_quotas(const survey& all) {
  std::set<std::uint64_t> values;
  std::map<std::string, std::vector<std::string>> by_value;
  for (const node_id id : all.members().ids()) {
    const member_report* const r = all.answer_of(id);
    if (!r) continue;
    const std::uint64_t bytes = r->figures.queue(queue_kind::state).bound;
    values.insert(bytes);
    by_value[bytes == 0 ? "no limit" : size_in_words(bytes)].push_back(node(id));
  }
  if (values.size() < 2) return {};
  return fmt::format("{} differs: {}. The quota changes with the leader: give all members the same value",
                     all.is_partitioned() ? "partitioning.max_config_bytes" : "max_state_bytes",
                     groups(by_value));
}

class examination {
 public:
  explicit examination(const survey& all) : all_(all), members_(all.members()), leader_(all.leader()) {
    for (const node_id id : members_.ids())
      if (const member_report* r = all.answer_of(id)) answered_.push_back(r);
  }

  std::vector<finding> run() {
    if (all_.is_partitioned()) {
      found_ = examine_hosts(all_);
    } else {
      check("leader", &examination::leader);
      check("answers", &examination::answers);
      check("spare", &examination::spare);
    }
    check("members", &examination::members);
    if (!all_.is_partitioned()) check("lag", &examination::lag);
    check("states", &examination::states);
    check("disk", &examination::disk);
    check("bounds", &examination::bounds);
    check("certificates", &examination::certificates);
    std::ranges::move(examine_ports(all_), std::back_inserter(found_));
    check("versions", &examination::versions);
    check("leases", &examination::leases);
    std::ranges::move(examine_fleet(all_), std::back_inserter(found_));
    if (all_.rotated_to) check("rotation", &examination::rotation);
    return std::move(found_);
  }

 private:
  // Each check returns what to say if it has found nothing.
  void check(std::string_view name, std::string (examination::*function)()) {
    current_ = name;
    const std::size_t before = found_.size();
    std::string good = members_.ids().empty() ? without_cluster() : (this->*function)();
    if (found_.size() == before) found_.push_back({name, finding::result::ok, std::move(good)});
  }
  std::string problem(std::string text) {
    found_.push_back({current_, finding::result::problem, std::move(text)});
    return {};
  }
  std::string skip(std::string why) {
    found_.push_back({current_, finding::result::skipped, std::move(why)});
    return {};
  }

  // Only a process that waits to join knows no members.
  std::string without_cluster() {
    if (current_ != "leader") return skip("there is no cluster to check");
    return problem(waiting_to_join(all_.best().node.id));
  }
  // A check of each member can speak only for those that have answered.
  [[nodiscard]] std::string of_those_asked(const std::string& text) const {
    if (answered_.size() == members_.ids().size()) return text;
    return fmt::format("{} ({} of {} members checked)", text, answered_.size(), members_.ids().size());
  }

  // The leader's view counts: this machine may be cut off from a member that works.
  [[nodiscard]] bool works(node_id id) const {
    const peer_metrics* const seen = all_.seen_by_leader(id);
    if (!seen) return !is_rejected(id) && (all_.answer_of(id) != nullptr || all_.is_heard(id));
    return seen->healthy && (seen->connected || all_.answer_of(id));
  }
  // A member with a replaced data directory answers, but its vote does not count.
  [[nodiscard]] bool is_rejected(node_id id) const {
    const member_report* const answer = all_.answer_of(id);
    return answer != nullptr && answer->node.refused_by;
  }
  [[nodiscard]] std::ptrdiff_t working(const std::vector<member>& voters) const {
    return std::count_if(voters.begin(), voters.end(), [this](const member& m) { return works(m.id); });
  }
  [[nodiscard]] std::ptrdiff_t to_spare() const {
    const auto of = [this](const std::vector<member>& voters) {
      return working(voters) - (std::ssize(voters) / 2 + 1);
    };
    return members_.joint() ? std::min(of(members_.incoming), of(members_.outgoing)) : of(members_.incoming);
  }

  std::string leader() {
    if (leader_)
      return fmt::format("{} leads in term {}", node(leader_->node.id), leader_->node.term.value());
    const node_status& best = all_.best().node;
    if (all_.leader_id())
      return fmt::format("{} reports that {} leads in term {}", node(best.id), node(best.leader),
                         best.term.value());
    if (best.leader && !all_.answer_of(best.leader))
      return problem(
          fmt::format("{} reports {} as the leader, but the leader does not answer: either an election is "
                      "about to begin, or this machine can't reach it",
                      node(best.id), node(best.leader)));
    if (!best.last && answered_.size() < members_.ids().size())
      return problem(
          "there is no leader yet: the first election of a new cluster needs all members; start them");
    const auto is_lost = [this](const member& m) { return is_rejected(m.id); };
    if (const auto lost = std::ranges::count_if(members_.incoming, is_lost);
        lost != 0 && 2 * lost >= std::ssize(members_.incoming))
      return problem(fmt::format(
          "no leader can be elected, because {} of {} lost their data directories: restore those, or see "
          "\"Majority lost\" in the runbooks",
          lost, counted(members_.incoming.size(), "voter")));
    if (to_spare() < 0 && all_.from_outside())
      return problem(fmt::format(
          "{0} knows no leader, so it accepts no writes: either most voters are down, or {0} is cut off from "
          "them. Start the other voters, or ask one of them; if they are permanently lost, see \"Majority "
          "lost\" in the runbooks",
          node(best.id)));
    if (to_spare() < 0)
      return problem(fmt::format(
          "there is no leader, so nothing can be written: {} of {} answer, and {} are needed. Start the "
          "other voters; if they are permanently lost, see \"Majority lost\" in the runbooks",
          working(members_.incoming), counted(members_.incoming.size(), "voter"),
          members_.incoming.size() / 2 + 1));
    return problem(fmt::format(
        "there is no leader, although enough voters answer: if this persists, check their logs and the "
        "network between them{}",
        answered_.size() < members_.ids().size()
            ? ". The first election of a restored cluster needs all members"
        : !best.last ? ". The members are empty: if the cluster has had data, restore a backup"
                     : ""));
  }

  [[nodiscard]] std::string silence_of(const member& m) const {
    std::string text = fmt::format("{} does not answer at {}", node(m.id), word(m.address));
    for (const member_report& r : all_.reports) {
      if (r.address != m.address) continue;
      if (!r.silent) text += fmt::format(" ({} answers there)", node(r.node.id));
      const bool just_silent = r.silent.code == errc::unreachable || r.silent.code == errc::timed_out;
      if (r.silent && !just_silent) text += fmt::format(" ({})", cause_of_silence(r));
    }
    if (works(m.id))
      return fmt::format("{}, but {} it: check the network from this machine to that member", text,
                         leader_ ? "the leader hears from" : node(all_.best().node.id) + " is connected to");
    if (const peer_metrics* const known = all_.best().figures.peer(m.id); known && all_.from_outside())
      text += fmt::format(", and {} {} it", node(all_.best().node.id),
                          !known->connected ? "has no connection to"
                          : leader_         ? "gets no timely answers from"
                                            : "only has an open connection to");
    if (!members_.is_voter(m.id)) return text + "; it is a learner, so writes don't need it";
    return text + (all_.leader_id() && to_spare() == 0 ? "; one more failure stops all writes" : "");
  }

  std::string answers() {
    for (const node_id id : members_.ids()) {
      const member_report* const r = all_.answer_of(id);
      const peer_metrics* const seen = all_.seen_by_leader(id);
      if (all_.is_out_of_reach(id)) continue;
      if (!r)
        problem(silence_of(*members_.find_member(id)));
      else if (r->node.problem)
        problem(own_problem(*r));
      else if (r->node.refused_by)
        problem(
            fmt::format("{1} rejects {0}, because the data directory of {0} was replaced: put the "
                        "original directory back (never an older copy){2}",
                        node(id), node(r->node.refused_by),
                        all_.leader_id() ? ", or remove " + node(id) + " and let it join again" : ""));
      else if (seen && !seen->healthy && (!seen->lagging || !seen->connected))
        problem(
            fmt::format("{} runs, but the leader hasn't heard from it for {}: check the network between them",
                        node(id), time_in_words(seen->silence)));
    }
    if (std::string reach = reach_in_words(all_); !reach.empty()) return skip(std::move(reach));
    return answered_.size() == 1 ? "the only member answers"
                                 : fmt::format("all {} members answer", answered_.size());
  }

  std::string spare() {
    const std::ptrdiff_t voters = std::ssize(members_.incoming), good = working(members_.incoming);
    // A follower knows only its own connections, and a process that hangs keeps its connections open.
    const auto answers_here = [this](const member& m) { return all_.answer_of(m.id) != nullptr; };
    const bool is_hearsay = !leader_ && (all_.from_outside() || all_.is_heard(all_.best().node.leader)) &&
                            !std::all_of(members_.incoming.begin(), members_.incoming.end(), answers_here);
    if (is_hearsay && to_spare() != 0)
      return skip("only the leader knows how many voters work, and this machine reaches no leader");
    if (to_spare() > 0)
      return counted(static_cast<std::uint64_t>(to_spare()), "voter") + " may fail without losing the quorum";
    if (good == voters && voters < 3)
      return problem(
          fmt::format("with {}, any failure stops all writes: use three voters to tolerate one failure",
                      counted(members_.incoming.size(), "voter")));
    return problem(fmt::format(
        "{} of {} voters {}: {}", good, voters, good == 1 ? "works" : "work",
        to_spare() == 0 ? "one more failure loses the quorum" : "that is not a majority, so writes fail"));
  }

  std::string members() {
    for (const machine_problem& one : all_.machines)
      problem(fmt::format("the process {} reports a problem with {}: {}", word(one.process), node(one.id),
                          one.text.empty() ? "see its log" : one.text));
    if (members_.joint() || all_.best().node.change_under_way)
      problem("a membership change is in progress: if it doesn't finish, look for an unreachable member");
    for (const member_report& r : all_.reports) {
      if (r.silent.code == errc::wrong_cluster || (!r.silent && !same_cluster(r, all_.best())))
        problem(
            fmt::format("a member of another cluster answers at {}: check that address in --address and in "
                        "`confman members`",
                        word(r.address)));
      else if (!r.silent && !members_.contains(r.node.id) && r.node.problem)
        problem(own_problem(r));
      else if (!r.silent && !members_.contains(r.node.id))
        problem(fmt::format("{} is running at {} but is not a member: it was removed, or hasn't joined yet",
                            node(r.node.id), word(r.address)));
    }
    return counted(members_.incoming.size(), "voter") + " and " +
           counted(members_.learners.size(), "learner");
  }

  std::string lag() {
    if (!leader_)
      return skip("only the leader knows the replication lag, and this machine reaches no leader");
    for (const peer_metrics& p : leader_->figures.peers) {
      if (p.lag_entries == 0 || (!p.lagging && p.lag < long_lag)) continue;
      // A new leader counts the whole log for a follower that hasn't answered it yet.
      const std::string behind = p.match ? counted(p.lag_entries, "entry", "entries") + " behind" : "behind";
      problem(
          fmt::format("{} is {}, and has been lagging for {}{}", node(p.id), behind, time_in_words(p.lag),
                      p.needs_snapshot ? "; it needs a snapshot, which the leader sends automatically" : ""));
    }
    return "no member is behind";
  }

  std::string states() {
    std::map<std::uint64_t, std::map<std::string, std::vector<std::string>>> by_revision;
    const std::vector<const member_report*> holders = all_.holders();
    bool same = true;
    for (const member_report* r : holders) {
      if (r->hides_hash) return skip("comparing the members' keys needs a role that may read all keys");
      by_revision[r->hash_revision][fmt::format("hash {:016x}", r->state_hash)].push_back(node(r->node.id));
      same = same && r->state_hash == holders[0]->state_hash;
    }
    for (const auto& [revision, by_hash] : by_revision)
      if (by_hash.size() > 1)
        return problem(
            fmt::format("the members hold different keys at revision {}: {}. Take a backup of each "
                        "(`confman backup FILE --stale -a ADDRESS`), then replace the member that differs",
                        revision, groups(by_hash)));
    if (holders.size() < 2) return skip("no second member has answered with keys to compare");
    if (!same)
      return skip(
          "could not compare the members: they were at different revisions on every attempt. Set the option "
          "history_bytes on the members, so that they keep past revisions to compare");
    return fmt::format("{} members hold the same {}{}", holders.size(),
                       counted(holders[0]->figures.keys, "key"),
                       all_.is_partitioned() ? " in the config space" : "");
  }

  std::string disk() {
    for (const member_report* r : answered_) {
      if (r->figures.disk_is_low)
        problem(
            fmt::format("the volume of {} has only {} free, and the member stops if it fills up: free some "
                        "space outside its data directory, or enlarge the volume",
                        node(r->node.id), size_in_words(r->figures.disk_free_bytes.value_or(0))));
      if (r->figures.disk_is_damaged)
        problem(
            fmt::format("{} is replacing a damaged file, which its log names: do not restart it yet, and "
                        "check its disk",
                        node(r->node.id)));
      const histogram& syncs = r->figures.disk_sync_duration;
      std::uint64_t slow = syncs.count();
      for (std::size_t i = 0; histogram::bounds[i] <= slow_sync; ++i) slow -= syncs.buckets[i];
      if (slow >= least_slow_syncs && slow > syncs.count() / 100)
        problem(
            fmt::format("the disk of {} is slow: since the member started, {} of {} took longer than {}. "
                        "Check what else uses the disk",
                        node(r->node.id), slow, counted(syncs.count(), "sync"), time_in_words(slow_sync)));
    }
    return of_those_asked("no disk is slow");
  }

  std::string bounds() {
    for (const member_report* r : answered_) {
      for (std::size_t i = 0; i < queue_kind_count; ++i) {
        const auto kind = static_cast<queue_kind>(i);
        const queue_use q = r->figures.queue(kind);
        if (!is_nearly_full(q.used, q.bound)) continue;
        if (kind == queue_kind::state && r->host)
          problem(
              fmt::format("the config space of {} uses {} of {}; puts to it fail once it is full: erase keys "
                          "with --space "
                          "config, or raise partitioning.max_config_bytes on every host",
                          node(r->node.id), size_in_words(q.used), size_in_words(q.bound)));
        else if (kind == queue_kind::state)
          problem(
              fmt::format("the map of {} uses {} of {}; puts fail once it is full: erase keys, or raise "
                          "max_state_bytes on every member",
                          node(r->node.id), size_in_words(q.used), size_in_words(q.bound)));
        else
          problem(fmt::format(
              "the queue \"{}\" of {} holds {}, and its limit is {}: work arrives faster than "
              "the member can process it. Reduce the load, or see \"Queues\" in the metrics reference",
              to_string(kind), node(r->node.id), q.used, q.bound));
      }
      const host_usage usage = r->host ? r->host->health.usage : host_usage();
      if (is_nearly_full(usage.largest_partition_bytes, usage.partition_limit_bytes))
        problem(fmt::format(
            "a partition on {} uses {} of {}; puts to it fail once it is full: erase keys, or raise "
            "max_state_bytes on every host",
            node(r->node.id), size_in_words(usage.largest_partition_bytes),
            size_in_words(usage.partition_limit_bytes)));
    }
    return of_those_asked("no queue and no map is near its limit");
  }

  std::string certificates() {
    auto first = std::chrono::seconds::max();
    const auto look = [&](std::chrono::seconds issued, std::chrono::seconds end, const std::string& whose) {
      if (end == 0s) return;
      end = std::clamp(end, 0s, all_.now + 1000 * 365 * 86400s);
      const std::chrono::seconds left = end - all_.now, lifetime = end - std::clamp(issued, 0s, end);
      first = std::min(first, left);
      if (left <= 0s)
        problem(fmt::format("{} expired {} ago, and new connections fail: renew it", whose,
                            time_in_words(-left)));
      else if (left < certificate_notice && left <= lifetime / 4)  // The member warns by the same rule.
        problem(fmt::format("{} expires in {}: renew it", whose, time_in_words(left)));
    };
    for (const member_report* r : answered_) {
      look(r->certificate_issued, r->figures.certificate_expiry, "the certificate of " + node(r->node.id));
      look(r->authority_issued, r->figures.authority_expiry,
           fmt::format("a CA that {} trusts", node(r->node.id)));
    }
    if (first == std::chrono::seconds::max())
      return all_.best().authority_id != 0 ? "the members use a secret, which does not expire"
                                           : skip("the members don't use TLS");
    return of_those_asked("the earliest certificate expiry is in " + time_in_words(first));
  }

  std::string versions() {
    std::map<std::string, std::vector<std::string>> by_version;
    for (const member_report* r : answered_) by_version[word(r->version)].push_back(node(r->node.id));
    if (by_version.size() > 1)
      return problem("the versions differ: " + groups(by_version) + ". Finish the upgrade");
    return of_those_asked("all run " + word(all_.best().version));
  }

  std::string leases() {
    if (all_.best().client_leases == 0) return "no client holds a lease";
    const std::optional<lease_counts> counts = count_leases(all_);
    if (!counts) return skip("the connections of lease holders can be counted only if all members answer");
    std::string held = "clients hold " + counted(counts->leases, "lease");
    if (members_.ids().size() == 1) return held;
    if (counts->missing == 0) return held + ", and renew each through two members";
    std::string lacking =
        fmt::format("{}, but lack {} to a second member", held, counted(counts->missing, "connection"));
    if (!all_.holders_reconnect) return lacking;
    return problem(lacking + ": they are still reconnecting, so wait before you restart another member");
  }

  // The removal of a CA closes all its connections together, and their holders may not all reconnect in time.
  std::string rotation() {
    for (const node_id id : members_.ids()) {
      const member_report* const r = all_.answer_of(id);
      if (!r || r->authority_id == 0)
        problem(
            fmt::format("the CA of {} is unknown: the member must answer, use TLS, and run confman 0.3 or "
                        "later",
                        node(id)));
      else if (r->authority_id != all_.rotated_to)
        problem(
            fmt::format("the certificates of {} and of this command have different CAs: give both a "
                        "certificate from the new CA",
                        node(id)));
      else if (r->holders_on_other_authority != 0)
        problem(fmt::format(
            "at {}, lease holders have {} on the old CA: give every client and reader a new "
            "certificate. A holder reconnects about 75 s later, unless it always has calls "
            "pending or reaches only one member; restart such a holder. If a key was stolen, "
            "remove the old CA without waiting longer, because the thief may be one of these holders",
            node(id), counted(r->holders_on_other_authority, "connection")));
    }
    return "all members and lease holders use the CA of this command's certificate";
  }

  const survey& all_;
  const configuration& members_;
  const member_report* const leader_;
  std::vector<const member_report*> answered_;
  std::string_view current_;
  std::vector<finding> found_;
};

}  // namespace

const member_report* survey::leader() const {
  const member_report& first = best();
  return first.node.role == role::leader ? &first : nullptr;
}

const member_report& survey::best() const {
  const auto rank = [](const member_report& r) {
    return std::tuple(!r.silent, r.node.role == role::leader, r.node.term, r.node.last);
  };
  return *std::max_element(reports.begin(), reports.end(),
                           [&](const member_report& a, const member_report& b) { return rank(a) < rank(b); });
}

const member_report* survey::answer_of(node_id id) const {
  const member_report& first = best();
  if (first.node.id == id) return &first;
  for (const member_report& r : reports)
    if (!r.silent && r.node.id == id && same_cluster(r, first)) return &r;
  return nullptr;
}

std::vector<const member_report*> survey::holders() const {
  std::vector<const member_report*> found;
  for (const node_id id : members().ids()) {
    const member_report* const r = answer_of(id);
    if (r && !r->node.refused_by && (r->node.applied || !best().node.applied)) found.push_back(r);
  }
  return found;
}

const peer_metrics* survey::seen_by_leader(node_id id) const {
  const member_report* const first = leader();
  return first ? first->figures.peer(id) : nullptr;
}

bool survey::is_heard(node_id id) const {
  const member_report& witness = best();
  const peer_metrics* const peer = witness.figures.peer(id);
  if (!peer || !peer->connected) return false;
  if (leader()) return peer->healthy;
  const peer_metrics* const followed = witness.figures.peer(witness.node.leader);
  return followed && followed->connected;
}

bool survey::from_outside() const {
  return std::none_of(reports.begin(), reports.end(), [this](const member_report& r) {
    const member* const listed_as = r.silent ? nullptr : members().find_member(r.node.id);
    return listed_as && listed_as->address == r.address;
  });
}

bool survey::is_out_of_reach(node_id id) const {
  return !answer_of(id) && is_heard(id) && from_outside();
}

node_id survey::leader_id() const {
  const node_status& known = best().node;
  if (leader()) return known.id;
  return is_out_of_reach(known.leader) ? known.leader : node_id();
}

standby_observer::verdict standby_observer::observe(const survey& all,
                                                    std::chrono::steady_clock::time_point now) {
  const lease_counts counts = count_leases(all).value_or(lease_counts{});
  // A new lease counts only after its first renewals, and a member accepts so few connections in a second.
  constexpr std::uint64_t few = 100;
  if (counts.missing <= std::max(few, counts.leases / 100)) return missing_ = 0, verdict::settled;
  if (missing_ == 0) began_ = now;
  // A lease that ends also lowers `missing`, and a new one also raises `connections`.
  if (missing_ == 0 || (counts.missing < missing_ && counts.connections > connections_))
    missing_ = counts.missing, connections_ = counts.connections, progressed_ = now;
  if (now - progressed_ >= period) return verdict::settled;
  return now - began_ < period ? verdict::undecided : verdict::reconnecting;
}

std::string waiting_to_join(node_id id) {
  return fmt::format(
      "{} was started with `join`, and no cluster has accepted it yet: check that the members which it lists "
      "are running and have a leader. If every member was started with `join`, there is no cluster: to "
      "bootstrap one, restart them without `join`",
      node(id));
}

std::vector<finding> examine(const survey& all) {
  return examination(all).run();
}

std::vector<std::string> warnings(const survey& all) {
  std::vector<std::string> found;
  if (const std::string reach = reach_in_words(all); !reach.empty() && !all.is_partitioned())
    found.push_back(fmt::format("{}; the table shows what {} knows", reach, node(all.best().node.id)));
  if (std::string quotas = different_quotas(all); !quotas.empty()) found.push_back(std::move(quotas));
  if (std::string exposed = open_member_ports(all); !exposed.empty()) found.push_back(std::move(exposed));
  return found;
}

}  // namespace confman::cli
