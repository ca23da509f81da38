// answer_to() gives an answer the type that its request names.
#pragma once

#include <utility>
#include <variant>

#include "confman/detail/control/messages.hpp"

namespace confman::detail::control {

// Errors: that of `got`; bad_frame if it answers another kind of request.
template <class Request>
[[nodiscard]] result<typename Request::answer> answer_to(result<answer> got) {
  if (!got) return got.error();
  if (auto* const wanted = std::get_if<typename Request::answer>(&*got)) return std::move(*wanted);
  return failure(errc::bad_frame, "the member answered another kind of request: check its confman version");
}

}  // namespace confman::detail::control
