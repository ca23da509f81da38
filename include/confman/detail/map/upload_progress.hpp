// The sender of a large value tracks its log entries with this class.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"

namespace confman::detail {

// A sender's window begins with enough pieces for the 4 MiB that Linux lets TCP buffer by default. Its limit
// is half of what a member may forward, or a leader may send to one follower.
inline constexpr std::size_t initial_upload_window = 16;
inline constexpr std::size_t max_upload_window = 32;

// The entries of an upload are numbered from 0: first its pieces, then the write that refers to them. They
// are sent without waiting for each other. That is safe in any order, because an entry that is applied too
// early fails with upload_expired and changes nothing, and a repeated piece changes nothing either.
class upload_progress {
 public:
  explicit upload_progress(std::size_t value_bytes) noexcept
      : value_bytes_(value_bytes), pieces_((value_bytes + max_piece_bytes - 1) / max_piece_bytes) {}

  [[nodiscard]] bool may_send() const noexcept {
    return next_ <= pieces_ && next_ - applied_ < (probing_ ? 1 : max_ahead_);
  }
  [[nodiscard]] std::size_t next() const noexcept { return next_; }
  [[nodiscard]] bool is_last(std::size_t entry) const noexcept { return entry == pieces_; }
  [[nodiscard]] bool is_full_piece(std::size_t entry) const noexcept {
    return entry < value_bytes_ / max_piece_bytes;
  }
  // Returns true from rewind() until a piece is applied. Only one entry is in flight meanwhile, so its
  // failure cannot be due to the order.
  [[nodiscard]] bool probing() const noexcept { return probing_; }

  // Returns the command of the next piece. `last` is the command of the last entry.
  [[nodiscard]] command_view next_piece(const command_view& last, std::string_view value) const {
    command_view piece;
    piece.kind = command_kind::upload_piece;
    piece.author = last.author;
    piece.timestamp = last.timestamp;
    piece.key = last.key;
    piece.upload = last.upload;
    piece.total_bytes = value.size();
    piece.offset = next_ * max_piece_bytes;
    piece.value = value.substr(next_ * max_piece_bytes, max_piece_bytes);
    return piece;
  }
  void advance() noexcept { ++next_; }

  // Records that a piece was applied, which implies that all earlier ones were.
  void applied(std::size_t piece) noexcept {
    applied_ = std::max(applied_, piece + 1);
    probing_ = false;
  }

  // Continues after the last applied piece, because an entry has failed. The caller must ignore later results
  // of the entries that it has sent so far. `expired` says that the error was upload_expired.
  void rewind(bool expired) noexcept {
    if (probing_ && expired) applied_ = 0;  // The cluster has dropped the upload.
    // If the transport keeps reordering entries, this limit falls to one entry in flight.
    if (!probing_) max_ahead_ = std::max<std::size_t>(max_ahead_ / 4, 1);
    next_ = applied_;
    probing_ = true;
  }

 private:
  std::size_t value_bytes_;
  std::size_t pieces_;
  std::size_t next_ = 0;
  std::size_t applied_ = 0;
  std::size_t max_ahead_ = 2 * max_upload_window;
  bool probing_ = false;
};

}  // namespace confman::detail
