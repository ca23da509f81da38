// The client service uses the map through these interfaces, so that it does not depend on config_map.
#pragma once

#include <chrono>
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
#include "confman/detail/map/map_reader.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::service {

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

// All that the service needs of a relay, which only feeds readers. Threads: the service's.
class served_source {
 public:
  [[nodiscard]] virtual map_reader& state() = 0;
  [[nodiscard]] virtual bool ready() const = 0;
  [[nodiscard]] virtual node_status status() const = 0;
  virtual void report(event what) = 0;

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

  [[nodiscard]] virtual cluster_id cluster() const = 0;
  [[nodiscard]] virtual metrics measure() const = 0;
  virtual void count_refused_write(std::error_code why) = 0;

  [[nodiscard]] virtual result<std::vector<change>> history(std::string_view key) const = 0;
  [[nodiscard]] virtual result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                                             std::string_view prefix) const = 0;
  [[nodiscard]] virtual result<transaction> revert(std::string_view what, std::uint64_t to) const = 0;

  virtual void read_barrier(consistency freshness, std::function<void(std::error_code)> done) = 0;
  virtual void write(command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected,
                     const once& token, write_done done) = 0;
  virtual void commit(const transaction& t, const once& token, commit_done done) = 0;
  virtual void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
                       write_done done) = 0;
  virtual void lock(std::shared_ptr<lock_request> request) = 0;

  virtual void change_members(std::vector<member_change> changes, bool by_force, cluster_done done) = 0;
  virtual void transfer_leadership(node_id to, cluster_done done) = 0;
  // With a path it is a backup.
  virtual void take_snapshot(std::string path, cluster_done done) = 0;

 protected:
  ~served_map() = default;
};

}  // namespace confman::detail::service
