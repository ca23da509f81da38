#pragma once

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "confman/detail/client/member_roster.hpp"
#include "confman/detail/client/retry_rules.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

[[nodiscard]] inline bool serves_all(const known_member& m) noexcept {
  return m.from != known_member::origin::named;
}

// Returns whether the member has been dialed for so long that another should be tried in parallel.
[[nodiscard]] inline bool is_slow_to_answer(const known_member& m, client_time now) noexcept {
  return m.state == known_member::link::dialing && now - m.dialed_at >= member_roster::next_member;
}

// Returns whether a call that began at `since` still has a try at this address.
CONFMAN_DECL bool member_roster::has_a_try(const known_member& m, client_time since, client_time now) const {
  if (m.state == known_member::link::silent) return false;
  return m.state == known_member::link::connected ||
         (m.failed_at < since && (waits_ || !m.breaker.open(now)));
}

CONFMAN_DECL member_roster::member_roster(const client_options& o, std::uint64_t seed)
    : learns_(o.learn_members),
      named_(!o.cluster.empty()),
      waits_(o.wait_for_cluster),
      threshold_(o.breaker_failures),
      silence_(o.silence_timeout),
      request_timeout_(o.request_timeout),
      random_(seed),
      times_(o.backoff_min, o.backoff_max, random_.next()) {
  for (const std::string& address : o.addresses)
    if (!find(address)) add(address, known_member::origin::given);
}

CONFMAN_DECL known_member* member_roster::find(const std::string& address) {
  for (known_member& m : all_)
    if (m.address == address) return &m;
  return nullptr;
}

CONFMAN_DECL known_member& member_roster::add(const std::string& address, known_member::origin from) {
  all_.push_back({address, from, circuit_breaker(threshold_), random_.next()});
  return all_.back();
}

CONFMAN_DECL void member_roster::dialing(known_member& m, client_time now) {
  m.state = known_member::link::dialing;
  m.dialed_at = now;
}

CONFMAN_DECL void member_roster::welcomed(known_member& m, node_id id) {
  m.state = known_member::link::connected;
  m.id = id;
  m.met = true;
  m.recalled = false;
  m.why = {};
  met_any_ = met_any_ || serves_all(m);
}

CONFMAN_DECL void member_roster::heard(known_member& m, bool fit, client_time now) {
  m.state = known_member::link::connected;
  m.heard_at = now;
  seen_at_work_ = seen_at_work_ || (fit && m.ours);
  if (fit)
    m.leaderless_since.reset();
  else if (!m.leaderless_since)
    m.leaderless_since = now;
}

CONFMAN_DECL bool member_roster::served(known_member& m) {
  const bool had_failed = m.breaker.failures() != 0;
  m.breaker.succeeded();
  m.why = {};
  return had_failed;
}

CONFMAN_DECL void member_roster::failed(known_member& m, failure why, client_time now) {
  if (needs_operator(why.code))
    m.breaker.trip(now, times_);
  else
    m.breaker.failed(now, times_);
  m.why = std::move(why);
  m.failed_at = now;
}

CONFMAN_DECL void member_roster::disconnected(known_member& m) {
  m.state = known_member::link::none;
  m.leaderless_since.reset();
  if (current_ == &m) current_ = nullptr;
}

CONFMAN_DECL void member_roster::hear_of(const std::string& address) {
  if (!find(address) && parse_address(address)) add(address, known_member::origin::learned);
}

// Entry 0 dials the address that the resolver prefers, and the others dial each address in a fixed order.
CONFMAN_DECL void member_roster::stands_for(known_member& m, std::size_t addresses) {
  constexpr std::size_t most = 16;
  if (addresses < 2 || m.from == known_member::origin::learned) return;
  if (!m.turn) m.turn = 0;
  for (std::size_t turn = 0; turn <= std::min(addresses, most); ++turn) {
    const auto has_it = [&](const known_member& other) {
      return other.address == m.address && other.turn == turn;
    };
    if (std::any_of(all_.begin(), all_.end(), has_it)) continue;
    known_member& added = add(m.address, m.from);
    added.turn = turn;
    added.ours = m.ours;
  }
}

