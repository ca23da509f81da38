// The client's core learns here which cluster and timeline it talks to, and who the members are.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

// A member of version 1 does not say when an address has changed, so the client asks this often.
inline constexpr std::chrono::seconds members_grow_old{30};

// --- what the owner knows

CONFMAN_DECL failure client_core::recall(const cluster_memory& earlier) {
  if (bad_options_) return {};
  const std::vector<std::string>& given = options_.addresses;
  if (!cluster_.empty() && cluster_ != earlier.name && cluster_ != earlier.cluster_option)
    return {errc::wrong_cluster,
            "it belongs to cluster " + detail::quoted(earlier.name) + ", not to " + detail::quoted(cluster_)};
  if (std::find_first_of(given.begin(), given.end(), earlier.addresses_option.begin(),
                         earlier.addresses_option.end()) == given.end())
    return {errc::wrong_cluster,
            worded("it was written by a client that had none of these [[client_options.addresses]]")};
  memory_ = earlier;
  cluster_ = earlier.name;
  cluster_id_ = earlier.id;
  timeline_ = earlier.timeline;
  roster_.recall(earlier);
  return {};
}

CONFMAN_DECL void client_core::remember() {
  if (options_.members_file.empty()) return;
  cluster_memory current{options_.cluster, options_.addresses, cluster_, cluster_id_, timeline_};
  roster_.describe(current);
  if (current.members.empty() || current == memory_) return;
  memory_ = std::move(current);
  owner_.on_learned(memory_);
}

CONFMAN_DECL void client_core::hear_of(std::vector<std::string> members) {
  heard_of_ = std::move(members);
  ask_for_turn();
}

CONFMAN_DECL void client_core::pin(std::string name, cluster_id id, timeline_id of_history) {
  pinned_ = {std::move(name), id, of_history};
  const bool renamed = !cluster_.empty() && !pinned_.name.empty() && cluster_ != pinned_.name;
  if (renamed) cluster_ = pinned_.name;
  const bool other_cluster = id && cluster_id_ ? id != cluster_id_ : renamed;
  if (!other_cluster && !known_to_differ(of_history, timeline_)) return;
  const bool knew_cluster = roster_.knows_cluster() || timeline_;
  forget_cluster();
  if (knew_cluster)
    change_timeline(nullptr, "the reader has moved to another cluster or timeline", loop_.now());
  ask_for_turn();
}

// --- welcomes

// The client trusts a member that claims to replace its cluster only at an address that the operator gave.
CONFMAN_DECL bool client_core::is_successor(const known_member& who, const protocol::welcome& welcome) const {
  const std::string& own = pinned_.name.empty() ? cluster_ : pinned_.name;
  return who.from == known_member::origin::given && !own.empty() && welcome.cluster != own &&
         welcome.replaces == own;
}

// A learned address may have passed to another cluster. Only a configured address can lead a client to a new
// cluster, and none can lead a reader's client away from the reader's.
CONFMAN_DECL failure client_core::check_cluster(const known_member& who,
                                                const protocol::welcome& welcome) const {
  if (failure other = who.from == known_member::origin::named ? failure() : check_kind(welcome)) return other;
  // Calls wait for the reader, which is about to follow too.
  if (is_successor(who, welcome))
    return pinned_.is_set()
               ? failure(errc::unreachable, "it belongs to cluster " + detail::quoted(welcome.cluster) +
                                                ", a successor that this reader has not followed yet")
               : failure();
  // A member that was dialed before the first one had told the name was asked for any cluster.
  if (!cluster_.empty() && welcome.cluster != cluster_)
    return {errc::wrong_cluster,
            "it is not a member of cluster " + detail::quoted(cluster_) +
                worded(", which this client connected to first. Remove the addresses of the wrong cluster, "
                       "and set [[client_options.cluster]] to the expected cluster name")};
  if (who.from == known_member::origin::named) return {};
  bool other = who.from == known_member::origin::learned && known_to_differ(welcome.id, cluster_id_);
  if (pinned_.is_set())
    other = (pinned_.id && welcome.id ? welcome.id != pinned_.id : welcome.cluster != pinned_.name) ||
            known_to_differ(welcome.timeline, pinned_.timeline);
  if (!other) return {};
  return {errc::wrong_cluster,
          "it belongs to another cluster, not to the one that this client has been using: correct the "
          "address, or restart this process if the cluster was replaced"};
}

