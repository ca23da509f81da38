// Records that were just freed, kept for the ones about to be made: a value that changes needs no trip to
// malloc.
#pragma once

#include <array>
#include <cstddef>
#include <new>
#include <utility>
#include <vector>

#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/trie_node_pool.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// Plain heap blocks by size class, so any thread may free a record the ordinary way; what the writer frees
// comes here, up to a bound. Thread safety: the writer's thread.
class record_cache {
  struct block {
    block* next;
  };

 public:
  static constexpr std::size_t largest = 1024;          // bytes of a record that is kept
  static constexpr std::size_t max_bytes = 256u << 10;  // kept in all
  // Giving memory of this size back to the system takes long enough to leave it to another thread.
  static constexpr std::size_t large_from = 256u << 10;

  // These lists hold the freed blocks. The maps of one writer may share them, so that a block is used again
  // while it is still in the processor's cache.
  class free_blocks {
   public:
    free_blocks() = default;
    free_blocks(const free_blocks&) = delete;
    free_blocks& operator=(const free_blocks&) = delete;
    ~free_blocks() {
      for (block* list : lists_)
        while (list) ::operator delete(std::exchange(list, list->next));
    }

   private:
    friend record_cache;
    std::size_t bytes_ = 0;
    std::array<block*, (largest + 7) / 16 + 1> lists_{};
  };

  record_cache() = default;
  record_cache(const record_cache&) = delete;
  record_cache& operator=(const record_cache&) = delete;

  // Uses `shared` from now on, or this object's own lists if it is null.
  void use(free_blocks* shared) noexcept { free_ = shared ? shared : &own_; }

  // As record::create. Throws std::bad_alloc.
  [[nodiscard]] record* create(std::string_view key, std::string_view value, const record::origin& from,
                               std::uint32_t references) {
    return record::create_in(allocate(record::allocation_size(key, value, from)), key, value, from,
                             references);
  }

  // Gives up one reference; that to a large record goes to large().
  void release(const record* r) noexcept {
    const std::size_t bytes = r->allocated_bytes();
    if (bytes >= large_from && defer(r)) return;
    if (!r->release_only()) return;
    r->~record();
#if !defined(CONFMAN_NODE_POOL_BYPASSED)
    if (const std::size_t c = size_class(bytes); bytes <= largest && free_->bytes_ + c * 16 <= max_bytes) {
      free_->lists_[c] = ::new (static_cast<void*>(const_cast<record*>(r))) block{free_->lists_[c]};
      free_->bytes_ += c * 16;
      return;
    }
#endif
    ::operator delete(const_cast<record*>(r));
  }

  // References to large records that were given up, to be dropped on any thread.
  [[nodiscard]] std::vector<map_entry>& large() noexcept {
    return large_;
  }

 private:
  // Sizes that malloc rounds to the same (16 n + 8, with its header of 8) share a list.
  [[nodiscard]] static std::size_t size_class(std::size_t bytes) noexcept {
    return (bytes + 7) / 16;
  }

  [[nodiscard]] bool defer(const record* r) noexcept {
    try {
      large_.emplace_back();
    } catch (const std::bad_alloc&) {
      return false;
    }
    large_.back() = map_entry::adopt(r);
    return true;
  }

  [[nodiscard]] void* allocate(std::size_t bytes) {
    if (bytes > largest) return ::operator new(bytes);
    const std::size_t c = size_class(bytes);
    if (block* const kept = free_->lists_[c]) {
      free_->lists_[c] = kept->next;
      free_->bytes_ -= c * 16;
      // The writer will probably fill the next block soon, and that has left the processor's cache.
      if (const auto* const next = reinterpret_cast<const char*>(kept->next))
        for (std::size_t at = 64; at < bytes; at += 64) prefetch_to_write(next + at);
      return kept;
    }
    return ::operator new(c * 16 + 8);
  }

  free_blocks* free_ = &own_;
  std::vector<map_entry> large_;
  free_blocks own_;
};

}  // namespace confman::detail
