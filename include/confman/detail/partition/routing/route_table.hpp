// This table finds a pending request by its number, in one step and without an allocation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// T has a member `id`: its slot in the lower half, and a count in the upper one, so that a late answer finds
// nothing. A thing stays at its address until it is removed.
template <class T>
class route_table {
 public:
  explicit route_table(std::uint64_t seed) noexcept : count_(static_cast<std::uint32_t>(seed)) {}

  [[nodiscard]] std::size_t size() const noexcept { return slots_.size() - free_.size(); }

  [[nodiscard]] T& add() {
    if (free_.empty()) {
      slots_.push_back(std::make_unique<T>());
      free_.push_back(static_cast<std::uint32_t>(slots_.size() - 1));
    }
    T& added = *slots_[free_.back()];
    added.id = free_.back();
    free_.pop_back();
    if (!free_.empty()) prefetch(slots_[free_.back()].get(), sizeof(T) / 64 + 1);
    rename(added);
    return added;
  }
  void rename(T& thing) noexcept {
    if (++count_ == 0) ++count_;
    thing.id = std::uint64_t{count_} << 32 | static_cast<std::uint32_t>(thing.id);
  }
  [[nodiscard]] T* find(std::uint64_t id) noexcept {
    const auto slot = static_cast<std::uint32_t>(id);
    return id != 0 && slot < slots_.size() && slots_[slot]->id == id ? slots_[slot].get() : nullptr;
  }
  void remove(T& thing) {
    free_.push_back(static_cast<std::uint32_t>(thing.id));
    thing = T();
  }

  // `visit` may add and remove.
  template <class Visit>
  void for_each(Visit&& visit) {
    for (std::size_t i = 0; i < slots_.size() && size() != 0; ++i)
      if (slots_[i]->id != 0) visit(*slots_[i]);
  }
  // Gives back the memory of a burst. Not inside for_each().
  void trim() {
    if (size() != 0 || slots_.size() <= kept) return;
    slots_ = decltype(slots_)();
    free_ = decltype(free_)();
  }

 private:
  static constexpr std::size_t kept = 4096;

  std::vector<std::unique_ptr<T>> slots_;
  std::vector<std::uint32_t> free_;
  std::uint32_t count_;
};

}  // namespace confman::detail
