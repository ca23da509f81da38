// The pending operations of a group: writes that await their outcome, and reads that await permission.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <system_error>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/api/map/command.hpp"
#include "confman/detail/group/lease_state.hpp"

namespace confman::detail {

// Time, for the runtime, is the number of ticks since the group was made.
using tick_count = std::uint64_t;

// A write under way. The group that it was submitted to calls complete() exactly once and forgets the object
// before it does, so complete() may destroy it. The object must outlive that call and be submitted once.
class write_operation {
 public:
  std::uint64_t id = 0;     // the submitter's name for it, for cancel(); unique while it waits
  shared_bytes command;     // encoded; the group may send it more than once
  shared_bytes uploaded;    // The last entry of a large write has its whole value here, for validation.
  tick_count deadline = 0;  // absolute; when it passes: outcome_unknown, or no_leader if it was never sent
  // The command carries a session and a sequence number: it has one effect however often it is proposed, so
  // it is passed on again even where nobody can tell what became of it. Others end with outcome_unknown then.
  bool repeatable = false;
  // The write is a client's, so it does not count as the host application's load.
  bool client = false;
  // Unless this is 0, it is the sequence number of an earlier write of the command's session. The leader
  // proposes this write only if that one is applied, acknowledged, or among its unapplied entries. Otherwise
  // the write fails with busy, or with format_unsupported if the leader is too old to check. It was then not
  // applied. If the group has already tried it in doubt, it fails with outcome_unknown instead.
  std::uint64_t after = 0;
  // Unless this is 0, the command opens a client's lease. It fails like a write with `after` if the clients
  // have this many leases.
  std::uint64_t max_client_leases = 0;
  // Opens a live session: the group makes the command, if there is none, and this is what the process may
  // believe from the answer on. The operation tells it: opened(), or give_up() if there is none.
  std::shared_ptr<detail::lease_state> live;
  // The group's: an earlier try may be applied, so that no later failure means "certainly not applied".
  bool in_doubt = false;
  // The group's: its place among the writes that were submitted, which keep their order.
  std::uint64_t turn = 0;
  // The group's: the stamp of the write's entry, if applying that entry here has completed the write.
  std::int64_t stamp = 0;
  // With an error: a sentence for a person, where there is more to say than the code does.
  std::string why;

  // code: nothing, compare_failed (result.previous_revision is the current one), or why there is no result.
  virtual void complete(std::error_code code, const apply_result& result) = 0;
  // The group is destroyed while this waits: nobody is left to call back.
  virtual void abandon() noexcept {}

 protected:
  ~write_operation() = default;
};

enum class read_mode : std::uint8_t {
  read_index,  // linearizable: after everything acknowledged anywhere before the read began (thesis, 6.4)
  applied_version,  // after everything up to a version the caller holds: read your writes, on any member
};

// A read that waits until this node's state is fresh enough. Same rules as write_operation.
class read_operation {
 public:
  std::uint64_t id = 0;  // as above
  read_mode mode = read_mode::read_index;
  version token;            // applied_version
  tick_count deadline = 0;  // absolute; when it passes: timed_out

  // Without an error the local state may now be read.
  virtual void complete(std::error_code code) = 0;
  virtual void abandon() noexcept {}

 protected:
  ~read_operation() = default;
};

}  // namespace confman::detail
