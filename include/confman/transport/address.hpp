// These functions parse and validate "host:port" addresses.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/error.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman {

// A host_port holds a parsed "host:port" address.
struct host_port {
  std::string host;  // The host is a name or a numeric address, without brackets.
  std::uint16_t port = 0;

  friend bool operator==(const host_port&, const host_port&) = default;
};

// Formats an address as "host:port", with brackets around an IPv6 address.
[[nodiscard]] inline std::string to_string(const host_port& address) {
  const bool v6 = address.host.find(':') != std::string::npos;
  return (v6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

namespace detail {

[[nodiscard]] constexpr bool fits_address(char c) noexcept {
  return c > ' ' && c <= '~';
}

// Quotes an address, so that it is safe to print to a log or a terminal.
[[nodiscard]] inline std::string shown_address(std::string_view text) {
  return quoted(text, max_address_bytes);
}

// Returns a hint if the text is a common mistake, such as a URL or a list, and null otherwise.
[[nodiscard]] inline const char* slip_in_address(std::string_view text) noexcept {
  if (text.find('/') != std::string_view::npos)
    return "a URL is not accepted, so leave out the scheme and the path";
  if (text.find_first_of(",;") != std::string_view::npos) return "specify one address here, not a list";
  if (!std::all_of(text.begin(), text.end(), fits_address))
    return "it has a space, a control character, or a non-ASCII character";
  return nullptr;
}

}  // namespace detail

// Parses "host:port", "1.2.3.4:port" or "[::1]:port" without resolving names. Errors: bad_address.
[[nodiscard]] inline result<host_port> parse_address(std::string_view text) {
  const auto bad = [text](const char* why) {
    const char* const slip = detail::slip_in_address(text);
    return failure(errc::bad_address, "address " + detail::shown_address(text) + ": " + (slip ? slip : why) +
                                          "; write host:port, such as 10.0.0.1:7401 or [::1]:7401");
  };
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return bad("the port is missing");
  std::string_view host = text.substr(0, colon);
  const std::string_view port = text.substr(colon + 1);
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return bad("an IPv6 address needs brackets");
  }
  if (host.empty()) return bad("the host is missing");
  host_port parsed;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), parsed.port);
  if (error != std::errc{} || end != port.data() + port.size())
    return bad("the port is not a number from 0 to 65535");
  parsed.host = std::string(host);
  return parsed;
}

// Checks that a member's address is "host:port" with a port from 1 to 65535, in at most max_address_bytes of
// visible ASCII. parse_address() is more lenient, because it must accept what a cluster has already stored.
// Errors: bad_address.
[[nodiscard]] inline failure check_member_address(std::uint64_t id, std::string_view address) {
  const std::string who = "the address of node " + std::to_string(id);
  if (address.size() > max_address_bytes)
    return {errc::bad_address, who + " has " + std::to_string(address.size()) + " bytes: at most " +
                                   std::to_string(max_address_bytes) + " are allowed"};
  const result<host_port> parsed = parse_address(address);
  const char* const slip = detail::slip_in_address(address);
  if (parsed && parsed->port != 0 && !slip) return {};
  return {errc::bad_address, who + " is " + detail::shown_address(address) +
                                 (slip ? std::string(": ") + slip : "") +
                                 "; write host:port with a port from 1 to 65535, such as 10.0.0.1:7401 or "
                                 "[::1]:7401"};
}

}  // namespace confman
