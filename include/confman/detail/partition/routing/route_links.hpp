// All parts of a router share these links, which choose a host, time retries and batch messages.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "confman/clock/hybrid_clock.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/group/forwarding.hpp"
#include "confman/detail/partition/route_messages.hpp"
#include "confman/detail/partition/routing/read_floors.hpp"
#include "confman/detail/partition/routing/route_host.hpp"
#include "confman/detail/partition/routing/router_options.hpp"

namespace confman::detail {

// A request that is tried until its deadline, at one host after the other.
struct route_attempt {
  std::uint64_t id = 0;  // another one for each try
  partition_id partition = 0;
  tick_count deadline = 0;
  tick_count due = 0;  // the try is given up then, or the pause is over
  node_id to;          // who was asked last
  bool away = false;
  std::uint8_t failures = 0;
  std::uint8_t timeouts = 0;
};

class route_links {
 public:
  CONFMAN_DECL route_links(const router_options& o, route_host& h, hybrid_clock& c, route_receiver& receiver);

  const router_options options;
  route_host& below;
  hybrid_clock& clock;
  const node_id self;
  random_source random;
  router_counters counters;

  [[nodiscard]] std::uint32_t partitions() const noexcept {
    return static_cast<std::uint32_t>(below.shards().shards.size());
  }
  // The state of the replica here, if it serves.
  [[nodiscard]] const map_state* served_state(partition_id partition) const noexcept {
    return partition < partitions() && below.serves(partition) ? below.state(group_of(partition)) : nullptr;
  }

  // --- monotonic reads ---

  [[nodiscard]] read_floors& floors() noexcept { return shared_floors ? *shared_floors : own_floors_; }
  read_floors* shared_floors = nullptr;
  // Whether get(key) must keep reading the replica here: see is_fully_replicated().
  [[nodiscard]] bool stays_local(partition_id partition) const noexcept {
    return below.ready() && is_fully_replicated(below.shards()) && below.serves(partition);
  }
  // Whether a caller may see this revision now. If not, get(key) would return something older afterwards.
  [[nodiscard]] bool may_show(partition_id partition, std::uint64_t revision) const noexcept {
    return !stays_local(partition) || !lacks(partition, revision);
  }

  // --- tries ---

  // Whom to ask next: the leader, as far as that is known; for a read the replica here, if it is fresh
  // enough.
  [[nodiscard]] CONFMAN_DECL node_id choose(const route_attempt& attempt, bool reads);
  // Like choose(), for a write that is one entry. It prefers the replica here if that saves a round trip.
  // `in_flight` counts this router's writes.
  [[nodiscard]] CONFMAN_DECL node_id choose_for_entry(const route_attempt& attempt,
                                                      const shared_bytes& command, std::size_t in_flight);
  // The attempt goes to that host now. Precondition: its deadline hasn't passed.
  [[nodiscard]] CONFMAN_DECL request_head begin(route_attempt& attempt, node_id to) const;
  // The try has failed: sets when the next one is due.
  CONFMAN_DECL void pause(route_attempt& attempt, bool timed_out);
  // Remembers the leader and the stamp that a reply names.
  CONFMAN_DECL void heard(partition_id partition, node_id leader, std::int64_t stamp);

  // --- batches ---

  // To this host itself it goes at once, and not as bytes.
  template <class Message>
  void send(node_id to, Message message) {
    if (to == self) return receiver_.receive(self, std::move(message));
    peer& p = peer_of(to);
    if (p.batch.empty()) open(p);
    append_routed(p.batch, message);
    if (p.batch.size() >= max_page_bytes) close(p);
  }
  CONFMAN_DECL void flush();
  CONFMAN_DECL void receive(node_id from, shared_bytes batch);
  // Of writes that wait for that host's reply.
  [[nodiscard]] std::size_t& bytes_away(node_id to) { return peer_of(to).bytes_away; }
  // Ticks that a reply gets for its way. A host notices deadlines a little late, too.
  static constexpr tick_count way_back = 12;

 private:
  struct peer {
    node_id id;
    std::string batch;
    std::uint64_t batches = 0;
    std::size_t bytes_away = 0;
  };

  [[nodiscard]] CONFMAN_DECL peer& peer_of(node_id id);
  [[nodiscard]] node_id& known_leader(partition_id partition) {
    if (partition >= leaders_.size()) leaders_.resize(std::size_t{partition} + 1);
    return leaders_[partition];
  }
  // Whether a replica serves here and has not applied this revision.
  [[nodiscard]] bool lacks(partition_id partition, std::uint64_t revision) const noexcept {
    const map_state* const state = served_state(partition);
    return state && state->applied().index.value() < revision;
  }
  CONFMAN_DECL void open(peer& p);
  CONFMAN_DECL void close(peer& p);

  route_receiver& receiver_;
  std::vector<peer> peers_;       // by id
  std::vector<node_id> leaders_;  // by partition
  read_floors own_floors_;
  forward_filter filter_;
  bool unsent_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_links.ipp"
#endif
