// The allocator of one trie's nodes. Only the writer uses it, so it needs no lock and no header per node.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/platform/prefetch.hpp"

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define CONFMAN_NODE_POOL_BYPASSED 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define CONFMAN_NODE_POOL_BYPASSED 1
#endif

namespace confman::detail {

// Keeps one free list per size. Each new chunk is an eighth of the pool, between 2 KiB and 1 MiB, and only
// the destructor frees chunks. Under a sanitizer each node is a separate allocation, to expose a use after
// free.
class trie_node_pool {
 public:
  static constexpr std::size_t largest = 2104;

  trie_node_pool() = default;
  trie_node_pool(const trie_node_pool&) = delete;
  trie_node_pool& operator=(const trie_node_pool&) = delete;
  CONFMAN_DECL ~trie_node_pool();

  // Allocates `bytes`, which must be a multiple of 8 and at most `largest`. Throws std::bad_alloc.
  [[nodiscard]] void* allocate(std::size_t bytes) {
    bytes_in_use_ += bytes;
    ++blocks_in_use_;
#if !defined(CONFMAN_NODE_POOL_BYPASSED)
    free_block*& head = free_[bytes / 8];
    if (head) {
      free_block* const block = head;
      head = block->next;
      prefetch_to_write(head);  // a block waits for the readers so long that it leaves the cache
      return block;
    }
    if (static_cast<std::size_t>(end_ - next_) >= bytes) {
      char* const block = next_;
      next_ += bytes;
      return block;
    }
#endif
    return allocate_slow(bytes);
  }

  // Prefetches the block that the next allocate(bytes) returns.
  [[gnu::always_inline]] void prefetch_free(std::size_t bytes) const noexcept {
    if (const free_block* const head = free_[bytes / 8]) prefetch(head, bytes / 64 + 1);
  }

  CONFMAN_DECL void free(void* block, std::size_t bytes) noexcept;

  [[nodiscard]] std::size_t bytes_in_use() const noexcept {
    return bytes_in_use_;
  }
  [[nodiscard]] std::size_t blocks_in_use() const noexcept {
    return blocks_in_use_;
  }

 private:
  struct free_block {
    free_block* next;
  };

  CONFMAN_DECL void* allocate_slow(std::size_t bytes);

  std::array<free_block*, largest / 8 + 1> free_{};
  char* next_ = nullptr;
  char* end_ = nullptr;
  std::size_t chunk_bytes_ = 0;
  std::size_t bytes_in_use_ = 0;
  std::size_t blocks_in_use_ = 0;
  std::vector<void*> chunks_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/trie_node_pool.ipp"
#endif
