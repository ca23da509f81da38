#pragma once

#include <fmt/format.h>

#include <cstddef>
#include <cstdint>

#include "confman/api/map/limits.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/wire/worded_format.hpp"

namespace confman::detail {

CONFMAN_DECL failure check_lock_key(std::string_view key) {
  if (failure wrong = validate_key(key)) return wrong;
  if (key.ends_with('/'))
    return of_call("lock", key, {errc::bad_option, "the key ends in '/': remove the trailing slash"});
  const std::size_t most = max_key_bytes - 1 - name_place(~std::uint64_t{0}, ~std::uint64_t{0}).size();
  if (key.size() <= most) return {};
  return of_call("lock", key,
                 {errc::key_too_long,
                  fmt::format("the key has {} bytes, which is too long for a lock: shorten it to {} bytes, "
                              "because the lock's wait queue appends a suffix",
                              key.size(), most)});
}

CONFMAN_DECL failure check_announcement(std::string_view key, std::string_view value) {
  if (failure wrong = validate_key(key)) return wrong;
  constexpr std::size_t most = max_piece_bytes / 2;
  if (value.size() <= most) return {};
  return {errc::value_too_large,
          fmt::format("the value has {} bytes, but the limit for an ephemeral key's value is {}: put() the "
                      "value under another key, and store that key's name in the ephemeral key",
                      value.size(), most)};
}

CONFMAN_DECL failure check_time_to_live(std::chrono::milliseconds time_to_live,
                                        std::chrono::milliseconds election_timeout) {
  const std::chrono::milliseconds least = 10 * election_timeout, most(max_live_ttl_ms);
  if (time_to_live >= least && time_to_live <= most) return {};
  return {errc::bad_option,
          fmt::format("a lease's time to live is {} ms, which is out of range: choose {} to {} ms (the "
                      "minimum is 10 election timeouts, so that leases survive a failover)",
                      time_to_live.count(), least.count(), most.count())};
}

CONFMAN_DECL failure of_call(std::string_view call, std::string_view key, const failure& why) {
  return {why.code, fmt::format("{}({}): {}", call, detail::quoted(key), why.what)};
}

CONFMAN_DECL failure lock_was_taken(std::chrono::milliseconds wait, std::string_view who,
                                    std::string_view where) {
  return {errc::lock_taken,
          worded_format("the lock wasn't free{}: {}{} holds it or is next in the queue; wait longer "
                        "([[lock_options.wait]])",
                        wait_text(wait), who.empty() ? "somebody" : detail::quoted(who), where)};
}

CONFMAN_DECL std::string wait_text(std::chrono::milliseconds wait) {
  return wait.count() > 0 ? fmt::format(" in {} ms", wait.count()) : std::string();
}

}  // namespace confman::detail
