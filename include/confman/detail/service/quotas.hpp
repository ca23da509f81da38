// These types count what clients use, and compare it with the limits of options.clients.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman::detail::service {

// A connection counts against options.clients.max_connections as long as its ticket lives.
struct connection_ticket {
  std::shared_ptr<void> place{};
  failure refusal{};  // If it is set, the connection is admitted only to receive this error.
};

// Allows ten events per period, which may all come at once.
class allowance {
 public:
  [[nodiscard]] bool take(loop_time now, std::chrono::nanoseconds period) noexcept {
    const loop_time next = std::max(used_until_, now) + period / 10;
    if (next > now + period) return false;
    used_until_ = next;
    return true;
  }

 private:
  loop_time used_until_ = loop_time::min();
};

// Smaller requests and answers ignore the shared limits, so a client with large ones cannot lock others out.
inline constexpr std::size_t small_request_bytes = 4096;
inline constexpr std::size_t small_answer_bytes = 16384;
// The items of a page on an ordinary connection have at most this size, so that the page is not bulk traffic.
inline constexpr std::size_t ordinary_page_bytes = protocol::bulk_bytes - 256;
// This replaces stall_timeout while other clients need the memory that a connection holds.
inline constexpr std::chrono::seconds timeout_when_full{1};

// The margin covers the key and the other fields that accompany a value of protocol::bulk_bytes.
[[nodiscard]] constexpr bool is_large_request(std::size_t bytes) noexcept {
  return bytes > protocol::bulk_bytes + small_request_bytes;
}

// A member limits these resources for each connection, and for all clients together.
enum class resource : std::size_t {
  requests,
  request_bytes,
  large_request_bytes,
  backlog_bytes,  // These requests were read only to reach the renewals behind them.
  answer_bytes,
  watches,
  locks,
  listings,
  fetched_bytes,  // A host holds these values of partitioned keys until it can answer with them.
};
inline constexpr std::size_t resource_count = 9;

[[nodiscard]] constexpr resource resource_for_request(std::size_t bytes) noexcept {
  return is_large_request(bytes) ? resource::large_request_bytes : resource::request_bytes;
}

// Counts how much of each resource is in use. It is not thread-safe.
class usage {
 public:
  [[nodiscard]] std::size_t& operator[](resource what) noexcept {
    return used_[static_cast<std::size_t>(what)];
  }
  [[nodiscard]] std::size_t operator[](resource what) const noexcept {
    return used_[static_cast<std::size_t>(what)];
  }

 private:
  std::array<std::size_t, resource_count> used_{};
};

// Counts an amount against one connection and the total while it lives. Both counters must outlive it.
class quota_guard {
 public:
  quota_guard(usage& one, usage& all, resource what, std::size_t amount = 0) noexcept
      : one_(one[what]), all_(all[what]) {
    set(amount);
  }
  quota_guard(quota_guard&& other) noexcept
      : one_(other.one_), all_(other.all_), amount_(std::exchange(other.amount_, 0)) {}
  ~quota_guard() { set(0); }

  void set(std::size_t amount) noexcept {
    one_ += amount - amount_;
    all_ += amount - amount_;
    amount_ = amount;
  }
  [[nodiscard]] std::size_t amount() const noexcept { return amount_; }

 private:
  std::size_t& one_;
  std::size_t& all_;
  std::size_t amount_ = 0;
};

// A list or large read of partitioned keys holds this.
struct listing_quota {
  quota_guard count;
  quota_guard bytes;  // It counts resource::fetched_bytes.
};

struct bound {
  const char* option;  // The option's name after "options.clients.max_".
  std::size_t per_connection;
  std::size_t in_all;

  // Returns the error for the connection's limit if `here` is true, and otherwise for the total limit.
  [[nodiscard]] failure refusal(bool here) const {
    return {errc::busy, std::string(here ? "this connection has" : "the clients of this member have") +
                            " reached options.clients.max_" + option + (here ? "_per_connection (" : " (") +
                            std::to_string(here ? per_connection : in_all) + "): nothing was done; " +
                            (here ? "send fewer requests at a time" : "retry later or use another member") +
                            ", or raise the limit"};
  }
};

[[nodiscard]] inline bound bound_of(const options& o, resource what) noexcept {
  const client_access& c = o.clients;
  switch (what) {
    case resource::requests:  // The rest of the map's queues is reserved for the application.
      return {"requests", c.max_requests_per_connection,
              std::min(c.max_requests, std::max<std::size_t>(o.max_pending_requests / 4, 1))};
    case resource::request_bytes:
    case resource::large_request_bytes:
    case resource::backlog_bytes:
      return {"request_bytes", c.max_request_bytes_per_connection,
              std::min(c.max_request_bytes, o.max_uncommitted_bytes / 4)};
    case resource::answer_bytes:
    case resource::fetched_bytes:
      return {"answer_bytes", c.max_answer_bytes_per_connection, c.max_answer_bytes};
    case resource::watches:
      return {"watches", c.max_watches_per_connection, c.max_watches};
    case resource::locks:
      return {"locks", c.max_locks_per_connection, c.max_locks};
    case resource::listings:
      break;
  }
  return {"listings", c.max_listings_per_connection, c.max_listings};
}

}  // namespace confman::detail::service
