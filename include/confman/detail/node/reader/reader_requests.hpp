// A reader's pending requests: writes, which go through its client, and a state that is fresh enough.
#pragma once

#include <asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <system_error>

#include "confman/api/reader/options.hpp"
#include "confman/client.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/reader/feed_messages.hpp"

namespace confman::detail {

[[nodiscard]] inline failure only_for_members(const std::string& what) {
  return {errc::not_a_member, "a reader doesn't support " + what +
                                  "; nothing was done. Use a member (config_map) instead. Locks and cluster "
                                  "operations also work through reader::client()"};
}

// A write learns its revision from a member, and then waits until the feed has brought the reader's own map
// there, as on a follower. A linearizable read waits until the map is known to be as fresh as the moment at
// which it came. Threads: the reader's.
class reader_requests {
 public:
  using instant = readers::instant;

  // `answered`: complete_due() has work. `refused`: a sentence that the operation's code can't carry.
  CONFMAN_DECL reader_requests(const asio::io_context::executor_type& queue, client& members,
                               const map_reader& map, const reader_options& o, std::function<void()> answered,
                               std::function<void(const failure&)> refused);

  // `cancelled`: that was asked for while the operation was on its way here. `problem`: of the status.
  CONFMAN_DECL void accept(write_operation& write, bool cancelled, const failure& problem);
  CONFMAN_DECL void accept(read_operation& read);
  // Completes `read` when the age is at most `max_age`. It has no deadline.
  CONFMAN_DECL void accept(read_operation& read, readers::duration max_age);
  CONFMAN_DECL void cancel(std::uint64_t operation);

  // Completes what the map now allows, and what is late. Returns when it has to be called again at the
  // latest.
  [[nodiscard]] CONFMAN_DECL instant complete_due(std::optional<instant> fresh_as_of, instant now);
  // Completes all. The client's answers are ignored from now on.
  CONFMAN_DECL void end();

 private:
  struct waiter {
    write_operation* write = nullptr;  // one of these two
    read_operation* read = nullptr;
    instant deadline = instant::max();
    std::error_code code{};  // what the cluster has answered to the write
    apply_result outcome{};
    bool held_here = true;  // the write may change a key of the prefix

    // With `instead`, if that is an error.
    CONFMAN_DECL void complete(std::error_code instead) const;
  };
  using waiters = std::multimap<std::int64_t, waiter>;

  [[nodiscard]] CONFMAN_DECL failure send(write_operation& write, const command_view& command);
  CONFMAN_DECL void written(std::int64_t number, std::error_code code, const apply_result& outcome);
  [[nodiscard]] CONFMAN_DECL std::string message_for(std::error_code code);
  [[nodiscard]] CONFMAN_DECL bool full() const noexcept;
  CONFMAN_DECL void expire_overdue(instant now);

  const asio::io_context::executor_type queue_;
  client& members_;
  const map_reader& map_;
  const reader_options& options_;
  const std::function<void()> answered_;
  const std::function<void(const failure&)> refused_;

  std::map<std::uint64_t, std::string> uploads_;  // the pieces of large values, put together again
  std::int64_t last_number_ = 0;
  waiters sent_;          // writes that the client has, by number; it ends them in time
  waiters for_time_;      // linearizable reads, by the microsecond in which they came
  waiters for_revision_;  // by the revision that they wait for
  waiters for_age_;       // by the age in microseconds that will do
  instant sweep_at_{};
};

}  // namespace confman::detail
