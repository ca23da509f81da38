#include "confman/detail/startup/member_options.hpp"

#include <algorithm>
#include <sstream>

#include <cctype>
#include "confman/detail/settings/value_spellings.hpp"
#include "confman/detail/transport/certified_member.hpp"
#include "confman/detail/transport/security_view.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"
#include "confman/transport/security.hpp"

#if defined(CONFMAN_NODE_HAS_TLS)
#include "confman/tls.hpp"
#endif

namespace confman::detail::startup {

namespace {

// --- the members

std::string with_port(const given_option& list, const std::string& address) {
  const bool has_colon = address.find(':') != std::string::npos;
  // With the quote or bracket of a list in its entry, a member would not find itself, and become a reader.
  const auto fits_name = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '-' || c == '.';
  };
  constexpr std::size_t max_bytes = 260;  // DNS allows 253 bytes, and a dot and a port may follow.
  if (address.size() > max_bytes || address.find_first_not_of("0123456789") == std::string::npos ||
      (!has_colon && !std::all_of(address.begin(), address.end(), fits_name)))
    list.refuse(address, "a host: write HOST or HOST:PORT, such as 10.0.0.1:7401, with commas between them");
  const bool has_port = has_colon && !address.ends_with(']');
  const std::string whole = has_port ? address : address + ":" + std::to_string(default_port);
  if (const result<host_port> parsed = parse_address(whole); !parsed)
    throw failure_exception({errc::bad_address, list.source + ": " + parsed.error().what});
  return whole;
}

std::string canonical_host(std::string host) {
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (const auto ip = numeric_address(host)) return ip->to_string();
  if (host.ends_with('.')) host.pop_back();
  return lower_case(host);
}

bool is_same_name(const std::string& one, const std::string& other) {
  return numeric_address(one) || numeric_address(other) ? one == other : is_same_host_name(one, other);
}

bool is_loopback_host(const std::string& host) {
  const auto ip = numeric_address(host);
  return ip ? ip->is_loopback() : host == "localhost";
}

bool is_v6(const std::string& ip) {
  return ip.find(':') != std::string::npos;
}

void read_place(const given_options& given, const host_identity& host, options& o) {
  const std::map<std::uint64_t, std::string> listed = read_addresses(given, "members");
  if (o.members.empty()) o.members = listed;
  o.listen = given.text("listen");
  // Whoever writes 0.0.0.0 means all addresses, but on this machine it would stand for none.
  if (o.listen.starts_with("0.0.0.0:") && !host.addresses.empty() &&
      std::all_of(host.addresses.begin(), host.addresses.end(), is_v6))
    o.listen.replace(0, o.listen.find(':'), "[::]");
  std::uint64_t id = 0;
  given.read("id", id);
  if (id != 0) o.self = id;
  if (o.self == 0) {
    o.self = own_entry(o.members, given, host);
    if (o.self == 0)
      refuse(given.spelled("id") + " is missing: specify this member's id" +
             (o.members.empty() ? "" : ", or list this machine. " + not_listed(given, host)));
  }
  if (o.listen.empty() && id == 0) o.listen = default_listen(o.members.at(o.self), host);
  if (o.members.empty()) refuse(given.spelled("members") + " is missing: list every member as ID=HOST:PORT");
  o.directory = given.text("directory");
  if (o.directory.empty())
    refuse(given.spelled("directory") + " is missing: specify this member's data directory" +
           (given.find("config") ? ". In the file, put it above the first [table] heading" : ""));
  if (given.find("cluster")) o.cluster = given.text("cluster");
  for (const auto& [of, priority] : given.by_id("priority", "ID=NUMBER; write 1=2,3=0"))
    if (o.members.contains(of) || !listed.contains(of))
      o.priorities[of] = static_cast<std::uint8_t>(given.find("priority")->number(priority, 0, 255));
}

void read_bootstrap(const given_options& given, options& o) {
  given.read("join", o.join);
  given.read("learner", o.join_as_learner);
  given.read("first-election-by-majority", o.first_election_by_majority);
  // These options exclude auto-join, so they change its default.
  if (o.first_election_by_majority || (given.find("cluster") && o.cluster.empty())) o.auto_join = false;
  given.read("auto-join", o.auto_join);
  if (o.join_as_learner && !o.join)
    refuse(given.spelled("learner") + " requires " + given.spelled("join") + ": add " +
           given.spelled("join") + ", or remove " + given.spelled("learner"));
  given.read("keep-format", o.keep_format);
}

// --- security

[[maybe_unused]] constexpr const char* without_tls =
    ": this confman was built without TLS; build it with -DCONFMAN_TLS=ON";

// Splits a list at its commas and line ends.
std::vector<std::string> items_of_lines(given_option list) {
  std::vector<std::string> all;
  std::replace(list.value.begin(), list.value.end(), '\r', '\n');
  for (std::istringstream lines(list.value); std::getline(lines, list.value);)
    for (std::string& item : list.items()) all.push_back(std::move(item));
  return all;
}

bool is_right_with_path(std::string_view item) {
  return item.starts_with("read:/") || item.starts_with("write:/") || item.starts_with("declare:/");
}

// If a path swallowed the next role's name, that role's further rights would go to this one.
std::string path_of_right(const given_option& list, const std::string& right) {
  std::string path = right.substr(right.find('/'));
  bool swallows = path.find_first_of("=:", path.find_first_of(" \t;|\\")) != std::string::npos;
  swallows =
      swallows || is_one_of_words(path.substr(path.find_last_of(" \t;|=") + 1), "administer declare relay");
  for (const char* const next : {"read:/", "write:/", "declare:/"})
    swallows = swallows || path.find(next) != std::string::npos;
  if (swallows)
    list.refuse(right, "one right: put commas between rights, and each role on a line of its own");
  return path;
}

void read_right(const given_option& list, const std::string& right, client_role& role) {
  if (right.starts_with("declare:/")) {
    if (!role.declare_below.empty())
      list.refuse(right, "the role's only declare:/PATH: name a directory above all of its settings");
    role.declare = true;
    role.declare_below = path_of_right(list, right);
  } else if (is_right_with_path(right))
    (right.starts_with("read") ? role.read : role.write).push_back(path_of_right(list, right));
  else if (right == "administer")
    role.administer = true;
  else if (right == "declare")
    role.declare = true;
  else if (right == "relay")
    role.relay = true;
  else if (right != "none")
    list.refuse(right, "read:/PATH, write:/PATH, declare:/PATH, administer, declare, relay or none");
}

// An item that begins with NAME= starts a role: "billing=read:/billing,write:/billing,ops=administer".
void read_roles(const given_option& list, client_access& clients) {
  constexpr std::string_view wanted = "NAME=RIGHTS, such as billing=read:/billing,write:/billing";
  client_role* role = nullptr;
  for (const std::string& item : items_of_lines(list)) {
    const std::size_t equals = is_right_with_path(item) ? std::string::npos : item.find('=');
    std::string_view right = item;
    if (equals != std::string::npos && equals != 0) {
      role = &clients.roles[std::string(strip_spaces(right.substr(0, equals)))];
      right = strip_spaces(right.substr(equals + 1));
      if (right.empty()) continue;
    }
    if (!role) list.refuse(list.value, wanted);
    read_right(list, std::string(right), *role);
  }
  if (!role) list.refuse(list.value, wanted);
}

#if defined(CONFMAN_NODE_HAS_TLS)
// All members share one configuration, but each has its own certificate.
std::string path_for(const given_options& given, const given_option& path, std::uint64_t id) {
  constexpr std::string_view mark = "{id}";
  std::string own = path.value;
  for (std::size_t at = 0; (at = own.find(mark, at)) != std::string::npos;) {
    if (id == 0)
      refuse(path.source + " has {id}, but this process is not a member: give it a client certificate with " +
             given.spelled("cert") + " and " + given.spelled("key"));
    own.replace(at, mark.size(), std::to_string(id));
  }
  return own;
}

// At the first stage of a move to TLS, some members and relays accept only plain text. A relay must already
// accept TLS, because its readers may reach the next stage before it.
class plain_dialer final : public security_view {
 public:
  using security_view::security_view;

