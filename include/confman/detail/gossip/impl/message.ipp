#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::gossip {

namespace detail {

// The lengths of address and prefix, then depth, room, incarnation and health.
inline constexpr std::size_t least_rumour_bytes = 4 + 4 + 4 + 4 + 8 + 1;

// Addresses end up in logs, and are dialled.
[[nodiscard]] inline bool harmless(std::string_view address) noexcept {
  if (address.size() > max_address_bytes) return false;
  for (const char c : address)
    if (c <= ' ' || c > '~') return false;
  return true;
}

inline void read_rumour(bounded_reader& in, rumour& one) {
  std::uint8_t state = 0;
  in(one.who, one.incarnation, state);
  if (!well_formed(one.who)) in.fail("a relay's address or prefix is invalid");
  if (one.incarnation > max_incarnation) in.fail("a relay's incarnation number is too high");
  if (state > static_cast<std::uint8_t>(health::left)) in.fail("a relay's health field has an unknown value");
  one.state = static_cast<health>(state);
}

}  // namespace detail

CONFMAN_DECL bool well_formed(const source& who) noexcept {
  return !who.address.empty() && detail::harmless(who.address) && who.prefix.size() <= max_prefix_bytes;
}

CONFMAN_DECL std::size_t encoded_bytes(const rumour& one) noexcept {
  return detail::least_rumour_bytes + one.who.address.size() + one.who.prefix.size();
}

CONFMAN_DECL std::string encode(const message& m) {
  std::string bytes;
  bounded_writer out(bytes);
  out(format_version, m.kind, m.cluster, m.from, m.sequence, m.subject);
  out(static_cast<std::uint32_t>(m.rumours.size()));
  for (const rumour& one : m.rumours) out(one.who, one.incarnation, one.state);
  return bytes;
}

CONFMAN_DECL result<message> decode(std::string_view bytes) {
  bounded_reader in(bytes);
  if (bytes.size() > max_message_bytes) in.fail("the message is too large");
  std::uint8_t its_version = 0, kind = 0;
  in(its_version);
  if (its_version > format_version)
    return failure(errc::protocol_mismatch, "gossip: a peer speaks version " + std::to_string(its_version) +
                                                ", but this process supports only version " +
                                                std::to_string(format_version) +
                                                "; upgrade confman in this process");
  if (its_version == 0) in.fail("the version is missing");
  message m;
  in(kind, m.cluster, m.from, m.sequence, m.subject);
  if (kind == 0 || kind > static_cast<std::uint8_t>(message_kind::tell))
    in.fail("the message type is unknown");
  if (!detail::harmless(m.from) || !detail::harmless(m.subject))
    in.fail("an address is too long or has invalid characters");
  m.kind = static_cast<message_kind>(kind);
  m.rumours.resize(in.take_count(detail::least_rumour_bytes));
  for (rumour& one : m.rumours) detail::read_rumour(in, one);
  if (!in.complete())
    return in.error(errc::bad_frame, "a gossip message is malformed (check the sender's confman version)");
  return m;
}

}  // namespace confman::detail::gossip
