// What a look-up of a host's name gives.
#pragma once

#include <asio/ip/address.hpp>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace confman {

// The addresses of one host, best first.
class host_addresses : public std::vector<asio::ip::address> {
 public:
  using vector::vector;
};

namespace detail {

// Nothing: the host is a name. The parsers of Windows and macOS also take 10.1 and 10.0.0.010, each in its
// own way, and all members must read an address alike.
[[nodiscard]] inline std::optional<asio::ip::address> numeric_address(const std::string& host) {
  std::error_code is_a_name;
  asio::ip::address ip = asio::ip::make_address(host, is_a_name);
  if (is_a_name || (ip.is_v4() && ip.to_string() != host)) return std::nullopt;
  return ip;
}

}  // namespace detail

}  // namespace confman