  std::unique_ptr<secure_channel> make_channel(side which) override {
    return which == side::accepts ? security_view::make_channel(which) : nullptr;
  }
};

std::shared_ptr<security> load_at_stage(const given_options& given, std::uint64_t id, tls_options from) {
  // The stage is that of the members, so it concerns a reader only if that shares their options.
  const bool has_stage = id != 0 || from.certificate.empty() || given.find("tls-certificate");
  if (const given_option* const stage = has_stage ? given.find("tls-stage") : nullptr) {
    const result<tls_stage> parsed = parse_tls_stage(stage->value);
    if (!parsed) refuse(stage->source + ": " + parsed.error().what);
    from.stage = *parsed;
  }
  const std::shared_ptr<security> loaded = *load_tls(std::move(from));
  return id == 0 && loaded->stage() == tls_stage::accept ? std::make_shared<plain_dialer>(loaded) : loaded;
}
#endif

void read_security(const given_options& given, options& o) {
  read_client_access(given, o.clients);
  o.tls = load_certificates(given, o.self);
  if (!o.tls) return refuse_roles(given);
  // The start would find this too, but a check of the configuration does not get there.
  const tls_identity named = o.tls->self();
  const auto own = o.members.find(o.self);
  if (!named.suits(o.cluster) ||
      !serves_member(named, node_id(o.self), own == o.members.end() ? "" : own->second))
    throw failure_exception(
        {errc::bad_certificate,
         given.find(given.find("tls-certificate") ? "tls-certificate" : "cert")->source + " belongs to " +
             to_string(named) + ": give this member its own certificate, or correct " +
             given.spelled(named.host.empty() ? "id" : "members") + " or " + given.spelled("cluster")});
}

}  // namespace