CONFMAN_DECL std::vector<known_member*> member_roster::spares_of(const std::string& address) {
  std::vector<known_member*> spares;
  for (known_member& m : all_)
    if (m.address == address && m.turn.value_or(0) != 0) spares.push_back(&m);
  return spares;
}

CONFMAN_DECL void member_roster::confirm(const std::string& address) {
  for (known_member& m : all_) m.ours = m.ours || m.address == address;
}

CONFMAN_DECL void member_roster::learn(const configuration& members, const known_member& sender,
                                       client_time now) {
  if (!serves_all(sender)) return;  // it may be of another cluster without a name
  members_ = members;
  learned_at_ = now;
  for (const node_id id : members.ids()) {
    const std::string& address = members.find_member(id)->address;
    known_member* known = find(address);
    const bool has_its_own = std::any_of(all_.begin(), all_.end(), [id](const known_member& m) {
      return m.from == known_member::origin::given && m.met && m.id == id;
    });
    if (learns_ && !has_its_own && parse_address(address)) {
      if (!known) known = &add(address, known_member::origin::learned);
      if (!serves_all(*known)) known->from = known_member::origin::learned;
    }
    if (known && known->state != known_member::link::connected) known->id = id;
    if (known && knows_cluster() && !sender.leaderless_since) confirm(address);
  }
  if (sender.leaderless_since) return;  // its log may be old
  for (known_member& m : all_) {
    const member* const still = members.find_member(m.id);
    if (m.from == known_member::origin::learned && (!still || still->address != m.address))
      m.from = known_member::origin::named;
  }
}

CONFMAN_DECL member_roster::identity member_roster::identify(known_member& at,
                                                             const std::vector<std::uint64_t>& incarnations,
                                                             bool fit, relation timelines,
                                                             bool known_to_reader) {
  if (timelines == relation::unknown && known_to_reader && !at.ours) timelines = relation::equal;
  const bool by_timeline = timelines != relation::unknown;
  const bool knows = by_timeline || knows_cluster();
  const bool shares =
      by_timeline ? timelines == relation::equal
                  : std::find_first_of(incarnations.begin(), incarnations.end(), incarnations_.begin(),
                                       incarnations_.end()) != incarnations.end();
  if (timelines == relation::different && seen_at_work_ && !at.ours) return at.twin = true, identity::twin;
  // A member that is catching up may still have a list from before the client's time.
  if (!shares && !fit && (knows || incarnations.empty())) return identity::unknown;
  // A founder may catch up while it puts its welcome together, and call itself fit with an empty list.
  if (!by_timeline && incarnations.empty() && knows) return identity::unknown;
  const bool other = !shares && knows;
  const bool still_works = std::any_of(all_.begin(), all_.end(), [&at](const known_member& m) {
    return &m != &at && m.ours && m.state == known_member::link::connected && !m.leaderless_since;
  });
  at.twin = other && seen_at_work_ && (!at.ours || still_works);
  if (at.twin) return identity::twin;
  if (other) {
    incarnations_.clear();
    for (known_member& m : all_) {
      m.ours = m.ours && seen_at_work_;  // the cluster that answered first may still come to work there
      if (!std::exchange(m.twin, false)) continue;
      // It was refused for not being of the cluster before, and may be of this one.
      m.why = {};
      m.breaker = circuit_breaker(threshold_);
    }
  }
  note_incarnations(incarnations);
  seen_at_work_ = seen_at_work_ || fit;
  confirm(at.address);
  return other ? identity::replaced : identity::same;
}

CONFMAN_DECL void member_roster::forget_cluster() {
  incarnations_.clear();
  members_ = {};
  seen_at_work_ = false;
  compared_ = true;  // The old cluster may still run, but chance no longer decides.
  for (known_member& m : all_) {
    m.ours = m.twin = false;
    if (m.why.code != errc::wrong_cluster) continue;
    m.why = {};
    m.breaker = circuit_breaker(threshold_);
  }
}

