// What a member knows about its cluster beyond the log, and the file in which it keeps that.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/config.hpp"

namespace confman::detail {

// This format has added metadata notices, ordered writes and the renewal of clients' leases. A member sends
// those messages to every peer that reads it, whatever the cluster writes.
inline constexpr format_number extended_messages_format = 3;

using member_format = metadata_notice::member_format;

// A former member's secret still authenticates the client sessions that were opened with it.
struct former_member {
  node_id id;
  incarnation_id incarnation;

  friend bool operator==(const former_member&, const former_member&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, incarnation);
  }
};

// Raft needs none of this. A member that has lost it learns it again from its peers.
struct cluster_metadata {
  // The data directory has taken part in the bootstrap, so its log shows the timeline.
  bool founder = false;
  timeline_id timeline;
  std::string replaces;
  std::vector<member_format> formats;
  // With options.auto_join, the data directory began empty and has not finished joining. Peers cannot tell a
  // member this: without the flag, a member that restarts as a learner stays one.
  bool joining = false;
  std::vector<node_id> listed{};        // sole_voter_guard does not wait for these members.
  std::vector<former_member> former{};  // Each of these has had the lowest id, the latest last.

  friend bool operator==(const cluster_metadata&, const cluster_metadata&) = default;
};

// Returns the bytes of the file, which belongs to one data directory (docs/format/log.md).
[[nodiscard]] CONFMAN_DECL std::string encode_metadata(const cluster_metadata& known,
                                                       incarnation_id directory);
// Returns nothing if the bytes are damaged, or belong to another data directory.
[[nodiscard]] CONFMAN_DECL std::optional<cluster_metadata> decode_metadata(std::string_view bytes,
                                                                           incarnation_id directory);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/cluster_metadata.ipp"
#endif
