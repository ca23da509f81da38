// This half of the backup service chooses the time of one backup, and turns its captures into a stream.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/backup_messages.hpp"

namespace confman::detail {

// Stamps rise within a partition, and each step of a two-phase commit has a later stamp than the steps that
// it depends on. So the states of all partitions at one time are consistent. Every replica captures its
// state, and the coordinator can therefore continue with another one in the middle of a section.
class backup_coordinator {
 public:
  // `seed` must not repeat on this host, even after a restart.
  CONFMAN_DECL backup_coordinator(backup_links& links, std::uint64_t seed, capture_timeout timeout);

  // Takes a `captured`, `late`, `refused` or `block` message. It ignores those of other backups.
  CONFMAN_DECL void receive(node_id from, const backup_message& answer);
  CONFMAN_DECL void tick();
  // Returns the next chunk or the error, if there is one yet, and requests the chunk after it.
  [[nodiscard]] CONFMAN_DECL std::optional<result<backup_chunk>> take();
  // Tells the hosts to release their captures.
  CONFMAN_DECL void release();

 private:
  struct source {
    std::vector<node_id> holders;  // These hosts have the capture. The first one is read.
    std::set<node_id> late;
    node_id full;  // This host has refused, because it keeps too many backups.
  };

  void begin_attempt();
  void ask(std::uint32_t section);
  void captured(node_id from, const backup_message& answer);
  void late(node_id from, const backup_message& answer);
  void got_block(const backup_message& answer);
  void request_block();
  void emit(std::string bytes, bool last);
  void fail(errc code, const std::string& why);
  void fail_to_capture();
  void tick_capturing(tick_count now);
  // Returns the hosts that should capture the section.
  [[nodiscard]] std::vector<node_id> hosts_of(std::uint32_t section) const;
  [[nodiscard]] bool is_too_old(node_id id) const;

  backup_links& links_;
  std::uint64_t id_;
  tick_count lead_;      // The backup's time is this far ahead when an attempt begins.
  tick_count deadline_;  // The backup fails then, unless it has made progress.
  tick_count resend_at_ = 0, keep_at_ = 0;
  std::optional<tick_count> retry_at_;  // Unless all partitions are captured, a later time is tried then.
  std::uint64_t estimate_ = 0;
  backup_manifest manifest_;
  std::vector<source> sources_;
  std::size_t uncaptured_ = 0;
  std::set<node_id> asked_;

  bool streaming_ = false;
  backup_encoder encoder_;
  std::uint32_t section_ = 0;  // The next block belongs to this section.
  std::uint64_t block_ = 0, offset_ = 0;
  bool waits_ = false;  // A request for that block is under way.
  bool ended_ = false;
  std::optional<result<backup_chunk>> ready_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_coordinator.ipp"
#endif