CONFMAN_DECL void member_roster::describe(cluster_memory& into) const {
  into.incarnations = incarnations_;
  std::sort(into.incarnations.begin(), into.incarnations.end());
  for (const node_id id : members_.ids()) into.members.push_back(members_.find_member(id)->address);
  for (const known_member& m : all_)
    if (m.from == known_member::origin::given && m.ours && m.turn.value_or(0) == 0 &&
        (!m.id || members_.contains(m.id)))
      into.confirmed.push_back(m.address);
}

// A recalled address is not confirmed, so no other cluster is ever accepted there.
CONFMAN_DECL void member_roster::recall(const cluster_memory& earlier) {
  note_incarnations(earlier.incarnations);
  seen_at_work_ = compared_ = true;
  for (const std::string& address : earlier.confirmed) confirm(address);
  for (const std::string& address : earlier.members)
    if (!find(address) && parse_address(address)) add(address, known_member::origin::learned).recalled = true;
}

CONFMAN_DECL void member_roster::note_incarnations(const std::vector<std::uint64_t>& incarnations) {
  constexpr std::size_t most = 256;  // any one of the present members is enough
  for (const std::uint64_t incarnation : incarnations) {
    std::erase(incarnations_, incarnation);
    if (incarnations_.size() == most) incarnations_.erase(incarnations_.begin());
    incarnations_.push_back(incarnation);
  }
}

CONFMAN_DECL member_roster::comparison member_roster::compare_addresses(client_time now) {
  comparison found;
  if (compared_) return found;
  const known_member* stranger = nullptr;
  for (known_member& m : all_) {
    if (m.from != known_member::origin::given || m.ours) continue;
    const bool differs = m.why.code == errc::wrong_cluster && (m.twin || !named_);
    if (m.state == known_member::link::none && (differs || !m.why) && !m.breaker.pauses(now)) return {&m};
    const client_time until = m.dialed_at + std::min(silence_ / 2, request_timeout_ / 4);
    if (m.state == known_member::link::dialing && now < until) found.wait_until = until;
    if (differs) stranger = &m;
  }
  if (found.wait_until) return found;
  compared_ = !stranger;
  if (stranger)
    found.two_clusters = {errc::wrong_cluster,
                          "the client's addresses belong to more than one cluster, so nothing was changed. "
                          "Remove the addresses of the wrong cluster. Details: " +
                              stranger->last_failure().what};
  return found;
}

CONFMAN_DECL void member_roster::limit_pauses(std::chrono::microseconds most, client_time now) {
  times_.limit(most);
  for (known_member& m : all_)
    if (m.breaker.pause_ends() - now > most) m.breaker.end_pause_by(now + times_.longest_pause());
}

CONFMAN_DECL void member_roster::tidy(client_time now) {
  all_.remove_if([&](const known_member& m) {
    return !serves_all(m) && m.state == known_member::link::none && !m.breaker.pauses(now) &&
           now - m.failed_at > request_timeout_;
  });
}

CONFMAN_DECL known_member* member_roster::serving(bool needs_leader, client_time now) {
  const auto order = [this](const known_member& m) {
    return std::tuple(m.leaderless_since.has_value(), m.breaker.failures(), &m != current_, m.rank);
  };
  known_member* best = nullptr;
  for (known_member& m : all_) {
    if (!serves_all(m) || m.state != known_member::link::connected || m.breaker.pauses(now)) continue;
    if (needs_leader && m.leaderless_since) continue;
    if (!best || order(m) < order(*best)) best = &m;
  }
  if (best) current_ = best;
  return best;
}

CONFMAN_DECL const known_member* member_roster::standby() const {
  const known_member* best = nullptr;
  for (const known_member& m : all_) {
    if (!serves_all(m) || m.state != known_member::link::connected || m.leaderless_since) continue;
    if (current_ && m.id != current_->id && (!best || m.rank < best->rank)) best = &m;
  }
  return best;
}

