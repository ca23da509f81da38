#pragma once

#include "confman/detail/base/link_check.hpp"

namespace confman::detail {

CONFMAN_DECL bool CONFMAN_CONTAINERS_CHECK::check() noexcept {
  return true;
}

#if defined(CONFMAN_ASIO_CHECK)
CONFMAN_DECL bool CONFMAN_ASIO_CHECK::check() noexcept {
  return true;
}
#endif

}  // namespace confman::detail