CONFMAN_DECL void client_core::welcomed(client_link& from, const protocol::welcome& welcome,
                                        client_time now) {
  using identity = member_roster::identity;
  using relation = member_roster::relation;
  known_member& who = from.member;
  if (failure other = check_cluster(who, welcome)) return on_lost(from, std::move(other));
  const bool knew_cluster = roster_.knows_cluster() || timeline_;
  const bool succeeds = is_successor(who, welcome);
  if (succeeds) {
    forget_cluster();
    cluster_ = welcome.cluster;
  }
  const bool fit = welcome.leader && welcome.ready;
  const bool named = who.from == known_member::origin::named;
  const relation timelines = !timeline_ || !welcome.timeline ? relation::unknown
                             : timeline_ == welcome.timeline ? relation::equal
                                                             : relation::different;
  const bool known_to_reader =
      pinned_.is_set() && std::find(heard_of_.begin(), heard_of_.end(), who.address) != heard_of_.end();
  const identity is =
      named ? identity::same : roster_.identify(who, from.incarnations, fit, timelines, known_to_reader);
  if (is == identity::twin)
    return on_lost(from, {errc::wrong_cluster,
                          "it belongs to another cluster with the same name as the cluster that this client "
                          "connected to first. Correct the address, and give each cluster a unique name"});
  from.unidentified = is == identity::unknown;
  from.of_cluster = !named && !from.unidentified;
  if (from.of_cluster && welcome.id) cluster_id_ = welcome.id;
  if (from.of_cluster && (welcome.timeline || is == identity::replaced)) timeline_ = welcome.timeline;
  if (!named) partitioned_ = welcome.partitioned;
  if (!named && cluster_.empty()) cluster_ = welcome.cluster;
  roster_.stands_for(who, from.address_count());
  roster_.welcomed(who, welcome.member);
  roster_.heard(who, fit, now);
  learn(from, welcome.members, now);
  const std::string succession = who.name() + " belongs to cluster " + detail::quoted(cluster_) +
                                 ", which has replaced " + detail::quoted(welcome.replaces);
  if (is == identity::replaced)
    change_timeline(&from, who.name() + " belongs to a cluster that was bootstrapped again or restored", now);
  else if (succeeds && knew_cluster)
    change_timeline(&from, succession, now);
  else if (succeeds)
    log(severity::info, {std::error_code(), succession});
}

// Behind a load balancer, the second connection to an address can reach another process than the first.
CONFMAN_DECL void client_core::welcomed_bulk(client_link& from, const protocol::welcome& welcome) {
  const client_link& beside = *link_to(&from.member);
  const std::vector<std::uint64_t>& own = from.incarnations;
  const std::vector<std::uint64_t>& its = beside.incarnations;
  const bool shares = its.empty() || (welcome.timeline && welcome.timeline == beside.timeline) ||
                      std::find_first_of(own.begin(), own.end(), its.begin(), its.end()) != own.end();
  if (!shares || welcome.cluster != beside.welcome().cluster ||
      welcome.partitioned != beside.welcome().partitioned ||
      known_to_differ(welcome.timeline, beside.timeline))
    on_lost(from, {errc::unreachable,
                   "the connection for large values has reached another cluster than the first connection to "
                   "this address: check what is behind the address"});
}

// --- other answers

// Notes what an answer says about its member. Returns false if the core has closed the link because of that.
CONFMAN_DECL bool client_core::observe(client_link& from, const protocol::answer& answer, client_time now) {
  if (const auto* const watched = std::get_if<protocol::watch_answer>(&answer.body))
    return heard_timeline(from, watched->batch.timeline);
  if (const auto* const pong = std::get_if<protocol::pong>(&answer.body)) {
    if (!heard_timeline(from, pong->timeline) || !heard(from, pong->leader && pong->ready, now)) return false;
    from.revision = pong->revision;
    from.partitions = pong->partitions;
    from.ping_timeout.reset();
    if (pong->certificate_replaced || from.certificate_replaced()) plan_replacement(from, now);
    if (!from.bulk) check_lag(from, now);
    if (!from.bulk) check_members(from, *pong, now);
    timer_due_.reset();  // An idle client need not wake for the end of this ping's timeout.
  }
  if (const auto* const status = std::get_if<protocol::status_answer>(&answer.body);
      status && !answer.error) {
    if (!heard_timeline(from, status->timeline) || !heard(from, status->node.leader && status->ready, now))
      return false;
    learn(from, status->node.members, now);
  }
  return true;
}

