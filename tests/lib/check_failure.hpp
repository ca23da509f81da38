// Checks how a call has failed.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <system_error>

#include "confman/error.hpp"

namespace confman_test {

// Checks that `why` has this code, and that its message contains `words`.
inline void check_failure(const confman::failure& why, std::error_code code, std::string_view words) {
  CHECK_MESSAGE(why.code == code, why.what);
  CHECK_MESSAGE(why.what.find(words) != std::string::npos, why.what, " lacks: ", std::string(words));
}

}  // namespace confman_test
