#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/group/metadata_exchange.hpp"

namespace confman::detail {

CONFMAN_DECL metadata_exchange::metadata_exchange(const raft_core& core, group_owner& owner,
                                                  host_activity& hosts, format_number reads,
                                                  cluster_metadata stored)
    : core_(core), owner_(owner), hosts_(hosts), reads_(reads) {
  if (!enabled()) return;
  known_ = std::move(stored);
  // Only the bootstrap configuration can leave this member unbound without an entry in the log.
  const member* const me = core.members().find_member(core.options().self);
  if (!core.members_at() && me && !me->incarnation) known_.founder = true;
  heard(core.options().self, reads, 0);
}

CONFMAN_DECL bool metadata_exchange::knows_timeline(format_number leader_reads) const noexcept {
  if (!enabled() || known_.timeline || core_.role() == role::leader) return true;
  if (leader_reads != 0 && leader_reads < extended_messages_format) return true;
  return core_.leader() && told_by_leader_ == std::pair(core_.leader(), core_.term());
}

CONFMAN_DECL std::vector<member> metadata_exchange::too_old_for_leases() const {
  std::vector<member> old;
  for (const member_format& f : known_.formats) {
    if (f.reads >= extended_messages_format) continue;
    if (const member* const m = core_.members().find_member(f.id)) old.push_back(*m);
  }
  return old;
}

// The entry binds the electors' random incarnations, so its hash is unique to this bootstrap.
inline void metadata_exchange::derive_timeline() {
  const std::optional<chain_hash> hash =
      known_.founder && !known_.timeline ? core_.founding_hash() : std::nullopt;
  if (!hash) return;
  // With options.auto_join, a newcomer also began as a founder. It must not give an old cluster a timeline.
  const raft_options& self = core_.options();
  if (known_.joining && !(core_.members().is_voter(self.self) && is_bound({self.self, self.incarnation})))
    known_.founder = false;
  else
    known_.timeline = timeline_id(std::max<std::uint64_t>(hash->value(), 1));
  ++changes_;
}

CONFMAN_DECL void metadata_exchange::publish() {
  if (!enabled()) return;
  derive_timeline();
  if (std::exchange(published_, changes_) == changes_) return;
  const std::vector<member>& voters = core_.members().incoming;
  std::size_t known_voters = 0;
  for (const member_format& f : known_.formats)
    if (configuration::find(voters, f.id)) ++known_voters;
  offers_leases_ = 2 * known_voters > voters.size() && too_old_for_leases().empty();
  owner_.on_metadata(known_, offers_leases_);
}

// --- peers of other timelines

inline bool metadata_exchange::is_bound(const directory& who) const noexcept {
  const member* const m = core_.members().find_member(who.first);
  return m && m->incarnation && m->incarnation == who.second;
}

inline metadata_exchange::peer& metadata_exchange::peer_of(const message& m) {
  constexpr std::size_t most_peers = 256;
  const directory who{m.from, m.incarnation};
  if (peers_.size() >= most_peers && !peers_.contains(who))
    std::erase_if(peers_, [this](const auto& each) { return !is_bound(each.first); });
  return peers_[who];
}

CONFMAN_DECL std::error_code metadata_exchange::admit(const message& m, tick_count now) {
  if (!enabled()) return {};
  const directory sender{m.from, m.incarnation};
  if (const auto p = peers_.find(sender); p != peers_.end() && is_foreign(p->second))
    return errc::wrong_cluster;
  const bool bound = is_bound(sender);
  const bool leads =
      std::holds_alternative<append_request>(m.body) || std::holds_alternative<heartbeat>(m.body) ||
      std::holds_alternative<commit_notice>(m.body) || std::holds_alternative<snapshot_piece>(m.body) ||
      std::holds_alternative<timeout_now>(m.body) || std::holds_alternative<durable_notice>(m.body);
  if (leads && !bound && known_.timeline)
    if (const std::error_code unknown = admit_unbound_leader(m, now)) return unknown;
  const member* const listed = core_.members().find_member(m.from);
  if (m.reads != 0 && listed && (bound || !listed->incarnation)) heard(m.from, m.reads, now);
  return {};
}

// Raft follows any leader, because its configuration may be newer. Such a leader can replace this member's
// data, so it must first show that it has no other timeline.
inline std::error_code metadata_exchange::admit_unbound_leader(const message& m, tick_count now) {
  peer& p = peer_of(m);
  if (m.reads != 0) p.is_old = m.reads < extended_messages_format;
  if (p.is_old || (p.notice && (p.notice->timeline || p.notice->leads))) return {};
  if (now >= p.next_question) {
    p.next_question = now + core_.options().heartbeat_ticks;
    send(m.from, false);
  }
  return errc::busy;
}

inline void metadata_exchange::report_foreign(node_id id, peer& p, tick_count now) {
  constexpr tick_count between_reports = 200;  // election timeouts
  if (now < p.next_report) return;
  p.next_report = now + between_reports * core_.options().election_ticks;
  owner_.on_event(
      {errc::wrong_cluster,
       "node " + std::to_string(id.value()) +
           " belongs to another cluster with the same name, which was "
           "bootstrapped or restored separately: its timeline is " +
           std::to_string(p.notice->timeline.value()) + ", but this member's is " +
           std::to_string(known_.timeline.value()) +
           worded(
               ". This member ignores that node and keeps its data. Decide which cluster to keep, stop the "
               "members of the other one, and start them with [[options.join]] and empty directories")});
}

// --- notices

CONFMAN_DECL std::error_code metadata_exchange::receive(message&& m, tick_count now) {
  if (!enabled()) return {};
  derive_timeline();  // The answer must not deny a timeline whose entry was committed a moment ago.
  peer& p = peer_of(m);
  const metadata_notice& notice = p.notice.emplace(std::get<metadata_notice>(std::move(m.body)));
  if (is_foreign(p)) {
    report_foreign(m.from, p, now);
    if (!notice.is_answer) send(m.from, true);
    return errc::wrong_cluster;
  }
  if (is_bound({m.from, m.incarnation})) learn(notice, now);
  if (notice.leads && m.term >= core_.term()) {
    told_by_leader_ = {m.from, m.term};
    hosts_.reported(notice.hosts_write);
  }
  if (!notice.is_answer && (core_.role() == role::leader || knows_more_than(notice))) send(m.from, true);
  return {};
}

CONFMAN_DECL void metadata_exchange::before_send(const message& m, tick_count now) {
  if (!enabled()) return;
  if (std::holds_alternative<pre_vote_request>(m.body)) return send(m.to, false);
  if (!std::holds_alternative<heartbeat>(m.body)) return;
  // A follower that is not in step may just have started, and may wait for the notice.
  const progress* const follower = core_.progress_of(m.to);
  const bool in_step = follower && follower->state == progress_state::replicate;
  const tick_count pause = in_step ? core_.options().election_ticks : core_.options().heartbeat_ticks;
  const sent_notice next{{core_.term(), changes_, core_.committed_in_term(), hosts_.seen()}, now};
  sent_notice& last = sent_[m.to];
  if (last.content == next.content && now - last.at < pause) return;
  last = next;
  send(m.to, false);
}

inline void metadata_exchange::send(node_id to, bool is_answer) {
  owner_.send(core_.envelope(to, metadata_notice{known_.timeline, known_.replaces, known_.formats,
                                                 core_.committed_in_term(), hosts_.seen(), is_answer}));
}

inline bool metadata_exchange::knows_more_than(const metadata_notice& notice) const {
  if ((known_.timeline && !notice.timeline) || (!known_.replaces.empty() && notice.replaces.empty()))
    return true;
  return std::any_of(known_.formats.begin(), known_.formats.end(), [&notice](const member_format& own) {
    return std::find(notice.formats.begin(), notice.formats.end(), own) == notice.formats.end();
  });
}

inline void metadata_exchange::learn(const metadata_notice& notice, tick_count now) {
  if (notice.timeline && !known_.timeline) {
    known_.timeline = notice.timeline;
    ++changes_;
  }
  if (notice.timeline != known_.timeline && notice.timeline) return;
  if (known_.replaces.empty() && !notice.replaces.empty()) {
    known_.replaces = notice.replaces;
    ++changes_;
  }
  for (const member_format& theirs : notice.formats)
    if (theirs.reads != 0 && core_.members().contains(theirs.id)) merge(theirs, now);
}

// A session can outlast several changes, so each directory that has been the lowest one is kept.
inline void metadata_exchange::note_former_members() {
  constexpr std::size_t most = 16;
  former_member lowest;
  for (const node_id id : core_.members().ids())
    if (!lowest.incarnation) lowest = {id, core_.members().find_member(id)->incarnation};
  const former_member before = std::exchange(lowest_, lowest);
  if (!before.incarnation || before == lowest) return;
  std::erase(known_.former, before);
  if (known_.former.size() >= most) known_.former.erase(known_.former.begin());
  known_.former.push_back(before);
}

// A newcomer gets the leader's notice before the configuration that binds the leader.
CONFMAN_DECL void metadata_exchange::members_changed(tick_count now) {
  if (!enabled()) return;
  ++changes_;
  note_former_members();
  const auto is_gone = [this](node_id id) {
    return id != core_.options().self && !core_.members().contains(id);
  };
  std::erase_if(known_.formats, [&](const member_format& f) { return is_gone(f.id); });
  std::erase_if(heard_at_, [&](const auto& each) { return is_gone(each.first); });
  std::erase_if(sent_, [&](const auto& each) { return is_gone(each.first); });
  for (auto& [who, p] : peers_) {
    if (!p.notice || !is_bound(who)) continue;
    learn(*p.notice, now);
    p.notice->formats.clear();  // They would be wrong for a later member with the same id.
  }
}

// --- formats

inline member_format& metadata_exchange::entry_of(node_id id) {
  const auto found = std::find_if(known_.formats.begin(), known_.formats.end(),
                                  [id](const member_format& f) { return f.id == id; });
  return found != known_.formats.end() ? *found : known_.formats.emplace_back(member_format{id, 0, 0});
}

inline void metadata_exchange::heard(node_id id, format_number reads, tick_count now) {
  heard_at_[id] = now;
  member_format& own = entry_of(id);
  if (own.reads == reads) return;
  own = {id, reads, own.serial + 1};
  ++changes_;
}

// The higher serial wins, and then the older format. What a member has just said itself beats both.
inline void metadata_exchange::merge(const member_format& theirs, tick_count now) {
  member_format& own = entry_of(theirs.id);
  if (own.reads != 0 && std::pair(theirs.serial, own.reads) <= std::pair(own.serial, theirs.reads)) return;
  const auto at = heard_at_.find(theirs.id);
  const bool is_fresh =
      at != heard_at_.end() && now - at->second <= 2 * tick_count{core_.options().election_ticks};
  if (own.reads != theirs.reads && (is_fresh || theirs.id == core_.options().self))
    own.serial = theirs.serial + 1;
  else
    own = theirs;
  ++changes_;
}

}  // namespace confman::detail
