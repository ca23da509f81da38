// A backup of a partitioned cluster is pulled as a stream of the file's bytes.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "confman/api/partition/partitioned_backup_result.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// If it is set, it shortens the time for which a backup waits until every partition is captured.
using capture_timeout = std::optional<std::chrono::milliseconds>;

// The next bytes of a backup file. A chunk is never empty, and has at most 257 KiB.
struct backup_chunk {
  std::string bytes;
  std::uint64_t offset = 0;    // The chunk begins at this offset of the file.
  std::uint64_t estimate = 0;  // The file's expected size is at least the chunk's end, and exact if `last`.
  bool last = false;
  version config;                     // The file holds the config space at this version.
  partitioned_backup_result summary;  // Only the last chunk has it.
};

// Errors: busy (this host is sending too many backups), no_leader (the message names the partition or the
// directory group), format_unsupported (it names the hosts of release 0.2.0), timed_out (the stream was not
// pulled for a minute), stopped. An error ends the stream.
using backup_handler = std::function<void(result<backup_chunk>)>;

// Any thread may use a stream. Destroying it cancels the backup, and a waiting handler then gets `stopped`.
class backup_stream {
 public:
  virtual ~backup_stream() = default;
  // Requests the next chunk. The first call takes the backup. `done` is called once, on any thread, and must
  // not block. Precondition: no call is waiting, and the stream has not ended.
  virtual void next(backup_handler done) = 0;
};

}  // namespace confman::detail
