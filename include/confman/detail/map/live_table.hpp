// The leases (live sessions) and the keys that each one owns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/shared_piece.hpp"

namespace confman::detail {

// A process that is alive until an entry of the log says otherwise. How long it may be silent is judged by
// the leader alone (detail/group/live_sessions.hpp): nothing here depends on a clock.
struct live_session_row {
  std::uint64_t id = 0;  // index of the entry that opened it
  node_id member;
  incarnation_id incarnation;  // of the process: one directory has one process at a time
  std::uint64_t time_to_live_ms = 0;
  bool revoked = false;  // its owner is told nothing good any more, so that it runs out

  friend bool operator==(const live_session_row&, const live_session_row&) = default;
};

// Thread safety: the writer's thread; any thread may read and drop an image.
class live_table {
 public:
  live_table() { (void)rows_.own(); }

  using rows = std::vector<live_session_row>;  // by id
  using keys = std::set<std::string, std::less<>>;

  // All sessions as they are now.
  [[nodiscard]] const shared_piece<rows>& image() const noexcept { return rows_; }
  [[nodiscard]] std::size_t size() const noexcept { return rows_->size(); }
  // Grows whenever a session begins, ends or is revoked.
  [[nodiscard]] std::uint64_t changes() const noexcept { return changes_; }
  // Null: there is none (any more).
  [[nodiscard]] CONFMAN_DECL const live_session_row* find(std::uint64_t id) const noexcept;

  // Precondition: its id is above all others, and there are less than max_live_sessions.
  CONFMAN_DECL void open(const live_session_row& session);
  // Those that are there. Precondition: they have no keys any more.
  CONFMAN_DECL void close(const std::set<std::uint64_t>& ids);
  // Precondition: there is such a session.
  CONFMAN_DECL void revoke(std::uint64_t id);

  // The keys that a session owns: nobody's, when it has none.
  [[nodiscard]] CONFMAN_DECL const keys& keys_of(std::uint64_t id) const noexcept;
  CONFMAN_DECL void own(std::uint64_t id, std::string_view key);
  CONFMAN_DECL void disown(std::uint64_t id, std::string_view key);

  // This is the state from here on.
  CONFMAN_DECL void become(live_table&& loaded) noexcept;

  // A sum over the sessions, 0 without any: their keys are in the hash of the map's records.
  [[nodiscard]] std::uint64_t hash() const noexcept { return hash_; }
  // Approximately what it takes.
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

 private:
  [[nodiscard]] rows& change() {
    ++changes_;
    return rows_.own();
  }

  shared_piece<rows> rows_;
  std::map<std::uint64_t, keys> keys_;
  std::uint64_t changes_ = 0;
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/live_table.ipp"
#endif
