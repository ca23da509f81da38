// This index finds the earlier writes of a client that a write must not overtake. It uses no I/O and no
// clock.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/client/call.hpp"

namespace confman::detail {

// Two writes are ordered if one changes a key that the other changes or expects. A write that has ended is
// removed whatever its outcome, so its successor then follows the write before it.
class write_order {
 public:
  // These are the two newest writes that directly precede another. Either may be null.
  struct predecessors {
    client_call* newest = nullptr;
    client_call* second = nullptr;
  };

  // The index refers to the call and its keys until remove().
  CONFMAN_DECL void add(client_call& write);
  CONFMAN_DECL void remove(const client_call& write) noexcept;
  [[nodiscard]] CONFMAN_DECL predecessors before(const client_call& write) const;

 private:
  using key_and_place = std::pair<std::string_view, std::uint64_t>;
  // This is small enough to be inlined, which the three-way comparison of std::pair is not.
  struct less {
    bool operator()(const key_and_place& a, const key_and_place& b) const noexcept {
      const int order = a.first.compare(b.first);
      return order != 0 ? order < 0 : a.second < b.second;
    }
  };
  using index = std::map<key_and_place, client_call*, less>;

  // Calls use(index, key) for each key of the write.
  template <class Self, class Use>
  static void each_key(Self& self, const client_call& write, const Use& use);

  index changed_;
  index expected_;
  index erased_below_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/write_order.ipp"
#endif
