#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/base/rejoin_advice.hpp"
#include "confman/detail/partition/log/shared_log_index.hpp"

namespace confman::detail {

CONFMAN_DECL void stored_runs::add(const stored_run& run) {
  // Copying begins anew after a restart.
  truncate_from(run.first);
  runs_.push_back(run);
  bytes_ += run.bytes;
}

CONFMAN_DECL void stored_runs::truncate_from(log_index from) {
  for (; !runs_.empty() && runs_.back().first >= from; runs_.pop_back()) bytes_ -= runs_.back().bytes;
  if (!runs_.empty() && runs_.back().end() > from)
    runs_.back().count = static_cast<std::uint32_t>(from - runs_.back().first);
}

CONFMAN_DECL void stored_runs::keep_from(log_index index) {
  for (; !runs_.empty() && runs_.front().end() <= index; runs_.pop_front()) bytes_ -= runs_.front().bytes;
}

CONFMAN_DECL std::size_t stored_runs::find(log_index index) const {
  const auto found = std::partition_point(runs_.begin(), runs_.end(),
                                          [index](const stored_run& run) { return run.end() <= index; });
  return static_cast<std::size_t>(found - runs_.begin());
}

CONFMAN_DECL shared_log_index::shared_log_index(std::string directory, const log_place& before,
                                                std::size_t block_bytes)
    : directory_(std::move(directory)),
      block_bytes_(block_bytes),
      last_(before.at.index),
      last_hash_(before.hash) {}

// A start may begin in the middle of a replica's life. What it makes of the records up to the last summary
// is incomplete then, and that summary sets it right.
CONFMAN_DECL void shared_log_index::note(const record& r, std::uint64_t position, std::size_t bytes) {
  stored_replica& replica = replicas_[r.group];
  const stored_run run{r.first, position, static_cast<std::uint32_t>(bytes), r.count};
  switch (r.what) {
    case kind::entries:
      replica.about.last = run.end() - 1;
      return replica.runs.add(run);
    case kind::copy:
      return replica.copies.add(run);
    case kind::truncate:
      replica.about.last = r.first - 1;
      replica.runs.truncate_from(r.first);
      return replica.copies.truncate_from(r.first);
    case kind::state:
      replica.about.state = r.about.state;
      return;
    case kind::drop:
      may_free_ = true;
      replicas_.erase(r.group);
      return;
    case kind::begin:
      replica = {};
      break;
    case kind::moved:
      replica.runs = std::exchange(replica.copies, {});
      replica.moving = false;
      break;
    case kind::summary:
      break;
  }
  replica.about = r.about;
  replica.summary_at = position;
  replica.runs.keep_from(r.about.base.at.index);
  replica.copies.keep_from(r.about.base.at.index);
  may_free_ = true;
}

CONFMAN_DECL void shared_log_index::count_block(const entry& block) {
  starts_.push_back(end_);
  end_ += block.payload.size() + block_overhead;
  last_ = block.index;
  last_hash_ = block.hash;
}

// --- the start ---

CONFMAN_DECL failure shared_log_index::unreadable(log_index block, const failure& why) const {
  const std::string where = "block " + std::to_string(block.value()) + " of the log in " + directory_;
  if (why.code == errc::format_unsupported)
    return {why.code, where + " has " + why.what +
                          ", which this build can't read. A newer version of confman wrote this block: run "
                          "that version instead"};
  return {why.code,
          "log damaged: " + where + ": " + why.what + ". Check the disk and memory; then " + rejoin_advice()};
}

CONFMAN_DECL failure shared_log_index::replay(const entry& block) {
  std::string_view rest = block.payload.view();
  if (rest.empty()) return unreadable(block.index, {errc::log_damaged, "it is empty"});
  if (const auto found = static_cast<std::uint8_t>(rest.front()); found != shared_log_format::format_version)
    return unreadable(block.index, {errc::format_unsupported, "format version " + std::to_string(found)});
  rest.remove_prefix(1);
  for (record r; !rest.empty();) {
    const std::size_t left = rest.size();
    if (const failure f = shared_log_format::decode(rest, r)) return unreadable(block.index, f);
    note(r, end_ + (block.payload.size() - left), left - rest.size());
  }
  count_block(block);
  return {};
}

CONFMAN_DECL failure shared_log_index::end_replay() {
  for (auto& [group, replica] : replicas_) {
    replica.copies = {};
    const shared_log_format::summary& about = replica.about;
    const std::deque<stored_run>& runs = replica.runs.all();
    log_index next = about.base.at.index + 1;
    bool whole = replica.summary_at.has_value() && about.last >= about.base.at.index;
    if (!about.base_known) {
      whole = whole && !runs.empty() && runs.front().first < next;
      if (whole) next = runs.front().first;
    }
    for (const stored_run& run : runs) whole = whole && std::exchange(next, run.end()) == run.first;
    if (!whole || next != about.last + 1)
      return unreadable(last_, {errc::log_damaged, "records of group " + std::to_string(group.value()) +
                                                       " are missing before this point"});
  }
  return {};
}

// --- writing ---

CONFMAN_DECL void shared_log_index::put(const record& r, std::span<const entry> fresh) {
  if (open_.empty()) open_.push_back(static_cast<char>(shared_log_format::format_version));
  const std::size_t at = open_.size();
  shared_log_format::encode(open_, r, fresh);
  note(r, end_ + at, open_.size() - at);
  if (open_.size() >= block_bytes_) end_block();
}

CONFMAN_DECL void shared_log_index::put_summary(kind what, group_id group,
                                                const shared_log_format::summary& about) {
  put({what, group, {}, 0, {}, about});
}

CONFMAN_DECL void shared_log_index::end_block() {
  if (open_.empty()) return;
  entry block{term_t(1), last_ + 1, entry_type::command, shared_bytes::copy(open_), {}};
  block.hash = extend_chain(last_hash_, block.term, static_cast<std::uint8_t>(block.type), open_);
  count_block(block);
  ended_.push_back(std::move(block));
  open_.clear();
}

CONFMAN_DECL failure shared_log_index::misplaced(const replica_id& id, const std::string& what) const {
  return {errc::storage_failed,
          "refused to write " + what + " for group " + std::to_string(id.group.value()) + " (generation " +
              std::to_string(id.generation) + ") to the log in " + directory_ +
              ": this write is inconsistent with the existing log; this is a bug, please report it"};
}

CONFMAN_DECL failure shared_log_index::add(const replica_write& step) {
  const replica_id& id = step.replica;
  if (step.what == replica_write::action::create) {
    if (replicas_.contains(id.group)) return misplaced(id, "a second replica");
    put_summary(kind::begin, id.group, {id.generation, {}, {}, true, {}});
  }
  const stored_replica* replica = find(id);
  if (!replica) return misplaced(id, "an update of a replica that doesn't exist");
  if (step.what == replica_write::action::drop) {
    put({kind::drop, id.group, {}, 0, {}, {}});
    return {};
  }
  if (failure f = add_batch(id, *replica, step.batch)) return f;
  // A replica without entries gets a new `begin` record, so that it depends on no older block.
  if (const shared_log_format::summary& now = replica->about;
      step.released && step.released->at.index == now.last)
    put_summary(kind::begin, id.group, {id.generation, now.state, *step.released, true, now.last});
  return {};
}

CONFMAN_DECL failure shared_log_index::add_batch(const replica_id& id, const stored_replica& replica,
                                                 const write_batch& batch) {
  const shared_log_format::summary& now = replica.about;
  if (const auto& at = batch.reset) {
    if (at->at.index > highest_index)
      return misplaced(id, "a reset to entry " + std::to_string(at->at.index.value()));
    put_summary(kind::begin, id.group, {id.generation, now.state, *at, true, at->at.index});
  }
  if (const auto& from = batch.truncate_from) {
    if (*from <= now.base.at.index || *from > now.last + 1)
      return misplaced(id, "a truncation from entry " + std::to_string(from->value()));
    put({kind::truncate, id.group, *from, 0, {}, {}});
  }
  for (std::span<const entry> rest = batch.entries; !rest.empty();) {
    std::uint32_t count = 0;
    for (std::size_t bytes = 0; count < rest.size() && bytes < block_bytes_; ++count) {
      if (rest[count].index != now.last + 1 + count)
        return misplaced(id, "entry " + std::to_string(rest[count].index.value()));
      bytes += shared_log_format::entry_head_bytes + rest[count].payload.size();
    }
    put({kind::entries, id.group, now.last + 1, count, {}, {}}, rest.first(count));
    rest = rest.subspan(count);
  }
  if (batch.state) put_summary(kind::state, id.group, {0, *batch.state, {}, true, {}});
  if (const log_index kept = std::min(batch.release_before.value_or(log_index()), now.last + 1);
      kept > now.base.at.index + 1)
    put_summary(kind::summary, id.group, {id.generation, now.state, {{{}, kept - 1}, {}}, false, now.last});
  return {};
}

CONFMAN_DECL write_batch shared_log_index::take() {
  end_block();
  write_batch batch;
  if (ended_.empty()) return batch;
  batch.entries = std::exchange(ended_, {});
  // The log beneath leaves on the disk what is committed when it is opened.
  batch.state = hard_state{term_t(1), {}, last_};
  if (std::exchange(may_free_, false)) {
    batch.release_before = block_at(oldest());
    while (starts_.size() > last_ + 1 - *batch.release_before) starts_.pop_front();
  }
  return batch;
}

// --- moving ---

CONFMAN_DECL std::uint64_t shared_log_index::oldest() const noexcept {
  std::uint64_t position = end_;
  for (const auto& [group, replica] : replicas_) position = std::min(position, replica.oldest());
  return position;
}

CONFMAN_DECL void shared_log_index::renew_summaries() {
  for (auto& [group, replica] : replicas_)
    if (replica.runs.all().empty()) put_summary(kind::summary, group, replica.about);
}

// Groups that are written and released in turn spread what they need over twice as much log: they stay. And
// no more is copied than is freed.
CONFMAN_DECL void shared_log_index::choose_moves(std::uint64_t slack) {
  std::uint64_t needed = 0;
  for (const auto& [group, replica] : replicas_) {
    if (replica.moving) return;
    // A state record comes with nearly each run, and a busy group isn't copied to get rid of those.
    needed += replica.runs.bytes() + replica.runs.all().size() * shared_log_format::state_bytes +
              shared_log_format::summary_bytes;
  }
  if (end_ - oldest() <= 3 * needed + slack) return;
  const std::uint64_t cut = end_ - (2 * needed + slack / 2);
  for (auto& [group, replica] : replicas_) {
    replica.moving = !replica.runs.all().empty() && replica.runs.all().front().position < cut;
    if (!replica.moving && *replica.summary_at < cut) put_summary(kind::summary, group, replica.about);
  }
}

CONFMAN_DECL std::optional<std::uint64_t> shared_log_index::plan_moves(std::uint64_t slack) {
  choose_moves(slack);
  std::optional<std::uint64_t> next;
  for (auto& [group, replica] : replicas_) {
    if (!replica.moving) continue;
    if (const std::size_t done = replica.copies.all().size(); done < replica.runs.all().size())
      next = std::min(next.value_or(end_), replica.runs.all()[done].position);
    else
      put_summary(kind::moved, group, replica.about);
  }
  return next;
}

CONFMAN_DECL std::uint64_t shared_log_index::last_to_copy(std::uint64_t limit) const {
  std::uint64_t last = 0;
  for (const auto& [group, replica] : replicas_) {
    if (!replica.moving) continue;
    const std::deque<stored_run>& runs = replica.runs.all();
    const auto behind = std::partition_point(
        runs.begin(), runs.end(), [limit](const stored_run& run) { return run.position <= limit; });
    if (behind != runs.begin()) last = std::max(last, std::prev(behind)->position);
  }
  return last;
}

CONFMAN_DECL failure shared_log_index::copy_from(const stored_blocks& blocks) {
  for (auto& [group, replica] : replicas_) {
    const std::deque<stored_run>& runs = replica.runs.all();
    for (std::size_t i = replica.copies.all().size(); replica.moving; ++i) {
      if (i == runs.size()) {
        // At once: a busy group would have more to copy by the next step.
        put_summary(kind::moved, group, replica.about);
      } else if (holds(blocks, runs[i])) {
        const result<std::string_view> entries = entries_of(blocks, runs[i]);
        if (!entries) return entries.error();
        put({kind::copy, group, runs[i].first, runs[i].count, *entries, {}});
      } else {
        break;
      }
    }
  }
  return {};
}

// --- reading ---

CONFMAN_DECL const stored_replica* shared_log_index::find(const replica_id& id) const {
  const auto found = replicas_.find(id.group);
  return found != replicas_.end() && found->second.about.generation == id.generation ? &found->second
                                                                                     : nullptr;
}

CONFMAN_DECL log_index shared_log_index::block_at(std::uint64_t position) const {
  return last_ - static_cast<std::uint64_t>(starts_.end() -
                                            std::upper_bound(starts_.begin(), starts_.end(), position));
}

CONFMAN_DECL result<std::string_view> shared_log_index::entries_of(const stored_blocks& blocks,
                                                                   const stored_run& run) const {
  const log_index block = block_at(run.position);
  CONFMAN_ASSERT(block >= blocks.front().index && block <= blocks.back().index, "the run's block was read");
  const std::uint64_t start = starts_[starts_.size() - 1 - (last_ - block)];
  std::string_view bytes = blocks[block - blocks.front().index].payload.view().substr(run.position - start);
  record r;
  if (const failure f = shared_log_format::decode(bytes, r)) return unreadable(block, f);
  CONFMAN_ASSERT(r.first == run.first && r.count >= run.count, "the index knows where each record is");
  std::string_view voided = r.entries;
  for (std::uint32_t i = 0; i < run.count; ++i) shared_log_format::take_entry(voided);
  return r.entries.substr(0, r.entries.size() - voided.size());
}

}  // namespace confman::detail
