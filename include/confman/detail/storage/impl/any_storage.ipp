#pragma once

#include "confman/detail/storage/any_storage.hpp"
#include "confman/detail/storage/log_traits.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"

namespace confman::detail {

CONFMAN_DECL storage_traits<any_storage> any_traits_of_file_storage() {
  return make_any_traits<log<native_file_system>>();
}

CONFMAN_DECL storage_traits<any_storage> any_traits_of_memory_storage() {
  return make_any_traits<memory_storage>();
}

}  // namespace confman::detail
