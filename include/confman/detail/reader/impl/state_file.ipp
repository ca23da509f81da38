#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/reader/feed_items.hpp"
#include "confman/detail/reader/mirror.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail::readers {

namespace file_format {

inline constexpr std::string_view magic = "CFMREADR";
inline constexpr std::uint32_t newest = 1;
inline constexpr std::size_t block_head_bytes = 9;  // checksum, size, whether it is the last

struct header {
  cluster_identity cluster;
  std::string prefix;
  version at;
  std::uint64_t hash = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(cluster, prefix, at, hash);
  }
};

struct trailer {
  timeline_id timeline;
  std::string replaces;
  saved_contacts contacts;
  bool obsolete = false;
  std::string erasures;
  std::optional<std::uint64_t> last_good_hash;  // If it is set, the blocks of the `last_good` keys follow.
};

// `block` begins with room for its head.
inline void seal(std::string& block, bool last) {
  detail::store_integer(block.data() + 4, static_cast<std::uint32_t>(block.size() - block_head_bytes));
  block[8] = last ? 1 : 0;
  detail::store_integer(block.data(), crc32c(std::string_view(block).substr(4)));
}

[[nodiscard]] inline failure write_pages(page_writer pages, const file_sink& write) {
  std::string block;
  for (bool last = false; !last;) {
    block.resize(block_head_bytes);
    last = pages.write(block, max_page_bytes);
    seal(block, last);
    if (failure failed = write(block)) return failed;
  }
  return {};
}

class block_reader {
 public:
  block_reader(const file_supply& read, const std::string& path) : read_(read), path_(path) {}

  [[nodiscard]] failure damaged(const std::string& why) const {
    return {errc::snapshot_damaged, "the saved state '" + path_ + "' is corrupt before byte " +
                                        std::to_string(offset_) + ": " + why +
                                        "; the next save replaces the file"};
  }
  [[nodiscard]] failure take(std::size_t size) {
    bytes.resize(size);
    const result<std::size_t> got = read_(bytes);
    if (!got) return got.error();
    offset_ += *got;
    return *got == size ? failure() : damaged("it ends too early");
  }
  [[nodiscard]] failure next() {
    if (failure failed = take(block_head_bytes)) return failed;
    const auto checksum = detail::load_integer<std::uint32_t>(bytes.data());
    const auto size = detail::load_integer<std::uint32_t>(bytes.data() + 4);
    const std::uint32_t of_head = crc32c(std::string_view(bytes).substr(4));
    last = bytes[8] != 0;
    if (size > max_page_bytes) return damaged("a block is too large");
    if (failure failed = take(size)) return failed;
    return crc32c(bytes, of_head) == checksum ? failure() : damaged("a checksum doesn't match");
  }
  [[nodiscard]] result<header> read_header() {
    if (failure failed = take(magic.size() + 4)) return failed;
    if (!bytes.starts_with(magic)) return damaged("it is not a reader's state file");
    if (const auto written = detail::load_integer<std::uint32_t>(bytes.data() + magic.size());
        written != newest)
      return failure(errc::format_unsupported,
                     "the saved state '" + path_ + "' has version " + std::to_string(written) +
                         ", which this program can't read; the next save replaces the file");
    if (failure failed = next()) return failed;
    header h;
    bounded_reader in(bytes);
    in(h);
    if (!in.complete() || last || !h.at.index || h.at.index > highest_index)
      return damaged("the header is invalid");
    return h;
  }
  // Release 0.2.0 writes no trailer, and stops reading before it.
  [[nodiscard]] failure read_trailer(trailer& into) {
    const std::uint64_t begin = offset_;
    if (failure failed = next())
      return offset_ == begin && failed.code == errc::snapshot_damaged ? failure() : failed;
    bounded_reader in(bytes);
    const saved_contacts& contacts = into.contacts;
    // Later releases may append fields.
    in(into.timeline, into.replaces, into.contacts, into.obsolete, into.erasures);
    if (in.remaining() != 0) in(into.last_good_hash);
    const bool named_well =
        std::all_of(contacts.members.begin(), contacts.members.end(), [](const std::string& a) {
          return gossip::well_formed({a, "", 0, 0});
        });
    const bool valid = in.ok() && named_well && into.replaces.size() <= max_cluster_name;
    return valid ? failure() : damaged("the trailer is invalid");
  }
  // Adds the keys of `prefix` in the following blocks, which have only those with `tag`, or only plain keys.
  [[nodiscard]] failure read_keys(std::optional<key_tag> tag, version at, std::uint64_t hash,
                                  std::string_view prefix, std::size_t max_bytes, state_builder& into) {
    page_reader items(tag ? page_reader::keys::system : page_reader::keys::plain);
    const std::string wanted = tag ? system_key(*tag, prefix) : std::string(prefix);
    std::vector<change> changes;
    std::string last_key;
    do {
      if (failure failed = next()) return failed;
      changes.clear();
      if (failure failed = items.read(bytes, max_bytes, changes))
        return failed.code == errc::state_full ? failed : damaged(failed.what);
      for (const change& c : changes) {
        if (c.kind != change_kind::put || c.key() <= last_key || c.at.index > at.index)
          return damaged("a key is out of order or otherwise invalid");
        last_key = c.key();
        hash -= c.entry->content_hash();
        if (c.key().starts_with(wanted)) into.add(*c.entry);
      }
    } while (!last);
    return items.unfinished() || hash != 0 ? damaged("the keys don't match their hash") : failure();
  }

