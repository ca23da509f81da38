#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/map/without_value.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/partition/routing/route_service.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

namespace route_queries {

[[nodiscard]] inline std::uint64_t oldest_lock_in_way(const partition_query& q, trie_ref root) {
  if (!has_reserved_keys(root)) return 0;
  if (q.what == query_kind::unlocked) return oldest_lock_of_items(root, q.text);
  if (q.what == query_kind::list) return oldest_lock_below(root, q.text);
  std::uint64_t oldest = 0;
  for (const std::string& key : q.keys)
    if (const std::uint64_t lock = oldest_lock(root, key); lock != 0 && (oldest == 0 || lock < oldest))
      oldest = lock;
  return oldest;
}

// Returns whether the reply may have the record's value besides the `sent` bytes of other values.
[[nodiscard]] inline bool in_budget(const partition_query& q, const record& r, std::size_t sent) noexcept {
  return !q.value_budget || sent + r.value().size() <= *q.value_budget;
}

inline void add_entry(const partition_query& q, const record& r, std::size_t& sent, query_reply& reply) {
  if (in_budget(q, r, sent)) {
    sent += is_reserved_key(r.key()) ? 0 : r.value().size();
    return void(reply.entries.emplace_back(r));
  }
  reply.withheld.resize(reply.entries.size());
  reply.withheld.push_back(static_cast<std::uint32_t>(r.value().size()));
  reply.entries.push_back(without_value(r));
}

inline void read_keys(const partition_query& q, const map_view& view, query_reply& reply) {
  std::size_t sent = 0;
  for (const std::string& key : q.keys) {
    const record* const found = view.find(key);
    found ? add_entry(q, *found, sent, reply) : void(reply.entries.emplace_back());
  }
  if (sent <= max_partitioned_value_bytes) return;
  reply.entries.clear();
  reply.code = errc::value_too_large;
}

inline void read_page(const partition_query& q, const map_view& view, query_reply& reply) {
  const std::size_t most = q.limit == 0 ? max_page_entries : std::min(q.limit, max_page_entries);
  std::size_t bytes = 0, sent = 0;
  scan(root_of(view), q.text, q.start_after, [&](const record& r) {
    if (is_reserved_key(r.key())) return false;  // they come last
    bytes += r.heap_bytes() - (in_budget(q, r, sent) ? 0 : r.value().size());
    reply.more = reply.entries.size() == most || (bytes > max_page_bytes && !reply.entries.empty());
    if (!reply.more) add_entry(q, r, sent, reply);
    return !reply.more;
  });
}

[[nodiscard]] inline std::int64_t last_stamp(const map_state& state) noexcept {
  return state.stamps().started() ? state.stamps().at(state.applied().index.value()) : 0;
}

// Returns the entry that erased the intent, if the history of changes still has it, and else the view's.
[[nodiscard]] inline version resolved_at(const map_state& state, const map_view& view,
                                         std::string_view intent) {
  if (view.find(intent)) return view.at();
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the hub is only read
  const watch_hub& hub = const_cast<map_state&>(state).watches();
  std::vector<change> changes;
  (void)hub.recall(intent, hub.floor(), view.revision(), changes);
  const auto erased = std::find_if(changes.begin(), changes.end(), [intent](const change& c) {
    return c.kind == change_kind::erase && c.key() == intent;
  });
  return erased == changes.end() ? view.at() : erased->at;
}

}  // namespace route_queries

CONFMAN_DECL route_service::~route_service() {
  *self_ = nullptr;
}

CONFMAN_DECL void route_service::served_write::complete(std::error_code code, const apply_result& outcome) {
  std::unique_ptr<served_write> owned(this);
  result = {outcome, std::exchange(stamp, 0)};
  result.code = code;
  if (*service) (*service)->written_.push_back(std::move(owned));
}

CONFMAN_DECL void route_service::served_query::complete(std::error_code code) {
  std::unique_ptr<served_query> owned(this);
  error = code;
  if (*service) (*service)->fresh_.push_back(std::move(owned));
}

inline std::error_code route_service::refusal(node_id from, partition_id partition) const noexcept {
  if (from != links_.self && waiting_ > links_.options.max_waiting) return errc::busy;
  return links_.served_state(partition) ? std::error_code() : errc::not_a_member;
}

inline node_id route_service::leader_of(partition_id partition) const noexcept {
  return links_.served_state(partition) ? links_.below.leader_of(partition) : node_id();
}

