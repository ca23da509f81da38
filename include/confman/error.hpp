// Errors: std::error_code values, and `failure`, an error_code with a sentence for the person who has to act.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/base/error_text.hpp"

namespace confman {

enum class errc {
  // Certainly not applied: safe to try again.
  not_leader = 1,  // this node doesn't lead, or no longer
  no_leader,       // no leader was known in time
  busy,            // a bounded queue is full; retry later
  stopped,         // the map isn't running or is shutting down, or the client is destroyed
  would_deadlock,  // a blocking call on the thread that must complete it
  // The write may or may not have been applied.
  outcome_unknown,  // the deadline passed, or this member ended, while the write was under way
  // Of a read: it changed nothing, ask again.
  timed_out,  // its deadline passed
  // Refused input.
  key_empty,        // keys are paths such as /billing/timeout_ms
  key_not_a_path,   // keys start with '/'
  key_has_nul,      // a NUL byte somewhere in the key
  key_too_long,     // see max_key_bytes
  value_too_large,  // over options.max_value_bytes
  bad_option,       // an option, or the directory it names, can't be used; nothing was changed
  bad_command,      // an entry or forwarded command that can't be decoded
  // Outcomes of operations.
  compare_failed,      // compare-exchange: the key's revision was another
  compacted,           // watch, at(): the history no longer reaches back that far
  watch_lagged,        // watch: the consumer was too slow, its buffer overflowed
  revision_in_future,  // watch, at(): this member has not seen it yet
  // Storage.
  directory_in_use,    // another process, or another map of this one, holds the data directory
  wrong_cluster,       // data directory (or peer) of another cluster
  wrong_node,          // data directory of another node id
  wrong_incarnation,   // this id is bound to another data directory
  format_unsupported,  // written by a newer version, or not read by every member yet
  log_damaged,         // acknowledged data is unreadable
  storage_failed,      // the disk refused something: after a write of the log the node stops, never retries
  // Peers and transport.
  unknown_peer,       // a message from or to a node that is not a member
  bad_frame,          // bytes that no confman sends: damaged on the way, or from another program
  protocol_mismatch,  // no version of the protocol is known to both sides
  address_in_use,     // another socket listens there
  bad_address,        // not host:port, an unknown host, or none of this machine's addresses
  log_diverged,       // a peer's log has another content at the same place: a directory was put back
  two_leaders,        // two nodes claim to lead one term: a node has lost its vote
  // Membership and leadership.
  change_in_flight,  // another change of members is under way, or the leader is too new
  bad_change,        // a change of members that makes no sense: see the failure's text
  not_a_member,      // the id named is not a member
  already_a_member,  // the id named is one
  last_voter,        // the change would leave no voter
  learner_behind,    // a learner is promoted only once it holds the leader's log
  change_undone,     // another leader's log took the change's place: it did not happen
  transfer_failed,   // the target did not take over in time; the old leader leads on
  // Snapshots, backups.
  snapshot_damaged,     // a snapshot file can't be trusted
  directory_not_empty,  // a restore goes into a new directory only
  // Sessions and large values.
  session_expired,  // closed, or idle for too long: its writes aren't told apart any more
  upload_expired,   // a large value's earlier pieces are gone: put it again
  // Typed values.
  bad_value,  // a value can't be decoded as the type asked for: see decode_value()
  // Storage, too: numbers don't change.
  sync_failed,  // names in the data directory may not be durable: the node stops, never retries
  // Later ones, of any kind.
  state_full,        // a write: the map has reached options.max_state_bytes; certainly not applied
  majority_at_risk,  // a change of members after which too few voters would answer: see `forced`
  process_forked,    // a map or client began before a fork(), its threads stayed in the other process
  history_lost,      // this log and the leader's contradict each other: a directory was put back
  directory_lost,    // the data directory was removed or replaced while in use
  key_owned,         // a write: the key belongs to a live session, and goes with it
  clock_ahead,       // a time stamp that is further ahead than clocks of a cluster may be apart
  lock_taken,        // others had the lock until the time was up
  not_allowed,       // a client's role lacks the right; nothing was done
  bad_certificate,   // a certificate is unreadable, not valid now, not trusted, or of somebody else
  tls_mismatch,      // one side speaks TLS and the other plain text
  unreachable,       // a client got an answer from no member; nothing was done
};

// The category of all codes of errc.
[[nodiscard]] CONFMAN_DECL const std::error_category& confman_category() noexcept;

// Lets an errc convert to a std::error_code, and be compared with one.
[[nodiscard]] inline std::error_code make_error_code(errc e) noexcept {
  return {static_cast<int>(e), confman_category()};
}

// What went wrong, where, and what to do. Converts to true when it is an error. Threads and lifetime: as
// std::string.
struct failure {
  std::error_code code;
  std::string what;

  failure() = default;
  // Takes a code and its sentence. The sentence becomes one line of valid UTF-8 with at most 4,096 bytes, so
  // it is safe to log: control characters and invalid bytes become hexadecimal escapes, and a longer text
  // loses its middle.
  failure(std::error_code c, std::string w) : code(c), what(detail::one_line(std::move(w))) {}
  failure(errc c, std::string w) : code(make_error_code(c)), what(detail::one_line(std::move(w))) {}
  // With the code's own sentence: where there is nothing more to say.
  explicit failure(errc c) : code(make_error_code(c)), what(code.message()) {}

  explicit operator bool() const noexcept { return static_cast<bool>(code); }
};

// A failure as an exception: code() is its code, what() its sentence and nothing else. Threads and lifetime:
// as std::system_error.
class failure_exception : public std::system_error {
 public:
  // Takes the failure's code and sentence.
  explicit failure_exception(failure error)
      : std::system_error(error.code), text_(std::make_shared<const std::string>(std::move(error.what))) {}
  // The sentence; valid as long as the exception or a copy of it.
  [[nodiscard]] const char* what() const noexcept override { return text_->c_str(); }

 private:
  std::shared_ptr<const std::string> text_;  // shared: copying an exception must not throw
};

namespace detail {

// A function of its own, so that no access to a result has the code of a throw.
[[noreturn, gnu::cold]] inline void throw_for_value(const failure& error) {
  throw failure_exception(error);
}

}  // namespace detail

// Either a value or a failure. Threads and lifetime: as std::optional<T>.
template <class T>
class result {
 public:
  // Holds the value, or the failure.
  // NOLINTNEXTLINE(google-explicit-constructor): a function returns either as it is
  result(T value) : value_(std::move(value)) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  result(failure error) : error_(std::move(error)) {}

  // Whether there is a value.
  [[nodiscard]] explicit operator bool() const noexcept { return value_.has_value(); }
  // Where there is a failure instead, these throw it as failure_exception.
  [[nodiscard]] T& operator*() & { return value_of(*this); }
  [[nodiscard]] const T& operator*() const& { return value_of(*this); }
  [[nodiscard]] T&& operator*() && { return std::move(value_of(*this)); }
  [[nodiscard]] T* operator->() { return &value_of(*this); }
  [[nodiscard]] const T* operator->() const { return &value_of(*this); }
  // Why there is no value; no error where there is one.
  [[nodiscard]] const failure& error() const noexcept { return error_; }

 private:
  template <class Self>
  [[nodiscard]] static auto& value_of(Self& self) {
    if (!self.value_.has_value()) detail::throw_for_value(self.error_);
    return *self.value_;
  }

  std::optional<T> value_;
  failure error_;  // nothing where there is a value
};

}  // namespace confman

template <>
struct std::is_error_code_enum<confman::errc> : std::true_type {};

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/error.ipp"
#endif
