#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/partition/route_messages.hpp"
#include "confman/detail/partition/routed_entry.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

namespace route_codec {

enum tag : std::uint8_t {
  write_tag = 1,
  write_reply_tag = 2,
  query_tag = 3,
  query_reply_tag = 4,
  withholding_reply_tag = 5
};

inline constexpr std::size_t head_bytes = 9;

// A code of another category is that of a replica's broken disk.
[[nodiscard]] inline std::uint16_t number_of(std::error_code code) noexcept {
  if (!code) return 0;
  return static_cast<std::uint16_t>(code.category() == confman_category() ? code.value()
                                                                          : static_cast<int>(errc::stopped));
}
[[nodiscard]] inline std::error_code code_of(std::uint16_t number) noexcept {
  return number == 0 ? std::error_code() : make_error_code(static_cast<errc>(number));
}

// A query's budget travels in a field that its kind does not use, so that a host of release 0.2.0 ignores it.
[[nodiscard]] inline std::string text_of_budget(std::uint32_t budget) {
  std::string text(sizeof budget, '\0');
  store_integer(text.data(), budget);
  return text;
}
inline void take_budget(partition_query& q) {
  const bool lists = q.what == query_kind::list && q.keys.size() == 1;
  const std::string_view text = lists ? q.keys[0] : q.start_after;
  if ((!lists && q.what != query_kind::read) || text.size() != sizeof(std::uint32_t)) return;
  q.value_budget = load_integer<std::uint32_t>(text.data());
  lists ? q.keys.clear() : q.start_after.clear();
}

inline void read(bounded_reader& in, routed_write& m) {
  in(m.head.request, m.head.partition, m.head.ticks, m.command);
}

inline void read(bounded_reader& in, write_reply& m) {
  std::uint16_t code = 0;
  in(m.request, m.leader, code, m.in_doubt, m.result.at, m.result.previous_revision, m.result.stamp);
  m.result.code = code_of(code);
  m.result.revision = m.result.at.index.value();
  m.result.existed = m.result.previous_revision != 0;
  if (code == 0 && m.result.revision == 0) in.fail("a write has neither a version nor an error");
}

inline void read(bounded_reader& in, routed_query& m) {
  partition_query& q = m.query;
  in(m.head.request, m.head.partition, m.head.ticks, q.what, q.linearizable, q.at_least, q.locks_until,
     q.text, q.start_after, q.limit);
  const std::size_t keys = in.take_count(sizeof(std::uint32_t));
  if (keys > max_keys_read_together) return in.fail("a query has too many keys");
  q.keys.resize(keys);
  for (std::string& key : q.keys) in(key);
  if (q.what > query_kind::unlocked || (q.what == query_kind::probe && keys != 1))
    in.fail("a query is of an unknown kind");
  take_budget(q);
}

inline void read(bounded_reader& in, query_reply& m, bool withholds) {
  std::uint16_t code = 0;
  in(m.request, m.leader, code, m.at, m.stamp, m.locked, m.more, m.probed.holds, m.probed.fits,
     m.probed.failed);
  m.code = code_of(code);
  const std::size_t entries = in.take_count(1);
  if (entries > max_page_entries) return in.fail("an answer has too many entries");
  m.entries.reserve(entries);
  for (std::size_t i = 0; i < entries; ++i) m.entries.push_back(read_routed_entry(in));
  if (!withholds) return;
  m.withheld.resize(entries);
  for (std::uint32_t& bytes : m.withheld) {
    in(bytes);
    if (bytes > max_partitioned_value_bytes) return in.fail("a value is too large");
  }
}

template <class Message, class... Options>
void hand_over(bounded_reader& in, node_id from, route_receiver& to, Options... options) {
  Message m;
  read(in, m, options...);
  if (in.ok()) to.receive(from, std::move(m));
}

}  // namespace route_codec

CONFMAN_DECL void begin_batch(std::string& batch, std::uint64_t number) {
  bounded_writer out(batch);
  out(route_format, number);
}

CONFMAN_DECL void append_routed(std::string& batch, const routed_write& m) {
  bounded_writer out(batch);
  out(route_codec::write_tag, m.head.request, m.head.partition, m.head.ticks, m.command);
}

CONFMAN_DECL void append_routed(std::string& batch, const write_reply& m) {
  bounded_writer out(batch);
  out(route_codec::write_reply_tag, m.request, m.leader, route_codec::number_of(m.result.code), m.in_doubt,
      m.result.at, m.result.previous_revision, m.result.stamp);
}

CONFMAN_DECL void append_routed(std::string& batch, const routed_query& m) {
  const partition_query& q = m.query;
  bounded_writer out(batch);
  out(route_codec::query_tag, m.head.request, m.head.partition, m.head.ticks, q.what, q.linearizable,
      q.at_least, q.locks_until, q.text);
  if (!q.value_budget)
    out(q.start_after, q.limit, q.keys);
  else if (q.what == query_kind::list)
    out(q.start_after, q.limit, std::uint32_t{1}, route_codec::text_of_budget(*q.value_budget));
  else
    out(route_codec::text_of_budget(*q.value_budget), q.limit, q.keys);
}

CONFMAN_DECL void append_routed(std::string& batch, const query_reply& m) {
  bounded_writer out(batch);
  out(m.withheld.empty() ? route_codec::query_reply_tag : route_codec::withholding_reply_tag, m.request,
      m.leader, route_codec::number_of(m.code), m.at, m.stamp, m.locked, m.more, m.probed.holds,
      m.probed.fits, m.probed.failed, static_cast<std::uint32_t>(m.entries.size()));
  for (const map_entry& entry : m.entries) write_routed_entry(out, entry);
  for (const std::uint32_t bytes : m.withheld) out(bytes);
}

CONFMAN_DECL std::uint64_t batch_number(const shared_bytes& batch) noexcept {
  if (batch.size() < route_codec::head_bytes || load_integer<std::uint8_t>(batch.data()) != route_format)
    return 0;
  return load_integer<std::uint64_t>(batch.data() + 1);
}

CONFMAN_DECL bool read_batch(node_id from, shared_bytes batch, route_receiver& to) {
  namespace codec = route_codec;
  bounded_reader in(std::move(batch));
  (void)in.take(codec::head_bytes);
  while (in.ok() && in.remaining() != 0) {
    std::uint8_t tag = 0;
    in(tag);
    if (tag == codec::write_tag)
      codec::hand_over<routed_write>(in, from, to);
    else if (tag == codec::write_reply_tag)
      codec::hand_over<write_reply>(in, from, to);
    else if (tag == codec::query_tag)
      codec::hand_over<routed_query>(in, from, to);
    else if (tag == codec::query_reply_tag || tag == codec::withholding_reply_tag)
      codec::hand_over<query_reply>(in, from, to, tag == codec::withholding_reply_tag);
    else
      in.fail("it is neither a request nor a reply");
  }
  return in.ok();
}

}  // namespace confman::detail
