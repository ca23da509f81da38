// The whole replicated state at one entry, held by reference.
#pragma once

#include <utility>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/map/later_state.hpp"
#include "confman/detail/map/live_table.hpp"
#include "confman/detail/map/log_clock.hpp"
#include "confman/detail/map/session_table.hpp"
#include "confman/detail/map/upload_table.hpp"

namespace confman::detail {

// Keys, sessions, uploads in progress and log time as they were. Costs memory only for what changes while it
// is held. Thread safety: may be used and destroyed on any thread, by one at a time.
class map_capture {
 public:
  // The last entry it contains.
  [[nodiscard]] version at() const noexcept { return keys_.at(); }
  [[nodiscard]] std::uint64_t replica_hash() const noexcept { return keys_.replica_hash(); }
  [[nodiscard]] const map_snapshot& keys() const noexcept { return keys_; }
  // This is not replicated state: it depends on what this member has seen.
  [[nodiscard]] const erasure_bounds& erasures() const noexcept { return erasures_; }

 private:
  friend class map_state;
  friend class state_encoder;
  map_capture(map_snapshot keys, detail::session_image sessions, std::vector<detail::upload_image> uploads,
              const detail::log_clock& clock, const detail::later_state& extra,
              detail::shared_piece<detail::live_table::rows> live, erasure_bounds erased, map_entry hidden)
      : keys_(std::move(keys)),
        sessions_(std::move(sessions)),
        uploads_(std::move(uploads)),
        clock_(clock),
        extra_(extra),
        live_(std::move(live)),
        erasures_(std::move(erased)),
        hidden_(std::move(hidden)) {}

  map_snapshot keys_;
  detail::session_image sessions_;
  std::vector<detail::upload_image> uploads_;
  detail::log_clock clock_;
  detail::later_state extra_;
  detail::shared_piece<detail::live_table::rows> live_;
  erasure_bounds erasures_;
  map_entry hidden_;  // See map_state::hide_key().
};

}  // namespace confman::detail
