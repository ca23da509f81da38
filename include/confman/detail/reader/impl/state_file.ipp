#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/content_hash.hpp"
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

// It follows a large state, and each group of changes that is appended to it.
struct summary {
  version at;
  std::uint64_t hash = 0, last_good_hash = 0;
  std::uint64_t origin = 0;      // This hash covers all that appended changes cannot alter.
  std::uint64_t base_bytes = 0;  // The file had this size before its first summary.

  [[nodiscard]] bool describes(const map_view& state) const noexcept {
    return hash == state.state_hash() && last_good_hash == system_hash(state, key_tag::last_good);
  }
  template <class Archive>
  void serialize(Archive& archive) {
    archive(at, hash, last_good_hash, origin, base_bytes);
  }
};

[[nodiscard]] inline summary summary_of(const state_to_save& what, std::uint64_t base_bytes) {
  std::string origin;
  bounded_writer out(origin);
  out(what.cluster, what.cluster.timeline, what.cluster.replaces, what.prefix, what.contacts, what.obsolete);
  return {what.state.at(), what.state.state_hash(), system_hash(what.state, key_tag::last_good),
          hash_content(0, origin), base_bytes};
}

[[nodiscard]] inline std::string encoded_erasures(const state_to_save& what) {
  return what.erasures ? what.erasures->encode(as_snapshot(what.state.at(), what.state.state_hash())) : "";
}

// `block` begins with room for its head.
inline void seal(std::string& block, bool last) {
  detail::store_integer(block.data() + 4, static_cast<std::uint32_t>(block.size() - block_head_bytes));
  block[8] = last ? 1 : 0;
  detail::store_integer(block.data(), crc32c(std::string_view(block).substr(4)));
}

template <class Body>
[[nodiscard]] std::string last_block_of(const Body& body) {
  std::string block(block_head_bytes, '\0');
  bounded_writer out(block);
  out(body);
  seal(block, true);
  return block;
}

// Returns nothing unless these bytes are a whole, valid summary.
[[nodiscard]] inline std::optional<summary> summary_in(std::string_view block) {
  if (block.size() != state_summary_bytes) return std::nullopt;
  summary found;
  bounded_reader in(block.substr(block_head_bytes));
  in(found);
  return last_block_of(found) == block ? std::optional(found) : std::nullopt;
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
    tail_.append(bytes, *got - std::min(*got, state_summary_bytes), std::min(*got, state_summary_bytes));
    tail_.erase(0, tail_.size() - std::min(tail_.size(), state_summary_bytes));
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
  // Visits the items in the following blocks, which have only keys with `tag`, or only plain keys.
  template <class Visitor>
  [[nodiscard]] failure read_items(std::optional<key_tag> tag, std::size_t max_bytes, const Visitor& visit) {
    page_reader items(tag ? page_reader::keys::system : page_reader::keys::plain);
    std::vector<change> changes;
    std::string last_key;
    do {
      if (failure failed = next()) return failed;
      changes.clear();
      if (failure failed = items.read(bytes, max_bytes, changes))
        return failed.code == errc::state_full ? failed : damaged(failed.what);
      for (change& c : changes) {
        const bool is_in_order = c.key() > last_key;
        last_key = c.key();
        if (!is_in_order || !visit(c)) return damaged("a key is out of order or otherwise invalid");
      }
    } while (!last);
    return items.unfinished() ? damaged("the keys don't match their hash") : failure();
  }
  // Adds all keys of one kind in the following blocks.
  [[nodiscard]] failure read_keys(std::optional<key_tag> tag, version at, std::uint64_t hash,
                                  std::size_t max_bytes, std::vector<map_entry>& into) {
    const failure failed = read_items(tag, max_bytes, [&](change& c) {
      hash -= into.emplace_back(std::move(c.entry))->content_hash();
      return c.kind == change_kind::put && c.at.index <= at.index;
    });
    return failed || hash == 0 ? failed : damaged("the keys don't match their hash");
  }
  // Reads the rest of the file, and returns the summary with which it ends, if any.
  [[nodiscard]] std::optional<summary> final_summary() {
    while (!take(max_page_bytes)) {
    }
    return summary_in(tail_);
  }
  template <class Body>
  [[nodiscard]] failure read_last_block(Body& into) {
    if (failure failed = next()) return failed;
    bounded_reader in(bytes);
    in(into);
    return in.complete() && last ? failure() : damaged("a block is invalid");
  }

  std::string bytes;
  bool last = false;

 private:
  const file_supply& read_;
  const std::string& path_;
  std::uint64_t offset_ = 0;
  std::string tail_;  // These bytes were read last.
};

// It holds the result of the changes that follow a state.
struct appended_changes {
  std::optional<summary> newest;
  std::string erasures;
  std::map<std::string, map_entry, std::less<>> keys;  // An erased key has an empty entry.

  // A crash may have left the last group incomplete. An invalid block is damage only if a summary follows it.
  [[nodiscard]] failure read(block_reader& blocks, std::size_t max_bytes) {
    summary next;
    failure failed = blocks.read_last_block(next);
    const version of_base = next.at;
    while (!failed) {
      std::vector<change> group;
      std::string erased;
      const auto keep = [&](change& c) { return group.push_back(std::move(c)), true; };
      failed = blocks.read_items(std::nullopt, max_bytes, keep);
      if (!failed) failed = blocks.read_items(key_tag::last_good, max_system_bytes(max_bytes), keep);
      if (!failed) failed = blocks.read_last_block(erased);
      if (!failed) failed = blocks.read_last_block(next);
      if (failed) break;
      for (const change& c : group) {
        if (c.at.index > next.at.index) return blocks.damaged("a change is newer than its state");
        keys[std::string(c.key())] = c.kind == change_kind::put ? c.entry : map_entry();
      }
      newest = next;
      erasures = std::move(erased);
    }
    if (failed.code != errc::snapshot_damaged) return failed;
    const std::optional<summary> last = blocks.final_summary();
    return last && last->at != (newest ? newest->at : of_base) ? failed : failure();
  }

