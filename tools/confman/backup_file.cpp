#include "backup_file.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <cerrno>

#include "confman/map/state_loader.hpp"
#include "confman/storage/snapshot_reader.hpp"

namespace confman::cli {

result<backup_contents> read_backup(const std::string& path,
                                    const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  // posix_file_system would open it for writing, too, and backups are often read-only.
  posix_file_system::file file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK), path);
  struct stat about {};
  if (file.descriptor() < 0 || ::fstat(file.descriptor(), &about) != 0) {
    const std::error_code error(errno, std::generic_category());
    return failure(error, fmt::format("can't read {}: {}", path, error.message()));
  }
  if (!S_ISREG(about.st_mode))
    return failure(errc::bad_option, path + " is no file: name one that `confman backup` has written");
  posix_file_system disk;
  auto reader = snapshot_reader<posix_file_system>::open(disk, path, std::move(file));
  if (!reader) return reader.error();
  if (!progress) return backup_contents{reader->meta(), reader->size()};
  state_loader loader;
  std::string block;
  for (std::uint64_t done = 0;; progress(done += block.size(), reader->raw_bytes())) {
    const result<bool> more = reader->next_block(block);
    if (!more) return more.error();
    if (!*more) break;
    if (failure bad = loader.feed(block)) return bad;
  }
  const result<loaded_map> state = loader.finish();
  if (!state) return state.error();
  return backup_contents{reader->meta(), reader->size(), state->size()};
}

}  // namespace confman::cli
