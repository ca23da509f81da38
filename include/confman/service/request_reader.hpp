// Cuts a client's bytes into requests, without I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "confman/client/protocol.hpp"
#include "confman/config.hpp"

namespace confman::service {

// Unlike a frame_reader it takes memory only for bytes that have arrived, none while it is idle, and lets its
// owner refuse a request by its first bytes. Usage: feed(); then, while there is a head(): skip() it, or
// take() it once it is complete(). Not thread-safe.
class request_reader {
 public:
  struct request_head {
    std::uint64_t id = 0;
    std::size_t kind = 0;   // the index in protocol::request_body, if it is one
    std::size_t bytes = 0;  // of the frame's body
  };

  CONFMAN_DECL void feed(std::string_view bytes);

  // Of the next request; nothing: more bytes are needed, or error() says what is wrong.
  [[nodiscard]] CONFMAN_DECL std::optional<request_head> head();
  // Precondition of these three: there is a head().
  [[nodiscard]] bool complete() const noexcept { return buffered() - frame_header_bytes >= body_bytes(); }
  // Drops the request, also what is still to come of it.
  CONFMAN_DECL void skip();
  // Precondition: complete(). Nothing: see error().
  [[nodiscard]] CONFMAN_DECL std::optional<protocol::request> take();

  // bad_frame. The stream can't be read on.
  [[nodiscard]] const failure& error() const noexcept { return error_; }
  [[nodiscard]] std::size_t buffered() const noexcept { return bytes_.size() - at_; }
  // Whether a request has begun to arrive.
  [[nodiscard]] bool in_request() const noexcept { return buffered() != 0 || skipping_ != 0; }

 private:
  [[nodiscard]] CONFMAN_DECL std::size_t body_bytes() const noexcept;
  CONFMAN_DECL void drop(std::size_t size);

  std::string bytes_;
  std::size_t at_ = 0;
  std::uint64_t skipping_ = 0;
  failure error_;
};

}  // namespace confman::service

#if !defined(CONFMAN_COMPILED)
#include "confman/service/impl/request_reader.ipp"
#endif
