// reader_requests holds a reader's pending writes, and the reads that wait for a state that is fresh enough.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <system_error>

#include "confman/api/reader/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

[[nodiscard]] inline failure only_for_members(const std::string& what) {
  return {errc::not_a_member, "a reader doesn't support " + what +
                                  "; nothing was done. Use a member (config_map) instead. Locks and cluster "
                                  "operations also work through reader::client()"};
}

// Returns the time that a reader's ages count in. It includes the time in which the machine was suspended.
[[nodiscard]] inline readers::instant reader_time(const event_loop& on) noexcept {
  return std::chrono::duration_cast<readers::instant>(on.boot_now());
}

// Returns whether only a member can take this command, because it uses a session or a lease.
[[nodiscard]] inline bool needs_member(const command_view& command) noexcept {
  return command.session != 0 ||
         (command.kind > command_kind::compare_erase && command.kind != command_kind::transaction);
}

// A reader sends its writes through this interface of its client. The client copies the arguments, enforces
// the deadlines, and calls each handler once, later, on the reader's loop.
class write_sender {
 public:
  using write_handler = std::function<void(std::error_code, const apply_result&)>;
  using commit_handler = std::function<void(std::error_code, const commit_result&)>;

  // The command is a put, erase, compare_exchange or compare_erase.
  virtual void send_write(const command_view& command, write_handler done) = 0;
  virtual void send_commit(const transaction& items, commit_handler done) = 0;
  // Returns the error of the client's latest failed call.
  [[nodiscard]] virtual failure last_client_failure() const = 0;

 protected:
  ~write_sender() = default;
};

// A write goes through the client, and then waits until the feed has brought the local map to its revision. A
// linearizable read waits until the map is known to be fresh as of the read's arrival. Only the loop's
// thread may use this class.
class reader_requests {
 public:
  using instant = readers::instant;

  // `answered` is called when complete_due() has work, and `refused` with a failure to report as an event.
  CONFMAN_DECL reader_requests(const event_loop& on, write_sender& members, const map_reader& map,
                               const reader_options& o, std::function<void()> answered,
                               std::function<void(const failure&)> refused);

  // `problem` comes from the core's status.
  CONFMAN_DECL void accept(write_operation& write, const failure& problem);
  // A linearizable read completes when its `ticket` is proved; see reader_core::issue_ticket().
  CONFMAN_DECL void accept(read_operation& read, std::uint64_t ticket);
  // Completes `read` when the age is at most `max_age`. It has no deadline.
  CONFMAN_DECL void accept(read_operation& read, readers::duration max_age);
  CONFMAN_DECL void cancel(std::uint64_t operation, std::error_code why);
  // Fails the pending writes, because they went to a cluster that the reader no longer follows.
  CONFMAN_DECL void on_cluster_replaced();

  // Completes the requests that are satisfied or overdue. Returns the latest time for the next call.
  // `proved_ticket` is empty if the source proves no tickets. Linearizable reads then rely on `fresh_as_of`.
  [[nodiscard]] CONFMAN_DECL instant complete_due(std::optional<instant> fresh_as_of,
                                                  std::optional<std::uint64_t> proved_ticket, instant now);
  // Returns the lowest revision that a request waits for, or 0.
  [[nodiscard]] std::uint64_t awaited_revision() const noexcept {
    return for_revision_.empty() ? 0 : static_cast<std::uint64_t>(for_revision_.begin()->first);
  }
  // Returns whether a write awaits the client's answer.
  [[nodiscard]] bool is_writing() const noexcept { return !sent_.empty(); }
  // Fails all pending requests. The client's answers are ignored from now on.
  CONFMAN_DECL void end();

 private:
  struct waiter {
    write_operation* write = nullptr;  // Exactly one of `write` and `read` is set.
    read_operation* read = nullptr;
    instant deadline = instant::max();
    std::error_code code{};  // the cluster's answer to the write
    apply_result outcome{};
    bool held_here = true;  // The write may change a key within the prefix.
    std::uint64_t ticket = 0;

    // Completes the operation with `instead` if that is an error, and otherwise with the stored outcome.
    CONFMAN_DECL void complete(std::error_code instead) const;
  };
  using waiters = std::multimap<std::int64_t, waiter>;

  [[nodiscard]] CONFMAN_DECL failure send(write_operation& write, const command_view& command);
  CONFMAN_DECL void written(std::int64_t number, std::error_code code, const apply_result& outcome);
  [[nodiscard]] CONFMAN_DECL std::string message_for(std::error_code code);
  [[nodiscard]] CONFMAN_DECL bool full() const noexcept;
  CONFMAN_DECL void expire_overdue(instant now);

  const event_loop& loop_;
  write_sender& members_;
  const map_reader& map_;
  const reader_options& options_;
  const std::function<void()> answered_;
  const std::function<void(const failure&)> refused_;

  std::int64_t last_number_ = 0;
  waiters sent_;          // the writes in flight, by number; the client enforces their deadlines
  waiters for_time_;      // the linearizable reads, by arrival time in microseconds
  waiters for_revision_;  // the reads and writes that wait for a revision, by that revision
  waiters for_age_;       // the waits for freshness, by maximum age in microseconds
  instant sweep_at_{};
};

}  // namespace confman::detail
