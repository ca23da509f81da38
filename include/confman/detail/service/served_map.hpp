// The client service uses the map through these interfaces, so that it does not depend on config_map.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/api/group/consistency.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/api/node/client_session.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::service {

// Returns the members as clients may see them. An address that the claim avoids is empty.
[[nodiscard]] inline configuration without_avoided(configuration members, const machine_claim* claim) {
  for (std::vector<member>* const some :
       {&members.incoming, &members.outgoing, &members.learners, &members.learners_next})
    for (member& each : *some)
      if (claim && claim->avoids(each.address)) each.address.clear();
  return members;
}

// A lock that this member has for a client. Destroying it releases the lock. While it lives, an orderly end
// of the map leaves the lock to run out, since the client may still believe in it.
class client_lock {
 public:
  virtual ~client_lock() = default;
  [[nodiscard]] virtual std::uint64_t fence() const noexcept = 0;
  [[nodiscard]] virtual std::string_view place() const noexcept = 0;
  [[nodiscard]] virtual std::uint64_t revision() const noexcept = 0;
  [[nodiscard]] virtual std::chrono::nanoseconds time_to_live() const noexcept = 0;
  // For how long nobody else can get it, even if this member hears nothing more. 0: it is lost.
  [[nodiscard]] virtual std::chrono::nanoseconds left() const noexcept = 0;
};

// A client's lock request. Thread safety: the fields are set before it is handed over; the functions may
// be called from any thread.
class lock_request {
 public:
  std::string key;
  std::chrono::milliseconds time_to_live{};  // these three as in lock_options
  std::optional<std::chrono::milliseconds> wait;
  std::string who;
  // Called once, on any thread.
  std::function<void(const failure&, std::shared_ptr<client_lock>)> done;

  // Ends the wait. The lock may still be granted.
  void cancel() {
    const std::lock_guard lock(mutex_);
    cancelled_ = true;
    if (withdraw_) std::exchange(withdraw_, nullptr)();
  }
  // Registers the function with which cancel() ends the wait.
  void on_cancel(std::function<void()> withdraw) {
    const std::lock_guard lock(mutex_);
    if (cancelled_) return withdraw();
    withdraw_ = std::move(withdraw);
  }

 private:
  std::mutex mutex_;
  bool cancelled_ = false;
  std::function<void()> withdraw_;
};

// A member derives the verifier from a client's secret and role. The cluster stores it in the lease's row.
struct lease_key {
  std::uint64_t id = 0;
  std::uint64_t verifier = 0;
};
// A row describes a lease of a client or of a member.
struct lease_row {
  std::uint64_t verifier = 0;  // It is 0 for a member's lease.
  std::chrono::milliseconds time_to_live{};
  std::uint64_t fence_base = 0;
  bool revoked = false;
};

class served_partitions;

// All that the service needs of a relay, which only feeds readers. Threads: the service's.
class served_source {
 public:
  [[nodiscard]] virtual map_reader& state() = 0;
  [[nodiscard]] virtual bool ready() const = 0;
  [[nodiscard]] virtual node_status status() const = 0;
  virtual void report(event what) = 0;
  // Returns 0 if the timeline is unknown.
  [[nodiscard]] virtual timeline_id timeline() const { return {}; }
  // Returns the name of the cluster that this one was restored to replace, or an empty string.
  [[nodiscard]] virtual std::string replaces() const { return {}; }
  [[nodiscard]] virtual std::vector<former_member> former_members() const { return {}; }

 protected:
  ~served_source() = default;
};

// The functions are those of any_config_map. Threads: the service's, where each `done` runs, too, and never
// inside the call.
class served_map : public served_source {
 public:
  using write_done = std::function<void(std::error_code, const apply_result&)>;
  using commit_done = std::function<void(std::error_code, const commit_result&)>;
  using cluster_done = std::function<void(const failure&, version)>;
  using renewal_done = std::function<void(std::error_code, std::vector<std::uint64_t> alive)>;

