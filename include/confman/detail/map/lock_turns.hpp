// A member tells the owners of places when their turn in a lock's queue has come.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// All waiters of a lock share one watch and one index, so passing the lock through n of them costs
// O(n log n). Only the owner's thread may use this object or drop a result of await(). The map must outlive
// the object, whose destructor cancels all waits.
class lock_turns {
 public:
  // Runs work later on the owner's thread. Any thread may call it, even shortly after the lock_turns was
  // destroyed. It must not throw.
  using post_function = std::function<void(std::function<void()>)>;

  enum class turn { first, waiting, gone };
  struct answer {
    failure error{};  // The only error is `stopped`.
    turn place = turn::gone;
    std::string holder{};  // If the place is waiting, this is the value of the first place.
  };

  CONFMAN_DECL lock_turns(map_reader& map, post_function post);
  lock_turns(const lock_turns&) = delete;
  lock_turns& operator=(const lock_turns&) = delete;
  CONFMAN_DECL ~lock_turns();

  // Calls `done` once: when the key `place`, which `revision` created, is the first in the queue of `lock` or
  // is gone. Without `wait` it answers from the current state. A key that is not a place of `lock` counts as
  // gone. `done` is never called inside await(). Dropping the result cancels the wait, which `done` may do
  // too. Precondition: the map has applied `revision`.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> await(std::string lock, std::string place,
                                                         std::uint64_t revision, bool wait,
                                                         std::function<void(answer)> done);

 private:
  class state;
  std::shared_ptr<state> state_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/lock_turns.ipp"
#endif
