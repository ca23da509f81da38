// A history lists the requests that clients made to a map, and their results (docs/format/history.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/base/containers_check.hpp"

namespace confman::check {

enum class operation_kind : std::uint8_t { put, erase, cas, get, list, watch, transaction };
enum class read_mode : std::uint8_t { linearizable, at_least, local };
enum class outcome : std::uint8_t {
  answered,
  refused,  // The operation was definitely not executed.
  unknown   // The operation may take effect at any time after its call, or never.
};

// A place is the log position that a result reports.
struct place {
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  friend bool operator==(const place&, const place&) = default;
};

// A list operation returns one of these for each key.
struct listed {
  std::string key;
  std::uint64_t revision = 0;
  std::string value;
};

// A watch delivers one of these for each change.
struct watched {
  bool erased = false;
  std::string key;
  std::uint64_t revision = 0;
  std::string value;  // It holds the new value, and is empty if the key was erased.
};

// An expectation is a condition that a transaction checks on a key before it changes anything.
struct expectation {
  enum class kind : std::uint8_t { revision, present, value };

  kind what = kind::revision;
  std::string key;
  std::uint64_t revision = 0;  // The key must have this revision; 0 stands for a missing key.
  std::string value;
  friend bool operator==(const expectation&, const expectation&) = default;
};

// An edit is a change that a transaction makes to a key.
struct edit {
  enum class kind : std::uint8_t { put, erase, erase_below };

  kind what = kind::put;
  std::string key;  // For erase_below, the key is a prefix.
  std::string value;
  friend bool operator==(const edit&, const edit&) = default;
};

// A transaction takes the first branch whose expectations all hold, and applies that branch's edits in order.
struct transaction_branch {
  std::vector<expectation> expected;
  std::vector<edit> edits;
  friend bool operator==(const transaction_branch&, const transaction_branch&) = default;
};

inline constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

// An operation holds one request of a history and its result. Fields that do not apply to its kind or outcome
// keep their defaults. Threads and lifetime: It is a value type, like std::string.
struct operation {
  std::size_t line = 0;  // Reports cite this number, which is the file's line (from 1) or any other id.
  std::uint64_t client = 0;
  operation_kind kind = operation_kind::get;
  std::string key;  // The key is a prefix for a list or watch, and is empty for a transaction.
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  // These fields describe the request.
  std::string value;         // A put or cas writes this value.
  std::uint64_t expect = 0;  // A cas expects this revision; 0 stands for a missing key.
  read_mode mode = read_mode::linearizable;
  std::uint64_t at_least = 0;  // read_mode::at_least requires at least this log index.
  std::uint64_t after = 0;     // A watch starts after this revision.
  // These fields describe the result.
  outcome end = outcome::unknown;
  bool failed = false;  // It is set if a cas found another revision, or a transaction applied no branch.
  std::uint64_t revision = 0;  // A write created this revision; a get or failed cas found it (0 if missing).
  std::uint64_t previous_revision = 0;
  std::string found;  // A get found this value, if `revision` is not 0.
  place version;
  std::vector<listed> entries;  // A list returned these entries.
  std::vector<watched> events;  // A watch delivered these changes, in this order.
  std::uint64_t until = 0;      // A watch is complete up to this revision, unless `compacted` is set.
  bool compacted = false;
  // Both times are in nanoseconds, on one monotonic clock for the whole history.
  std::int64_t called = 0;
  std::int64_t returned = never;  // It is `never` if the outcome is unknown.
  // These fields describe a transaction and its result.
  std::vector<transaction_branch> branches;  // A transaction has at least one branch.
  std::size_t applied = 0;                   // The branch at this index applied, unless `failed` is set.
  // This field numbers the first branch's first unmet expectation, from 1. It is 0 if none was reported.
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

// A finding describes a violation. It holds the rule's name, an explanation, and the history indices of the
// operations that break the rule. The checker names as few operations as it can.
struct finding {
  std::string rule;
  std::string text;
  std::vector<std::size_t> operations;
};

// A check returns its result as a report.
struct report {
  verdict end = verdict::good;
  std::vector<finding> findings;  // It lists the violations, at least one if `end` is verdict::violation.
  std::string why;                // It names the limit that was reached, if `end` is verdict::undecided.
  std::size_t checked = 0;        // This many operations were checked.
  std::uint64_t steps = 0;
};

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/operation.ipp"
#endif
