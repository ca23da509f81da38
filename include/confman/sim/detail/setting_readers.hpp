// Simulates programs that read settings, and checks that each setting has the last valid value of its key.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "confman/sim/detail/dice.hpp"
#include "confman/sim/detail/history.hpp"
#include "confman/sim/detail/node.hpp"
#include "confman/sim/detail/past_readers.hpp"

namespace confman::sim::detail {

// The values of settings whose rules refuse the odd writes, next to the committed changes (invariant 26).
// Throws violation.
class setting_account {
 public:
  setting_account(const history& committed, const trace& log, statistics& counts)
      : committed_(committed), trace_(log), counts_(counts) {}

  // A setting of this key has this value, by a map that knows so much; it was right at revision `right_at`.
  // Returns the newest revision at which it was.
  [[nodiscard]] std::uint64_t on_value(node_id at, std::uint32_t key, std::string_view value,
                                       const past_account::reach& known, std::uint64_t right_at) const;

 private:
  const history& committed_;
  const trace& trace_;
  statistics& counts_;
};

// One program on each process of a member, with a setting for each key. What they draw changes nothing for
// the rest of the world.
class setting_readers {
 public:
  // Both must outlive it.
  setting_readers(environment& world, const std::vector<std::unique_ptr<node>>& nodes);
  ~setting_readers();
  setting_readers(const setting_readers&) = delete;
  setting_readers& operator=(const setting_readers&) = delete;

  // A client looks up.
  void turn();
  // The end of the world: every member's program reads all its settings.
  void finish();

 private:
  class program;

  program& at(const node& n);

  environment& world_;
  setting_account account_{world_.clients, world_.log, world_.counts};
  const std::vector<std::unique_ptr<node>>& nodes_;
  dice own_;
  std::vector<std::unique_ptr<program>> programs_;  // by node
};

}  // namespace confman::sim::detail
