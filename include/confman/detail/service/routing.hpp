// These functions pass a client's request to a host's partitions, and bring the answer back to the service.
#pragma once

#include <functional>
#include <utility>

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

// Calls then(waiting, route_answer&&) on the service's thread, unless the connection has closed.
template <class Then>
void route(call_pointer waiting, route_request request, Then then) {
  server& home = waiting->client->home;
  auto done = once_on<route_answer>(
      home.loop, [call = std::move(waiting), run = std::move(then)](route_answer answer) mutable {
        call->finish([&] { run(call, std::move(answer)); });
      });
  if (!home.ended()) return home.partitions->route(std::move(request), std::move(done));
  route_answer refusal;
  refusal.error = failure(errc::stopped);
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
