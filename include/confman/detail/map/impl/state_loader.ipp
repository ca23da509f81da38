#pragma once

#include <algorithm>
#include <type_traits>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail {

CONFMAN_DECL state_loader::state_loader(format_number reads)
    : reads_(reads), state_(std::make_unique<detail::loaded_state>()) {}

CONFMAN_DECL failure state_loader::fail(const char* why) {
  failed_ = {errc::snapshot_damaged, "the snapshot is corrupt at block " + std::to_string(block_) + ": " +
                                         why + "; use another member's snapshot or an older one"};
  return failed_;
}

CONFMAN_DECL failure state_loader::append(std::string_view block) {
  namespace format = detail::state_format;
  if (failed_) return failed_;
  if (!state_) return fail("more blocks follow the end marker");
  if (block.size() <= format::block_header_bytes || block.size() > max_state_block_bytes)
    return fail("the block has an invalid size");
  if (detail::load_integer<std::uint32_t>(block.data()) != crc32c(block.substr(4)))
    return fail("the checksum doesn't match");
  if (detail::load_integer<std::uint32_t>(block.data() + 4) != static_cast<std::uint32_t>(block_))
    return fail("a block is missing or out of order");
  rest_ = block.substr(format::block_header_bytes);
  if (const char* const wrong = read_items()) {
    if (failed_) return failed_;
    return fail(wrong);
  }
  ++block_;
  return {};
}

template <class Integer>
Integer state_loader::get() noexcept {
  const auto value = detail::load_integer<std::make_unsigned_t<Integer>>(rest_.data());
  rest_.remove_prefix(sizeof(Integer));
  return static_cast<Integer>(value);
}

CONFMAN_DECL std::string_view state_loader::get_bytes(std::size_t size) noexcept {
  const std::string_view bytes = rest_.substr(0, size);
  rest_.remove_prefix(bytes.size());
  return bytes;
}

CONFMAN_DECL const char* state_loader::read_items() {
  while (!rest_.empty()) {
    const auto t = static_cast<tag>(get<std::uint8_t>());
    if (const char* const wrong = check_place(t)) return wrong;
    if (const char* const wrong = read_item(t)) return wrong;
    last_ = t;
  }
  return nullptr;
}

// Whether an item may stand here, and whether its fields are there.
CONFMAN_DECL const char* state_loader::check_place(tag t) noexcept {
  namespace format = detail::state_format;
  if (ended_) return "more items follow the end marker";
  if ((missing_ != 0) != (t == tag::more)) return "a value is shorter or longer than its declared size";
  if ((answers_ != 0) != (t == tag::answer)) return "a session has too few or too many stored responses";
  if ((last_ == tag{0}) != (t == tag::header)) return "the header is not the first item";
  if (last_ == tag::note && t != tag::entry)
    return "an audit note is not followed by the key that it describes";
  if (last_ == tag::owner && t != tag::note && t != tag::entry)
    return "a lease id is not followed by the key that it owns";
  const tag section = last_ == tag::answer ? tag::session : last_ == tag::entry ? tag::owner : last_;
  if (t != tag::more && t != tag::answer && section != tag::more && t < section)
    return "the items are out of order";
  std::size_t least = 0;
  switch (t) {
    case tag::header:
      least = format::header_bytes;
      break;
    case tag::clock:
      least = format::clock_bytes;
      break;
    case tag::session:
      least = format::session_bytes;
      break;
    case tag::answer:
      least = format::answer_bytes;
      break;
    case tag::upload:
      least = format::upload_bytes;
      break;
      CONFMAN_NEXT(case tag::counter : least = format::counter_bytes; break;)
    case tag::stamps:
      least = format::stamps_bytes;
      break;
    case tag::fences:
      least = format::fences_bytes;
      break;
    case tag::live:
      least = format::live_bytes;
      break;
    case tag::forgotten:
      least = format::forgotten_bytes;
      break;
    case tag::owner:
      least = format::owner_bytes;
      break;
    case tag::note:
      least = format::note_bytes;
      break;
    case tag::entry:
      least = format::entry_bytes;
      break;
    case tag::more:
      least = format::more_bytes;
      break;
    case tag::end:
      least = format::end_bytes;
      break;
    default:
      return "an item has an unknown kind";
  }
  return rest_.size() + 1 < least ? "an item is truncated" : nullptr;
}

