#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/routing/route_reads.hpp"

namespace confman::detail {

inline void route_reads::send(call& c) {
  if (links_.below.now() >= c.deadline) return;  // the next tick ends it
  calls_.rename(c);
  const node_id to = c.query.here && links_.below.serves(c.partition) ? links_.self : links_.choose(c, true);
  links_.send(to, routed_query{links_.begin(c, to), c.query});
}

inline void route_reads::finish(call& c, query_reply&& reply) {
  const handler done = std::move(c.done);
  calls_.remove(c);
  done(std::move(reply));
}

CONFMAN_DECL void route_reads::ask(partition_id partition, partition_query query, tick_count deadline,
                                   handler done) {
  call& c = calls_.add();
  c.partition = partition;
  c.deadline = deadline;
  c.query = std::move(query);
  c.done = std::move(done);
  send(c);
}

CONFMAN_DECL void route_reads::receive(node_id from, query_reply&& reply) {
  call* const c = calls_.find(reply.request);
  if (!c || !c->away || c->to != from) return;
  const auto missing = [](const map_entry& e) { return !e; };
  const bool whole = c->query.what == query_kind::list
                         ? std::none_of(reply.entries.begin(), reply.entries.end(), missing) &&
                               !(reply.more && reply.entries.empty())
                         : c->query.what != query_kind::read || reply.entries.size() == c->query.keys.size();
  if (!reply.code && !whole) return void(++links_.counters.bad_messages);
  links_.heard(c->partition, reply.leader, reply.stamp);
  const std::uint64_t revision = reply.at.index.value();
  if (reply.code == errc::value_too_large) return finish(*c, std::move(reply));
  if (!reply.code && links_.may_show(c->partition, revision)) {
    links_.floors().raise(c->partition, revision);
    return finish(*c, std::move(reply));
  }
  c->met_lock = reply.code == errc::lock_taken;
  links_.pause(*c, false);
}

CONFMAN_DECL void route_reads::unreachable(node_id peer) {
  calls_.for_each([&](call& c) {
    if (c.away && c.to == peer) links_.pause(c, false);
  });
}

CONFMAN_DECL void route_reads::tick() {
  const tick_count now = links_.below.now();
  calls_.trim();
  calls_.for_each([&](call& c) {
    if (now >= c.deadline) {
      query_reply none;
      none.code = c.met_lock ? errc::lock_taken : errc::timed_out;
      return finish(c, std::move(none));
    }
    if (now >= c.due && c.away) links_.pause(c, true);
    if (now >= c.due) send(c);
  });
}

}  // namespace confman::detail
