// This header defines the result of reader::status().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "confman/error.hpp"

namespace confman {

// The status serves operators and health checks. Its fields may be sampled at slightly different times.
struct reader_status {
  bool running = false;
  bool ready = false;      // reader::ready() returns this value.
  bool from_disk = false;  // The state was loaded from disk, and no source has confirmed it.
  std::uint64_t revision = 0;
  std::optional<std::chrono::milliseconds> age{};  // reader::age() returns this value.
  std::string source{};                            // The source has this address. It is empty without one.
  std::uint32_t depth = 0;                         // A member is this many hops away; 0 means no source.
  failure problem{};                               // This error says why there is no fresh source, if so.
  std::string address{};                           // Other readers reach this relay at this address.
  std::size_t readers = 0;                         // This relay feeds this many readers.
};

}  // namespace confman
