// A link carries the rows of a subtree to another table, over messages that may be lost, duplicated or
// reordered. docs/format/fleet.md specifies it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/config.hpp"
#include "confman/detail/fleet/table.hpp"

namespace confman::detail::fleet {

// The rows and the piece of a catalog in one report take at most this many bytes.
inline constexpr std::size_t max_report_bytes = std::size_t{48} << 10;
inline constexpr std::size_t max_peer_message_bytes = std::size_t{64} << 10;

// This is a known_process on the wire.
struct reported_row {
  process_row row{};
  presence state = presence::live;
  bool silent = false;
  std::uint32_t absent_ms = 0;
  bool binding = true;
  std::string prefix{};
  std::uint64_t token = 0;
  std::uint32_t attachment = 0;
  bool own = false;  // The row describes the sender.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(row, state, silent, absent_ms, binding, prefix, token, attachment, own);
  }
};

// A batch has the rows whose stamps are above `after`, up to `through`.
struct batch {
  std::uint64_t after = 0, through = 0;
  bool more = false;  // Further rows had no room.
  subtree_summary below{};
  std::vector<reported_row> rows{};
  std::optional<catalog_piece> piece{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(after, through, more, below, rows, piece);
  }
};

struct report {
  std::uint64_t number = 0;     // It grows with each report of a sender.
  std::optional<batch> news{};  // Without it the report is only a heartbeat.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(number, news);
  }
};

struct receipt {
  std::uint64_t number = 0;   // This is the highest number that the receiver has seen.
  std::uint64_t through = 0;  // The receiver has all changes up to this stamp.
  std::vector<catalog_wish> wishes{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(number, through, wishes);
  }
};

// Between members, one message carries a report and the receipt for the opposite direction.
struct peer_message {
  static constexpr std::uint8_t newest = 1;

  std::uint8_t version = newest;
  std::uint64_t epoch = 0;
  report sent{};
  bool urgent = false;  // The sender waits for a receipt.
  std::uint64_t confirmed_epoch = 0;
  receipt confirmed{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(version, epoch, sent, urgent, confirmed_epoch, confirmed);
  }
};

// A sender has one batch in flight at a time. Make a new one for each connection.
class sender {
 public:
  // The table must outlive the sender.
  explicit sender(table& rows) noexcept : rows_(&rows) {}

  // Returns whether the receiver lacks rows or a catalog that is here.
  [[nodiscard]] bool has_news() const noexcept { return !flushed() || grantable() != nullptr; }
  // Returns whether a batch waits for its receipt. The receipt of any later report settles it too.
  [[nodiscard]] bool in_flight() const noexcept { return awaited_ != 0; }
  // Returns whether the receiver has confirmed all rows.
  [[nodiscard]] bool flushed() const noexcept { return confirmed_ == rows_->stamp(); }
  // The report has a batch if there is news and none is in flight.
  [[nodiscard]] CONFMAN_DECL report next(instant now);
  CONFMAN_DECL void take(const receipt& got, instant now);

 private:
  // Returns a wish whose catalog is here, or null.
  [[nodiscard]] CONFMAN_DECL const catalog_wish* grantable() const noexcept;

  table* rows_;
  std::uint64_t sent_ = 0, awaited_ = 0, answered_ = 0;  // These are numbers of reports.
  std::uint64_t confirmed_ = 0;
  std::vector<catalog_wish> wishes_;
};

// The receiver believes this much of its sender.
struct sender_rights {
  enum class kind : std::uint8_t { reader, relay, member };
  kind is = kind::reader;  // A reader may send only its own row.
  bool declares = false;
  std::string prefix = "/";
};

// A receiver puts one sender's rows into a table. They outlast the receiver: they are silent at once, and
// lost or unknown 10 s after the last report.
class receiver {
 public:
  // The table must outlive the receiver.
  CONFMAN_DECL receiver(table& rows, sender_rights rights, instant now);
  CONFMAN_DECL ~receiver();
  receiver(const receiver&) = delete;
  receiver& operator=(const receiver&) = delete;

