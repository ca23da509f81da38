// A member passes these events to the application's log through options.on_log.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>

namespace confman {

enum class severity : std::uint8_t {
  info,     // The cluster works normally.
  warning,  // The member continues, but an operator should investigate if the condition lasts.
  error,    // The member has stopped, or cannot work until an operator acts.
};
inline constexpr std::size_t severity_count = 3;

// The kind says what an event is about. Later versions add kinds at the end.
enum class event_kind : std::uint8_t {
  life,      // This member has started or stopped.
  leader,    // The leader has changed, or there is none.
  members,   // The event concerns the cluster's members or their addresses.
  peer,      // The event concerns the connection to another member.
  lag,       // A follower is behind, or has caught up.
  disk,      // The disk is slow, full or failing.
  snapshot,  // The event concerns a snapshot or a backup.
  bound,     // A queue, the map or the number of connections has reached its limit.
  security,  // The event concerns a certificate or a denied request.
  client,    // The event concerns a client's connection.
  host,      // The event concerns the application's options, settings or callbacks.
};
inline constexpr std::size_t event_kind_count = 11;

namespace detail {

template <std::size_t Count, class Enum>
[[nodiscard]] constexpr std::string_view name_in(const std::array<std::string_view, Count>& names,
                                                 Enum value) noexcept {
  const auto index = static_cast<std::size_t>(value);
  return index < Count ? names[index] : "unknown";
}

}  // namespace detail

// Returns the enumerator's name, or "unknown" for a value from a later version.
[[nodiscard]] constexpr std::string_view to_string(severity how) noexcept {
  constexpr std::array<std::string_view, severity_count> names{"info", "warning", "error"};
  return detail::name_in(names, how);
}
[[nodiscard]] constexpr std::string_view to_string(event_kind kind) noexcept {
  constexpr std::array<std::string_view, event_kind_count> names{
      "life", "leader", "members", "peer", "lag", "disk", "snapshot", "bound", "security", "client", "host"};
  return detail::name_in(names, kind);
}

// An event is one line for the application's log.
struct event {
  confman::severity severity = confman::severity::info;
  event_kind kind = event_kind::life;
  std::error_code code{};  // The code is set if the event reports an error.
  std::string what{};      // The message is one line, written for an operator.
};

}  // namespace confman
