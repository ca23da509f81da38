#pragma once

#include <algorithm>
#include <string>
#include <type_traits>

#include "confman/api/map/limits.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail::readers {

namespace message_bytes {

// Release 0.2.0 neither sends nor reads these fields.
template <class Archive, class Message>
void appended(Archive& archive, Message& m) {
  archive(m.cluster.timeline);
  if constexpr (std::is_same_v<std::remove_const_t<Message>, feed_answer>)
    archive(m.cluster.replaces, m.page.erasures);
}

// These fields follow them, after a byte with this value.
inline constexpr std::uint8_t fleet_tag = 1;
template <class Archive, class Message>
void appended_for_fleet(Archive& archive, Message& m) {
  if constexpr (std::is_same_v<std::remove_const_t<Message>, feed_answer>)
    archive(m.has_system_keys, m.page.system, m.rows);
  else
    archive(m.system_hash, m.rows, m.closing);
}

// These fields come next, after a byte with this value.
inline constexpr std::uint8_t demand_tag = 2;
template <class Archive, class Message>
void appended_for_demand(Archive& archive, Message& m) {
  if constexpr (std::is_same_v<std::remove_const_t<Message>, feed_answer>)
    archive(m.page.proved);
  else
    archive(m.demand.ticket, m.demand.revision, m.amends);
}

// These fields come last, after a byte with this value.
inline constexpr std::uint8_t list_tag = 3;
template <class Archive, class Message>
void appended_for_list(Archive& archive, Message& m) {
  if constexpr (std::is_same_v<std::remove_const_t<Message>, feed_answer>)
    archive(m.list, m.is_empty);
  else
    archive(m.held);
}

template <class Message>
[[nodiscard]] std::string write(const Message& m) {
  std::string bytes;
  bounded_writer out(bytes);
  out(feed_version, m);
  bool appends = static_cast<bool>(m.cluster.timeline);
  bool for_fleet = m.rows.has_value();
  bool for_demand = false, for_list = false;
  if constexpr (std::is_same_v<Message, feed_answer>) {
    appends = appends || !m.cluster.replaces.empty() || !m.page.erasures.empty();
    for_list = m.list != 0;
    for_demand = for_list || m.page.proved != 0;
    for_fleet = for_fleet || for_demand || m.has_system_keys || m.page.system || m.awaits_upgrade;
  } else {
    for_list = m.held.list != 0;
    for_demand = for_list || !m.demand.empty() || m.amends;
    for_fleet = for_fleet || for_demand || m.system_hash || m.closing;
  }
  if (appends || for_fleet) appended(out, m);
  if (for_fleet) appended_for_fleet(out(fleet_tag), m);
  if constexpr (std::is_same_v<Message, feed_answer>) {
    if (m.awaits_upgrade || for_demand) out(m.awaits_upgrade);
  }
  if (for_demand) appended_for_demand(out(demand_tag), m);
  if (for_list) appended_for_list(out(list_tag), m);
  return bytes;
}

// `wrong(m)` tells what no confman would send, or null.
template <class Message, class Check>
[[nodiscard]] result<Message> read(std::string_view bytes, const std::string& what, Check wrong) {
  bounded_reader in(bytes);
  std::uint8_t written = 0;
  in(written);
  if (written > feed_version)
    return failure(errc::protocol_mismatch,
                   what + " has version " + std::to_string(written) +
                       ", but the process that received it supports versions up to " +
                       std::to_string(feed_version) + ": upgrade that process to a newer confman");
  if (written == 0) in.fail("it has no version");
  if (bytes.size() > max_answer_bytes) in.fail("it is too large");
  Message m;
  in(m);
  if (in.remaining() != 0) appended(in, m);
  std::uint8_t tag = 0;
  if (in.remaining() != 0) in(tag);
  if (tag == fleet_tag) appended_for_fleet(in, m);
  if constexpr (std::is_same_v<Message, feed_answer>) {
    if (tag == fleet_tag && in.remaining() != 0) in(m.awaits_upgrade);
  }
  if (tag == fleet_tag && in.remaining() != 0) {
    in(tag);
    if (tag == demand_tag) appended_for_demand(in, m);
  }
  if (tag == demand_tag && in.remaining() != 0) {
    in(tag);
    if (tag == list_tag) appended_for_list(in, m);
  }
  if (std::max(m.cluster.name.size(), m.cluster.replaces.size()) > max_cluster_name)
    in.fail("the cluster's name is too long");
  if (const char* const reason = wrong(m)) in.fail(reason);
  if (!in.ok())  // later releases may add fields at the end
    return failure(errc::bad_frame, in.error(errc::bad_frame, what + " is malformed").what +
                                        "; check that its sender runs a compatible version of confman");
  return m;
}

}  // namespace message_bytes

CONFMAN_DECL void cluster_identity::merge(const cluster_identity& other) {
  if (!other.name.empty()) name = other.name;
  if (other.id) id = other.id;
  if (other.timeline) timeline = other.timeline;
  if (!other.replaces.empty()) replaces = other.replaces;
}

CONFMAN_DECL cluster_id cluster_identity::in_gossip() const noexcept {
  return id ? id : cluster_id(std::uint64_t{crc32c(name)} + 1);
}

CONFMAN_DECL std::string encode(const feed_request& request) {
  return message_bytes::write(request);
}

CONFMAN_DECL std::string encode(const feed_answer& answer) {
  return message_bytes::write(answer);
}

CONFMAN_DECL result<feed_request> decode_request(std::string_view bytes) {
  return message_bytes::read<feed_request>(bytes, "a reader's request", [](const feed_request& m) {
    return !detail::is_valid_key(m.prefix)             ? "the prefix is invalid"
           : m.offer && !gossip::well_formed(*m.offer) ? "the relay's address or prefix is invalid"
                                                       : nullptr;
  });
}

CONFMAN_DECL result<feed_answer> decode_answer(std::string_view bytes) {
  return message_bytes::read<feed_answer>(bytes, "a source's answer", [](const feed_answer& m) {
    const bool named_well = std::all_of(m.others.begin(), m.others.end(), gossip::well_formed);
    return m.path.size() > max_depth      ? "the chain of relays is too long"
           : m.others.size() > max_others ? "it lists too many sources"
           : !named_well                  ? "a source's address or prefix is invalid"
                                          : nullptr;
  });
}

CONFMAN_DECL instant fresh_as_of(instant asked, instant answered, std::uint64_t held_us, std::uint64_t age_us,
                                 clock_rates rates) noexcept {
  constexpr std::uint64_t longest = std::uint64_t{1} << 56;  // 2,000 years: sums can't overflow
  const duration held(static_cast<duration::rep>(std::min(held_us, longest)));
  const duration age(static_cast<duration::rep>(std::min(age_us, longest)));
  const duration::rep gap = rates.fast - rates.slow;
  const instant left = std::min(asked + held - held * gap / rates.fast, answered);
  return left - age - age * gap / rates.slow - duration(1);  // the last for what the divisions cut off
}

}  // namespace confman::detail::readers