CONFMAN_DECL known_member* member_roster::to_dial(client_time now, node_id except) {
  const auto order = [](const known_member& m) {
    return std::tuple(m.breaker.failures(), m.recalled, m.rank);
  };
  known_member* best = nullptr;
  for (known_member& m : all_) {
    if (!serves_all(m)) continue;
    // A standby is not urgent. When many clients need one, parallel attempts would delay all handshakes.
    if (m.state == known_member::link::dialing && (except || !is_slow_to_answer(m, now))) return nullptr;
    // An election is usually over before another connection would help.
    if (m.leaderless_since && now - *m.leaderless_since < next_member) return nullptr;
    if (m.state != known_member::link::none || m.breaker.pauses(now) || (except && m.id == except)) continue;
    if (!best || order(m) < order(*best)) best = &m;
  }
  return best;
}

CONFMAN_DECL known_member* member_roster::besides(const std::vector<node_id>& passed, client_time since,
                                                  client_time now) {
  const auto order = [](const known_member& m) {
    return std::tuple(m.state != known_member::link::connected, m.state != known_member::link::dialing,
                      m.breaker.failures(), m.rank);
  };
  known_member* best = nullptr;
  for (known_member& m : all_) {
    if (!serves_all(m) || std::find(passed.begin(), passed.end(), m.id) != passed.end()) continue;
    if (!has_a_try(m, since, now) || m.leaderless_since || m.breaker.open(now)) continue;
    if (m.state == known_member::link::dialing && now - m.dialed_at >= silence_ / 2) continue;
    if (!best || order(m) < order(*best)) best = &m;
  }
  return best;
}

CONFMAN_DECL bool member_roster::worth_waiting_for(const known_member& m, client_time now) const {
  switch (m.state) {
    case known_member::link::none:
      return !m.breaker.open(now);
    case known_member::link::dialing:
      return m.breaker.closed() || now - m.dialed_at < trial_timeout;
    case known_member::link::connected:
      if (!m.leaderless_since) return !m.breaker.open(now);
      // Old news is asked for anew before any call fails by it.
      return now - *m.leaderless_since < request_timeout_ || now - m.heard_at > trial_timeout;
    case known_member::link::silent:
      break;
  }
  return false;
}

// One member's refusal says little if the client has been served before, or another hasn't been asked yet.
CONFMAN_DECL const known_member* member_roster::refuser() const {
  const known_member* found = nullptr;
  for (const known_member& m : all_) {
    // A recalled address may have passed to anybody.
    if (!serves_all(m) || (m.recalled && needs_operator(m.why.code))) continue;
    if (needs_operator(m.why.code))
      found = found ? found : &m;
    else if (met_any_ || !m.why)
      return nullptr;
  }
  return found;
}

CONFMAN_DECL bool member_roster::given_up(client_time now) const {
  const bool refused = refuser() != nullptr;
  return std::none_of(all_.begin(), all_.end(), [&](const known_member& m) {
    const bool backs_off = m.state == known_member::link::none && m.breaker.pauses(now);
    return serves_all(m) && !(refused && backs_off) && worth_waiting_for(m, now);
  });
}

CONFMAN_DECL failure member_roster::explain() const {
  bool leaderless = false;
  bool slow = false;
  std::string each;
  const known_member* const refuses = refuser();
  for (const known_member& m : all_) {
    if (!serves_all(m)) continue;
    const bool connected = m.state == known_member::link::connected;
    std::string what = m.why ? m.why.what : "it has not answered yet";
    if (connected && m.leaderless_since)
      what = "it has no known leader, or is still catching up";
    else if (connected && !m.why)
      what = "it has not processed this call yet";
    leaderless = leaderless || (connected && (m.leaderless_since || (m.why && m.why.code != errc::busy)));
    slow = slow || (!m.leaderless_since && (m.why.code == errc::busy || (connected && !m.why)));
    const std::string line = "; " + m.name() + ": " + what;
    if ((!refuses || m.why.code != refuses->why.code) && each.find(line) == std::string::npos) each += line;
  }
  if (refuses) return {refuses->why.code, refuses->last_failure().what + each};
  if (slow) return {errc::busy, "the cluster is overloaded: retry later or allow more time" + each};
  if (leaderless && incarnations_.empty())  // A cluster's first leader binds the incarnations.
    return {errc::no_leader,
            "no reachable member has a known leader yet: a new cluster needs all of its founding members to "
            "start, and a joining member must reach a running cluster" +
                each};
  if (leaderless)
    return {
        errc::no_leader,
        "no reachable member has a known leader: a majority of the voters must be running and able to reach "
        "each other" +
            each};
  return {errc::unreachable,
          "no member could be reached: check the addresses, and that the members are running" + each};
}

