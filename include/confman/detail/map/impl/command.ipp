#pragma once

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>
#include <utility>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman {

namespace detail::command_codec {

inline constexpr std::size_t command_header_bytes = 32;
inline constexpr std::uint8_t answer_format = 1;
inline constexpr std::uint8_t explained_answer_format = 2;
inline constexpr std::size_t answer_bytes = 28;

template <class Unsigned>
[[nodiscard]] Unsigned to_little_endian(Unsigned value) noexcept {
  if constexpr (std::endian::native == std::endian::big) {
    Unsigned swapped = 0;
    for (std::size_t i = 0; i < sizeof value; ++i)
      swapped = static_cast<Unsigned>(swapped | ((value >> (8 * i)) & 0xff) << (8 * (sizeof value - 1 - i)));
    return swapped;
  }
  return value;
}

template <class Unsigned>
void store(char* at, Unsigned value) noexcept {
  value = to_little_endian(value);
  std::memcpy(at, &value, sizeof value);
}

template <class Unsigned>
[[nodiscard]] Unsigned load(const char* at) noexcept {
  Unsigned value;
  std::memcpy(&value, at, sizeof value);
  return to_little_endian(value);
}

inline constexpr std::uint8_t session_flag = 0x80;
inline constexpr std::uint8_t upload_flag = 0x40;
inline constexpr std::uint8_t kind_mask = 0x3f;
inline constexpr std::uint8_t guarded_kinds = 0x20;  // added to the kind of a guarded write
inline constexpr std::size_t session_bytes = 24;
inline constexpr std::size_t upload_bytes = 8;
inline constexpr std::size_t piece_bytes = 16;

// What lies between the header and the key. `tagged`: the byte of kind and flags.
[[nodiscard]] inline std::size_t section_bytes(std::uint8_t tagged) noexcept {
  return ((tagged & session_flag) != 0 ? session_bytes : 0) +
         ((tagged & upload_flag) != 0 ? upload_bytes : 0) +
         ((tagged & kind_mask) == static_cast<std::uint8_t>(command_kind::upload_piece) ? piece_bytes : 0);
}

[[nodiscard]] inline bool compares(command_kind kind) noexcept {
  return kind == command_kind::compare_exchange || kind == command_kind::compare_erase;
}

[[nodiscard]] inline bool carries_value(command_kind kind) noexcept {
  return kind == command_kind::put || kind == command_kind::compare_exchange ||
         kind == command_kind::transaction;
}

[[nodiscard]] inline bool writes_key(command_kind kind) noexcept {
  return kind <= command_kind::compare_erase;
}

// Whether these first two bytes begin a guarded write.
[[nodiscard]] inline bool is_guarded(unsigned format, std::uint8_t tagged) noexcept {
  if ((tagged & guarded_kinds) == 0 || (tagged & session_flag) == 0 || format != 2) return false;
  const auto kind = static_cast<command_kind>(tagged & (guarded_kinds - 1));
  return kind == command_kind::transaction || (kind >= command_kind::put && writes_key(kind));
}

// The format that brought a kind of command; one that no build has yet for a kind that this one doesn't know.
[[nodiscard]] constexpr unsigned format_of_kind(unsigned kind) noexcept {
  CONFMAN_NEXT(if (kind == static_cast<unsigned>(command_kind::count)) return newest_format;)
  if (kind == static_cast<unsigned>(command_kind::raise_format) ||
      kind == static_cast<unsigned>(command_kind::transaction) ||
      is_of_live_sessions(static_cast<command_kind>(kind)) ||
      kind == static_cast<unsigned>(command_kind::time))
    return 2;
  return kind <= static_cast<unsigned>(command_kind::upload_piece) ? 1 : 256;
}

[[nodiscard]] inline failure bad_command(std::string why) {
  return {errc::bad_command, "can't decode a write command: " + std::move(why) +
                                 ". The data is corrupt, or the program that encoded it has a bug"};
}

[[nodiscard]] inline const char* read_live(std::uint64_t argument, command_view& command) noexcept {
  const std::size_t numbers = count_packed(command.value);
  if (command.value.size() % sizeof(std::uint64_t) != 0) return "its value ends in the middle of a number";
  if (command.kind == command_kind::live_open) {
    command.time_to_live_ms = argument;
    if (argument == 0 || argument > max_live_ttl_ms) return "its time to live is out of range";
    return numbers == 2 ? nullptr : "the lease has no process id or cluster id";
  }
  if (argument != 0) return "it has an unexpected argument";
  const std::size_t most = command.kind == command_kind::live_end ? max_live_sessions : 1;
  return numbers >= 1 && numbers <= most ? nullptr : "its list of leases is empty or too long";
}

[[nodiscard]] inline const char* check_transaction(const command_view& command, std::uint64_t argument,
                                                   bool with_system_keys) noexcept {
  const bool roomless = command.guarded && command.key == roomless_upload_key;
  const std::string_view upload_key = with_system_keys ? system_upload_key : transaction_upload_key;
  if (argument != 0 || (command.upload != 0 ? !roomless && command.key != upload_key : !command.key.empty()))
    return "a transaction has an unexpected argument or key";
  if (command.upload != 0) return nullptr;
  if (with_system_keys && !names_system_keys(command.value))
    return "a transaction of format 3 has no system key";
  return wrong_transaction(command.value, with_system_keys);
}

// What the sections say, and whether everything fits the kind; nullptr if it does.
[[nodiscard]] CONFMAN_DECL const char* read_sections(const char* at, std::uint8_t tagged,
                                                     std::uint64_t argument, bool with_system_keys,
                                                     command_view& command) noexcept {
  const command_kind kind = command.kind;
  const bool in_session = (tagged & session_flag) != 0, from_upload = (tagged & upload_flag) != 0;
  if (in_session) {
    command.session = load<std::uint64_t>(at);
    command.sequence = load<std::uint64_t>(at + 8);
    command.acknowledged = load<std::uint64_t>(at + 16);
    at += session_bytes;
    if (command.session == 0) return "its session id is 0";
  }
  if (from_upload) {
    command.upload = load<std::uint64_t>(at);
    at += upload_bytes;
    if (command.upload == 0) return "its upload id is 0";
  }
  if (writes_key(kind) || kind == command_kind::transaction) {
    if (in_session && (command.sequence == 0 || command.acknowledged > command.sequence))
      return "its sequence number is 0, or is below the acknowledged sequence number";
    if (from_upload && (!carries_value(kind) || !command.value.empty()))
      return "it refers to an uploaded value, but it also has an inline value, or this kind of command takes "
             "no value";
    return kind == command_kind::transaction ? check_transaction(command, argument, with_system_keys)
                                             : nullptr;
  }
  if (kind == command_kind::upload_piece) {
    command.total_bytes = load<std::uint64_t>(at);
    command.offset = load<std::uint64_t>(at + 8);
    if (in_session || !from_upload || argument != 0)
      return "an upload chunk has unexpected fields or no upload id";
    if (command.value.empty() || command.value.size() > max_piece_bytes ||
        command.total_bytes > max_large_value_bytes || command.offset > command.total_bytes ||
        command.value.size() > command.total_bytes - command.offset)
      return "an upload chunk is empty, is too large, or extends past the end of the value";
    return nullptr;
  }
  if (is_of_live_sessions(kind))
    return in_session || from_upload || !command.key.empty() ? "a lease command has unexpected fields"
                                                             : read_live(argument, command);
  if (from_upload || !command.key.empty() || !command.value.empty())
    return "a session command has an unexpected key, value or upload";
  if ((kind == command_kind::raise_format || kind == command_kind::time) && argument != 0)
    return "it has an unexpected argument";
  if (kind > command_kind::upload_piece) return in_session ? "it has an unexpected session id" : nullptr;
  if (kind == command_kind::session_open) {
    command.time_to_live_ms = argument;
    return in_session ? "a request to open a session already has a session id"
           : argument == 0 || argument > max_session_ttl_ms ? "its time to live is out of range"
                                                            : nullptr;
  }
  return !in_session || command.sequence != 0 || argument != 0
             ? "a session command has no session id, or has unexpected fields"
             : nullptr;
}

}  // namespace detail::command_codec

