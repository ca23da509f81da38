// This class connects a host's backup service to other threads and to files.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/async/background_thread.hpp"
#include "confman/detail/partition/backup/backup_service.hpp"

namespace confman::detail {

// Create it with std::make_shared. Requests that arrive before begin() wait for it, or for close().
class host_backups : public std::enable_shared_from_this<host_backups> {
 public:
  using file_handler = std::function<void(result<partitioned_backup_result>)>;

  // `wake` makes the Raft thread call pump() soon. It is called on any thread, but never after close().
  explicit host_backups(std::function<void()> wake) : wake_(std::move(wake)) {}

  // --- any thread

  // Returns a stream, which may outlive the node.
  [[nodiscard]] CONFMAN_DECL std::unique_ptr<backup_stream> open(capture_timeout timeout);
  // Writes a backup to a new file, and calls `done` once, on any thread. After an error there is no file.
  // Errors: those of backup_handler, bad_option (the file exists), storage_failed, operation_aborted.
  CONFMAN_DECL void write(std::uint64_t operation, std::string path, file_handler done);
  // Cancels the write() with this number, if there is one.
  CONFMAN_DECL void cancel(std::uint64_t operation);

  // --- the Raft thread

  // `below` and `clock` must stay valid until close().
  void begin(const backup_options& options, host& below, hybrid_clock& clock) {
    service_.emplace(options, below, clock);
  }
  void receive(node_id from, shared_bytes&& bytes) {
    if (service_) service_->receive(from, std::move(bytes));
  }
  // Call this after each pump of the router. It returns true if both must be pumped again.
  CONFMAN_DECL bool pump();
  [[nodiscard]] bool needs_every_tick() const noexcept { return service_ && service_->quiet_ticks() == 1; }
  // Fails all backups with `stopped`, and waits until their files are removed. It may be called repeatedly.
  CONFMAN_DECL void close();

 private:
  class stream;
  class file_job;
  struct request {
    std::uint64_t stream = 0;
    backup_handler done;  // A request without a handler closes the stream.
    capture_timeout timeout{};
  };

  CONFMAN_DECL void send(request what);
  [[nodiscard]] CONFMAN_DECL std::vector<request> take_requests();
  CONFMAN_DECL void serve(backup_service& service, request what);

  const std::function<void()> wake_;
  std::mutex mutex_;  // It guards the next three fields.
  std::vector<request> requests_;
  std::map<std::uint64_t, std::weak_ptr<file_job>> jobs_;  // The key is the operation's number.
  bool closed_ = false;
  std::atomic<std::uint64_t> streams_{0};
  std::atomic<bool> has_requests_{false};
  std::optional<backup_service> service_;
  std::map<std::uint64_t, std::uint64_t> opened_;  // It maps a stream's number to its id in the service.
  background_thread files_{"confman backup"};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_backups.ipp"
#endif