std::map<std::uint64_t, std::string> read_addresses(const given_options& given, std::string_view name) {
  std::map<std::uint64_t, std::string> listed;
  std::size_t with_id = 0;
  for (const given_option& list : given.all(name))
    for (const std::string& item : list.items()) {
      // An unset variable in "$A,$B,$C" must not renumber the members.
      if (item.empty()) list.refuse(list.value, "a list of addresses: one of its entries is empty");
      std::istringstream words(item);
      for (std::string word; words >> word;) {
        const std::size_t equals = word.find('=');
        const bool has_id = equals != std::string::npos;
        if (with_id != (has_id ? listed.size() : 0))
          list.refuse(word, "like the entries before it: give every entry an id, as in 1=HOST:PORT, or none");
        if (has_id && word.find_first_not_of("0123456789") != equals)
          list.refuse(word, "ID=HOST with a number as its id, as in 1=10.0.0.1: members have no names");
        with_id += has_id ? 1 : 0;
        const std::uint64_t id =
            has_id ? list.number(word.substr(0, equals), 1, ~std::uint64_t{0}) : listed.size() + 1;
        if (!listed.emplace(id, with_port(list, word.substr(has_id ? equals + 1 : 0))).second)
          list.refuse(word, "allowed, because its id is already listed: list each id once");
      }
    }
  return listed;
}

bool is_this_machine(const std::string& address, const given_options& given, const host_identity& host) {
  const result<host_port> parsed = parse_address(address);
  if (!parsed) return false;
  const std::string entry = canonical_host(parsed->host);
  if (const std::string name = given.text("host-name"); !name.empty())
    return is_same_name(entry, canonical_host(name));
  return is_loopback_host(entry) || is_same_name(entry, canonical_host(host.name)) ||
         has_address(host, entry);
}

std::string wildcard_for(const std::string& address, const host_identity& host) {
  const bool has_v6 = std::any_of(host.addresses.begin(), host.addresses.end(), is_v6);
  return to_string(host_port{has_v6 ? "::" : "0.0.0.0", parse_address(address)->port});
}

// A container's name may not resolve yet, or may still resolve to its predecessor. On a machine with one
// address, the wildcard avoids that lookup and opens the port to no further network.
std::string default_listen(const std::string& address, const host_identity& host) {
  const host_port own = *parse_address(address);
  if (host.addresses.size() != 1 || numeric_address(own.host) || is_loopback_host(canonical_host(own.host)))
    return {};
  return wildcard_for(address, host);
}

std::uint64_t own_entry(const std::map<std::uint64_t, std::string>& members, const given_options& given,
                        const host_identity& host) {
  std::uint64_t own = 0;
  for (const auto& [id, address] : members) {
    if (!is_this_machine(address, given, host)) continue;
    if (own != 0 && members.at(own) == address)
      refuse(given.find("members")->source + ": " + shown_address(address) +
             " is listed twice: list it once");
    if (own != 0)
      refuse(given.find("members")->source + ": both " + shown_address(members.at(own)) + " and " +
             shown_address(address) + " are this machine: choose one with " + given.spelled("id") +
             (given.program() == program_kind::host ? ", or set CONFMAN_KIND=reader" : ""));
    own = id;
  }
  return own;
}

std::string not_listed(const given_options& given, const host_identity& host) {
  const std::string name = given.text("host-name");
  return "No entry of " + given.spelled("members") + " has the host name " +
         detail::quoted(name.empty() ? host.name : name, 255) +
         (name.empty() ? " or an IP address of this machine" : "");
}

