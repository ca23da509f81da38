// A coordinator runs the two-phase commit of one transaction across partitions (ADR 31).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/partition/routing/route_writes.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"

namespace confman::detail {

// The means to act on partitions. What waits in them keeps the work alive that waits for it.
struct route_calls {
  route_links& links;
  route_reads& reads;
  route_writes& writes;
};

// Called once. The sentence of an error may be left to the router.
using route_handler = std::function<void(route_answer&&)>;

// The first part is the transaction's home, and is locked first. The others are locked all at once, without
// waiting. A transaction waits for a lock only while it holds none in a later partition, so there is no
// deadlock.
class transaction_coordinator : public std::enable_shared_from_this<transaction_coordinator> {
 public:
  // `items`: the whole, to explain an expectation that fails.
  CONFMAN_DECL static void commit(const route_calls& calls, std::vector<transaction_part> parts,
                                  std::string_view items, tick_count deadline, route_handler done);
  // Locks the keys, reads them, and changes nothing. `keys` and the answer's entries are in the order of
  // their partitions.
  CONFMAN_DECL static void read(const route_calls& calls, const std::vector<std::string>& keys,
                                tick_count deadline, route_handler done);

  transaction_coordinator(const route_calls& calls, tick_count deadline, route_handler done)
      : calls_(calls), deadline_(deadline), done_(std::move(done)) {}

 private:
  struct participant {
    transaction_part part;
    std::vector<std::string> keys;  // to read
    std::uint64_t locked_at = 0;    // the revision of its intent
    bool may_be_locked = false;
    query_reply found;
  };
  using step = void (transaction_coordinator::*)();

  void begin();
  void prepare(std::size_t first, std::size_t end, bool waits);
  void prepared();
  void probe();
  void probed();
  void decide();
  void resolve();
  void find_resolution(const participant& p, std::uint64_t latest);
  void resolved();
  void acknowledge();
  // Ends without a change. What was found is true only if no lock was lost meanwhile.
  void confirm();
  void roll_back(bool home_too);
  void begin_anew(bool home_too);
  void fail(std::error_code why);
  void answer();

  void arrived(step next) {
    if (--pending_ == 0) (this->*next)();
  }
  [[nodiscard]] partition_write write_to(const participant& p, std::string_view items) const noexcept;
  [[nodiscard]] tick_count time_to_clean_up() const noexcept;

  route_calls calls_;
  tick_count deadline_;
  route_handler done_;
  std::string items_;  // empty for a read
  std::vector<participant> parts_;
  bool in_order_ = false;  // it locks one partition after the other
  // Of the present try.
  std::string name_;
  decision_record undecided_;
  std::uint32_t branch_ = 0;  // that holds
  std::size_t pending_ = 0;
  std::error_code error_;
  route_answer answer_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/transaction_coordinator.ipp"
#endif
