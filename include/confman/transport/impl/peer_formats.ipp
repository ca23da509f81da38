#pragma once

#include <algorithm>
#include <chrono>
#include <variant>

#include "confman/core/read_rounds.hpp"
#include "confman/transport/detail/peer_formats.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

// Bits 56 to 62 of a round hold the announced format. A follower that writes its own format there sets bit
// 55, because an old follower returns the leader's.
inline constexpr unsigned announcement_shift = 56;
inline constexpr std::uint64_t announcement_bits = std::uint64_t{0x7f} << announcement_shift;
inline constexpr std::uint64_t announced_by_follower = std::uint64_t{1} << 55;
static_assert(newest_format <= 0x7f);

// This is the format of 0.2.0, the last release that announces nothing.
inline constexpr format_number last_unannounced_format = 2;
// After this many heartbeats without an answer, the peer may be rejecting their format.
inline constexpr unsigned heartbeats_per_trial = 4;

// Returns the announced format, or 0, and clears the bits.
[[nodiscard]] inline format_number take_announcement(std::uint64_t& round) noexcept {
  const auto format = static_cast<format_number>((round & announcement_bits) >> announcement_shift);
  round &= ~(announcement_bits | announced_by_follower);
  return format;
}

CONFMAN_DECL std::int64_t peer_formats::system_time() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

// 0.1.0 and 0.2.0 cannot share a cluster over such a transport, so one old peer shows the format of all.
CONFMAN_DECL format_number peer_formats::usual_format(const peer& p) const noexcept {
  const format_number assumed = old_release_ != 0 ? old_release_ : last_unannounced_format;
  return std::max(required_, p.format != 0 ? p.format : assumed);
}

CONFMAN_DECL format_number peer_formats::other_format(const peer& p) const noexcept {
  return usual_format(p) == oldest_format ? last_unannounced_format : required_;
}

CONFMAN_DECL format_number peer_formats::heartbeat_format(peer& p, heartbeat& beat) const {
  beat.round |= std::uint64_t{reads_} << announcement_shift;
  if (required_ >= reads_) return reads_;
  // The format may still be raised, and only answers show that a peer has not been downgraded.
  beat.round &= ~no_answer_needed;
  if (++p.unanswered % heartbeats_per_trial != 0) return usual_format(p);
  if (p.announces) {
    p.announces = false;
    p.format = 0;
    if (old_release_ != 0) return usual_format(p);
  }
  // A silent peer is probably down, and would log the wrong format as an error when it returns.
  if (old_release_ != 0 && !p.alive) return usual_format(p);
  p.alive = false;
  return other_format(p);
}

CONFMAN_DECL bool peer_formats::sending(message& m) {
  const auto known = peers_.find(m.to);
  const peer to = known != peers_.end() ? known->second : peer{};
  format_number format = usual_format(to);
  std::int64_t* clock = nullptr;
  if (auto* beat = std::get_if<heartbeat>(&m.body)) {
    format = heartbeat_format(peers_[m.to], *beat);
    clock = &beat->clock;
  } else if (auto* answer = std::get_if<heartbeat_response>(&m.body)) {
    // An old leader would take the announcement for a round.
    if (to.announced_in == m.term)
      answer->round |= announced_by_follower | std::uint64_t{reads_} << announcement_shift;
    clock = &answer->clock;
  } else if (auto* vote = std::get_if<vote_response>(&m.body)) {
    // A candidate that keeps asking may be unable to read the votes.
    if (++peers_[m.to].votes % (old_release_ != 0 ? 4 : 2) == 0) format = other_format(to);
    clock = &vote->clock;
  }
  m.reads = format;
  // A message without a clock is written in format 1, which 0.2.0 rejects.
  if (clock != nullptr && *clock == 0 && format > oldest_format && !to.announces) *clock = now_();
  return format_of(m) <= format;
}

CONFMAN_DECL void peer_formats::learn(message& m, format_number announced) {
  peer& p = peers_[m.from];
  p.announces = announced != 0;
  p.alive = false;
  p.unanswered = p.votes = 0;
  m.reads = p.announces ? announced : std::clamp(m.reads, oldest_format, last_unannounced_format);
  p.format = std::min(m.reads, reads_);
  if (!p.announces) old_release_ = p.format;
}

CONFMAN_DECL void peer_formats::received(message& m) {
  if (auto* beat = std::get_if<heartbeat>(&m.body)) {
    const format_number announced = take_announcement(beat->round);
    if (announced != 0) peers_[m.from].announced_in = std::max(peers_[m.from].announced_in, m.term);
    return learn(m, announced);
  }
  if (auto* answer = std::get_if<heartbeat_response>(&m.body)) {
    const bool own = (answer->round & announced_by_follower) != 0;
    const format_number announced = take_announcement(answer->round);
    return learn(m, own ? announced : format_number{0});
  }
  // A vote has no announcement: its sender reads the vote's format, and possibly newer ones.
  if (std::holds_alternative<vote_response>(m.body)) {
    peer& p = peers_[m.from];
    if (!p.announces) p.format = std::clamp(m.reads, oldest_format, last_unannounced_format);
  }
  // Only a peer that has missed heartbeats and still sends other messages may be rejecting heartbeats.
  const auto known = peers_.find(m.from);
  if (known != peers_.end() && !known->second.alive && known->second.unanswered >= heartbeats_per_trial) {
    known->second.alive = true;
    known->second.unanswered = 0;
  }
  m.reads = 0;
}

CONFMAN_DECL void peer_formats::unreachable(node_id id) {
  const auto known = peers_.find(id);
  if (known == peers_.end()) return;
  peer& p = known->second;
  if (p.announces) p.format = 0;
  p.announces = false;
}

}  // namespace confman::detail
