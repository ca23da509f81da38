// A coalesced heartbeat ("beat") is one message for all groups that two hosts share (docs/format/hosts.md).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A route names the replicas that exchange a message. It travels in message::group, because the envelope's
// incarnation is the host's.
struct replica_route {
  group_id group;
  std::uint32_t generation = 0;  // The sender's generation.
  std::uint32_t addressee = 0;   // The tag_of() the receiver's incarnation, or 0 for any replica.

  [[nodiscard]] static constexpr std::uint32_t tag_of(incarnation_id replica) noexcept {
    return replica ? static_cast<std::uint32_t>(replica.value() & 0x7FFFFF) | 0x800000 : 0;
  }
  [[nodiscard]] constexpr group_id packed() const noexcept {
    return group_id(group.value() | std::uint64_t{generation} << 16 | std::uint64_t{addressee} << 40);
  }
  [[nodiscard]] static constexpr replica_route unpack(group_id packed) noexcept {
    const std::uint64_t bits = packed.value();
    return {group_id(bits & 0xFFFF), static_cast<std::uint32_t>(bits >> 16 & 0xFFFFFF),
            static_cast<std::uint32_t>(bits >> 40)};
  }
};

// A heartbeat of a group that is awake, or the answer to one.
struct group_heartbeat {
  group_id route;
  term_t term;
  bool answer = false;
  log_index commit;  // It is 0 in an answer.
  std::uint64_t round = 0;
  std::int64_t clock = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(route, term, answer, commit, round, clock);
  }
};

// The sender leads this quiesced group. Its log ends at `commit`, and the receiver has all of it.
struct quiesced_group {
  group_id route;
  term_t term;
  log_index commit;

  friend bool operator==(const quiesced_group&, const quiesced_group&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(route, term, commit);
  }
};

// This id names a list of quiesced groups, and is never reused.
struct quiesced_list_id {
  std::uint64_t boot = 0;  // The boot number of the host that made the list.
  std::uint64_t number = 0;

  friend bool operator==(const quiesced_list_id&, const quiesced_list_id&) = default;
};

struct coalesced_heartbeat {
  std::uint64_t sequence = 0;  // It increases within a boot.
  bool stopping = false;       // The sender wants to lead no group.
  quiesced_list_id mine;       // The sender's current list for the receiver.
  quiesced_list_id yours;      // The receiver's list, as far as the sender has it.
  // The list `mine` is sent, sorted by group, until the receiver acknowledges it.
  std::optional<std::vector<quiesced_group>> marks;
  std::vector<group_heartbeat> group_beats;
  // The sender's own clock and its estimate of the cluster's time, in microseconds since 1970, or 0.
  std::int64_t own_time = 0, cluster_time = 0;
};

[[nodiscard]] CONFMAN_DECL shared_bytes encode_beat(const coalesced_heartbeat& beat);
// Decodes untrusted bytes. Errors: bad_frame.
[[nodiscard]] CONFMAN_DECL result<coalesced_heartbeat> decode_beat(std::string_view bytes);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/coalesced_heartbeat.ipp"
#endif
