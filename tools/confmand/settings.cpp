#include "settings.hpp"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "confman/detail/startup/member_options.hpp"
#include "http_message.hpp"

namespace confmand {

namespace {

namespace startup = confman::detail::startup;
using startup::given_option;
using startup::given_options;

void read_http_address(const given_option& option, std::string_view text, std::string& host, int& port) {
  const std::size_t colon = text.rfind(':');
  const std::string_view digits = text.substr(colon + 1);
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  const bool has_port = error == std::errc() && end == digits.data() + digits.size();
  const bool is_plain =
      std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~' && c != '/'; });
  if (colon == std::string_view::npos || colon == 0 || !has_port || port < 1 || port > 65535 || !is_plain)
    option.refuse(text, "HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:8401, without http://");
  host = text.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
}

void read_http(const given_options& given, settings& s) {
  const given_option* const http = given.find("http");
  if (!http) startup::refuse("--http is missing: specify the HOST:PORT for HTTP");
  read_http_address(*http, http->value, s.http_host, s.http_port);
  const std::string& listen = s.map.listen.empty() ? s.map.members.at(s.map.self) : s.map.listen;
  if (listen == s.http_host + ":" + std::to_string(s.http_port))
    startup::refuse("--http " + listen +
                    " conflicts with the address on which this member listens for the other members: choose "
                    "another port");
  for (const given_option& list : given.all("http-names"))
    for (const std::string& name : list.items())
      s.http_names.push_back(lower_case(name.substr(0, name.rfind(':'))));
  s.http_peers = given.by_id("http-peers", "ID=HOST:PORT; write 1=10.0.0.1:8401,2=10.0.0.2:8401,...");
  for (const auto& [id, address] : s.http_peers) {
    std::string host;
    int port = 0;
    read_http_address(*given.find("http-peers"), address, host, port);
    s.http_names.push_back(lower_case(host));
  }
  s.http_names.push_back(lower_case(s.http_host));

  constexpr std::uint32_t most = 1'000'000, day = 86'400'000;
  given.read("http-threads", 1, 512, s.http_threads);
  given.read("max-connections", 1, most, s.max_connections);
  given.read("max-watches", 0, most, s.max_watches);
  given.read("idle-timeout-ms", 1, day, s.idle_timeout);
  given.read("pause-timeout-ms", 1, day, s.pause_timeout);
  given.read("read-only", s.read_only);
}

void read_restore(const given_options& given, settings& s) {
  s.backup_directory = given.text("backup-dir");
  s.restore = given.text("restore");
  s.recover_from = given.text("recover-from");
  for (const char* const name : {"restore", "recover-from"})
    if (given.find(name) && given.text(name).empty()) s.empty_source = given.spelled(name);
  given.read("acknowledged-writes-may-be-lost", s.may_lose_writes);
  s.successor.replaces = given.text("replaces");
  given.read("revisions-above", 0, ~std::uint64_t{0}, s.successor.revisions_above);
  given.read("keep-revisions", s.successor.keep_revisions);

  if (given.is_on("join") + !s.restore.empty() + !s.recover_from.empty() > 1)
    startup::refuse(
        "--join, --restore and --recover-from can't be combined: choose one. A restore or recovery creates a "
        "new cluster, so it needs no --join");
  if ((!s.restore.empty() || !s.recover_from.empty()) && given.text("cluster").empty())
    startup::refuse(
        "--cluster is missing: a restored or recovered cluster is a new cluster, so give it a new name");
  if (s.recover_from.empty() && s.may_lose_writes)
    startup::refuse("--acknowledged-writes-may-be-lost is valid only with --recover-from");
  const bool has_source = !s.restore.empty() || !s.recover_from.empty() || !s.empty_source.empty();
  if (!has_source &&
      (!s.successor.replaces.empty() || s.successor.keep_revisions || s.successor.revisions_above != 0))
    startup::refuse(
        "--replaces, --revisions-above and --keep-revisions are valid only with --restore or "
        "--recover-from: remove them, because the data directory remembers their effect");
  // The restore would find these too, but --check does not get there.
  if (s.successor.keep_revisions && (!s.successor.replaces.empty() || s.successor.revisions_above != 0))
    startup::refuse(
        "--keep-revisions can't be combined with --replaces or --revisions-above: remove one of them");
  if (!s.successor.replaces.empty() && s.successor.replaces == given.text("cluster"))
    startup::refuse("--replaces equals --cluster: name the old cluster, and give the new one another name");
}

constexpr const char* usage_text = R"(usage: confmand --id N --members 1=HOST:PORT,... --http HOST:PORT
                --directory PATH [...]
       confmand --config FILE [...]

Defaults are in parentheses. Each flag is also a variable, such as CONFMAN_ID,
which overrides the file. If the flags and their file have all of --id,
--members, --directory and --http, a variable counts only if it adds TLS or a
restriction. CONFMAN_CLUSTER and the other variables of the `confman` command
also need CONFMAN_MEMBERS or CONFMAN_CONFIG.

