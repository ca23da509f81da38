// A client keeps this knowledge of its cluster across its own restart.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

struct cluster_memory {
  // The client had these options.
  std::string cluster_option{};
  std::vector<std::string> addresses_option{};

  // These identify the cluster.
  std::string name{};
  cluster_id id{};
  timeline_id timeline{};
  std::vector<std::uint64_t> incarnations{};

  std::vector<std::string> members{};    // The members have these addresses.
  std::vector<std::string> confirmed{};  // These configured addresses have led to the cluster.

  friend bool operator==(const cluster_memory&, const cluster_memory&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(cluster_option, addresses_option, name, id, timeline, incarnations, members, confirmed);
  }
};

}  // namespace confman::detail
