#pragma once

#include <algorithm>
#include <tuple>
#include <utility>

#include "confman/detail/core/quorum.hpp"
#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/health/health_view.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

// --- hosts

CONFMAN_DECL std::optional<std::size_t> health_view::index_of(node_id id) const noexcept {
  const std::vector<host_health>& hosts = health_.hosts;
  const auto at =
      std::partition_point(hosts.begin(), hosts.end(), [id](const host_health& h) { return h.id < id; });
  if (at == hosts.end() || at->id != id) return std::nullopt;
  return static_cast<std::size_t>(at - hosts.begin());
}

// A group may still list a host that has left the cluster.
CONFMAN_DECL bool health_view::is_silent(node_id id) const noexcept {
  const std::optional<std::size_t> at = index_of(id);
  return !at || health_.hosts[*at].liveness == host_liveness::silent;
}

// Returns the host's current report, or null. Call it only inside see_groups().
CONFMAN_DECL const health_report* health_view::report_by(node_id id) const noexcept {
  const std::optional<std::size_t> at = index_of(id);
  return at ? notes_[*at].current.report : nullptr;
}

CONFMAN_DECL bool health_view::see_hosts(const host& below) {
  const shard_map& map = below.shards();
  const bool known = !map.shards.empty() && map.find(below.self());
  bool changed = std::exchange(health_.known, known) != known;
  health_.observer = below.self();
  std::vector<node_id> ids;
  if (known) {
    for (const shard_host& h : map.hosts) ids.push_back(h.id);
  } else {
    ids = below.find(meta_group)->core().members().ids();
    if (std::find(ids.begin(), ids.end(), below.self()) == ids.end()) ids.push_back(below.self());
    std::sort(ids.begin(), ids.end());
  }
  changed = changed || ids.size() != health_.hosts.size();
  health_.hosts.resize(ids.size());
  notes_.resize(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) {
    host_health& h = health_.hosts[i];
    const auto before = std::tuple(h.id, h.liveness, h.format);
    const bool self = ids[i] == below.self();
    const host_peer* const p = self ? nullptr : below.peer(ids[i]);
    const bool heard = p && p->speaks;
    h.id = ids[i];
    h.liveness = self || heard ? host_liveness::live : host_liveness::unknown;
    if (!self && (!p || p->silent || (heard && p->broken))) h.liveness = host_liveness::silent;
    h.format = self ? below.options().format : heard ? p->reads : format_number{0};
    h.boot = self ? below.options().group.raft.boot : heard ? p->boot : 0;
    h.stopping = p && p->stopping;
    h.silence = tick_ * static_cast<health_time::rep>(p ? below.now() - p->heard_at : 0);
    changed = changed || before != std::tuple(h.id, h.liveness, h.format);
  }
  return changed;
}

// Each observer times the reservation itself, so the hosts' clocks need not agree.
CONFMAN_DECL void health_view::see_reservation(const host& below, health_time now) {
  const std::optional<map_entry> stored = below.state(meta_group)->get(stop_reservation_key);
  const std::uint64_t revision = stored ? stored->modify_revision() : 0;
  if (std::exchange(health_.reservation_revision, revision) != revision) reserved_at_ = now;
  health_.reserved_stop = {};
  if (!stored || now - reserved_at_ >= stop_reservation_time) return;
  for (const host_health& h : health_.hosts)
    if (reserves_stop(stored->value(), h)) health_.reserved_stop = h.id;
}

// --- groups

