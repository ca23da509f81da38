// This file declares the records of a transaction across partitions, and the single-partition transactions
// that write them (docs/format/routes.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/intents.hpp"
#include "confman/detail/partition/route_messages.hpp"

namespace confman::detail {

// The transaction's name follows.
inline constexpr std::string_view intent_prefix = "/\xffi";
inline constexpr std::string_view decision_prefix = "/\xffo";

[[nodiscard]] inline std::string intent_key(std::string_view name) {
  return std::string(intent_prefix).append(name);
}
[[nodiscard]] inline std::string decision_key(std::string_view name) {
  return std::string(decision_prefix).append(name);
}

// A transaction's intent in one partition. Its locks are there as long as it is.
struct intent_record {
  partition_id home = 0;  // has the decision
  tick_count timeout = 0;
  std::string_view items;  // of all branches, with their notes
};

// It is there from before the first lock in another partition. A transaction without one is aborted, or has
// no intent left.
struct decision_record {
  std::optional<std::uint32_t> branch;  // that was committed; nothing: undecided
  tick_count timeout = 0;
  std::vector<partition_id> others;  // beside its home
};

[[nodiscard]] CONFMAN_DECL std::string encode_intent(const intent_record& intent);
[[nodiscard]] CONFMAN_DECL std::string encode_decision(const decision_record& decision);
// Nothing for bytes that are no such record in a cluster of so many partitions.
[[nodiscard]] CONFMAN_DECL std::optional<intent_record> decode_intent(std::string_view bytes,
                                                                      std::uint32_t partitions);
[[nodiscard]] CONFMAN_DECL std::optional<decision_record> decode_decision(std::string_view bytes,
                                                                          std::uint32_t partitions);

// --- the steps, as items of a transaction; `items` are those of the partition's intent ---

// Writes the intent and takes its locks; at home it also writes the undecided record.
[[nodiscard]] CONFMAN_DECL std::string prepare_step(std::string_view name, const intent_record& intent,
                                                    const decision_record* at_home);
// At home, if it is still `undecided`: commits a branch or, without one, aborts; and resolves the intent.
[[nodiscard]] CONFMAN_DECL std::string decide_step(std::string_view name, std::string_view items,
                                                   const decision_record& undecided,
                                                   std::optional<std::uint32_t> branch);
// If the intent is still there: makes the changes of the branch, if any, and erases intent and locks.
[[nodiscard]] CONFMAN_DECL std::string resolve_step(std::string_view name, std::string_view items,
                                                    std::optional<std::uint32_t> branch);
// Erases the decision. Only when no intent is left.
[[nodiscard]] CONFMAN_DECL std::string forget_step(std::string_view name);

// No branch holds if the intent is gone.
[[nodiscard]] CONFMAN_DECL probe_result probe_intent(trie_ref root, std::string_view key);

// --- a user's transaction, by partition ---

struct transaction_part {
  partition_id partition = 0;
  std::string items;
  std::vector<std::uint32_t> expectations;  // of branch 0: the number of each in the whole, from 1
  bool needs_probe = false;                 // it has expectations, or erases a subtree
};

// Sorted by partition; a single part has no items, since it needs no phases. Errors, each with its remedy:
// bad_command, bad_option, key_not_a_path.
[[nodiscard]] CONFMAN_DECL result<std::vector<transaction_part>> split_transaction(std::string_view items,
                                                                                   std::uint32_t partitions);
// The refusal of a key that is the router's own; nothing for others.
[[nodiscard]] CONFMAN_DECL failure refuse_reserved(std::string_view key);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/transaction_records.ipp"
#endif
