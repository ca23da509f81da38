#include "settings.hpp"

#include <algorithm>
#include <charconv>
#include <string_view>

#include <utility>
#include "confman/detail/fleet/open_port.hpp"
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
  if (!http) {
    for (const char* const name : {"http-role", "backup-dir"})
      if (const given_option* const unused = given.find(name);
          unused && unused->layer == startup::option_layer::flags)
        startup::refuse(unused->source + " needs --http: specify the HOST:PORT for HTTP");
    return;
  }
  read_http_address(*http, http->value, s.http_host, s.http_port);
  if (const given_option* const role = given.find("http-role")) {
    if (!s.map.clients.roles.contains(role->value))
      role->refuse(role->value, "a role: define it with --role");
    s.http_role = role->value;
  }
  if (s.map.tls || !startup::is_loopback_address(http->value))
    confman::detail::fleet::report_open_port(
        s.map.process, "HTTP " + http->value + (s.http_role.empty() ? "" : " as " + s.http_role));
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

  given.read("http-threads", s.http_threads);
  given.read("max-connections", s.max_connections);
  given.read("max-watches", s.max_watches);
  given.read("idle-timeout-ms", s.idle_timeout);
  given.read("pause-timeout-ms", s.pause_timeout);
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
  given.read("revisions-above", s.successor.revisions_above);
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

constexpr const char* usage_text = R"(usage: confmand --id N --members 1=HOST:PORT,... --directory PATH
                [--http HOST:PORT] [...]
       confmand --config FILE [...]

Defaults are in parentheses. Each flag is also a variable, such as CONFMAN_ID,
which overrides the file. If the flags and their file have all of --id,
--members, --directory and --http, a variable counts only if it adds TLS or a
restriction. CONFMAN_CLUSTER and the other variables of the `confman` command
also need CONFMAN_MEMBERS or CONFMAN_CONFIG.

  --version, --help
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

std::string usage() {
  return usage_text + startup::describe_flags(startup::program_kind::confmand);
}

}  // namespace confmand
