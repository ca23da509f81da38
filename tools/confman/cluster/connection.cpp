#include "cluster/connection.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "confman/detail/base/secret_text.hpp"
#include "confman/detail/settings/value_spellings.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "exit_code.hpp"
#include "hosts/spaces.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"
#if defined(CONFMAN_CLI_TLS)
#include "confman/tls.hpp"
#endif

namespace confman::cli {
namespace {

using namespace std::chrono_literals;
namespace startup = detail::startup;

std::string_view variable_text(const char* name) {
  const char* const value = environment_variable(name);
  return detail::strip_spaces(value ? value : "");
}

// A flag overrides the variables of the other kind of credentials.
void settle_credentials(invocation& asked) {
  for (const char* const name : {"CONFMAN_SECRET", "CONFMAN_SECRET_FILE"})
    if (environment_variable(name) && variable_text(name).empty())
      wrong_usage(fmt::format("{} is empty: give it a value, or unset it", name));
  const bool names_file = asked.text("secret-file") != variable_text("CONFMAN_SECRET_FILE");
  const bool names_certificate = asked.text("cert") != variable_text("CONFMAN_CERT");
  if (!names_file && !names_certificate) asked.secret = variable_text("CONFMAN_SECRET");
  if (names_certificate && !names_file) asked.flags.erase("secret-file");
  if (names_file && !names_certificate) asked.flags.erase("cert");
  if (!asked.secret.empty() + asked.has("secret-file") + asked.has("cert") > 1)
    wrong_usage(
        "only one of CONFMAN_SECRET, CONFMAN_SECRET_FILE (--secret-file) and CONFMAN_CERT (--cert) may give "
        "the credentials: remove the others");
  asked.dials_plain = variable_text("CONFMAN_TLS_STAGE") == "accept";
}

// A script for an earlier release may rely on the default address, but has neither a secret nor --config.
void use_server_options(invocation& asked) {
  const startup::given_options given = server_options(asked);
  const startup::given_option* const source = given.find(given.find("members") ? "members" : "address");
  const bool is_explicit = asked.has("config") || has_secret(asked) || startup::find_secret(given);
  if (asked.has("address") && !asked.has("config") && !startup::find_secret(given)) return;
  if (!asked.has("address")) {
    if (!source && asked.has("config"))
      wrong_usage(fmt::format("{} lists no members: add --address", phrase(asked.text("config"))));
    if (!source) return;
    std::vector<std::string> listed;
    for (const auto& [id, address] : startup::read_addresses(given, source->name)) listed.push_back(address);
    const std::string addresses = fmt::format("{}", fmt::join(listed, ","));
    if (!is_explicit || given.is_on("dev")) return void(asked.unused_members = addresses);
    asked.flags["address"] = addresses;
    asked.chosen_members =
        fmt::format("confman: using {} from {}", printable(addresses), printable(source->source));
  }
  if (given.find("cluster")) asked.flags.emplace("cluster", given.text("cluster"));
  asked.dials_plain = given.text("tls-stage") == "accept";
  if (has_secret(asked) || asked.has("cert")) return;
  if (const startup::given_option* const file = startup::find_secret(given))
    return void(asked.flags["secret-file"] = file->value);
  if (!given.find("cert")) return;
  for (const char* const name : {"cert", "key", "ca"})
    if (given.find(name)) asked.flags.emplace(name, given.text(name));
  if (given.find("tls-ca")) asked.flags.emplace("ca", given.text("tls-ca"));
}

std::shared_ptr<security> security_of(const invocation& asked) {
  if (has_secret(asked) ? asked.dials_plain : !asked.has("ca") && !asked.has("cert") && !asked.has("key"))
    return nullptr;
#if defined(CONFMAN_CLI_TLS)
  if (has_secret(asked))
    return value_of(load_tls({.secret = asked.secret, .secret_file = asked.text("secret-file")}));
  if (!asked.has("ca") || !asked.has("cert"))
    wrong_usage(
        "TLS needs --ca and --cert. It also needs --key, unless the key is in the certificate's file");
  return value_of(load_tls({.certificate = asked.text("cert"),
                            .key = asked.text(asked.has("key") ? "key" : "cert"),
                            .authority = asked.text("ca")}));
#else
  wrong_usage(
      "this confman was built without TLS, so it can't use a secret, --ca, --cert and --key or the "
      "corresponding environment variables: build confman with -DCONFMAN_TLS=ON");
#endif
}

}  // namespace

startup::given_options server_options(const invocation& asked) {
  option_sources from;
  for (const char* const name : {"config", "members", "directory", "id"})
    if (asked.has(name)) from.flags.push_back(fmt::format("--confman-{}={}", name, asked.text(name)));
  startup::given_options given(from, startup::program_kind::host);
  given.drop_flag_prefix();
  return given;
}

void use_environment(invocation& asked) {
  settle_credentials(asked);
  const bool needs_members = !asked.has("address") && !variable_text("CONFMAN_MEMBERS").empty();
  const bool needs_file =
      !variable_text("CONFMAN_CONFIG").empty() && !(asked.has("address") && has_secret(asked));
  if (!asked.has("config") && !needs_members && !needs_file) return;
  try {
    use_server_options(asked);
  } catch (const failure_exception&) {
    // A script may use these variables for purposes of its own.
    if (asked.has("config") || has_secret(asked)) throw;
  }
}

client_options options_of(const invocation& asked, const std::function<void()>& on_unserved) {
  static bool has_told = false;
  if (!asked.chosen_members.empty() && !std::exchange(has_told, true)) tell(asked.chosen_members);
  client_options o;
  o.addresses = asked.addresses();
  o.wait_for_cluster = asked.waits_for_cluster;
  o.cluster = asked.text("cluster");
  o.config_space = !asked.command || !works_on_partitions(*asked.command) || asked.text("space") == "config";
  o.tls = security_of(asked);
  o.request_timeout = asked.time("timeout").value_or(o.request_timeout);
  if (o.request_timeout < 10ms || o.request_timeout > 1h)
    wrong_usage("--timeout must be between 10ms and 1h");
  o.connect_timeout = std::min(o.connect_timeout, o.request_timeout);
  o.session_time_to_live = std::max(o.session_time_to_live, 2 * o.request_timeout);
  // The request that closes the session has been sent by then, and a distant member's answer is not needed.
  if (asked.is("put") || asked.is("erase")) o.close_timeout = 10ms;
  // Without these lines a watch looks the same during an outage as while nothing changes.
  if (asked.is("watch"))
    o.on_log = [](const event& e) {
      if (e.kind == event_kind::lag) tell("confman: " + e.what);
    };
  if (on_unserved)
    o.on_log = [on_unserved](const event& e) {
      if (e.kind == event_kind::lag) on_unserved();
    };
  require_success(validate(o));
  return o;
}

}  // namespace confman::cli
