// These functions use features of a real disk that the file_system concept does not require.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "confman/detail/storage/file_paths.hpp"
#include "confman/storage/file_system.hpp"

#if defined(__linux__)
#include <fcntl.h>
#endif

namespace confman::detail {

// Returns the bytes that the directory's volume has free, or nothing if the file system cannot tell.
template <class FileSystem>
[[nodiscard]] std::optional<std::uint64_t> free_bytes([[maybe_unused]] FileSystem& fs,
                                                      [[maybe_unused]] const std::string& directory) {
  if constexpr (std::is_same_v<FileSystem, native_file_system>)
    return available_bytes(directory);
  else if constexpr (requires { fs.free_bytes_for_confman(); })
    return fs.free_bytes_for_confman();
  else
    return std::nullopt;
}

template <class FileSystem>
[[nodiscard]] bool lacks_space(FileSystem& fs, const std::string& directory, std::uint64_t bytes) {
  return free_bytes(fs, directory).value_or(bytes) < bytes;
}

// Asks that the next read of the file's first `bytes` come from the disk. Linux keeps dirty and partial
// pages.
template <class File>
void drop_cached([[maybe_unused]] File& file, [[maybe_unused]] std::uint64_t bytes) noexcept {
#if defined(__linux__)
  if constexpr (std::is_same_v<File, posix_file_system::file>)
    (void)::posix_fadvise(file.descriptor(), 0, static_cast<off_t>(bytes), POSIX_FADV_DONTNEED);
#endif
}

}  // namespace confman::detail
