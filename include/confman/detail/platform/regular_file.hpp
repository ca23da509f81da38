// Files that people name, and that are only read: configuration, certificates, backups. Paths are UTF-8.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>

#if defined(_WIN32)
#include "confman/detail/platform/windows_files.hpp"
#else
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>
#endif

namespace confman::detail {

// regular_file::open() never waits for a pipe. Its errors: is_a_directory, also for a pipe or a device, and
// the system's codes. read() sets `count` to 0 at the file's end. After release() the caller closes the file.
//
// reason_of() is error.message() in UTF-8.
#if defined(_WIN32)

// The codes that callers compare become the same as on other systems; the standard libraries differ in that.
[[nodiscard]] inline std::error_code code_of_windows(DWORD error) {
  switch (error) {
    case ERROR_SUCCESS:
      return {};
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
      return std::make_error_code(std::errc::no_such_file_or_directory);
    case ERROR_ACCESS_DENIED:
      return std::make_error_code(std::errc::permission_denied);
    case ERROR_DISK_FULL:
    case ERROR_HANDLE_DISK_FULL:
      return std::make_error_code(std::errc::no_space_on_device);
    case ERROR_CRC:
    case ERROR_IO_DEVICE:
      return std::make_error_code(std::errc::io_error);
    default:
      return {static_cast<int>(error), std::system_category()};
  }
}

[[nodiscard]] inline std::string reason_of(std::error_code error) {
  return error.category() == std::system_category() ? windows_files::reason(static_cast<DWORD>(error.value()))
                                                    : error.message();
}

class regular_file {
 public:
  [[nodiscard]] std::error_code open(const std::string& path) {
    const result<std::wstring> place = extended_path(path);
    if (!place) return code_of_windows(ERROR_INVALID_NAME);
    // Others may replace the file meanwhile, as they may elsewhere.
    if (const DWORD error = windows_files::open(handle_, *place, GENERIC_READ, windows_files::share_all,
                                                OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS))
      return code_of_windows(error);
    BY_HANDLE_FILE_INFORMATION about{};
    const bool on_disk = ::GetFileType(handle_.get()) == FILE_TYPE_DISK;
    if (on_disk && !::GetFileInformationByHandle(handle_.get(), &about))
      return code_of_windows(::GetLastError());
    if (!on_disk || (about.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0)
      return std::make_error_code(std::errc::is_a_directory);
    size_ = std::uint64_t{about.nFileSizeHigh} << 32 | about.nFileSizeLow;
    return {};
  }
  [[nodiscard]] std::error_code read(char* into, std::size_t& count) {
    DWORD got = 0;
    const BOOL done = ::ReadFile(handle_.get(), into, static_cast<DWORD>(count), &got, nullptr);
    count = got;
    return code_of_windows(windows_files::error_unless(done));
  }
  [[nodiscard]] std::uint64_t size() const noexcept { return size_; }
  [[nodiscard]] void* release() noexcept { return handle_.release(); }

 private:
  windows_files::handle handle_;
  std::uint64_t size_ = 0;
};

#else

[[nodiscard]] inline std::string reason_of(std::error_code error) {
  return error.message();
}

class regular_file {
 public:
  regular_file() = default;
  regular_file(const regular_file&) = delete;
  regular_file& operator=(const regular_file&) = delete;
  ~regular_file() {
    if (descriptor_ >= 0) ::close(descriptor_);
  }

  [[nodiscard]] std::error_code open(const std::string& path) {
    descriptor_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat about {};
    if (descriptor_ < 0 || ::fstat(descriptor_, &about) != 0) return {errno, std::generic_category()};
    if (!S_ISREG(about.st_mode)) return std::make_error_code(std::errc::is_a_directory);
    size_ = static_cast<std::uint64_t>(about.st_size);
    return {};
  }
  [[nodiscard]] std::error_code read(char* into, std::size_t& count) const {
    ssize_t got = 0;
    while ((got = ::read(descriptor_, into, count)) < 0)
      if (errno != EINTR) return {errno, std::generic_category()};
    count = static_cast<std::size_t>(got);
    return {};
  }
  [[nodiscard]] std::uint64_t size() const noexcept { return size_; }
  [[nodiscard]] int release() noexcept { return std::exchange(descriptor_, -1); }

 private:
  int descriptor_ = -1;
  std::uint64_t size_ = 0;
};

#endif

// Errors: those of regular_file::open(); file_too_large above `limit` bytes. A file that keeps its size is
// read into one piece of memory, so that a private key leaves no copies behind.
[[nodiscard]] inline std::error_code read_regular_file(const std::string& path, std::size_t limit,
                                                       std::string& bytes) {
  regular_file file;
  if (const std::error_code error = file.open(path)) return error;
  // The size is only a guess: files grow, and those of /proc have none.
  bytes.resize(static_cast<std::size_t>(std::min<std::uint64_t>(file.size(), limit)) + 1);
  for (std::size_t size = 0; size <= limit;) {
    if (size == bytes.size()) bytes.resize(size + 65536);
    std::size_t count = std::min<std::size_t>(bytes.size() - size, 1 << 24);
    if (const std::error_code error = file.read(bytes.data() + size, count)) return error;
    if (count == 0) return bytes.resize(size), std::error_code();
    size += count;
  }
  return std::make_error_code(std::errc::file_too_large);
}

}  // namespace confman::detail