// A member may learn its timeline after its welcome.
CONFMAN_DECL bool client_core::heard_timeline(client_link& from, timeline_id its) {
  if (!its || its == from.timeline) return true;
  from.timeline = its;
  if (from.unidentified || from.member.from == known_member::origin::named) return true;
  if (known_to_differ(its, timeline_) || known_to_differ(its, pinned_.timeline)) {
    on_lost(from, {errc::unreachable,
                   "it has reported another timeline, so the client checks its cluster on a new connection"});
    return false;
  }
  if (!timeline_ && from.of_cluster) {
    timeline_ = its;
    remember();
  }
  return true;
}

CONFMAN_DECL bool client_core::heard(client_link& from, bool fit, client_time now) {
  if (from.bulk) {
    // The ordinary link reports the member's state, unless a load balancer has led this one to another.
    if (fit || from.welcome().member == from.member.id) return true;
    on_lost(from,
            {errc::unreachable, "the connection for large values has reached a member without a leader"});
    return false;
  }
  if (fit && from.unidentified) {
    hang_up(
        from,
        {errc::unreachable, "the client disconnected from " + from.member.name() +
                                ", which has just become ready, to check its cluster on a new connection"},
        now);
    return false;
  }
  roster_.heard(from.member, fit, now);
  return true;
}

// A pong shows that the membership has changed, and a status then tells the addresses.
CONFMAN_DECL void client_core::check_members(client_link& from, const protocol::pong& pong, client_time now) {
  if (from.of_cluster) roster_.note_incarnations(pong.incarnations);
  if (!options_.learn_members || closes_at_ || from.unidentified || find(learning_) ||
      from.member.from == known_member::origin::named)
    return;
  const bool may_be_old = from.welcome().version < 2 && now >= roster_.learned_at() + members_grow_old;
  if (!may_be_old && pong.members_at <= members_at_ && pong.incarnations == from.incarnations) return;
  // The call ends with the link, so the link is still there after a good answer.
  learning_ = send_on(from, protocol::status{}, options_.request_timeout,
                      [this, &from, pong](protocol::answer&& answer) {
                        if (answer.error) return;
                        members_at_ = std::max(members_at_, pong.members_at);
                        from.incarnations = pong.incarnations;
                      });
}

// A member that may be of another cluster must not lead the client to the rest of that one.
CONFMAN_DECL void client_core::learn(const client_link& from, const configuration& members, client_time now) {
  if (!from.unidentified || !roster_.knows_cluster()) roster_.learn(members, from.member, now);
  if (from.of_cluster && !from.member.leaderless_since) remember();
}

// --- a new timeline

CONFMAN_DECL void client_core::forget_cluster() {
  roster_.forget_cluster();
  cluster_id_ = {};
  timeline_ = {};
}

// The new timeline may give out the same revisions and session ids again. In the old session, a write could
// get the answer that another client's write has had, and never be applied.
CONFMAN_DECL void client_core::change_timeline(const client_link* kept, const std::string& cause,
                                               client_time now) {
  const failure why(
      errc::history_lost,
      cause + ". The client continues with the new cluster; earlier revisions are no longer valid");
  log(severity::warning, why);
  each_link([&](client_link& link) {
    if (&link != kept) hang_up(link, {errc::unreachable, why.what}, now);
  });
  for (auto& [key, slot] : sessions_) slot.open.reset();
  members_at_ = {};
  seen_ = {};
  seen_versions_ = {};
  owner_.on_seen(seen_);
  const std::map<std::uint64_t, call_pointer> pending = calls_;
  if (on_new_timeline_) on_new_timeline_(why);
  for (const auto& [number, call] : pending) {
    if (call->ended) continue;
    call->search = {};
    if (call->record.in_doubt || std::holds_alternative<protocol::close_session>(call->request))
      fail(*call, why);
    else if (call->space == key_space::partitions &&
             std::holds_alternative<protocol::open_session>(call->request))
      fail(*call, {errc::unreachable, why.what});  // The new cluster may lack that partition.
    else
      call->timeline_changed(*this);
    touch(*call);
  }
}

}  // namespace confman::detail
