// Snapshot transfer between members: decides which piece to read, to send or to request next.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// A durable snapshot file: what it contains, and which bytes exactly.
struct snapshot_file {
  version at;
  std::uint64_t digest = 0;
  std::uint64_t bytes = 0;
  shared_bytes erasures{};  // These encoded erasure_bounds are optional, and are not part of the file.

  friend bool operator==(const snapshot_file& a, const snapshot_file& b) noexcept {
    return a.at == b.at && a.digest == b.digest && a.bytes == b.bytes;
  }
};

struct snapshot_transfer_options {
  std::size_t piece_bytes = std::size_t{256} << 10;
  std::size_t window = 16;         // pieces on their way to one follower
  std::size_t bytes_per_tick = 0;  // to all followers together; 0: no limit
  tick_count retry = 50;           // without an answer to what was sent for so long: offer again
  tick_count give_up = 1000;       // ... and for so long: the transfer has failed
};

// A piece of a file to be read, for one follower.
struct piece_read {
  node_id to;
  snapshot_file file;
  std::uint64_t offset = 0;
  std::size_t bytes = 0;
};

// The leader's side. The follower says what it wants next, so that a transfer goes on where it stopped,
// whichever of the two was restarted; what gets lost is sent again. Free of I/O: reads() says what to read,
// read() takes what was read and gives the message.
class outgoing_snapshots {
 public:
  explicit outgoing_snapshots(const snapshot_transfer_options& options = {}) : options_(options) {}

  [[nodiscard]] bool sending(node_id to) const noexcept { return transfers_.count(to) != 0; }
  [[nodiscard]] CONFMAN_DECL bool sending(node_id to, const snapshot_file& file) const noexcept;
  // Returns the bytes that the follower has confirmed and the size of its file, or two zeros.
  [[nodiscard]] std::pair<std::uint64_t, std::uint64_t> sent_to(node_id to) const noexcept {
    const auto found = transfers_.find(to);
    if (found == transfers_.end()) return {};
    return {found->second.confirmed, found->second.file.bytes};
  }
  [[nodiscard]] bool empty() const noexcept { return transfers_.empty(); }
  // What is being sent; a file as often as there are followers who get it.
  [[nodiscard]] CONFMAN_DECL std::vector<snapshot_file> files() const;
  // The oldest place that a follower will need entries from, once its transfer is over.
  [[nodiscard]] CONFMAN_DECL std::optional<log_index> oldest() const noexcept;

  // Begins a transfer, unless one to this follower is under way: that goes on, even if its file is older.
  // What follows it is kept in the log, see oldest().
  CONFMAN_DECL void start(node_id to, const snapshot_file& file, tick_count now);
  // A newer file is there: followers for which nothing was read yet are sent that one.
  CONFMAN_DECL void renew(const snapshot_file& newest);
  void stop(node_id to) { transfers_.erase(to); }
  // Ends all transfers of a file. Returns to whom, ascending.
  [[nodiscard]] CONFMAN_DECL std::vector<node_id> stop_all(const snapshot_file& file);
  void clear() noexcept { transfers_.clear(); }

  // One unit of time passed. Returns the followers that have been silent for too long, and forgets them.
  [[nodiscard]] CONFMAN_DECL std::vector<node_id> tick(tick_count now);

  // What to read now. Each is answered by read() or by stop(). The followers take turns.
  [[nodiscard]] CONFMAN_DECL std::vector<piece_read> reads();

  // The bytes that were asked for, as a message body; nothing if the transfer has ended or gone elsewhere
  // since.
  [[nodiscard]] CONFMAN_DECL std::optional<snapshot_piece> read(const piece_read& what, shared_bytes bytes);

  // The follower's answer. True: it holds the snapshot or more, the transfer has ended.
  CONFMAN_DECL bool answered(node_id from, const snapshot_piece_response& answer, tick_count now);

 private:
  struct transfer {
    snapshot_file file;
    std::uint64_t confirmed = 0;  // the follower has everything before
    std::uint64_t next = 0;       // not read yet
    bool begun = false;           // something was read for it
    bool known = false;           // The follower has reported its offset; see window_of().
    bool repeated = false;        // the last answer named the same place as the one before it
    std::size_t reading = 0;      // pieces that the storage was asked for
    tick_count heard = 0;         // the last answer
    tick_count sent = 0;          // the last piece
    // Pieces before this offset were resent. The follower answers each duplicate with this offset.
    std::optional<std::uint64_t> resent_until;

    void go_back() noexcept {
      resent_until = std::max(resent_until.value_or(0), next);
      next = confirmed;
    }
  };
  static constexpr std::size_t burst_ticks = 10;

  // Returns how many pieces may be in flight.
  [[nodiscard]] CONFMAN_DECL std::size_t window_of(const transfer& t) const noexcept;

  snapshot_transfer_options options_;
  std::map<node_id, transfer> transfers_;
  std::size_t allowance_ = 0;
  tick_count now_ = 0;
  node_id turn_;  // who was served last
};

// A piece for the file that is being received, or the end of one.
struct piece_write {
  node_id from;
  snapshot_file file;
  std::uint64_t offset = 0;
  shared_bytes bytes;
};

// What became of it.
struct piece_written {
  snapshot_file file;
  std::uint64_t next = 0;  // everything before is in the file
  bool complete = false;   // the file is whole, verified and durable
};

// The follower's side: one file at a time, one write at a time; the newest offer wins. Free of I/O: accept()
// says what to write and what to answer.
class incoming_snapshot {
 public:
  explicit incoming_snapshot(std::size_t max_waiting = 16) : max_waiting_(max_waiting) {}

  struct step {
    std::optional<piece_write> write;               // answered by written() or failed()
    std::optional<snapshot_piece_response> answer;  // to the sender of the piece
  };

  [[nodiscard]] bool busy() const noexcept { return writing_; }
  [[nodiscard]] node_id from() const noexcept { return from_; }

  // `held`: this node's state already contains everything up to there.
  [[nodiscard]] CONFMAN_DECL step accept(node_id from, snapshot_piece&& piece, log_index held);

  // A write is done. `outcome.next` is how far the file goes, which after a restart may be further, or not as
  // far, as what was written.
  [[nodiscard]] CONFMAN_DECL step written(const piece_written& outcome);

  // The file is installed, or was found needless.
  [[nodiscard]] CONFMAN_DECL snapshot_piece_response installed();

  // The disk or the file was bad: forget it, the next offer begins anew.
  CONFMAN_DECL void failed();

 private:
  void reset();
  [[nodiscard]] piece_write begin(piece_write&& write);
  [[nodiscard]] static snapshot_piece_response answer_for(const snapshot_file& file, std::uint64_t next,
                                                          bool installed);

  std::size_t max_waiting_;
  node_id from_;
  snapshot_file file_;
  std::optional<std::uint64_t> next_;  // unknown until the first write told how far the file goes
  bool writing_ = false;
  std::uint64_t expected_ = 0;  // while writing: the offset after it and what waits
  std::vector<piece_write> waiting_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/snapshot_transfer.ipp"
#endif