  // Adds the resulting keys of `prefix`, and returns the sum of the hashes of all resulting keys.
  std::uint64_t apply(const std::vector<map_entry>& base, std::string_view prefix,
                      state_builder& into) const {
    const std::string of_last_good = system_key(key_tag::last_good, prefix);
    std::uint64_t hash = 0;
    const auto add = [&](const map_entry& one) {
      hash += one->content_hash();
      if (one.key().starts_with(prefix) || one.key().starts_with(of_last_good)) into.add(*one);
    };
    for (const map_entry& one : base)
      if (!keys.contains(one.key())) add(one);
    for (const auto& [key, one] : keys)
      if (one) add(one);
    return hash;
  }
};

}  // namespace file_format

CONFMAN_DECL result<bool> append_state(const state_to_save& what, std::string_view summary,
                                       std::uint64_t size, const file_sink& write,
                                       const std::function<failure()>& sync) {
  const std::optional<file_format::summary> found = file_format::summary_in(summary);
  if (!found) return false;
  const file_format::summary& stored = *found;
  const file_format::summary wanted = file_format::summary_of(what, stored.base_bytes);
  if (stored.origin != wanted.origin) return false;
  if (stored.describes(what.state)) return true;  // Another process of the machine has saved the same keys.
  // Processes that took turns would replace the file each time.
  if (!stored.describes(*what.previous) && stored.at.index > what.previous->at().index &&
      stored.at.index >= what.left_to_other.value_or(log_index()))
    return failure(errc::directory_in_use);
  // A replacement costs no more than the appends since the previous one have.
  if (!stored.describes(*what.previous) || stored.at.index > wanted.at.index || size / 2 > stored.base_bytes)
    return false;

  // The walk skips subtrees with equal revisions, which may differ after a restore, so the hash is checked.
  std::vector<change> plain, last_good;
  std::uint64_t hash = stored.hash;
  for_each_difference(*what.previous, what.state, "", [&](const record* before, const record* after) {
    hash += (after ? after->content_hash() : 0) - (before ? before->content_hash() : 0);
    if (after)
      plain.push_back({change_kind::put, after->at(), map_entry(*after)});
    else if (before)
      plain.push_back({change_kind::erase, wanted.at, map_entry(*before)});
    return plain.size() <= what.state.size() / 2;
  });
  if (hash != wanted.hash) return false;
  system_difference(&*what.previous, what.state, key_tag::last_good, "/", last_good);
  failure failed = file_format::write_pages(page_writer(std::move(plain)), write);
  if (!failed) failed = file_format::write_pages(page_writer(std::move(last_good)), write);
  if (!failed) failed = write(file_format::last_block_of(file_format::encoded_erasures(what)));
  if (!failed) failed = sync();  // A valid summary then proves that the changes before it were complete.
  if (!failed) failed = write(file_format::last_block_of(wanted));
  if (!failed) failed = sync();
  if (failed) return failed;
  return true;
}

CONFMAN_DECL failure write_state(const state_to_save& what, const file_sink& to) {
  std::uint64_t size = 0;
  const file_sink write = [&](std::string_view bytes) { return size += bytes.size(), to(bytes); };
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
      !what.obsolete && !what.erasures && last_good.empty() && size < least_bytes_for_appends)
    return {};
  const std::string erasures = file_format::encoded_erasures(what);
  block.resize(file_format::block_head_bytes);
  out(what.cluster.timeline, what.cluster.replaces, what.contacts, what.obsolete, erasures);
  if (!last_good.empty()) out(std::optional(system_hash(what.state, key_tag::last_good)));
  file_format::seal(block, true);
  failure failed = write(block);
  if (!failed && !last_good.empty())
    failed = file_format::write_pages(page_writer(std::move(last_good)), write);
  if (failed || size < least_bytes_for_appends) return failed;
  return write(file_format::last_block_of(file_format::summary_of(what, size)));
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
  std::vector<map_entry> base;
  file_format::trailer rest;
  file_format::appended_changes changes;
  failure failed = blocks.read_keys(std::nullopt, head->at, head->hash, max_bytes, base);
  if (!failed) failed = blocks.read_trailer(rest);
  if (!failed && rest.last_good_hash)
    failed = blocks.read_keys(key_tag::last_good, head->at, *rest.last_good_hash, max_system_bytes(max_bytes),
                              base);
  if (!failed) failed = changes.read(blocks, max_bytes);
  if (failed) return failed;
  state_builder built;
  const std::uint64_t hash = changes.apply(base, prefix, built);
  if (const std::optional<file_format::summary>& newest = changes.newest) {
    if (hash != newest->hash + newest->last_good_hash || newest->at.index < head->at.index ||
        newest->at.index > highest_index)
      return blocks.damaged("the appended changes don't match their hash");
    if (built.bytes() > max_bytes) return too_many_keys();
    head->at = newest->at;
    head->hash = newest->hash;
    rest.erasures = std::move(changes.erasures);
  }
  head->cluster.timeline = rest.timeline;
  head->cluster.replaces = std::move(rest.replaces);
  saved_state saved{std::move(head->cluster), std::string(prefix), built.finish(head->at),
                    std::move(rest.contacts), rest.obsolete};
  if (auto erased = erasure_bounds::decode(rest.erasures, as_snapshot(head->at, head->hash)))
    saved.state.set_erasures(*std::move(erased));
  return saved;
}

}  // namespace confman::detail::readers
