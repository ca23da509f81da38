#pragma once

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "confman/detail/partition/shared_round.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

namespace round_codec {

enum kind : std::uint8_t { append_kind = 1, acknowledgement_kind = 2, commit_kind = 3 };

inline constexpr char format_version = 1;
inline constexpr std::size_t head_bytes = 25;    // kind, route, term and an index
inline constexpr std::size_t append_bytes = 36;  // the further fields of an append, without its entries
inline constexpr std::size_t row_bytes = 13;     // an entry without its payload

// These two functions advance `at`. The caller has checked the room.
template <class... Integers>
void put(char*& at, Integers... values) noexcept {
  ((store_integer(at, values), at += sizeof values), ...);
}
template <class Integer = std::uint64_t>
[[nodiscard]] Integer get(const char*& at) noexcept {
  at += sizeof(Integer);
  return load_integer<Integer>(at - sizeof(Integer));
}

// Appends the head of a message, and returns the place of the `more` bytes that follow it.
inline char* begin(std::string& round, kind what, const message& m, log_index index, std::size_t more = 0) {
  if (round.empty()) round.push_back(format_version);
  const std::size_t before = round.size();
  round.resize(before + head_bytes + more);
  char* at = round.data() + before;
  put(at, static_cast<std::uint8_t>(what), m.group.value(), m.term.value(), index.value());
  return at;
}

}  // namespace round_codec

CONFMAN_DECL bool round_writer::add(const message& m) {
  namespace codec = round_codec;
  if (const auto* const ok = std::get_if<append_ok>(&m.body)) {
    codec::begin(bytes_, codec::acknowledgement_kind, m, ok->match);
    return true;
  }
  if (const auto* const notice = std::get_if<commit_notice>(&m.body)) {
    codec::begin(bytes_, codec::commit_kind, m, notice->commit);
    return true;
  }
  const auto* const append = std::get_if<append_request>(&m.body);
  if (!append) return false;
  const std::vector<entry>& entries = append->entries;
  std::size_t size = codec::append_bytes;
  for (const entry& e : entries) size += codec::row_bytes + e.payload.size();
  if (size > max_append_bytes) return false;
  char* at = codec::begin(bytes_, codec::append_kind, m, append->commit, size);
  const chain_hash last_hash = entries.empty() ? append->previous_hash : entries.back().hash;
  codec::put(at, append->previous.term.value(), append->previous.index.value(), append->previous_hash.value(),
             last_hash.value(), static_cast<std::uint32_t>(entries.size()));
  for (const entry& e : entries) {
    codec::put(at, e.term.value(), static_cast<std::uint8_t>(e.type),
               static_cast<std::uint32_t>(e.payload.size()));
    at = std::copy_n(e.payload.data(), e.payload.size(), at);
  }
  return true;
}

CONFMAN_DECL shared_bytes round_writer::take() {
  shared_bytes round = shared_bytes::copy(bytes_);
  bytes_.clear();
  return round;
}

CONFMAN_DECL round_reader::round_reader(std::string_view bytes) noexcept
    : rest_(bytes), ok_(bytes.starts_with(round_codec::format_version)) {
  if (ok_) rest_.remove_prefix(1);
}

CONFMAN_DECL std::optional<group_id> round_reader::next_route() const noexcept {
  if (!ok_ || rest_.size() < round_codec::head_bytes) return std::nullopt;
  return group_id(load_integer<std::uint64_t>(rest_.data() + 1));
}

inline const char* round_reader::take(std::size_t size) noexcept {
  if (!ok_ || size > rest_.size()) return nullptr;
  const char* const taken = rest_.data();
  rest_.remove_prefix(size);
  return taken;
}

inline bool round_reader::read_append(append_request& out, shared_bytes::packer* packer) {
  namespace codec = round_codec;
  const char* at = take(codec::append_bytes);
  if (!at) return false;
  out.previous.term = term_t(codec::get(at));
  out.previous.index = log_index(codec::get(at));
  out.previous_hash = chain_hash(codec::get(at));
  const chain_hash last_hash(codec::get(at));
  const auto count = codec::get<std::uint32_t>(at);
  log_index index = out.previous.index;
  if (count > std::min(rest_.size(), round_writer::max_append_bytes) / codec::row_bytes) return false;
  if (index.value() > std::numeric_limits<std::uint64_t>::max() - count) return false;
  out.entries.reserve(count);
  chain_hash hash = out.previous_hash;
  for (std::uint32_t i = 0; i < count; ++i) {
    at = take(codec::row_bytes);
    if (!at) return false;
    const term_t term(codec::get(at));
    const auto type = codec::get<std::uint8_t>(at);
    const auto size = codec::get<std::uint32_t>(at);
    at = take(size);
    // The chain hash covers only 56 bits of a term.
    if (!at || term.value() >> 56 != 0 || type > static_cast<std::uint8_t>(entry_type::configuration))
      return false;
    const std::string_view payload(at, size);
    hash = extend_chain(hash, term, type, payload);
    const bool packs = packer && size != 0 && size <= block_bytes / 16;
    out.entries.push_back({term, ++index, static_cast<entry_type>(type),
                           packs ? packer->copy(payload) : shared_bytes::copy(payload), hash});
  }
  return hash == last_hash;
}

CONFMAN_DECL bool round_reader::read(message& m, shared_bytes::packer* packer) {
  namespace codec = round_codec;
  if (auto* const before = std::get_if<append_request>(&m.body)) spare_.swap(before->entries);
  spare_.clear();
  const char* at = take(codec::head_bytes);
  if (!at) return ok_ = false;
  const auto what = codec::get<std::uint8_t>(at);
  m.group = group_id(codec::get(at));
  m.term = term_t(codec::get(at));
  const log_index index(codec::get(at));
  if (what == codec::acknowledgement_kind) {
    m.body = append_ok{index};
  } else if (what == codec::commit_kind) {
    m.body = commit_notice{index};
  } else if (what == codec::append_kind) {
    auto& append = m.body.emplace<append_request>();
    append.commit = index;
    append.entries.swap(spare_);
    ok_ = read_append(append, packer);
  } else {
    ok_ = false;
  }
  return ok_;
}

}  // namespace confman::detail
