#include "settings.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <optional>
#include <string_view>

#include "config_file.hpp"
#include "http_message.hpp"

namespace demo {

namespace {

using confman::errc;
using confman::failure;

std::optional<std::uint64_t> number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (text.empty() || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

failure bad(std::string_view flag, std::string_view value, std::string_view wanted) {
  return {errc::bad_option,
          std::string(flag) + ": '" + std::string(value) + "' is not " + std::string(wanted)};
}

failure no_such_flag(std::string_view flag) {
  return {errc::bad_option, "there is no flag '" + std::string(flag) + "'; --help lists the flags"};
}

// "a,b", or "a, b"
std::vector<std::string_view> items_of(std::string_view text) {
  std::vector<std::string_view> items;
  while (!text.empty()) {
    std::string_view item = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), item.size() + 1));
    while (item.starts_with(' ')) item.remove_prefix(1);
    while (item.ends_with(' ')) item.remove_suffix(1);
    items.push_back(item);
  }
  return items;
}

// "1=127.0.0.1:7401,2=127.0.0.1:7402"
failure parse_members(std::string_view flag, std::string_view text,
                      std::map<std::uint64_t, std::string>& members,
                      std::string_view wanted = "ID=HOST:PORT; write 1=10.0.0.1:7401,2=10.0.0.2:7401,...") {
  for (const std::string_view item : items_of(text)) {
    const std::size_t equals = item.find('=');
    const auto id = number(item.substr(0, equals));
    if (equals == std::string_view::npos || !id) return bad(flag, item, wanted);
    if (!members.emplace(*id, item.substr(equals + 1)).second)
      return bad(flag, item, "allowed, because its id is already listed: list each id once");
  }
  return {};
}

failure parse_http_address(std::string_view flag, std::string_view text, std::string& host, int& port) {
  const std::size_t colon = text.rfind(':');
  const auto value = colon == std::string_view::npos ? std::nullopt : number(text.substr(colon + 1));
  const bool is_plain =
      std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~' && c != '/'; });
  if (!value || *value == 0 || *value > 65535 || colon == 0 || !is_plain)
    return bad(flag, text, "HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:8401, without http://");
  host = text.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
  port = static_cast<int>(*value);
  return {};
}

template <class Number>
failure parse_number(std::string_view flag, std::string_view text, std::uint64_t least, std::uint64_t most,
                     Number& out) {
  const auto value = number(text);
  if (!value || *value < least || *value > most)
    return bad(flag, text, "a number from " + std::to_string(least) + " to " + std::to_string(most));
  out = static_cast<Number>(*value);
  return {};
}

failure parse_milliseconds(std::string_view flag, std::string_view text, std::chrono::milliseconds& out,
                           std::uint32_t most = 600'000, std::uint32_t least = 1) {
  std::uint32_t value = 0;
  if (failure error = parse_number(flag, text, least, most, value)) return error;
  out = std::chrono::milliseconds(value);
  return {};
}

// "1=2,3=0"
failure parse_priorities(std::string_view text, std::map<std::uint64_t, std::uint8_t>& priorities) {
  std::map<std::uint64_t, std::string> listed;
  if (failure error = parse_members("--priority", text, listed, "ID=NUMBER; write 1=2,3=0")) return error;
  for (const auto& [id, priority] : listed)
    if (failure error = parse_number("--priority", priority, 0, 255, priorities[id])) return error;
  return {};
}

// "read:/billing,write:/billing,administer"
failure parse_rights(std::string_view flag, std::string_view text, confman::client_role& role) {
  for (const std::string_view right : items_of(text)) {
    if (right.starts_with("read:/"))
      role.read.emplace_back(right.substr(5));
    else if (right.starts_with("write:/"))
      role.write.emplace_back(right.substr(6));
    else if (right == "administer")
      role.administer = true;
    else if (right == "declare")
      role.declare = true;
    else if (right != "none")
      return bad(flag, right, "read:/PATH, write:/PATH, administer, declare or none");
  }
  return {};
}

