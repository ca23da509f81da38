#pragma once

#include <limits>
#include <utility>

#include "confman/detail/partition/routing/transaction_recovery.hpp"

namespace confman::detail {

inline void transaction_recovery::write(const recovery& r, partition_id partition, const std::string& items,
                                        route_writes::handler done) {
  partition_write step;
  step.partition = partition;
  step.deadline = r.deadline;
  step.value = items;
  step.visible = false;
  calls_.writes.write(step, std::move(done));
}

inline void transaction_recovery::end(const recovery& r) {
  const auto watched = watched_.find(r.found_in);
  if (watched == watched_.end()) return;
  if (const auto seen = watched->second.find(r.name); seen != watched->second.end())
    seen->second.not_before = calls_.links.below.now() + calls_.links.options.resend_ticks / 4;
}

inline void transaction_recovery::arrived(const shared_recovery& r) {
  if (--r->pending != 0) return;
  if (r->failed || !r->branch) return end(*r);
  write(*r, r->home, forget_step(r->name), [this, r](const stamped_result& result) {
    if (!result.code) ++calls_.links.counters.completed;
    end(*r);
  });
}

inline void transaction_recovery::resolve(const shared_recovery& r, partition_id partition,
                                          const map_entry& intent) {
  const std::optional<intent_record> decoded = decode_intent(intent.value(), calls_.links.partitions());
  if (!decoded) return r->failed = true, arrived(r);
  write(*r, partition, resolve_step(r->name, decoded->items, r->branch),
        [this, r](const stamped_result& result) {
          if (result.code && result.code != errc::compare_failed) r->failed = true;
          arrived(r);
        });
}

inline void transaction_recovery::resolve_others(const shared_recovery& r, const decision_record& decision) {
  r->branch = decision.branch;
  r->pending = decision.others.size() + 1;
  // A replica that lags might not have the intent yet, and the decision would be forgotten too early.
  partition_query query;
  query.linearizable = true;
  query.keys = {intent_key(r->name)};
  for (const partition_id other : decision.others)
    calls_.reads.ask(other, query, r->deadline, [this, r, other](query_reply&& reply) {
      if (reply.code) r->failed = true;
      reply.code || !reply.entries[0] ? arrived(r) : resolve(r, other, reply.entries[0]);
    });
  arrived(r);
}

inline void transaction_recovery::act_on(const shared_recovery& r, const map_entry& decision,
                                         const map_entry& intent_at_home) {
  const std::uint32_t partitions = calls_.links.partitions();
  if (!decision) {
    // The transaction was aborted. Or it committed and this replica lags; then the intent is already gone.
    r->pending = 1;
    return r->intent ? resolve(r, r->found_in, r->intent) : arrived(r);
  }
  const std::optional<decision_record> decided = decode_decision(decision.value(), partitions);
  if (decided && decided->branch) return resolve_others(r, *decided);
  const std::optional<intent_record> intent =
      intent_at_home ? decode_intent(intent_at_home.value(), partitions) : std::nullopt;
  if (!decided || !intent) return end(*r);
  write(*r, r->home, decide_step(r->name, intent->items, *decided, std::nullopt),
        [this, r, undecided = *decided](const stamped_result& result) {
          if (result.code) return end(*r);
          ++calls_.links.counters.aborted;
          resolve_others(r, undecided);
        });
}

inline void transaction_recovery::recover(const shared_recovery& r) {
  r->deadline = calls_.links.below.now() + 4 * calls_.links.options.resend_ticks;
  partition_query query;
  query.linearizable = true;
  query.keys = {decision_key(r->name), intent_key(r->name)};
  calls_.reads.ask(r->home, std::move(query), r->deadline, [this, r](query_reply&& reply) {
    reply.code ? end(*r) : act_on(r, reply.entries[0], reply.entries[1]);
  });
}

inline bool transaction_recovery::sweep(partition_id partition, sightings& seen) {
  route_links& links = calls_.links;
  const map_state* const state = links.served_state(partition);
  if (!state) return false;
  const tick_count now = links.below.now();
  const bool eager = links.below.leader_of(partition) == links.self || service_.any_blocked(partition);
  std::vector<shared_recovery> overdue;
  const auto sight = [&](const record& r, partition_id home, tick_count timeout, bool is_intent) {
    const std::string_view name = r.key().substr(intent_prefix.size());
    auto at = seen.find(name);
    if (at == seen.end()) at = seen.emplace(name, sighting{now, now, 0}).first;
    sighting& s = at->second;
    s.swept = now;
    if (now < s.not_before || (now - s.since) / (eager ? 1 : backoff_factor) < timeout) return;
    s.not_before = std::numeric_limits<tick_count>::max();
    recovery& found = *overdue.emplace_back(std::make_shared<recovery>());
    found.found_in = partition;
    found.home = home;
    found.name = name;
    if (is_intent) found.intent = map_entry(r);
  };
  {
    const read_guard view = state->read();
    view.for_each_prefix(intent_prefix, [&](const record& r) {
      if (const auto intent = decode_intent(r.value(), links.partitions()))
        sight(r, intent->home, intent->timeout, true);
      return true;
    });
    view.for_each_prefix(decision_prefix, [&](const record& r) {
      if (const auto decision = decode_decision(r.value(), links.partitions()))
        sight(r, partition, decision->timeout, false);
      return true;
    });
  }
  std::erase_if(seen, [now](const auto& s) { return s.second.swept != now; });
  for (const shared_recovery& r : overdue) recover(r);
  return !seen.empty();
}

CONFMAN_DECL void transaction_recovery::tick() {
  const tick_count now = calls_.links.below.now();
  if (watched_.empty() || now < next_sweep_) return;
  next_sweep_ = now + sweep_interval;
  for (auto at = watched_.begin(); at != watched_.end();)
    at = sweep(at->first, at->second) ? std::next(at) : watched_.erase(at);
}

}  // namespace confman::detail
