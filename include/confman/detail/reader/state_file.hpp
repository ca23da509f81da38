// These functions save and load a reader's last good state. docs/format/readers.md specifies the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail::readers {

inline constexpr std::string_view state_file_name = "reader.state";

// The reader has found its cluster with these options, and has learned of these members.
struct saved_contacts {
  std::string cluster_option{};
  std::vector<std::string> addresses_option{};
  std::vector<std::string> members{};

  friend bool operator==(const saved_contacts&, const saved_contacts&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(cluster_option, addresses_option, members);
  }
};

// May go to any thread, and outlive the reader.
struct state_to_save {
  cluster_identity cluster;
  std::string prefix;
  map_snapshot state;
  saved_contacts contacts{};
  bool obsolete = false;  // Another history has taken this one's place, so no run may publish the state.
  std::optional<erasure_bounds> erasures{};
  // This process has saved that state last. If the file still ends with it, only the changes are appended.
  std::optional<map_snapshot> previous{};
  // The previous attempt has left the state of this revision to another process.
  std::optional<log_index> left_to_other{};
};

// A smaller state is always written whole.
inline constexpr std::uint64_t least_bytes_for_appends = std::uint64_t{256} << 10;

struct saved_state {
  cluster_identity cluster;
  std::string prefix;
  loaded_map state;
  saved_contacts contacts{};
  bool obsolete = false;

  // Returns whether the state belongs to the cluster `name` or to a successor. An empty name matches any.
  [[nodiscard]] bool matches(std::string_view name) const noexcept {
    return name.empty() || name == cluster.name || name == cluster.replaces ||
           name == contacts.cluster_option;
  }
};

// A reader that shares its directory with other processes loads and saves through this interface. load() runs
// once, on the reader's thread, and save() runs on another thread. After an error the reader continues. It
// retries after directory_in_use too, but does not report it.
class state_store {
 public:
  virtual ~state_store() = default;
  [[nodiscard]] virtual result<std::optional<saved_state>> load() = 0;
  [[nodiscard]] virtual failure save(const state_to_save& what) = 0;
  // See reader_core::expect_list(). The value 0 means that the addresses are no member list.
  [[nodiscard]] virtual std::uint64_t list() const = 0;
};

// The file's bytes, from the first to the last. `read` fills all of its argument unless the file ends, and
// tells how much that was.
using file_sink = std::function<failure(std::string_view bytes)>;
using file_supply = std::function<result<std::size_t>(std::span<char> into)>;
[[nodiscard]] CONFMAN_DECL failure write_state(const state_to_save& what, const file_sink& write);
// The file of a large state ends with a summary of this size.
inline constexpr std::size_t state_summary_bytes = 57;
// Writes what makes a file of `size` bytes that ends with `summary` hold `what`, which may be nothing.
// Returns false, and writes nothing, if the file must be replaced instead. Errors: those of `write` and
// `sync`; directory_in_use if another process keeps the file current. Precondition: what.previous is set.
[[nodiscard]] CONFMAN_DECL result<bool> append_state(const state_to_save& what, std::string_view summary,
                                                     std::uint64_t size, const file_sink& write,
                                                     const std::function<failure()>& sync);
// An empty `prefix` stands for that of the file.
[[nodiscard]] CONFMAN_DECL result<saved_state> read_state(const file_supply& read, const std::string& path,
                                                          std::string_view prefix, std::size_t max_bytes);

// Returns false if the file must be replaced instead.
template <file_system FileSystem>
[[nodiscard]] result<bool> append_to_state_file(FileSystem& fs, const std::string& path,
                                                const state_to_save& what) {
  auto file = fs.open_file(path, open_mode::existing);
  const result<std::uint64_t> size = file ? fs.size(*file) : file.error();
  std::string summary(state_summary_bytes, '\0');
  if (!size || *size < summary.size() || !fs.read(*file, *size - summary.size(), summary)) return false;
  std::uint64_t end = *size;
  const auto write = [&](std::string_view bytes) {
    end += bytes.size();
    return fs.write(*file, end - bytes.size(), {&bytes, 1});
  };
  result<bool> done = append_state(what, summary, *size, write, [&] { return fs.sync(*file); });
  if (!done && end != *size) (void)fs.resize(*file, *size);  // The changes may be what fills the disk.
  return done;
}

// Updates the file in `directory`, so that it has the old or the new state after a crash. It blocks, and any
// thread may call it. The directory must exist, and nobody else may save there: lock it. Errors: those of the
// file system, after which the next call must have no `previous`.
template <file_system FileSystem>
[[nodiscard]] failure save_state(FileSystem& fs, const std::string& directory, const state_to_save& what) {
  const std::string path = directory + '/' + std::string(state_file_name);
  if (what.previous)
    if (const result<bool> done = append_to_state_file(fs, path, what); !done || *done) return done.error();
  return replace_file_by(fs, path, [&what](const file_sink& append) { return write_state(what, append); });
}

// The keys of `prefix` in the file; nothing if there is no file. Blocks. Errors, after each of which a reader
// can start without the file: those of the file system; snapshot_damaged; format_unsupported; state_full
// (above `max_bytes`); bad_option (the file is of a narrower or another prefix).
template <file_system FileSystem>
[[nodiscard]] result<std::optional<saved_state>> load_state(FileSystem& fs, const std::string& directory,
                                                            std::string_view prefix, std::size_t max_bytes) {
  const result<std::vector<std::string>> names = fs.list_directory(directory);
  if (!names) return names.error();
  bool there = false;
  for (const std::string& name : *names) there = there || name == state_file_name;
  if (!there) return std::optional<saved_state>();
  const std::string path = directory + '/' + std::string(state_file_name);
  auto file = fs.open_file(path, open_mode::existing);
  if (!file) return file.error();
  std::uint64_t offset = 0;
  const auto supply = [&](std::span<char> into) {
    result<std::size_t> got = fs.read(*file, offset, into);
    if (got) offset += *got;
    return got;
  };
  result<saved_state> found = read_state(supply, path, prefix, max_bytes);
  if (!found) return found.error();
  return std::optional<saved_state>(*std::move(found));
}

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/state_file.ipp"
#endif
