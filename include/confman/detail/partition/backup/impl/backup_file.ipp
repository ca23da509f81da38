#pragma once

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/detail/wire/file_signature.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

namespace backup_format {

inline constexpr std::uint32_t file_version = 1;
inline constexpr std::uint8_t manifest = 1, block = 2, last_block = 3, end = 4;
inline constexpr std::size_t head_bytes = 5, checksum_bytes = 4;

// Each checksum continues the previous one, so a frame is valid only in its place.
[[nodiscard]] inline std::string frame(std::uint8_t kind, std::string_view payload, std::uint32_t& checksum) {
  std::string bytes;
  bytes.reserve(head_bytes + payload.size() + checksum_bytes);
  bounded_writer out(bytes);
  out(kind, payload);
  checksum = crc32c(bytes, checksum);
  out(checksum);
  return bytes;
}

}  // namespace backup_format

CONFMAN_DECL partitioned_backup_result backup_manifest::summary(std::uint64_t bytes) const {
  partitioned_backup_result all{time, {}, sections.front().at, bytes};
  for (partition_id p = 0; p < partitions(); ++p) all.versions.raise(p, sections[p + 1].at.index.value());
  return all;
}

CONFMAN_DECL std::string backup_encoder::begin(const backup_manifest& manifest) {
  std::string payload;
  bounded_writer out(payload);
  out(backup_format::file_version, manifest.cluster, manifest.time, manifest.replicas, manifest.sections);
  return std::string(backup_magic) + backup_format::frame(backup_format::manifest, payload, checksum_);
}

CONFMAN_DECL std::string backup_encoder::block(std::string_view bytes, bool ends_section) {
  return backup_format::frame(ends_section ? backup_format::last_block : backup_format::block, bytes,
                              checksum_);
}

CONFMAN_DECL std::string backup_encoder::end() {
  return backup_format::frame(backup_format::end, {}, checksum_);
}

CONFMAN_DECL backup_input backup_in_memory(std::string_view bytes) {
  return {"the backup", bytes.size(), [bytes](std::uint64_t at, std::span<char> into) -> result<std::size_t> {
            return at < bytes.size() ? bytes.copy(into.data(), into.size(), static_cast<std::size_t>(at)) : 0;
          }};
}

CONFMAN_DECL result<backup_input> open_backup(const std::string& path) {
  regular_file opened;
  const std::error_code error = opened.open(path);
  if (error == std::errc::is_a_directory)
    return failure(errc::storage_failed, path + " is not a regular file: specify a backup file");
  if (error) return failure(errc::storage_failed, "can't read " + path + ": " + reason_of(error));
  const std::uint64_t size = opened.size();
  const auto file = std::make_shared<native_file_system::file>(opened.release(), path);
  const auto system = std::make_shared<native_file_system>();
  std::string head(file_signature_bytes, '\0');
  const result<std::size_t> got = system->read(*file, 0, head);
  if (!got) return got.error();
  head.resize(*got);
  if (const std::string_view advice = advice_for_other_than_backup(head); !advice.empty())
    return failure(errc::snapshot_damaged, path + ' ' + std::string(advice));
  return backup_input{path, size, [system, file](std::uint64_t at, std::span<char> into) {
                        return system->read(*file, at, into);
                      }};
}

CONFMAN_DECL failure backup_decoder::damage(const std::string& why) const {
  return {errc::snapshot_damaged, input_.name + " is damaged before offset " + std::to_string(offset_) +
                                      ": " + why + worded("[[damaged_file|; use another backup]]")};
}

CONFMAN_DECL failure backup_decoder::read(std::span<char> into) {
  const result<std::size_t> got = input_.read(offset_, into);
  if (!got) return got.error();
  offset_ += *got;
  return *got == into.size() ? failure() : damage("the file is truncated");
}

