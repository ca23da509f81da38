// Simulates processes that take locks. A lock is a queue of keys owned by leases, and the first key holds it.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/sim/detail/dice.hpp"
#include "confman/sim/detail/node.hpp"

namespace confman::sim::detail {

// What the owners of live sessions believe, next to what the cluster has done (invariants 18 and 19). Throws
// violation.
class lock_account {
 public:
  static constexpr unsigned locks = 2;

  lock_account(const trace& log, statistics& counts) : trace_(log), counts_(counts) {}

  // A member has a key that goes with a live session.
  void on_owned(node_id at, std::string_view key, bool is_live) const;
  // Another moment: who believes in what is said anew.
  void pass() noexcept { holders_.fill({}); }
  // At this moment somebody there believes in his live session, and by its clock he is right to. `is_live`:
  // the cluster has not ended it.
  void on_belief(node_id at, std::uint64_t session, bool is_live) const;
  // ... and to have this lock.
  void on_holder(node_id at, unsigned lock, std::uint64_t fence);
  // Somebody finds himself first in the queue.
  void on_granted(node_id at, unsigned lock, std::uint64_t fence);
  // The resource that a lock protects is written to. It remembers the highest fence, and takes no lower one.
  // `holds`: he believes to have the lock while it arrives.
  void on_write(unsigned lock, std::uint64_t fence, bool holds);

 private:
  struct holder {
    node_id at;
    std::uint64_t fence = 0;
  };

  const trace& trace_;
  statistics& counts_;
  std::array<holder, locks> holders_{};
  std::array<std::uint64_t, locks> granted_{};  // the highest fence
  std::array<std::uint64_t, locks> written_{};  // ... that the resource has seen
};

// The lock users run in the members and end with their processes. Some give up waiting, some hold a lock for
// long, and some vanish without releasing it. Their random draws do not affect the rest of the run.
class lock_users {
 public:
  // Both must outlive it, and the nodes' processes must end before it does.
  lock_users(environment& world, const std::vector<std::unique_ptr<node>>& nodes);
  ~lock_users();
  lock_users(const lock_users&) = delete;
  lock_users& operator=(const lock_users&) = delete;

  void start();
  // Handles event_kind::locker by letting one user act. With `hold_only`, users act only in the last round.
  // Returns the node that received a request, or null.
  node* turn(std::uint32_t who, bool hold_only);
  // A process of the node is about to end.
  void crashed(const node& n);
  // After each event: who believes in what?
  void check();

  // The trouble is over: all give up what they have, each takes a lock once more, and leaves nothing behind.
  void begin_last_round() noexcept { last_round_ = true; }
  [[nodiscard]] bool is_over() const;
  // How long that may take.
  [[nodiscard]] micros last_round_timeout() const;
  // Why it has taken longer. Throws violation.
  [[noreturn]] void fail_last_round() const;

 private:
  class request;
  struct user;
  struct queue;

  [[nodiscard]] node* pick(user& u) const;
  void act(user& u);
  void open(user& u);
  void enqueue(user& u);
  void wait(user& u, const queue& line);
  void work(user& u);
  void close(user& u) const;
  void change(user& u, const std::string& key, bool puts);
  void revoke(user& u, std::uint64_t session);
  void submit(user& u, history::call_id number, command_view command) const;
  [[nodiscard]] queue look(const user& u) const;

  environment& world_;
  const std::vector<std::unique_ptr<node>>& nodes_;
  lock_account account_{world_.log, world_.counts};
  std::vector<std::unique_ptr<user>> all_;
  // Writes to a resource that are still on their way, long after they were sent.
  struct late_write {
    unsigned lock;
    std::uint64_t fence;
  };
  std::vector<late_write> late_;
  // Clients that continue to hold a lock after the member that took it for them has ended.
  struct client_lease {
    node_id at;
    std::uint64_t session;
    unsigned lock;
    std::uint64_t fence;
    micros until;  // true time
  };
  std::vector<client_lease> leases_;
  bool last_round_ = false;
};

}  // namespace confman::sim::detail
