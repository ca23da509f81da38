// A member opens, closes and revokes leases for clients.
#pragma once

#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/group/lease_call.hpp"
#include "confman/detail/group/metadata_exchange.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/group/read_waiters.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

// The entry that opens a client's lease names no member, so the lease does not depend on the member that has
// opened it. The class belongs to a group and does no I/O.
class lease_writes {
 public:
  lease_writes(raft_core& core, const group_owner& owner, const map_state& map, read_waiters& reads,
               group_writes& writes, const metadata_exchange& metadata)
      : core_(core), owner_(owner), map_(map), reads_(reads), writes_(writes), metadata_(metadata) {}

  // Precondition: the call is not a renewal.
  CONFMAN_DECL void submit(lease_call&& call, tick_count deadline, lease_handler&& done);
  // Call it after each input, when reads were answered.
  CONFMAN_DECL void proceed();
  // Fails the calls that the group does not know as reads or writes.
  CONFMAN_DECL void fail_all(const failure& why);

 private:
  struct pending {
    lease_call call;
    tick_count deadline = 0;
    lease_handler done;
  };
  class lookup;
  class write;

  void open(pending&& p);
  void close_or_revoke(pending&& p);
  void submit_write(pending&& p, command_view command);

  raft_core& core_;
  const group_owner& owner_;
  const map_state& map_;
  read_waiters& reads_;
  group_writes& writes_;
  const metadata_exchange& metadata_;
  std::vector<pending> looked_up_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/lease_writes.ipp"
#endif