failure parse_role(std::string_view text, std::map<std::string, confman::client_role>& roles) {
  const std::size_t equals = text.find('=');
  if (equals == 0 || equals == std::string_view::npos)
    return bad("--role", text, "NAME=RIGHTS, such as billing=read:/billing,write:/billing");
  return parse_rights("--role", text.substr(equals + 1), roles[std::string(text.substr(0, equals))]);
}

failure parse_log_level(std::string_view text, confman::severity& least) {
  using confman::severity;
  for (const severity level : {severity::info, severity::warning, severity::error})
    if (lower_case(text) == to_string(level)) return least = level, failure{};
  return bad("--log-level", text, "info, warning or error");
}

// A flag whose value is a path; nullptr if this isn't one.
std::string* find_path(settings& s, std::string_view flag) {
  if (flag == "--directory") return &s.map.directory;
  if (flag == "--backup-dir") return &s.backup_directory;
  if (flag == "--restore") return &s.restore;
  if (flag == "--recover-from") return &s.recover_from;
  if (flag == "--tls-certificate") return &s.tls_certificate;
  if (flag == "--tls-key") return &s.tls_key;
  if (flag == "--tls-ca") return &s.tls_authority;
  return nullptr;
}

// A flag without a value; nullptr if this isn't one.
bool* find_switch(settings& s, std::string_view flag) {
  if (flag == "--join") return &s.map.join;
  if (flag == "--learner") return &s.map.join_as_learner;
  if (flag == "--first-election-by-majority") return &s.map.first_election_by_majority;
  if (flag == "--snapshot-on-stop") return &s.map.snapshot_on_stop;
  if (flag == "--compress-snapshots") return &s.map.compress_snapshots;
  if (flag == "--acknowledged-writes-may-be-lost") return &s.may_lose_writes;
  if (flag == "--keep-revisions") return &s.successor.keep_revisions;
  if (flag == "--read-only") return &s.read_only;
  if (flag == "--keep-format") return &s.keep_format;
  if (flag == "--no-clients") return &s.no_clients;
  if (flag == "--check") return &s.check;
  return nullptr;
}

failure set_log(settings& s, std::string_view flag, std::string_view value) {
  constexpr std::uint64_t most = std::uint64_t{1} << 40;
  if (flag == "--snapshot-entries") return parse_number(flag, value, 1, most, s.map.snapshot_log_entries);
  if (flag == "--snapshot-bytes") return parse_number(flag, value, 1024, most, s.map.snapshot_log_bytes);
  if (flag == "--tail-entries") return parse_number(flag, value, 0, most, s.map.log_tail_entries);
  if (flag == "--history-bytes") return parse_number(flag, value, 0, most, s.map.history_bytes);
  if (flag == "--max-state-bytes") return parse_number(flag, value, 0, most, s.map.max_state_bytes);
  return no_such_flag(flag);
}

failure set_ports(settings& s, std::string_view flag, std::string_view value) {
  constexpr std::uint32_t most = 1'000'000, day = 86'400'000;
  if (flag == "--http") return parse_http_address(flag, value, s.http_host, s.http_port);
  if (flag == "--http-peers") return parse_members(flag, value, s.http_peers);
  if (flag == "--http-names") {
    for (const std::string_view name : items_of(value))
      s.http_names.push_back(lower_case(name.substr(0, name.rfind(':'))));
    return {};
  }
  if (flag == "--http-threads") return parse_number(flag, value, 1, 512, s.http_threads);
  if (flag == "--max-connections") return parse_number(flag, value, 1, most, s.max_connections);
  if (flag == "--max-watches") return parse_number(flag, value, 0, most, s.max_watches);
  if (flag == "--idle-timeout-ms") return parse_milliseconds(flag, value, s.idle_timeout, day);
  if (flag == "--pause-timeout-ms") return parse_milliseconds(flag, value, s.pause_timeout, day);
  if (flag == "--tls-stage") return s.tls_stage = value, failure{};
  if (flag == "--role") return parse_role(value, s.map.clients.roles);
  if (flag == "--plain-clients") return parse_rights(flag, value, s.map.clients.plain.emplace());
  if (flag == "--max-clients") return parse_number(flag, value, 1, most, s.map.clients.max_connections);
  return set_log(s, flag, value);
}

