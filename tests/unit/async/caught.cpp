// Exceptions of the system and of the application's code become failures.
#include "confman/detail/async/caught.hpp"

#include <doctest/doctest.h>

#include <stdexcept>

#include "confman/wire/value_codec.hpp"

namespace confman::testing {
namespace {

struct throws_a_number {
  template <class Archive>
  void serialize(Archive&) {
    throw 1;
  }
};

TEST_CASE("exceptions: the failure names the task and the cause") {
  const failure memory = detail::caught("to write", []() -> failure { throw std::bad_alloc(); });
  CHECK(memory.code == std::errc::not_enough_memory);
  CHECK(memory.what.starts_with("there was not enough memory to write; give the process more memory"));
  const failure other = detail::caught("to write", []() -> failure { throw std::runtime_error("boom"); });
  CHECK(other.code == errc::storage_failed);
  CHECK(other.what == "an attempt to write failed: boom");
  const failure value = decode_value<throws_a_number>("\1").error();
  CHECK(value.code == errc::bad_value);
  CHECK(value.what.ends_with("its type's serialization code threw an unknown exception"));
  try {
    throw std::runtime_error("boom");
  } catch (const std::exception&) {
    const failure stopped = detail::what_was_thrown(node_id(3));
    CHECK(stopped.code == std::errc::state_not_recoverable);
    CHECK(stopped.what == "node 3 has stopped: boom");
  }
}

}  // namespace
}  // namespace confman::testing
