// This header defines confman's error codes, and `failure`, which adds a message that says what to do.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "confman/config.hpp"

#if !defined(__cpp_exceptions) && !defined(CONFMAN_COMPILED)
#error "confman's own code needs exceptions: link the compiled library, or compile without -fno-exceptions"
#include CONFMAN_ENDS_HERE
#endif

#include "confman/detail/base/containers_check.hpp"
#include "confman/detail/base/error_text.hpp"
#include "confman/detail/base/wording.hpp"

namespace confman {

enum class errc {
  // The request was certainly not applied, so it is safe to retry.
  not_leader = 1,  // This member is not the leader.
  no_leader,       // No leader was known before the deadline.
  busy,            // A queue is full. Retry later.
  stopped,         // The map is not running or is shutting down, or the client was destroyed.
  would_deadlock,  // A blocking call was made on the thread that must complete it.
  // The write may or may not have been applied.
  outcome_unknown,  // The deadline passed, or this member stopped, while the write was in progress.
  // A read changes nothing, so it is safe to retry.
  timed_out,  // The deadline passed.
  // The input is invalid.
  key_empty,        // The key is empty. Keys are paths such as /billing/timeout_ms.
  key_not_a_path,   // The key does not start with '/'.
  key_has_nul,      // The key contains a NUL byte.
  key_too_long,     // The key is longer than max_key_bytes.
  value_too_large,  // The value is larger than options.max_value_bytes.
  bad_option,       // An option, its directory or an argument is unusable. Nothing was changed.
  bad_command,      // A log entry or a forwarded command cannot be decoded.
  // These codes are the results of valid operations.
  compare_failed,      // The write's condition, such as the key's expected revision, was not met.
  compacted,           // The revision that a watch or at() needs is no longer in the history.
  watch_lagged,        // The watch's consumer was too slow, so its buffer overflowed.
  revision_in_future,  // This member has not yet reached the revision that a watch or at() needs.
  // These codes concern the storage.
  directory_in_use,    // Another process, or another map in this process, uses the data directory.
  wrong_cluster,       // The data directory or the peer belongs to another cluster.
  wrong_node,          // The data directory or the peer belongs to another member id.
  wrong_incarnation,   // This member id is bound to another data directory.
  format_unsupported,  // A newer version wrote the data, or not every member supports its format yet.
  log_damaged,         // Acknowledged data is unreadable.
  storage_failed,      // A disk operation failed. A failed log write stops the member and is not retried.
  // These codes concern peers and the transport.
  unknown_peer,       // The sender or the receiver of a message is not a member.
  bad_frame,          // The received bytes are corrupt, or come from another program.
  protocol_mismatch,  // The two sides have no protocol version in common.
  address_in_use,     // Another socket listens at the address.
  bad_address,        // The address is not host:port, does not resolve, or is not on this machine.
  log_diverged,       // Two copies of a log entry differ, for example after a data directory was reverted.
  two_leaders,        // Two members act as leader in one term, because a member has forgotten its vote.
  // These codes concern membership and leadership.
  change_in_flight,  // Another membership change is in progress, or the leader was only just elected.
  bad_change,        // The membership change is invalid. The failure's message says why.
  not_a_member,      // No member has the given id.
  already_a_member,  // A member already has the given id.
  last_voter,        // The change would leave no voter.
  learner_behind,    // The learner cannot be promoted until it has caught up with the leader's log.
  change_undone,     // A failover or a cancellation undid the change, so it did not take effect.
  transfer_failed,   // The target did not take over in time, so the old leader continues.
  // These codes concern snapshots and backups.
  snapshot_damaged,     // A snapshot file is damaged or incomplete.
  directory_not_empty,  // A restore needs a new or empty directory.
  // These codes concern sessions and large values.
  session_expired,  // The session was closed or idle for too long, so its writes are not deduplicated.
  upload_expired,   // The earlier pieces of a large value were dropped. Write the value again.
  // The remaining codes are of any kind. New codes go at the end, because the numbers never change.
  bad_value,         // A value cannot be decoded as the requested type; see decode_value().
  sync_failed,       // A sync of the data directory failed. The member stops and does not retry.
  state_full,        // The write was not applied, because the map has reached options.max_state_bytes.
  majority_at_risk,  // Too few voters would be reachable after the membership change; see `forced`.
  process_forked,    // The map or client was in use before a fork(), so only the parent has its threads.
  history_lost,      // This log contradicts the leader's, because a data directory was reverted.
  directory_lost,    // The data directory was removed or replaced while it was in use.
  key_owned,         // The write was not applied, because the key belongs to a lease (live_session).
  clock_ahead,       // A timestamp is further in the future than the allowed clock skew.
  lock_taken,        // Others held the lock until the wait timed out.
  not_allowed,       // The client's role lacks the permission. Nothing was done.
  bad_certificate,   // A certificate is unreadable, not valid now, untrusted, or for another identity.
  tls_mismatch,      // One side uses TLS, and the other uses plain text.
  unreachable,       // No member answered the client. Nothing was done.
};

// Returns the category of all errc codes.
[[nodiscard]] CONFMAN_DECL const std::error_category& confman_category() noexcept;

// Lets an errc convert to a std::error_code, and be compared with one.
[[nodiscard]] inline std::error_code make_error_code(errc e) noexcept {
  return {static_cast<int>(e), confman_category()};
}

// A failure holds an error code and a message that says what went wrong, where, and what to do. It converts
// to true if it is an error. Threads and lifetime: It is a value type, like std::string.
struct failure {
  std::error_code code;
  std::string what;

