// The file consists of a line of text, a CRC32C of the rest, and the fields of cluster_memory. Later versions
// may append fields.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <random>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/detail/client/members_file.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

inline constexpr std::string_view members_file_mark = "confman client members 1\n";
inline constexpr std::uint64_t max_members_file_bytes = std::uint64_t{1} << 20;

CONFMAN_DECL loaded_members load_members(const std::string& path) {
  const auto leave_alone = [](const std::string& why) {
    return loaded_members{std::nullopt, {errc::storage_failed, why}, false};
  };
  if (!name_is_taken(path)) return {};
  const result<std::filesystem::path> native = to_path(path);
  if (std::error_code error; !native || !std::filesystem::is_regular_file(*native, error))
    return leave_alone("it is not a regular file");
  native_file_system disk;
  result<native_file_system::file> file = disk.open_file(path, open_mode::existing);
  if (!file) return leave_alone("this process can't open it for reading and writing");
  const result<std::uint64_t> size = disk.size(*file);
  std::string bytes(static_cast<std::size_t>(size ? std::min(*size, max_members_file_bytes) : 0), '\0');
  if (!size || !disk.read(*file, 0, bytes)) return leave_alone("it can't be read");
  if (bytes.empty()) return {};
  if (!bytes.starts_with(members_file_mark.substr(0, bytes.size())))
    return leave_alone("it is not a file that a confman client has written");

  const std::string_view rest =
      std::string_view(bytes).substr(std::min(bytes.size(), members_file_mark.size()));
  bounded_reader in(rest);
  std::uint32_t checksum = 0;
  cluster_memory memory;
  in(checksum);
  if (in.ok() && checksum == crc32c(rest.substr(sizeof checksum)) && in(memory).ok())
    return {std::move(memory)};
  return {std::nullopt, {errc::storage_failed, "it is damaged"}};
}

CONFMAN_DECL failure save_members(const std::string& path, const cluster_memory& memory) {
  std::string body, all(members_file_mark);
  bounded_writer{body}(memory);
  bounded_writer{all}(crc32c(body));
  all += body;

  // The file system's own messages are about a member's data directory.
  const std::string directory = without_slashes(split_path(path).first);
  if (const std::string why = why_not_writable(directory); !why.empty())
    return {errc::storage_failed, directory + ": " + why};
  // Several processes may share the file, so each has a draft of its own.
  native_file_system disk;
  return replace_file(disk, path, all, '.' + std::to_string(std::random_device{}()) + ".new");
}

}  // namespace confman::detail
