// A member or host keeps its cluster_metadata in a file of its data directory, which older releases ignore.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/node/expected_cluster.hpp"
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
  const auto failed = [](errc code, const failure& why) {
    return failure(code, "the cluster's timeline and its members' formats were not stored: " + why.what);
  };
  const std::string path = directory + '/' + metadata_file_name, aside = path + ".new";
  {
    auto file = fs.open_file(aside, open_mode::create);
    if (!file) return failed(errc::storage_failed, file.error());
    if (const failure f = fs.resize(*file, 0)) return failed(errc::storage_failed, f);
    if (const failure f = fs.write(*file, 0, {&bytes, 1})) return failed(errc::storage_failed, f);
    if (const failure f = fs.sync(*file)) return failed(errc::sync_failed, f);
  }
  if (const failure f = fs.rename(aside, path)) return failed(errc::storage_failed, f);
  const failure f = fs.sync_directory(directory);
  return f ? failed(errc::sync_failed, f) : f;
}

}  // namespace confman::detail
