#pragma once

#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/watch/watch_server.hpp"

namespace confman::detail {

inline void drop_reserved_changes(watch_batch& batch) {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < batch.changes.size(); ++i) {
    if (is_reserved_key(batch.changes[i].key())) continue;
    std::swap(batch.changes[kept], batch.changes[i]);
    std::swap(batch.before[kept++], batch.before[i]);
  }
  batch.changes.resize(kept);
  batch.before.resize(kept);
}

[[nodiscard]] inline stream_fate fate_after(const failure& error) noexcept {
  if (!error) return stream_fate::goes_on;
  return error.code == errc::compacted ? stream_fate::compacted : stream_fate::gone;
}

// Returns whether the question only asks if a revision was reached; see watch_merger::ask_another().
[[nodiscard]] inline bool is_progress_check(const watch_options& what) noexcept {
  return what.after && what.every_change && what.prefixes.empty() && what.keys.size() == 1 &&
         what.keys[0] == reserved_prefix;
}

CONFMAN_DECL void watch_server::ask(node_id from, const watch_question& question, time now) {
  const name which{from, question.stream_id};
  const place at = streams_.find(which);
  // Hosts of release 0.2.0 send no receipts.
  if (at != streams_.end() && !question.ends && question.turn == at->second.turn + 1 && !at->second.asked &&
      question.what.after.value_or(at->second.receipt) == at->second.receipt) {
    at->second.turn = question.turn;
    at->second.asked = true;
    at->second.asked_at = now;
    return serve(at, now);
  }
  // A local stream answers only when it has changes, unless the merger repeats its question.
  if (at != streams_.end() && !question.ends && from == self_ && question.turn == at->second.turn)
    return serve(at, now, true);
  if (at != streams_.end()) end(at);
  if (question.ends) return;
  if (question.turn == 0) return begin(which, question, now);
  to_.answer(from, {question.stream_id, question.turn, stream_fate::gone});
}

CONFMAN_DECL void watch_server::begin(name which, const watch_question& question, time now) {
  const bool for_other = which.first != self_;
  served_stream made;
  made.map = replicas_.share(question.partition);
  if (!made.map || (for_other && for_others_ >= max_for_others))
    return to_.answer(which.first, {question.stream_id, 0, stream_fate::gone});
  // A real watch would make this replica keep replaced values forever. The answer `compacted` means yes.
  if (is_progress_check(question.what)) {
    const bool reached = made.map->revision() >= *question.what.after;
    return to_.answer(which.first,
                      {question.stream_id, 0, reached ? stream_fate::compacted : stream_fate::gone});
  }
  const result<watch_id> added =
      begin_watch(*made.map, question.what, limits_, [wake = to_.wake, which] { wake(which); });
  if (!added) return to_.answer(which.first, {question.stream_id, 0, fate_after(added.error())});
  made.id = *added;
  made.partition = question.partition;
  made.asked_at = now;
  if (for_other) ++for_others_;
  serve(streams_.emplace(which, std::move(made)).first, now);
}

CONFMAN_DECL void watch_server::look(name which, time now) {
  if (const place at = streams_.find(which); at != streams_.end()) serve(at, now);
}

CONFMAN_DECL void watch_server::look_at_all(time now) {
  for (place at = streams_.begin(); at != streams_.end();) serve(at++, now);
}

CONFMAN_DECL void watch_server::tick(time now) {
  for (place next = streams_.begin(); next != streams_.end();) {
    const place at = next++;
    if (at->first.first == self_) continue;
    if (now - at->second.asked_at >= forgotten_after)
      end(at);
    else if (now - at->second.asked_at >= watch_answer_interval)
      serve(at, now);
  }
}

CONFMAN_DECL void watch_server::serve(place at, time now, bool at_once) {
  served_stream& s = at->second;
  if (!s.asked) return;
  if (s.sent != 0) return send_page(at);
  // This check precedes take(), so that the batch has all that the replica applied before it left.
  const bool left = replicas_.share(s.partition) != s.map;
  watch_batch batch;
  s.map->watches().take(s.id, changes_at_once, batch);
  drop_reserved_changes(batch);
  stream_fate fate = fate_after(batch.error);
  if (left && !batch.more && fate == stream_fate::goes_on) fate = stream_fate::gone;
  const bool news = !batch.changes.empty() || batch.anew || batch.more || fate != stream_fate::goes_on;
  const bool due = s.turn == 0 || (at->first.first != self_ && now - s.asked_at >= watch_answer_interval);
  if (!news && !due && !at_once) return;
  s.taken = {at->first.second, s.turn, fate, true, std::move(batch)};
  send_page(at);
}

CONFMAN_DECL void watch_server::send_page(place at) {
  served_stream& s = at->second;
  const node_id to = at->first.first;
  watch_batch& all = s.taken.batch;
  watch_answer page{s.taken.stream_id, s.turn, s.taken.fate, true};
  page.batch.through = all.through;
  page.batch.from_snapshot = all.from_snapshot;
  page.batch.anew = all.anew;
  for (std::size_t bytes = 0; s.sent < all.changes.size() && (bytes < page_bytes || to == self_); ++s.sent) {
    bytes += all.changes[s.sent].entry->allocated_bytes();
    if (const map_entry& before = all.before[s.sent]) bytes += before->allocated_bytes();
    page.batch.changes.push_back(std::move(all.changes[s.sent]));
    page.batch.before.push_back(std::move(all.before[s.sent]));
  }
  s.asked = false;
  s.receipt = receipt_for(page.batch);
  if (s.sent < all.changes.size()) {
    page.fate = stream_fate::in_part;
  } else {
    s.sent = 0;
    s.taken = {};
    if (page.fate != stream_fate::goes_on) end(at);
  }
  to_.answer(to, std::move(page));
}

CONFMAN_DECL void watch_server::end(place at) {
  at->second.map->watches().remove(at->second.id);
  if (at->first.first != self_) --for_others_;
  streams_.erase(at);
}

CONFMAN_DECL void watch_server::clear() {
  while (!streams_.empty()) end(streams_.begin());
}

}  // namespace confman::detail
