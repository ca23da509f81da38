// confmand and the example service check a request's Host header here. This needs no HTTP library.
//
// Anybody can let a name of theirs resolve to a server's address (DNS rebinding). A browser then takes the
// server for a part of their site, and lets their page read its answers. Only Host shows the foreign name.
#pragma once

#include <arpa/inet.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace http_host {

[[nodiscard]] inline bool is_address(int family, std::string_view text) {
  in6_addr parsed{};
  return ::inet_pton(family, std::string(text).c_str(), &parsed) == 1;
}

// Returns the host in lower case, without the port. Returns nothing unless the value is `uri-host [":" port]`
// (RFC 9110, 7.2; RFC 3986, 3.2.2), which allows an empty host.
[[nodiscard]] inline std::optional<std::string> host_of(std::string_view value) {
  constexpr std::string_view of_names = "abcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=%";
  constexpr auto none = std::string::npos;
  const bool literal = value.starts_with('[');
  const std::size_t end = literal ? value.find(']') + 1 : std::min(value.find(':'), value.size());
  const std::string_view port = value.substr(end);
  if (!port.empty() && (port[0] != ':' || port.find_first_not_of("0123456789", 1) != none))
    return std::nullopt;
  std::string host(value.substr(0, end));
  for (char& c : host)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  if (literal) {
    const std::string address = host.substr(1, std::min(host.find('%'), end - 1) - 1);  // without a zone
    return is_address(AF_INET6, address) ? std::optional(host) : std::nullopt;
  }
  if (host.find_first_not_of(of_names) != none) return std::nullopt;
  for (std::size_t at = host.find('%'); at != none; at = host.find('%', at + 1))
    if (std::min(host.find_first_not_of("0123456789abcdef", at + 1), host.size()) < at + 3)
      return std::nullopt;
  return host;
}

// `header(name)` returns an optional string: nothing if the request has no such header.
//
// Over plain HTTP a same-origin GET has neither Origin nor Sec-Fetch-*. A page can also suppress Referer, and
// in some browsers replace User-Agent. It can change the value of Accept-Language, but can't remove that
// header.
template <class Header>
[[nodiscard]] bool comes_from_browser(const Header& header) {
  if (header("Origin") || header("Sec-Fetch-Site")) return true;
  // Node.js and Deno send Accept-Language, too. They also send these headers, which a page can't set and no
  // browser sends in this form.
  const std::string encodings = header("Accept-Encoding").value_or("");
  if (header("Sec-Fetch-Mode") || encodings == "gzip,br" || encodings == "gzip, br") return false;
  if (header("Accept-Language") || header("Referer")) return true;
  // PowerShell and monitoring services also call themselves Mozilla.
  const std::string agent = header("User-Agent").value_or("");
  return agent.starts_with("Mozilla/") && agent.find("PowerShell/") == std::string::npos &&
         agent.find("(compatible;") == std::string::npos;
}

// Whether a browser calls the server by a name that is not its own. Its own are localhost, numeric addresses,
// and `names`, which are in lower case. Other programs may use any name.
template <class Header>
[[nodiscard]] bool browser_uses_foreign_name(const Header& header, const std::vector<std::string>& names) {
  if (!comes_from_browser(header)) return false;
  const std::string host = host_of(header("Host").value_or("")).value_or("");
  if (host == "localhost" || host.starts_with('[') || is_address(AF_INET, host)) return false;
  return std::find(names.begin(), names.end(), host) == names.end();
}

}  // namespace http_host
