// These helpers apply a transaction to a map_state.
#pragma once

#include <doctest/doctest.h>

#include "confman/transaction.hpp"
#include "unit/map/replicas.hpp"

namespace map_test {

inline command_view committing(std::string_view items, std::int64_t timestamp = 1000) {
  command_view c = command(command_kind::transaction, {}, items);
  c.timestamp = timestamp;
  return c;
}

inline apply_result commit(map_state& map, const transaction& t, std::int64_t timestamp = 1000) {
  REQUIRE_MESSAGE(!t.problem(), t.problem().what);
  return map_test::apply(map, committing(t.encoded(), timestamp));
}

}  // namespace map_test
