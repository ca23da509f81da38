// Format numbers say what a build can read and write on the wire, in the log and in snapshots.
#pragma once

#include <cstdint>

// CONFMAN_NEXT_FORMAT adds one more format for the upgrade tests; no shipped library defines it. The
// additions of that format are wrapped in CONFMAN_NEXT(...), at the places where real additions would go.
#if defined(CONFMAN_NEXT_FORMAT)
#define CONFMAN_NEXT(...) __VA_ARGS__
#else
#define CONFMAN_NEXT(...)
#endif

namespace confman {

// A format number identifies the encoding of messages, commands and snapshots. A build reads every format
// from oldest_format to newest_format. Each message, field, command and snapshot item belongs to the format
// that introduced it, and is written only if all its readers know that format. Messages follow the receiver's
// format, and everything else follows the format on which the cluster has agreed (docs/format/README.md).
using format_number = std::uint16_t;

inline constexpr format_number oldest_format = 1;
#if defined(CONFMAN_NEXT_FORMAT)
inline constexpr format_number newest_format = 5;
#else
inline constexpr format_number newest_format = 4;
#endif

// A cluster keeps writing this format until a request needs a later one, even if all members read later
// formats. Users who avoid the newer features can therefore downgrade at any time.
inline constexpr format_number unasked_format = CONFMAN_NEXT(4 +) 1;

// Returns the name of the first release that reads `format`, for error messages.
[[nodiscard]] constexpr const char* first_release(format_number format) noexcept {
  constexpr const char* releases[] = {"confman 0.1.0 or later", "confman 0.2.0 or later",
                                      "confman 0.3.0 or later", "confman 0.4.0 or later",
                                      CONFMAN_NEXT("the next confman")};
  return format >= 1 && format <= sizeof releases / sizeof *releases ? releases[format - 1]
                                                                     : "a newer confman";
}

}  // namespace confman
