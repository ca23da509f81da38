#pragma once

#include <string>
#include <utility>

#include "confman/detail/partition/routed_entry.hpp"
#include "confman/detail/partition/watch_messages.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail {

inline constexpr std::uint8_t watch_message_version = 1;

template <class Archive, class Question>
void watch_question_fields(Archive& archive, Question& q) {
  archive(q.stream_id, q.turn, q.ends, q.partition, q.what.keys, q.what.prefixes, q.what.after,
          q.what.every_change);
}

template <class Archive, class Answer>
void watch_answer_fields(Archive& archive, Answer& a) {
  archive(a.stream_id, a.turn, a.fate, a.taken, a.batch.through, a.batch.from_snapshot, a.batch.anew);
}

CONFMAN_DECL std::uint32_t receipt_for(const watch_batch& page) {
  std::string bytes;
  bounded_writer out(bytes);
  out(page.through);
  for (const change& c : page.changes) out(c.revision(), c.key());
  return crc32c(bytes);
}

CONFMAN_DECL shared_bytes encode_watch_message(const watch_message& what) {
  std::string bytes;
  bounded_writer out(bytes);
  out(watch_message_version, static_cast<std::uint8_t>(what.index()));
  if (const auto* const question = std::get_if<watch_question>(&what)) {
    watch_question_fields(out, *question);
    return shared_bytes::copy(bytes);
  }
  const auto& answer = std::get<watch_answer>(what);
  watch_answer_fields(out, answer);
  out(static_cast<std::uint32_t>(answer.batch.changes.size()));
  for (std::size_t i = 0; i < answer.batch.changes.size(); ++i) {
    const change& c = answer.batch.changes[i];
    const bool erases = c.kind == change_kind::erase;
    out(erases, c.at);
    write_routed_entry(out, c.entry);
    write_routed_entry(out, erases ? c.erasure : answer.batch.before[i]);
  }
  return shared_bytes::copy(bytes);
}

inline void read_watched_changes(bounded_reader& in, watch_batch& batch) {
  constexpr std::size_t smallest_change = 19;
  for (std::size_t left = in.take_count(smallest_change); left != 0 && in.ok(); --left) {
    change c;
    bool erases = false;
    in(erases, c.at);
    c.kind = erases ? change_kind::erase : change_kind::put;
    c.entry = read_routed_entry(in);
    if (!c.entry) return in.fail("a change has no key");
    map_entry second = read_routed_entry(in);
    if (erases) c.erasure = std::exchange(second, c.entry);
    batch.changes.push_back(std::move(c));
    batch.before.push_back(std::move(second));
  }
}

CONFMAN_DECL result<watch_message> decode_watch_message(std::string_view bytes) {
  bounded_reader in(bytes);
  std::uint8_t number = 0, kind = 0;
  in(number, kind);
  if (number != watch_message_version || kind > 1) in.fail("its version or kind is unknown");
  watch_message found;
  if (kind == 0) {
    watch_question_fields(in, std::get<watch_question>(found));
  } else {
    auto& answer = found.emplace<watch_answer>();
    watch_answer_fields(in, answer);
    if (answer.fate > stream_fate::compacted) in.fail("a feed has an unknown status");
    read_watched_changes(in, answer.batch);
  }
  if (!in.complete())
    return failure(errc::bad_frame,
                   in.error(errc::bad_frame, "another host sent a malformed watch message").what +
                       "; check that host's confman version");
  return found;
}

}  // namespace confman::detail
