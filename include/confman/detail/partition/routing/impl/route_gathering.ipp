#pragma once

#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/partition/routing/route_gathering.hpp"

namespace confman::detail {

namespace gathering {

[[nodiscard]] inline partition_query as_fresh_as(const route_request& request, partition_id partition,
                                                 route_links& links) {
  partition_query query;
  query.at_least = links.floors().revision(partition);
  // get(key) reads the replica here without raising the floor, and this query may end up at another one.
  if (const map_state* const here = links.served_state(partition))
    query.at_least = std::max(query.at_least, here->applied().index.value());
  query.locks_until = links.floors().locks(partition);
  if (request.freshness == route_freshness::read_index) {
    query.linearizable = true;
    query.locks_until = partition_query::all_locks;
  } else if (request.freshness == route_freshness::at_least) {
    // A commit that couldn't reach this partition names the revision of its lock there.
    query.locks_until = std::max(query.locks_until, request.versions.changes_of(partition));
    query.at_least = std::max(query.at_least, query.locks_until);
  }
  return query;
}

// Returns the budget with which a reply withholds a value only if the read exceeds `max_bytes`.
[[nodiscard]] inline std::optional<std::uint32_t> budget_for(std::size_t max_bytes) noexcept {
  if (max_bytes == 0) return std::nullopt;
  return static_cast<std::uint32_t>(std::min(max_bytes, 2 * max_partitioned_value_bytes));
}

// Returns the size of the values that the reply has or withholds.
[[nodiscard]] inline std::size_t value_bytes(const query_reply& reply) noexcept {
  std::size_t sum = 0;
  for (std::size_t i = 0; i < reply.entries.size(); ++i)
    sum += reply.entries[i] ? reply.entries[i].value().size() + reply.withheld_at(i) : 0;
  return sum;
}

[[nodiscard]] inline route_answer exceeds(std::size_t max_bytes, std::size_t needed) {
  route_answer answer;
  answer.error = {errc::value_too_large, "the values total more than " + std::to_string(max_bytes) +
                                             " bytes: read fewer keys at once"};
  answer.needed_bytes = needed;
  return answer;
}

// An answer that grows. The first error is the answer.
struct gathered {
  route_calls calls;
  tick_count deadline;
  route_handler done;
  route_answer answer{};
  std::size_t pending = 0;

  // False: it has failed, now or before.
  bool take(partition_id partition, const query_reply& reply) {
    if (!done) return false;
    if (reply.code) {
      answer = {};
      answer.partition = partition;
      answer.error.code = reply.code;
      return finish(), false;
    }
    answer.time = std::max(answer.time, hybrid_time(reply.stamp));
    return true;
  }
  void finish() { std::exchange(done, nullptr)(std::move(answer)); }
};

inline void get(const route_calls& calls, const route_request& request, tick_count deadline,
                route_handler done) {
  const partition_id partition = partition_of(request.key, calls.links.partitions());
  partition_query query = as_fresh_as(request, partition, calls.links);
  query.keys.emplace_back(request.key);
  query.value_budget = request.keys_only ? std::optional<std::uint32_t>(0) : budget_for(request.max_bytes);
  const std::size_t most = request.keys_only ? 0 : request.max_bytes;
  calls.reads.ask(partition, std::move(query), deadline,
                  [partition, most, done = std::move(done)](query_reply&& reply) {
                    if (most != 0 && value_bytes(reply) > most)
                      return done(exceeds(most, value_bytes(reply)));
                    route_answer answer;
                    answer.error.code = reply.code;
                    answer.partition = partition;
                    answer.applied.at = reply.at;
                    answer.applied.revision = reply.at.index.value();
                    answer.time = hybrid_time(reply.stamp);
                    answer.versions.raise(partition, answer.applied.revision);
                    if (!reply.code && reply.entries[0]) answer.entries = std::move(reply.entries);
                    done(std::move(answer));
                  });
}

// --- list and barrier ---

// A list with a limit first takes little more than an equal share of keys and of values from each partition.
// It then asks again only those partitions that may have further keys before the last key of the result.
// Last, it fetches the values that are in the result, but have exceeded their partition's share.
struct listing : gathered {
  struct source {
    partition_id partition = 0;
    partition_query query{};  // It asks for the partition's next page.
    std::size_t taken = 0;
    bool more = false;
    bool has_answered = false;
  };
  struct item {
    map_entry entry;
    std::uint32_t withheld = 0;  // The entry lacks its value, which has this size.
    std::uint32_t source_index = 0;
  };
  std::size_t limit = 0;  // 0 means all. It shrinks if max_bytes ends the page first.
  std::size_t max_bytes = 0;
  bool keys_only = false;
  std::vector<source> sources{};
  std::vector<item> items{};
  std::string last_key{};  // The page continues after this key if some of its keys have been erased.

