// These functions turn given options into those of a member, for confman::node and for confmand. They report
// a mistake by throwing failure_exception.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "confman/detail/startup/given_options.hpp"
#include "confman/options.hpp"

namespace confman::detail::startup {

inline constexpr std::uint16_t default_port = 7401;

struct host_identity {
  std::string name;
  std::vector<std::string> addresses;  // These are its IP addresses, except loopback and link-local ones.
  bool hides_addresses = false;        // The system does not list them, for example without AF_NETLINK.
};
[[nodiscard]] host_identity identify_this_host();
// Returns whether `ip` is one of the host's addresses, other than a loopback address.
[[nodiscard]] bool has_address(const host_identity& host, const std::string& ip);
// Returns this process's variables whose names begin with CONFMAN, in any letter case.
[[nodiscard]] std::map<std::string, std::string> own_variables();

// Parses a list of addresses into "host:port" by id. The ids and the ports may be omitted.
[[nodiscard]] std::map<std::uint64_t, std::string> read_addresses(const given_options& given,
                                                                  std::string_view name);

// Returns whether the host of "host:port" is this machine's name or address. It uses no name server.
[[nodiscard]] bool is_this_machine(const std::string& address, const given_options& given,
                                   const host_identity& host);
// Returns the wildcard address, with the port of `address`, that covers the host's addresses.
[[nodiscard]] std::string wildcard_for(const std::string& address, const host_identity& host);
// Returns where a member listens unless an option says it. It is empty if that is the address itself.
[[nodiscard]] std::string default_listen(const std::string& address, const host_identity& host);
// Returns the id of the entry of `members` that is this machine, or 0.
[[nodiscard]] std::uint64_t own_entry(const std::map<std::uint64_t, std::string>& members,
                                      const given_options& given, const host_identity& host);
// Returns a sentence that says that own_entry() has found none.
[[nodiscard]] std::string not_listed(const given_options& given, const host_identity& host);

// Reads the options that do not depend on the other members: timeouts, limits and the process's labels.
void read_tuning(const given_options& given, options& o);
// Reads the clients' rights and limits.
void read_client_access(const given_options& given, client_access& clients);
// Refuses roles, for a process that serves clients without TLS.
void refuse_roles(const given_options& given);
// Reads all options of a member over the defaults in `o`, loads its certificates, and validates the result.
// If o.members is set, it and o.self replace the list.
void read_member(const given_options& given, const host_identity& host, options& o);

// Returns the option `secret` or `secret-file`, or null if there is none or a certificate overrides it.
[[nodiscard]] const given_option* find_secret(const given_options& given);
// Returns whether "host:port" is reachable only on this machine. It uses no name server.
[[nodiscard]] bool is_loopback_address(const std::string& address);
// Loads the secret or the certificates of member `id`, or of a reader or client if `id` is 0. Returns null
// for plain text.
[[nodiscard]] std::shared_ptr<security> load_certificates(const given_options& given, std::uint64_t id);

// Works like confman::read_node_config() on the machine `host`.
[[nodiscard]] result<node_config> read_node_config(const option_sources& from, const host_identity& host);

}  // namespace confman::detail::startup
