// A socket as the system has it.
#pragma once

#include <cstdint>

namespace confman::detail {

#if defined(_WIN32)
using native_socket = std::uintptr_t;  // a SOCKET
#else
// A descriptor; on Windows a SOCKET.
using native_socket = int;
#endif

}  // namespace confman::detail
