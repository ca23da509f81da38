// Writes with a note of who and why, and without one where the cluster can't take it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "changes/gate.hpp"
#include "cluster/cluster.hpp"
#include "exit_code.hpp"
#include "files/layout_store.hpp"
#include "invocation.hpp"
#include "keys/plan.hpp"

namespace confman::cli {

// --actor, or user@host.
[[nodiscard]] std::string actor_of(const invocation& asked);

class writer {
 public:
  // Throws command_error if --actor or --comment can't be a note. Both must outlive it.
  writer(cluster& to, const invocation& asked);

  void add_note(transaction& t) const;
  // A command that calls write(), or commits by itself, must pass its change through this gate.
  [[nodiscard]] gate& checks() noexcept { return gate_; }
  // No value: erase; then `existed` tells whether there was such a key.
  [[nodiscard]] written write(const std::string& key, const std::optional<std::string>& value,
                              std::optional<std::uint64_t> if_revision);
  // Checks and shows the plan, asks, carries it out and prints what was done; obeys --dry-run, --yes and
  // --json. `update`, unless it is null, is written along with the plan. `notes` go into the JSON.
  void propose(plan changes, layout_update* update, const std::vector<std::string>& notes = {});

 private:
  struct stored_layouts {
    std::uint64_t revision = 0;  // of the last write, or 0 if none was needed
    exit_code outcome = exit_code::done;
  };

  // Nothing: the cluster takes no transactions yet.
  std::optional<written> try_transaction(transaction t);
  [[nodiscard]] std::vector<std::span<const key_change>> steps_of(const plan& changes);
  std::uint64_t carry_out(const plan& changes);
  // Returns nothing, and changes nothing, if the keys and the layouts can't be written in one transaction.
  std::optional<std::uint64_t> carry_out_together(const plan& changes, layout_update& update);
  written write_records(const plan& records);
  // On failure it only warns, because the keys may have been written.
  stored_layouts store_layouts(layout_update& update);
  void clean_up(layout_update& update);
  void propose_only_layouts(layout_update& update);
  void roll_out(const plan& changes, layout_update* update);

  cluster& to_;
  const invocation& asked_;
  gate gate_;
  std::string actor_, comment_;
  bool plain_;  // no transaction is tried
};

}  // namespace confman::cli