CONFMAN_DECL result<std::uint8_t> backup_decoder::frame(std::string& payload) {
  char head[backup_format::head_bytes];
  if (failure f = read(head)) return f;
  const std::size_t size = load_integer<std::uint32_t>(head + 1);
  if (size > max_state_block_bytes) return damage("a frame has an invalid size");
  payload.resize(size + backup_format::checksum_bytes);
  if (failure f = read(payload)) return f;
  const auto stored = load_integer<std::uint32_t>(payload.data() + size);
  payload.resize(size);
  checksum_ = crc32c(payload, crc32c({head, sizeof head}, checksum_));
  if (checksum_ != stored) return damage("a frame does not match its checksum");
  return static_cast<std::uint8_t>(head[0]);
}

CONFMAN_DECL result<backup_manifest> backup_decoder::begin() {
  std::string bytes(backup_magic.size(), '\0');
  if (failure f = read(bytes)) return f;
  if (!is_partitioned_backup(bytes)) return damage("it is not the backup of a partitioned cluster");
  const result<std::uint8_t> kind = frame(bytes);
  if (!kind) return kind.error();
  bounded_reader in{std::string_view(bytes)};
  std::uint32_t written = 0;
  in(written);
  if (in.ok() && written != backup_format::file_version)
    return failure(errc::format_unsupported,
                   input_.name + " is a backup of version " + std::to_string(written) +
                       ", which this release can't read: use the release of confman that wrote it");
  in(manifest_.cluster, manifest_.time, manifest_.replicas, manifest_.sections);
  if (*kind != backup_format::manifest || !in.complete() || manifest_.sections.size() < 2 ||
      manifest_.partitions() > max_partitions)
    return damage("the manifest is invalid");
  return manifest_;
}

CONFMAN_DECL result<loaded_map> backup_decoder::section(const std::function<bool(const record&)>& keep,
                                                        const std::function<void()>& after_block) {
  const std::uint32_t number = section_++;
  bool misplaced = false;
  state_loader loader;
  loader.keep_only([&](const record& r) {
    if (number != 0 && !is_reserved_key(r.key()))
      misplaced = misplaced || partition_of(r.key(), manifest_.partitions()) != number - 1;
    return keep(r);
  });
  const auto in_file = [this](const failure& f) { return failure(f.code, input_.name + ": " + f.what); };
  std::string block;
  for (bool more = true; more;) {
    const result<std::uint8_t> kind = frame(block);
    if (!kind) return kind.error();
    more = *kind == backup_format::block;
    if (!more && *kind != backup_format::last_block) return damage("a section is incomplete");
    if (const failure f = loader.append(block)) return in_file(f);
    if (after_block) after_block();
  }
  result<loaded_map> state = loader.finish();
  if (!state) return in_file(state.error());
  if (misplaced) return damage("a key is in the wrong partition");
  if (backup_section{state->at(), loader.hash()} != manifest_.sections[number])
    return damage("a section does not match the manifest");
  return state;
}

CONFMAN_DECL failure backup_decoder::end() {
  std::string payload;
  const result<std::uint8_t> kind = frame(payload);
  if (!kind) return kind.error();
  const bool ends = *kind == backup_format::end && payload.empty() && offset_ == input_.size;
  return ends ? failure() : damage("more bytes follow the last section");
}

CONFMAN_DECL result<backup_description> check_backup(
    const backup_input& input, const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  backup_decoder decoder(input);
  result<backup_manifest> manifest = decoder.begin();
  if (!manifest) return manifest.error();
  backup_description found{*std::move(manifest), input.size};
  std::set<std::string> transactions;
  for (std::size_t number = 0; number < found.manifest.sections.size(); ++number) {
    const auto count = [&](const record& r) {
      const std::string_view key = r.key();
      if (number == 0) return key != reserved_config_key;
      if (key.starts_with(intent_prefix)) transactions.emplace(key.substr(intent_prefix.size()));
      if (!is_reserved_key(key)) ++found.partitioned_keys;
      return false;
    };
    const result<loaded_map> state = decoder.section(count, [&] {
      if (progress) progress(decoder.offset(), input.size);
    });
    if (!state) return state.error();
    if (number == 0) found.config_keys = state->size();
  }
  if (failure f = decoder.end()) return f;
  found.open_transactions = transactions.size();
  return found;
}

}  // namespace confman::detail