  // Records a heartbeat from a sender that has nothing to report, or cannot report.
  CONFMAN_DECL void hear(instant now);
  // Takes any content. Returns false, and does nothing, if the report is a duplicate or has been overtaken.
  CONFMAN_DECL bool take(report&& got, instant now);
  [[nodiscard]] CONFMAN_DECL receipt confirm() const;
  // Marks the sender's own row as `left`, unless it is silent already, because that sender may have died.
  CONFMAN_DECL void dismiss(instant now);
  // Returns whether all of the sender's rows have arrived at least once.
  [[nodiscard]] bool caught_up() const noexcept { return caught_up_; }
  // Returns whether a process's last row has arrived while the table was closing.
  [[nodiscard]] bool has_late_end() const noexcept { return has_late_end_; }
  [[nodiscard]] instant heard() const noexcept { return heard_; }

 private:
  CONFMAN_DECL void take_row(reported_row&& got, instant now);
  CONFMAN_DECL void describe();

  table& rows_;
  const sender_rights rights_;
  origin_id origin_;
  instant heard_;
  std::uint64_t number_ = 0, through_ = 0;
  process_id own_ = 0;  // This is the id of the sender's row.
  bool caught_up_ = false, has_late_end_ = false;
  subtree_summary below_;
  // A row had no room, so all are requested again at this time.
  std::optional<instant> retry_at_;
  bool dropped_ = false, dropped_binding_ = false;
};

// peer_links runs a member's links to and from all other members. It has no I/O, and only the table's thread
// may use it. While nothing changes, it sends each peer one message a second.
class peer_links {
 public:
  // Readers whose member has restarted have this long to find a source.
  static constexpr duration warm_up = std::chrono::seconds(4);
  // Sends a message of less than 64 KiB, which may be lost. It must not call back.
  using send_function = std::function<void(node_id peer, std::string bytes)>;

  // The table must outlive this object. `seed` differs between processes.
  CONFMAN_DECL peer_links(table& rows, send_function send, std::uint64_t seed);

  // Names the other members that can send rows. Nothing is sent or taken before the first call, which starts
  // the warm-up: make it when the format allows the messages and the member knows a leader.
  // A peer that is no longer named cannot report its orderly stop, so it counts as having left.
  CONFMAN_DECL void set_peers(const std::vector<node_id>& peers, instant now);
  // Ignores malformed bytes, and senders that are not peers.
  CONFMAN_DECL void on_message(node_id from, std::string_view bytes, instant now);
  // Calls the table's on_time(), and sends what is due.
  CONFMAN_DECL void on_time(instant now);
  // It covers the table's next_time(), and any change of the table may move it. It may lie in the past.
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  // Returns whether the table has a row of every binding process that can be reached: the warm-up is over,
  // each peer has sent its rows or nothing for 10 s, and no relay's rows are on their way or had no room.
  // Until then, a missing row proves nothing. The result may change with time alone.
  [[nodiscard]] CONFMAN_DECL bool complete(instant now) const noexcept;
  // Returns whether each peer that is not silent has confirmed all rows of this member's subtree.
  [[nodiscard]] CONFMAN_DECL bool flushed(instant now) const noexcept;

 private:
  struct peer {
    peer(table& rows, std::uint64_t drawn, instant now) : out(rows), epoch(drawn), heard(now), sent(now) {}

    sender out;
    std::uint64_t epoch;                   // It identifies `out`.
    std::map<std::uint64_t, receiver> in;  // A peer that has restarted has had several epochs.
    std::uint64_t latest = 0;              // The last report had this epoch.
    instant heard, sent;
    bool owes_receipt = true;
    std::uint64_t transfers_begun = 0;  // The table had this count at the last receipt.
  };

  [[nodiscard]] CONFMAN_DECL instant due(const peer& to) const noexcept;

  table& rows_;
  const send_function send_;
  std::uint64_t next_epoch_;
  std::optional<instant> started_;
  std::map<node_id, peer> peers_;
};

}  // namespace confman::detail::fleet

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/fleet/impl/link.ipp"
#endif
