// The read side of a map. Any thread may use it, and it never waits for the writer.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/epoch.hpp"
#include "confman/error.hpp"

namespace confman {

struct change;
struct difference;

namespace detail {

class system_change_log;
class watch_hub;

// The answer to who asks for the past of a member that keeps none. `what` it was, to begin the sentence.
[[nodiscard]] CONFMAN_DECL failure no_history(const std::string& what);

// Part of map_state, its writer. Threads: any.
class map_reader {
 public:
  map_reader(const map_reader&) = delete;
  map_reader& operator=(const map_reader&) = delete;

  // The current version, for a few lookups (see read_guard). The first read of a thread allocates its slot.
  [[nodiscard]] read_guard read() const { return read_guard(epochs_); }
  // One key's entry as a handle, or nothing.
  [[nodiscard]] std::optional<map_entry> get(std::string_view key) const { return read().get(key); }
  // The current version, for as long as you like. Takes well under a microsecond, whatever the size.
  [[nodiscard]] map_snapshot snapshot() const {
    const read_guard guard = read();
    return map_snapshot(core_, guard.state_);
  }
  [[nodiscard]] std::uint64_t revision() const { return read().revision(); }

  // Returns the domain that read() enters, for a caller that cannot afford the indirection.
  [[nodiscard]] const epoch_domain& epochs() const noexcept { return epochs_; }

  // The whole map as it was after the entry `revision`, also if others were published with it. Costs about a
  // microsecond for each change that is undone. The version holds on to the current one and to the replaced
  // records; its replica_hash() is 0, since only keys are kept. Errors: compacted (before oldest_revision()),
  // revision_in_future. Throws std::bad_alloc.
  [[nodiscard]] CONFMAN_DECL result<map_snapshot> at(std::uint64_t revision) const;
  // What differs between two revisions. Errors: those of at(). Throws std::bad_alloc.
  [[nodiscard]] CONFMAN_DECL result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                                                  std::string_view prefix = {}) const;
  // What happened to a key since oldest_revision(), in order. The first is the put whose value the key had
  // then, if it was there. Empty: there was no such key in all that time. Throws std::bad_alloc.
  [[nodiscard]] CONFMAN_DECL std::vector<change> history(std::string_view key) const;
  // The smallest revision that at() gives. It grows when the bound is reached, and is that of the snapshot
  // after a state was loaded.
  [[nodiscard]] CONFMAN_DECL std::uint64_t oldest_revision() const;
  // Whether the map has an in-memory history.
  [[nodiscard]] CONFMAN_DECL bool keeps_history() const noexcept;

  // The watches on this map.
  [[nodiscard]] CONFMAN_DECL watch_hub& watches() noexcept;
  // The changes of system keys.
  [[nodiscard]] CONFMAN_DECL system_change_log& system_changes() const noexcept;
  // Returns the timeline of the revisions, or 0 while it is unknown.
  [[nodiscard]] CONFMAN_DECL timeline_id timeline() const noexcept;
  // The node calls this when it learns the timeline; see watch_hub::set_timeline(). Throws std::bad_alloc.
  CONFMAN_DECL void set_timeline(timeline_id id);

 protected:
  CONFMAN_DECL explicit map_reader(std::shared_ptr<detail::map_core> core) noexcept;
  ~map_reader() = default;

  const std::shared_ptr<detail::map_core> core_;

 private:
  const detail::epoch_domain& epochs_;  // of the core, whose type readers don't know
};

}  // namespace detail

}  // namespace confman