CONFMAN_DECL client_time member_roster::next_change(client_time now) const {
  client_time next = client_time::max();
  const auto consider = [&](client_time when) {
    if (when > now) next = std::min(next, when);
  };
  for (const known_member& m : all_) {
    consider(m.breaker.pause_ends());
    if (m.state == known_member::link::dialing)
      for (const auto time : {next_member, trial_timeout, silence_ / 2}) consider(m.dialed_at + time);
    if (m.leaderless_since)
      for (const auto time : {next_member, silence_ / 2, request_timeout_})
        consider(*m.leaderless_since + time);
  }
  return next;
}

// Returns a configured address, such as a port-forward, that has led to the member with this own address.
CONFMAN_DECL known_member* member_roster::forwarded(const std::string& address, client_time since,
                                                    client_time now) {
  for (known_member& m : all_) {
    const member* const its = m.from == known_member::origin::given ? members_.find_member(m.id) : nullptr;
    if (its && its->address == address && has_a_try(m, since, now)) return &m;
  }
  return nullptr;
}

CONFMAN_DECL member_roster::way member_roster::way_to(const std::string& address, client_time since,
                                                      client_time now) {
  const auto order = [now](const known_member& m) {
    return std::tuple(m.state != known_member::link::connected, m.leaderless_since.has_value(),
                      is_slow_to_answer(m, now), m.state != known_member::link::dialing);
  };
  known_member* tried = find(address);
  if (!tried) tried = &add(address, known_member::origin::named);
  known_member* best = nullptr;
  for (known_member& m : all_) {
    if (m.address != address) continue;
    if (m.failed_at > tried->failed_at) tried = &m;
    if (has_a_try(m, since, now) && (!best || order(m) < order(*best))) best = &m;
  }
  if (tried->from != known_member::origin::given && (!best || is_slow_to_answer(*best, now))) {
    if (known_member* const other = forwarded(address, since, now)) return {other};
    // Only the cluster can tell whose address this is.
    const auto may_tell = [&](const known_member& m) {
      return serves_all(m) && !m.why && has_a_try(m, since, now);
    };
    if (!best && !met_any_ && std::any_of(all_.begin(), all_.end(), may_tell)) return {};
  }
  return best ? way{best} : way{nullptr, tried->last_failure()};
}

CONFMAN_DECL member_roster::way member_roster::way_to(node_id id, client_time since, client_time now) {
  known_member* best = nullptr;
  const known_member* tried = nullptr;
  const auto order = [id, now](const known_member& m) {
    return std::tuple(is_slow_to_answer(m, now), m.id != id, m.state != known_member::link::connected,
                      m.state != known_member::link::dialing, m.breaker.failures());
  };
  for (known_member& m : all_) {
    // An address that has never answered may be this member's, under another name.
    if (!serves_all(m) || (m.id ? m.id != id : !members_.contains(id))) continue;
    if (has_a_try(m, since, now)) {
      if (!best || order(m) < order(*best)) best = &m;
    } else if (m.id == id) {
      tried = &m;
    }
  }
  if (best) return {best};
  if (tried) return {nullptr, tried->last_failure()};
  if (learned_at_ < since) return {};
  const std::string node = "node " + std::to_string(id.value());
  if (!members_.contains(id))
    return {nullptr,
            {errc::not_a_member,
             node + worded(" is not a member of the cluster: [[members()]] lists the members")}};
  return {nullptr,
          {errc::unreachable,
           node +
               worded(" is not reachable at any address in [[client_options.addresses]]: add the node's "
                      "address to that list (the other members reach the node at ") +
               members_.find_member(id)->address + ")"}};
}

}  // namespace confman::detail
