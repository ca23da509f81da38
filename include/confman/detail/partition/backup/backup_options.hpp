// The backup service, its coordinator and its captures share these constants and options.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace confman::detail {

inline constexpr std::uint8_t backup_service_number = 3;

struct backup_options {
  std::chrono::microseconds tick = std::chrono::milliseconds(10);  // A tick of the host lasts this long.
  std::size_t max_streams = 2;  // This host coordinates at most this many backups at a time.
  std::size_t max_pinned = 8;   // This host keeps captures for at most this many backups at a time.
};

}  // namespace confman::detail
