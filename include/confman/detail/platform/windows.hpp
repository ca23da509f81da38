#pragma once

// The library's only include of <windows.h>; empty on other systems. It leaves out what Asio leaves out,
// so a program sees the same declarations whichever of the two comes first.

#include "confman/config.hpp"

#if defined(_WIN32)

#if !defined(WIN32_LEAN_AND_MEAN) && !defined(ASIO_NO_WIN32_LEAN_AND_MEAN)
#define WIN32_LEAN_AND_MEAN
#endif

// The full <windows.h> brings the old <winsock.h>, after which Asio doesn't compile, unless this is first.
#if !defined(WIN32_LEAN_AND_MEAN) && !defined(_WINSOCKAPI_)
#include <winsock2.h>
#endif

#include <windows.h>

#if _WIN32_WINNT < 0x0A00
#error "confman needs Windows 10 or later: compile with _WIN32_WINNT defined as 0x0A00"
#endif

namespace confman::detail {

// A function of a library that every process has loaded, if this version of Windows has it; otherwise null.
template <class Function>
[[nodiscard]] Function* system_function(const wchar_t* library, const char* name) noexcept {
  const HMODULE loaded = ::GetModuleHandleW(library);
  if (loaded == nullptr) return nullptr;
  // Compilers warn of a cast between types of functions, unless it goes through this one.
  return reinterpret_cast<Function*>(reinterpret_cast<void (*)()>(::GetProcAddress(loaded, name)));
}

}  // namespace confman::detail

#endif