  [[nodiscard]] std::size_t bytes_of(const item& one) const noexcept {
    return listed_bytes(one.entry) + (keys_only ? 0 : one.withheld);
  }
  void sort() { std::sort(items.begin(), items.end(), by_key); }
  // Keeps the first `limit` keys, with the greatest of them at the end. Sorted items stay sorted.
  void cut() {
    std::size_t sum = 0;
    const auto overflows = [&](const item& one) { return (sum += bytes_of(one)) > max_bytes; };
    if (max_bytes != 0 && std::any_of(items.begin(), items.end(), overflows)) {
      sort();
      sum = 0;
      const auto count = std::find_if(items.begin(), items.end(), overflows) - items.begin();
      limit = std::clamp<std::size_t>(static_cast<std::size_t>(count), 1, limit);
    }
    if (limit == 0 || items.size() < limit) return;
    if (!std::is_sorted(items.begin(), items.end(), by_key))
      std::nth_element(items.begin(), items.begin() + static_cast<std::ptrdiff_t>(limit - 1), items.end(),
                       by_key);
    answer.more = answer.more || items.size() > limit;
    items.resize(limit);
  }
  // Precondition: cut() was the last change.
  [[nodiscard]] bool needs(const source& from) const noexcept {
    return from.more && (items.size() < limit || from.query.start_after < items.back().entry.key());
  }
  static constexpr auto by_key = [](const item& a, const item& b) { return a.entry.key() < b.entry.key(); };
};

// Returns the bytes of values that one partition may send before it is known which keys are in the page.
[[nodiscard]] inline std::optional<std::uint32_t> share_of_values(const listing& all) noexcept {
  if (all.keys_only) return 0;
  if (all.limit == 0) return std::nullopt;
  // Few values are larger than 4 KiB, so most pages need no second round.
  const std::size_t total = all.max_bytes != 0
                                ? 2 * all.max_bytes
                                : std::clamp<std::size_t>(all.limit, 256, std::size_t{1} << 18) * 4096;
  return static_cast<std::uint32_t>(std::min(total / all.sources.size(), max_page_bytes));
}

// Keys are hashed, so a partition rarely has more than its share plus two standard deviations.
[[nodiscard]] inline std::size_t first_share(std::size_t limit, std::size_t partitions) noexcept {
  const std::size_t mean = limit / partitions;
  return std::min(limit, std::min<std::size_t>(mean, max_page_entries) +
                             static_cast<std::size_t>(2 * std::sqrt(static_cast<double>(mean))) + 2);
}

inline void end_round(const std::shared_ptr<listing>& all);
inline void complete_page(const std::shared_ptr<listing>& all);

// Asks for at most `wanted` entries, where 0 means as many as a reply may have.
inline void ask_page(const std::shared_ptr<listing>& all, listing::source& from, std::size_t wanted) {
  from.query.limit = static_cast<std::uint32_t>(std::min<std::size_t>(wanted, max_page_entries));
  all->calls.reads.ask(from.partition, from.query, all->deadline, [all, &from](query_reply&& reply) {
    if (!all->take(from.partition, reply)) return;
    // The revision of the first page: a watch from there on misses nothing.
    if (!std::exchange(from.has_answered, true))
      all->answer.versions.raise(from.partition, reply.at.index.value());
    from.taken += reply.entries.size();
    from.more = reply.more;
    if (reply.more) from.query.start_after = reply.entries.back().key();
    // The first page has waited for the locks of all.
    from.query.linearizable = false;
    from.query.locks_until = 0;
    from.query.at_least = reply.at.index.value();
    const auto index = static_cast<std::uint32_t>(&from - all->sources.data());
    for (std::size_t i = 0; i < reply.entries.size(); ++i)
      all->items.push_back({std::move(reply.entries[i]), reply.withheld_at(i), index});
    if (reply.more && all->limit == 0) return ask_page(all, from, 0);
    if (--all->pending == 0) end_round(all);
  });
}

inline void ask_all(const std::shared_ptr<listing>& all, std::string_view start_after) {
  all->answer.more = false;
  all->pending = all->sources.size();
  for (listing::source& from : all->sources) {
    from.taken = 0;
    from.query.start_after = start_after;
    from.query.value_budget = share_of_values(*all);
    ask_page(all, from, first_share(all->limit, all->sources.size()));
  }
}

inline void end_round(const std::shared_ptr<listing>& all) {
  all->cut();
  for (listing::source& from : all->sources) {
    if (from.taken >= all->limit || !all->needs(from)) continue;
    ++all->pending;
    ask_page(all, from, std::min(3 * from.taken, all->limit - from.taken));
  }
  if (all->pending != 0) return;
  for (const listing::source& from : all->sources) all->answer.more = all->answer.more || from.more;
  all->sort();
  complete_page(all);
}

// This is one query for the withheld values of a partition.
struct value_fetch {
  std::vector<std::size_t> places;  // These are indices of listing::items.
  std::size_t bytes = 0;
};

inline void fetch_values(const std::shared_ptr<listing>& all, const listing::source& from, value_fetch what) {
  partition_query query;
  query.at_least = from.query.at_least;
  // A value that has grown is withheld again. With the margin, that can happen only a few times.
  query.value_budget = budget_for(what.bytes + what.bytes / 4);
  for (const std::size_t place : what.places) query.keys.emplace_back(all->items[place].entry.key());
  ++all->pending;
  all->calls.reads.ask(from.partition, std::move(query), all->deadline,
                       [all, &from, places = std::move(what.places)](query_reply&& reply) {
                         if (!all->take(from.partition, reply)) return;
                         for (std::size_t i = 0; i < places.size(); ++i) {
                           all->items[places[i]].entry = std::move(reply.entries[i]);
                           all->items[places[i]].withheld = reply.withheld_at(i);
                         }
                         if (--all->pending != 0) return;
                         std::erase_if(all->items, [](const listing::item& one) { return !one.entry; });
                         complete_page(all);
                       });
}

// Asks each partition for at most one reply's worth of withheld values. Returns false if there are none.
inline bool fetch_withheld(const std::shared_ptr<listing>& all) {
  std::map<std::uint32_t, value_fetch> fetches;
  for (std::size_t place = 0; place < all->items.size(); ++place) {
    const listing::item& one = all->items[place];
    if (one.withheld == 0) continue;
    value_fetch& next = fetches[one.source_index];
    if (next.places.size() == max_keys_read_together) continue;
    if (next.bytes != 0 && next.bytes + one.withheld > max_page_bytes) continue;
    next.places.push_back(place);
    next.bytes += one.withheld;
  }
  for (auto& [index, what] : fetches) fetch_values(all, all->sources[index], std::move(what));
  return !fetches.empty();
}

// Precondition: the items are sorted, and no key before the last of them is missing.
inline void complete_page(const std::shared_ptr<listing>& all) {
  if (all->max_bytes != 0) all->cut();  // Values may have grown.
  if (!all->items.empty()) {
    const std::size_t first = all->bytes_of(all->items.front());
    if (all->max_bytes != 0 && first > all->max_bytes) {
      all->answer = exceeds(all->max_bytes, first);
      return all->finish();
    }
    all->last_key = all->items.back().entry.key();
  }
  if (!all->keys_only && fetch_withheld(all)) return;
  // Keys were erased before their values were fetched.
  if (all->answer.more && all->items.size() < all->limit) return ask_all(all, all->last_key);
  all->answer.entries.reserve(all->items.size());
  for (listing::item& one : all->items) {
    all->answer.entries.push_back(std::move(one.entry));
    if (all->keys_only) all->answer.withheld.push_back(one.withheld);
  }
  all->finish();
}

inline void list(const route_calls& calls, const route_request& request, tick_count deadline,
                 route_handler done) {
  const auto all = std::make_shared<listing>(listing{{calls, deadline, std::move(done)}, request.limit});
  all->max_bytes = request.max_bytes;
  all->keys_only = request.keys_only;
  if (request.limit == 0) all->limit = request.max_bytes;  // Every entry has at least one byte.
  const bool tagged = hash_tag(request.key).has_value();
  partition_id partition = tagged ? partition_of(request.key, calls.links.partitions()) : 0;
  all->answer.partition = partition;
  all->sources.resize(tagged ? 1 : calls.links.partitions());
  for (listing::source& from : all->sources) {
    from.partition = partition++;
    from.query = as_fresh_as(request, from.partition, calls.links);
    from.query.what = query_kind::list;
    from.query.text = request.key;
  }
  ask_all(all, request.start_after);
}

inline void barrier(const route_calls& calls, const route_request& request, tick_count deadline,
                    route_handler done) {
  const auto all = std::make_shared<gathered>(gathered{calls, deadline, std::move(done)});
  for (partition_id partition = 0; partition < calls.links.partitions(); ++partition) {
    if (request.freshness != route_freshness::read_index && request.versions.changes_of(partition) == 0)
      continue;
    // A list that begins behind all keys of users: it has none, and waits for the locks of all.
    partition_query query = as_fresh_as(request, partition, calls.links);
    query.what = query_kind::list;
    query.start_after = reserved_prefix;
    query.here = true;
    ++all->pending;
    calls.reads.ask(partition, std::move(query), deadline, [all, partition](query_reply&& reply) {
      if (!all->take(partition, reply)) return;
      all->answer.versions.raise(partition, reply.at.index.value());
      if (--all->pending == 0) all->finish();
    });
  }
  if (all->pending == 0) all->finish();
}

// --- many keys at one moment ---

// Reads all keys twice. If nothing differs and nothing is locked, that was the state between the two rounds,
// and nothing had to be written. Else the keys are locked and read, which a stream of writes can't starve.
struct consistent_read : gathered {
  struct share {
    std::vector<std::string> keys;
    std::vector<std::size_t> places;  // of the keys in the answer
    query_reply first;
  };
  std::map<partition_id, share> shares{};
  std::size_t keys = 0;
  bool disturbed = false;
  std::size_t max_bytes = 0;
  std::size_t bytes = 0;  // The values of this round have this many bytes so far.
};

// A key that is missing twice may have been there in between, unless the partition hasn't changed at all.
[[nodiscard]] inline bool unchanged(const query_reply& first, const query_reply& second) noexcept {
  return first.at == second.at ||
         std::equal(first.entries.begin(), first.entries.end(), second.entries.begin(),
                    [](const map_entry& a, const map_entry& b) {
                      return a && b && a.modify_revision() == b.modify_revision();
                    });
}

inline void read_under_locks(const std::shared_ptr<consistent_read>& all) {
  std::vector<std::string> keys;
  all->answer.entries.clear();
  for (auto& [partition, share] : all->shares) {
    keys.insert(keys.end(), share.keys.begin(), share.keys.end());
    share.first = {};
  }
  transaction_coordinator::read(all->calls, keys, all->deadline, [all](route_answer&& answer) {
    std::vector<map_entry> found = std::exchange(answer.entries, {});
    all->answer = std::move(answer);
    if (all->answer.error) return all->finish();
    all->answer.entries.resize(all->keys);
    auto next = found.begin();
    for (const auto& [partition, share] : all->shares)
      for (const std::size_t place : share.places) all->answer.entries[place] = std::move(*next++);
    all->finish();
  });
}

inline void read_round(const std::shared_ptr<consistent_read>& all, bool first) {
  all->pending = all->shares.size();
  all->bytes = 0;
  for (auto& of : all->shares) {
    partition_query query;
    query.linearizable = true;
    query.locks_until = partition_query::all_locks;
    query.keys = of.second.keys;
    query.value_budget = budget_for(all->max_bytes);
    all->calls.reads.ask(of.first, std::move(query), all->deadline, [all, first, &of](query_reply&& reply) {
      if (!all->take(of.first, reply)) return;
      all->bytes += value_bytes(reply);
      if (all->max_bytes != 0 && all->bytes > all->max_bytes) {
        if (--all->pending != 0) return;  // The other replies only add to the size.
        all->answer = exceeds(all->max_bytes, all->bytes);
        return all->finish();
      }
      consistent_read::share& share = of.second;
      if (reply.locked || (!first && !unchanged(share.first, reply))) all->disturbed = true;
      all->answer.versions.raise(of.first, reply.at.index.value());
      for (std::size_t i = 0; i < share.places.size(); ++i)
        all->answer.entries[share.places[i]] = reply.entries[i];
      share.first = std::move(reply);
      if (--all->pending != 0) return;
      if (all->disturbed) return read_under_locks(all);
      first && all->shares.size() > 1 ? read_round(all, false) : all->finish();
    });
  }
}

inline void get_many(const route_calls& calls, const route_request& request, tick_count deadline,
                     route_handler done) {
  const auto all = std::make_shared<consistent_read>(consistent_read{{calls, deadline, std::move(done)}});
  for (const std::string& key : request.keys) {
    consistent_read::share& share = all->shares[partition_of(key, calls.links.partitions())];
    share.keys.push_back(key);
    share.places.push_back(all->keys++);
  }
  all->answer.entries.resize(all->keys);
  all->max_bytes = request.max_bytes;
  all->shares.empty() ? all->finish() : read_round(all, true);
}

}  // namespace gathering

CONFMAN_DECL void gather(const route_calls& calls, const route_request& request, tick_count deadline,
                         route_handler done) {
  const auto read = request.kind == route_kind::get        ? gathering::get
                    : request.kind == route_kind::get_many ? gathering::get_many
                    : request.kind == route_kind::list     ? gathering::list
                                                           : gathering::barrier;
  read(calls, request, deadline, std::move(done));
}

}  // namespace confman::detail
