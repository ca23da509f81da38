// A backup's coordinator and the hosts that capture for it exchange these messages (docs/format/backup.md).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/partition/backup/backup_options.hpp"
#include "confman/detail/partition/backup/backup_stream.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

enum class backup_step : std::uint8_t {
  capture,   // Capture the section at `time`, which is at most `number` ticks ahead.
  read,      // Send block `number` of the section.
  keep,      // Keep the captures from this section on, and release the others.
  captured,  // The host has `state`, of about `number` bytes.
  late,      // The replica has passed the time, and is at `time` now.
  refused,   // The host keeps too many backups, or does not have the capture that is being read.
  block,     // This is block `number` of the section.
};
template <>
inline constexpr std::uint64_t last_enumerator<backup_step> = static_cast<std::uint64_t>(backup_step::block);

struct backup_message {
  static constexpr std::uint8_t current_version = 1;
  static constexpr std::uint32_t no_section = 0xFFFFFFFF;

  backup_step step = backup_step::keep;
  std::uint64_t backup = 0;  // The coordinator chooses a new id for each time that it tries.
  std::uint32_t section = 0;
  std::uint64_t number = 0;
  std::int64_t time = 0;
  backup_section state{};
  bool last = false;
  shared_bytes bytes{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(step, backup, section, number, time, state, last, bytes);
  }
};

// The two halves of the backup service share these means.
class backup_links {
 public:
  backup_links(const backup_options& given, host& on, hybrid_clock& time)
      : options(given), below(on), clock(time) {}

  const backup_options options;
  host& below;
  hybrid_clock& clock;
  std::deque<std::pair<node_id, backup_message>> inbox;
  bool used_host = false;  // The host has got input, so it must be pumped.

  void send(node_id to, backup_message what) {
    if (to == below.self()) return void(inbox.emplace_back(to, std::move(what)));
    std::string bytes;
    bounded_writer out(bytes);
    out(backup_message::current_version, what);
    below.send(to, backup_service_number, shared_bytes::copy(bytes));
    used_host = true;
  }
  // Drops a malformed message. The coordinator repeats its requests, and finally reports the partition.
  void receive(node_id from, shared_bytes bytes) {
    bounded_reader in(std::move(bytes));
    std::uint8_t written = 0;
    backup_message what;
    in(written, what);
    if (in.complete() && written == backup_message::current_version)
      inbox.emplace_back(from, std::move(what));
  }

  [[nodiscard]] tick_count ticks(std::chrono::microseconds time) const noexcept {
    return static_cast<tick_count>(time / options.tick) + 1;
  }
  [[nodiscard]] tick_count election() const noexcept { return below.options().group.raft.election_ticks; }
  // A backup fails, and its captures expire, after this long without progress.
  [[nodiscard]] tick_count progress_timeout() const noexcept {
    return std::max(15 * election(), ticks(std::chrono::seconds(10)));
  }
};

}  // namespace confman::detail