void read_tuning(const given_options& given, options& o) {
  given.read("snapshot-entries", o.snapshot_log_entries);
  given.read("snapshot-bytes", o.snapshot_log_bytes);
  given.read("tail-entries", o.log_tail_entries);
  given.read("snapshot-on-stop", o.snapshot_on_stop);
  given.read("compress-snapshots", o.compress_snapshots);
  given.read("history-bytes", o.history_bytes);
  given.read("max-state-bytes", o.max_state_bytes);
  given.read("max-value-bytes", o.max_value_bytes);
  given.read("request-timeout-ms", o.request_timeout);
  given.read("election-ms", o.election_timeout);
  // Six to an election timeout, as by default; a lost one or two must not depose the leader.
  if (given.find("election-ms"))
    o.heartbeat_interval = std::max(o.election_timeout / 6, std::chrono::milliseconds(1));
  for (const given_option& list : given.all("labels"))
    for (const std::string& label : list.items()) {
      const std::size_t equals = label.find('=');
      if (equals == std::string::npos) list.refuse(label, "NAME=VALUE, such as zone=eu");
      o.process.labels[label.substr(0, equals)] = label.substr(equals + 1);
    }
}

void read_client_access(const given_options& given, client_access& clients) {
  for (const given_option& list : given.all("role")) read_roles(list, clients);
  if (const given_option* const plain = given.find("plain-clients")) {
    client_role& role = clients.plain.emplace();
    for (const std::string& right : items_of_lines(*plain)) read_right(*plain, right, role);
  }
  given.read("max-clients", clients.max_connections);
  given.read("time-percent", clients.time_percent);
  given.read("busy-time-percent", clients.busy_time_percent);
  clients.enabled = !given.is_on("no-clients");
}

void refuse_roles(const given_options& given) {
  if (const given_option* const role = given.find("role"))
    refuse(role->source + " needs TLS, because a client's role is read from its certificate: specify " +
           given.spelled("tls-certificate") + ", " + given.spelled("tls-key") + " and " +
           given.spelled("tls-ca") + ", or use " + given.spelled("plain-clients") +
           " to restrict clients that have no certificate");
}

const given_option* find_secret(const given_options& given) {
  const given_option *secret = given.find("secret"), *const file = given.find("secret-file");
  for (const given_option* const other : {file, given.find("tls-certificate"), given.find("cert")}) {
    if (secret && other && secret->layer == other->layer)
      refuse(secret->source + " and " + other->source +
             " both give this process's credentials: remove one of them");
    if (other && (secret ? other->layer > secret->layer : other == file))
      secret = other == file ? file : nullptr;
  }
  return secret;
}

bool is_loopback_address(const std::string& address) {
  const result<host_port> parsed = parse_address(address);
  return parsed && is_loopback_host(canonical_host(parsed->host));
}

// The options tls-* name a member's certificate, and cert and key name a client's. A shared configuration may
// have both. A process that finds only the other kind uses that, so that it never falls back to plain text.
std::shared_ptr<security> load_certificates(const given_options& given, [[maybe_unused]] std::uint64_t id) {
  if (const given_option* const secret = find_secret(given)) {
#if defined(CONFMAN_NODE_HAS_TLS)
    tls_options from;
    (secret->name == "secret" ? from.secret : from.secret_file) = secret->value;
    return load_at_stage(given, id, std::move(from));
#else
    refuse(secret->source + without_tls);
#endif
  }
  const bool for_member = given.find("tls-certificate") || given.find("tls-key");
  const bool for_client = given.find("cert") || given.find("key");
  const bool as_client = for_client && (id == 0 || !for_member);
  const given_option* const certificate = given.find(as_client ? "cert" : "tls-certificate");
  const given_option* const key = given.find(!as_client ? "tls-key" : given.find("key") ? "key" : "cert");
  const given_option* authority = given.find(as_client ? "ca" : "tls-ca");
  if (!authority) authority = given.find(as_client ? "tls-ca" : "ca");
  if (!certificate && !key && !authority && !given.find("tls-stage")) return nullptr;
  // Half of the options must not mean plain text.
  if (!certificate || !key || !authority) {
    const bool short_names = as_client || (!for_member && given.find("ca"));
    refuse("TLS needs all of " + given.spelled(short_names ? "cert" : "tls-certificate") + ", " +
           given.spelled(short_names ? "key" : "tls-key") + " and " +
           given.spelled(short_names ? "ca" : "tls-ca") +
           ": add the missing ones, or remove every TLS option to use plain text");
  }
#if defined(CONFMAN_NODE_HAS_TLS)
  return load_at_stage(given, id,
                       {path_for(given, *certificate, id), path_for(given, *key, id), authority->value});
#else
  refuse(certificate->source + without_tls);
#endif
}

void read_member(const given_options& given, const host_identity& host, options& o) {
  read_tuning(given, o);
  read_place(given, host, o);
  read_bootstrap(given, o);
  read_security(given, o);
  if (failure invalid = validate(o)) throw failure_exception(std::move(invalid));
}

}  // namespace confman::detail::startup
