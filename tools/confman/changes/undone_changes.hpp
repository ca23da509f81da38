// A file that was exported before another person's change still has the old value, and its import undoes that
// change. A pipeline may intend this, so the command only warns.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "cluster/cluster.hpp"
#include "keys/plan.hpp"

namespace confman::cli {

class undone_changes {
 public:
  // `current` has the keys below `directory`, and `actor` runs the import.
  undone_changes(const std::vector<item>& current, std::string directory, std::string actor);

  // Prints a warning for each of the other actors' latest changes that the plan would undo.
  void mention(cluster& in, const plan& changes) const;

 private:
  [[nodiscard]] bool is_foreign(const origin& made) const;
  [[nodiscard]] bool returns_to_earlier(const key_change& wanted, const std::vector<key_change>& past) const;
  [[nodiscard]] std::vector<const key_change*> candidates(cluster& in, const plan& changes) const;

  const std::string directory_, actor_;
  std::set<std::uint64_t> foreign_revisions_;
};

}  // namespace confman::cli
