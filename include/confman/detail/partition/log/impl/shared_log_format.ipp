#pragma once

#include <algorithm>

#include "confman/detail/partition/log/shared_log_format.hpp"
#include "confman/detail/storage/log_format.hpp"

namespace confman::detail::shared_log_format {

// Numbers one behind the other. The caller has checked the room.
template <class T>
void put_next(char*& at, T value) noexcept {
  log_format::put(at, value);
  at += sizeof value;
}
template <class T = std::uint64_t>
[[nodiscard]] T get_next(const char*& at) noexcept {
  at += sizeof(T);
  return log_format::get<T>(at - sizeof(T));
}

// Of a record without its entries; 0 for a kind that isn't known.
[[nodiscard]] constexpr std::size_t fixed_bytes(kind what) noexcept {
  switch (what) {
    case kind::entries:
    case kind::copy:
      return record_head_bytes + 12;
    case kind::truncate:
      return record_head_bytes + 8;
    case kind::state:
      return state_bytes;
    case kind::begin:
    case kind::summary:
    case kind::moved:
      return summary_bytes;
    case kind::drop:
      return record_head_bytes;
  }
  return 0;
}

[[nodiscard]] constexpr bool has_entries(kind what) noexcept {
  return what == kind::entries || what == kind::copy;
}

CONFMAN_DECL void encode(std::string& out, const record& r, std::span<const entry> fresh) {
  std::size_t length = fixed_bytes(r.what) + r.entries.size();
  for (const entry& e : fresh) length += entry_head_bytes + e.payload.size();
  out.resize(out.size() + length);
  char* at = out.data() + (out.size() - length);
  put_next(at, static_cast<std::uint32_t>(length));
  put_next(at, static_cast<std::uint8_t>(r.what));
  put_next(at, r.group.value());
  if (r.what == kind::drop) return;
  if (r.what == kind::truncate) return put_next(at, r.first.value());
  if (has_entries(r.what)) {
    put_next(at, r.first.value());
    put_next(at, r.count);
    at = std::copy(r.entries.begin(), r.entries.end(), at);
    for (const entry& e : fresh) {
      put_next(at, e.term.value());
      put_next(at, e.hash.value());
      put_next(at, static_cast<std::uint8_t>(e.type));
      put_next(at, static_cast<std::uint32_t>(e.payload.size()));
      at = std::copy_n(e.payload.data(), e.payload.size(), at);
    }
    return;
  }
  const summary& s = r.about;
  put_next(at, s.state.term.value());
  put_next(at, s.state.vote.value());
  put_next(at, s.state.commit.value());
  if (r.what == kind::state) return;
  put_next(at, s.generation);
  put_next(at, s.base.at.index.value());
  put_next(at, s.base.at.term.value());
  put_next(at, s.base.hash.value());
  put_next(at, static_cast<std::uint8_t>(s.base_known));
  put_next(at, s.last.value());
}

[[nodiscard]] inline failure check_entries(std::string_view entries, std::uint32_t count) {
  for (; count != 0; --count) {
    if (entries.size() < entry_head_bytes ||
        log_format::get<std::uint32_t>(entries.data() + 17) > entries.size() - entry_head_bytes)
      return {errc::log_damaged, "an entry is longer than its record"};
    if (const entry_type type = take_entry(entries).type; type > entry_type::configuration)
      return {errc::format_unsupported, "an entry of type " + std::to_string(static_cast<int>(type))};
  }
  return entries.empty() ? failure()
                         : failure(errc::log_damaged, "a record has extra bytes after its entries");
}

CONFMAN_DECL failure decode(std::string_view& bytes, record& r) {
  // Sums of places must not overflow. A log may have gone on from the highest place, hence the factor.
  constexpr log_index most{2 * highest_index.value()};
  const auto impossible = [] { return failure(errc::log_damaged, "a record has invalid numbers"); };
  if (bytes.size() < record_head_bytes) return {errc::log_damaged, "a block ends inside a record"};
  const char* at = bytes.data();
  const std::size_t length = get_next<std::uint32_t>(at);
  r = {};
  r.what = static_cast<kind>(get_next<std::uint8_t>(at));
  r.group = group_id(get_next(at));
  const std::size_t fixed = fixed_bytes(r.what);
  if (fixed == 0)
    return {errc::format_unsupported, "a record of kind " + std::to_string(static_cast<int>(r.what))};
  if (length > bytes.size() || length < fixed || (length != fixed && !has_entries(r.what)))
    return {errc::log_damaged, "a record has an invalid length"};
  r.entries = bytes.substr(fixed, length - fixed);
  bytes.remove_prefix(length);
  if (r.what == kind::drop) return {};
  if (r.what == kind::truncate || has_entries(r.what)) {
    r.first = log_index(get_next(at));
    if (!r.first || r.first > most) return impossible();
    if (r.what == kind::truncate) return {};
    r.count = get_next<std::uint32_t>(at);
    return r.count == 0 ? impossible() : check_entries(r.entries, r.count);
  }
  summary& s = r.about;
  s.state.term = term_t(get_next(at));
  s.state.vote = node_id(get_next(at));
  s.state.commit = log_index(get_next(at));
  if (r.what == kind::state) return {};
  s.generation = get_next<std::uint32_t>(at);
  s.base.at.index = log_index(get_next(at));
  s.base.at.term = term_t(get_next(at));
  s.base.hash = chain_hash(get_next(at));
  s.base_known = get_next<std::uint8_t>(at) != 0;
  s.last = log_index(get_next(at));
  return s.last > most || s.base.at.index > s.last ? impossible() : failure();
}

CONFMAN_DECL entry_view take_entry(std::string_view& entries) noexcept {
  const char* at = entries.data();
  entry_view e;
  e.term = term_t(get_next(at));
  e.hash = chain_hash(get_next(at));
  e.type = static_cast<entry_type>(get_next<std::uint8_t>(at));
  e.payload = entries.substr(entry_head_bytes, get_next<std::uint32_t>(at));
  entries.remove_prefix(entry_head_bytes + e.payload.size());
  return e;
}

}  // namespace confman::detail::shared_log_format
