// Snapshots for tests.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/storage/snapshot_backup.hpp"
#include "test_log.hpp"

namespace confman_test {

using confman::snapshot_meta;
using confman::version;
using confman::detail::snapshot_info;
using confman::detail::snapshot_options;
using test_store = confman::detail::snapshot_store<crash_file_system>;
using test_reader = confman::detail::snapshot_reader<crash_file_system>;

inline snapshot_meta sample_meta(std::uint64_t index, std::uint64_t term = 2) {
  snapshot_meta meta;
  meta.at = {term_t(term), log_index(index)};
  meta.hash = confman::chain_hash(index * 77);
  meta.members.incoming = {{node_id(1), confman::incarnation_id(9), "a:1", 2}, {node_id(2), {}, "b:2", 1}};
  meta.members.learners = {{node_id(5), {}, "", 0}};
  meta.members_at = log_index(1);
  return meta;
}

// Compressible and not, small and of the largest size.
inline std::vector<std::string> sample_blocks(std::size_t large = 3000) {
  std::string noise(large, '\0');
  std::uint32_t state = 7;
  for (char& c : noise) c = static_cast<char>((state = state * 1664525u + 1013904223u) >> 24);
  return {"x", std::string(large, 'a'), noise, std::string(100, '\0')};
}

inline snapshot_options sample_options() {
  snapshot_options options;
  options.cluster = confman::cluster_id(7);
  options.group = confman::group_id(3);
  return options;
}

inline test_store open_store(crash_file_system& fs, const snapshot_options& options = sample_options()) {
  result<test_store> opened = test_store::open(fs, "data", options);
  REQUIRE_MESSAGE(opened, (opened ? "" : opened.error().what));
  return std::move(*opened);
}

inline result<snapshot_info> save(test_store& store, const snapshot_meta& meta,
                                  const std::vector<std::string>& blocks) {
  auto writer = store.begin(meta);
  if (!writer) return writer.error();
  for (const std::string& block : blocks)
    if (failure f = writer->write(block)) return f;
  return writer->commit();
}

// A disk on which a store has saved one snapshot, and was closed.
inline crash_file_system disk_with_snapshot(std::uint64_t index, const std::vector<std::string>& blocks,
                                            const snapshot_options& options = sample_options()) {
  crash_file_system fs;
  {
    test_store store = open_store(fs, options);
    REQUIRE(save(store, sample_meta(index), blocks));
  }
  return fs;
}

// A new store on an empty disk.
struct opened_store {
  crash_file_system fs;
  test_store store = open_store(fs);
};

// Every block, or the failure.
inline result<std::vector<std::string>> load(test_reader& reader) {
  std::vector<std::string> blocks;
  for (;;) {
    std::string block;
    const result<bool> more = reader.next_block(block);
    if (!more) return more.error();
    if (!*more) return blocks;
    blocks.push_back(std::move(block));
  }
}

// What a store's newest snapshot says, through every check there is.
inline result<std::vector<std::string>> load_newest(test_store& store) {
  if (store.newest() == nullptr) return failure(errc::snapshot_damaged, "there is none");
  result<test_reader> reader = store.read(store.newest()->meta.at);
  if (!reader) return reader.error();
  return load(*reader);
}

// Restores a backup with arbitrary blocks. restore() differs only in that it interprets them as a map.
template <class FileSystem>
confman::result<snapshot_info> import_snapshot(FileSystem& fs, const std::string& file,
                                               const std::string& directory,
                                               const confman::log_options& identity,
                                               const confman::configuration& members) {
  namespace detail = confman::detail;
  auto from = detail::snapshot_reader<FileSystem>::open(fs, file);
  if (!from) return from.error();
  if (confman::failure f = from->verify()) return f;
  snapshot_meta meta = from->meta();
  meta.members = members;
  meta.members_at = {};
  snapshot_info written;
  const auto copy = [&](snapshot_options options) -> confman::result<std::string> {
    options.compress = from->header().compressed == detail::snapshot_format::compression::zstd;
    auto store = detail::snapshot_store<FileSystem>::open(fs, directory, options);
    if (!store) return store.error();
    auto to = store->begin(meta);
    if (!to) return to.error();
    for (std::string block;;) {
      const confman::result<bool> more = from->next_block(block);
      if (!more) return more.error();
      if (!*more) break;
      if (confman::failure f = to->write(block)) return f;
    }
    confman::result<snapshot_info> made = to->commit();
    if (!made) return made.error();
    written = *made;
    return written.path;
  };
  if (confman::failure f = detail::create_data_directory(fs, directory, identity, meta, copy)) return f;
  return written;
}

}  // namespace confman_test
