#pragma once

#include <cstdint>

#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

inline constexpr std::uint8_t metadata_file_version = 1;
inline constexpr unsigned metadata_founder_flag = 1, metadata_joining_flag = 2, metadata_listed_flag = 4,
                          metadata_former_flag = 8;

CONFMAN_DECL std::string encode_metadata(const cluster_metadata& known, incarnation_id directory) {
  std::string bytes;
  bounded_writer out(bytes);
  const auto flags = static_cast<std::uint8_t>((known.founder ? metadata_founder_flag : 0U) |
                                               (known.joining ? metadata_joining_flag : 0U) |
                                               (known.listed.empty() ? 0U : metadata_listed_flag) |
                                               (known.former.empty() ? 0U : metadata_former_flag));
  out(metadata_file_version, directory, flags, known.timeline, known.replaces, known.formats);
  if (!known.listed.empty()) out(known.listed);
  if (!known.former.empty()) out(known.former);
  out(crc32c(bytes));
  return bytes;
}

CONFMAN_DECL std::optional<cluster_metadata> decode_metadata(std::string_view bytes,
                                                             incarnation_id directory) {
  if (bytes.size() < sizeof(std::uint32_t)) return std::nullopt;
  const std::string_view fields = bytes.substr(0, bytes.size() - sizeof(std::uint32_t));
  if (load_integer<std::uint32_t>(bytes.data() + fields.size()) != crc32c(fields)) return std::nullopt;
  bounded_reader in(fields);
  std::uint8_t file_version = 0, flags = 0;
  incarnation_id written_in;
  cluster_metadata known;
  in(file_version, written_in, flags, known.timeline, known.replaces, known.formats);
  if ((flags & metadata_listed_flag) != 0) in(known.listed);
  if ((flags & metadata_former_flag) != 0) in(known.former);
  known.founder = (flags & metadata_founder_flag) != 0;
  known.joining = (flags & metadata_joining_flag) != 0;
  // A later release may append fields. A member that is downgraded to this one must keep its timeline.
  if (!in.ok() || file_version != metadata_file_version) return std::nullopt;
  if (written_in != directory || known.replaces.size() > max_replaces_bytes) return std::nullopt;
  return known;
}

}  // namespace confman::detail
