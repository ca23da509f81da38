// These functions return the names by which people find this process.
#pragma once

#include <cstdint>
#include <string>

#include "confman/detail/platform/windows.hpp"

#if defined(_WIN32)
#include "confman/detail/platform/path.hpp"
#else
#include <unistd.h>
#endif

namespace confman::detail {

// Returns "" if the name is unknown.
[[nodiscard]] inline std::string name_of_this_host() {
#if defined(_WIN32)
  wchar_t name[256] = {};
  DWORD size = 256;
  return ::GetComputerNameExW(ComputerNameDnsHostname, name, &size) ? from_utf16(name) : std::string();
#else
  char name[256] = {};
  return ::gethostname(name, sizeof name - 1) == 0 ? name : "";
#endif
}

[[nodiscard]] inline std::uint64_t id_of_this_process() noexcept {
#if defined(_WIN32)
  return ::GetCurrentProcessId();
#else
  return static_cast<std::uint64_t>(::getpid());
#endif
}

}  // namespace confman::detail
