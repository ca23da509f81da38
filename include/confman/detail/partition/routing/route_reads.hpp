// This class queries partitions, and retries until there is an answer.
#pragma once

#include <functional>

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_links.hpp"
#include "confman/detail/partition/routing/route_table.hpp"

namespace confman::detail {

class route_reads {
 public:
  // Called once, never inside ask(). The reply's code: none, value_too_large; at the deadline lock_taken if
  // that is what it has waited for, else timed_out. Without one, a read has an entry for each key.
  using handler = std::function<void(query_reply&&)>;

  explicit route_reads(route_links& links) : links_(links), calls_(links.random.next()) {}

  [[nodiscard]] std::size_t size() const noexcept { return calls_.size(); }

  CONFMAN_DECL void ask(partition_id partition, partition_query query, tick_count deadline, handler done);

  CONFMAN_DECL void receive(node_id from, query_reply&& reply);
  CONFMAN_DECL void unreachable(node_id peer);
  CONFMAN_DECL void tick();

 private:
  struct call : route_attempt {
    partition_query query;
    handler done;
    bool met_lock = false;
  };

  void send(call& c);
  void finish(call& c, query_reply&& reply);

  route_links& links_;
  route_table<call> calls_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_reads.ipp"
#endif
