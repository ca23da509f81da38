// The number that says what a build can read and write, on the wire, in the log and in snapshots.
#pragma once

#include <cstdint>

// CONFMAN_NEXT_FORMAT makes a build with one format more, for the tests of upgrades alone; no shipped library
// defines it. What that format adds stands in CONFMAN_NEXT(...), where a real addition would stand.
#if defined(CONFMAN_NEXT_FORMAT)
#define CONFMAN_NEXT(...) __VA_ARGS__
#else
#define CONFMAN_NEXT(...)
#endif

namespace confman {

// Messages, commands and the state in snapshots share this number. A build reads every format from
// oldest_format to newest_format. Each message, field, command and item of a snapshot belongs to the format
// that brought it, and is written only where all its readers know that format: for a message, the format that
// the other end reads; for the rest, the one that the cluster has agreed on (docs/format/README.md).
using format_number = std::uint16_t;

inline constexpr format_number oldest_format = 1;
#if defined(CONFMAN_NEXT_FORMAT)
inline constexpr format_number newest_format = 3;
#else
inline constexpr format_number newest_format = 2;
#endif

// A cluster goes on writing this format, though all its members read later ones, until something is asked for
// that needs a later one. So those who don't use that can go back to an older release at any time.
inline constexpr format_number unasked_format = CONFMAN_NEXT(2 +) 1;

// The first release that reads `format`, for messages that tell a person what to start.
[[nodiscard]] constexpr const char* first_release(format_number format) noexcept {
  constexpr const char* releases[] = {"confman 0.1.0 or later", "confman 0.2.0 or later",
                                      CONFMAN_NEXT("the next confman")};
  return format >= 1 && format <= sizeof releases / sizeof *releases ? releases[format - 1]
                                                                     : "a newer confman";
}

}  // namespace confman
