// This function posts callbacks to the application's executors.
#pragma once

#include <asio/post.hpp>
#include <utility>

namespace confman::detail {

// Posts `work`. If the executor throws, as a thread pool may after its shutdown, this function destroys
// `work` and returns false. On a library thread the exception would otherwise stop the member.
template <class Executor, class Work>
bool post_to_application(const Executor& executor, Work&& work) noexcept {
  try {
    asio::post(executor, std::forward<Work>(work));
    return true;
  } catch (...) {
    return false;
  }
}

}  // namespace confman::detail
