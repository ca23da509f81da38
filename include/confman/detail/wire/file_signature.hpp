// These functions recognize a file of the wrong kind by its first bytes, so that no error calls it damaged.
#pragma once

#include <cstddef>
#include <string_view>

namespace confman::detail {

// The functions need this many bytes, or the whole file if it is shorter.
inline constexpr std::size_t file_signature_bytes = 512;

// Returns the end of a sentence about a compressed file or an archive, and otherwise an empty text.
[[nodiscard]] inline std::string_view advice_for_packed_file(std::string_view head) noexcept {
  using namespace std::string_view_literals;
  constexpr std::string_view compressed = "is compressed: unpack it first";
  // These begin files of gzip, zstd, xz, LZ4 and zip.
  for (const std::string_view magic :
       {"\x1f\x8b"sv, "\x28\xb5\x2f\xfd"sv, "\xfd\x37zXZ"sv, "\x04\x22\x4d\x18"sv, "PK\3\4"sv})
    if (head.starts_with(magic)) return compressed;
  // Text may begin with bzip2's "BZh", or have tar's "ustar" at the same offset.
  if (head.starts_with("BZh") && head.size() > 10 && head.substr(4, 6) == "1AY&SY") return compressed;
  constexpr std::size_t tar_magic_at = 257;
  const bool tar = head.size() > tar_magic_at && head.substr(tar_magic_at - 1).starts_with("\0ustar"sv);
  return tar ? "is a tar archive: unpack it first" : "";
}

// Returns whether the file is a backup of either kind: see docs/format/snapshot.md and backup.md.
[[nodiscard]] inline bool begins_as_backup(std::string_view head) noexcept {
  return head.starts_with("cfm-snp\n") || head.starts_with("CONFMANP\1");
}

// Returns the end of a sentence about a file that was mistaken for a backup, and otherwise an empty text.
[[nodiscard]] inline std::string_view advice_for_other_than_backup(std::string_view head) noexcept {
  if (begins_as_backup(head)) return {};  // Its values may contain anything.
  if (head.substr(0, 32).find("\"confman_dump\"") != head.npos)
    return "is a dump, not a backup: `confman import` reads it";
  return advice_for_packed_file(head);
}

}  // namespace confman::detail
