// These functions write and read the backup file of a partitioned cluster (docs/format/backup.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/record.hpp"
#include "confman/api/partition/partitioned_backup_result.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

class loaded_map;

inline constexpr std::string_view backup_magic = "CONFMANP";

// Returns whether a file that begins with `head` claims to be the backup of a partitioned cluster.
[[nodiscard]] constexpr bool is_partitioned_backup(std::string_view head) noexcept {
  return head.starts_with(backup_magic);
}

// A section holds the state of one group.
struct backup_section {
  version at;
  std::uint64_t hash = 0;  // This is the state's replica hash.

  friend bool operator==(const backup_section&, const backup_section&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(at, hash);
  }
};

struct backup_manifest {
  cluster_id cluster;
  hybrid_time time;
  std::uint32_t replicas = 0;
  std::vector<backup_section> sections;  // The config space comes first, and partition p is section p + 1.

  [[nodiscard]] std::uint32_t partitions() const noexcept {
    return static_cast<std::uint32_t>(sections.size() - 1);
  }
  [[nodiscard]] CONFMAN_DECL partitioned_backup_result summary(std::uint64_t bytes) const;
};

// The encoder returns the file's bytes. Call begin(), then block() for each block of each section, and end().
class backup_encoder {
 public:
  [[nodiscard]] CONFMAN_DECL std::string begin(const backup_manifest& manifest);
  [[nodiscard]] CONFMAN_DECL std::string block(std::string_view bytes, bool ends_section);
  [[nodiscard]] CONFMAN_DECL std::string end();

 private:
  std::uint32_t checksum_ = 0;
};

// A backup_input reads from a file, or from anything else.
struct backup_input {
  std::string name;  // Error messages use this name.
  std::uint64_t size = 0;
  // Fills the buffer with the bytes at an offset, unless the input ends first. Returns the byte count.
  std::function<result<std::size_t>(std::uint64_t, std::span<char>)> read;
};
// `bytes` must outlive the result.
[[nodiscard]] CONFMAN_DECL backup_input backup_in_memory(std::string_view bytes);
// Opens a file for reading only. Errors: storage_failed, also if it is not a regular file; snapshot_damaged
// if it is an archive or a dump.
[[nodiscard]] CONFMAN_DECL result<backup_input> open_backup(const std::string& path);

// The decoder verifies each frame as it reads it, and keeps one in memory. Its functions fail with
// snapshot_damaged, format_unsupported or the input's errors. The input must outlive it.
class backup_decoder {
 public:
  explicit backup_decoder(const backup_input& input) noexcept : input_(input) {}

  [[nodiscard]] CONFMAN_DECL result<backup_manifest> begin();
  // Loads the next section, but only the keys that `keep` accepts; see state_loader::keep_only(). It calls
  // `after_block`, if that is set, after each block.
  [[nodiscard]] CONFMAN_DECL result<loaded_map> section(const std::function<bool(const record&)>& keep,
                                                        const std::function<void()>& after_block = {});
  // Checks that the file ends after the last section.
  [[nodiscard]] CONFMAN_DECL failure end();

  [[nodiscard]] std::uint64_t offset() const noexcept { return offset_; }

 private:
  [[nodiscard]] CONFMAN_DECL failure damage(const std::string& why) const;
  [[nodiscard]] CONFMAN_DECL failure read(std::span<char> into);
  [[nodiscard]] CONFMAN_DECL result<std::uint8_t> frame(std::string& payload);

  const backup_input& input_;
  backup_manifest manifest_;
  std::uint32_t section_ = 0;  // This section comes next.
  std::uint64_t offset_ = 0;
  std::uint32_t checksum_ = 0;
};

struct backup_description {
  backup_manifest manifest;
  std::uint64_t bytes = 0;
  std::uint64_t config_keys = 0;        // This count excludes the shard map.
  std::uint64_t partitioned_keys = 0;   // This count excludes the changes of open transactions.
  std::uint64_t open_transactions = 0;  // A restore completes or drops these.
};

// Verifies all checksums and the hash of every state, without keeping the partitioned keys in memory. It
// calls progress(bytes read, all bytes) after each block. Errors: those of backup_decoder.
[[nodiscard]] CONFMAN_DECL result<backup_description> check_backup(
    const backup_input& input, const std::function<void(std::uint64_t, std::uint64_t)>& progress = {});

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_file.ipp"
#endif
