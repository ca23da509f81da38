#pragma once

#include <algorithm>

#include "confman/detail/partition/routing/route_links.hpp"

namespace confman::detail {

// The time goes into the seed, too: names must not repeat even if the owner's seed does.
CONFMAN_DECL route_links::route_links(const router_options& o, route_host& h, hybrid_clock& c,
                                      route_receiver& receiver)
    : options(o),
      below(h),
      clock(c),
      self(h.self()),
      random(random_source(o.seed ^ self.value() << 48).next() ^
             static_cast<std::uint64_t>(c.now().micros())),
      receiver_(receiver) {}

CONFMAN_DECL node_id route_links::choose(const route_attempt& attempt, bool reads) {
  const partition_id partition = attempt.partition;
  const node_id failed = attempt.failures != 0 ? attempt.to : node_id();
  const shard_map& map = below.shards();
  const shard& place = map.shards[partition];
  if (place.restarting) return place.leader;
  // A host that a recovery has replaced may return with its old replica. Another host may have a replica that
  // this host's shard map doesn't list yet.
  const auto may_serve = [&](node_id id) {
    if (place.find(id)) return true;
    const shard_host* const listed = map.find(id);
    return listed && listed->state != host_state::leaving;
  };
  const auto promising = [&](node_id id) {
    return id && id != failed && id != self && !below.silent(id) && may_serve(id);
  };
  const node_id leader = below.leader_of(partition);
  const bool passed_over = reads && !stays_local(partition) && lacks(partition, floors().revision(partition));
  const bool here = below.serves(partition) && !passed_over;
  if (here && failed != self && (reads || leader == self)) return self;
  if (!here && promising(known_leader(partition))) return known_leader(partition);
  if (promising(leader)) return leader;
  // The replica here waits for a leader, and knows for certain that it has passed nothing on.
  if (here && failed != self) return self;
  const std::vector<shard_replica>& replicas = place.replicas;
  const std::size_t first = random.below(replicas.size());
  for (std::size_t i = 0; i < replicas.size(); ++i)
    if (const node_id id = replicas[(first + i) % replicas.size()].host; promising(id)) return id;
  return below.serves(partition) ? self : replicas[first].host;
}

// A replica forwards each write in a message of its own, so many writes are cheaper in the router's batches.
CONFMAN_DECL node_id route_links::choose_for_entry(const route_attempt& attempt, const shared_bytes& command,
                                                   std::size_t in_flight) {
  constexpr std::size_t few = 16;
  const node_id to = choose(attempt, false);
  if (in_flight > few || to == self || attempt.failures != 0) return to;
  const bool follows = below.serves(attempt.partition) && to == below.leader_of(attempt.partition);
  return follows && below.commits_early(attempt.partition, command) ? self : to;
}

CONFMAN_DECL request_head route_links::begin(route_attempt& attempt, node_id to) const {
  const tick_count now = below.now(), left = attempt.deadline - now;
  // The other host answers before the deadline, so that "no leader" doesn't turn into "unknown".
  const tick_count ticks = std::min({options.resend_ticks << attempt.timeouts,
                                     left - std::min(way_back, left / 2), tick_count{0xffffffff}});
  attempt.to = to;
  attempt.away = true;
  attempt.due = std::min(attempt.deadline, now + ticks + way_back);
  return {attempt.id, attempt.partition, static_cast<std::uint32_t>(ticks)};
}

CONFMAN_DECL void route_links::pause(route_attempt& attempt, bool timed_out) {
  constexpr std::uint8_t most_doublings = 4;
  ++counters.resent;
  attempt.away = false;
  attempt.due = below.now() + (tick_count{1} << attempt.failures) / 2;
  if (attempt.failures < most_doublings) ++attempt.failures;
  if (timed_out && attempt.timeouts < most_doublings) ++attempt.timeouts;
  // A try without time for its reply could only put a certain failure in doubt.
  if (attempt.due + way_back >= attempt.deadline) attempt.due = attempt.deadline;
}

CONFMAN_DECL void route_links::heard(partition_id partition, node_id leader, std::int64_t stamp) {
  known_leader(partition) = leader;
  clock.start_after(hybrid_time(stamp));
}

CONFMAN_DECL route_links::peer& route_links::peer_of(node_id id) {
  const auto at = std::lower_bound(peers_.begin(), peers_.end(), id,
                                   [](const peer& p, node_id wanted) { return p.id < wanted; });
  if (at != peers_.end() && at->id == id) return *at;
  return *peers_.insert(at, {id, {}, random.next() >> 2 & ~std::uint64_t{0xffffffff}, 0});
}

CONFMAN_DECL void route_links::open(peer& p) {
  begin_batch(p.batch, ++p.batches);
  unsent_ = true;
}

CONFMAN_DECL void route_links::close(peer& p) {
  below.send(p.id, route_service_number, shared_bytes::copy(p.batch));
  p.batch.clear();
  if (p.batch.capacity() > max_page_bytes) p.batch.shrink_to_fit();
}

CONFMAN_DECL void route_links::flush() {
  if (!std::exchange(unsent_, false)) return;
  for (peer& p : peers_)
    if (!p.batch.empty()) close(p);
}

CONFMAN_DECL void route_links::receive(node_id from, shared_bytes batch) {
  const std::uint64_t number = batch_number(batch);
  // If a request came twice, its first copy could be refused "for certain" and the second one applied.
  if (number != 0 && !filter_.accept(term_t(), from, number)) return;
  if (number == 0 || !read_batch(from, std::move(batch), receiver_)) ++counters.bad_messages;
}

}  // namespace confman::detail
