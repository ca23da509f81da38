// These classes own the memory behind the entries that the C API returns.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/confman.h"

namespace confman::detail::c_api {

// It copies the key and the value, because a record has no NUL after either.
class owned_entry : public confman_entry {
 public:
  explicit owned_entry(const map_entry& from) : owned_entry(from, from.value()) {}
  explicit owned_entry(const change& from)
      : owned_entry(from.entry, from.kind == change_kind::put ? from.entry.value() : "") {
    erased = from.kind == change_kind::erase ? 1 : 0;
    revision = from.revision();
    timestamp_us = from.timestamp();
  }
  owned_entry(const owned_entry&) = delete;
  owned_entry& operator=(const owned_entry&) = delete;

 private:
  owned_entry(const map_entry& from, std::string_view bytes)
      : confman_entry(), key_(from.key()), value_(bytes) {
    size = sizeof(confman_entry);
    key = key_.c_str();
    value = value_.c_str();
    value_size = value_.size();
    revision = from.modify_revision();
    create_revision = from.create_revision();
    timestamp_us = from.timestamp();
  }

  const std::string key_, value_;
};

class owned_entries : public confman_entries {
 public:
  // `from` holds map entries or changes.
  template <class Item>
  owned_entries(const std::vector<Item>& from, std::uint64_t at) : confman_entries() {
    pointers_.reserve(from.size());
    for (const Item& item : from) pointers_.push_back(&entries_.emplace_back(item));
    size = sizeof(confman_entries);
    count = pointers_.size();
    items = pointers_.data();
    revision = at;
  }
  owned_entries(const owned_entries&) = delete;
  owned_entries& operator=(const owned_entries&) = delete;

 private:
  std::deque<owned_entry> entries_;
  std::vector<const confman_entry*> pointers_;
};

}  // namespace confman::detail::c_api
