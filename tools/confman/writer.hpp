// Writes with a note of who and why, and without one where the cluster can't take it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster.hpp"
#include "invocation.hpp"
#include "plan.hpp"

namespace confman::cli {

// --actor, or user@host.
[[nodiscard]] std::string actor_of(const invocation& asked);

class writer {
 public:
  // Throws command_error if --actor or --comment can't be a note. Both must outlive it.
  writer(cluster& to, const invocation& asked);

  void add_note(transaction& t) const;
  // No value: erase; then `existed` tells whether there was such a key.
  [[nodiscard]] written write(const std::string& key, const std::optional<std::string>& value,
                              std::optional<std::uint64_t> if_revision);
  // Shows the plan, asks, carries it out and prints what was done; obeys --dry-run, --yes and --json.
  void propose(const plan& changes);

 private:
  // Nothing: the cluster takes no transactions yet.
  std::optional<written> try_transaction(transaction t);
  std::uint64_t carry_out(const plan& changes);

  cluster& to_;
  const invocation& asked_;
  std::string actor_, comment_;
  bool plain_;  // no transaction is tried
};

}  // namespace confman::cli