CONFMAN_DECL const char* state_loader::read_item(tag t) {
  switch (t) {
    case tag::header:
      return read_header();
    case tag::clock:
      return read_clock();
    case tag::session:
      return read_session();
    case tag::answer:
      return read_answer();
    case tag::upload:
      return read_upload();
      CONFMAN_NEXT(case tag::counter : state_->extra.counter = get<std::uint64_t>(); return nullptr;)
    case tag::stamps:
      return read_stamps();
    case tag::fences:
      return read_fences();
    case tag::live:
      return read_live();
    case tag::forgotten:
      return read_forgotten();
    case tag::owner:
      return read_owner();
    case tag::note:
      return read_note();
    case tag::entry:
      return read_entry();
    case tag::more:
      return read_more();
    case tag::end:
      break;
  }
  return read_end();
}

CONFMAN_DECL const char* state_loader::read_header() {
  const auto format = get<std::uint32_t>();
  if (format < oldest_format || format > reads_) {
    const auto shown = static_cast<format_number>(std::min<std::uint32_t>(format, 0xffff));
    failed_ = {errc::format_unsupported,
               "the snapshot has format " + std::to_string(format) +
                   ", but this member supports only formats up to " + std::to_string(reads_) + ": start " +
                   first_release(shown) + " on this member, with the same data directory; nothing is lost"};
    return "format";
  }
  state_->extra.format = static_cast<format_number>(format);
  state_->at.term = term_t(get<std::uint64_t>());
  state_->at.index = log_index(get<std::uint64_t>());
  state_->show(state_->at);
  if (get<std::uint64_t>() != state_->at.index.value()) return "the history begins at the wrong revision";
  const bool good_time = state_->clock.restore_time(get<std::int64_t>());
  entries_ = get<std::uint64_t>();
  expected_hash_ = get<std::uint64_t>();
  clocks_ = get<std::uint32_t>();
  sessions_ = get<std::uint32_t>();
  uploads_ = get<std::uint32_t>();
  if (!good_time || sessions_ > max_sessions || uploads_ > max_uploads)
    return "the header has invalid counts";
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_clock() {
  detail::log_clock::author_clock c;
  c.author = get<std::uint64_t>();
  c.offset = get<std::int64_t>();
  c.used_by = get<std::uint64_t>();
  if (clocks_-- == 0 || c.used_by > state_->at.index.value() || !state_->clock.restore_author(c))
    return "the stored clock is invalid";
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_session() {
  const std::uint64_t before = session_.id;
  session_ = {};
  session_.id = get<std::uint64_t>();
  session_.time_to_live = get<std::int64_t>();
  session_.used_at = get<std::int64_t>();
  session_.used_by = get<std::uint64_t>();
  session_.acknowledged = get<std::uint64_t>();
  answers_ = get<std::uint32_t>();
  constexpr auto longest = static_cast<std::int64_t>(max_session_ttl_ms) * 1000;
  if (sessions_-- == 0 || session_.id <= before || session_.used_by < session_.id ||
      session_.used_by > state_->at.index.value() || session_.time_to_live < 1 ||
      session_.time_to_live > longest || session_.used_at < 0 || session_.used_at > state_->clock.now() ||
      answers_ > max_kept_answers)
    return "a session is invalid";
  return answers_ == 0 ? finish_session() : nullptr;
}

CONFMAN_DECL const char* state_loader::read_answer() {
  detail::kept_answer a;
  a.sequence = get<std::uint64_t>();
  a.at.term = term_t(get<std::uint64_t>());
  a.at.index = log_index(get<std::uint64_t>());
  a.previous_revision = get<std::uint64_t>();
  a.code = get<std::uint16_t>();
  const bool after = session_.answers.empty() || session_.answers.back().sequence < a.sequence;
  if (!after || a.sequence < session_.acknowledged || a.at.index > state_->at.index ||
      a.at.index.value() <= session_.id)
    return "a session has an invalid stored response";
  session_.answers.push_back(a);
  return --answers_ == 0 ? finish_session() : nullptr;
}

CONFMAN_DECL const char* state_loader::finish_session() {
  return state_->sessions->restore(session_) ? nullptr : "a duplicate session";
}

CONFMAN_DECL const char* state_loader::read_upload() {
  detail::upload_image u;
  u.author = node_id(get<std::uint64_t>());
  u.number = get<std::uint64_t>();
  u.used_at = get<std::int64_t>();
  u.used_by = get<std::uint64_t>();
  u.total = get<std::uint64_t>();
  const auto filled = get<std::uint64_t>();
  u.key = get_bytes(get<std::uint16_t>());
  if (uploads_-- == 0 || !detail::is_valid_key(u.key) || u.number == 0 || filled == 0 || filled > u.total ||
      u.total > max_large_value_bytes || u.used_at < 0 || u.used_at > state_->clock.now() ||
      u.used_by > state_->at.index.value() || !state_->uploads.restore(u))
    return "an upload is invalid";
  const std::string_view here = get_bytes(static_cast<std::size_t>(filled));
  state_->uploads.last().append(here);
  missing_ = filled - here.size();
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_stamps() {
  const auto index = get<std::uint64_t>();
  const auto time = get<std::int64_t>();
  detail::entry_stamps& stamps = state_->extra.stamps;
  if (stamps.started() || index == 0 || index > state_->at.index.value()) return "invalid timestamps";
  stamps.set(index, time);
  return stamps.time() == time ? nullptr : "a timestamp is invalid";
}

CONFMAN_DECL const char* state_loader::read_fences() {
  state_->extra.fence_base = get<std::uint64_t>();
  state_->extra.fenced_in = cluster_id(get<std::uint64_t>());
  return last_ == tag::fences || !state_->extra.fenced_in ? "the fencing tokens are invalid" : nullptr;
}

CONFMAN_DECL const char* state_loader::read_live() {
  const std::uint64_t before = state_->live.size() == 0 ? 0 : state_->live.image()->back().id;
  detail::live_session_row s;
  s.id = get<std::uint64_t>();
  s.member = node_id(get<std::uint64_t>());
  s.incarnation = incarnation_id(get<std::uint64_t>());
  s.time_to_live_ms = get<std::uint64_t>();
  const auto revoked = get<std::uint8_t>();
  s.revoked = revoked == 1;
  if (s.id <= before || s.id > state_->at.index.value() || s.time_to_live_ms == 0 ||
      s.time_to_live_ms > max_live_ttl_ms || revoked > 1 || state_->live.size() == max_live_sessions ||
      !state_->extra.fenced_in)
    return "a lease is invalid";
  state_->live.open(s);
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_forgotten() {
  if (state_->extra.format < system_keys_format || last_ == tag::forgotten)
    return "the history's bounds are misplaced";
  for (std::size_t slot = 0; slot < forgotten_erases::size; ++slot) {
    const auto revision = get<std::uint64_t>();
    if (revision > state_->at.index.value()) return "the history's bounds are invalid";
    state_->system.forgotten.raise(slot, revision);
  }
  return nullptr;
}

// A key must not outlive its session: nobody would ever erase it.
CONFMAN_DECL const char* state_loader::read_owner() {
  owner_ = get<std::uint64_t>();
  return state_->live.find(owner_) ? nullptr : "a key belongs to a lease that doesn't exist";
}

CONFMAN_DECL const char* state_loader::read_note() {
  const std::size_t actor_bytes = get<std::uint16_t>();
  const std::size_t comment_bytes = get<std::uint16_t>();
  if (rest_.size() < actor_bytes + comment_bytes) return "an audit note is truncated";
  const std::string_view actor = get_bytes(actor_bytes), comment = get_bytes(comment_bytes);
  if (detail::wrong_note(actor, comment)) return "an audit note is invalid";
  // The keys of a transaction often stand together: they share it again.
  if (!note_ || note_.key() != actor || note_.value() != comment)
    note_ = map_entry::adopt(state_->records.create(actor, comment, {}, 1));
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_entry() {
  origin_.create_revision = get<std::uint64_t>();
  origin_.at.index = log_index(get<std::uint64_t>());
  origin_.at.term = term_t(get<std::uint64_t>());
  origin_.key_version = get<std::uint64_t>();
  origin_.timestamp = get<std::int64_t>();
  origin_.author = node_id(get<std::uint64_t>());
  origin_.note = last_ == tag::note ? &*note_ : nullptr;
  origin_.owner = std::exchange(owner_, 0);
  const std::size_t key_bytes = get<std::uint16_t>();
  const std::size_t value_bytes = get<std::uint32_t>();
  const std::string_view key = get_bytes(key_bytes);
  const bool may_be_system = state_->extra.format >= system_keys_format && origin_.owner == 0;
  if (entries_-- == 0 || key.size() != key_bytes || key <= key_ ||
      !(detail::is_valid_key(key) || (may_be_system && is_valid_system_key(key))))
    return "a key is invalid or out of order";
  if (origin_.create_revision == 0 || origin_.create_revision > origin_.at.index.value() ||
      origin_.at > state_->at || origin_.at.index > state_->at.index || origin_.key_version == 0 ||
      value_bytes > max_large_value_bytes)
    return "a key's entry is invalid";
  key_.assign(key);
  const std::string_view here = get_bytes(value_bytes);
  if (here.size() == value_bytes) return add(state_->records.create(key, here, origin_, 1));
  builder_.emplace(key, value_bytes);
  builder_->append(here);
  missing_ = value_bytes - here.size();
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_more() {
  const std::size_t size = get<std::uint32_t>();
  const std::string_view bytes = get_bytes(size);
  if (size == 0 || bytes.size() != size || size > missing_) return "a value is truncated or too long";
  (builder_ ? *builder_ : state_->uploads.last()).append(bytes);
  missing_ -= size;
  if (missing_ != 0 || !builder_) return nullptr;
  const record* const whole = builder_->seal(origin_, 1);
  builder_.reset();
  return add(whole);
}

CONFMAN_DECL const char* state_loader::add(const record* r) {
  if (keep_ && r->owner() == 0 && !is_system_key(r->key())) {
    map_entry held = map_entry::adopt(r);
    if (!keep_(*held)) return dropped_hash_ += held->content_hash(), nullptr;
    r = held.detach();
  }
  state_->add(r);
  if (r->owner() != 0) state_->live.own(r->owner(), r->key());
  state_->show(r->at());
  if (!is_version_tag(tag_of(r->key()))) return nullptr;
  const std::optional<kept_record> kept = decode_kept(*r);
  if (!kept) return "a version in the history is invalid";
  // The declarations come earlier in the stream.
  const std::string plain = plain_key(r->key());
  state_->quotas->add(*r, kept->replaced.index.value(), plain,
                      find_declaration(state_->system_tree.root(), plain));
  return nullptr;
}

CONFMAN_DECL const char* state_loader::read_end() {
  if (get<std::uint64_t>() != expected_hash_)
    return "the state hash in the end marker differs from the hash in the header";
  if (entries_ != 0 || clocks_ != 0 || sessions_ != 0 || uploads_ != 0) return "entries are missing";
  ended_ = true;
  return nullptr;
}

CONFMAN_DECL result<loaded_map> state_loader::finish() {
  if (failed_) return failed_;
  if (!state_ || !ended_) return fail("the end marker is missing");
  if (!state_->sessions->restored()) return fail("two sessions have the same last-used log index");
  const std::uint64_t hash = state_->hash + state_->sessions->hash() + state_->uploads.hash() +
                             state_->clock.hash() + state_->extra.hash() + state_->live.hash() +
                             state_->system.hash() + dropped_hash_;
  if (hash != expected_hash_) return fail("the loaded state doesn't match the stored hash");
  return loaded_map(std::move(state_));
}

}  // namespace confman::detail
