// HTTP/1.1 as bytes, without I/O. Boost.Beast parses and serializes; it compiles slowly, so only
// http_wire.cpp includes it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http_message.hpp"

namespace confmand {

// Makes requests of the bytes of one connection, however these are cut up.
class request_reader {
 public:
  enum class progress : std::uint8_t {
    more,  // all bytes are used up
    head,  // current() has all but the body
    done,  // take() it
  };

  explicit request_reader(std::size_t max_body_bytes);
  ~request_reader();

  // Takes bytes from the front, never those of the next request. Says `head` once for each request, then
  // `done`. Throws a `problem`, after which the connection can't be read any more.
  [[nodiscard]] progress feed(std::string_view& bytes);

  // What is known of the request so far.
  [[nodiscard]] request& current() noexcept { return request_; }
  [[nodiscard]] request take();
  [[nodiscard]] bool begun() const noexcept { return parser_ != nullptr || !held_.empty(); }
  // After `head`: the size of the body; nothing if it comes in chunks.
  [[nodiscard]] std::optional<std::size_t> announced_bytes() const;

 private:
  class parser;

  [[nodiscard]] progress feed_head(std::string_view& bytes);
  [[nodiscard]] progress feed_body(std::string_view& bytes);
  void hold_line(std::string_view& bytes);

  const std::size_t max_body_bytes_;
  std::string held_;                // a head, or a chunk's head, whose end hasn't come yet
  std::unique_ptr<parser> parser_;  // from the end of the head on: an idle connection has none
  request request_;
};

// How the client finds the end of a body.
enum class framing : std::uint8_t { length, chunks, end_of_connection };

// Status line and headers. `keep_alive`: the connection takes another request afterwards.
[[nodiscard]] std::string head_of(const response& res, framing how, bool keep_alive);

// Makes one chunk of these pieces; `last` adds the chunk that ends the body.
void frame_as_chunk(std::vector<piece>& pieces, bool last);

// For asking another confmand: a GET after which the connection ends, and the body of all that came back if
// that is a whole answer with status 200.
[[nodiscard]] std::string get_request(std::string_view host, std::string_view target);
[[nodiscard]] std::optional<std::string> body_of_success(std::string_view answer);

}  // namespace confmand
