// What clients may take of a member: counted for each connection, and for all together.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>

#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman::service {

enum class resource : std::size_t { requests, request_bytes, answer_bytes, watches, locks, listings };
inline constexpr std::size_t resource_count = 6;

// How much of each is in use. Not thread-safe.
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

// An amount that counts for one connection and for all, as long as this lives. Both must outlive it.
class claim {
 public:
  claim(usage& one, usage& all, resource what, std::size_t amount = 0) noexcept
      : one_(one[what]), all_(all[what]) {
    set(amount);
  }
  claim(claim&& other) noexcept
      : one_(other.one_), all_(other.all_), amount_(std::exchange(other.amount_, 0)) {}
  ~claim() { set(0); }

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

struct bound {
  const char* option;  // behind "options.clients.max_"
  std::size_t per_connection;
  std::size_t in_all;

  // `here`: the connection's bound is reached, not that of all.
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
    case resource::requests:  // the rest of the map's queues is the host's
      return {"requests", c.max_requests_per_connection,
              std::min(c.max_requests, std::max<std::size_t>(o.max_pending_requests / 4, 1))};
    case resource::request_bytes:
      return {"request_bytes", c.max_request_bytes_per_connection,
              std::min(c.max_request_bytes, o.max_uncommitted_bytes / 4)};
    case resource::answer_bytes:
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

}  // namespace confman::service
