// A routed entry carries a key with its value, revisions, time and note between hosts.
#pragma once

#include <cstdint>
#include <string_view>

#include "confman/api/map/limits.hpp"
#include "confman/api/map/record.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

// An empty entry takes one byte.
template <class Sink>
void write_routed_entry(basic_writer<Sink>& out, const map_entry& entry) {
  out(bool(entry));
  if (!entry) return;
  out(entry.key(), entry.value(), entry.create_revision(), entry.at(), entry.key_version(), entry.timestamp(),
      entry.author(), entry.actor(), entry.comment());
}

// Empty also after an error, which `in` has then. The key may be empty, as that of change::erasure is.
[[nodiscard]] inline map_entry read_routed_entry(bounded_reader& in) {
  bool present = false;
  in(present);
  if (!present) return {};
  std::string_view key, value, actor, comment;
  record::origin from;
  in(key, value, from.create_revision, from.at, from.key_version, from.timestamp, from.author, actor,
     comment);
  if (!key.empty() && !is_valid_key(key)) in.fail("a key is invalid");
  if (!actor.empty() && wrong_note(actor, comment)) in.fail("an actor or comment is invalid");
  if (!in.ok()) return {};
  const map_entry note =
      actor.empty() ? map_entry() : map_entry::adopt(record::create(actor, comment, {}, 1));
  from.note = note ? &*note : nullptr;
  return map_entry::adopt(record::create(key, value, from, 1));
}

}  // namespace confman::detail
