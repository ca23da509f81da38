#pragma once

#include <algorithm>
#include <cstring>
#include <type_traits>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_format.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail {

CONFMAN_DECL state_encoder::state_encoder(map_capture state)
    : state_(std::move(state)),
      system_(state_.extra_.format >= system_keys_format ? state_.keys_.state_->system.get() : nullptr),
      sessions_(state_.sessions_.sorted()),
      cursor_(state_.keys_.state_->root),
      record_(cursor_.seek({}, false)),
      hidden_(state_.hidden_ ? &*state_.hidden_ : nullptr) {}

CONFMAN_DECL bool state_encoder::next(std::string& block) {
  namespace format = detail::state_format;
  block.clear();
  if (section_ == section::done) return false;
  // Not make_unique_for_overwrite, which libc++ 14 lacks; make_unique would clear the whole block.
  if (!buffer_) buffer_.reset(new char[max_state_block_bytes]);
  at_ = buffer_.get() + format::block_header_bytes;
  end_ = buffer_.get() + max_state_block_bytes;
  if (!rest_.empty()) put_rest();
  while (section_ != section::done && room() >= format::least_room) put_next();
  block.assign(buffer_.get(), at_);
  detail::store_integer(block.data() + 4, number_++);
  detail::store_integer(block.data(), crc32c(std::string_view(block).substr(4)));
  return true;
}

template <class Integer>
void state_encoder::put(Integer value) noexcept {
  detail::store_integer(at_, static_cast<std::make_unsigned_t<Integer>>(value));
  at_ += sizeof value;
}

CONFMAN_DECL void state_encoder::put_bytes(std::string_view bytes) noexcept {
  if (!bytes.empty()) std::memcpy(at_, bytes.data(), bytes.size());
  at_ += bytes.size();
}

CONFMAN_DECL void state_encoder::put_next() {
  if (answer_ != nullptr && answer_ != sessions_[place_ - 1]->end()) {
    put(static_cast<std::uint8_t>(detail::state_format::tag::answer));
    put(answer_->sequence), put(answer_->at.term.value()), put(answer_->at.index.value());
    put(answer_->previous_revision), put(answer_->code);
    ++answer_;
    return;
  }
  const auto done_with = [this](std::size_t size) { return place_ == size; };
  const auto go_to = [this](section s) { section_ = s, place_ = 0, answer_ = nullptr; };
  switch (section_) {
    case section::header:
      put_header();
      return go_to(section::clocks);
    case section::clocks: {
      if (done_with(state_.clock_.size())) return go_to(section::sessions);
      const auto& c = state_.clock_.begin()[place_++];
      put(static_cast<std::uint8_t>(detail::state_format::tag::clock));
      put(c.author), put(c.offset), put(c.used_by);
      return;
    }
    case section::sessions:
      if (done_with(sessions_.size())) return go_to(section::uploads);
      return put_session(*sessions_[place_++]);
    case section::uploads:
      if (done_with(state_.uploads_.size())) {
        if (state_.extra_.stamps.started()) put_stamps();
        if (state_.extra_.fenced_in) put_fences();
        return go_to(section::live);
      }
      return put_upload(state_.uploads_[place_++]);
    case section::live:
      if (done_with(state_.live_->size())) {
        if (system_ && system_->forgotten.hash() != 0) put_forgotten();
        return go_to(section::later);
      }
      return put_live((*state_.live_)[place_++]);
    case section::later:
      CONFMAN_NEXT(if (state_.extra_.counter != 0) put_counter();)
      return go_to(section::entries);
    case section::entries:
      if (hidden_ && (record_ == nullptr || hidden_->key() < record_->key()))
        return put_entry(*std::exchange(hidden_, nullptr));
      if (record_ == nullptr && system_) {
        cursor_.reset(std::exchange(system_, nullptr)->root);
        record_ = cursor_.seek({}, false);
      }
      if (record_ == nullptr) return go_to(section::end);
      if (record_->owner() != 0 && !std::exchange(owned_, true)) {
        put(static_cast<std::uint8_t>(detail::state_format::tag::owner));
        return put(record_->owner());
      }
      if (!record_->actor().empty() && !std::exchange(noted_, true)) return put_note(*record_);
      owned_ = noted_ = false;
      put_entry(*record_);
      record_ = cursor_.next();
      return;
    case section::end:
      put(static_cast<std::uint8_t>(detail::state_format::tag::end));
      put(state_.replica_hash());
      return go_to(section::done);
    case section::done:
      return;
  }
}

