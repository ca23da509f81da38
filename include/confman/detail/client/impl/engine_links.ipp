// The client's engine opens, pings and closes its connections here.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/impl/engine_calls.ipp"

namespace confman::detail {

inline constexpr std::chrono::seconds unused_link_stays{5};
inline constexpr std::chrono::seconds members_grow_old{30};

CONFMAN_DECL void client_engine::dial(known_member& whom, client_time now) {
  const auto link = std::make_shared<member_link>(loop_, shared_from_this(), whom);
  links_.emplace(&whom, link);
  roster_.dialing(whom, now);
  link->used_at = now;
  link->dial(options_.tls, {.cluster = cluster_}, whom.why ? ++dials_ : 0);
}

CONFMAN_DECL std::vector<call_pointer> client_engine::calls_at(const member_link& link) const {
  std::vector<call_pointer> found;
  for (const auto& [number, call] : calls_)
    if (call->link == &link) found.push_back(call);
  return found;
}

CONFMAN_DECL void client_engine::pin(std::string name, cluster_id id) {
  const std::lock_guard lock(mutex_);
  pinned_name_ = std::move(name);
  pinned_id_ = id;
}

// A learned address may have passed to another cluster. Only a configured address can lead a client to a new
// cluster, and none can lead a reader's client away from the reader's.
CONFMAN_DECL bool client_engine::is_of_other_cluster(const known_member& who,
                                                     const protocol::welcome& welcome) const {
  if (who.from == known_member::origin::named) return false;
  const std::lock_guard lock(mutex_);
  if (pinned_id_ && welcome.id) return welcome.id != pinned_id_;
  if (pinned_id_ || !pinned_name_.empty()) return welcome.cluster != pinned_name_;
  return who.from == known_member::origin::learned && cluster_id_ && welcome.id && welcome.id != cluster_id_;
}

CONFMAN_DECL void client_engine::welcomed(member_link& from, const protocol::welcome& welcome,
                                          client_time now) {
  // A member that was dialed before the first one had told the name was asked for any cluster.
  if (!cluster_.empty() && welcome.cluster != cluster_)
    return on_lost(from, {errc::wrong_cluster,
                          "it is not a member of cluster " + detail::quoted(cluster_) +
                              ", which this client connected to first. Remove the addresses of the wrong "
                              "cluster, and set client_options.cluster to the expected cluster name"});
  known_member& who = from.member;
  if (is_of_other_cluster(who, welcome))
    return on_lost(from, {errc::wrong_cluster,
                          "it belongs to another cluster, not to the one that this client has been using: "
                          "correct the address, or restart this process if the cluster was replaced"});
  const bool fit = welcome.leader && welcome.ready;
  using identity = member_roster::identity;
  const bool named = who.from == known_member::origin::named;
  const identity is =
      named ? identity::same : roster_.identify(who, protocol::incarnations_of(welcome.members), fit);
  if (is == identity::twin)
    return on_lost(from, {errc::wrong_cluster,
                          "it belongs to another cluster with the same name as the cluster that this client "
                          "connected to first. Correct the address, and give each cluster a unique name"});
  from.unidentified = is == identity::unknown;
  from.of_cluster = !named && !from.unidentified;
  if (from.of_cluster && welcome.id) cluster_id_ = welcome.id;
  roster_.welcomed(who, welcome.member);
  roster_.heard(who, fit, now);
  learn(from, welcome.members, now);
  from.used_at = now;
  if (!named && cluster_.empty()) cluster_ = welcome.cluster;
  if (is == identity::replaced) adopt_new_cluster(from, now);
}

// A member that may be of another cluster must not lead the client to the rest of that one.
CONFMAN_DECL void client_engine::learn(const member_link& from, const configuration& members,
                                       client_time now) {
  if (!from.unidentified || !roster_.knows_cluster()) roster_.learn(members, from.member, now);
}

// False: the link is closed, since a new welcome now tells which cluster this is.
CONFMAN_DECL bool client_engine::heard(member_link& from, bool fit, client_time now) {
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

// The new cluster gives the same revisions and the same ids of sessions out again. With the old session a
// write could get the answer that another client's write has had, and never be applied.
CONFMAN_DECL void client_engine::adopt_new_cluster(const member_link& at, client_time now) {
  const failure why(
      errc::history_lost,
      at.member.name() +
          " belongs to a cluster that was bootstrapped again: all members have new data directories. The "
          "client continues with the new cluster; earlier revisions are no longer valid");
  log(severity::warning, why);
  for (const auto& [whom, link] : std::map(links_))
    if (link.get() != &at) hang_up(*link, {errc::unreachable, why.what}, now);
  session_.reset();
  {
    const std::lock_guard lock(mutex_);
    seen_ = {};
  }
  for (const auto& [number, call] : std::map(calls_)) {
    if (!calls_.contains(number)) continue;
    call->search = {};
    if (call->record.in_doubt || std::holds_alternative<protocol::close_session>(call->request))
      fail(*call, why);
    else
      call->cluster_replaced(*this);
  }
}

CONFMAN_DECL void client_engine::on_answer(member_link& from, protocol::answer&& answer) {
  const client_time now = std::chrono::steady_clock::now();
  ask_for_turn();
  if (const auto* const welcome = std::get_if<protocol::welcome>(&answer.body))
    return welcomed(from, *welcome, now);
  if (const auto* const pong = std::get_if<protocol::pong>(&answer.body)) {
    if (!heard(from, pong->leader && pong->ready, now)) return;
    if (from.of_cluster) roster_.note_incarnations(pong->incarnations);
  }
  if (const auto* const status = std::get_if<protocol::status_answer>(&answer.body);
      status && !answer.error) {
    if (!heard(from, status->node.leader && status->ready, now)) return;
    learn(from, status->node.members, now);
  }
  const member_link::asked* const note = from.find(answer.id);
  if (!note) return;
  const auto found = calls_.find(note->call);
  const call_pointer call = found == calls_.end() ? nullptr : found->second;
  const bool is_its_request = call && call->link == &from && call->id == answer.id;
  if (is_its_request && !answer.error && !(fits(call->request, answer) && makes_progress(*call, answer)))
    return on_lost(
        from, {errc::unreachable,
               "its response doesn't match the request: check that it runs a compatible confman version"});
  const bool keeps_id = std::holds_alternative<protocol::lock_answer>(answer.body) && !answer.error;
  if (answer.last && !keeps_id) from.forget(answer.id);
  if (is_its_request)
    answered(*call, std::move(answer), now);
  else if (call && call->link == &from)
    call->take(*this, std::move(answer), now);  // the renewal of a lock
}

CONFMAN_DECL void client_engine::on_lost(member_link& which, failure why) {
  const client_time now = std::chrono::steady_clock::now();
  blame(which.member, std::move(why), now);
  hang_up(which, which.member.last_failure(), now);
}

CONFMAN_DECL void client_engine::hang_up(member_link& link, const failure& why, client_time now) {
  const link_pointer kept = link.shared_from_this();
  for (const call_pointer& call : calls_at(link))
    if (calls_.contains(call->number)) interrupted(*call, why, now);
  drop(link);
  ask_for_turn();
}

CONFMAN_DECL void client_engine::blame(known_member& whom, failure why, client_time now) {
  const bool was_closed = whom.breaker.closed();
  const bool is_news = whom.breaker.failures() == 0 && !whom.breaker.pauses(now);
  roster_.failed(whom, std::move(why), now);
  const failure told = whom.last_failure();
  if (needs_operator(told.code)) {
    if (was_closed) log(severity::error, told);
  } else if (was_closed && !whom.breaker.closed()) {
    log(severity::warning,
        {told.code, told.what + "; this address keeps failing, so the client retries it less often"});
  } else if (is_news) {
    log(severity::warning, told);
  }
}

// Precondition: it has no calls, and the caller keeps it alive.
CONFMAN_DECL void client_engine::drop(member_link& link) {
  link.close();
  roster_.disconnected(link.member);
  links_.erase(&link.member);
}

CONFMAN_DECL void client_engine::check_silence(member_link& link, turn_state& look) {
  known_member& who = link.member;
  const auto for_so_long = [](auto time) {
    return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(time).count()) + " ms";
  };
  if (who.state == known_member::link::dialing) {
    if (look.now - who.dialed_at >= options_.connect_timeout)
      on_lost(link, {errc::unreachable,
                     "no answer in " + for_so_long(options_.connect_timeout) +
                         ": the process may be hung, a firewall may block it, or DNS may be slow"});
    return;
  }
  const std::optional<client_time> since = link.silent_since();
  if (!since) return;
  // A member takes its time for a large value, and one that is left too early never gets to answer.
  const auto limit = options_.silence_timeout * (1 + std::min(who.breaker.failures(), 2u)) +
                     std::chrono::milliseconds(link.bytes() >> 14);
  if (who.state != known_member::link::silent && look.now < *since + limit)
    return look.wake_by(*since + limit);
  const std::vector<call_pointer> there = calls_at(link);
  const failure why(errc::unreachable,
                    "it has been silent for " + for_so_long(look.now - *since) +
                        ": the process may be hung or overloaded, or the network may be down");
  if (std::none_of(there.begin(), there.end(), [](const call_pointer& call) { return call->held; }))
    return on_lost(link, why);
  // Its locks may outlast the silence.
  if (who.state == known_member::link::silent) return;
  blame(who, why, look.now);
  roster_.fell_silent(who);
  for (const call_pointer& call : there)
    if (!call->held && calls_.contains(call->number)) interrupted(*call, who.last_failure(), look.now);
}

CONFMAN_DECL void client_engine::keep_up(member_link& link, turn_state& look) {
  using std::chrono::milliseconds;
  const known_member& who = link.member;
  if (who.state == known_member::link::dialing) return look.wake_by(who.dialed_at + options_.connect_timeout);
  const bool awaited = look.wants_member && who.leaderless_since;
  const auto& open = link.unanswered();
  if (awaited || !open.empty()) link.used_at = look.now;
  if (!roster_.is_current(who)) {
    if (look.now >= link.used_at + unused_link_stays) return drop(link);
    look.wake_by(link.used_at + unused_link_stays);
  } else if (options_.learn_members && !closes_at_ &&
             look.now >= std::max(roster_.learned_at(), learning_began_) + members_grow_old) {
    refresh_members();
  }
  if (!link.silent_since()) {
    // Requests that are answered quickly need no ping, and ten thousand watchers must not keep a member busy.
    const auto idle_ms = std::clamp<std::uint64_t>(link.welcome().idle_timeout_ms / 3, 10, 30'000);
    client_time due = link.pinged_at() + milliseconds(static_cast<std::int64_t>(idle_ms));
    if (!open.empty()) due = std::min(due, link.pinged_at() + options_.silence_timeout);
    if (who.leaderless_since && (awaited || !open.empty()))
      due = std::min(due, link.pinged_at() + options_.silence_timeout / 2);
    const auto oldest = std::find_if(open.begin(), open.end(), [](const auto& a) { return !a.second.lasts; });
    if (oldest != open.end())
      due = std::min(due, std::max(link.pinged_at(), oldest->second.at) + options_.silence_timeout / 8);
    if (awaited && look.hurries) due = std::min(due, link.pinged_at() + milliseconds(50));
    if (look.now >= due) link.ping(look.now);
    look.wake_by(look.now >= due ? look.now + options_.silence_timeout : due);
  }
  link.flush();
}

// The answer teaches the roster, as every status does.
CONFMAN_DECL void client_engine::refresh_members() {
  if (calls_.contains(learning_)) return;
  learning_began_ = std::chrono::steady_clock::now();
  learning_ = add_own(call_kind::local_read, protocol::status{}, {}, {});
}

}  // namespace confman::detail
