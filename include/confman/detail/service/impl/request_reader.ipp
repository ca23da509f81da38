#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/service/request_reader.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail::service {

CONFMAN_DECL void request_reader::append(std::string_view bytes) {
  const auto skipped = static_cast<std::size_t>(std::min<std::uint64_t>(skipping_, bytes.size()));
  skipping_ -= skipped;
  if (error_ || skipped == bytes.size()) return;
  if (at_ >= buffered()) bytes_.erase(0, std::exchange(at_, 0));  // This moves each byte once on average.
  bytes_ += bytes.substr(skipped);
}

CONFMAN_DECL std::size_t request_reader::body_bytes() const noexcept {
  return detail::load_integer<std::uint32_t>(bytes_.data() + at_);
}

CONFMAN_DECL std::optional<request_reader::request_head> request_reader::head() {
  if (error_ || buffered() < frame_header_bytes) return std::nullopt;
  const char* const first = bytes_.data() + at_;
  if (first[4] != static_cast<char>(frame_kind::message) ||
      body_bytes() < protocol::request_head_bytes - frame_header_bytes) {
    error_ = {errc::bad_frame,
              "the received data is not a confman client request: check which program sends it"};
    return std::nullopt;
  }
  if (buffered() < protocol::request_head_bytes) return std::nullopt;
  return request_head{detail::load_integer<std::uint64_t>(first + frame_header_bytes),
                      static_cast<unsigned char>(first[protocol::request_head_bytes - 1]), body_bytes()};
}

CONFMAN_DECL void request_reader::skip() {
  const std::uint64_t all = std::uint64_t{frame_header_bytes} + body_bytes();
  const auto here = static_cast<std::size_t>(std::min<std::uint64_t>(all, buffered()));
  skipping_ = all - here;
  drop(here);
}

CONFMAN_DECL std::optional<protocol::request> request_reader::peek() {
  const char* const first = bytes_.data() + at_;
  const std::string_view body(first + frame_header_bytes, body_bytes());
  if (crc32c(body, crc32c(std::string_view(first, 5))) != detail::load_integer<std::uint32_t>(first + 5)) {
    error_ = {errc::bad_frame,
              "a request was corrupted in transit: its checksum doesn't match; if this repeats, suspect the "
              "network hardware or memory of either side"};
    return std::nullopt;
  }
  result<protocol::request> asked = protocol::decode_request({frame_kind::message, body, {}});
  if (asked) return *std::move(asked);
  error_ = asked.error();
  return std::nullopt;
}

CONFMAN_DECL std::optional<protocol::request> request_reader::take() {
  std::optional<protocol::request> asked = peek();
  if (asked) skip();
  return asked;
}

CONFMAN_DECL void request_reader::move_to(request_reader& other) {
  other.append(std::string_view(bytes_).substr(at_, frame_header_bytes + body_bytes()));
  skip();
}

// A few bytes of the next request must not keep the memory of a large one.
CONFMAN_DECL void request_reader::drop(std::size_t size) {
  at_ += size;
  if (buffered() > bytes_.capacity() / 8) return;
  std::string(bytes_, std::exchange(at_, 0)).swap(bytes_);
}

}  // namespace confman::detail::service