  [[nodiscard]] virtual cluster_id cluster() const = 0;
  // Returns null unless the map is the config space of a partitioned cluster. The server calls it once.
  [[nodiscard]] virtual std::shared_ptr<served_partitions> partitions() { return nullptr; }
  // Returns why no client may write this key.
  [[nodiscard]] virtual failure check_write_key(std::string_view) const { return {}; }
  [[nodiscard]] virtual metrics measure() const = 0;
  virtual void count_refused_write(std::error_code why) = 0;
  // Returns whether the applications in the members have recently written 50 times a second or more. Writes
  // through this interface do not count. The service asks up to several times a millisecond.
  [[nodiscard]] virtual bool hosts_write() const noexcept = 0;

  [[nodiscard]] virtual result<std::vector<change>> history(std::string_view key) const = 0;
  [[nodiscard]] virtual result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                                             std::string_view prefix) const = 0;
  [[nodiscard]] virtual result<transaction> revert(std::string_view what, std::uint64_t to) const = 0;

  virtual void read_barrier(consistency freshness, std::function<void(std::error_code)> done) = 0;
  // `after` is that of protocol::write. If the leader cannot order writes, the error is format_unsupported.
  virtual void write(command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected,
                     const once& token, std::uint64_t after, write_done done) = 0;
  virtual void commit(const transaction& t, const once& token, std::uint64_t after, commit_done done) = 0;
  virtual void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
                       write_done done) = 0;
  virtual void lock(std::shared_ptr<lock_request> request) = 0;

  // Returns false while a member is known to be too old for clients' leases.
  [[nodiscard]] virtual bool offers_leases() const = 0;
  // Returns how many leases of the cluster belong to clients and readers.
  [[nodiscard]] virtual std::size_t client_leases() const = 0;
  // Reads a state that is at least as new as the last state() that the caller saw. The error is
  // session_expired if that state has no such lease.
  [[nodiscard]] virtual result<lease_row> find_lease(std::uint64_t id) const = 0;
  // Errors: bad_option.
  [[nodiscard]] virtual failure check_time_to_live(std::chrono::milliseconds time_to_live) const = 0;
  // The result has the lease's id as its revision, and the fence base as its previous_revision.
  virtual void open_lease(std::uint64_t verifier, std::chrono::milliseconds time_to_live,
                          write_done done) = 0;
  // Returns the ids of the leases that the leader has renewed after this call, in any order. The leader must
  // compare the verifiers. There are 1 to protocol::max_renewals leases, and their ids are distinct.
  virtual void renew_leases(std::vector<lease_key> leases, renewal_done done) = 0;
  // The service has checked that the caller may close or revoke the lease.
  virtual void close_lease(std::uint64_t id, write_done done) = 0;
  virtual void revoke_lease(std::uint64_t id, write_done done) = 0;

  // Returns microseconds since 1970.
  [[nodiscard]] virtual std::int64_t wall_time() const = 0;
  // Returns whether the peer was last heard with a release that cannot read `format`.
  [[nodiscard]] virtual bool is_old(node_id peer, format_number format) const = 0;
  virtual void send_control(node_id peer, std::string bytes) = 0;
  // The member's own catalog is stored, or cannot be stored, so the host's writes need not wait any longer.
  virtual void catalog_settled() {}
  // Makes measure() return these figures from now on.
  virtual void show(const control::figures& fleet) = 0;
  // Makes a linearizable read, and tells whether a write with this token can have no further effect. That is
  // false for an empty token.
  virtual void is_decided(const once& token, std::function<void(std::error_code, bool)> done) = 0;

  virtual void change_members(std::vector<member_change> changes, bool by_force, cluster_done done) = 0;
  virtual void transfer_leadership(node_id to, cluster_done done) = 0;
  // With a path it is a backup.
  virtual void take_snapshot(std::string path, cluster_done done) = 0;

 protected:
  ~served_map() = default;
};

}  // namespace confman::detail::service