// The result is indexed by group. A deposed leader may still claim a group, so the highest term wins.
CONFMAN_DECL std::vector<health_view::claim> health_view::collect_claims(
    const host& below, const std::function<current_report(node_id)>& report_of) {
  std::vector<claim> claims(group_of(below.partitions()).value());
  links_broken_ = false;
  for (std::size_t i = 0; i < health_.hosts.size(); ++i) {
    host_health& h = health_.hosts[i];
    const current_report current = h.liveness == host_liveness::live ? report_of(h.id) : current_report{};
    notes_[i] = {current, std::nullopt};
    h.replicas = h.leads = h.replicas_behind = h.replicas_unknown = 0;
    h.lag_entries = 0;
    h.reports = current.report != nullptr;
    h.disk_stalled = h.reports && current.report->disk_stalled_since.has_value();
    if (!current.report) continue;
    for (const node_id id : current.report->unheard) links_broken_ = links_broken_ || !is_silent(id);
    for (const reported_group& led : current.report->led) {
      if (led.group.value() >= claims.size()) break;
      const group* const local = below.find(led.group);
      if (local && local->core().term() > led.term) continue;
      claim& best = claims[led.group.value()];
      if (!best.led || best.led->term < led.term) best = {&led, h.id, current.offset};
    }
  }
  return claims;
}

CONFMAN_DECL void health_view::see_groups(const host& below, health_time now, const host_usage& usage,
                                          const std::function<current_report(node_id)>& report_of) {
  const std::vector<claim> claims = collect_claims(below, report_of);
  const shard_map& map = below.shards();
  health_.usage = usage;
  judge(below, meta_group, claims[meta_group.value()], health_.directory);
  health_.failure_tolerance = health_.directory.failure_tolerance();
  health_.partitions.resize(health_.known ? map.shards.size() : 0);
  health_.partition_counts = {};
  health_.moves.clear();
  for (partition_id p = 0; p < health_.partitions.size(); ++p) {
    const shard& s = map.shards[p];
    group_health& g = health_.partitions[p];
    // Each generation stands for a replica that was added, so a removed host does not lower the target.
    const std::size_t possible = std::max(map.hosts.size(), map.founders.size() + s.generations);
    g.wanted = static_cast<std::uint32_t>(std::min<std::size_t>(map.replicas, possible));
    const claim& by = claims[group_of(p).value()];
    judge(below, group_of(p), by, g);
    count_partition(g);
    if (s.moving) {
      see_move(s, p, by, now);
    } else if (moves_.erase(p) != 0) {
      ++health_.move_counts.finished;
      any_progress_at_ = now;
    }
  }
  const auto heard = std::count_if(health_.hosts.begin(), health_.hosts.end(),
                                   [](const host_health& h) { return h.liveness != host_liveness::silent; });
  health_.cut_off = health_.known && 2 * heard <= std::ssize(health_.hosts) &&
                    health_.directory.live_voters < majority(health_.directory.voters);
}

// Returns the leader of release 0.2.0 that the host reports to follow in this group, or 0.
CONFMAN_DECL node_id health_view::old_leader_of(group_id id, node_id follower) const noexcept {
  const health_report* const own = report_by(follower);
  if (!own) return {};
  const auto at = std::partition_point(own->old_leaders.begin(), own->old_leaders.end(),
                                       [id](const reported_leader& old) { return old.group < id; });
  if (at == own->old_leaders.end() || at->group != id) return {};
  return is_silent(at->leader) || report_by(at->leader) ? node_id() : at->leader;
}

