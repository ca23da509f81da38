// These functions ask the operating system about this machine and this process.
#include "confman/config.hpp"

#include <algorithm>
#include <optional>

#include "confman/detail/platform/host_name.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/transport/own_addresses.hpp"
#include "confman/transport/host_addresses.hpp"

#if defined(_WIN32)
#include "confman/detail/transport/socket_calls.hpp"
#else
#include <ifaddrs.h>
#include <netinet/in.h>
#include <unistd.h>

#include <cstring>
#include <memory>
#endif

#if defined(__APPLE__)
#include <crt_externs.h>
#endif

namespace confman::detail::startup {

namespace {

#if defined(_WIN32)

// Windows resolves the machine's own name to all of its addresses.
std::optional<host_addresses> addresses_of_interfaces() {
  const result<host_addresses> found = ask_system_for(name_of_this_host());
  return found ? std::optional(*found) : std::nullopt;
}

std::vector<std::string> environment_entries() {
  std::vector<std::string> entries;
  wchar_t* const block = ::GetEnvironmentStringsW();
  if (!block) return entries;
  for (const wchar_t* entry = block; *entry != 0; entry += std::wstring_view(entry).size() + 1)
    entries.push_back(from_utf16(entry));
  ::FreeEnvironmentStringsW(block);
  return entries;
}

#else

std::optional<host_addresses> addresses_of_interfaces() {
  host_addresses found;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return std::nullopt;
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> list(first, ::freeifaddrs);
  for (const ifaddrs* one = first; one; one = one->ifa_next) {
    const int family = one->ifa_addr ? one->ifa_addr->sa_family : AF_UNSPEC;
    if (family == AF_INET) {
      sockaddr_in v4{};
      std::memcpy(&v4, one->ifa_addr, sizeof v4);
      found.emplace_back(asio::ip::address_v4(ntohl(v4.sin_addr.s_addr)));
    } else if (family == AF_INET6) {
      sockaddr_in6 v6{};
      std::memcpy(&v6, one->ifa_addr, sizeof v6);
      asio::ip::address_v6::bytes_type raw{};
      std::memcpy(raw.data(), &v6.sin6_addr, raw.size());
      found.emplace_back(asio::ip::address_v6(raw));
    }
  }
  return found;
}

std::vector<std::string> environment_entries() {
#if defined(__APPLE__)
  char** const all = *::_NSGetEnviron();  // A shared library can't refer to `environ` there.
#else
  char** const all = ::environ;
#endif
  std::vector<std::string> entries;
  for (char** entry = all; entry && *entry; ++entry) entries.emplace_back(*entry);
  return entries;
}

#endif

}  // namespace

host_identity identify_this_host() {
  const std::optional<host_addresses> all = addresses_of_interfaces();
  host_identity host{name_of_this_host(), {}, !all};
  for (const asio::ip::address& ip : all.value_or(host_addresses())) {
    const bool is_link_local =
        ip.is_v6() ? ip.to_v6().is_link_local() : ip.to_v4().to_uint() >> 16 == (169U << 8 | 254U);
    if (!ip.is_loopback() && !is_link_local) host.addresses.push_back(ip.to_string());
  }
  return host;
}

bool has_address(const host_identity& host, const std::string& ip) {
  if (!host.hides_addresses)
    return std::find(host.addresses.begin(), host.addresses.end(), ip) != host.addresses.end();
  const std::optional<asio::ip::address> numeric = numeric_address(ip);
  return numeric && !numeric->is_loopback() && !numeric->is_unspecified() && is_own_address(*numeric);
}

std::map<std::string, std::string> own_variables() {
  std::map<std::string, std::string> variables;
  for (const std::string& entry : environment_entries())
    if (const std::size_t equals = entry.find('=');
        lower_case(entry.substr(0, 7)) == "confman" && equals != entry.npos)
      variables.emplace(entry.substr(0, equals), entry.substr(equals + 1));
  return variables;
}

}  // namespace confman::detail::startup
