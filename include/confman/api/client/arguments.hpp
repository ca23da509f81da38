// These argument and result types are specific to a client's calls.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/group/consistency.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman {

// A blocking call stores its error in this last argument. Pass a std::error_code, or a failure to get
// the message too. The call clears it on success. If you omit it, the call throws failure_exception. Threads
// and lifetime: an error_out is a reference to your variable.
class error_out {
 public:
  error_out() noexcept = default;
  // Makes the call store its error in this variable instead of throwing failure_exception.
  // NOLINTNEXTLINE(google-explicit-constructor): an argument
  error_out(std::error_code& code) noexcept : code_(&code) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  error_out(failure& why) noexcept : why_(&why) {}

  void set(failure outcome) const {
    if (code_)
      *code_ = outcome.code;
    else if (why_)
      *why_ = std::move(outcome);
    else if (outcome)
      throw failure_exception(std::move(outcome));
  }

 private:
  std::error_code* code_ = nullptr;
  failure* why_ = nullptr;
};

// A which_member selects a member by id, or by an address that need not be in client_options.addresses. The
// default lets the client choose. Threads and lifetime: it is a value, like std::string.
struct which_member {
  which_member() = default;
  // Selects the member with this id.
  template <std::integral Id>
  // NOLINTNEXTLINE(google-explicit-constructor): an argument
  which_member(Id of) : id(static_cast<std::uint64_t>(of)) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  which_member(node_id of) : id(of) {}
  // Selects the member at the address "host:port".
  template <std::convertible_to<std::string_view> Text>
  // NOLINTNEXTLINE(google-explicit-constructor)
  which_member(const Text& at) : address(std::string_view(at)) {}

  node_id id{};
  std::string address{};
};

// These options select the keys that client::list() returns, and their revision.
struct list_options {
  std::string prefix{};  // Only keys with this prefix are listed. An empty prefix selects all keys.
  // The listing starts after this key or, with one_level, after this directory. It need not exist.
  std::string start_after{};
  std::uint64_t limit = 0;  // It limits entries and directories together; 0 means no limit.
  bool keys_only = false;   // The entries are returned with empty values.
  bool one_level = false;   // Keys with another '/' after the prefix are grouped into directories.
  std::optional<std::uint64_t> revision{};  // A member's history must still hold this past revision.
  consistency freshness = linearizable;
};

// A listing holds keys from one revision. It is the result of client::list(), or one page of list_pages().
struct listing {
  std::vector<map_entry> entries{};          // The entries are in key order.
  std::vector<std::uint64_t> value_bytes{};  // With keys_only, it holds the size of each entry's value.
  std::vector<std::string> directories{};    // With one_level, it holds sorted full paths that end in '/'.
  version at{};                              // This version was read. Start a watch after at.index.
  bool truncated = false;                    // The limit was reached, and more keys follow.
};

// A member reports this status about itself.
struct member_status {
  node_status node{};     // It holds the Raft state. Incarnations are 0 unless the client may administer.
  std::string address{};  // The client reached the member at this address.
  std::string cluster{};  // The member has this name in options.cluster.
  std::string build{};    // The member runs this version of confman.
  bool ready = false;     // config_map::ready() returns this value on the member.
  // The map has this hash at hash_revision on all members. The field is 0 unless the client may
  // administer or read all keys.
  std::uint64_t state_hash = 0;
  std::uint64_t hash_revision = 0;
  std::uint64_t keys = 0;             // The map has this many keys at hash_revision.
  std::uint64_t oldest_revision = 0;  // The member's history begins at this revision.
  confman::metrics metrics{};
  // The cluster has removed the members at these addresses, because CONFMAN_MEMBERS no longer had them. Only
  // the member of a confman::node reports them.
  std::vector<std::string> dropped{};
  cluster_id id_of_cluster{};  // It tells clusters of one name apart. It is 0 if the member does not say.
};

// A lease_info describes an ephemeral key: an announcement, or a place in a lock's queue.
struct lease_info {
  map_entry entry{};        // Its owner() is the lease, and the value of a place is lock_options::who.
  std::uint64_t fence = 0;  // This is the fencing token of a place, or 0 if a restore has lost it.
  std::chrono::milliseconds time_to_live{};
  bool revoked = false;  // The lease is no longer renewed, and will expire.
};

// The callback receives the bytes written and the total. `done` goes back if a failover restarts the backup.
// For a partitioned cluster, `total` is an estimate until the last call.
using backup_progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

}  // namespace confman
