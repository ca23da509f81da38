// glibc keeps freed blocks that lie below a block in use. After the replay of a long log, a process would
// therefore keep the memory of that log for its whole life.
#pragma once

#include <atomic>
#include <cstddef>

#if defined(__GLIBC__)
#include <malloc.h>
#endif

namespace confman::detail {

// A start adds the size of its temporary buffers. Like the heap, the sum belongs to the whole process.
inline std::atomic<std::size_t> temporary_heap_bytes{0};

// Returns free pages to the system. That briefly locks the server's arenas, so a usual start skips it.
inline void release_temporary_heap() noexcept {
#if defined(__GLIBC__)
  if (temporary_heap_bytes.exchange(0) > std::size_t{8} << 20) (void)::malloc_trim(0);
#endif
}

}  // namespace confman::detail
