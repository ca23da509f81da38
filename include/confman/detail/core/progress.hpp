// What a leader knows about one follower (paper, figure 2: nextIndex, matchIndex).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "confman/api/core/format.hpp"
#include "confman/detail/core/log_view.hpp"

namespace confman::detail {

// The appends that are on their way to one follower, bounded in number and bytes (thesis, 10.2.1:
// pipelining).
class replication_window {
 public:
  [[nodiscard]] std::size_t count() const noexcept { return sent_.size(); }
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

  void sent(log_index last, std::size_t bytes) {
    sent_.push_back({last, bytes});
    bytes_ += bytes;
  }
  void acknowledged(log_index match) noexcept {
    while (!sent_.empty() && sent_.front().last <= match) {
      bytes_ -= sent_.front().bytes;
      sent_.pop_front();
    }
  }
  void clear() noexcept {
    sent_.clear();
    bytes_ = 0;
  }

  // See state_visitor.hpp.
  template <class Visitor>
  void visit_state(Visitor& visit) const {
    visit(sent_.size(), bytes_);
    for (const append& a : sent_) visit(a.last, a.bytes);
  }

 private:
  struct append {
    log_index last;
    std::size_t bytes;
  };
  std::deque<append> sent_;
  std::size_t bytes_ = 0;
};

//   probe     -> replicate   it acknowledged what the probe named
//   replicate -> probe       it rejected an append, or the connection broke
//   both      -> snapshot    the entries that it needs were released
//   snapshot  -> replicate   it acknowledged enough to go on from the log
//   snapshot  -> probe       the transfer failed, or it gave no news for election_ticks
enum class progress_state : std::uint8_t {
  probe,      // where the logs agree is not known: one append at a time
  replicate,  // known: appends are pipelined, next runs ahead of match
  snapshot,   // needs what is before the log: nothing is appended until it holds the snapshot
};

// Invariant: match < next, except in the leader's progress for itself.
struct progress {
  node_id id;
  incarnation_id incarnation;  // the data directory that this progress describes
  log_index match;
  log_index next{1};
  progress_state state = progress_state::probe;
  replication_window window;
  bool probe_sent = false;  // probe: wait for an answer to it or to a heartbeat
  bool verify = false;      // replicate: no news since the last heartbeat, something may be lost
  log_index match_at_heartbeat;
  log_index told_commit;               // the highest commit index this follower has been told
  std::uint64_t round = 0;             // the highest read-index round it answered
  bool heard = false;                  // it has answered this leader, on the link there is
  std::uint32_t unheard_ticks = 0;     // since it was last heard, or became a member; counted up to a bound
  bool asked = false;                  // a heartbeat wants an answer and has none yet ...
  std::uint32_t unanswered_ticks = 0;  // ... for so long
  incarnation_id answered_by;          // id not bound yet: the data directory that acknowledged `match`
  // Entries that only the disk has are being read for this follower, from here on: one read at a time.
  std::optional<log_index> fetching;
  // The place before `next`, if it was learned from the disk.
  std::optional<log_place> before;
  std::uint32_t probe_ticks = 0;  // since it was last asked, without news
  bool is_voter = false;          // in the configuration in force
  bool reads_notices = false;     // Its release knows durable_notice.
  bool keeps_up = false;          // It has kept up with the writes of the last election timeout.

  // `reads` comes from a message of this follower, and is 0 if the transport doesn't know it.
  void note_format(format_number reads) noexcept {
    constexpr format_number first_with_notices = 3;
    if (reads != 0) reads_notices = reads >= first_with_notices;
  }

  void hear() noexcept {
    heard = true;
    asked = false;
    unheard_ticks = unanswered_ticks = 0;
  }

  void become_probe(log_index from) noexcept {
    state = progress_state::probe;
    next = from > match ? from : match + 1;
    forget_sent();
  }
  void become_replicate() noexcept {
    state = progress_state::replicate;
    next = match + 1;
    forget_sent();
  }
  void become_snapshot() noexcept {
    state = progress_state::snapshot;
    forget_sent();
  }

  // See state_visitor.hpp.
  template <class Visitor>
  void visit_state(Visitor& visit) const {
    visit(id, incarnation, match, next, state, window, probe_sent, verify, match_at_heartbeat, told_commit,
          round, heard, unheard_ticks, asked, unanswered_ticks, answered_by, fetching, before, probe_ticks,
          is_voter, reads_notices, keeps_up);
  }

 private:
  void forget_sent() noexcept {
    probe_sent = false;
    verify = false;
    window.clear();
    fetching.reset();
    probe_ticks = 0;
  }
};

}  // namespace confman::detail