  failure() = default;
  // Creates a failure from a code and a message. The message becomes one line of valid UTF-8 with at most
  // 4,096 bytes, so it is safe to log: control characters and invalid bytes become hexadecimal escapes, and a
  // longer message loses its middle.
  failure(std::error_code c, std::string w) : code(c), what(detail::one_line(std::move(w))) {}
  failure(errc c, std::string w) : code(make_error_code(c)), what(detail::one_line(std::move(w))) {}
  // Creates a failure that has the code's default message.
  explicit failure(errc c) : code(make_error_code(c)), what(code.message()) {}

  explicit operator bool() const noexcept { return static_cast<bool>(code); }
};

// This exception carries a failure's code and message. Threads and lifetime: The rules of std::system_error
// apply.
class failure_exception : public std::system_error {
 public:
  // Takes the code and the message from `error`.
  explicit failure_exception(failure error)
      : std::system_error(error.code), text_(std::make_shared<const std::string>(std::move(error.what))) {}
  // Returns the failure's message unchanged. It stays valid while the exception or a copy of it exists.
  [[nodiscard]] const char* what() const noexcept override { return text_->c_str(); }

 private:
  std::shared_ptr<const std::string> text_;  // It is shared, so that copying the exception cannot throw.
};

namespace detail {

// The library throws on behalf of inline code, which may be compiled without exceptions.
[[noreturn, gnu::cold]] CONFMAN_DECL void throw_for_value(const failure& error);

}  // namespace detail

// A result holds either a value or a failure. Threads and lifetime: The rules of std::optional<T> apply.
template <class T>
class result {
 public:
  // Creates a result from a value or from a failure.
  // NOLINTNEXTLINE(google-explicit-constructor): a function returns either as it is
  result(T value) : value_(std::move(value)) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  result(failure error) : error_(std::move(error)) {}

  // Returns true if the result holds a value.
  [[nodiscard]] explicit operator bool() const noexcept { return value_.has_value(); }
  // Returns the value, or throws failure_exception if the result holds a failure.
  [[nodiscard]] T& operator*() & { return value_of(*this); }
  [[nodiscard]] const T& operator*() const& { return value_of(*this); }
  [[nodiscard]] T&& operator*() && { return std::move(value_of(*this)); }
  [[nodiscard]] T* operator->() { return &value_of(*this); }
  [[nodiscard]] const T* operator->() const { return &value_of(*this); }
  // Returns the failure, which is empty if the result holds a value.
  [[nodiscard]] const failure& error() const noexcept { return error_; }

 private:
  template <class Self>
  [[nodiscard]] static auto& value_of(Self& self) {
    if (!self.value_.has_value()) detail::throw_for_value(self.error_);
    return *self.value_;
  }

  std::optional<T> value_;
  failure error_;  // It is empty if there is a value.
};

}  // namespace confman

template <>
struct std::is_error_code_enum<confman::errc> : std::true_type {};

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/error.ipp"
#endif
