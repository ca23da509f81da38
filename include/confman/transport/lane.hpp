// The messages to one peer travel in lanes of different priority.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <variant>

#include "confman/api/core/message.hpp"

namespace confman {

// Messages in one lane keep their order between two nodes. A lane with a lower number overtakes the others.
enum class lane : std::uint8_t {
  urgent = 0,    // This lane carries small messages that elections, reads or writers wait for.
  ordinary = 1,  // This lane carries log entries and forwarded writes.
  // This lane carries snapshot pieces and control messages. It gets the spare bandwidth, and at least a small
  // share.
  bulk = 2,
};
inline constexpr std::size_t lane_count = 3;

template <class T>
using per_lane = std::array<T, lane_count>;

// Returns the lane's number, which is its index in a per_lane array.
[[nodiscard]] constexpr std::size_t number(lane l) noexcept {
  return static_cast<std::size_t>(l);
}

// By default, the bulk lane queues at most this many bytes for one peer.
inline constexpr std::size_t default_max_bulk_bytes = std::size_t{8} << 20;

// Returns a message's lane. Raft tolerates any order (paper, 5.5), so lanes affect only latency. All appends
// share a lane, because one that overtook another would be rejected and resent. A commit notice is useless
// before its entries arrive. The response to a forwarded write is urgent unless it is large.
[[nodiscard]] inline lane lane_of(const message_body& body) noexcept {
  constexpr std::size_t large_answer = 16 * 1024;
  if (std::holds_alternative<snapshot_piece>(body) || std::holds_alternative<snapshot_erasures>(body) ||
      std::holds_alternative<control_message>(body))
    return lane::bulk;
  if (std::holds_alternative<append_request>(body) || std::holds_alternative<forward_request>(body) ||
      std::holds_alternative<extended_forward_request>(body) || std::holds_alternative<commit_notice>(body))
    return lane::ordinary;
  if (const auto* answer = std::get_if<forward_response>(&body);
      answer && answer->result.size() > large_answer)
    return lane::ordinary;
  if (const auto* between_hosts = std::get_if<host_message>(&body);
      between_hosts && between_hosts->service != 0)
    return lane::ordinary;
  return lane::urgent;
}

}  // namespace confman
