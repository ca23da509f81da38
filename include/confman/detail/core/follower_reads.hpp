// Read indices that a follower has asked its leader for (thesis, 6.4).
#pragma once

#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/detail/core/ready.hpp"
#include "confman/detail/core/request_numbers.hpp"

namespace confman::detail {

// A follower's reads that wait for the leader's answer. A context never repeats, not even across restarts: an
// answer meant for an earlier run would carry an index that is too old.
class follower_reads {
 public:
  explicit follower_reads(std::uint64_t boot, incarnation_id incarnation = {})
      : context_(first_request(boot, incarnation)) {}

  [[nodiscard]] bool waiting() const noexcept { return !waiting_.empty(); }

  // The reads that wait, and the last question asked for them.
  [[nodiscard]] std::size_t size() const noexcept { return size_ + uncommitted_.size(); }
  [[nodiscard]] std::uint64_t latest() const noexcept { return context_; }

  std::uint64_t ask(std::vector<read_id> ids) {
    size_ += ids.size();
    waiting_.emplace(++context_, std::move(ids));
    return context_;
  }
  // The reads that an answer to `context` settles: those asked with it, and those asked before, since the
  // leader took the index later.
  [[nodiscard]] std::vector<read_id> answered(std::uint64_t context) {
    const auto it = waiting_.find(context);
    return it == waiting_.end() ? std::vector<read_id>{} : take_until(std::next(it));
  }
  // Holds the answered reads until `index` is committed. If the leader changes first, release() returns them.
  void answered_uncommitted(std::uint64_t context, log_index index) {
    for (const read_id id : answered(context)) uncommitted_.emplace(index, id);
  }
  [[nodiscard]] bool any_committed(log_index commit) const noexcept {
    return !uncommitted_.empty() && uncommitted_.begin()->first <= commit;
  }
  void take_committed(log_index commit, std::vector<read_answer>& answers) {
    for (; any_committed(commit); uncommitted_.erase(uncommitted_.begin()))
      answers.push_back({uncommitted_.begin()->second, uncommitted_.begin()->first});
  }
  [[nodiscard]] std::vector<read_id> release() {
    std::vector<read_id> all = take_until(waiting_.end());
    for (const auto& read : uncommitted_) all.push_back(read.second);
    uncommitted_.clear();
    return all;
  }
  // Drops the reads that `gone(id)` names, since nobody waits for them any more. A question that has none
  // left is not asked again.
  template <class Gone>
  void forget(Gone&& gone) {
    for (auto it = waiting_.begin(); it != waiting_.end();) {
      size_ -= std::erase_if(it->second, gone);
      it = it->second.empty() ? waiting_.erase(it) : std::next(it);
    }
    std::erase_if(uncommitted_, [&](const auto& read) { return gone(read.second); });
  }

  // See state_visitor.hpp.
  template <class Visitor>
  void visit_state(Visitor& visit) const {
    visit(context_, size_, waiting_, uncommitted_);
  }

 private:
  using questions = std::map<std::uint64_t, std::vector<read_id>>;

  std::vector<read_id> take_until(questions::iterator end) {
    std::vector<read_id> all;
    for (auto it = waiting_.begin(); it != end; ++it)
      all.insert(all.end(), it->second.begin(), it->second.end());
    waiting_.erase(waiting_.begin(), end);
    size_ -= all.size();
    return all;
  }

  std::uint64_t context_;
  std::size_t size_ = 0;
  questions waiting_;
  std::multimap<log_index, read_id> uncommitted_;
};

}  // namespace confman::detail