// Lists the replicas of a group whose leader has not reported. Returns true if it may have a leader.
CONFMAN_DECL bool health_view::infer(const host& below, group_id id, group_health& g) const {
  const group* const local = below.find(id);
  const shard* const s = id == meta_group ? nullptr : &below.shards().shards[partition_of(id)];
  if (!s || (s->moving && local && !local->core().members().incoming.empty())) {
    const configuration& members = local->core().members();
    for (const node_id on : members.ids()) g.replicas.push_back({on, members.is_voter(on)});
  } else {
    // While a partition moves, its newest replica and all surplus ones are probably still learners.
    for (const shard_replica& r : s->replicas) {
      const auto older =
          std::count_if(s->replicas.begin(), s->replicas.end(), [&](const shard_replica& other) {
            return other.generation < r.generation && !is_superseded(*s, other);
          });
      const bool is_new =
          r.generation == s->generations || static_cast<std::size_t>(older) >= below.shards().replicas;
      g.replicas.push_back({r.host, !s->moving || r.generation == 0 || !is_new});
    }
  }
  std::sort(g.replicas.begin(), g.replicas.end(),
            [](const replica_health& a, const replica_health& b) { return a.host < b.host; });
  if (local && !is_silent(local->core().leader())) g.leader = local->core().leader();
  for (const replica_health& r : g.replicas)
    if (!g.leader) g.leader = old_leader_of(id, r.host);
  // A voter that reports would name a leader of release 0.2.0, but not a newer one whose report is missing.
  bool reporting_voter = false, old_voter = false, missing_report = false;
  for (replica_health& r : g.replicas) {
    // A follower quiesces only if it has its leader's whole log.
    if (r.host == g.leader || (r.host == below.self() && g.leader && below.quiesced(id)))
      r.state = replica_state::caught_up;
    const std::optional<std::size_t> at = index_of(r.host);
    if (!r.voter || !at || is_silent(r.host)) continue;
    const host_health& h = health_.hosts[*at];
    if (h.reports)
      reporting_voter = reporting_voter || !report_by(r.host)->starting;
    else
      (sends_no_reports(h.format) ? old_voter : missing_report) = true;
  }
  const bool votes_here = local && local->core().members().is_voter(below.self());
  return g.leader || (!votes_here && (missing_report || (old_voter && !reporting_voter)));
}

// Without a report of the leader, only a follower itself can tell that it has yet to catch up since its
// start, or that it does not follow a leader of release 0.2.0.
CONFMAN_DECL void health_view::judge_unreported(group_id id, group_health& g) {
  const host_health* const leader = health_.find(g.leader);
  const bool old_leader = leader && sends_no_reports(leader->format);
  for (replica_health& r : g.replicas) {
    judge_replica(id, std::nullopt, r);
    const std::optional<std::size_t> at = index_of(r.host);
    const health_report* const own = report_by(r.host);
    if (!at || !own || r.state != replica_state::unknown) continue;
    if (!own->starting && (!old_leader || old_leader_of(id, r.host) == g.leader)) continue;
    r.state = replica_state::behind;
    if (!r.voter && id != meta_group) continue;
    --health_.hosts[*at].replicas_unknown;
    ++health_.hosts[*at].replicas_behind;
  }
}

CONFMAN_DECL void health_view::judge(const host& below, group_id id, const claim& by, group_health& g) {
  g.replicas.clear();
  g.leader = by.leader;
  g.reported = by.led != nullptr;
  const bool may_have_leader = by.led || infer(below, id, g);
  if (by.led) {
    for (const reported_replica& r : by.led->replicas) {
      g.replicas.push_back({r.host, r.voter, r.heard ? replica_state::caught_up : replica_state::silent});
      std::optional<reported_lag> lag = r.lag;
      if (lag) lag->since += by.offset;
      judge_replica(id, lag, g.replicas.back());
    }
  } else {
    judge_unreported(id, g);
  }
  if (links_broken_ && g.leader) judge_links(g);
  std::uint32_t unknown = 0, writing = 0;
  g.voters = g.live_voters = g.caught_up_voters = 0;
  for (const replica_health& r : g.replicas) {
    if (!r.voter) continue;
    ++g.voters;
    const std::optional<std::size_t> at = index_of(r.host);
    if (!at || r.state == replica_state::silent) continue;
    ++g.live_voters;
    if (!health_.hosts[*at].disk_stalled) ++writing;
    if (r.state == replica_state::caught_up) ++g.caught_up_voters;
    if (r.state == replica_state::unknown) ++unknown;
  }
  if (id == meta_group) g.wanted = g.voters;
  g.condition = !g.reported || g.caught_up_voters < g.wanted ? group_condition::unknown  //
                                                             : group_condition::healthy;
  if (g.caught_up_voters + unknown < g.wanted) g.condition = group_condition::under_replicated;
  if (!may_have_leader) g.condition = group_condition::no_leader;
  if (writing < majority(g.voters)) g.condition = group_condition::no_majority;
}

