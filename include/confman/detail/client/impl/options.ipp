#pragma once

#include <string>
#include <utility>

#include "confman/api/client/options.hpp"
#include "confman/transport/address.hpp"

namespace confman {

CONFMAN_DECL failure detail::validate_addresses(const std::vector<std::string>& addresses,
                                                std::string_view field) {
  const std::string name = words_for(field);
  if (addresses.empty())
    return {errc::bad_option,
            name + " is empty: specify the address of at least one member, such as 10.0.0.1:7401"};
  for (const std::string& address : addresses) {
    const result<host_port> parsed = parse_address(address);
    if (!parsed) return {errc::bad_address, name + ": " + parsed.error().what};
    if (parsed->port == 0 || parsed->host.find_first_of(" \t,/") != std::string::npos)
      return {errc::bad_address, name + ": '" + address +
                                     "' is not a valid member address; write host:port only, such as "
                                     "10.0.0.1:7401, with one member per element"};
  }
  return {};
}

CONFMAN_DECL failure validate(const client_options& o) {
  const auto wrong = [](const std::string& field, const std::string& what) {
    return failure(errc::bad_option, detail::words_for("client_options." + field) + what);
  };
  if (failure invalid = detail::validate_addresses(o.addresses, "client_options.addresses")) return invalid;
  for (const auto& [name, time] :
       {std::pair("request_timeout", o.request_timeout), std::pair("connect_timeout", o.connect_timeout),
        std::pair("silence_timeout", o.silence_timeout), std::pair("close_timeout", o.close_timeout),
        std::pair("backoff_min", o.backoff_min), std::pair("backoff_max", o.backoff_max),
        std::pair("session_time_to_live", o.session_time_to_live)})
    if (time.count() < 1 || time > std::chrono::hours(24))
      return wrong(name, " is " + std::to_string(time.count()) + " ms: it must be between 1 ms and one day");
  if (o.backoff_min > o.backoff_max) return wrong("backoff_min", " is above backoff_max: lower backoff_min");
  if (o.breaker_failures == 0) return wrong("breaker_failures", " is 0: it must be at least 1");
  if (o.max_pending_requests == 0) return wrong("max_pending_requests", " is 0: it must be at least 1");
  if (!o.members_file.empty() && !o.learn_members)
    return wrong("members_file", " is set, but learn_members is false: clear the first, or set the second");
  if (o.members_file.find('\0') != std::string::npos)
    return wrong("members_file", " contains a NUL character: specify a valid path");
  return {};
}

}  // namespace confman