CONFMAN_DECL void state_encoder::put_header() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::header));
  put(std::uint32_t{state_.extra_.format});  // nothing of later ones is in the state
  put(state_.at().term.value()), put(state_.at().index.value());
  put(state_.at().index.value());  // the history's floor: what came before isn't known change by change
  put(state_.clock_.now()), put(state_.keys_.size() + (system_ ? system_->count : 0) + (hidden_ ? 1 : 0));
  put(state_.replica_hash());
  put(static_cast<std::uint32_t>(state_.clock_.size()));
  put(static_cast<std::uint32_t>(sessions_.size())), put(static_cast<std::uint32_t>(state_.uploads_.size()));
}

CONFMAN_NEXT(CONFMAN_DECL void state_encoder::put_counter() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::counter));
  put(state_.extra_.counter);
})

CONFMAN_DECL void state_encoder::put_session(const detail::session& s) {
  put(static_cast<std::uint8_t>(detail::state_format::tag::session));
  put(s.id), put(s.time_to_live), put(s.used_at), put(s.used_by), put(s.acknowledged);
  put(static_cast<std::uint32_t>(s.size()));
  answer_ = s.begin();
}

CONFMAN_DECL void state_encoder::put_upload(const detail::upload_image& u) {
  put(static_cast<std::uint8_t>(detail::state_format::tag::upload));
  put(u.author.value()), put(u.number), put(u.used_at), put(u.used_by), put(u.total);
  put(std::uint64_t{u.value.size()});
  put(static_cast<std::uint16_t>(u.key.size()));
  put_bytes(u.key);
  const std::size_t fits = std::min(u.value.size(), room());
  put_bytes(u.value.substr(0, fits));
  rest_ = u.value.substr(fits);
}

CONFMAN_DECL void state_encoder::put_stamps() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::stamps));
  put(state_.extra_.stamps.index()), put(state_.extra_.stamps.time());
}

CONFMAN_DECL void state_encoder::put_fences() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::fences));
  put(state_.extra_.fence_base), put(state_.extra_.fenced_in.value());
}

CONFMAN_DECL void state_encoder::put_live(const detail::live_session_row& s) {
  put(static_cast<std::uint8_t>(detail::state_format::tag::live));
  put(s.id), put(s.member.value()), put(s.incarnation.value()), put(s.time_to_live_ms);
  put(static_cast<std::uint8_t>(s.revoked));
}

CONFMAN_DECL void state_encoder::put_forgotten() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::forgotten));
  for (const std::uint64_t revision : system_->forgotten.slots()) put(revision);
}

CONFMAN_DECL void state_encoder::put_note(const record& r) {
  put(static_cast<std::uint8_t>(detail::state_format::tag::note));
  put(static_cast<std::uint16_t>(r.actor().size())), put(static_cast<std::uint16_t>(r.comment().size()));
  put_bytes(r.actor()), put_bytes(r.comment());
}

CONFMAN_DECL void state_encoder::put_entry(const record& r) {
  put(static_cast<std::uint8_t>(detail::state_format::tag::entry));
  put(r.create_revision()), put(r.modify_revision()), put(r.at().term.value()), put(r.key_version());
  put(r.timestamp()), put(r.author().value());
  const std::string_view key = r.key(), value = r.value();
  put(static_cast<std::uint16_t>(key.size()));
  put(static_cast<std::uint32_t>(value.size()));
  put_bytes(key);
  const std::size_t fits = std::min(value.size(), room());
  put_bytes(value.substr(0, fits));
  rest_ = value.substr(fits);
}

CONFMAN_DECL void state_encoder::put_rest() {
  put(static_cast<std::uint8_t>(detail::state_format::tag::more));
  const std::size_t fits = std::min(rest_.size(), room() - 4);
  put(static_cast<std::uint32_t>(fits));
  put_bytes(rest_.substr(0, fits));
  rest_.remove_prefix(fits);
}

}  // namespace confman::detail
