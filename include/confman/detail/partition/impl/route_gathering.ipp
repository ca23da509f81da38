#pragma once

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "confman/detail/partition/route_gathering.hpp"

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
  calls.reads.ask(partition, std::move(query), deadline,
                  [partition, done = std::move(done)](query_reply&& reply) {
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

// A list with a limit first takes little more than an equal share from each partition. It then asks again
// only those partitions that may have further keys before the last key of the result.
struct listing : gathered {
  struct source {
    partition_id partition = 0;
    partition_query query{};  // It asks for the partition's next page.
    std::size_t taken = 0;
    bool more = false;
  };
  std::size_t limit = 0;  // 0 means all. It shrinks if max_bytes ends the page first.
  std::size_t max_bytes = 0;
  std::size_t bytes = 0;  // All replies so far had this many bytes.
  std::vector<source> sources{};

  // Keeps the first `limit` keys, with the greatest of them at the end.
  void cut() {
    std::vector<map_entry>& found = answer.entries;
    if (max_bytes != 0 && bytes > max_bytes) {
      std::sort(found.begin(), found.end(), by_key);
      std::size_t count = 0, sum = 0;
      while (count < found.size() && sum < max_bytes) sum += found[count++]->heap_bytes();
      if (sum >= max_bytes) limit = std::min(limit, count);
    }
    if (limit == 0 || found.size() < limit) return;
    std::nth_element(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(limit - 1), found.end(),
                     by_key);
    answer.more = answer.more || found.size() > limit;
    found.resize(limit);
  }
  // Precondition: cut() was the last change.
  [[nodiscard]] bool needs(const source& from) const noexcept {
    return from.more &&
           (answer.entries.size() < limit || from.query.start_after < answer.entries.back().key());
  }
  static constexpr auto by_key = [](const map_entry& a, const map_entry& b) { return a.key() < b.key(); };
};

// Keys are hashed, so a partition rarely has more than its share plus two standard deviations.
[[nodiscard]] inline std::size_t first_share(std::size_t limit, std::size_t partitions) noexcept {
  const std::size_t mean = limit / partitions;
  return std::min(limit, std::min<std::size_t>(mean, max_page_entries) +
                             static_cast<std::size_t>(2 * std::sqrt(static_cast<double>(mean))) + 2);
}

inline void end_round(const std::shared_ptr<listing>& all);

// Asks for at most `wanted` entries, where 0 means as many as a reply may have.
inline void ask_page(const std::shared_ptr<listing>& all, listing::source& from, std::size_t wanted) {
  from.query.limit = static_cast<std::uint32_t>(std::min<std::size_t>(wanted, max_page_entries));
  all->calls.reads.ask(from.partition, from.query, all->deadline, [all, &from](query_reply&& reply) {
    if (!all->take(from.partition, reply)) return;
    // The revision of the first page: a watch from there on misses nothing.
    if (from.taken == 0) all->answer.versions.raise(from.partition, reply.at.index.value());
    from.taken += reply.entries.size();
    from.more = reply.more;
    if (reply.more) from.query.start_after = reply.entries.back().key();
    // The first page has waited for the locks of all.
    from.query.linearizable = false;
    from.query.locks_until = 0;
    from.query.at_least = reply.at.index.value();
    for (map_entry& entry : reply.entries) {
      all->bytes += entry->heap_bytes();
      all->answer.entries.push_back(std::move(entry));
    }
    if (reply.more && all->limit == 0) return ask_page(all, from, 0);
    if (--all->pending == 0) end_round(all);
  });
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
  std::sort(all->answer.entries.begin(), all->answer.entries.end(), listing::by_key);
  all->finish();
}

inline void list(const route_calls& calls, const route_request& request, tick_count deadline,
                 route_handler done) {
  const auto all = std::make_shared<listing>(listing{{calls, deadline, std::move(done)}, request.limit});
  all->max_bytes = request.max_bytes;
  if (request.limit == 0) all->limit = request.max_bytes;  // Every entry has at least one byte.
  const bool tagged = hash_tag(request.key).has_value();
  partition_id partition = tagged ? partition_of(request.key, calls.links.partitions()) : 0;
  all->answer.partition = partition;
  all->pending = tagged ? 1 : calls.links.partitions();
  all->sources.resize(all->pending);
  for (listing::source& from : all->sources) {
    from.partition = partition++;
    from.query = as_fresh_as(request, from.partition, calls.links);
    from.query.what = query_kind::list;
    from.query.text = request.key;
    from.query.start_after = request.start_after;
    ask_page(all, from, first_share(all->limit, all->sources.size()));
  }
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
  for (const auto& [partition, share] : all->shares)
    keys.insert(keys.end(), share.keys.begin(), share.keys.end());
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
    all->calls.reads.ask(of.first, std::move(query), all->deadline, [all, first, &of](query_reply&& reply) {
      if (!all->take(of.first, reply)) return;
      for (const map_entry& entry : reply.entries) all->bytes += entry ? entry.value().size() : 0;
      if (all->max_bytes != 0 && all->bytes > all->max_bytes) {
        all->answer = {};
        all->answer.error = {errc::value_too_large, "the values total more than " +
                                                        std::to_string(all->max_bytes) +
                                                        " bytes: read fewer keys at once"};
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
