// A transaction as bytes: what it expects and what it changes, one item after the other.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "confman/api/map/limits.hpp"
#include "confman/config.hpp"

namespace confman::detail {

enum class item_kind : std::uint8_t {
  expect_revision = 1,  // 0: there is no such key
  expect_present = 2,
  expect_value = 3,
  put = 4,
  erase = 5,
  erase_below = 6,  // all keys that begin with this one, which ends in '/'
  otherwise = 7,    // what follows is tried if an expectation before it doesn't hold
  note = 8,         // who makes the changes of this branch (the key), and why; only where a branch begins
  owner = 9,        // the live session (`revision`) that the keys put by this branch go with; as note
};

// The views point into the transaction's bytes.
struct transaction_item {
  item_kind kind = item_kind::put;
  std::string_view key;
  std::string_view value;      // put, expect_value, note
  std::uint64_t revision = 0;  // expect_revision, owner

  [[nodiscard]] bool expects() const noexcept { return kind <= item_kind::expect_value; }
  // Says something about a branch, and stands at its beginning.
  [[nodiscard]] bool describes() const noexcept { return kind >= item_kind::note; }
  [[nodiscard]] bool has_number() const noexcept {
    return kind == item_kind::expect_revision || kind == item_kind::owner;
  }
};

inline constexpr std::size_t item_header_bytes = 8;

// A transaction too large for one entry arrives as an upload of this key.
inline constexpr std::string_view transaction_upload_key = "/";
// An uploaded transaction that names system keys uses this key, so that its command requires format 3.
inline constexpr std::string_view system_upload_key = "/\xffs";

[[nodiscard]] CONFMAN_DECL bool names_system_keys(std::string_view items) noexcept;
[[nodiscard]] CONFMAN_DECL bool needs_pause_format(std::string_view items) noexcept;
[[nodiscard]] inline std::string_view upload_key_of(std::string_view items) noexcept {
  return names_system_keys(items) ? system_upload_key : transaction_upload_key;
}

CONFMAN_DECL void append_item(std::string& bytes, const transaction_item& item);
// Returns the items of a transaction that puts or erases one key.
[[nodiscard]] inline std::string items_of_write(std::string_view key, bool puts, std::string_view value) {
  std::string items;
  append_item(items, {puts ? item_kind::put : item_kind::erase, key, puts ? value : std::string_view()});
  return items;
}

// Reads the items in their order. Never reads beyond the bytes, whatever they are.
class transaction_reader {
 public:
  explicit transaction_reader(std::string_view bytes) noexcept : rest_(bytes) {}

  // False at the end, and at what is no item: see damaged().
  [[nodiscard]] CONFMAN_DECL bool next(transaction_item& item) noexcept;
  [[nodiscard]] bool damaged() const noexcept { return !rest_.empty(); }
  // What next() hasn't read yet.
  [[nodiscard]] std::string_view rest() const noexcept { return rest_; }

 private:
  std::string_view rest_;
};

// Why these texts can't be a note; nullptr if they can. UTF-8 without control characters: a note that is
// printed does nothing to a terminal, and an actor begins no line in a log.
[[nodiscard]] CONFMAN_DECL const char* wrong_note(std::string_view actor, std::string_view comment) noexcept;

// Why these bytes are no transaction that can be applied; nullptr if they are one. Only the state machine
// passes `with_system_keys`, for a command of format 3.
[[nodiscard]] CONFMAN_DECL const char* wrong_transaction(std::string_view bytes,
                                                         bool with_system_keys = false) noexcept;
// Returns whether a transaction may have this item, whose key is a system key.
[[nodiscard]] CONFMAN_DECL bool is_valid_system_item(const transaction_item& item) noexcept;

// A folder key ends in '/', because "/billing" would match "/billing2/x" as well.
[[nodiscard]] inline bool is_folder_key(std::string_view key) noexcept {
  return is_valid_key(key) && key.back() == '/';
}

// Returns whether the items put or erase a key for which `matters` is true, or erase a directory.
template <class Matters>
[[nodiscard]] bool may_change(std::string_view items, const Matters& matters) {
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    const bool writes_one = item.kind == item_kind::put || item.kind == item_kind::erase;
    if (item.kind == item_kind::erase_below || (writes_one && matters(item.key))) return true;
  }
  return false;
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/transaction_items.ipp"
#endif
