// The way of callbacks to the host's executors.
#pragma once

#include <asio/post.hpp>
#include <utility>

namespace confman::detail {

// As asio::post(). False: the executor threw, and `work` is destroyed. A host's own pool may do so once it is
// shut down; on a thread of the map's own nobody could catch it, and the host's trouble would end the member.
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
