#pragma once

#include <algorithm>
#include <cstdint>
#include <variant>

#include "confman/detail/core/read_rounds.hpp"
#include "confman/detail/transport/peer_formats.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

// A follower that announces its own format sets this bit, because an old follower returns the leader's.
inline constexpr std::uint64_t announced_by_follower = std::uint64_t{1} << 55;
static_assert(newest_format <= 0x7f);

// After this many heartbeats without an answer, the peer may be rejecting their format.
inline constexpr unsigned heartbeats_per_trial = 4;

// Returns the announced format, or 0, and clears the bits.
[[nodiscard]] inline format_number take_announcement(std::uint64_t& round) noexcept {
  const auto format = static_cast<format_number>((round & announcement_bits) >> announcement_shift);
  round &= ~(announcement_bits | announced_by_follower);
  return format;
}

// 0.1.0 and 0.2.0 cannot share a cluster over such a transport, so one old peer shows the format of all.
CONFMAN_DECL format_number peer_formats::usual_format(const peer& p) const noexcept {
  const format_number assumed = old_release_ != 0 ? old_release_ : last_unannounced_format;
  return std::max(required_, p.format != 0 ? p.format : assumed);
}

CONFMAN_DECL format_number peer_formats::heartbeat_format(peer& p, heartbeat& beat) const {
  beat.round |= std::uint64_t{reads_} << announcement_shift;
  if (required_ >= reads_) return usual_format(p);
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
  return usual_format(p) == oldest_format ? last_unannounced_format : required_;
}

// A candidate that keeps asking may be unable to read the votes. It needs a majority of readable votes in one
// term, so the term chooses the format, and all voters try the same one.
CONFMAN_DECL format_number peer_formats::vote_format(peer& p, term_t term) const {
  if (++p.votes <= (old_release_ != 0 ? 3U : 1U)) return usual_format(p);
  return std::max(required_, term.value() % 2 != 0 ? oldest_format : last_unannounced_format);
}

CONFMAN_DECL bool peer_formats::sending(message& m) {
  if (auto* beat = std::get_if<heartbeat>(&m.body)) {
    m.reads = heartbeat_format(peers_[m.to], *beat);
  } else if (std::holds_alternative<vote_response>(m.body)) {
    m.reads = vote_format(peers_[m.to], m.term);
  } else {
    const auto known = peers_.find(m.to);
    const peer to = known != peers_.end() ? known->second : peer{};
    m.reads = usual_format(to);
    // A leader runs one release for its whole term, even if the connection to it was lost meanwhile.
    if (format_of(m) > m.reads && to.announced_in == m.term) m.reads = std::max(m.reads, to.as_leader);
    // An old leader would take the announcement for a round.
    if (auto* answer = std::get_if<heartbeat_response>(&m.body); answer && to.announced_in == m.term)
      answer->round |= announced_by_follower | std::uint64_t{reads_} << announcement_shift;
  }
  return format_of(m) <= m.reads;
}

CONFMAN_DECL void peer_formats::learn(message& m, format_number announced) {
  peer& p = peers_[m.from];
  p.announces = announced != 0;
  p.alive = false;
  p.unanswered = p.votes = 0;
  // Without an announcement, the decoder or a transport that negotiates has supplied the format.
  m.reads = p.announces ? announced : std::max(m.reads, oldest_format);
  p.format = std::min(m.reads, reads_);
  if (!p.announces) old_release_ = std::min(p.format, last_unannounced_format);
}

CONFMAN_DECL void peer_formats::received(message& m) {
  if (m.cluster != cluster_) {
    m.reads = 0;
    return;
  }
  if (auto* beat = std::get_if<heartbeat>(&m.body)) {
    const format_number announced = take_announcement(beat->round);
    if (peer& p = peers_[m.from]; announced != 0 && m.term >= p.announced_in) {
      p.announced_in = m.term;
      p.as_leader = std::min(announced, reads_);
    }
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
    if (!p.announces) p.format = std::clamp(m.reads, oldest_format, reads_);
  }
  // No old release sends such a message, so it counts as an announcement.
  if (format_of(m) > last_unannounced_format) {
    peer& p = peers_[m.from];
    p.format = std::max(p.format, format_of(m));
    p.announces = true;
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

CONFMAN_DECL void peer_formats::remove(node_id id) {
  peers_.erase(id);
}

}  // namespace confman::detail