CONFMAN_DECL void route_service::receive(node_id from, routed_write&& request) {
  if (spare_.empty()) spare_.emplace_back(std::make_unique<served_write>())->service = self_;
  served_write& w = *spare_.back().release();
  spare_.pop_back();
  if (!spare_.empty()) prefetch(spare_.back().get(), sizeof w / 64 + 1);
  ++waiting_;
  w.from = from;
  w.id = request.head.request;
  w.partition = request.head.partition;
  w.command = std::move(request.command);
  w.deadline = links_.below.now() + request.head.ticks;
  w.repeatable = true;
  w.in_doubt = false;
  if (const std::error_code refused = refusal(from, w.partition)) return w.complete(refused, {});
  submitted_ = true;
  links_.below.submit(w.partition, w);
}

CONFMAN_DECL void route_service::receive(node_id from, routed_query&& request) {
  served_query& q = *new served_query;
  ++waiting_;
  q.service = self_;
  q.from = from;
  q.id = request.head.request;
  q.partition = request.head.partition;
  q.query = std::move(request.query);
  q.deadline = links_.below.now() + request.head.ticks;
  q.mode = q.query.linearizable ? read_mode::read_index : read_mode::applied_version;
  q.token.index = log_index(q.query.at_least);
  if (const std::error_code refused = refusal(from, q.partition)) return q.complete(refused);
  // A quiesced group stays quiesced.
  if (!q.query.linearizable && links_.served_state(q.partition)->applied().index >= q.token.index)
    return q.complete({});
  submitted_ = true;
  links_.below.submit(q.partition, q);
}

inline void route_service::reply(served_write& w) {
  --waiting_;
  w.command = {};
  // The answer is a session's, or has come from another leader. No entry applied here has a later stamp.
  if (w.result.stamp == 0 && w.result.revision != 0) {
    const map_state* const state = links_.below.state(group_of(w.partition));
    if (state && state->applied().index >= w.result.at.index) {
      w.result.stamp = route_queries::last_stamp(*state);
    } else if (!w.result.code || w.result.code == errc::compare_failed) {
      // This replica was removed before it had the entry. The session answers again at one that has it. A
      // failed comparison needs its stamp, too: so a coordinator learns when recovery resolved its intent.
      w.result = {};
      w.result.code = errc::not_a_member;
      w.in_doubt = true;
    }
  }
  links_.send(w.from, write_reply{w.id, leader_of(w.partition), w.in_doubt, w.result});
}

inline bool route_service::reply(served_query& q) {
  query_reply answer;
  const map_state* const state = links_.served_state(q.partition);
  answer.code = q.error ? q.error : state ? std::error_code() : errc::not_a_member;
  if (!answer.code) {
    const read_guard view = state->read();
    partition_query& asked = q.query;
    asked.locks_until = std::min(asked.locks_until, view.revision());
    const std::uint64_t lock =
        asked.locks_until == 0 ? 0 : route_queries::oldest_lock_in_way(asked, root_of(view));
    answer.at = view.at();
    answer.stamp = route_queries::last_stamp(*state);
    answer.locked = lock != 0;
    if (lock != 0 && lock <= asked.locks_until) {
      if (links_.below.now() < q.deadline) return false;
      answer.code = errc::lock_taken;
    } else if (asked.what == query_kind::read) {
      route_queries::read_keys(asked, view, answer);
    } else if (asked.what == query_kind::list) {
      route_queries::read_page(asked, view, answer);
    } else if (asked.what == query_kind::probe) {
      answer.probed = probe_intent(root_of(view), asked.keys[0]);
      answer.at = route_queries::resolved_at(*state, view, asked.keys[0]);
    }
  }
  if (!answer.withheld.empty()) answer.withheld.resize(answer.entries.size());
  --waiting_;
  answer.request = q.id;
  answer.leader = leader_of(q.partition);
  links_.send(q.from, std::move(answer));
  return true;
}

// A reply to this host itself may bring the next request at once, so each list is taken away first.
CONFMAN_DECL void route_service::proceed() {
  replying_.swap(written_);
  for (std::unique_ptr<served_write>& w : replying_) {
    reply(*w);
    if (spare_.size() < kept_spare) spare_.push_back(std::move(w));
  }
  replying_.clear();
  if (fresh_.empty()) return;
  for (std::unique_ptr<served_query>& q : std::exchange(fresh_, {}))
    if (!reply(*q)) blocked_.push_back(std::move(q));
}

template <class Pick>
void route_service::look_again(Pick&& pick) {
  std::erase_if(blocked_, [&](const std::unique_ptr<served_query>& q) { return pick(*q) && reply(*q); });
}

CONFMAN_DECL void route_service::changed(partition_id partition) {
  look_again([partition](const served_query& q) { return q.partition == partition; });
}

CONFMAN_DECL void route_service::tick() {
  look_again([now = links_.below.now()](const served_query& q) { return q.deadline <= now; });
}

CONFMAN_DECL bool route_service::any_blocked(partition_id partition) const noexcept {
  return std::any_of(blocked_.begin(), blocked_.end(),
                     [partition](const auto& q) { return q->partition == partition; });
}

}  // namespace confman::detail
