// writes_of() merges the retries in a history, so that each write appears once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "confman/check/operation.hpp"
#include "confman/config.hpp"

namespace confman::check {

// A logical_write merges a write with its retries, which are the operations with the same session and
// sequence. It can take effect from the first call that was not refused, and has taken effect when the first
// result arrives.
struct logical_write {
  std::size_t operation = 0;  // It indexes the first answered attempt, else the first unrefused one, if any.
  std::vector<std::size_t> lines;  // The attempts have these indices in the history.
  outcome end = outcome::unknown;
  std::int64_t called = 0;
  std::int64_t returned = never;
};

// Returns the writes of `all`, with indices into `all`. Appends a finding for the rule "session" wherever two
// attempts of one write differ in request or result (Raft thesis, section 6.3).
[[nodiscard]] CONFMAN_DECL std::vector<logical_write> writes_of(const history& all,
                                                                std::vector<finding>& findings);

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/writes.ipp"
#endif
