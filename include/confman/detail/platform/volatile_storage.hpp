// This function recognizes file systems whose files do not outlast the machine's uptime, or the container.
#pragma once

#include <cstdint>
#include <string>

#include "confman/config.hpp"

namespace confman::detail {

enum class volatile_storage : std::uint8_t {
  none,     // The file system is durable, or its kind is unknown.
  memory,   // It is tmpfs or ramfs.
  overlay,  // It is overlayfs, the usual root file system of a container.
};

// Only Linux tells the kind. The call may block. Thread safety: any thread.
[[nodiscard]] CONFMAN_DECL volatile_storage volatile_storage_at(const std::string& path) noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/volatile_storage.ipp"
#endif
