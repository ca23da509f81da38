// Defines the calls of simulated clients to a partitioned cluster, their results, and the invariants.
#pragma once

#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/sim/timeline.hpp"

namespace confman::sim::detail {
using namespace confman::detail;
}

namespace confman::sim::detail::partitions {

// The invariants of a partitioned world: tests/scale/README.md.
enum class promise : std::uint8_t {
  harness,  // what the world relies on, for example that a host's disk opens again
  one_leader,
  same_state,
  one_effect,
  true_refusal,
  no_lost_write,
  atomic,
  true_answer,
  constant_sum,
  fresh,
  time_order,
  undisturbed,
  led,
  placed,
  spread,
  no_leftovers,
  rest,
  served,
  watch_order,
  watch_gap,
  watch_state,
  watch_live,
  exclusive,
  progress,
  guarded,
  true_health,
  backed_up,
  recovered,
};

// The value's name, as in the source.
[[nodiscard]] const char* name_of(promise which) noexcept;

// A partitioned world throws this. Threads and lifetime: as std::runtime_error.
class invariant_violation : public std::runtime_error {
 public:
  // `what`: what was seen.
  invariant_violation(promise which, const std::string& what)
      : std::runtime_error(std::string(name_of(which)) + ": " + what), which_(which) {}

  // The promise that was broken.
  [[nodiscard]] promise which() const noexcept { return which_; }

 private:
  promise which_;
};

// A key as somebody has seen it.
struct seen_key {
  std::string key;
  std::uint64_t revision = 0;  // 0: there is no such key
  std::string value{};
  std::int64_t stamp = 0;

  friend bool operator==(const seen_key&, const seen_key&) = default;
};

// A change of a key; of all keys below it if it ends in '/'. Without a value it erases.
struct key_edit {
  std::string key;
  std::optional<std::string> value{};
};

// The edits are made if all keys are as expected.
struct call_branch {
  std::vector<seen_key> expected;
  std::vector<key_edit> edits;
};

// One call of a client. A write of any kind is told as the branches of a transaction.
struct call {
  enum class outcome : std::uint8_t { unknown, answered, unmet, refused };

  std::uint64_t id = 0;  // from 1 on; each value that it writes begins with it
  std::uint64_t client = 0;
  node_id host;
  route_kind kind = route_kind::get;
  route_freshness freshness = route_freshness::read_index;
  std::vector<call_branch> branches;
  std::vector<std::string> keys;  // of a read; of a list all that it could find, in order
  std::size_t limit = 0;
  version_vector at_least;
  micros called = 0;
  std::int64_t after = 0;  // the latest hybrid time that its host had answered to a write, or observed

  outcome end = outcome::unknown;
  failure error;
  micros returned = 0;
  std::size_t branch = 0;
  version_vector versions;  // for all kinds, also those of one key
  std::int64_t time = 0;
  std::vector<seen_key> found;  // one for each of `keys`, as far as a list got

  // Whether it may change keys.
  [[nodiscard]] bool writes() const noexcept { return kind <= route_kind::commit; }
  // Returns whether its keys are in the config space.
  [[nodiscard]] bool in_config() const;
};

// The keys whose numbers add up to zero. Only transfers write them.
inline constexpr std::string_view bank_prefix = "/bank/";

// The keys below this prefix are in the config space.
inline constexpr std::string_view config_prefix = "/config/";

// A value that says which call and branch wrote it, and holds a number.
[[nodiscard]] std::string value_of(std::uint64_t call_id, std::size_t branch, std::int64_t number,
                                   std::size_t padding = 0);
// Returns the id of the call that wrote such a value, or 0 for an empty value.
[[nodiscard]] std::uint64_t call_in(const std::string& value);
// The number in such a value; 0 for an empty one.
[[nodiscard]] std::int64_t number_in(const std::string& value);
// One line for a person.
[[nodiscard]] std::string describe(const call& c);

}  // namespace confman::sim::detail::partitions
