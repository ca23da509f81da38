// A request and its answer, as the handlers see them.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "confman/detail/base/text.hpp"

namespace confmand {

using confman::detail::lower_case;
using confman::detail::trimmed;

struct request {
  std::string method;
  std::string target;                              // path and query, as they were sent
  std::multimap<std::string, std::string> params;  // of the query, decoded
  // Names in lower case. The lines of a list are joined. A header without a value is left out, unless its
  // presence alone means something.
  std::multimap<std::string, std::string> headers;
  std::string body;
  bool keep_alive = false;
  bool version_1_0 = false;  // the client knows no chunks

  [[nodiscard]] std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
  [[nodiscard]] bool reads() const { return method == "GET" || method == "HEAD"; }
  [[nodiscard]] std::size_t count_header(std::string_view name) const {
    return headers.count(lower_case(name));
  }
  [[nodiscard]] bool has_header(std::string_view name) const { return count_header(name) != 0; }
  // The first of that name; "" without one.
  [[nodiscard]] std::string header(std::string_view name) const {
    const auto [first, end] = headers.equal_range(lower_case(name));
    return first == end ? std::string() : first->second;
  }

  friend bool operator==(const request&, const request&) = default;
};

// Bytes to send, and what keeps them alive until then. So a value goes to the socket from where the map has
// it.
struct piece {
  std::string_view bytes;
  std::shared_ptr<const void> owner;
};

[[nodiscard]] inline piece piece_of(std::string text) {
  auto owner = std::make_shared<const std::string>(std::move(text));
  const std::string_view bytes = *owner;
  return {bytes, std::move(owner)};
}

struct response {
  int status = 200;
  std::map<std::string, std::string> headers;
  piece body;
  bool has_length = true;  // false: it answers HEAD, and GET would get a stream

  void set_content(piece content, std::string_view type) {
    body = std::move(content);
    headers["Content-Type"] = type;
  }
};

}  // namespace confmand