  --config FILE           read these flags from a TOML file (see confmand.toml);
                          the command line overrides the file
  --check                 only validate the settings and certificates
  --version, --help
  --log-level LEVEL       lowest severity written to stderr: info, warning or
                          error (info)

  --id N                  this member's id; by default that of the entry of
                          --members with this machine's name or IP address
  --host-name NAME        look for this name or address in --members instead
  --members LIST          each initial member and the address on which it
                          listens for the others; the same on all members. With
                          --join: this member, and members to contact. Without
                          ids they are numbered from 1; the usual port is 7401
  --http HOST:PORT        where to serve HTTP. This port has no TLS and no roles
  --directory PATH        the data directory; it belongs permanently to this
                          member of this cluster
  --cluster NAME          the cluster's name, which keeps clusters apart
  --listen HOST:PORT      where to listen for the other members, if not at the
                          address in --members
  --priority LIST         leader priorities, such as 1=2,3=0; a member with 0
                          leads only if no other does (1 each)
  --labels LIST           labels for the stages of rollouts, such as zone=eu
  --http-peers LIST       1=HOST:PORT,...: HTTP addresses of current and future
                          members, for redirects

  --auto-join             bootstrap the cluster or join it, whichever is needed,
                          so that all members can always share one --members;
                          it needs --cluster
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
  --max-value-bytes N     largest value that this member accepts (134217728)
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
  --tls-key FILE          its private key; in both paths {id} is the member's id
  --tls-ca FILE           the trusted CAs. SIGHUP reloads all three files
  --tls-stage STAGE       accept, dial or only: the steps from plain text to TLS
                          without downtime (only)
  --role NAME=RIGHTS      rights of clients on the member port whose certificate
                          names this role; repeat for each role. RIGHTS is a
                          list of read:/PATH, write:/PATH, administer, relay and
                          declare (publish settings), or none
  --plain-clients RIGHTS  rights of clients without a certificate (all, while
                          plain text is accepted)
  --max-clients N         limit on clients connected to the member port (16384)
  --time-percent N        share of one core for serving those clients (100)
  --busy-time-percent N   that share while members write 50 times a second or
                          more, as they do for HTTP requests (100)
  --no-clients            serve only members on the member port
)";

}  // namespace

confman::result<settings> parse_command_line(int argc, const char* const* argv) try {
  settings s;
  const std::vector<std::string> flags(argv + std::min(argc, 1), argv + argc);
  for (const std::string& flag : flags) {
    s.help = flag == "--help" || flag == "-h";
    s.version = flag == "--version";
    if (s.help || s.version) return s;
  }
  const given_options given({.flags = flags}, startup::program_kind::confmand);
  if (given.text("kind") == "reader")
    given.find("kind")->refuse("reader", "possible, because confmand is always a member: remove this option");
  s.warnings = given.warnings();
  given.read("log-level", s.log_level);
  given.read("check", s.check);
  read_restore(given, s);
  s.map.process = {.program = "confmand", .version = CONFMAN_VERSION_STRING};
  // The library's defaults protect a server that embeds a member. Here, serving clients is the purpose.
  s.map.clients.time_percent = s.map.clients.busy_time_percent = 100;
  startup::read_member(given, startup::identify_this_host(), s.map);
  s.map.process.name = "confmand-" + std::to_string(s.map.self);
  read_http(given, s);
  return s;
} catch (const confman::failure_exception& refused) {
  return confman::failure(refused.code(), refused.what());
}

const char* usage() noexcept {
  return usage_text;
}

}  // namespace confmand
