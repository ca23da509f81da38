// The client service uses a host's partitioned keys through this interface, so that it does not depend on the
// host's node.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/api/partition/partitioned_results.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/detail/partition/backup/backup_stream.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail::service {

struct request_context;

// This is a client's watch on the host. Destroying it ends the watch.
class served_watch {
 public:
  virtual ~served_watch() = default;
  // Lets the partition deliver its next batch.
  virtual void taken(partition_id partition) = 0;
  // Asks for a batch without changes, which has the watch's position. That batch needs no taken().
  virtual void report_position() = 0;
};

// Threads: the service's thread calls the functions. Their handlers run on any thread, perhaps inside the
// call, and must not block.
class served_partitions {
 public:
  virtual ~served_partitions() = default;

  // Both are 0 until the host knows the shard map, and then never change.
  [[nodiscard]] virtual std::uint32_t count() const noexcept = 0;
  [[nodiscard]] virtual timeline_id timeline() const noexcept = 0;
  [[nodiscard]] virtual partitioned_status status() const = 0;

  // These call encode_health() and serve_on_host(). They are virtual, so that a program without a host
  // contains neither function.
  [[nodiscard]] virtual std::string encoded_health() const = 0;
  virtual void serve(const request_context& o, protocol::request_body&& asked) = 0;

  // Copies the request's views, and calls `done` once.
  virtual void route(route_request request, std::function<void(route_answer)> done) = 0;
  // Each partition delivers one batch at a time. Precondition: the keys and prefixes are valid.
  [[nodiscard]] virtual std::shared_ptr<served_watch> watch(
      partitioned_watch_options what, std::function<void(partitioned_batch)> deliver) = 0;
  // Calls `done` once, as soon as the shard map has the change.
  virtual void change(shard_change what, std::function<void(result<host_recovery_report>)> done) = 0;
  [[nodiscard]] virtual std::unique_ptr<backup_stream> backup(capture_timeout timeout) = 0;
};

}  // namespace confman::detail::service
