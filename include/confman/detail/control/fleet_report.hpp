// These functions say which value each process uses, from the rows, the catalogs and the map.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/control/rights.hpp"
#include "confman/detail/fleet/table.hpp"
#include "confman/detail/rollout/surroundings.hpp"

namespace confman::detail::control {

// A list in an answer ends once it has this size.
inline constexpr std::size_t page_bytes = std::size_t{40} << 10;
inline constexpr std::size_t max_groups = 32;  // Beyond this many, a key's groups lose their reasons.
inline constexpr std::size_t max_names = 5;
inline constexpr std::size_t max_shown_value = 120;

// Fills the counts of processes, and `unreported` as far as the table knows it.
CONFMAN_DECL void count_processes(const fleet::table& rows, const catalog::catalog_set& catalogs,
                                  fleet_summary& into);
// Fills `keys` and `truncated`. `limit` is the size of the page. The `ended` processes are left out.
CONFMAN_DECL void describe_keys(const rollout::surroundings& at, const summarize_fleet& asked,
                                const rights& who, fleet_summary& into, std::size_t limit = page_bytes,
                                const std::set<fleet::process_id>& ended = {});
[[nodiscard]] CONFMAN_DECL process_page describe_processes(const rollout::surroundings& at,
                                                           const list_processes& asked, const rights& who);

// These three functions add to `remarks` or `violations`. A live process is unguarded if the members do not
// validate writes against its catalog. That is a violation only if it declares one of `keys`, or they are
// empty.
CONFMAN_DECL void describe_unguarded(const rollout::surroundings& at, const std::vector<std::string>& keys,
                                     fleet_summary& into);
CONFMAN_DECL void describe_unhealthy(const rollout::surroundings& at, fleet_summary& into);
// It names the lost, unknown and `ended` processes whose names no running process has.
CONFMAN_DECL void describe_absent(const rollout::surroundings& at, const std::set<fleet::process_id>& ended,
                                  fleet_summary& into);

// This class remembers since when processes have been silent, so that nobody waits for one that had ended
// before a write.
class silence_log {
 public:
  // Scans the rows only if they have changed. Pass the same table each time.
  CONFMAN_DECL void update(const fleet::table& rows, fleet::instant now);
  // Returns the processes that had ended before a write, which was made `ago` and has `revision`.
  [[nodiscard]] CONFMAN_DECL std::set<fleet::process_id> ended_before(const rollout::surroundings& at,
                                                                      fleet::duration ago,
                                                                      std::uint64_t revision) const;

 private:
  std::map<fleet::process_id, fleet::instant> since_;
  std::optional<std::uint64_t> scanned_;
};

// This class notices the catalogs of live processes that stay unstored. It also works on a follower, which
// does not try to store them.
class missing_catalogs {
 public:
  static constexpr std::chrono::seconds grace_period{20};

  // Scans the rows only if they have changed. Pass the same table each time.
  CONFMAN_DECL void update(const fleet::table& rows, const catalog::catalog_set& catalogs,
                           fleet::instant now);
  // Returns a message if the catalog has been missing for longer than `grace_period`, and otherwise "".
  [[nodiscard]] CONFMAN_DECL std::string problem_of(fleet::catalog_hash hash, fleet::instant now) const;

 private:
  struct user {
    std::string name;
    std::optional<fleet::instant> missing_since{};
  };
  std::map<fleet::catalog_hash, user> used_;  // It has one live process for each catalog.
  std::optional<std::uint64_t> scanned_;      // used_ describes the table after this many changes.
};

}  // namespace confman::detail::control

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/control/impl/fleet_remarks.ipp"
#include "confman/detail/control/impl/fleet_report.ipp"
#endif
