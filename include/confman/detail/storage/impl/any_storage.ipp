#pragma once

#include "confman/detail/storage/any_storage.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"

namespace confman::detail {

CONFMAN_DECL storage_traits<any_storage<false>> any_traits_of_memory_storage() {
  return make_any_traits<memory_storage, false>();
}

}  // namespace confman::detail
