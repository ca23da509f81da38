#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "confman/detail/control/messages.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::control {

template <class Message>
[[nodiscard]] std::string write_message(const Message& message) {
  std::string bytes;
  bounded_writer out(bytes);
  out(static_cast<std::uint8_t>(message.index()));
  std::visit([&out](const auto& fields) { out(fields); }, message);
  return bytes;
}

template <class Message, std::size_t... Kinds>
[[nodiscard]] result<Message> read_message(std::string_view bytes, std::string_view what,
                                           std::index_sequence<Kinds...>) {
  bounded_reader in(bytes);
  std::uint8_t kind = 0;
  in(kind);
  Message message;
  if (!((kind == Kinds && (in(message.template emplace<Kinds>()), true)) || ...))
    in.fail("its kind is unknown, so its sender may run a newer confman");
  // Later releases may append fields to an answer. Those of a request could change its meaning.
  if (std::is_same_v<Message, answer> ? !in.ok() : !in.complete()) return in.error(errc::bad_frame, what);
  return message;
}

CONFMAN_DECL std::string encode(const request& message) {
  return write_message(message);
}
CONFMAN_DECL std::string encode(const answer& message) {
  return write_message(message);
}

CONFMAN_DECL result<request> decode_request(std::string_view bytes) {
  return read_message<request>(bytes, "a control request is malformed",
                               std::make_index_sequence<std::variant_size_v<request>>());
}

CONFMAN_DECL result<answer> decode_answer(std::string_view bytes) {
  return read_message<answer>(bytes, "a control answer is malformed",
                              std::make_index_sequence<std::variant_size_v<answer>>());
}

}  // namespace confman::detail::control
