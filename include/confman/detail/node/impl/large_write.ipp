#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "confman/detail/group/group.hpp"
#include "confman/detail/node/large_write.hpp"

namespace confman::detail {

CONFMAN_DECL void large_write::deliver(request_receiver&) {
  queue_.add(std::unique_ptr<large_write>(this));
}

CONFMAN_DECL void large_write::discard() noexcept {
  write_operation& user = user_;
  delete this;
  user.abandon();
}

[[nodiscard]] inline send_window upload_window_for(const group_options& options, tick_count timeout) {
  // The pieces leave half of each quota to other writes.
  const std::size_t quota =
      std::min(options.raft.max_uncommitted_bytes / max_piece_bytes, options.max_waiting);
  const std::size_t limit = std::clamp<std::size_t>(quota / 2, 1, max_upload_window);
  // The slowest link that keeps a leader stable carries one piece per election timeout. Even on that link, a
  // write that waits for the whole first window must not time out.
  const tick_count in_time = timeout / std::max<tick_count>(options.raft.election_ticks, 1);
  const auto initial = static_cast<std::size_t>(std::clamp<tick_count>(in_time, 1, initial_upload_window));
  return {std::min(initial, limit), limit};
}

// Either error may be due to the other entries in flight.
[[nodiscard]] inline bool upload_may_retry(std::error_code code) noexcept {
  return code == errc::upload_expired || code == errc::busy;
}

CONFMAN_DECL upload_queue::upload_queue(upload_port& node, const group_options& options, tick_count timeout)
    : node_(node),
      timeout_(timeout),
      max_writes_(options.max_waiting),
      window_(upload_window_for(options, timeout)) {}

CONFMAN_DECL upload_queue::~upload_queue() {
  for (const std::unique_ptr<large_write>& write : writes_) write->user_.abandon();
}

CONFMAN_DECL void upload_queue::add(std::unique_ptr<large_write> write) {
  if (!node_.accepts_entries()) return write->user_.complete(errc::stopped, {});
  const std::size_t bytes = write->what_.value.size();
  if (writes_.size() >= max_writes_ || bytes_ + bytes > max_upload_bytes)
    return write->user_.complete(errc::busy, {});
  write->queued_at_ = node_.group_ticks();
  writes_.push_back(std::move(write));
  bytes_ += bytes;
  wake();
}

CONFMAN_DECL void upload_queue::cancel(std::uint64_t id, std::error_code code) {
  const auto found =
      std::find_if(writes_.begin(), writes_.end(), [id](const auto& write) { return write->user_.id == id; });
  if (found == writes_.end()) return;
  finish(**found, {code, {}, {}});
  wake();
}

CONFMAN_DECL void upload_queue::wake() {
  if (writes_.empty() || woken_) return;
  woken_ = true;
  node_.send_always(*this);
}

CONFMAN_DECL void upload_queue::deliver(request_receiver&) {
  woken_ = false;
  if (!node_.accepts_entries()) {
    for (auto at = writes_.begin(); at != writes_.end();)
      if (large_write& write = **at++; !write.last_in_flight_) finish(write, {errc::stopped, {}, {}});
    return;
  }
  large_write* const write = window_.has_room() ? next_sender() : nullptr;
  if (!write) return;
  wake();
  const tick_count deadline = std::max(write->queued_at_, progress_at_) + timeout_;
  if (deadline <= node_.group_ticks()) return finish(*write, {errc::no_leader, {}, {}});
  submit_next(*write, deadline);
}

// The active writes take turns, so that a value of a few pieces need not wait for a huge one.
CONFMAN_DECL large_write* upload_queue::next_sender() const {
  static_assert(max_large_value_bytes <= max_active_bytes);
  large_write* next = nullptr;
  std::uint64_t count = 0, bytes = 0;
  for (const std::unique_ptr<large_write>& write : writes_) {
    bytes += write->what_.value.size();
    if (++count > max_active || bytes > max_active_bytes) break;
    if (!write->failed_.code && write->progress_.may_send() && (!next || write->turn_ < next->turn_))
      next = write.get();
  }
  return next;
}

CONFMAN_DECL void upload_queue::submit_next(large_write& write, tick_count deadline) {
  const prepared_write& what = write.what_;
  const bool last = write.progress_.is_last(write.progress_.next());
  shared_bytes command = encode(last ? what.last : write.progress_.next_piece(what.last, what.value.view()));
  sent_entry& sent = entries_.emplace_back();
  sent.id = write.user_.id;
  sent.command = std::move(command);
  if (last) sent.uploaded = what.value;
  sent.deadline = deadline;
  sent.repeatable = !last || what.repeatable;
  sent.client = what.client;
  sent.after = last ? what.after : 0;
  sent.queue = this;
  sent.of = &write;
  sent.number = write.progress_.next();
  sent.ticket = window_.send(now());
  write.progress_.advance();
  write.turn_ = ++turns_;
  write.last_in_flight_ = last;
  ++write.in_flight_;
  node_.submit_entry(sent);
}

CONFMAN_DECL void upload_queue::completed(sent_entry& sent, std::error_code code,
                                          const apply_result& result) {
  large_write* const write = sent.of;
  const std::size_t number = sent.number;
  large_write::outcome ended{code, result, std::move(sent.why)};
  if (!code && write && write->progress_.is_full_piece(number))
    window_.acknowledged(sent.ticket, now());
  else
    window_.release();
  auto later = entries_.erase(
      std::find_if(entries_.begin(), entries_.end(), [&](const sent_entry& each) { return &each == &sent; }));
  if (!code) {
    // The time that an entry has waited behind this one does not count against it.
    progress_at_ = node_.group_ticks();
    for (; later != entries_.end(); ++later) later->deadline = progress_at_ + timeout_;
  }
  wake();
  if (!write) return;

  --write->in_flight_;
  if (write->progress_.is_last(number)) {
    write->last_in_flight_ = false;
    if (!upload_may_retry(code)) return finish(*write, std::move(ended));
  } else if (!code) {
    write->progress_.applied(number);
  } else {
    // Pieces change no key, so the write is not in doubt, whatever became of this piece.
    if (code == errc::outcome_unknown) ended.code = errc::no_leader;
    ended.applied = {};
  }
  const std::error_code earlier = write->failed_.code;
  if (code && (!earlier || (upload_may_retry(earlier) && !upload_may_retry(code))))
    write->failed_ = std::move(ended);
  // Only the last entry's own result shows whether the write was applied.
  if (write->failed_.code && !write->last_in_flight_) retry_or_fail(*write);
}

CONFMAN_DECL void upload_queue::retry_or_fail(large_write& write) {
  constexpr int max_evictions = 2;
  const std::error_code code = write.failed_.code;
  if (!upload_may_retry(code)) return finish(write, std::move(write.failed_));
  if (write.in_flight_ != 0) return;
  const bool expired = code == errc::upload_expired;
  if (write.progress_.probing() && (!expired || ++write.evictions_ > max_evictions))
    return finish(write, std::move(write.failed_));
  write.progress_.rewind(expired);
  write.failed_ = {};
}

CONFMAN_DECL void upload_queue::finish(large_write& write, large_write::outcome with) {
  for (sent_entry& sent : entries_)
    if (sent.of == &write) sent.of = nullptr;
  write_operation& user = write.user_;
  bytes_ -= write.what_.value.size();
  writes_.erase(
      std::find_if(writes_.begin(), writes_.end(), [&](const auto& each) { return each.get() == &write; }));
  user.why = std::move(with.why);
  user.complete(with.code, with.applied);
}

}  // namespace confman::detail
