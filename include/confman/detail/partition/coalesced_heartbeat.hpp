// The beat: one message in which a host tells another of all their groups (docs/format/hosts.md).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Which replicas a message is between. It travels as message::group, since an envelope's incarnation is that
// of the host.
struct replica_route {
  group_id group;
  std::uint32_t generation = 0;  // of the sender
  std::uint32_t addressee = 0;   // tag_of() its incarnation; 0: any replica of the group on that host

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
  log_index commit;  // 0 in an answer
  std::uint64_t round = 0;
  std::int64_t clock = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(route, term, answer, commit, round, clock);
  }
};

// The sender leads this group and lets it rest. Its log ends at `commit`, and the receiver has all of it.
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

// Names a list of rest marks for ever.
struct quiesced_list_id {
  std::uint64_t boot = 0;  // of the host that made it
  std::uint64_t number = 0;

  friend bool operator==(const quiesced_list_id&, const quiesced_list_id&) = default;
};

struct coalesced_heartbeat {
  std::uint64_t sequence = 0;  // grows within a boot
  bool stopping = false;       // the sender wants to lead nothing
  quiesced_list_id mine;       // the sender's list for the receiver, which still holds
  quiesced_list_id yours;      // the receiver's list that the sender has
  // The list `mine`, by group, until the receiver has said that it has it.
  std::optional<std::vector<quiesced_group>> marks;
  std::vector<group_heartbeat> group_beats;
  // Microseconds since 1970, or 0: by the sender's own clock, and by the cluster's as it knows that.
  std::int64_t own_time = 0, cluster_time = 0;
};

[[nodiscard]] CONFMAN_DECL shared_bytes encode_beat(const coalesced_heartbeat& beat);
// Any bytes give a beat or errc::bad_frame.
[[nodiscard]] CONFMAN_DECL result<coalesced_heartbeat> decode_beat(std::string_view bytes);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/coalesced_heartbeat.ipp"
#endif
