// This half of the backup service captures the local replicas for any coordinator, and sends their blocks.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/partition/backup_messages.hpp"

namespace confman::detail {

class backup_captures {
 public:
  explicit backup_captures(backup_links& links) noexcept : links_(links) {}

  // Takes a `capture`, `read` or `keep` message.
  CONFMAN_DECL void receive(node_id from, const backup_message& request);
  CONFMAN_DECL void tick();
  // Encodes one block that a coordinator waits for. Returns false if there is none.
  CONFMAN_DECL bool encode_block();
  void clear() noexcept { backups_.clear(); }

  [[nodiscard]] bool idle() const noexcept { return backups_.empty(); }
  [[nodiscard]] CONFMAN_DECL std::size_t pinned() const noexcept;

 private:
  // The group's operations own themselves, because a pin may be released while they wait.
  using outcome = std::shared_ptr<std::optional<std::error_code>>;
  struct confirming_read;
  struct closing_write;

  struct pin {
    std::shared_ptr<timed_capture> capture;  // It is null until the linearizable read has ended.
    outcome waiting;                         // This belongs to that read, or to the closing write.
    tick_count close_at = 0;
    bool reported = false;
  };
  // All replicas encode a state into the same blocks, so a reader may begin at any block.
  struct reader {
    reader(std::uint32_t of, map_capture state) : section(of), encoder(std::move(state)) {}
    std::uint32_t section;
    state_encoder encoder;
    std::uint64_t encoded = 0;  // `block` is the last of this many.
    std::string block;
    std::optional<std::uint64_t> wanted;
  };
  struct pinned_backup {
    std::int64_t time = 0;
    tick_count heard_at = 0;
    std::map<std::uint32_t, pin> pins;  // The key is the section.
    std::unique_ptr<reader> reading;
  };
  using name = std::pair<node_id, std::uint64_t>;  // It holds the coordinator and its id for the backup.

  void capture(const name& of, const backup_message& request);
  void read(const name& of, pinned_backup* backup, const backup_message& request);
  // Returns false if the pin has failed.
  [[nodiscard]] bool advance(const name& of, std::int64_t time, std::uint32_t section, pin& p);
  void close(partition_id partition, std::int64_t time, pin& p);
  void report(const name& of, std::uint32_t section, const map_capture& state);

  backup_links& links_;
  std::map<name, pinned_backup> backups_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_captures.ipp"
#endif
