#pragma once

#if defined(__linux__)
#include <sys/vfs.h>
#endif

#include "confman/detail/platform/volatile_storage.hpp"

namespace confman::detail {

CONFMAN_DECL volatile_storage volatile_storage_at([[maybe_unused]] const std::string& path) noexcept {
#if defined(__linux__)
  // The numbers are those of statfs(2). A toolchain for musl may lack <linux/magic.h>.
  constexpr std::uint32_t tmpfs = 0x01021994, ramfs = 0x858458f6, overlayfs = 0x794c7630;
  struct statfs found {};
  if (::statfs(path.c_str(), &found) != 0) return volatile_storage::none;
  const auto kind = static_cast<std::uint32_t>(found.f_type);
  if (kind == tmpfs || kind == ramfs) return volatile_storage::memory;
  if (kind == overlayfs) return volatile_storage::overlay;
#endif
  return volatile_storage::none;
}

}  // namespace confman::detail
