// The index locates each group's entries in a shared log. It does no I/O: it builds new blocks, and is given
// those that a start finds. Both go through one function, so that a start knows what the writer knew.
//
// A *block* is the payload of one entry of the log beneath, with records of any groups. A *position* counts
// the bytes of all blocks, from the oldest one that this start has found.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/log/host_write.hpp"
#include "confman/detail/partition/log/shared_log_format.hpp"

namespace confman::detail {

// Consecutive entries of one group in one record.
struct stored_run {
  log_index first;
  std::uint64_t position = 0;
  std::uint32_t bytes = 0;  // of the record
  std::uint32_t count = 0;  // a truncation may have voided the record's later ones

  [[nodiscard]] log_index end() const noexcept { return first + count; }
};

// Ascending both by index and by position, so that one pass over the log meets each group's entries in order.
class stored_runs {
 public:
  CONFMAN_DECL void add(const stored_run& run);
  CONFMAN_DECL void truncate_from(log_index from);
  // Keeps the run that holds `index`, and later ones.
  CONFMAN_DECL void keep_from(log_index index);
  // The number of the run that holds `index`. Precondition: there is one.
  [[nodiscard]] CONFMAN_DECL std::size_t find(log_index index) const;

  [[nodiscard]] const std::deque<stored_run>& all() const noexcept { return runs_; }
  [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }

 private:
  std::deque<stored_run> runs_;
  std::uint64_t bytes_ = 0;
};

struct stored_replica {
  shared_log_format::summary about;
  std::optional<std::uint64_t> summary_at;  // none while a start has seen only later records
  stored_runs runs;
  stored_runs copies;  // of the first of `runs`, one for one
  bool moving = false;

  // The log is needed from this position on.
  [[nodiscard]] std::uint64_t oldest() const noexcept {
    return runs.all().empty() ? *summary_at : std::min(*summary_at, runs.all().front().position);
  }
};

// Consecutive blocks that were read back; at least one.
using stored_blocks = std::vector<entry>;

class shared_log_index {
 public:
  // `before`: the place before the oldest block. A block is ended when it has `block_bytes`.
  CONFMAN_DECL shared_log_index(std::string directory, const log_place& before, std::size_t block_bytes);

  // --- the start. Errors: log_damaged, format_unsupported ---

  [[nodiscard]] CONFMAN_DECL failure replay(const entry& block);
  // Checks that nothing is missing.
  [[nodiscard]] CONFMAN_DECL failure end_replay();

  // --- writing. After an error this object is of no more use ---

  // Error: storage_failed, for a step that doesn't continue its replica's log.
  [[nodiscard]] CONFMAN_DECL failure add(const replica_write& step);
  // The blocks with all that was added, and what the log beneath may free once they are durable.
  [[nodiscard]] CONFMAN_DECL write_batch take();

  // --- moving old entries to the end ---

  // Chooses replicas to move if none are moving, and the log is longer than three times what is needed of it,
  // plus `slack`. Ends the moves that are complete. Returns the position of the next record to copy.
  [[nodiscard]] CONFMAN_DECL std::optional<std::uint64_t> plan_moves(std::uint64_t slack);
  // Repeats the summaries of the replicas without entries, so that their old blocks can be freed.
  CONFMAN_DECL void renew_summaries();
  // The position of their last record up to `limit`.
  [[nodiscard]] CONFMAN_DECL std::uint64_t last_to_copy(std::uint64_t limit) const;
  // Copies what the moving replicas have in these blocks. Error: log_damaged.
  [[nodiscard]] CONFMAN_DECL failure copy_from(const stored_blocks& blocks);

  // --- reading ---

  [[nodiscard]] const std::map<group_id, stored_replica>& replicas() const noexcept { return replicas_; }
  [[nodiscard]] CONFMAN_DECL const stored_replica* find(const replica_id& id) const;
  [[nodiscard]] std::uint64_t end() const noexcept { return end_; }
  [[nodiscard]] CONFMAN_DECL log_index block_at(std::uint64_t position) const;
  [[nodiscard]] bool holds(const stored_blocks& blocks, const stored_run& run) const {
    return block_at(run.position) <= blocks.back().index;
  }
  // The entries of the run, for take_entry(). Precondition: the blocks hold it. Error: log_damaged.
  [[nodiscard]] CONFMAN_DECL result<std::string_view> entries_of(const stored_blocks& blocks,
                                                                 const stored_run& run) const;

 private:
  using record = shared_log_format::record;
  using kind = shared_log_format::kind;

  // The log beneath adds this to a block that is written alone.
  static constexpr std::uint64_t block_overhead = 112;

  CONFMAN_DECL void note(const record& r, std::uint64_t position, std::size_t bytes);
  CONFMAN_DECL void put(const record& r, std::span<const entry> fresh = {});
  CONFMAN_DECL void put_summary(kind what, group_id group, const shared_log_format::summary& about);
  [[nodiscard]] CONFMAN_DECL failure add_batch(const replica_id& id, const stored_replica& replica,
                                               const write_batch& batch);
  CONFMAN_DECL void end_block();
  CONFMAN_DECL void count_block(const entry& block);
  CONFMAN_DECL void choose_moves(std::uint64_t slack);
  [[nodiscard]] CONFMAN_DECL std::uint64_t oldest() const noexcept;
  [[nodiscard]] CONFMAN_DECL failure unreadable(log_index block, const failure& why) const;
  [[nodiscard]] CONFMAN_DECL failure misplaced(const replica_id& id, const std::string& what) const;

  std::string directory_;
  std::size_t block_bytes_;
  std::map<group_id, stored_replica> replicas_;
  std::deque<std::uint64_t> starts_;  // the position of each block that is needed, up to last_
  log_index last_;                    // the last block that is ended
  chain_hash last_hash_;
  std::uint64_t end_ = 0;  // of that block
  std::string open_;       // the block after it
  std::vector<entry> ended_;
  bool may_free_ = true;  // oldest() may have changed
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/log/impl/shared_log_index.ipp"
#endif
