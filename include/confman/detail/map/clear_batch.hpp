// Clears a vector that the writer refills for each batch.
#pragma once

#include <cstddef>
#include <vector>

namespace confman::detail {

// Keeps the memory of a usual batch, so that the next one allocates nothing, and frees that of a larger one.
template <class T>
void clear_batch(std::vector<T>& list) noexcept {
  constexpr std::size_t kept_capacity = 256;
  if (list.capacity() > kept_capacity)
    std::vector<T>().swap(list);
  else
    list.clear();
}

}  // namespace confman::detail
