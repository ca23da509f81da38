// A gather_buffer prepares one gather write. It copies small fields and references large payloads.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/shared_bytes.hpp"

// <windows.h> defines `small` as char.
#pragma push_macro("small")
#undef small

namespace confman {

// A gather_buffer holds the encoded bytes of one or more frames. clear() keeps the memory, so a reused buffer
// does not allocate. Threads: one at a time. Lifetime: it must outlive any write that uses its pieces.
class gather_buffer {
 public:
  // Payloads of at least this size are referenced. For smaller ones, a copy is cheaper than another iovec.
  static constexpr std::size_t reference_from = 1024;

  gather_buffer() = default;
  gather_buffer(gather_buffer&&) = delete;  // Pending writes point into the buffer.

  // A mark identifies a position in the buffer.
  struct mark {
    std::size_t small = 0;   // The position has this offset in the contiguous part.
    std::size_t slices = 0;  // This many referenced payloads precede the position.
  };

  // Appends a copy of the bytes to the contiguous part.
  void append(const char* bytes, std::size_t size) {
    if (size > capacity_ - filled_) grow(size);
    if (size != 0) std::memcpy(small_.get() + filled_, bytes, size);
    filled_ += size;
    size_ += size;
  }
  // Appends the bytes. It shares their ownership if there are at least reference_from, or else copies them.
  void append_shared(const shared_bytes& bytes) {
    if (bytes.size() < reference_from) return append(bytes.data(), bytes.size());
    slices_.push_back({filled_, bytes});
    size_ += bytes.size();
  }

  [[nodiscard]] mark here() const noexcept { return {filled_, slices_.size()}; }  // Returns the end position.

  // Replaces bytes of the contiguous part that were appended before. Precondition: they exist.
  void overwrite(std::size_t at, std::string_view bytes) noexcept {
    std::memcpy(small_.get() + at, bytes.data(), bytes.size());
  }
  void overwrite(mark at, std::string_view bytes) noexcept { overwrite(at.small, bytes); }

  // Calls f(std::string_view) for each piece from `from` on. Appends and clear() invalidate them.
  template <class F>
  void for_each_piece(mark from, F f) const {
    std::size_t at = from.small;
    for (std::size_t i = from.slices; i < slices_.size(); ++i) {
      if (slices_[i].at > at) f(std::string_view(small_.get() + at, slices_[i].at - at));
      f(slices_[i].bytes.view());
      at = slices_[i].at;
    }
    if (filled_ > at) f(std::string_view(small_.get() + at, filled_ - at));
  }

  [[nodiscard]] std::size_t size() const noexcept { return size_; }  // Returns the total number of bytes.
  [[nodiscard]] bool empty() const noexcept { return size_ == 0; }   // Returns whether there are no bytes.
  // Returns an upper bound of the number of pieces.
  [[nodiscard]] std::size_t pieces() const noexcept { return 2 * slices_.size() + 1; }

  // Returns a copy of all bytes, for tests and small frames.
  [[nodiscard]] std::string str() const {
    std::string all;
    all.reserve(size_);
    for_each_piece({}, [&all](std::string_view piece) { all.append(piece); });
    return all;
  }

  // Empties the buffer, and releases the referenced payloads.
  void clear() noexcept {
    filled_ = 0;
    slices_.clear();
    size_ = 0;
  }

 private:
  struct slice {
    std::size_t at;  // The slice precedes this offset in small_.
    shared_bytes bytes;
  };

  void grow(std::size_t size) {
    const std::size_t wanted = std::max({filled_ + size, 2 * capacity_, std::size_t{512}});
    std::unique_ptr<char[]> bigger(new char[wanted]);
    if (filled_ != 0) std::memcpy(bigger.get(), small_.get(), filled_);
    small_ = std::move(bigger);
    capacity_ = wanted;
  }

  // This is not a std::string, whose append() would cost a function call for each field.
  std::unique_ptr<char[]> small_;
  std::size_t capacity_ = 0;
  std::size_t filled_ = 0;
  std::vector<slice> slices_;
  std::size_t size_ = 0;
};

}  // namespace confman

#pragma pop_macro("small")
