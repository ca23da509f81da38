// The status of a confman::reader.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "confman/error.hpp"

namespace confman {

// A moment of a reader's life, for people and health checks. Fields may be of slightly different moments.
struct reader_status {
  bool running = false;
  bool ready = false;      // reader::ready()
  bool from_disk = false;  // the state is the saved one, and no source has confirmed it
  std::uint64_t revision = 0;
  std::optional<std::chrono::milliseconds> age{};  // reader::age()
  std::string source{};                            // its address; empty: the reader has none
  std::uint32_t depth = 0;                         // 1: a member feeds it; 2: a relay of depth 1; 0: nobody
  failure problem{};                               // why it has no fresh source; nothing while it has one
  std::string address{};                           // of a relay: where other readers reach it
  std::size_t readers = 0;                         // that this relay feeds
};

}  // namespace confman
