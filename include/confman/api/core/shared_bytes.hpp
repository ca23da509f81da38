// These immutable bytes have shared ownership, so the log, its messages and its writes share each payload.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

namespace confman {

// A shared_bytes is a slice of an immutable, reference-counted block. Copying a slice costs one atomic
// increment, never an allocation. Thread safety: distinct objects may be used from any thread, as with
// shared_ptr. Lifetime: the block lives as long as any slice of it.
class shared_bytes {
  struct block {
    std::atomic<std::size_t> references;
    // The bytes follow this header.
    [[nodiscard]] char* bytes() noexcept { return reinterpret_cast<char*>(this + 1); }
  };

 public:
  // A builder owns a block exclusively while it is written. Threads and lifetime: The rules of
  // std::unique_ptr apply.
  class builder {
   public:
    // Allocates `size` uninitialised bytes. Throws std::bad_alloc.
    explicit builder(std::size_t size) : size_(size) {
      if (size != 0) block_ = allocate(size);
    }
    builder(builder&& other) noexcept
        : block_(std::exchange(other.block_, nullptr)), size_(std::exchange(other.size_, 0)) {}
    builder& operator=(builder&&) = delete;
    ~builder() { release(block_); }

    // These functions return the writable bytes and their number. An empty block has a null pointer.
    [[nodiscard]] char* data() noexcept { return block_ ? block_->bytes() : nullptr; }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    // Returns the block as immutable bytes without copying it, and leaves the builder empty.
    [[nodiscard]] shared_bytes freeze() && noexcept {
      shared_bytes result;
      result.block_ = std::exchange(block_, nullptr);
      result.size_ = std::exchange(size_, 0);
      result.data_ = result.block_ ? result.block_->bytes() : nullptr;
      return result;
    }

   private:
    block* block_ = nullptr;
    std::size_t size_ = 0;
  };

  // A packer packs small byte strings into shared blocks. A block lives as long as any string in it, so this
  // suits strings that are freed in about the order of their creation. Threads: only one thread may use it at
  // a time. Lifetime: the strings may outlive the packer.
  class packer {
   public:
    // Creates a packer whose blocks hold `block_bytes` bytes each.
    explicit packer(std::size_t block_bytes) noexcept : block_bytes_(block_bytes) {}
    packer(const packer&) = delete;
    packer& operator=(const packer&) = delete;
    ~packer() { release(block_); }

    // Copies `bytes`, which must fit into one block. Throws std::bad_alloc.
    [[nodiscard]] shared_bytes copy(std::string_view bytes) {
      if (!block_ || bytes.size() > block_bytes_ - used_) {
        release(std::exchange(block_, allocate(block_bytes_)));
        used_ = 0;
      }
      last_ = std::exchange(used_, used_ + bytes.size());
      block_->references.fetch_add(1, std::memory_order_relaxed);
      bytes.copy(block_->bytes() + last_, bytes.size());
      shared_bytes result;
      result.block_ = block_;
      result.data_ = block_->bytes() + last_;
      result.size_ = bytes.size();
      return result;
    }
    // Lets the next copy reuse the space of the last one. Precondition: nothing refers to the last copy.
    void take_back() noexcept { used_ = last_; }

   private:
    std::size_t block_bytes_;
    block* block_ = nullptr;
    std::size_t used_ = 0;
    std::size_t last_ = 0;  // The last copy begins at this offset.
  };

  shared_bytes() noexcept = default;
  shared_bytes(const shared_bytes& other) noexcept
      : block_(other.block_), data_(other.data_), size_(other.size_) {
    if (block_) block_->references.fetch_add(1, std::memory_order_relaxed);
  }
  shared_bytes(shared_bytes&& other) noexcept
      : block_(std::exchange(other.block_, nullptr)),
        data_(std::exchange(other.data_, nullptr)),
        size_(std::exchange(other.size_, 0)) {}
  shared_bytes& operator=(shared_bytes other) noexcept {
    std::swap(block_, other.block_);
    std::swap(data_, other.data_);
    std::swap(size_, other.size_);
    return *this;
  }
  ~shared_bytes() { release(block_); }

  // Copies `bytes` into a new block. Throws std::bad_alloc.
  [[nodiscard]] static shared_bytes copy(std::string_view bytes) {
    builder b(bytes.size());
    if (!bytes.empty()) std::memcpy(b.data(), bytes.data(), bytes.size());
    return std::move(b).freeze();
  }

  // Returns a range of these bytes without copying them. Precondition: offset + size <= this->size().
  [[nodiscard]] shared_bytes slice(std::size_t offset, std::size_t size) const noexcept {
    shared_bytes result(*this);
    result.data_ += offset;
    result.size_ = size;
    return result;
  }

  // These accessors describe the bytes. A pointer or view is valid as long as any slice of the block.
  [[nodiscard]] const char* data() const noexcept { return data_; }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
  [[nodiscard]] std::string_view view() const noexcept { return {data_, size_}; }

  friend bool operator==(const shared_bytes& a, const shared_bytes& b) noexcept {
    return a.view() == b.view();
  }

 private:
  [[nodiscard]] static block* allocate(std::size_t size) {
    return ::new (::operator new(sizeof(block) + size)) block{1};
  }
  static void release(block* b) noexcept {
    if (b && b->references.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      b->~block();
      ::operator delete(b);
    }
  }

  block* block_ = nullptr;
  const char* data_ = nullptr;
  std::size_t size_ = 0;
};

}  // namespace confman
