#pragma once

#include "confman/detail/base/containers_check.hpp"

namespace confman::detail {

CONFMAN_DECL bool CONFMAN_CONTAINERS_CHECK::check() noexcept {
  return true;
}

}  // namespace confman::detail
