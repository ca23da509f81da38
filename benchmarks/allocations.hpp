// Counts the calls of operator new. Include this file in exactly one source of a program.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <new>

namespace bench {

// Threads count in separate cache lines, so that counting doesn't slow them down.
struct alignas(128) allocation_count {
  std::atomic<std::size_t> value{0};
};
inline std::array<allocation_count, 256> allocation_counts;
inline std::atomic<std::size_t> allocating_threads{0};

inline double allocations() {
  std::size_t sum = 0;
  for (const allocation_count& count : allocation_counts) sum += count.value.load(std::memory_order_relaxed);
  return static_cast<double>(sum);
}

}  // namespace bench

// NOLINTBEGIN(misc-definitions-in-headers,cppcoreguidelines-no-malloc): replacements can't be inline
[[gnu::noinline]] void* operator new(std::size_t size) {
  thread_local const std::size_t own = bench::allocating_threads++ % bench::allocation_counts.size();
  bench::allocation_counts[own].value.fetch_add(1, std::memory_order_relaxed);
  if (void* const memory = std::malloc(size != 0 ? size : 1)) return memory;
  throw std::bad_alloc();
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}
// NOLINTEND(misc-definitions-in-headers,cppcoreguidelines-no-malloc)