// Corrects what the leader says about a replica by what its own host says, and counts it for that host.
CONFMAN_DECL void health_view::judge_replica(group_id id, std::optional<reported_lag> lag,
                                             replica_health& r) {
  const std::optional<std::size_t> at = index_of(r.host);
  if (is_silent(r.host)) r.state = replica_state::silent;
  if (!at) return;
  host_health& h = health_.hosts[*at];
  host_notes& notes = notes_[*at];
  if (const health_report* const own = notes.current.report) {
    const auto add = [&](health_time since, std::uint64_t entries) {
      since += notes.current.offset;
      lag = lag ? reported_lag{std::min(lag->since, since), lag->entries + entries}
                : reported_lag{since, entries};
    };
    if (own->disk_stalled_since) add(*own->disk_stalled_since, 0);
    const auto backlog = std::partition_point(own->backlogs.begin(), own->backlogs.end(),
                                              [id](const reported_backlog& b) { return b.group < id; });
    if (backlog != own->backlogs.end() && backlog->group == id) add(backlog->lag.since, backlog->lag.entries);
  }
  if (r.state != replica_state::silent) {
    // A host of release 0.2.0 never reports, so only its leader's report counts.
    if (!h.reports && !sends_no_reports(h.format)) r.state = replica_state::unknown;
    if (lag) r.state = replica_state::behind;
  }
  if (lag) r.lag_entries = lag->entries;
  if (!r.voter && id != meta_group) return;
  ++h.replicas;
  // If only the leader does not hear the host, its replica has not fallen behind yet, but would.
  if (r.state == replica_state::unknown ||
      (r.state == replica_state::silent && !lag && h.liveness != host_liveness::silent))
    ++h.replicas_unknown;
  if (!lag) return;
  ++h.replicas_behind;
  h.lag_entries += lag->entries;
  notes.behind_since = std::min(notes.behind_since.value_or(lag->since), lag->since);
}

// A voter that does not hear the leader takes no part, although the leader may hear it. Two followers that do
// not hear each other cannot replace the leader together, so only one of them counts.
CONFMAN_DECL void health_view::judge_links(group_health& g) {
  const auto misses = [this](node_id listener, node_id speaker) {
    const health_report* const own = report_by(listener);
    return own && std::binary_search(own->unheard.begin(), own->unheard.end(), speaker);
  };
  const auto may_work = [&g](const replica_health& r) {
    return r.state == replica_state::caught_up || (r.state == replica_state::unknown && !g.reported);
  };
  const auto discount = [this](replica_health& r) {
    const std::optional<std::size_t> at = index_of(r.host);
    if (at && r.state != replica_state::unknown) ++health_.hosts[*at].replicas_unknown;
    r.state = replica_state::silent;
  };
  std::size_t voters = 0;
  std::vector<replica_health*> fit;
  for (replica_health& r : g.replicas) {
    if (r.voter) ++voters;
    if (!r.voter || !may_work(r)) continue;
    if (misses(r.host, g.leader))
      discount(r);
    else
      fit.push_back(&r);
  }
  const auto broken_links = [&](const replica_health* r) {
    return std::count_if(fit.begin(), fit.end(), [&](const replica_health* other) {
      return r->host != g.leader && (misses(r->host, other->host) || misses(other->host, r->host));
    });
  };
  // The leader still reaches all of them, so the group keeps its majority.
  while (fit.size() > majority(voters)) {
    const auto worst = std::max_element(fit.begin(), fit.end(), [&](const auto* a, const auto* b) {
      return broken_links(a) < broken_links(b);
    });
    if (broken_links(*worst) == 0) return;
    discount(**worst);
    fit.erase(worst);
  }
}

