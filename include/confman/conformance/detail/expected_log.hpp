// Models the expected content of a log, from the batches that the storage receives.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/chain.hpp"
#include "confman/api/core/hard_state.hpp"
#include "confman/api/core/log_place.hpp"

namespace confman::conformance::detail {

// The log that open() recovered, or that a running storage returns.
struct found_log {
  log_place before;  // the place before the first entry
  std::vector<entry> entries;
  hard_state state;
};

[[nodiscard]] inline std::string name_of(const entry& e) {
  return "entry " + std::to_string(e.index.value()) + " (term " + std::to_string(e.term.value()) + ", " +
         std::to_string(e.payload.size()) + " bytes)";
}
[[nodiscard]] inline std::string name_of(const hard_state& s) {
  return "term " + std::to_string(s.term.value()) + ", a vote for node " + std::to_string(s.vote.value()) +
         " and commit index " + std::to_string(s.commit.value());
}

struct log_content {
  log_place start;  // just before the first entry
  std::vector<entry> entries;
  hard_state state;
  log_index needed{1};  // Entries before this index may have been freed.

  [[nodiscard]] log_index last() const { return start.at.index + entries.size(); }
  // Returns the position of the entry at `index`, which must be from start.at.index to last().
  [[nodiscard]] log_place place(log_index index) const {
    if (index == start.at.index) return start;
    const entry& e = entries[index - (start.at.index + 1)];
    return {{e.term, e.index}, e.hash};
  }

  // Describes how `found` differs, or returns an empty string if it is acceptable.
  [[nodiscard]] std::string difference(const found_log& found) const {
    const log_index before = found.before.at.index;
    if (before < start.at.index)
      return "the log was reset to entry " + std::to_string(start.at.index.value()) +
             ", but older entries have reappeared";
    if (before > start.at.index && before >= needed)
      return "entries up to " + std::to_string(before.value()) + " are missing, but only those before " +
             std::to_string(needed.value()) + " were released for compaction";
    if (before > last() || found.before != place(before))
      return "the log begins after entry " + std::to_string(before.value()) +
             ", but the term or hash reported for that entry differs from what was written";
    const std::size_t skipped = before - start.at.index;
    for (std::size_t i = 0; i < std::max(found.entries.size(), entries.size() - skipped); ++i) {
      if (i >= found.entries.size()) return name_of(entries[skipped + i]) + " is missing";
      if (skipped + i >= entries.size())
        return name_of(found.entries[i]) + " is still in the log, although it was removed";
      if (found.entries[i] != entries[skipped + i])
        return name_of(entries[skipped + i]) + " was written, but " + name_of(found.entries[i]) +
               " was read back. The two entries differ in index, term, type, hash or payload";
    }
    if (found.state != state)
      return "the stored state has " + name_of(found.state) + " instead of " + name_of(state);
    return {};
  }
};

// Creates batches that continue the log, and records the expected content after each.
class expected_log {
 public:
  expected_log() : history_(1) {}

  [[nodiscard]] const log_content& now() const { return history_.back(); }
  // Element i is the content after i batches.
  [[nodiscard]] const std::vector<log_content>& history() const { return history_; }
  [[nodiscard]] std::size_t batches() const { return history_.size() - 1; }
  // Continues from the content after `batches` batches. Entries that were released later may still be
  // missing, because a snapshot covers them.
  void go_back_to(std::size_t batches) {
    const log_index released = now().needed;
    history_.resize(batches + 1);
    history_.back().needed = std::max(now().needed, std::min(released, now().last() + 1));
  }

  // Appends entries with these payloads to `batch`. The batch's other steps are applied first.
  write_batch next(const std::vector<std::string>& payloads, write_batch batch = {}) {
    log_content after = now();
    batch.seq = write_seq(++written_);
    if (batch.reset) after = {*batch.reset, {}, after.state, batch.reset->at.index + 1};
    if (batch.truncate_from)
      after.entries.resize(static_cast<std::size_t>(*batch.truncate_from - (after.start.at.index + 1)));
    if (batch.state) after.state = *batch.state;
    for (const std::string& payload : payloads) {
      const log_place before = after.place(after.last());
      entry e;
      e.term = std::max(after.state.term, before.at.term);
      e.index = before.at.index + 1;
      e.type = entry_type::command;
      e.payload = shared_bytes::copy(payload);
      e.hash = extend_chain(before.hash, e.term, static_cast<std::uint8_t>(e.type), payload);
      after.entries.push_back(e);
      batch.entries.push_back(std::move(e));
    }
    if (batch.release_before) after.needed = std::max(after.needed, *batch.release_before);
    history_.push_back(std::move(after));
    return batch;
  }
  write_batch truncate(log_index from, const std::vector<std::string>& payloads) {
    write_batch batch;
    batch.truncate_from = from;
    return next(payloads, std::move(batch));
  }
  write_batch reset(const log_place& at, const std::vector<std::string>& payloads) {
    write_batch batch;
    batch.reset = at;
    return next(payloads, std::move(batch));
  }
  write_batch release(log_index before) {
    write_batch batch;
    batch.release_before = before;
    return next({}, std::move(batch));
  }
  write_batch save(const hard_state& state, const std::vector<std::string>& payloads = {}) {
    write_batch batch;
    batch.state = state;
    return next(payloads, std::move(batch));
  }

  // Returns a number of batches, at least `durable`, after which the log matched `found`, if there is one.
  [[nodiscard]] std::optional<std::size_t> find(const found_log& found, std::size_t durable) const {
    for (std::size_t i = history_.size(); i-- > durable;) {
      log_content then = history_[i];
      then.needed = now().needed;
      if (then.difference(found).empty()) return i;
    }
    return std::nullopt;
  }

 private:
  std::vector<log_content> history_;
  std::uint64_t written_ = 0;
};

}  // namespace confman::conformance::detail
