#pragma once

#include "confman/group/write_gate.hpp"
#include "confman/map/intents.hpp"

namespace confman {

CONFMAN_DECL write_gate::verdict write_gate::check(const shared_bytes& command) {
  const result<command_view> decoded = decode(command, map_.reads());
  if (!decoded) return {decoded.error().code, 0};
  const format_number format = format_of(*decoded);
  const format_number needs = format > map_.format() ? format : format_number{0};
  const std::size_t bytes = map_.growth(*decoded);
  if (limit_ == 0 || bytes == 0) return {{}, bytes, needs};
  if (decoded->kind == command_kind::transaction ? decoded->guarded && detail::needs_no_room(decoded->value)
                                                 : decoded->key == detail::roomless_upload_key)
    return {{}, 0, needs};
  const std::size_t used = map_.state_bytes() + in_flight_;
  if (used <= limit_ && bytes <= limit_ - used) return {{}, bytes, needs};
  if (!refused_) {
    const std::size_t value = decoded->kind == command_kind::upload_piece
                                  ? static_cast<std::size_t>(decoded->total_bytes)
                                  : decoded->value.size();
    const std::string what = decoded->kind == command_kind::transaction
                                 ? "a transaction"
                                 : "the value of " + detail::quoted(decoded->key);
    refused_ = failure(errc::state_full, what + " (" + std::to_string(value) +
                                             " bytes) was refused: " + used_text(used) +
                                             "; erase keys, or raise that limit on every member");
  }
  return {make_error_code(errc::state_full), 0};
}

CONFMAN_DECL void write_gate::proposed(log_index at, std::size_t bytes) {
  if (limit_ == 0 || bytes == 0) return;
  while (!proposals_.empty() && proposals_.back().at >= at) drop(proposals_.back()), proposals_.pop_back();
  proposals_.push_back({at, bytes});
  in_flight_ += bytes;
}

CONFMAN_DECL void write_gate::applied(log_index last) {
  while (!proposals_.empty() && proposals_.front().at <= last)
    drop(proposals_.front()), proposals_.pop_front();
}

CONFMAN_DECL void write_gate::lost_leadership() noexcept {
  proposals_.clear();
  in_flight_ = 0;
}

CONFMAN_DECL failure write_gate::notice() {
  if (limit_ == 0) return {};
  const std::size_t used = map_.state_bytes();
  if (used < limit_ / 10 * 8) {
    warned_ = told_ = false;
    refused_ = {};
    return {};
  }
  if (refused_ && !told_) {
    told_ = warned_ = true;
    return refused_;
  }
  if (warned_ || used < limit_ / 10 * 9) return {};
  warned_ = true;
  return {errc::state_full,
          used_text(used) + ": puts will be refused soon; erase keys, or raise that limit on every member"};
}

}  // namespace confman