failure set(settings& s, std::string_view flag, std::string_view value) {
  if (bool* const on = find_switch(s, flag)) {
    *on = value == "true";
    return *on || value == "false" ? failure{} : bad(flag, value, "true or false");
  }
  // Three variables that aren't set must not mean plain text.
  if (flag.starts_with("--tls-") && value.empty())
    return {errc::bad_option, std::string(flag) + " is empty: give it a value, or leave it out"};
  if ((flag == "--restore" || flag == "--recover-from") && value.empty()) s.empty_source = flag;
  if (std::string* const path = find_path(s, flag)) return *path = value, failure{};
  if (flag == "--log-level") return parse_log_level(value, s.log_level);
  if (flag == "--id") return parse_number(flag, value, 1, ~std::uint64_t{0}, s.map.self);
  if (flag == "--members") return parse_members(flag, value, s.map.members);
  if (flag == "--cluster") return s.map.cluster = value, failure{};
  if (flag == "--replaces") return s.successor.replaces = value, failure{};
  if (flag == "--revisions-above") return parse_number(flag, value, 0, ~std::uint64_t{0}, s.successor.above);
  if (flag == "--listen") return s.map.listen = value, failure{};
  if (flag == "--priority") return parse_priorities(value, s.map.priorities);
  if (flag == "--max-value-bytes") return parse_number(flag, value, 1, 128 << 20, s.map.max_value_bytes);
  if (flag == "--request-timeout-ms") return parse_milliseconds(flag, value, s.map.request_timeout);
  if (flag == "--election-ms") {
    if (failure error = parse_milliseconds(flag, value, s.map.election_timeout, 60'000, 3)) return error;
    // Six to an election timeout, as by default; a lost one or two must not depose the leader.
    s.map.heartbeat_interval = std::max(s.map.election_timeout / 6, std::chrono::milliseconds(1));
    return {};
  }
  return set_ports(s, flag, value);
}

// What the command line names is not taken from the file.
failure set_from_file(settings& s, const std::string& path, const std::vector<given_flag>& command_line) {
  const auto flags = read_config_file(path);
  if (!flags) return flags.error();
  for (given_flag one : *flags) {
    if (one.flag == "--config" || one.flag == "--check")
      return {errc::bad_option,
              one.where + one.flag + " belongs on the command line: take it out of the file"};
    const auto same = [&](const given_flag& other) { return other.flag == one.flag; };
    if (std::any_of(command_line.begin(), command_line.end(), same)) continue;
    if (find_path(s, one.flag) && !one.value.empty())
      one.value = (std::filesystem::path(path).parent_path() / one.value).string();
    if (const failure error = set(s, one.flag, one.value)) return {error.code, one.where + error.what};
  }
  return {};
}

// Half of the flags of TLS must not mean plain text.
failure check_security(const settings& s) {
  const int files = !s.tls_certificate.empty() + !s.tls_key.empty() + !s.tls_authority.empty();
  if (files == 3) return {};
  if (files != 0 || !s.tls_stage.empty())
    return {errc::bad_option,
            "TLS needs all of --tls-certificate, --tls-key and --tls-ca: add the missing flags, or remove "
            "every --tls- flag to use plain text"};
  if (!s.map.clients.roles.empty())
    return {
        errc::bad_option,
        "--role needs TLS, because a client's role is read from its certificate: specify --tls-certificate, "
        "--tls-key and --tls-ca, or use --plain-clients to restrict clients that have no certificate"};
  return {};
}

failure check_start(const settings& s) {
  if (s.map.join_as_learner && !s.map.join)
    return {errc::bad_option, "--learner requires --join: add --join, or remove --learner"};
  const int from = s.map.join + !s.restore.empty() + !s.recover_from.empty();
  if (from > 1)
    return {errc::bad_option, "--join, --restore and --recover-from can't be combined: choose one"};
  if ((!s.restore.empty() || !s.recover_from.empty()) && s.map.cluster.empty())
    return {errc::bad_option,
            "--cluster is missing: a restored or recovered cluster is a new cluster, so give it a new name"};
  if (s.recover_from.empty() && s.may_lose_writes)
    return {errc::bad_option, "--acknowledged-writes-may-be-lost is valid only with --recover-from"};
  const bool has_source = !s.restore.empty() || !s.recover_from.empty() || !s.empty_source.empty();
  if (!has_source && (!s.successor.replaces.empty() || s.successor.keep_revisions || s.successor.above != 0))
    return {errc::bad_option,
            "--replaces, --revisions-above and --keep-revisions are valid only with --restore or "
            "--recover-from: remove them, because the data directory remembers their effect"};
  return {};
}

failure check_and_complete(settings& s) {
  if (s.map.self == 0) return {errc::bad_option, "--id is missing: specify this member's id"};
  if (s.map.members.empty())
    return {errc::bad_option, "--members is missing: list every member as ID=HOST:PORT"};
  if (s.map.directory.empty())
    return {errc::bad_option, "--directory is missing: specify this member's data directory"};
  if (s.http_host.empty()) return {errc::bad_option, "--http is missing: specify the HOST:PORT for HTTP"};
  const auto own = s.map.members.find(s.map.self);
  const std::string& listen = s.map.listen.empty() && own != s.map.members.end() ? own->second : s.map.listen;
  if (listen == s.http_host + ":" + std::to_string(s.http_port))
    return {errc::bad_option, "--http " + listen +
                                  " conflicts with the address on which this member listens for the other "
                                  "members: choose another port"};
  for (const auto& [id, address] : s.http_peers) {
    std::string host;
    int port = 0;
    if (failure error = parse_http_address("--http-peers", address, host, port)) return error;
    s.http_names.push_back(lower_case(host));
  }
  s.http_names.push_back(lower_case(s.http_host));
  s.map.clients.enabled = !s.no_clients;
  // Naming the program gives a new cluster the format that catalogs, rollouts and durable history need.
  if (!s.keep_format)
    s.map.process = {.program = "confmand",
                     .version = CONFMAN_VERSION_STRING,
                     .name = "confmand-" + std::to_string(s.map.self)};
  if (failure error = check_security(s)) return error;
  if (failure error = check_start(s)) return error;
  return s.tls_certificate.empty() ? validate(s.map) : failure{};  // else when the certificates are loaded
}

// A variable that isn't set must not make the next flag a value: `--cluster $NAME --read-only`.
failure lacks_value(const std::string& argument) {
  if (!argument.starts_with("--"))
    return {errc::bad_option,
            "'" + argument +
                "' is not a flag or a flag's value. A boolean flag takes no separate value: write, for "
                "example, --read-only or --read-only=false. --help lists the flags"};
  settings unused;
  const failure unknown = no_such_flag(argument);
  if (argument != "--config" && set(unused, argument, "1").what == unknown.what) return unknown;
  return {errc::bad_option,
          argument + " needs a value; if the value begins with --, write " + argument + "=VALUE"};
}

constexpr const char* usage_text = R"(usage: confmand --id N --members 1=HOST:PORT,... --http HOST:PORT
                --directory PATH [...]
       confmand --config FILE [...]

Defaults are in parentheses.

  --config FILE           read these flags from a TOML file (see confmand.toml);
                          the command line overrides the file
  --check                 only validate the settings and certificates
  --version, --help
  --log-level LEVEL       lowest severity written to stderr: info, warning or
                          error (info)

  --id N                  this member's id
  --members LIST          each initial member and the address on which it
                          listens for the others; the same on all members. With
                          --join: this member, and members to contact
  --http HOST:PORT        where to serve HTTP. This port has no TLS and no roles
  --directory PATH        the data directory; it belongs permanently to this
                          member of this cluster
  --cluster NAME          the cluster's name, which keeps clusters apart
  --listen HOST:PORT      where to listen for the other members, if not at the
                          address in --members
  --priority LIST         leader priorities, such as 1=2,3=0; a member with 0
                          leads only if no other does (1 each)
  --http-peers LIST       1=HOST:PORT,...: HTTP addresses of current and future
                          members, for redirects

  --join                  join a running cluster as a new member
  --learner               with --join: stay a learner, which does not vote
  --first-election-by-majority
                          bootstrap a new cluster with a majority of its members
                          instead of all
  --keep-format           bootstrap a cluster that can be downgraded to 0.2.0.
                          It has no catalogs, rollouts or durable history until
                          `confman upgrade`. Give this flag to all members

  --snapshot-entries N    take a snapshot after N log entries (1000000)
  --snapshot-bytes N      take a snapshot after N log bytes (268435456)
  --tail-entries N        log entries to keep after taking a snapshot, for
                          lagging followers (50000)
  --snapshot-on-stop      take a snapshot at shutdown
  --compress-snapshots    compress with zstd; all members must support it
  --backup-dir PATH       where POST /v1/backup writes; without this flag,
                          backups over HTTP are disabled
  --restore FILE          create --directory, which must be new, from a backup,
                          then start. Ignored at later starts
  --recover-from PATH     create --directory, which must be new, from the data
                          directory of a surviving member of a cluster that lost
                          its majority, then start. Ignored at later starts
  --acknowledged-writes-may-be-lost
                          confirm the risk; --recover-from requires this flag
  --replaces NAME         with --restore or --recover-from: let the readers and
                          clients of the cluster NAME follow the new cluster
  --revisions-above N     start the new cluster's revisions far above N too, not
                          only above those of the restored data
  --keep-revisions        continue the restored data's revisions instead of
                          skipping ahead; stored revisions become ambiguous

  --election-ms N         election timeout: time without contact with the leader
                          before an election starts (300)
  --request-timeout-ms N  time limit for a write or a linearizable read (5000)
  --max-value-bytes N     largest value; the same on all members (134217728)
  --max-state-bytes N     memory limit of the map; puts beyond it are refused
                          (0: no limit)
  --history-bytes N       memory for earlier values of all keys, in addition to
                          the durable history (16777216; 0: none)

  --read-only             refuse every HTTP request that changes something
  --http-names LIST       additional host names that a browser may use for this
                          server
  --max-connections N     limit on open HTTP connections; health checks and
                          metrics get a few more (10000)
  --max-watches N         how many of those connections may be watches (5000)
  --idle-timeout-ms N     how long a connection may be idle (600000)
  --pause-timeout-ms N    how long a client may stall while it sends a request
                          or reads a response (30000)
  --http-threads N        threads for lists, histories and large values; at most
                          one per core, or two on a single core (4)

  --tls-certificate FILE  this member's certificate, for TLS on the member port
  --tls-key FILE          its private key
  --tls-ca FILE           the trusted CAs. SIGHUP reloads all three files
  --tls-stage STAGE       accept, dial or only: the steps from plain text to TLS
                          without downtime (only)
  --role NAME=RIGHTS      rights of clients on the member port whose certificate
                          names this role; repeat for each role. RIGHTS is a
                          list of read:/PATH, write:/PATH, administer and
                          declare (publish settings), or none
  --plain-clients RIGHTS  rights of clients without a certificate (all, while
                          plain text is accepted)
  --max-clients N         limit on clients connected to the member port (16384)
  --no-clients            serve only members on the member port
)";

}  // namespace

confman::result<settings> parse_command_line(int argc, const char* const* argv) {
  settings s;
  std::vector<given_flag> flags;
  for (int i = 1; i < argc; ++i) {
    const std::string argument = argv[i];
    s.help = argument == "--help" || argument == "-h";
    s.version = argument == "--version";
    if (s.help || s.version) return s;
    const std::size_t equals = argument.find('=');
    if (find_switch(s, argument))
      flags.push_back({argument, "true", {}});
    else if (equals != std::string::npos)
      flags.push_back({argument.substr(0, equals), argument.substr(equals + 1), {}});
    else if (i + 1 < argc && argument.starts_with("--") && !std::string_view(argv[i + 1]).starts_with("--"))
      flags.push_back({argument, argv[++i], {}});
    else
      return lacks_value(argument);
  }
  for (const given_flag& one : flags)
    if (failure error =
            one.flag == "--config" ? set_from_file(s, one.value, flags) : set(s, one.flag, one.value))
      return error;
  if (failure error = check_and_complete(s)) return error;
  return s;
}

const char* usage() noexcept {
  return usage_text;
}

}  // namespace demo
