// The shard planner chooses the hosts for replicas and leaders.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "confman/api/partition/shard_map.hpp"

namespace confman::detail {

// The planner changes a shard map so that the active hosts have about equal loads. It neither gives a host
// that is down or stalled anything, nor takes anything from it for balance. Both arguments must outlive the
// planner.
class shard_planner {
 public:
  shard_planner(shard_map& map, const host_facts& facts) : map_(map), facts_(facts) {
    for (const shard_host& h : map.hosts)
      if (h.state == host_state::active && facts.works(h.id)) loads_[h.id] = 0;
    for (const shard& s : map.shards)
      for (const shard_replica& r : s.replicas)
        if (!r.leaving) count(r.host, 1);
  }

  [[nodiscard]] static std::size_t staying(const shard& s) {
    const auto stays = [](const shard_replica& r) { return !r.leaving; };
    return static_cast<std::size_t>(std::count_if(s.replicas.begin(), s.replicas.end(), stays));
  }
  [[nodiscard]] static bool stays_on(const shard& s, node_id host) {
    const shard_replica* r = s.find(host);
    return r && !r->leaving;
  }

  [[nodiscard]] static std::size_t staying_live(const shard& s, const host_facts& facts) {
    const auto counts = [&facts](const shard_replica& r) { return !r.leaving && facts.works(r.host); };
    return static_cast<std::size_t>(std::count_if(s.replicas.begin(), s.replicas.end(), counts));
  }

  // Returns the live, active host with the fewest replicas that can take one of this shard, or 0.
  [[nodiscard]] node_id taker(const shard& s) const {
    node_id best;
    for (const auto& [id, load] : loads_)
      if (can_take(s, id) && (!best || load < loads_.at(best))) best = id;
    return best;
  }

  void give(shard& s, node_id to) {
    s.replicas.push_back({to, ++s.generations, false});
    s.moving = true;
    count(to, 1);
  }
  // Moves the replica to the host `to`, or drops it if `to` is 0. Precondition: one replica remains.
  void move(shard& s, node_id from, node_id to) {
    if (to) give(s, to);
    for (shard_replica& r : s.replicas) r.leaving = r.leaving || r.host == from;
    s.moving = true;
    count(from, -1);
    if (s.leader != from) return;
    for (const shard_replica& r : s.replicas)
      if (!r.leaving && (s.leader == from || facts_.works(r.host))) s.leader = r.host;
  }
  // Moves the replica to another host. If none can take it, a replica that was moving away stays instead.
  // Returns false, without a change, if neither is possible.
  [[nodiscard]] bool replace(shard& s, node_id from) {
    if (const node_id to = taker(s)) return move(s, from, to), true;
    const shard_replica* const replaced = s.find(from);
    return std::any_of(s.replicas.begin(), s.replicas.end(),
                       [&](shard_replica& r) { return take_back(s, r, replaced); });
  }
  // Cancels the move away from this host, if that is possible.
  void keep(shard& s, node_id host) {
    const shard_replica* newest = nullptr;
    for (const shard_replica& r : s.replicas)
      if (!r.leaving && (!newest || r.generation > newest->generation)) newest = &r;
    for (shard_replica& r : s.replicas)
      if (r.host == host) (void)take_back(s, r, staying(s) < map_.replicas ? nullptr : newest);
  }

  void balance_replicas() {
    while (move_one()) {
    }
  }

  void balance_leaders() {
    std::map<node_id, int> led;
    for (const auto& host : loads_) led[host.first] = 0;
    for (const shard& s : map_.shards) ++led[s.leader];
    for (bool again = true; again;) {
      again = false;
      for (const auto& host : loads_)
        while (shed_leader(host.first, led)) again = true;
    }
  }

 private:
  [[nodiscard]] static bool can_take(const shard& s, node_id host) {
    return !s.find(host) && !s.restarting && s.generations < max_generation;
  }
  // Lets a leaving replica stay, in place of `instead` if that is given. A leader with an older map may still
  // remove it from the group, but its host keeps its log, so the group can add it again.
  //
  // A shard must never return to an earlier value, or an old proof of arrival could end a later move. The new
  // `generations` ensures that. Release 0.2.0 compares only the replicas, which cannot repeat either as long
  // as a newer replica leaves for each one that stays.
  [[nodiscard]] bool take_back(shard& s, shard_replica& r, const shard_replica* instead) {
    if (!r.leaving || loads_.count(r.host) == 0 || is_superseded(s, r) || s.generations == max_generation)
      return false;
    if (!facts_.all_upgraded && !(instead && instead->generation > r.generation)) return false;
    r.leaving = false;
    ++s.generations;
    count(r.host, 1);
    if (instead) move(s, instead->host, {});
    return true;
  }
  void count(node_id host, int more) {
    if (const auto found = loads_.find(host); found != loads_.end()) found->second += more;
  }

  // Moves one replica from a more loaded host to a less loaded one, if some shard allows it.
  bool move_one() {
    std::vector<std::pair<int, node_id>> order;
    order.reserve(loads_.size());
    for (const auto& [id, load] : loads_) order.emplace_back(load, id);
    std::sort(order.begin(), order.end());
    for (const auto& [least, to] : order)
      for (auto from = order.rbegin(); from != order.rend() && from->first > least + 1; ++from)
        if (shard* s = movable(from->second, to)) return move(*s, from->second, to), true;
    return false;
  }
  // Prefers a shard that isn't moving, so that each shard has a single learner to fill.
  [[nodiscard]] shard* movable(node_id from, node_id to) {
    shard* found = nullptr;
    for (shard& s : map_.shards) {
      if (!stays_on(s, from) || !can_take(s, to) || 2 * staying_live(s, facts_) <= staying(s)) continue;
      if (!s.moving) return &s;
      if (!found) found = &s;
    }
    return found;
  }

  // Moves one leadership from `from` to a host that leads at least two fewer. The two may share no group, so
  // the search passes through hosts that take one group and give another.
  bool shed_leader(node_id from, std::map<node_id, int>& led) {
    std::map<node_id, shard*> reached_by{{from, nullptr}};
    std::vector<node_id> open{from};
    for (std::size_t next = 0; next < open.size(); ++next) {
      for (shard& s : map_.shards) {
        if (s.leader != open[next]) continue;
        for (const shard_replica& r : s.replicas) {
          if (r.leaving || loads_.count(r.host) == 0 || !reached_by.emplace(r.host, &s).second) continue;
          open.push_back(r.host);
          if (led[r.host] + 1 >= led[from]) continue;
          --led[from];
          ++led[r.host];
          for (node_id at = r.host; at != from;) at = std::exchange(reached_by[at]->leader, at);
          return true;
        }
      }
    }
    return false;
  }

  shard_map& map_;
  const host_facts& facts_;
  std::map<node_id, int> loads_;  // It counts each live, active host's staying replicas.
};

}  // namespace confman::detail
