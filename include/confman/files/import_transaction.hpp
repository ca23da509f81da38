// This header imports a file atomically, without overwriting newer values.
#pragma once

#include <vector>

#include "confman/files/import_change.hpp"
#include "confman/transaction.hpp"

namespace confman::files {

// Returns a transaction that applies `changes` if none of their keys has changed since the comparison;
// otherwise its commit fails with compare_failed. Each change uses two of max_transaction_items. With too
// many changes, or none, the transaction's problem() says why it cannot be committed. It does no I/O.
[[nodiscard]] transaction import_transaction(const std::vector<import_change>& changes);

}  // namespace confman::files
