// A shared round is one message with the appends, acknowledgements and commit indexes of all partitions that
// two hosts have in common (docs/format/hosts.md). Each partition keeps its own log, term and members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/message.hpp"
#include "confman/config.hpp"

namespace confman::detail {

inline constexpr std::uint8_t round_service_number = 6;  // of a host_message
inline constexpr format_number round_format = 3;         // Older hosts ignore the service.

// This class collects the next round for one peer, and keeps its buffer between rounds.
class round_writer {
 public:
  // A larger append has a message of its own, which refers to its payloads instead of copying them.
  static constexpr std::size_t max_append_bytes = 16 << 10;

  // Adds a message, whose `group` is its route. Returns false if a round can't carry it.
  [[nodiscard]] CONFMAN_DECL bool add(const message& m);
  [[nodiscard]] bool empty() const noexcept { return bytes_.empty(); }
  // Returns true if the round should be sent before more is added.
  [[nodiscard]] bool full() const noexcept { return bytes_.size() >= 4 * max_append_bytes; }
  // Returns the round's bytes, and begins the next round.
  [[nodiscard]] CONFMAN_DECL shared_bytes take();

 private:
  std::string bytes_;
};

// This class decodes a round from untrusted bytes, which must outlive it.
class round_reader {
 public:
  // The block size of a packer for read().
  static constexpr std::size_t block_bytes = 16 << 10;

  CONFMAN_DECL explicit round_reader(std::string_view bytes) noexcept;

  // Returns the route of the next message. It returns nothing at the end, and after a malformed message.
  [[nodiscard]] CONFMAN_DECL std::optional<group_id> next_route() const noexcept;
  // Replaces the group, the term and the body of `m` by those of the next message. Returns false if that is
  // malformed. Payloads are copied, so that one partition's log never keeps a whole round in memory. Small
  // ones go into `packer`, unless it is null. If each call gets the same `m`, the entries share one vector.
  [[nodiscard]] CONFMAN_DECL bool read(message& m, shared_bytes::packer* packer);
  // Returns true if all bytes were read, and none was wrong.
  [[nodiscard]] bool complete() const noexcept { return ok_ && rest_.empty(); }

 private:
  [[nodiscard]] bool read_append(append_request& out, shared_bytes::packer* packer);
  // Returns null if fewer bytes remain.
  [[nodiscard]] const char* take(std::size_t size) noexcept;

  std::string_view rest_;
  bool ok_;
  std::vector<entry> spare_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/shared_round.ipp"
#endif
