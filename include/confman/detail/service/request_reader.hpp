// A request_reader buffers the bytes that a client has sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail::service {

// Splits a client's bytes into requests, without I/O. Unlike frame_reader, it allocates only for bytes that
// have arrived, and lets its owner refuse a request by its first bytes. Call append(). Then, while there is a
// head(), skip() the request, or take() it once it is complete(). The class is not thread-safe.
class request_reader {
 public:
  struct request_head {
    std::uint64_t id = 0;
    std::size_t kind = 0;   // The index in protocol::request_body, if it is valid.
    std::size_t bytes = 0;  // The size of the frame's body.
  };

  CONFMAN_DECL void append(std::string_view bytes);

  // Returns the head of the next request, or nothing if more bytes are needed or error() is set.
  [[nodiscard]] CONFMAN_DECL std::optional<request_head> head();
  // The following five functions require a head().
  [[nodiscard]] bool complete() const noexcept { return buffered() - frame_header_bytes >= body_bytes(); }
  // Drops the request, including its bytes that have not arrived yet.
  CONFMAN_DECL void skip();
  // Decodes a complete() request. Returns nothing and sets error() if the request is invalid.
  [[nodiscard]] CONFMAN_DECL std::optional<protocol::request> peek();
  // Works like peek(), but also drops a valid request.
  [[nodiscard]] CONFMAN_DECL std::optional<protocol::request> take();
  // Moves a complete() request to the end of another reader, without decoding it.
  CONFMAN_DECL void move_to(request_reader& other);

  // Returns bad_frame once the stream has become unreadable.
  [[nodiscard]] const failure& error() const noexcept { return error_; }
  [[nodiscard]] std::size_t buffered() const noexcept { return bytes_.size() - at_; }
  // Returns whether part of a request has arrived.
  [[nodiscard]] bool in_request() const noexcept { return buffered() != 0 || skipping_ != 0; }
  // Returns how many bytes of a skipped request are still to come.
  [[nodiscard]] std::uint64_t skipping() const noexcept { return skipping_; }

 private:
  [[nodiscard]] CONFMAN_DECL std::size_t body_bytes() const noexcept;
  CONFMAN_DECL void drop(std::size_t size);

  std::string bytes_;
  std::size_t at_ = 0;
  std::uint64_t skipping_ = 0;
  failure error_;
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/request_reader.ipp"
#endif
