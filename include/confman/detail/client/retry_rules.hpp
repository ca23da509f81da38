// These rules decide whether a client resends a request. They use no I/O and no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <system_error>

#include "confman/api/map/limits.hpp"
#include "confman/error.hpp"

namespace confman::detail {

enum class call_kind : std::uint8_t {
  local_read,  // a member needs no leader to answer it
  read,        // and whatever else may be done twice
  write,       // in a session
  change,      // of members or of the leader: must not be done twice
  snapshot,    // takes long, and stays with its member
  watch,
  lock,
  lease,  // opens a lease or writes under one, without a session: must not be done twice
};

enum class next_step : std::uint8_t {
  deliver,      // the answer is the call's
  unknown,      // the call ends with outcome_unknown
  again,        // after a pause
  elsewhere,    // the same, and it counts as a failure of this member
  ask_leader,   // the answer names it
  new_session,  // again, in another session
};

// Errors of a client's certificate or options, or of what is at an address.
[[nodiscard]] inline bool needs_operator(std::error_code code) noexcept {
  return code == errc::bad_certificate || code == errc::tls_mismatch || code == errc::wrong_cluster ||
         code == errc::not_allowed || code == errc::protocol_mismatch || code == errc::bad_frame;
}

// A code that only later versions of confman have. All of those share one sentence here.
[[nodiscard]] inline bool is_later_code(std::error_code code) {
  const std::error_code none(-1, make_error_code(errc::stopped).category());
  return code.category() == none.category() && code.message() == none.message();
}

// What a call knows of its earlier tries.
struct call_record {
  call_kind kind = call_kind::read;
  bool in_doubt = false;     // a try may have had its effect, or may still have it
  bool sessionless = false;  // It is a write that no session could recognize, so it must not be done twice.
  bool idempotent_change = false;  // It has an effect, although it may be repeated like a read.

  [[nodiscard]] bool has_effect() const noexcept {
    return kind == call_kind::write || kind == call_kind::change || kind == call_kind::lease ||
           idempotent_change;
  }
  [[nodiscard]] bool lasts() const noexcept { return kind == call_kind::watch || kind == call_kind::lock; }

  // A request was sent, and nobody will read its answer. False: it must not be sent again.
  bool lost() noexcept {
    in_doubt = has_effect();
    return kind != call_kind::change && kind != call_kind::lease && !sessionless;
  }

  // `from_log`: an entry of the log gave this answer, and not a member that refused to propose one.
  [[nodiscard]] next_step answered(std::error_code code, bool from_log) {
    if (!code) return next_step::deliver;
    if (has_effect() && is_later_code(code)) {
      in_doubt = true;  // the client can't tell what it means
      return next_step::unknown;
    }
    if (kind == call_kind::change) {
      // A leader that is deposed may already have added the new voters as learners.
      in_doubt = in_doubt || (code == errc::not_leader && from_log);
      if (code == errc::not_leader) return next_step::ask_leader;
      if (code == errc::no_leader || code == errc::busy || code == errc::stopped) return next_step::again;
      return in_doubt && code != errc::learner_behind ? next_step::unknown : next_step::deliver;
    }
    if (code == errc::outcome_unknown) in_doubt = has_effect();
    if ((kind == call_kind::lease || sessionless) && in_doubt) return next_step::unknown;
    // A member bounds watches and locks by themselves: it may well serve all other calls.
    if (code == errc::not_leader || code == errc::upload_expired || code == errc::watch_lagged ||
        (code == errc::busy && lasts()))
      return next_step::again;
    if (is_of_member(code)) return next_step::elsewhere;
    if (kind != call_kind::write) return in_doubt ? next_step::unknown : next_step::deliver;
    if (code == errc::session_expired) return in_doubt ? next_step::unknown : next_step::new_session;
    // The session has one answer for all tries. A refusal speaks for its own try alone.
    return in_doubt && !from_log ? next_step::unknown : next_step::deliver;
  }

 private:
  [[nodiscard]] bool is_of_member(std::error_code code) const noexcept {
    return code == errc::no_leader || code == errc::busy || code == errc::stopped ||
           code == errc::timed_out || code == errc::outcome_unknown || code == errc::sync_failed ||
           code == errc::log_damaged || code == errc::log_diverged || code == errc::history_lost ||
           code == errc::directory_lost || (code == errc::storage_failed && kind != call_kind::snapshot);
  }
};

// Numbers the writes of a session. Unlike client_session it never lets the cluster keep too many answers.
class write_sequence {
 public:
  // 0: the oldest write has to end first.
  [[nodiscard]] std::uint64_t begin() {
    if (open_.size() >= max_kept_answers) return 0;
    open_.push_back(true);
    return first_ + open_.size() - 1;
  }
  // Also for a write that is given up: once that is acknowledged, a late copy has no effect.
  void end(std::uint64_t sequence) noexcept {
    if (sequence - first_ < open_.size()) open_[static_cast<std::size_t>(sequence - first_)] = false;
    for (; !open_.empty() && !open_.front(); ++first_) open_.pop_front();
  }

  [[nodiscard]] std::uint64_t acknowledged() const noexcept { return first_; }
  [[nodiscard]] bool idle() const noexcept { return open_.empty(); }

 private:
  std::uint64_t first_ = 1;
  std::deque<bool> open_;  // It says for each number from first_ on whether its write is pending.
};

}  // namespace confman::detail
