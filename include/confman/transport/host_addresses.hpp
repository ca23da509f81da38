// A host name resolves to a list of addresses.
#pragma once

#include <asio/ip/address.hpp>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace confman {

// host_addresses lists the addresses of one host, best first.
class host_addresses : public std::vector<asio::ip::address> {
 public:
  using vector::vector;
};

namespace detail {

// Parses a numeric address, or returns nothing for a name. It rejects forms such as 10.1 and 10.0.0.010,
// which Windows and macOS parse differently, because all members must read an address alike.
[[nodiscard]] inline std::optional<asio::ip::address> numeric_address(const std::string& host) {
  std::error_code is_a_name;
  asio::ip::address ip = asio::ip::make_address(host, is_a_name);
  if (is_a_name || (ip.is_v4() && ip.to_string() != host)) return std::nullopt;
  return ip;
}

}  // namespace detail

}  // namespace confman