  std::string bytes;
  bool last = false;

 private:
  const file_supply& read_;
  const std::string& path_;
  std::uint64_t offset_ = 0;
};

}  // namespace file_format

CONFMAN_DECL failure write_state(const state_to_save& what, const file_sink& write) {
  std::string block(file_format::magic);
  bounded_writer out(block);
  out(file_format::newest);
  if (failure failed = write(block)) return failed;
  block.assign(file_format::block_head_bytes, '\0');
  out(file_format::header{what.cluster, what.prefix, what.state.at(), what.state.state_hash()});
  file_format::seal(block, false);
  if (failure failed = write(block)) return failed;
  if (failure failed = file_format::write_pages(page_writer(std::nullopt, what.state, ""), write))
    return failed;
  // A candidate is never saved, because it is valid only while a source confirms it.
  std::vector<change> last_good;
  system_difference(nullptr, what.state, key_tag::last_good, "/", last_good);
  if (!what.cluster.timeline && what.cluster.replaces.empty() && what.contacts == saved_contacts{} &&
      !what.obsolete && !what.erasures && last_good.empty())
    return {};
  const snapshot_meta meta = as_snapshot(what.state.at(), what.state.state_hash());
  const std::string erasures = what.erasures ? what.erasures->encode(meta) : std::string();
  block.resize(file_format::block_head_bytes);
  out(what.cluster.timeline, what.cluster.replaces, what.contacts, what.obsolete, erasures);
  if (!last_good.empty()) out(std::optional(system_hash(what.state, key_tag::last_good)));
  file_format::seal(block, true);
  if (failure failed = write(block); failed || last_good.empty()) return failed;
  return file_format::write_pages(page_writer(std::move(last_good)), write);
}

CONFMAN_DECL result<saved_state> read_state(const file_supply& read, const std::string& path,
                                            std::string_view prefix, std::size_t max_bytes) {
  file_format::block_reader blocks(read, path);
  result<file_format::header> head = blocks.read_header();
  if (!head) return head.error();
  if (prefix.empty()) prefix = head->prefix;
  if (!prefix.starts_with(head->prefix))
    return failure(errc::bad_option, "the saved state '" + path + "' covers only the prefix " +
                                         detail::quoted(head->prefix) + ", but this reader needs " +
                                         detail::quoted(prefix) + "; the next save replaces the file");
  state_builder built;
  file_format::trailer rest;
  failure failed = blocks.read_keys(std::nullopt, head->at, head->hash, prefix, max_bytes, built);
  if (!failed) failed = blocks.read_trailer(rest);
  if (!failed && rest.last_good_hash)
    failed = blocks.read_keys(key_tag::last_good, head->at, *rest.last_good_hash, prefix,
                              max_system_bytes(max_bytes), built);
  if (failed) return failed;
  head->cluster.timeline = rest.timeline;
  head->cluster.replaces = std::move(rest.replaces);
  saved_state saved{std::move(head->cluster), std::string(prefix), built.finish(head->at),
                    std::move(rest.contacts), rest.obsolete};
  if (auto erased = erasure_bounds::decode(rest.erasures, as_snapshot(head->at, head->hash)))
    saved.state.set_erasures(*std::move(erased));
  return saved;
}

}  // namespace confman::detail::readers
