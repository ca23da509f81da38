// config_map stores its data in a segmented write-ahead log in a directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/storage/concepts.hpp"
#include "confman/storage/file_system.hpp"

namespace confman {

template <file_system FileSystem>
class log;

namespace detail {

[[nodiscard]] CONFMAN_DECL result<std::unique_ptr<log<native_file_system>>> open_log(
    const std::string& directory, const log_options& options, recovered_log& recovered);

}  // namespace detail

// file_storage is the durable default storage. It wraps a log<native_file_system>, so that programs need not
// compile that template. Threads: one at a time. Lifetime: it keeps its directory locked until it is
// destroyed.
class file_storage {
 public:
  // Opens or creates the log in `directory`, and replays it into `recovered`. log::open() lists the errors.
  [[nodiscard]] static CONFMAN_DECL result<std::unique_ptr<file_storage>> open(const std::string& directory,
                                                                               const log_options& options,
                                                                               recovered_log& recovered);
  // Takes ownership of an open log.
  CONFMAN_DECL explicit file_storage(std::unique_ptr<log<native_file_system>> own) noexcept;
  file_storage(const file_storage&) = delete;
  file_storage& operator=(const file_storage&) = delete;
  CONFMAN_DECL ~file_storage();

  // These functions implement the storage concept by forwarding each call to confman::log.
  [[nodiscard]] CONFMAN_DECL failure append(const write_batch& batch);
  [[nodiscard]] CONFMAN_DECL failure sync();
  [[nodiscard]] CONFMAN_DECL result<std::vector<entry>> read(log_index from, log_index last,
                                                             std::size_t max_bytes);
  [[nodiscard]] CONFMAN_DECL result<bool> maintain();
  [[nodiscard]] CONFMAN_DECL std::uint64_t stored_bytes() const noexcept;

 private:
  std::unique_ptr<log<native_file_system>> own_;
};

static_assert(openable_storage<file_storage>);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/file_storage.ipp"
#endif
