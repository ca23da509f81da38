// Atomic loads and stores of plain words. libc++ has std::atomic_ref from version 19 on.
#pragma once

#include <atomic>

namespace confman::detail {

template <std::memory_order Order, class Word>
[[nodiscard]] Word load_atomically(const Word& word) noexcept {
#if defined(__cpp_lib_atomic_ref)
  return std::atomic_ref<Word>(const_cast<Word&>(word)).load(Order);
#else
  return __atomic_load_n(&word, static_cast<int>(Order));
#endif
}

template <std::memory_order Order, class Word>
void store_atomically(Word& word, Word value) noexcept {
#if defined(__cpp_lib_atomic_ref)
  std::atomic_ref<Word>(word).store(value, Order);
#else
  __atomic_store_n(&word, value, static_cast<int>(Order));
#endif
}

}  // namespace confman::detail
