// Linearizable reads without a log entry (thesis, 6.4): the leader notes its commit index, confirms by one
// round of heartbeats that it still leads, and only then answers. Many reads share a round.
#pragma once

#include <deque>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// A flag in a heartbeat's round: the heartbeat needs no answer. So an idle cluster is quiet. Members that
// don't know the flag answer all the same, and give it back with the round.
inline constexpr std::uint64_t no_answer_needed = std::uint64_t{1} << 63;

// A read index that another member asked for.
struct remote_read {
  node_id from;
  std::uint64_t context = 0;
};

// A leader's reads, grouped by the heartbeat round that will confirm them.
class read_rounds {
 public:
  struct batch {
    std::uint64_t round = 0;
    log_index index;  // No member had committed more when the round began.
    std::vector<read_id> local;
    std::vector<remote_read> remote;
  };

  [[nodiscard]] std::uint64_t latest() const noexcept { return latest_; }
  [[nodiscard]] bool waiting() const noexcept { return !batches_.empty(); }
  // The reads that wait for a round, local and remote.
  [[nodiscard]] std::size_t size() const noexcept { return size_; }

  std::uint64_t begin(log_index index, std::vector<read_id> own, std::vector<remote_read> others) {
    size_ += own.size() + others.size();
    batches_.push_back({++latest_, index, std::move(own), std::move(others)});
    return latest_;
  }

  // Takes the batches whose round a quorum has answered, and whose index is committed.
  template <class Visitor>
  void confirmed(std::uint64_t round, log_index commit, Visitor&& visit) {
    while (!batches_.empty() && batches_.front().round <= round && batches_.front().index <= commit) {
      size_ -= batches_.front().local.size() + batches_.front().remote.size();
      visit(batches_.front());
      batches_.pop_front();
    }
  }

  // Drops the local reads that `gone(id)` names, since nobody waits for them any more.
  template <class Gone>
  void forget(Gone&& gone) {
    for (batch& b : batches_) size_ -= std::erase_if(b.local, gone);
  }

  // Takes back the local reads when leadership is lost: another leader may answer them.
  [[nodiscard]] std::vector<read_id> release() {
    std::vector<read_id> all;
    for (batch& b : batches_) all.insert(all.end(), b.local.begin(), b.local.end());
    batches_.clear();
    size_ = 0;
    return all;
  }

  // See state_visitor.hpp.
  template <class Visitor>
  void visit_state(Visitor& visit) const {
    visit(latest_, size_, batches_.size());
    for (const batch& b : batches_) {
      visit(b.round, b.index, b.local, b.remote.size());
      for (const remote_read& r : b.remote) visit(r.from, r.context);
    }
  }

 private:
  std::uint64_t latest_ = 0;
  std::size_t size_ = 0;
  std::deque<batch> batches_;
};

}  // namespace confman::detail
