#pragma once

#include "confman/detail/base/asio_check.hpp"

namespace confman::detail {

#if defined(CONFMAN_ASIO_CHECK)
CONFMAN_DECL bool CONFMAN_ASIO_CHECK::check() noexcept {
  return true;
}
#endif

}  // namespace confman::detail
