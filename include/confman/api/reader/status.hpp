// This header defines the result of reader::status().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "confman/error.hpp"

namespace confman {

// Describes a reader for operators and health checks. The fields may be sampled at slightly different times.
struct reader_status {
  bool running = false;
  bool ready = false;      // the result of reader::ready()
  bool from_disk = false;  // The state was loaded from disk, and no source has confirmed it.
  std::uint64_t revision = 0;
  std::optional<std::chrono::milliseconds> age{};  // the result of reader::age()
  std::string source{};                            // the source's address, or empty if there is no source
  std::uint32_t depth = 0;                         // the hops to a member, or 0 if there is no source
  failure problem{};                               // the reason, if the reader has no fresh source
  std::string address{};                           // the address at which other readers reach this relay
  std::size_t readers = 0;                         // the number of readers that this relay feeds
};

}  // namespace confman
