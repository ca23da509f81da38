// The cluster, as the commands ask it. confman::client and Asio stay in cluster.cpp and surveys.cpp, so the
// other files compile quickly. A call that returns no failure throws it, as command_error or
// failure_exception.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/detail/control/answer_to.hpp"
#include "confman/transaction.hpp"
#include "hosts/host_health.hpp"
#include "invocation.hpp"
#include "keys/model.hpp"
#include "text/amounts.hpp"

namespace confman::cli {

namespace control = detail::control;

// Returns the checks that the command's writes skip.
[[nodiscard]] control::skipped_checks skipped_checks_of(const invocation& asked);

struct list_request {
  std::string prefix;
  bool values = false;
  bool one_level = false;
  std::uint64_t limit = 0;  // 0: none
  std::function<void(std::uint64_t keys)> progress{};
  std::optional<std::uint64_t> revision{};  // It overrides --revision.
};

// How a write ended.
struct written {
  failure error{};
  std::uint64_t revision = 0;
  bool existed = true;       // of a plain erase
  std::string failed_key{};  // An expectation of this key made a transaction fail.
};

// A commit in several partitions has no revision and no partition.
struct committed : commit_result {
  std::optional<std::uint32_t> partition{};
};

// All run on another thread, and must not throw.
struct watch_listener {
  std::function<void(const std::vector<key_change>& changes, timeline_id timeline)> on_changes;
  std::function<void(const partition_changes&)> on_partition;
  std::function<void(const failure&)> on_end;
};

struct granted_lock {
  std::uint64_t fence = 0;
  std::string place;  // the key that stands for it, and its revision
  std::uint64_t revision = 0;
};

// What has become of an announced key so far.
struct announced_key {
  std::uint64_t first_revision = 0;  // It is 0 until the key has been created.
  bool exists = false;
  bool withdrawn = false;  // The work has ended. If the key still exists, it ends with its lease.
  // These three describe the latest attempt to create it.
  bool occupied = false;
  failure delay{};    // The cluster was unavailable.
  failure refusal{};  // Another attempt would fail too.
};

class cluster {
 public:
  // Connects to nothing yet. Reads obey the flags --revision and --stale. list(), diff() and watch()
  // leave out the layout records, unless they are asked for a prefix among those.
  // on_unserved() runs on another thread when no member has served the watch for some seconds, and when that
  // ends.
  explicit cluster(const invocation& asked, const std::function<void()>& on_unserved = {});
  ~cluster();

  // Makes the call that another thread waits in fail, and all later ones.
  void close();

  // Asks once, in a way that every release understands.
  [[nodiscard]] bool is_partitioned();
  // Returns whether the calls below use partitioned keys. Throws if the flags contradict that.
  [[nodiscard]] bool on_partitions();
  // Returns nothing unless on_partitions().
  [[nodiscard]] std::optional<std::uint32_t> partition_of(std::string_view key);
  // Returns whether the other space of a partitioned cluster has this key or, if `name` ends with '/', keys
  // below it. It is false also if that can't be found out: it serves hints.
  [[nodiscard]] bool other_space_has(const std::string& name);

  [[nodiscard]] std::optional<item> get(const std::string& key);
  [[nodiscard]] std::optional<item> get_at(const std::string& key, std::uint64_t revision);
  [[nodiscard]] key_list list(const list_request& what);
  // False also if that can't be found out: it serves hints.
  [[nodiscard]] bool has_keys_below(const std::string& directory);
  // Returns whether the role may read all keys or administer the cluster.
  [[nodiscard]] bool sees_everything();

  [[nodiscard]] std::vector<key_change> history(const std::string& key);
  // Of one key, or of the keys below a directory.
  [[nodiscard]] std::vector<key_change> diff(const std::string& what, std::uint64_t from, std::uint64_t to);
  // Returns the transactions that restore a key or directory, in the order of the keys. Unlike diff(), it can
  // use the durable history. The cluster must be upgraded.
  [[nodiscard]] std::vector<transaction> revert(const std::string& what, std::uint64_t to);
  [[nodiscard]] std::uint64_t oldest_revision();
  // The newest; `key` is any that the client may read.
  [[nodiscard]] std::uint64_t revision(const std::string& key);

