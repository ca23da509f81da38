// Memory that many requests share.
#pragma once

#include <cstddef>
#include <utility>

namespace confmand {

struct budget {
  std::size_t limit = 0;
  std::size_t used = 0;

  [[nodiscard]] bool has_room(std::size_t bytes) const noexcept { return bytes <= limit - used; }
};

// One request's part of a budget, which must outlive it. The destructor gives it back.
class share {
 public:
  share() = default;
  share(share&& other) noexcept : of_(other.of_), bytes_(std::exchange(other.bytes_, 0)) {}
  share& operator=(share other) noexcept {
    std::swap(of_, other.of_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~share() {
    if (of_) of_->used -= bytes_;
  }

  [[nodiscard]] bool is_of(const budget& which) const noexcept { return of_ == &which && bytes_ != 0; }

  // Holds `bytes` of `of` from now on, instead of what it held. False: there is no room, and it holds
  // nothing.
  [[nodiscard]] bool resize(budget& of, std::size_t bytes) noexcept {
    *this = {};
    if (!of.has_room(bytes)) return false;
    of.used += bytes;
    of_ = &of;
    bytes_ = bytes;
    return true;
  }

 private:
  budget* of_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace confmand