CONFMAN_DECL void health_view::count_partition(const group_health& g) {
  partition_totals& n = health_.partition_counts;
  const std::array counts{&n.healthy, &n.unknown, &n.under_replicated, &n.no_leader, &n.no_majority};
  ++*counts[static_cast<std::size_t>(g.condition)];
  health_.failure_tolerance = std::min(health_.failure_tolerance, g.failure_tolerance());
  if (const std::optional<std::size_t> at = index_of(g.leader)) ++health_.hosts[*at].leads;
}

// --- moves

// Returns the host whose replica the move fills next, or has filled last, or 0.
[[nodiscard]] inline node_id target_of_move(const shard& s, const group_health& g) {
  node_id newest, absent;
  for (const shard_replica& place : s.replicas) {
    if (place.leaving) continue;
    const replica_health* const r = g.find(place.host);
    if (r && !r->voter) return place.host;
    if (!r && !absent) absent = place.host;
    if (place.generation != 0 && place.generation == s.generations) newest = place.host;
  }
  return absent ? absent : newest;
}

CONFMAN_DECL void health_view::see_move(const shard& s, partition_id partition, const claim& by,
                                        health_time now) {
  const group_health& g = health_.partitions[partition];
  move_health& m = health_.moves.emplace_back();
  m.partition = partition;
  m.to = target_of_move(s, g);
  for (const shard_replica& place : s.replicas)
    if (place.leaving && !m.from) m.from = place.host;
  const replica_health* const target = g.find(m.to);
  const bool fills = m.to && !(target && target->voter);
  move_notes& notes = moves_[partition];
  notes.blocked = g.condition >= group_condition::no_leader || (fills && is_silent(m.to));
  if (notes.blocked) {
    m.phase = move_phase::waiting;
  } else if (by.led) {
    m.phase = fills ? move_phase::waiting : move_phase::finishing;
    for (const reported_replica& r : by.led->replicas) {
      if (r.host != m.to || !r.fill) continue;
      m.phase = r.fill->snapshot ? move_phase::copying : move_phase::catching_up;
      m.total = r.fill->total;
      m.done = std::min(r.fill->done, m.total);
    }
  }
  // A new leader starts the transfer again.
  if (std::exchange(notes.to, m.to) != m.to ||
      (g.leader && std::exchange(notes.leader, g.leader) != g.leader))
    notes.furthest = {};
  std::optional<std::uint64_t>& furthest = notes.furthest[static_cast<std::size_t>(m.phase)];
  if (furthest && *furthest >= m.done) return;
  furthest = m.done;
  notes.progressed_at = any_progress_at_ = now;
}

CONFMAN_DECL void health_view::advance(health_time now) {
  for (std::size_t i = 0; i < health_.hosts.size(); ++i) {
    host_health& h = health_.hosts[i];
    h.lag = std::max(now - notes_[i].behind_since.value_or(now), health_time(0));
    h.lagging = h.liveness == host_liveness::live && h.lag >= lagging_from * election_;
  }
  move_totals& totals = health_.move_counts;
  totals = {static_cast<std::uint32_t>(health_.moves.size()), 0, health_.moves.empty() ? 0 : totals.finished};
  const health_time limit = stalled_from * election_;
  for (move_health& m : health_.moves) {
    const move_notes& notes = moves_.at(m.partition);
    const bool queued = m.phase == move_phase::waiting && !notes.blocked && now - any_progress_at_ < limit;
    m.idle = now - notes.progressed_at;
    m.stalled = m.idle >= limit && !queued && m.phase != move_phase::unknown;
    if (m.stalled) ++totals.stalled;
    (m.phase == move_phase::copying ? totals.bytes_left : totals.entries_left) += m.total - m.done;
  }
}

}  // namespace confman::detail
