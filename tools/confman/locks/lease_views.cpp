// The views of locks and ephemeral keys.
#include <algorithm>
#include <tuple>

#include "confman/detail/map/lock_queue.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

std::string_view kind_at(const std::vector<leased_key>& keys, std::size_t index) {
  if (keys[index].lock.empty()) return "ephemeral";
  return index > 0 && keys[index - 1].lock == keys[index].lock ? "waiter" : "holder";
}

std::string fence_text(const leased_key& one) {
  if (one.lock.empty()) return {};
  return one.fence == 0 ? "unknown" : std::to_string(one.fence);
}

}  // namespace

std::vector<leased_key> in_queue_order(std::vector<leased_key> keys) {
  for (leased_key& one : keys) {
    const std::string_view key = one.entry.key;
    const std::size_t slash = key.rfind('/');
    if (slash != key.npos && detail::is_place(key.substr(slash + 1), one.lease))
      one.lock = key.substr(0, slash);
  }
  std::sort(keys.begin(), keys.end(), [](const leased_key& a, const leased_key& b) {
    return std::tie(a.name(), a.lock, a.entry.created) < std::tie(b.name(), b.lock, b.entry.created);
  });
  return keys;
}

std::string leases_text(const std::vector<leased_key>& keys) {
  if (keys.empty()) return {};
  table rows{{"KEY", "KIND", "FENCE", "LEASE", "TTL", "STATE", "SINCE", "VALUE"}};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const leased_key& one = keys[i];
    rows.push_back({word(one.name()), std::string(kind_at(keys, i)), fence_text(one), in_hex(one.lease),
                    without_spaces(time_in_words(one.time_to_live)), one.revoked ? "revoked" : "live",
                    utc_time(one.entry.written.time),
                    one.entry.value.empty() ? "" : excerpt(one.entry.value)});
  }
  return aligned(rows);
}

std::string leases_json(const std::vector<leased_key>& keys) {
  json_line line;
  line.array("leases");
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const leased_key& one = keys[i];
    line.object().bytes("key", one.name()).text("kind", kind_at(keys, i));
    line.number("fence", one.lock.empty() || one.fence == 0 ? std::nullopt : std::optional(one.fence));
    line.text("lease", in_hex(one.lease))
        .number("ttl_ms", static_cast<std::uint64_t>(one.time_to_live.count()));
    line.boolean("revoked", one.revoked).bytes("value", one.entry.value).origin(one.entry.written).end();
  }
  return line.finish();
}

}  // namespace confman::cli
