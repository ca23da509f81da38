#include "exit_code.hpp"

namespace confman::cli {

exit_code exit_code_of(std::error_code error) {
  if (!error) return exit_code::done;
  if (error.category() != confman_category()) {
    // Most of the system's codes are about local files. A disk that is full or fails isn't the user's
    // mistake, and neither is a lack of memory or threads.
    const bool of_machine = error == std::errc::no_space_on_device || error == std::errc::io_error ||
                            error == std::errc::not_enough_memory ||
                            error == std::errc::resource_unavailable_try_again;
    return of_machine ? exit_code::not_done : exit_code::usage;
  }
  switch (static_cast<errc>(error.value())) {
    case errc::compare_failed:
    case errc::lock_taken:
    case errc::compacted:
    case errc::revision_in_future:
    case errc::key_owned:
    case errc::not_a_member:
    case errc::already_a_member:
    case errc::last_voter:
    case errc::majority_at_risk:
    case errc::snapshot_damaged:
      return exit_code::no;
    case errc::key_empty:
    case errc::key_not_a_path:
    case errc::key_has_nul:
    case errc::key_too_long:
    case errc::value_too_large:
    case errc::bad_option:
    case errc::bad_value:
    case errc::bad_change:
    case errc::bad_address:
    case errc::bad_frame:
    case errc::wrong_cluster:
    case errc::protocol_mismatch:
      return exit_code::usage;
    case errc::outcome_unknown:
    case errc::session_expired:  // the first try of a write may have had its effect
      return exit_code::unknown;
    case errc::not_allowed:
    case errc::bad_certificate:
    case errc::tls_mismatch:
      return exit_code::not_allowed;
    default:
      // The library says outcome_unknown of every write that may have been applied.
      return exit_code::not_done;
  }
}

}  // namespace confman::cli
