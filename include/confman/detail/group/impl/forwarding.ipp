#pragma once

#include <algorithm>

#include "confman/detail/group/forwarding.hpp"

namespace confman::detail {

CONFMAN_DECL std::uint64_t forwarded_writes::add(write_operation& operation, version now) {
  term_ = now.term;
  bytes_ += operation.command.size();
  waiting_.emplace_hint(waiting_.end(), ++next_, sent_write{&operation, operation.command.size(), now.index});
  return next_;
}

CONFMAN_DECL write_operation* forwarded_writes::take(std::uint64_t request) {
  const auto it = waiting_.find(request);
  if (it == waiting_.end()) return nullptr;
  write_operation* operation = it->second.operation;
  remove(it);
  return operation;
}

CONFMAN_DECL forwarded_writes::sent_writes::iterator forwarded_writes::remove(sent_writes::iterator it) {
  bytes_ -= it->second.bytes;
  return waiting_.erase(it);
}

CONFMAN_DECL write_operation* forwarded_writes::applied(const entry& e, const apply_result& result,
                                                        bool answered) {
  if (waiting_.empty() || e.term != term_ || answered) return nullptr;
  if (write_operation* const found = tell(e.index, e.payload)) return found;
  if (entries_.size() == max_entries) {
    skipped(entries_.front().index);
    entries_.pop_front();
  }
  entries_.push_back({e.index, e.payload, result});
  return nullptr;
}

CONFMAN_DECL bool forwarded_writes::adopt(log_index place, write_operation& operation) {
  const auto other = told_.find(place);
  if (other == told_.end() || other->second.command != operation.command) {
    // Answers come in the order of their entries, so the one that is looked for is mostly the first.
    const auto before = [](const own_entry& e, log_index wanted) { return e.index < wanted; };
    const auto found = std::lower_bound(entries_.begin(), entries_.end(), place, before);
    if (found != entries_.end() && found->index == place) entries_.erase(found);
    return true;
  }
  sent_write& sent = other->second.sent;
  sent.operation = &operation;
  bytes_ += sent.bytes;
  waiting_.emplace(other->second.request, sent);
  told_.erase(other);
  return false;
}

CONFMAN_DECL std::vector<answered_write> forwarded_writes::doubt() {
  doubted_ = next_;
  std::vector<answered_write> found;
  // What belongs to none of these belongs to none that is sent later.
  for (const own_entry& e : entries_)
    if (write_operation* const w = tell(e.index, e.command)) found.push_back({w, e.result});
  entries_.clear();
  while (!told_.empty() && (waiting_.empty() || told_.begin()->second.until < waiting_.begin()->first))
    told_.erase(told_.begin());
  return found;
}

CONFMAN_DECL forwarded_writes::ended_writes forwarded_writes::end_term() {
  ended_writes ended;
  ended.answered = doubt();
  for (const auto& [request, sent] : std::exchange(waiting_, {}))
    (sent.after < skipped_ ? ended.unknown : ended.never).push_back(sent.operation);
  bytes_ = 0;
  return ended;
}

CONFMAN_DECL write_operation* forwarded_writes::tell(log_index index, const shared_bytes& command) {
  for (auto it = waiting_.begin(); it != waiting_.end() && it->first <= doubted_; ++it) {
    const sent_write sent = it->second;
    if (sent.after >= index || sent.operation->command != command) continue;
    told_.emplace(index, told_write{it->first, sent, command, next_});
    remove(it);
    return sent.operation;
  }
  return nullptr;
}

CONFMAN_DECL bool forward_filter::accept(term_t term, node_id from, std::uint64_t request) {
  if (term != term_) {
    term_ = term;
    seen_.clear();
  }
  window& w = seen_[{from, request >> 32}];
  if (request > w.newest) {
    const std::uint64_t step = request - w.newest;
    w.older = step > 64 ? 0 : (step == 64 ? 0 : w.older << step) | (std::uint64_t{1} << (step - 1));
    w.newest = request;
    return true;
  }
  const std::uint64_t behind = w.newest - request;
  if (behind == 0 || behind > 64) return false;
  const std::uint64_t bit = std::uint64_t{1} << (behind - 1);
  if (w.older & bit) return false;
  w.older |= bit;
  return true;
}

}  // namespace confman::detail