  // Returns whether the cluster can store catalogs. It asks only once, in a way that every release
  // understands.
  [[nodiscard]] bool is_upgraded();
  // Returns holds(), which may use is_upgraded() and the catalogs. A member gives those from its own copy, so
  // if the result is false, this asks again after a linearizable read.
  [[nodiscard]] bool holds_now(const std::function<bool()>& holds);
  // Returns the actor that the members record for a client certificate, or "" if the command has none.
  [[nodiscard]] std::string certified_actor() const;
  // Sends a request about catalogs, the fleet or rollouts. With --stale, any member may answer it.
  template <class Request>
  [[nodiscard]] result<typename Request::answer> ask(Request request, bool needs_leader = true) {
    return control::answer_to<Request>(ask_any(control::request(std::move(request)), needs_leader));
  }

  // Prepares a write. If that goes to the config space, it also sends these requests, all at once. The next
  // ask() of each request returns that answer.
  void ask_before_write(const std::vector<control::request>& requests);
  // Makes ask() send those requests again.
  void forget_early_answers();

  // Without a transaction. No value: erase.
  [[nodiscard]] written write(const std::string& key, const std::optional<std::string>& value,
                              std::optional<std::uint64_t> if_revision);
  [[nodiscard]] committed commit(const transaction& t, failure& error);

  // Returns the revision after which the listener is told of each change, until this object is destroyed.
  resume_point watch(watch_options what, watch_listener listener);
  partition_position watch(partitioned_watch_options what, watch_listener listener);

  // Calls go_on() again and again while it waits; what that throws ends the wait. One lock at a time.
  [[nodiscard]] granted_lock lock(const std::string& key, const std::string& who,
                                  std::optional<std::chrono::milliseconds> wait,
                                  std::chrono::milliseconds time_to_live, const std::function<void()>& go_on);
  [[nodiscard]] bool lock_is_held(std::chrono::milliseconds margin) const;
  [[nodiscard]] failure unlock();
  [[nodiscard]] std::optional<item> holder(const std::string& key);

  // As get(), but calls go_on() again and again while it waits; what that throws ends the wait.
  [[nodiscard]] std::optional<item> get(const std::string& key, const std::function<void()>& go_on);
  // These two work in the background. If announce() is called, it must be this object's first call.
  void announce(const std::string& key, const std::string& value, std::chrono::milliseconds time_to_live);
  void withdraw(const std::string& key);
  [[nodiscard]] announced_key announcement() const;
  // From now on, prints the problems of that work to standard error.
  void tell_problems();
  // The leased keys that begin with `prefix`, in the order of in_queue_order().
  [[nodiscard]] std::vector<leased_key> leases(const std::string& prefix);
  [[nodiscard]] failure revoke(const std::string& lock, std::uint64_t fence);

  // What the leader says of itself, or else the member that is furthest ahead.
  [[nodiscard]] node_status overview();
  // The id of the node that answers there; 0: none does.
  [[nodiscard]] node_id node_at(const std::string& address);
  // Asks all members, side by side. If none answers, it tries again until --timeout.
  [[nodiscard]] survey ask_members();
  // The same, and asks again where examine() needs it: for hashes of one revision, and about slow disks.
  [[nodiscard]] survey ask_all();
  [[nodiscard]] member_report ask_one(const std::string& address);
  // Returns once the shard map has the change. Only a recovery fills in the report.
  [[nodiscard]] result<host_recovery_report> change_hosts(const detail::shard_change& change);
  // Returns security::authority_id() of the command's own certificate, or 0 without TLS.
  [[nodiscard]] std::uint64_t authority_id() const;
  void change_members(const member_change& change, bool force);
  void transfer_leadership(std::uint64_t to);
  // `progress` runs on another thread. After go_on() has thrown, this object can only be destroyed.
  void backup(const std::string& path, const std::function<void(std::uint64_t, std::uint64_t)>& progress,
              const std::function<void()>& go_on);

 private:
  [[nodiscard]] result<control::answer> ask_any(const control::request& request, bool needs_leader);

  struct state;
  void require_data(std::uint64_t revision);
  std::unique_ptr<state> state_;
};

}  // namespace confman::cli
