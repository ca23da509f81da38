#pragma once

#include "confman/detail/group/snapshot_transfer.hpp"

namespace confman::detail {

CONFMAN_DECL bool outgoing_snapshots::sending(node_id to, const snapshot_file& file) const noexcept {
  const auto it = transfers_.find(to);
  return it != transfers_.end() && it->second.file == file;
}

CONFMAN_DECL std::vector<snapshot_file> outgoing_snapshots::files() const {
  std::vector<snapshot_file> all;
  all.reserve(transfers_.size());
  for (const auto& [to, t] : transfers_) all.push_back(t.file);
  return all;
}

CONFMAN_DECL std::optional<log_index> outgoing_snapshots::oldest() const noexcept {
  std::optional<log_index> least;
  for (const auto& [to, t] : transfers_) least = least ? std::min(*least, t.file.at.index) : t.file.at.index;
  return least;
}

CONFMAN_DECL void outgoing_snapshots::start(node_id to, const snapshot_file& file, tick_count now) {
  if (sending(to)) return;
  transfer t;
  t.file = file;
  t.heard = now_ = now;
  transfers_[to] = t;
}

CONFMAN_DECL void outgoing_snapshots::renew(const snapshot_file& newest) {
  for (auto& [to, t] : transfers_) {
    if (t.begun) continue;
    // A late answer to an earlier transfer may have said how far the follower has the other file.
    const tick_count heard = t.heard;
    t = transfer{};
    t.file = newest;
    t.heard = heard;
  }
}

CONFMAN_DECL std::vector<node_id> outgoing_snapshots::stop_all(const snapshot_file& file) {
  std::vector<node_id> stopped;
  for (const auto& [to, t] : transfers_)
    if (t.file == file) stopped.push_back(to);
  for (const node_id to : stopped) transfers_.erase(to);
  return stopped;
}

CONFMAN_DECL std::vector<node_id> outgoing_snapshots::tick(tick_count now) {
  std::vector<node_id> failed;
  if (options_.bytes_per_tick != 0)
    allowance_ = std::min(allowance_ + options_.bytes_per_tick,
                          options_.bytes_per_tick * burst_ticks + options_.piece_bytes);
  now_ = now;
  for (auto& [to, t] : transfers_) {
    // A follower that waits for its turn under the limit of bytes has nothing to answer.
    const bool asked = t.next > t.confirmed || t.confirmed == t.file.bytes;
    if (!asked || now - std::max(t.heard, t.sent) < options_.retry) continue;
    if (now - t.heard >= options_.give_up) failed.push_back(to);
    // A follower that confirmed the whole file and then fell silent is asked once more.
    if (t.confirmed == t.file.bytes) t.confirmed = 0;
    t.go_back();
    t.known = false;
  }
  for (const node_id to : failed) transfers_.erase(to);
  return failed;
}

// Until the follower has reported its offset, one piece is sent as a probe. A large file begins with a
// quarter of the window instead, so that TCP's slow start continues during that round trip. If the follower
// drops those pieces, its next answers show the loss.
CONFMAN_DECL std::size_t outgoing_snapshots::window_of(const transfer& t) const noexcept {
  if (t.known) return options_.window;
  const bool large = t.file.bytes > options_.window * options_.piece_bytes;
  return large && !t.resent_until ? std::max<std::size_t>(options_.window / 4, 1) : 1;
}

CONFMAN_DECL std::vector<piece_read> outgoing_snapshots::reads() {
  std::vector<piece_read> wanted;
  for (std::size_t idle = 0; idle < transfers_.size();) {
    auto it = transfers_.upper_bound(turn_);
    if (it == transfers_.end()) it = transfers_.begin();
    auto& [to, t] = *it;
    const std::uint64_t window = window_of(t) * options_.piece_bytes;
    const std::uint64_t limit = std::min(t.confirmed + window, t.file.bytes);
    if (t.next < limit && t.reading < options_.window) {
      const auto bytes =
          static_cast<std::size_t>(std::min<std::uint64_t>(options_.piece_bytes, t.file.bytes - t.next));
      if (options_.bytes_per_tick != 0) {
        if (allowance_ < bytes) return wanted;  // it is first when there is more
        allowance_ -= bytes;
      }
      wanted.push_back({to, t.file, t.next, bytes});
      t.next += bytes;
      t.sent = now_;
      t.begun = true;
      ++t.reading;
      idle = 0;
    } else {
      ++idle;
    }
    turn_ = to;
  }
  return wanted;
}

CONFMAN_DECL std::optional<snapshot_piece> outgoing_snapshots::read(const piece_read& what,
                                                                    shared_bytes bytes) {
  const auto it = transfers_.find(what.to);
  if (it == transfers_.end() || it->second.file != what.file) return std::nullopt;
  if (it->second.reading != 0) --it->second.reading;
  return snapshot_piece{what.file.at, what.file.digest, what.file.bytes, what.offset, std::move(bytes)};
}

CONFMAN_DECL bool outgoing_snapshots::answered(node_id from, const snapshot_piece_response& answer,
                                               tick_count now) {
  const auto it = transfers_.find(from);
  if (it == transfers_.end()) return false;
  transfer& t = it->second;
  if (answer.at != t.file.at || answer.digest != t.file.digest) return false;
  t.heard = now_ = now;
  if (answer.installed) {
    transfers_.erase(it);
    return true;
  }
  if (answer.next > t.file.bytes) return false;
  // The first answer says where to go on, whatever was sent to learn that. A later answer that names an
  // earlier place is a delayed one: to follow it would send everything behind that place again, and bring as
  // many answers. A follower that has lost what it had gives only such answers, until the file is offered to
  // it again.
  const bool first = !std::exchange(t.known, true);
  if (!first && answer.next < t.confirmed) return false;
  // The follower names the same place again: it got a piece that doesn't continue the file, so one is lost.
  // The leader resends it only once, since the other pieces on their way bring the same answer. The answers
  // to duplicates must not count as a loss, or each resent window would cause another.
  const bool news = answer.next != t.confirmed;
  const bool lost = !news && answer.next != t.resent_until && !std::exchange(t.repeated, true);
  if (news) t.repeated = false;
  t.confirmed = answer.next;
  if (lost) t.go_back();
  // If the follower has only the first piece, the others in flight continue its file. If it resumes at
  // another offset, it answers each of them with that offset, which must not count as a loss.
  const bool continues = !t.resent_until && answer.next == options_.piece_bytes;
  if (first && !continues && !t.resent_until && t.next > options_.piece_bytes) t.resent_until = answer.next;
  if ((first && !continues) || t.next < t.confirmed) t.next = t.confirmed;
  return false;
}

CONFMAN_DECL incoming_snapshot::step incoming_snapshot::accept(node_id from, snapshot_piece&& piece,
                                                               log_index held) {
  const snapshot_file file{piece.at, piece.digest, piece.total};
  if (piece.at.index <= held) return {std::nullopt, answer_for(file, piece.total, true)};
  if (piece.offset > piece.total || piece.bytes.size() > piece.total - piece.offset) return {};
  if (file != file_) {
    // A write is under way: the offer will be repeated.
    if (writing_) return {};
    file_ = file;
    next_.reset();
    waiting_.clear();
  }
  from_ = from;
  if (!writing_) {
    if (next_ && piece.offset != *next_) return {std::nullopt, answer_for(file_, *next_, false)};
    return {begin({from, file_, piece.offset, std::move(piece.bytes)}), std::nullopt};
  }
  // The last piece is there, and the whole file is verified and loaded, which takes its time: silence would
  // be taken for a failure. Nothing more is wanted meanwhile.
  if (next_ && waiting_.empty() && expected_ == file_.bytes)
    return {std::nullopt, answer_for(file_, file_.bytes, false)};
  // The write's answer will say what to send next, if this isn't it.
  if (piece.offset == expected_ && waiting_.size() < max_waiting_) {
    expected_ += piece.bytes.size();
    waiting_.push_back({from, file_, piece.offset, std::move(piece.bytes)});
  }
  return {};
}

CONFMAN_DECL incoming_snapshot::step incoming_snapshot::written(const piece_written& outcome) {
  writing_ = false;
  if (outcome.file != file_) return {};
  next_ = outcome.next;
  step s;
  if (!outcome.complete) s.answer = answer_for(file_, outcome.next, false);
  if (!waiting_.empty() && waiting_.front().offset == outcome.next && !outcome.complete) {
    const std::uint64_t expected = expected_;
    s.write = begin(std::move(waiting_.front()));
    waiting_.erase(waiting_.begin());
    expected_ = expected;
  } else {
    waiting_.clear();
  }
  return s;
}

CONFMAN_DECL snapshot_piece_response incoming_snapshot::installed() {
  const snapshot_piece_response done = answer_for(file_, file_.bytes, true);
  reset();
  return done;
}

CONFMAN_DECL void incoming_snapshot::failed() {
  writing_ = false;
  reset();
}

CONFMAN_DECL void incoming_snapshot::reset() {
  file_ = {};
  next_.reset();
  waiting_.clear();
}

CONFMAN_DECL piece_write incoming_snapshot::begin(piece_write&& write) {
  writing_ = true;
  expected_ = write.offset + write.bytes.size();
  return std::move(write);
}

CONFMAN_DECL snapshot_piece_response incoming_snapshot::answer_for(const snapshot_file& file,
                                                                   std::uint64_t next, bool installed) {
  return {file.at, file.digest, next, installed};
}

}  // namespace confman::detail
