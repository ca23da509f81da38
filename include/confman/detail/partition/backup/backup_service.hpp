// The backup service takes a consistent backup of all partitions while writes continue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "confman/api/core/shared_bytes.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/partition/backup/backup_options.hpp"
#include "confman/detail/partition/backup/backup_stream.hpp"

namespace confman::detail {

class host;

// The service has no I/O, threads or clocks, and docs/format/backup.md explains its protocol. Every host runs
// one: it coordinates the backups that are pulled here, and captures the local replicas for any coordinator.
//
// Call pump() after each pump() of the router or host, and no later than quiet_ticks() ticks from now. It
// reads the time from the host. An idle service does nothing. Handlers run inside pump() or stop(), and may
// call pull() and close().
class backup_service {
 public:
  // `clock` is the router's. It and `below` must outlive the service.
  CONFMAN_DECL backup_service(const backup_options& options, host& below, hybrid_clock& clock);
  backup_service(const backup_service&) = delete;
  backup_service& operator=(const backup_service&) = delete;
  // Drops the waiting handlers without calling them.
  CONFMAN_DECL ~backup_service();

  // Begins a backup and returns the stream's id. Errors: busy, stopped.
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> open(capture_timeout timeout = {});
  // Requests the stream's next chunk. After the last chunk or an error, the stream is closed. Precondition:
  // no handler of this stream is waiting.
  CONFMAN_DECL void pull(std::uint64_t stream, backup_handler done);
  // Cancels the stream if it is open. A waiting handler gets `stopped`.
  CONFMAN_DECL void close(std::uint64_t stream);

  // Takes a message for backup_service_number. It only takes notes, so a host_listener may call it.
  CONFMAN_DECL void receive(node_id from, shared_bytes&& bytes);
  // Returns true if the host and this service must be pumped again. One call encodes at most one block.
  CONFMAN_DECL bool pump();
  // Returns the largest tick_count while the service is idle.
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const noexcept;
  // Fails all streams with `stopped`, and releases all captures.
  CONFMAN_DECL void stop();

  // Returns how many captures of partitions this host keeps or waits for.
  [[nodiscard]] CONFMAN_DECL std::size_t pinned() const noexcept;

 private:
  struct parts;
  std::unique_ptr<parts> parts_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_service.ipp"
#endif
