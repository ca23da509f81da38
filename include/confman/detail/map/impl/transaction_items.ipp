#pragma once

#include "confman/detail/base/utf8.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

CONFMAN_DECL void append_item(std::string& bytes, const transaction_item& item) {
  char revision[sizeof item.revision];
  store_integer(revision, item.revision);
  const std::string_view value = item.has_number() ? std::string_view(revision, sizeof revision) : item.value;
  char header[item_header_bytes] = {static_cast<char>(item.kind)};
  store_integer(header + 2, static_cast<std::uint16_t>(item.key.size()));
  store_integer(header + 4, static_cast<std::uint32_t>(value.size()));
  bytes.append(header, sizeof header).append(item.key).append(value);
}

CONFMAN_DECL bool transaction_reader::next(transaction_item& item) noexcept {
  if (rest_.size() < item_header_bytes) return false;
  const auto kind = static_cast<std::uint8_t>(rest_[0]);
  const std::size_t key = load_integer<std::uint16_t>(rest_.data() + 2);
  const std::size_t value = load_integer<std::uint32_t>(rest_.data() + 4);
  const std::size_t left = rest_.size() - item_header_bytes;
  if (kind < 1 || kind > static_cast<std::uint8_t>(item_kind::owner) || rest_[1] != 0 || key > left ||
      value > left - key)
    return false;
  item.kind = static_cast<item_kind>(kind);
  item.key = rest_.substr(item_header_bytes, key);
  item.value = rest_.substr(item_header_bytes + key, value);
  item.revision = 0;
  if (item.has_number()) {
    if (value != sizeof item.revision) return false;
    item.revision = load_integer<std::uint64_t>(item.value.data());
    item.value = {};
  }
  rest_.remove_prefix(item_header_bytes + key + value);
  return true;
}

[[nodiscard]] inline bool is_text(std::string_view text, bool may_have_lines) noexcept {
  while (!text.empty()) {
    const bool blank = may_have_lines && (text[0] == '\n' || text[0] == '\t');
    const std::size_t size = blank ? 1 : printable_bytes(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

CONFMAN_DECL const char* wrong_note(std::string_view actor, std::string_view comment) noexcept {
  if (actor.empty()) return "the actor is empty: specify who is making the change";
  if (actor.size() > max_actor_bytes) return "the actor has more than 256 bytes: shorten it";
  if (comment.size() > max_comment_bytes)
    return "the comment has more than 512 bytes: shorten it, or link to a page with the details";
  if (!is_text(actor, false))
    return "the actor must be one line of UTF-8 text: remove line breaks, other control characters, and "
           "invalid UTF-8 bytes";
  if (!is_text(comment, true))
    return "the comment must be UTF-8 text: remove invalid UTF-8 bytes and control characters (such as the "
           "\\r in a \\r\\n line ending)";
  return nullptr;
}

CONFMAN_DECL bool names_system_keys(std::string_view items) noexcept {
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);)
    if (!item.describes() && is_system_key(item.key)) return true;
  return false;
}

CONFMAN_DECL bool needs_pause_format(std::string_view items) noexcept {
  transaction_item first;
  return transaction_reader(items).next(first) && first.expects() && first.key == pause_format_key;
}

// A `history` key without a revision never exists. Erasing it purges the versions of its plain key.
CONFMAN_DECL bool is_valid_system_item(const transaction_item& item) noexcept {
  if (!is_system_key(item.key) || item.kind == item_kind::erase_below) return false;
  const key_tag tag = tag_of(item.key);
  if (!is_version_tag(tag)) return is_valid_system_key(item.key);
  return tag == key_tag::history && item.kind != item_kind::put && item.key.size() <= max_key_bytes &&
         item.key.find('\0') == std::string_view::npos;
}

CONFMAN_DECL const char* wrong_transaction(std::string_view bytes, bool with_system_keys) noexcept {
  if (bytes.empty()) return "the transaction has no items";
  if (bytes.size() > max_transaction_bytes) return "the transaction is too large";
  transaction_reader reader(bytes);
  std::size_t items = 0, branches = 1;
  bool begins = true;  // a branch
  for (transaction_item item; reader.next(item);) {
    const bool first = begins;
    begins = item.kind == item_kind::otherwise || (begins && item.describes());
    if (item.describes()) {
      if (!first) return "an audit note or an owning lease must come first in its transaction branch";
      if (item.kind == item_kind::owner) {
        if (item.revision == 0 || !item.key.empty()) return "the transaction's owner is not a valid lease id";
      } else if (const char* const wrong = wrong_note(item.key, item.value)) {
        return wrong;
      }
      continue;
    }
    const bool carries = item.kind == item_kind::put || item.kind == item_kind::expect_value;
    if (!carries && !item.value.empty()) return "a transaction item has an unexpected value";
    if (item.kind == item_kind::otherwise) {
      if (!item.key.empty()) return "a branch marker has an unexpected key";
      if (++branches > max_transaction_branches) return "the transaction has too many branches";
      continue;
    }
    if (++items > max_transaction_items) return "the transaction has too many items";
    if (with_system_keys && is_valid_system_item(item)) continue;
    if (item.kind == item_kind::erase_below ? !is_folder_key(item.key) : !is_valid_key(item.key))
      return "the transaction has an invalid key";
  }
  return reader.damaged() ? "a transaction item is truncated or of an unknown kind" : nullptr;
}

}  // namespace confman::detail
