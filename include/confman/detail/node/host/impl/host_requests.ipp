#pragma once

#include <utility>

#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/node/host/host_requests.hpp"
#include "confman/detail/partition/routing/route_texts.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"

namespace confman::detail {

CONFMAN_DECL partitioned_request request_write(std::size_t max_value_bytes, route_kind kind,
                                               std::string_view key, std::string_view value,
                                               std::uint64_t expected) {
  partitioned_request r;
  r.refused = check_partitioned_key(key);
  if (!r.refused) r.refused = validate_value(key, value.size(), max_value_bytes);
  if (!r.refused && value.size() > max_partitioned_value_bytes) {  // This check avoids the copy.
    route_request large;
    large.key = key;
    large.value = value;
    r.refused = check_request(large);
  }
  if (r.refused) return r;
  r.route.kind = kind;
  r.route.expected = expected;
  r.bytes.reserve(key.size() + value.size());
  r.bytes.append(key).append(value);
  r.key_bytes = key.size();
  return r;
}

CONFMAN_DECL partitioned_request request_commit(std::size_t max_value_bytes, const transaction& t) {
  partitioned_request r;
  r.route.kind = route_kind::commit;
  r.refused = t.problem();
  if (!r.refused && expects_lock(t))
    r.refused = {errc::bad_option,
                 "nothing was changed: a transaction on partitioned keys cannot expect a lock, because locks "
                 "are in config(). Store the lock's fence() in a key that the transaction compares instead"};
  if (r.refused) return r;
  r.bytes = t.encoded();
  transaction_item item;
  for (transaction_reader items(r.bytes); !r.refused && items.next(item);)
    if (!item.describes()) r.refused = validate_value(item.key, item.value.size(), max_value_bytes);
  return r;
}

CONFMAN_DECL partitioned_request request_read(route_kind kind, std::string_view key,
                                              partitioned_consistency freshness, const list_page& page) {
  partitioned_request r;
  r.route.kind = kind;
  r.route.limit = page.limit;
  r.bytes.append(key).append(page.start_after);
  r.key_bytes = key.size();
  if (kind == route_kind::get) r.refused = check_partitioned_key(key);
  if (freshness.wait_for == read_mode::read_index) {
    r.route.freshness = route_freshness::read_index;
  } else if (freshness.versions) {
    r.route.freshness = route_freshness::at_least;
    r.route.versions = *std::move(freshness.versions);
  } else if (freshness.wait_for) {
    r.refused = check_freshness(freshness);
  }
  return r;
}

CONFMAN_DECL partitioned_request request_many(std::vector<std::string> keys) {
  partitioned_request r;
  r.route.kind = route_kind::get_many;
  r.route.freshness = route_freshness::read_index;
  r.route.keys = std::move(keys);
  return r;
}

CONFMAN_DECL partitioned_request request_change(shard_change change) {
  partitioned_request r;
  r.change = std::move(change);
  return r;
}

}  // namespace confman::detail
