// A follower forwards each write to the leader at most once, and matches each answer to its caller.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/request_numbers.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// A forwarded write, and the answer to it.
struct answered_write {
  write_operation* operation;
  apply_result result;
};

// The follower's side: what was sent and not yet answered. Request numbers begin at first_request() and so
// never repeat, neither after a restart nor after the id has got another data directory.
//
// An answer can get lost, with the leader or with the connection to it. Then this node's own log tells. A
// leader takes requests of its own term only, so a write can only be committed as an entry of the term in
// which it was sent, and only behind what was committed then. Either that entry is applied here, with the
// answer that the leader had. Or one of a later term is: terms never fall along a log (paper, 5.3), so the
// write didn't happen, and never will.
//
// With early commit, the entry is applied here before the leader answers, so the log gives the result too.
//
// An entry is known by all of its bytes, time stamp and author included. Two writes that are equal to the
// microsecond can change places: the oldest gets the oldest entry.
class forwarded_writes {
 public:
  explicit forwarded_writes(std::uint64_t boot, incarnation_id incarnation = {})
      : next_(first_request(boot, incarnation)) {}

  [[nodiscard]] std::size_t size() const noexcept { return waiting_.size(); }
  [[nodiscard]] bool full(std::size_t max_requests, std::size_t max_bytes) const noexcept {
    return waiting_.size() >= max_requests || bytes_ >= max_bytes;
  }
  // The term in which all that waits was sent.
  [[nodiscard]] term_t term() const noexcept { return term_; }
  [[nodiscard]] bool contains(std::uint64_t request) const { return waiting_.contains(request); }

  // `now`: the term in which it is sent, and what is applied here. Precondition: nothing waits that was sent
  // in another term.
  CONFMAN_DECL std::uint64_t add(write_operation& operation, version now = {});
  // The operation that sent this request, once; null if it is not waiting any more.
  [[nodiscard]] CONFMAN_DECL write_operation* take(std::uint64_t request);
  template <class Pick>
  [[nodiscard]] std::vector<write_operation*> take_if(Pick&& pick) {
    std::vector<write_operation*> taken;
    for (auto it = waiting_.begin(); it != waiting_.end();) {
      if (!pick(*it->second.operation)) {
        ++it;
        continue;
      }
      taken.push_back(it->second.operation);
      it = remove(it);
    }
    return taken;
  }
  // Calls f(request, operation) for all that waits, in the order in which it was sent.
  template <class F>
  void for_each(F&& f) const {
    for (const auto& [request, sent] : waiting_) f(request, *sent.operation);
  }

  // --- the log tells ---

  // A command of this node's own was applied here; `answered`: its write has had its answer. Returns the
  // write that waits for this and may get no other answer, if any.
  [[nodiscard]] CONFMAN_DECL write_operation* applied(const entry& e, const apply_result& result,
                                                      bool answered);
  // The answer to `operation` names the entry at this place, which is applied. False: an equal write was told
  // of that entry, and the answer to that one's request is this one's.
  [[nodiscard]] CONFMAN_DECL bool adopt(log_index place, write_operation& operation);
  // The answers to all that was sent may be lost. Returns those that the log has given already.
  [[nodiscard]] CONFMAN_DECL std::vector<answered_write> doubt();
  // The entries up to `at` were not seen here: what was sent before may be among them.
  void skipped(log_index at) noexcept { skipped_ = std::max(skipped_, at); }
  // An entry of a later term is applied: what waits is over, in one of three ways, each in the order in which
  // it was sent.
  struct ended_writes {
    std::vector<answered_write> answered;
    std::vector<write_operation*> never;    // certainly not applied
    std::vector<write_operation*> unknown;  // perhaps among entries that were skipped
  };
  [[nodiscard]] CONFMAN_DECL ended_writes end_term();

 private:
  struct sent_write {
    write_operation* operation = nullptr;
    std::size_t bytes = 0;
    log_index after;  // its entry can only come behind this one
  };
  using sent_writes = std::map<std::uint64_t, sent_write>;
  // An entry whose write has had no answer.
  struct own_entry {
    log_index index;
    shared_bytes command;
    apply_result result;
  };
  // A write that was answered by the log: its request, which may be answered yet.
  struct told_write {
    std::uint64_t request;
    sent_write sent;
    shared_bytes command;
    std::uint64_t until;  // the last request that may be answered with this entry
  };

  // More than can wait, unless thousands were cancelled.
  static constexpr std::size_t max_entries = 1 << 14;

  sent_writes::iterator remove(sent_writes::iterator it);
  [[nodiscard]] write_operation* tell(log_index index, const shared_bytes& command);

  std::uint64_t next_;
  std::size_t bytes_ = 0;
  sent_writes waiting_;
  term_t term_;
  std::uint64_t doubted_ = 0;  // requests up to this one may get no answer
  std::deque<own_entry> entries_;
  std::map<log_index, told_write> told_;
  log_index skipped_;
};

// The leader's side: drops a request it has seen. Valid for one term: a request names its term, and is
// refused in any other, so nothing needs to be remembered beyond it.
class forward_filter {
 public:
  // True once per (term, from, request). A request more than 64 behind the newest of the same process counts
  // as seen.
  [[nodiscard]] CONFMAN_DECL bool accept(term_t term, node_id from, std::uint64_t request);

 private:
  struct window {
    std::uint64_t newest = 0;
    std::uint64_t older = 0;  // bit i: request newest - 1 - i was seen
  };
  term_t term_;
  std::map<std::pair<node_id, std::uint64_t>, window> seen_;  // by process, see first_request()
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/forwarding.ipp"
#endif
