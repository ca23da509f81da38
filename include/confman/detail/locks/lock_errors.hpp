// These functions check the arguments of locks, elections and announcements, and word their errors.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Returns an error if `key` cannot name a lock.
[[nodiscard]] CONFMAN_DECL failure check_lock_key(std::string_view key);
// Returns an error if `key` or `value` cannot be announced.
[[nodiscard]] CONFMAN_DECL failure check_announcement(std::string_view key, std::string_view value);

// Replaces a time to live of 0 with the default.
[[nodiscard]] constexpr std::chrono::milliseconds settle_time_to_live(
    std::chrono::milliseconds time_to_live, std::chrono::milliseconds election_timeout) {
  constexpr std::chrono::milliseconds usual{10'000};
  return time_to_live.count() != 0 ? time_to_live : std::max(usual, 10 * election_timeout);
}
[[nodiscard]] CONFMAN_DECL failure check_time_to_live(std::chrono::milliseconds time_to_live,
                                                      std::chrono::milliseconds election_timeout);

// Prefixes the message with the call and its key, as in "lock('/a'): ".
[[nodiscard]] CONFMAN_DECL failure of_call(std::string_view call, std::string_view key, const failure& why);
// Returns lock_taken. `who` is the holder's lock_options::who, and `where` follows it in the message.
[[nodiscard]] CONFMAN_DECL failure lock_was_taken(std::chrono::milliseconds wait, std::string_view who,
                                                  std::string_view where = {});
// Returns " in N ms", or nothing for a call that did not wait.
[[nodiscard]] CONFMAN_DECL std::string wait_text(std::chrono::milliseconds wait);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/locks/impl/lock_errors.ipp"
#endif
