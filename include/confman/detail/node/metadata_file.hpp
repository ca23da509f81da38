// A member or host keeps its cluster_metadata in a file of its data directory, which older releases ignore.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/error.hpp"
#include "confman/storage/file_system.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

inline constexpr const char* metadata_file_name = "metadata";

// A missing or damaged file counts as empty. A restore leaves the predecessor's name in a file of its own.
template <file_system FileSystem>
[[nodiscard]] cluster_metadata load_metadata(FileSystem& fs, const std::string& directory,
                                             incarnation_id incarnation) {
  const auto bytes = detail::read_small_file(fs, directory + '/' + metadata_file_name);
  cluster_metadata known = decode_metadata(bytes.value_or(""), incarnation).value_or(cluster_metadata{});
  if (auto name = detail::read_small_file(fs, directory + "/replaces");
      name && name->size() <= max_replaces_bytes)
    known.replaces = *std::move(name);
  return known;
}

// Replaces the file atomically and durably. Errors: storage_failed, after which the member can continue;
// sync_failed.
template <file_system FileSystem>
[[nodiscard]] failure store_metadata(FileSystem& fs, const std::string& directory, std::string_view bytes) {
  const failure f =
      detail::replace_file(fs, directory + '/' + metadata_file_name, bytes, ".new", errc::sync_failed);
  if (!f) return {};
  return {f.code == errc::sync_failed ? errc::sync_failed : errc::storage_failed,
          "the cluster's timeline and its members' formats were not stored: " + f.what};
}

}  // namespace confman::detail
