// This file authorizes and dispatches requests, and handles the immediate and the administrative ones.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/protocol/key_spaces.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/detail/service/served_partitions.hpp"

namespace confman::detail::service {

// By these digests a client of any role notices a cluster that was founded anew, and learns no key.
inline void digest_incarnations(configuration& all) {
  for (std::vector<member>* const some : {&all.incoming, &all.outgoing, &all.learners, &all.learners_next})
    for (member& each : *some)
      if (each.incarnation)
        each.incarnation = incarnation_id(sip_hash(each.incarnation.value(), each.id.value(), "welcome") | 1);
}

[[nodiscard]] inline std::uint32_t partitions_of(const server& home) noexcept {
  return home.partitions ? home.partitions->count() : 0;
}
[[nodiscard]] inline bool is_ready(const server& home) {
  return home.source.ready() && (!home.partitions || home.partitions->count() != 0);
}

CONFMAN_DECL result<protocol::welcome> make_welcome(server& home, const caller& who,
                                                    const protocol::hello& hello) {
  const options& o = home.settings;
  if (hello.oldest > home.newest_version || hello.newest < protocol::oldest_version)
    return failure(
        errc::protocol_mismatch,
        "the client speaks versions " + std::to_string(hello.oldest) + " to " + std::to_string(hello.newest) +
            " of the client protocol, but this member (confman " CONFMAN_VERSION_STRING ") speaks " +
            std::to_string(protocol::oldest_version) + " to " + std::to_string(home.newest_version) +
            ": upgrade whichever is older");
  protocol::welcome w;
  w.version = std::min(hello.newest, home.newest_version);
  w.ready = is_ready(home);  // It comes first, so that a host that is ready names its partitions.
  if (w.version >= 2) {
    w.partitioned = home.partitions != nullptr;
    w.partitions = partitions_of(home);
    w.timeline = home.source.timeline();
    w.replaces = home.source.replaces();
  }
  const bool accepted =
      hello.cluster.empty() || hello.cluster == o.cluster || (hello.follows && hello.cluster == w.replaces);
  // A relay that knows no name yet leaves this to its feed, which compares the clusters, too.
  if (!accepted && !(home.is_relay() && o.cluster.empty()))
    return failure(errc::wrong_cluster,
                   "the client wants cluster " + detail::quoted(hello.cluster) +
                       (home.is_relay() ? ", but this is a relay of " : ", but this is a member of ") +
                       (o.cluster.empty() ? "an unnamed cluster" : detail::quoted(o.cluster)) +
                       ": correct the address or the cluster name");
  node_status now = home.source.status();
  digest_incarnations(now.members);
  w.member = node_id(o.self);
  w.leader = now.leader;
  w.cluster = o.cluster;
  if (!home.is_relay() && home.newest_version >= 2) w.id = home.map().cluster();
  w.build = CONFMAN_VERSION_STRING;
  w.role = who.role;
  w.members = std::move(now.members);
  w.max_value_bytes = o.max_value_bytes;
  w.max_requests = o.clients.max_requests_per_connection;
  w.max_request_bytes = o.clients.max_request_bytes_per_connection;
  w.election_timeout_ms = static_cast<std::uint64_t>(o.election_timeout.count());
  w.request_timeout_ms = static_cast<std::uint64_t>(o.request_timeout.count());
  w.idle_timeout_ms = static_cast<std::uint64_t>(o.clients.idle_timeout.count());
  return w;
}

CONFMAN_DECL failure check_size(const options& o, const caller& who, std::size_t kind, std::size_t bytes) {
  const bool writes = kind == kind_of<protocol::write>(),
             controls = kind == kind_of<protocol::control_call>();
  const bool commits = controls || kind == kind_of<protocol::commit>();
  const std::size_t payload = writes ? o.max_value_bytes : commits ? max_transaction_bytes : 0;
  if (bytes <= protocol::request_overhead_bytes) return {};
  constexpr std::size_t most_keys_bytes = max_keys_read_together * (sizeof(std::uint32_t) + max_key_bytes);
  if (kind == kind_of<protocol::get_many>() && bytes <= most_keys_bytes + small_request_bytes) return {};
  // A role that writes no key may still add a catalog, which has at most 4 MiB.
  if (controls && bytes <= std::size_t{5} << 20 && (who.rights->declare || who.rights->administer)) return {};
  if (bytes <= payload + protocol::request_overhead_bytes)
    return authorize_any_write(who, "send a write or transaction of " + std::to_string(bytes) + " bytes");
  return {errc::value_too_large, "the request has " + std::to_string(bytes) + " bytes, but " +
                                     (writes ? "a value may have at most " + std::to_string(payload) +
                                                   worded(" (the member's [[options.max_value_bytes]])")
                                      : commits ? "a transaction may have at most " + std::to_string(payload)
                                                : "a request of this type may have at most " +
                                                      std::to_string(protocol::request_overhead_bytes)) +
                                     ": nothing was done; split it into smaller requests"};
}

CONFMAN_DECL result<call_pointer> request_context::begin_call() const {
  if (client.home.ended()) return failure(errc::stopped);
  if (failure full = client.lacks(resource::requests)) return full;
  client.home.share.charge(cost_of_call);
  call_pointer made = uncounted_call();
  made->count.set(1);
  made->bytes.set(bytes);
  return made;
}

CONFMAN_DECL call_pointer request_context::uncounted_call() const {
  return std::make_shared<call>(call{client.shared_from_this(), id, client.take(resource::requests, 0),
                                     client.take(resource_for_request(bytes), 0),
                                     client.home.share.current()});
}

CONFMAN_DECL void request_context::when_fresh(const protocol::freshness& fresh,
                                              std::function<void(const failure&)> then) const {
  using level = protocol::freshness::level;
  served_map& map = client.home.map();
  if (fresh.kind == level::local ||
      (fresh.kind == level::at_least && map.state().revision() >= fresh.token.index.value()))
    return then({});
  const result<call_pointer> waits = begin_call();
  if (!waits) return then(waits.error());
  const bool by_majority = fresh.kind == level::linearizable;
  map.read_barrier(
      by_majority ? linearizable : at_least(fresh.token),
      [waiting = *waits, by_majority, then = std::move(then)](std::error_code code) {
        waiting->finish([&] {
          if (code != errc::timed_out) return then(code ? failure(code, code.message()) : failure());
          then({code,
                by_majority
                    ? "the read was not confirmed by a majority in time: check that the members are running "
                      "and can reach each other. A local read needs no majority, but may return stale data"
                    : "this member has not reached the requested revision in time: try another member"});
        });
      });
}

// --- the connection's own

inline void handle(const request_context& o, protocol::hello&&) {
  o.client.dismiss(
      {errc::bad_frame,
       "a second protocol handshake (hello) arrived on one connection: check which program sends it"});
}

inline void handle(const request_context& o, protocol::ping&&) {
  server& home = o.client.home;
  node_status now = home.source.status();
  protocol::pong told{now.leader, home.source.state().revision(), is_ready(home)};
  if (o.client.speaks() >= 2) {
    told.timeline = home.source.timeline();
    told.partitions = partitions_of(home);
    told.members_at = home.members_at(now);
    told.certificate_replaced = o.client.certificate_replaced();
  }
  digest_incarnations(now.members);
  told.incarnations = protocol::incarnations_of(now.members);
  o.answer(std::move(told));
}

inline void handle(const request_context& o, protocol::more&& r) {
  if (const std::shared_ptr<task> stream = o.client.find(o.id)) stream->allow(r.answers);
}

inline void handle(const request_context& o, protocol::cancel&&) {
  o.client.remove(o.id);
}

// --- reads of one entry

inline void handle(const request_context& o, protocol::get&& r) {
  if (r.partitioned) return handle_partitioned(o, std::move(r));
  o.when_fresh(r.fresh, [o, key = std::move(r.key), revision = r.revision](const failure& stale) {
    if (stale) return o.refuse(stale);
    const map_reader& state = o.client.home.map().state();
    if (revision) {
      const result<past_value> then = read_at(state, key, *revision);
      return then ? o.answer(protocol::value_answer{then->entry, then->at}) : o.refuse(then.error());
    }
    const map_snapshot now = state.snapshot();
    o.answer(protocol::value_answer{now.get(key).value_or(map_entry()), now.at()});
  });
}

inline void handle(const request_context& o, protocol::holder&& r) {
  o.when_fresh(r.fresh, [o, key = std::move(r.key)](const failure& stale) {
    if (stale) return o.refuse(stale);
    server& home = o.client.home;
    const map_snapshot now = home.map().state().snapshot();
    o.answer(protocol::value_answer{home.holders.of(now, key).value_or(map_entry()), now.at()});
  });
}

inline void handle(const request_context& o, protocol::status&& r) {
  const server& home = o.client.home;
  const map_reader& state = home.map().state();
  const bool sees = sees_everything(o.client.who());
  const result<map_snapshot> then = r.hash_at && sees ? state.at(*r.hash_at) : state.snapshot();
  if (!then) return o.refuse(then.error());
  protocol::status_answer told;
  told.node = home.map().status();
  hide_incarnations(told.node.members, o.client.who());
  if (o.client.speaks() < 2) told.node.problem = {};
  told.cluster = home.settings.cluster;
  told.build = CONFMAN_VERSION_STRING;
  told.ready = is_ready(home);
  told.state_hash = sees ? then->state_hash() : 0;
  told.hash_revision = then->revision();
  told.keys = then->size();
  told.oldest_revision = state.oldest_revision();
  told.metrics = home.map().measure();
  if (home.newest_version >= 2) told.plain_beyond_loopback = home.counters.plain_beyond_loopback.load();
  if (o.client.speaks() >= 2) {
    told.timeline = home.map().timeline();
    if (home.settings.claim) told.dropped = home.settings.claim->dropped();
    if (r.wants_health && home.partitions) told.health = home.partitions->encoded_health();
    told.client_leases = home.map().client_leases();
    if (r.counts_holders) told.renewed_here = home.leases->count();
    if (r.counts_holders) told.holders_on_other_authority = home.count_holders_on_other_authority();
    if (home.settings.tls) told.authority_id = home.settings.tls->authority_id();
    if (home.settings.tls) told.certificate_issued = home.settings.tls->valid_from();
    if (home.settings.tls) told.authority_issued = home.settings.tls->authority_valid_from();
  }
  o.answer(std::move(told));
}

// --- the cluster

CONFMAN_DECL void report_administration(const connection& client, const std::string& what) {
  client.home.map().report({severity::info, event_kind::client, {}, client.name() + " asks to " + what});
}

// "remove node 2, make node 4 a voter"
[[nodiscard]] inline std::string describe_changes(const protocol::change_members& r) {
  using action = member_change::action;
  constexpr std::size_t named = 16;
  std::string text;
  for (std::size_t i = 0; i < std::min(r.changes.size(), named); ++i) {
    const action what = r.changes[i].what;
    text += i == 0 ? "" : ", ";
    text += what == action::remove ? "remove" : what == action::update ? "update" : "make";
    text += " node " + std::to_string(r.changes[i].who.id.value());
    text += what == action::add_voter ? " a voter" : what == action::add_learner ? " a learner" : "";
  }
  return text + (r.changes.size() > named ? " and more" : "") + (r.forced ? ", by force" : "");
}

// Calls begin(done), and tells the log who has asked for it.
template <class Begin>
void administer(const request_context& o, const std::string& what, Begin begin) {
  const result<call_pointer> waits = o.begin_call();
  if (!waits) return o.refuse(waits.error());
  report_administration(o.client, what);
  begin([waiting = *waits, what](const failure& error, version at) {
    waiting->finish([&] {
      const node_status now = waiting->client->home.map().status();
      const member* const leader = now.members.find_member(now.leader);
      const bool is_bare = error && error.what == error.code.message();
      waiting->answer(is_bare ? failure(error.code, "can't " + what + ": " + error.what) : error,
                      protocol::cluster_answer{at, now.leader, leader ? leader->address : ""});
    });
  });
}

inline void handle(const request_context& o, protocol::change_members&& r) {
  administer(o, "change the members: " + describe_changes(r), [&](served_map::cluster_done done) {
    o.client.home.map().change_members(std::move(r.changes), r.forced, std::move(done));
  });
}

inline void handle(const request_context& o, protocol::transfer_leadership&& r) {
  const std::string to = r.to ? " to node " + std::to_string(r.to.value()) : "";
  administer(o, "transfer leadership" + to, [&](served_map::cluster_done done) {
    o.client.home.map().transfer_leadership(r.to, std::move(done));
  });
}

inline void handle(const request_context& o, protocol::take_snapshot&&) {
  administer(o, "take a snapshot",
             [&](served_map::cluster_done done) { o.client.home.map().take_snapshot({}, std::move(done)); });
}

// --- partitioned keys and hosts

CONFMAN_DECL void handle_partitioned(const request_context& o, protocol::request_body&& asked) {
  o.client.home.partitions->serve(o, std::move(asked));
}

inline void handle(const request_context& o, protocol::get_many&& r) {
  handle_partitioned(o, std::move(r));
}

inline void handle(const request_context& o, protocol::watch_partitions&& r) {
  handle_partitioned(o, std::move(r));
}

inline void handle(const request_context& o, protocol::inspect_hosts&& r) {
  handle_partitioned(o, r);
}

inline void handle(const request_context& o, protocol::change_hosts&& r) {
  handle_partitioned(o, std::move(r));
}

// --- requests that do not suit the cluster

// Returns whether a request about partitioned keys has a field that only the config space supports.
[[nodiscard]] inline failure check_partitioned_fields(const protocol::request_body& asked) {
  const auto* const get = std::get_if<protocol::get>(&asked);
  const auto* const list = std::get_if<protocol::list>(&asked);
  if ((get && get->revision) || (list && list->revision)) return protocol::no_history();
  const auto* const write = std::get_if<protocol::write>(&asked);
  const auto* const commit = std::get_if<protocol::commit>(&asked);
  if ((write && write->after != 0) || (commit && (commit->after != 0 || commit->lease.id != 0)))
    return {errc::bad_option,
            "a write of partitioned keys can name neither a predecessor nor a lease: check which program "
            "sends it"};
  return {};
}

// Refuses a request that does not suit the kind of this cluster, or that a host cannot serve yet.
[[nodiscard]] inline failure check_kind(const connection& client, const protocol::request_body& asked) {
  const served_partitions* const host = client.home.partitions.get();
  if (protocol::needs_host(asked)) {
    if (!host) return protocol::not_a_host("this member");
    if (host->count() != 0 || std::holds_alternative<protocol::inspect_hosts>(asked))
      return check_partitioned_fields(asked);
    return {errc::no_leader,
            "this host does not know the shard map yet, so nothing was done: a new cluster needs all of its "
            "hosts to start, and afterwards the directory group needs a majority of its voters"};
  }
  if (!host) return {};
  if (protocol::is_any_of<protocol::change_members, protocol::transfer_leadership>(asked))
    return {errc::bad_option, worded("a partitioned cluster chooses its voters and leaders itself: use "
                                     "`confman hosts`, or partitioned_map's drain(), remove_host() and "
                                     "prefer_leader(). A new host joins with [[options.join]]")};
  if (std::holds_alternative<protocol::take_snapshot>(asked))
    return {
        errc::bad_option,
        "the hosts of a partitioned cluster take snapshots automatically: to save the keys, take a backup"};
  // Such a client could not say which keys it means, and would take the config space for all keys.
  if (client.speaks() < 2 && (protocol::concerns_keys(asked) ||
                              protocol::is_any_of<protocol::open_session, protocol::backup>(asked)))
    return {errc::protocol_mismatch,
            "this is a partitioned cluster, whose keys a client of confman 0.2 cannot read or write: upgrade "
            "the client to 0.3 or later"};
  return {};
}

[[nodiscard]] inline bool needs_version_2(const protocol::request_body& asked) {
  if (protocol::needs_host(asked)) return true;
  if (const auto* const r = std::get_if<protocol::write>(&asked)) return r->after != 0;
  if (const auto* const r = std::get_if<protocol::commit>(&asked)) return r->after != 0 || r->lease.id != 0;
  if (const auto* const r = std::get_if<protocol::watch>(&asked)) return static_cast<bool>(r->what.timeline);
  if (const auto* const r = std::get_if<protocol::revert>(&asked)) return r->start_after.has_value();
  if (const auto* const r = std::get_if<protocol::status>(&asked))
    return r->counts_holders || r->wants_health;
  if (const auto* const r = std::get_if<protocol::backup>(&asked)) return r->wait_ms.has_value();
  return protocol::concerns_leases(asked) || std::holds_alternative<protocol::control_call>(asked);
}

CONFMAN_DECL void serve(connection& client, protocol::request&& asked, std::size_t bytes, bool urgent) {
  if (client.speaks() < 2 && needs_version_2(asked.body))
    return client.dismiss({errc::bad_frame,
                           "a request needs version 2 of the client protocol, but the connection has "
                           "negotiated version 1: check which program sends the request"});
  const bool refers =
      asked.body.index() == kind_of<protocol::more>() || asked.body.index() == kind_of<protocol::cancel>();
  if (!refers && (asked.id == 0 || client.find(asked.id)))
    return client.dismiss(
        {errc::bad_frame,
         "a request has the id " + std::to_string(asked.id) +
             ", but an id must be nonzero and not already in use: check which program sends the request"});
  const std::size_t kind = asked.body.index();
  if (client.home.is_relay() && kind > kind_of<protocol::cancel>() && kind != kind_of<protocol::feed>() &&
      kind != kind_of<protocol::gossip>())
    return client.refuse(
        asked.id,
        {errc::not_allowed, "this is a relay, which serves only readers: connect to a member instead"});
  const bool writes = std::holds_alternative<protocol::write>(asked.body) ||
                      std::holds_alternative<protocol::commit>(asked.body);
  const request_context o{client, asked.id, bytes, writes, urgent};
  if (failure refused = authorize(client.who(), asked.body)) return o.refuse(std::move(refused));
  if (failure refused = check_kind(client, asked.body)) return o.refuse(std::move(refused));
  std::visit([&o](auto& body) { handle(o, std::move(body)); }, asked.body);
}

}  // namespace confman::detail::service