namespace detail {

CONFMAN_DECL format_number format_of(const command_view& command) noexcept {
  if (command.kind == command_kind::raise_format) return command.format;
  if (command.guarded) return 2;
  if (command.kind == command_kind::transaction &&
      (command.upload != 0 ? command.key == system_upload_key : names_system_keys(command.value)))
    return needs_pause_format(command.value) ? pause_format : system_keys_format;
  return static_cast<format_number>(
      detail::command_codec::format_of_kind(static_cast<unsigned>(command.kind)));
}

CONFMAN_DECL std::string pack_numbers(const std::vector<std::uint64_t>& numbers) {
  std::string bytes(numbers.size() * sizeof(std::uint64_t), '\0');
  char* at = bytes.data();
  for (const std::uint64_t n : numbers) command_codec::store(at, n), at += sizeof n;
  return bytes;
}

CONFMAN_DECL std::uint64_t packed_number(std::string_view value, std::size_t which) noexcept {
  return command_codec::load<std::uint64_t>(value.data() + which * sizeof(std::uint64_t));
}

CONFMAN_DECL shared_bytes encode(const command_view& command) {
  namespace codec = detail::command_codec;
  const bool piece = command.kind == command_kind::upload_piece;
  const bool keyed = codec::writes_key(command.kind) || piece ||
                     (command.kind == command_kind::transaction && command.upload != 0);
  CONFMAN_ASSERT(keyed ? detail::is_valid_key(command.key) : command.key.empty(),
                 "a key must be validated before it is encoded");
  CONFMAN_ASSERT(command.value.size() <= max_large_value_bytes,
                 "a value must be validated before it is encoded");
  const auto tagged = static_cast<std::uint8_t>(
      static_cast<unsigned>(command.kind) | (command.guarded ? codec::guarded_kinds : 0u) |
      (command.session != 0 ? codec::session_flag : 0u) | (command.upload != 0 ? codec::upload_flag : 0u));
  shared_bytes::builder bytes(codec::command_header_bytes + codec::section_bytes(tagged) +
                              command.key.size() + command.value.size());
  char* at = bytes.data();
  codec::store(at, static_cast<std::uint8_t>(format_of(command)));
  codec::store(at + 1, tagged);
  codec::store(at + 2, static_cast<std::uint16_t>(command.key.size()));
  codec::store(at + 4, static_cast<std::uint32_t>(command.value.size()));
  const bool opens = command.kind == command_kind::session_open || command.kind == command_kind::live_open;
  codec::store(at + 8, opens ? command.time_to_live_ms : command.expected_revision);
  codec::store(at + 16, static_cast<std::uint64_t>(command.timestamp));
  codec::store(at + 24, command.author.value());
  at += codec::command_header_bytes;
  const auto append = [&at](std::uint64_t word) {
    codec::store(at, word);
    at += sizeof word;
  };
  if (command.session != 0) append(command.session), append(command.sequence), append(command.acknowledged);
  if (command.upload != 0) append(command.upload);
  if (piece) append(command.total_bytes), append(command.offset);
  if (!command.key.empty()) std::memcpy(at, command.key.data(), command.key.size());
  if (!command.value.empty())
    std::memcpy(at + command.key.size(), command.value.data(), command.value.size());
  return std::move(bytes).freeze();
}

CONFMAN_DECL result<command_view> decode(const shared_bytes& bytes, format_number reads) {
  namespace codec = detail::command_codec;
  if (bytes.size() < codec::command_header_bytes)
    return codec::bad_command(std::to_string(bytes.size()) +
                              " bytes were received, but the header alone needs " +
                              std::to_string(codec::command_header_bytes));
  const char* const at = bytes.data();
  const unsigned format = codec::load<std::uint8_t>(at);
  const auto tagged = codec::load<std::uint8_t>(at + 1);
  const bool guarded = codec::is_guarded(format, tagged);
  const unsigned kind = tagged & (guarded ? codec::guarded_kinds - 1u : codec::kind_mask);
  if (format == 0 || kind == 0) return codec::bad_command("its format number or its kind is 0");
  // The header stays the same in every format: fewer bytes were never a command.
  const bool with_system_keys = (format == system_keys_format || format == pause_format) &&
                                kind == static_cast<unsigned>(command_kind::transaction);
  const unsigned since = guarded ? 2 : with_system_keys ? format : codec::format_of_kind(kind);
  if (std::max(format, since) > reads)
    return failure(errc::format_unsupported,
                   "the command has format " + std::to_string(format) + " and kind " + std::to_string(kind) +
                       ", but only formats up to " + std::to_string(reads) + " are supported here");
  const bool raises = kind == static_cast<unsigned>(command_kind::raise_format);
  if (raises ? format < since : format != since)
    return codec::bad_command("command kind " + std::to_string(kind) + " does not belong to format " +
                              std::to_string(format));
  const std::size_t key_bytes = codec::load<std::uint16_t>(at + 2);
  const std::size_t value_bytes = codec::load<std::uint32_t>(at + 4);
  const std::size_t before_key = codec::command_header_bytes + codec::section_bytes(tagged);
  if (bytes.size() != before_key + key_bytes + value_bytes)
    return codec::bad_command(
        std::to_string(bytes.size()) + " bytes were received, but the header declares a key of " +
        std::to_string(key_bytes) + " bytes and a value of " + std::to_string(value_bytes) + " bytes");
  if (value_bytes > max_large_value_bytes)
    return codec::bad_command("a value of " + std::to_string(value_bytes) + " bytes is too large");
  command_view command;
  command.kind = static_cast<command_kind>(kind);
  command.guarded = guarded;
  command.key = {at + before_key, key_bytes};
  command.value = {at + before_key + key_bytes, value_bytes};
  const auto argument = codec::load<std::uint64_t>(at + 8);
  command.timestamp = static_cast<std::int64_t>(codec::load<std::uint64_t>(at + 16));
  command.author = node_id(codec::load<std::uint64_t>(at + 24));
  if (raises) command.format = static_cast<format_number>(format);
  CONFMAN_NEXT(if (command.kind == command_kind::count) command.expected_revision = argument;)
  const bool writes_key = codec::writes_key(command.kind);
  if (before_key != codec::command_header_bytes || !writes_key)
    if (const char* const wrong = codec::read_sections(at + codec::command_header_bytes, tagged, argument,
                                                       with_system_keys, command))
      return codec::bad_command(wrong);
  if ((writes_key || command.kind == command_kind::upload_piece) && !detail::is_valid_key(command.key))
    return codec::bad_command("the key " + detail::quoted(command.key) + " is not a valid key");
  if (!writes_key) return command;
  command.expected_revision = argument;
  if (value_bytes != 0 && !codec::carries_value(command.kind))
    return codec::bad_command("an erase command has a value");
  if (command.expected_revision != 0 && !codec::compares(command.kind))
    return codec::bad_command("it has an expected revision, but is not a compare-and-swap");
  return command;
}

CONFMAN_DECL shared_bytes encode(const apply_result& answer, std::string_view why) {
  namespace codec = detail::command_codec;
  why = why.substr(0, max_reason_bytes);
  shared_bytes::builder bytes(codec::answer_bytes + why.size());
  char* const at = bytes.data();
  codec::store(at, why.empty() ? codec::answer_format : codec::explained_answer_format);
  codec::store(at + 1, std::uint8_t{0});
  codec::store(at + 2, static_cast<std::uint16_t>(answer.code.value()));
  codec::store(at + 4, answer.at.term.value());
  codec::store(at + 12, answer.at.index.value());
  codec::store(at + 20, answer.previous_revision);
  if (!why.empty()) std::memcpy(at + codec::answer_bytes, why.data(), why.size());
  return std::move(bytes).freeze();
}

CONFMAN_DECL result<apply_result> decode_apply_result(const shared_bytes& bytes, std::string* why) {
  namespace codec = detail::command_codec;
  const bool explained =
      !bytes.empty() && codec::load<std::uint8_t>(bytes.data()) == codec::explained_answer_format;
  const std::size_t least = codec::answer_bytes + (explained ? 1 : 0);
  const std::size_t most = codec::answer_bytes + (explained ? max_reason_bytes : 0);
  if (bytes.size() < least || bytes.size() > most)
    return failure(errc::bad_command,
                   "can't decode the response to a write: it has " + std::to_string(bytes.size()) +
                       " bytes instead of " + std::to_string(codec::answer_bytes) +
                       ". The data is corrupt, or comes from an incompatible confman version");
  const char* const at = bytes.data();
  if ((!explained && codec::load<std::uint8_t>(at) != codec::answer_format) ||
      codec::load<std::uint8_t>(at + 1) != 0)
    return failure(errc::bad_command,
                   "can't decode the response to a write: it has the unknown format " +
                       std::to_string(codec::load<std::uint8_t>(at)) +
                       ". The data is corrupt, or comes from an incompatible confman version");
  if (why) *why = detail::one_line(std::string(bytes.view().substr(codec::answer_bytes)), max_reason_bytes);
  apply_result answer;
  if (const auto code = codec::load<std::uint16_t>(at + 2); code != 0)
    answer.code = make_error_code(static_cast<errc>(code));
  answer.at = {term_t(codec::load<std::uint64_t>(at + 4)), log_index(codec::load<std::uint64_t>(at + 12))};
  answer.revision = answer.at.index.value();
  answer.previous_revision = codec::load<std::uint64_t>(at + 20);
  answer.existed = answer.previous_revision != 0;
  return answer;
}

}  // namespace detail

}  // namespace confman
