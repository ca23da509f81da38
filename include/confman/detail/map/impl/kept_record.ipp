#pragma once

#include <initializer_list>

#include "confman/detail/map/kept_record.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

namespace kept_format {

inline constexpr unsigned has_value = 1, erased = 2, rewritten = 4;
inline constexpr std::size_t numbers = 9, texts = 4;
inline constexpr std::size_t header_bytes = 1 + numbers * 8 + texts * 2;

[[nodiscard]] inline bool is_note(std::string_view actor, std::string_view comment) noexcept {
  return actor.empty() ? comment.empty() : wrong_note(actor, comment) == nullptr;
}

}  // namespace kept_format

CONFMAN_DECL std::string encode_kept(const kept_record& kept) {
  std::string bytes(kept_format::header_bytes, '\0');
  bytes[0] = static_cast<char>((kept.has_value ? kept_format::has_value : 0U) |
                               (kept.erased ? kept_format::erased : 0U) |
                               (kept.rewritten ? kept_format::rewritten : 0U));
  std::size_t at = 1;
  const std::uint64_t numbers[kept_format::numbers] = {
      kept.origin.create_revision, kept.origin.at.term.value(),
      kept.origin.key_version,     static_cast<std::uint64_t>(kept.origin.timestamp),
      kept.origin.author.value(),  kept.replaced.index.value(),
      kept.replaced.term.value(),  static_cast<std::uint64_t>(kept.erased_at),
      kept.erased_by.value()};
  for (const std::uint64_t number : numbers) {
    store_integer(bytes.data() + at, number);
    at += sizeof number;
  }
  for (const std::string_view text : {kept.actor, kept.comment, kept.erase_actor, kept.erase_comment}) {
    store_integer(bytes.data() + at, static_cast<std::uint16_t>(text.size()));
    at += sizeof(std::uint16_t);
    bytes += text;
  }
  return bytes += kept.value;
}

CONFMAN_DECL std::optional<kept_record> decode_kept(const record& r) noexcept {
  if (r.value().size() < kept_format::header_bytes) return std::nullopt;
  const unsigned flags = static_cast<unsigned char>(r.value()[0]);
  const char* at = r.value().data() + 1;
  const auto number = [&at] {
    at += sizeof(std::uint64_t);
    return load_integer<std::uint64_t>(at - sizeof(std::uint64_t));
  };
  kept_record kept;
  kept.has_value = (flags & kept_format::has_value) != 0;
  kept.erased = (flags & kept_format::erased) != 0;
  kept.rewritten = (flags & kept_format::rewritten) != 0;
  kept.origin.create_revision = number();
  kept.origin.at = {term_t(number()), log_index(number_of_key(r.key()))};
  kept.origin.key_version = number();
  kept.origin.timestamp = static_cast<std::int64_t>(number());
  kept.origin.author = node_id(number());
  kept.replaced.index = log_index(number());
  kept.replaced.term = term_t(number());
  kept.erased_at = static_cast<std::int64_t>(number());
  kept.erased_by = node_id(number());
  kept.value = r.value().substr(kept_format::header_bytes);
  for (std::string_view* const text : {&kept.actor, &kept.comment, &kept.erase_actor, &kept.erase_comment}) {
    const std::size_t size = load_integer<std::uint16_t>(at);
    at += sizeof(std::uint16_t);
    if (size > kept.value.size()) return std::nullopt;
    *text = kept.value.substr(0, size);
    kept.value.remove_prefix(size);
  }
  const bool ordered =
      kept.origin.create_revision != 0 && kept.origin.create_revision <= kept.origin.at.index.value() &&
      kept.origin.at.index < kept.replaced.index && kept.replaced.index.value() <= r.modify_revision();
  const bool fits_tag = tag_of(r.key()) == key_tag::last_good ? kept.has_value && !kept.rewritten
                                                              : kept.has_value || kept.value.empty();
  if (flags > 7 || !ordered || !fits_tag || !kept_format::is_note(kept.actor, kept.comment) ||
      !kept_format::is_note(kept.erase_actor, kept.erase_comment))
    return std::nullopt;
  return kept;
}

CONFMAN_DECL bool was_erased(const record& r) noexcept {
  return (static_cast<unsigned char>(r.value().front()) & kept_format::erased) != 0;
}

CONFMAN_DECL bool was_rewritten(const record& r) noexcept {
  return (static_cast<unsigned char>(r.value().front()) & kept_format::rewritten) != 0;
}

// A key that is a prefix of others is the child 0 of a node on their path.
CONFMAN_DECL key_coverage find_declaration(trie_ref root, std::string_view key) noexcept {
  key_coverage found;
  const auto consider = [&](trie_ref candidate) {
    if (!candidate || !candidate.is_record()) return;
    const record& r = *candidate.as_record();
    const std::size_t size = r.key().size();
    if (tag_of(r.key()) != key_tag::declared || size > key.size() ||
        (size < key.size() && key[size] != '/') || !same_key(r.key().substr(1), key.substr(1, size - 1)))
      return;
    found.key_bytes = size;
    found.secret = found.secret || r.value() == declared_secret;
  };
  constexpr char tag = static_cast<char>(key_tag::declared);
  trie_ref at = root;
  if (at && !at.is_record() && at.depth() == 0) at = child_towards(at, {&tag, 1});
  for (; at && !at.is_record() && at.depth() <= key.size(); at = child_towards(at, key))
    if (byte_at(key, at.depth()) == '/') consider(child_towards(at, {}));
  consider(at);
  return found;
}

}  // namespace confman::detail
