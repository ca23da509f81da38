// Relays and members exchange these gossip messages. docs/format/gossip.md specifies the encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/error.hpp"

namespace confman::detail::gossip {

inline constexpr std::uint8_t format_version = 1;
// No message is larger, so each fits a request of the clients' protocol.
inline constexpr std::size_t max_message_bytes = 48 * 1024;
inline constexpr std::size_t max_prefix_bytes = 512;  // as long as a key
inline constexpr std::uint64_t max_incarnation = (std::uint64_t{1} << 63) - 1;

// A relay, as it describes itself to readers that look for a source.
struct source {
  std::string address;      // where it listens: its name in the gossip
  std::string prefix;       // it holds the keys that begin with this; empty: all
  std::uint32_t depth = 0;  // hops from a member: 1 if a member feeds it
  std::uint32_t room = 0;   // how many more readers it takes; 0 too while nobody feeds it

  // Whether it holds all keys that begin with `wanted`.
  [[nodiscard]] bool covers(std::string_view wanted) const noexcept { return wanted.starts_with(prefix); }

  friend bool operator==(const source&, const source&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(address, prefix, depth, room);
  }
};

// Within one incarnation, a later one of these wins over an earlier one.
enum class health : std::uint8_t { alive, suspect, dead, left };

// An entry of the table. Only the relay itself raises its incarnation: to refute, or to describe itself anew.
struct rumour {
  source who;  // only the address, if it is dead or has left
  std::uint64_t incarnation = 0;
  health state = health::alive;

  friend bool operator==(const rumour&, const rumour&) = default;
};

enum class message_kind : std::uint8_t {
  probe = 1,  // are you there? Answered by an ack
  ack,        // `subject` is there: the sender, or a relay that the sender was asked to probe
  probe_for,  // probe `subject` for me. No answer: the helper sends an ack of its own later, or nothing
  push,       // my table. Answered by a pull
  pull,       // what you lack of mine
  tell,       // only the rumours
};

struct message {
  message_kind kind = message_kind::tell;
  cluster_id cluster;
  std::string from;            // the sender's address; empty from a member
  std::uint64_t sequence = 0;  // pairs an ack with its probe
  std::string subject;
  std::vector<rumour> rumours;  // a relay's first one is about itself

  friend bool operator==(const message&, const message&) = default;
};

// Whether a source that a peer has named is within the bounds: a printable address that isn't empty or too
// long, and a prefix of at most max_prefix_bytes.
[[nodiscard]] CONFMAN_DECL bool well_formed(const source& who) noexcept;

[[nodiscard]] CONFMAN_DECL std::size_t encoded_bytes(const rumour& one) noexcept;
[[nodiscard]] CONFMAN_DECL std::string encode(const message& m);
// Errors: protocol_mismatch for a later version; bad_frame for any other bytes that no confman sends.
[[nodiscard]] CONFMAN_DECL result<message> decode(std::string_view bytes);

}  // namespace confman::detail::gossip

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/gossip/impl/message.ipp"
#endif
