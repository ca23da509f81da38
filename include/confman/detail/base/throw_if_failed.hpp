// Code that reports its errors by exceptions checks a returned failure with this function.
#pragma once

#include "confman/error.hpp"

namespace confman::detail {

inline void throw_if_failed(const failure& error) {
  if (error) throw failure_exception(error);
}

}  // namespace confman::detail
