// Limits client connections as they are accepted, without the service's thread, which may be busy.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/service/quotas.hpp"
#include "confman/detail/transport/connection_counters.hpp"
#include "confman/detail/transport/socket_calls.hpp"
#include "confman/error.hpp"

namespace confman::detail::service {

// Only one thread at a time may call enter(). Any thread may destroy a ticket. The limiter must outlive them.
class connection_limiter {
 public:
  connection_limiter(std::size_t max_connections, std::shared_ptr<connection_counters> counters) noexcept
      : max_connections_(max_connections), counters_(std::move(counters)) {}

  // A new descriptor is the lowest free one (open(2)), so its number shows how many the whole process uses.
  // If the ticket has no place, the connection must be closed at once.
  [[nodiscard]] connection_ticket enter(native_socket descriptor) {
    const std::uint64_t files = detail::descriptor_limit().value_or(~std::uint64_t{0});
    const std::uint64_t reserve = std::min(std::max<std::uint64_t>(files / 4, 128), files / 2);
    const std::uint64_t free = files - std::min<std::uint64_t>(files, descriptor);
    const bool uses_reserve = free <= reserve;
    connection_ticket given;
    // If the server itself uses most descriptors, readers and operators must still reach its member.
    if (uses_reserve && (in_reserve_ >= reserve / 8 || free <= least_free))
      given.refusal = {errc::busy, "this member is short of file descriptors: its limit is " +
                                       std::to_string(files) + " open files, and it reserves the last " +
                                       std::to_string(reserve) +
                                       " for its own use; try another member, or raise the limit (" +
                                       detail::remedy.files_tool + ", " + detail::remedy.files_setting + ")"};
    else if (counters_->clients >= max_connections_)
      given.refusal = {errc::busy, worded("this member has reached [[options.clients.max_connections]] (") +
                                       std::to_string(max_connections_) +
                                       "): try another member, or raise that limit"};
    if (!given.refusal && uses_reserve)
      given.place = std::make_shared<std::array<std::shared_ptr<void>, 2>>(
          std::array{count(counters_->clients), count(in_reserve_)});
    else if (!given.refusal)
      given.place = count(counters_->clients);
    else if (turned_away_ < most_turned_away && free > reserve / 2)
      given.place = count(turned_away_);
    return given;
  }

  [[nodiscard]] connection_counters& counters() const noexcept { return *counters_; }

 private:
  static constexpr std::uint64_t most_turned_away = 32;
  static constexpr std::uint64_t least_free = 16;

  [[nodiscard]] static std::shared_ptr<void> count(std::atomic<std::uint64_t>& number) {
    ++number;
    return {&number, [](std::atomic<std::uint64_t>* counted) { --*counted; }};
  }

  const std::size_t max_connections_;
  const std::shared_ptr<connection_counters> counters_;
  std::atomic<std::uint64_t> turned_away_{0}, in_reserve_{0};
};

}  // namespace confman::detail::service
