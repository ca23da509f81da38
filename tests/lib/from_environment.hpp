// An environment variable can raise the number of seeds of a random test.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace confman_test {

// Returns the number in this variable of the environment.
inline std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text =
      std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no test changes these variables
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

}  // namespace confman_test
