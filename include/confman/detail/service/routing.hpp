// These functions pass a client's request to a host's partitions, and bring the answer back to the service.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/protocol/key_spaces.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/detail/service/served_partitions.hpp"

namespace confman::detail::service {

// Returns a handler that any thread may call once. It moves `then` to the loop, which runs and destroys it.
template <class Value, class Then>
[[nodiscard]] std::function<void(Value)> once_on(event_loop& loop, Then then) {
  return [&loop, kept = std::move(then)](Value value) mutable {
    try_post(loop, [run = std::move(kept), got = std::move(value)]() mutable { run(std::move(got)); });
  };
}

// Returns the partition that the request needs, or nothing if it may need several.
[[nodiscard]] inline std::optional<partition_id> partition_for(const route_request& r, std::uint32_t count) {
  if (r.kind == route_kind::commit) return protocol::sole_partition(r.value, count);
  if (r.kind == route_kind::open_session || r.kind == route_kind::close_session) return r.partition;
  if (r.kind == route_kind::get_many || (r.kind == route_kind::list && !hash_tag(r.key))) return std::nullopt;
  return partition_of(r.key, count);
}

// A partition gets no more of max_requests than is still free, so those without a leader leave room for the
// others. Errors: busy.
[[nodiscard]] inline failure wait_in(call& waiting, std::optional<partition_id> partition) {
  server& home = waiting.client->home;
  waiting.waits_in.reset();
  std::shared_ptr<void>& all = home.waiting_in[partition];
  if (!all) all = std::make_shared<char>();
  const auto others = static_cast<std::size_t>(all.use_count() - 1);
  const std::size_t most = bound_of(home.settings, resource::requests).in_all;
  if (others == 0 || others + home.used[resource::requests] <= most) return waiting.waits_in = all, failure();
  return {errc::busy, std::to_string(others) + " requests are already waiting for " +
                          (partition ? "partition " + std::to_string(*partition) : "several partitions") +
                          ", and the rest of options.clients.max_requests is kept for others: nothing was "
                          "done; retry later, and check for a partition without a leader"};
}

[[nodiscard]] inline std::shared_ptr<listing_quota> take_listing(connection& client) {
  return std::make_shared<listing_quota>(
      listing_quota{client.take(resource::listings, 1), client.take(resource::fetched_bytes, 0)});
}

// Returns the max_bytes for a read that has needed these bytes. With the margin, values that keep growing
// cause only a few more attempts.
[[nodiscard]] constexpr std::size_t with_margin(std::size_t needed_bytes) noexcept {
  return needed_bytes + needed_bytes / 8;
}

[[nodiscard]] inline failure no_room_to_fetch(const server& home) {
  return bound_of(home.settings, resource::fetched_bytes).refusal(false);
}

// Calls then(waiting, route_answer&&) on the service's thread, unless the connection has closed.
template <class Then>
void route(call_pointer waiting, route_request request, Then then) {
  server& home = waiting->client->home;
  route_answer refusal;
  refusal.error = home.ended() ? failure(errc::stopped)
                               : wait_in(*waiting, partition_for(request, home.partitions->count()));
  auto done = once_on<route_answer>(
      home.loop, [call = std::move(waiting), run = std::move(then)](route_answer answer) mutable {
        call->finish([&] { run(call, std::move(answer)); });
      });
  if (!refusal.error) return home.partitions->route(std::move(request), std::move(done));
  done(std::move(refusal));
}

// Even a local read names versions, because only then does its answer say which revisions it has read.
[[nodiscard]] inline route_request read_request(route_kind kind, const protocol::freshness& fresh,
                                                version_vector at_least) {
  route_request request;
  request.kind = kind;
  const bool is_local = fresh.kind == protocol::freshness::level::local;
  request.freshness = is_local ? route_freshness::at_least : route_freshness::read_index;
  request.versions = std::move(at_least);
  return request;
}

[[nodiscard]] inline protocol::placement placement_in(const server& home, route_answer& answer) {
  return {answer.partition, answer.time, std::move(answer.versions), home.partitions->timeline()};
}

}  // namespace confman::detail::service
