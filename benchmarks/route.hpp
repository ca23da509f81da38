// The addresses at which the processes of a benchmark reach each other. A deployment passes them on in the
// environment; without one, both are loopback.
#pragma once

#include <cstdlib>
#include <string>

namespace bench {

inline constexpr const char* listen_host_variable = "BENCH_LISTEN_HOST";
inline constexpr const char* dial_host_variable = "BENCH_DIAL_HOST";

inline std::string host_from(const char* variable) {
  const char* const host = std::getenv(variable);
  return host != nullptr ? host : "127.0.0.1";
}

// A server binds this IPv4 address.
inline std::string listen_host() {
  return host_from(listen_host_variable);
}

// Others reach that server at this address, with the same port.
inline std::string dial_host() {
  return host_from(dial_host_variable);
}

}  // namespace bench
