// Defines a history: the requests that clients made to a map, and their results (docs/format/history.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"

namespace confman::check {

enum class operation_kind : std::uint8_t { put, erase, cas, get, list, watch, transaction };
enum class read_mode : std::uint8_t { linearizable, at_least, local };
enum class outcome : std::uint8_t {
  answered,
  refused,  // The operation was definitely not executed.
  unknown   // The operation may take effect at any time after its call, or never.
};

// A log position, as reported in a result.
struct place {
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  friend bool operator==(const place&, const place&) = default;
};

// A key in the result of a list.
struct listed {
  std::string key;
  std::uint64_t revision = 0;
  std::string value;
};

// A change that a watch delivered.
struct watched {
  bool erased = false;
  std::string key;
  std::uint64_t revision = 0;
  std::string value;  // the new value, or empty if the key was erased
};

// A condition that a transaction checks on a key before it changes anything.
struct expectation {
  enum class kind : std::uint8_t { revision, present, value };

  kind what = kind::revision;
  std::string key;
  std::uint64_t revision = 0;  // the expected revision, or 0 for a missing key
  std::string value;
  friend bool operator==(const expectation&, const expectation&) = default;
};

// A change that a transaction makes to a key.
struct edit {
  enum class kind : std::uint8_t { put, erase, erase_below };

  kind what = kind::put;
  std::string key;  // the key, or for erase_below the prefix
  std::string value;
  friend bool operator==(const edit&, const edit&) = default;
};

// A branch of a transaction. The first branch whose expectations all hold applies its edits in order.
struct transaction_branch {
  std::vector<expectation> expected;
  std::vector<edit> edits;
  friend bool operator==(const transaction_branch&, const transaction_branch&) = default;
};

inline constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

// One operation of a history. Fields that do not apply to its kind or outcome keep their defaults. Threads
// and lifetime: It is a value type, like std::string.
struct operation {
  std::size_t line = 0;  // the line in the file, from 1, or any number that identifies it in a report
  std::uint64_t client = 0;
  operation_kind kind = operation_kind::get;
  std::string key;  // the key; the prefix of a list or watch; empty for a transaction
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  // These fields describe the request.
  std::string value;         // the value of a put or cas
  std::uint64_t expect = 0;  // the revision that a cas expects, or 0 for a missing key
  read_mode mode = read_mode::linearizable;
  std::uint64_t at_least = 0;  // the minimum log index for read_mode::at_least
  std::uint64_t after = 0;     // the revision after which a watch starts
  // These fields describe the result.
  outcome end = outcome::unknown;
  bool failed = false;         // whether a cas found another revision, or a transaction applied no branch
  std::uint64_t revision = 0;  // the new revision; for a get or failed cas, the current one or 0
  std::uint64_t previous_revision = 0;
  std::string found;  // the value that a get found, if `revision` is not 0
  place version;
  std::vector<listed> entries;  // the result of a list
  std::vector<watched> events;  // the changes that a watch delivered, in order
  std::uint64_t until = 0;      // the revision up to which a watch is complete, unless `compacted`
  bool compacted = false;
  // Both times are in nanoseconds, on one monotonic clock for the whole history.
  std::int64_t called = 0;
  std::int64_t returned = never;  // `never` if the outcome is unknown
  // These fields describe a transaction and its result.
  std::vector<transaction_branch> branches;  // the branches, at least one
  std::size_t applied = 0;                   // the index of the applied branch, unless `failed`
  // The first unmet expectation of the first branch, counted from 1, or 0 if it was not reported.
  std::size_t unmet = 0;

  // Returns whether the operation is a put, an erase, a cas or a transaction.
  [[nodiscard]] bool is_write() const noexcept {
    return kind <= operation_kind::cas || kind == operation_kind::transaction;
  }
};

using history = std::vector<operation>;

// Returns a readable one-line summary of `op`: its line, client, request, times and result.
[[nodiscard]] CONFMAN_DECL std::string describe(const operation& op);
// Returns the name of the enumerator.
[[nodiscard]] CONFMAN_DECL const char* name_of(operation_kind kind) noexcept;

enum class verdict : std::uint8_t { good, violation, undecided };

// A violation: the name of the rule, an explanation, and the history indices of the operations that break the
// rule. The checker names as few operations as it can.
struct finding {
  std::string rule;
  std::string text;
  std::vector<std::size_t> operations;
};

// The result of a check.
struct report {
  verdict end = verdict::good;
  std::vector<finding> findings;  // the violations; not empty if `end` is verdict::violation
  std::string why;                // the limit that was reached, if `end` is verdict::undecided
  std::size_t checked = 0;        // the number of operations that were checked
  std::uint64_t steps = 0;
};

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/operation.ipp"
#endif
