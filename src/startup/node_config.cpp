// These functions decide what kind of process the options describe, and assemble its options.
#include "confman/node_config.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "confman/detail/platform/log_line.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/reader.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"
#include "confman/transport/security.hpp"
#include "machine_directory.hpp"
#include "own_place.hpp"

namespace confman {

namespace detail::startup {

namespace {

using log_function = std::function<void(const event&)>;

// `least` is the lowest severity that goes to stderr, unless the option log-level says otherwise.
log_function make_log(const option_sources& from, const given_options& given, severity least) {
  given.read("log-level", least);
  return [own = from.on_log, least](event e) {
    if (!own && e.severity < least) return;
    e.what = one_line(std::move(e.what));
    if (own) return own(e);
    write_log_line("confman: " + std::string(to_string(e.severity)) + ": " + e.what + "\n");
  };
}

// Reports what was decided. By default stderr shows it even if it is no warning.
void tell(const option_sources& from, const given_options& given, severity how, std::string what) {
  const log_function log = make_log(from, given, severity::info);
  try {
    log({how, event_kind::host, {}, std::move(what)});
  } catch (...) {  // NOLINT(bugprone-empty-catch): exceptions of on_log are always ignored
  }
}

// These options are being validated.
thread_local const given_options* options_in_use = nullptr;

void answer_help(const option_sources& from) {
  if (std::none_of(from.flags.begin(), from.flags.end(),
                   [](const auto& word) { return with_dashes(word) == "--confman-help"; }))
    return;
  const std::string text =
      "These options configure confman in this program. Each is also a variable, such as\n"
      "CONFMAN_MEMBERS for --confman-members. The defaults are in parentheses.\n\n" +
      describe_flags(program_kind::host);
  std::exit(std::fputs(text.c_str(), stdout) < 0 ? 1 : 0);
}

template <class Options, class Read>
result<Options> read_with(const option_sources& from, Read read) {
  struct in_use {
    const given_options* before;
    ~in_use() { options_in_use = before; }
  };
  answer_help(from);
  const vocabulary_scope words(host_vocabulary());
  try {
    const given_options given(from, program_kind::host);
    const in_use scope{std::exchange(options_in_use, &given)};
    for (const std::string& warning : given.warnings()) tell(from, given, severity::warning, warning);
    return read(given);
  } catch (const failure_exception& refused) {
    return failure(refused.code(), refused.what());
  }
}

template <class Options>
Options validated(Options o) {
  if (failure invalid = validate(o)) throw failure_exception(std::move(invalid));
  return o;
}

// Returns the option that says where a reader or client finds the cluster, or null.
const given_option* contacts_of(const given_options& given) {
  const given_option* const address = given.find("address");
  const given_option* const members = given.find("members");
  return !address || (members && members->layer > address->layer) ? members : address;
}

// An unset shell variable gives an empty list. Precondition: contacts_of() is not null.
void require_contacts(const given_options& given) {
  const given_option& contacts = *contacts_of(given);
  if (read_addresses(given, contacts.name).empty())
    refuse(contacts.source + " is empty: list the members, such as 10.0.0.1,10.0.0.2,10.0.0.3");
}

std::vector<std::string> contact_addresses(const given_options& given) {
  require_contacts(given);
  std::vector<std::string> all;
  for (auto& [id, address] : read_addresses(given, contacts_of(given)->name))
    all.push_back(std::move(address));
  return all;
}

// The higher layer decides between `dev` and a real cluster, so either can be the program's default.
bool is_development(const given_options& given) {
  if (!given.is_on("dev")) return false;
  const given_option& dev = *given.find("dev");
  const given_option* const members = given.find("members");
  if (members && members->layer == dev.layer)
    refuse(dev.source + " asks for a throw-away member, but " + members->source +
           " names a cluster: remove one of them");
  const given_option* const contacts = contacts_of(given);
  return !contacts || contacts->layer <= dev.layer;
}

// A file for production must not make a development member listen on the network.
std::string development_listen(const given_options& given) {
  const given_option* const listen = given.find("listen");
  return listen && listen->layer >= given.find("dev")->layer ? listen->value : std::string();
}

// Development has no TLS. It overrides a lower layer, and the variables of the command line in a shell.
void refuse_tls_in_development(const given_options& given) {
  const given_option& dev = *given.find("dev");
  for (const std::string_view name :
       {"tls-certificate", "tls-key", "tls-ca", "tls-stage", "role", "cert", "secret", "secret-file"}) {
    const given_option* const one = given.find(name);
    if (one && one->layer >= dev.layer && (name != "cert" || one->layer != option_layer::environment))
      refuse(dev.source + " asks for a member without TLS, but " + one->source +
             " needs TLS: remove one of them");
  }
}

void read_development_access(const given_options& given, client_access& clients) {
  refuse_tls_in_development(given);
  const auto applies = [&](const char* name) {
    return given.find(name) && given.find(name)->layer >= given.find("dev")->layer;
  };
  const bool is_local = development_listen(given).empty();
  if (is_local && !applies("plain-clients") && !applies("no-clients")) return;
  read_client_access(given, clients);
  clients.roles.clear();
}

bool holds_member_data(const std::string& directory) {
  std::error_code unknown;
  return !directory.empty() &&
         std::filesystem::exists(*to_path(directory) / log_format::identity_name, unknown);
}

// A directory that cannot be read counts as empty, and the member reports the cause.
directory_facts inspect_directory(const given_options& given) {
  const std::string path = given.text("directory");
  if (!holds_member_data(path)) return {};
  const result<directory_facts> found = machine_directory(path, true, "/", 0, std::nullopt).inspect();
  return found ? *found : directory_facts();
}

// Returns whether the node may choose its entry, ids and name when it starts.
bool is_open_to_list(const given_options& given) {
  const std::string kind = given.text("kind");
  return given.find("members") && !given.text("directory").empty() && !given.is_on("no-clients") &&
         (kind.empty() || kind == "auto");
}

// A certificate may give the member's id and the cluster's name, which the node then must not choose.
struct certified_facts {
  bool has_id = false, has_cluster = false;
};

certified_facts facts_of_certificate(const given_options& given) {
  if (find_secret(given) || !(given.find("tls-certificate") || given.find("cert"))) return {};
  try {
    const tls_identity own = load_certificates(given, 0)->self();
    const bool is_shared = given.find("tls-certificate") && given.find("cert");
    return {is_shared || own.host.empty(), own.cluster != "*"};
  } catch (const failure_exception&) {  // The paths have {id}, or a later call reports the error.
    return {true, true};
  }
}

open_choices read_choices(const given_options& given, const host_identity& host,
                          const directory_facts& stored) {
  open_choices open{.stored = stored.address, .host = host};
  list_options& list = open.list;
  list.entries = read_addresses(given, "members");
  std::uint64_t id = 0;
  given.read("id", id);
  list.has_ids = id != 0 || given.text("members").find('=') != std::string::npos;
  const certified_facts certified = facts_of_certificate(given);
  list.has_own_id = id != 0 || certified.has_id;
  list.has_cluster = given.find("cluster") || certified.has_cluster;
  open.has_listen = id != 0 || !given.text("listen").empty();

  const auto own = list.entries.find(id != 0 ? id : own_entry(list.entries, given, host));
  if (own != list.entries.end())
    open.place = {own->second, true};
  else if (is_this_machine(stored.address, given, host))
    open.place = {stored.address, false};
  // A certificate names an id, so a machine that an alias alone identifies would lack its own.
  open.needs_alias =
      !open.place.is_listed && given.text("host-name").empty() && (stored.node || !certified.has_id);
  return open;
}

// Reads the options of the member that this machine runs, or would run if an alias led here.
void read_listed_member(const given_options& given, const directory_facts& stored, open_choices& open,
                        options& o) {
  const list_options& list = open.list;
  const std::string own = open.place.is_listed      ? open.place.address
                          : !stored.address.empty() ? stored.address
                                                    : list.entries.begin()->second;
  if (!list.has_ids) {
    o.members =
        number_entries(list.entries, stored.has_joined ? stored.members : member_list(), own, stored.node);
  } else if (!open.place.is_listed && stored.node) {
    o.members = list.entries;
    std::erase_if(o.members, [&](const auto& entry) { return entry.second == own; });
    o.members[stored.node.value()] = own;
  }
  for (const auto& [id, address] : o.members.empty() ? list.entries : o.members)
    if (address == own && !given.find("id")) o.self = id;
  o.auto_join = true;
  read_member(given, open.host, o);
  open.list.cluster = o.cluster;
  open.place.listen = o.listen;
  open.plan = {node_id(o.self), o.members, o.cluster, o.listen};
}

// A server that ignores its --help must not run on its defaults unnoticed.
bool skips_cluster(const option_sources& from, const given_options& given) {
  if (from.only_prints_help && contacts_of(given))
    tell(from, given, severity::info,
         "the arguments ask for help or the version, so this process joins no cluster");
  return from.only_prints_help;
}

node_kind choose_kind(const option_sources& from, const given_options& given, const host_identity& host,
                      const directory_facts& stored) {
  const std::string kind = given.text("kind"), directory = given.text("directory");
  if (!kind.empty() && !is_one_of_words(kind, "auto member reader none"))
    given.find("kind")->refuse(kind, "member, reader or auto, nor none");
  if (kind == "none") return node_kind::none;
  if (is_development(given)) return node_kind::development;
  if (!contacts_of(given) && from.only_prints_help) return node_kind::none;
  if (!contacts_of(given))
    refuse((from.process.program.empty() ? "this program" : from.process.program) +
           " has no cluster: set CONFMAN_MEMBERS=HOST1,HOST2,HOST3 and CONFMAN_DIRECTORY=PATH to form one, "
           "CONFMAN_ADDRESS=HOST to read from one, or CONFMAN_DEV=1 for development. With CONFMAN_KIND=none "
           "it runs on its defaults");
  require_contacts(given);
  if (kind == "reader") return node_kind::reader;
  if (kind == "member" || given.find("id") || own_entry(read_addresses(given, "members"), given, host) != 0)
    return node_kind::member;
  // Whoever lists a wildcard address means this machine, which would otherwise become a reader of nothing.
  for (const auto& [id, address] : read_addresses(given, "members"))
    if (const auto ip = numeric_address(parse_address(address)->host); ip && ip->is_unspecified())
      refuse(given.find("members")->source + " has the wildcard address " + address +
             ": list the address at which the others reach this machine, and put the wildcard into "
             "CONFMAN_LISTEN");
  const std::string why = given.find("members") ? not_listed(given, host) : "CONFMAN_MEMBERS is not set";
  if (is_open_to_list(given) && !stored.address.empty()) return node_kind::member;
  // The cluster would lose a voter, and nobody would notice.
  if (holds_member_data(directory))
    refuse(why + ", but " + detail::quoted(directory, 1024) +
           " holds a member's data. If this machine is still a member, correct CONFMAN_MEMBERS or set "
           "CONFMAN_ID. If it was removed from the cluster, empty the directory or set CONFMAN_KIND=reader");
  if (given.find("members"))
    tell(from, given, severity::info,
         why + ", so this process is a reader" +
             (is_open_to_list(given) && read_choices(given, host, stored).needs_alias
                  ? " unless an entry turns out to lead here"
                  : ""));
  return node_kind::reader;
}

template <class Options>
void read_connection(const given_options& given, Options& o) {
  o.addresses = contact_addresses(given);
  if (given.find("cluster")) o.cluster = given.text("cluster");
  o.tls = load_certificates(given, 0);
  given.read("request-timeout-ms", o.request_timeout);
  given.read_duration("timeout", std::chrono::milliseconds(1), o.request_timeout);
}

// `common` has the options that all kinds of node share.
reader_options read_reader(const given_options& given, options common) {
  read_tuning(given, common);
  reader_options o;
  // A program that only has an address may read the cluster of another program.
  if (given.find("members")) o.cluster = common.cluster;
  read_connection(given, o);
  if (given.find("prefix")) o.prefix = given.text("prefix");
  o.directory = given.text("directory");
  o.listen = given.text("relay");
  o.advertise = given.text("advertise");
  read_client_access(given, o.clients);
  if (o.listen.empty())
    o.clients.roles.clear();  // They are meant for the members that share these options.
  else if (!o.tls)
    refuse_roles(given);
  o.history_bytes = common.history_bytes;
  o.on_log = std::move(common.on_log);
  o.process = std::move(common.process);
  return validated(std::move(o));
}

std::string read_settings_prefix(const given_options& given) {
  const std::string text = given.text("settings-prefix");
  std::string prefix = text.ends_with('/') ? text : text + '/';
  if (!text.starts_with('/') || !is_valid_key(prefix))
    refuse(given.find("settings-prefix")->source + " needs a directory of keys, such as /prod/, not " +
           detail::quoted(text));
  return prefix;
}

// The command line does not see the server's flags. A single loopback address probably means this process.
void warn_of_overridden_cluster(const option_sources& from, const given_options& given) {
  const given_option* const contacts = contacts_of(given);
  if (contacts && contacts->layer == option_layer::environment &&
      contacts->layer < given.find("dev")->layer && !is_loopback_address(contacts->value))
    tell(from, given, severity::warning,
         "this process ignores " + contacts->source +
             ", but `confman` in the same shell still changes that cluster. To reach this process, unset the "
             "CONFMAN_ variables first");
}

// A mistyped path or a missing volume would otherwise look like lost data.
void mention_empty_directory(const option_sources& from, const given_options& given) {
  const std::string directory = given.text("directory");
  if (!directory.empty() && !holds_member_data(directory))
    tell(from, given, severity::info,
         "the data directory " + detail::quoted(from_here(directory), 1024) +
             " has no data yet, so this member joins its cluster, or bootstraps an empty one");
}

// Reads the options that all kinds of node share.
options read_common(const option_sources& from, const given_options& given) {
  options common;
  common.cluster = given.find("cluster") ? given.text("cluster") : from.process.program;
  common.process = from.process;
  // Several programs may share the variables, so one that is off must not remove another program's guards.
  common.process.strict = given.is_on("strict") || from.process.strict;
  if (given.find("strict") && !given.is_on("strict") && from.process.strict)
    tell(from, given, severity::warning,
         given.find("strict")->source + " is ignored, because the program's source turns `strict` on");
  if (common.process.name.empty() && !common.process.program.empty())
    common.process.name = given.text("host-name").substr(0, 64);
  common.on_log = make_log(from, given, severity::warning);
  return common;
}

node_config read_node(const option_sources& from, const given_options& given, const host_identity& host) {
  // Ignoring these would bootstrap an empty cluster in place of the restored one.
  for (const char* const name : {"restore", "recover-from"})
    if (!given.text(name).empty())
      refuse(
          given.find(name)->source +
          " works only in confmand: run `confman restore` or `confman recover` with this server's variables, "
          "then remove this option");
  node_config config;
  if (given.find("settings-prefix")) config.settings_prefix = read_settings_prefix(given);
  given.read_duration("ready-timeout", {}, config.ready_timeout);
  if (given.find("stored-timeout"))
    given.read_duration("stored-timeout", {}, config.stored_timeout.emplace());
  config.allow_open_port = given.is_on("allow-open-port");
  config.ready_on_defaults = given.is_on("ready-on-defaults");
  config.callback_signals = given.is_on("callback-signals");
  options common = read_common(from, given);
  if (common.process.strict && !config.stored_timeout) config.stored_timeout = std::chrono::seconds(1);
  const bool stays_alone = common.process.strict && skips_cluster(from, given);
  const directory_facts stored = stays_alone ? directory_facts() : inspect_directory(given);
  config.kind = stays_alone ? node_kind::none : choose_kind(from, given, host, stored);
  if (config.kind == node_kind::none) {
    config.member = std::move(common);
    return config;
  }
  if (config.kind == node_kind::development) {
    config.member = std::move(common);
    read_tuning(given, config.member);
    config.member.listen = development_listen(given);
    read_development_access(given, config.member.clients);
    warn_of_overridden_cluster(from, given);
    return config;
  }
  if (config.kind == node_kind::member && common.process.strict) mention_empty_directory(from, given);

  open_choices open = is_open_to_list(given) ? read_choices(given, host, stored) : open_choices();
  open.kind = config.kind;
  if (config.kind == node_kind::reader) {
    config.reader = read_reader(given, common);
    if (!given.find("members") || contacts_of(given) != given.find("members")) return config;
    open.list.entries = read_addresses(given, "members");
    open.list.has_cluster = given.find("cluster") || facts_of_certificate(given).has_cluster;
    open.list.cluster = common.cluster;
    try {
      if (open.needs_alias) read_listed_member(given, stored, open, config.member = std::move(common));
    } catch (const failure_exception&) {  // These options suit only a reader.
      open.needs_alias = false;
    }
  } else if (is_open_to_list(given)) {
    config.background_member = true;
    read_listed_member(given, stored, open, config.member = std::move(common));
  } else {
    config.member = std::move(common);
    config.member.auto_join = true;
    config.background_member = given.text("kind") != "member";
    read_member(given, host, config.member);
    return config;
  }
  config.open = std::make_shared<const open_choices>(std::move(open));
  return config;
}

client_options read_client(const option_sources& from, const given_options& given) {
  client_options o;
  o.on_log = make_log(from, given, severity::warning);
  const given_option* const address = given.find("address");
  if (is_development(given)) {
    refuse_tls_in_development(given);
    const bool is_named = address && address->layer == given.find("dev")->layer;
    const std::string listen = development_listen(given);
    o.addresses = is_named
                      ? contact_addresses(given)
                      : std::vector{listen.empty() ? "127.0.0.1:" + std::to_string(default_port) : listen};
  } else if (contacts_of(given)) {
    read_connection(given, o);
  } else {
    refuse("this client has no cluster: set CONFMAN_ADDRESS=HOST1,HOST2,HOST3, or CONFMAN_MEMBERS");
  }
  return validated(std::move(o));
}

}  // namespace

std::optional<std::string> host_words(std::string_view code) {
  if (code == "recover") return "`confman recover`";
  const known_option* const known = option_of_field(code, program_kind::host);
  if (known == nullptr) return std::nullopt;
  const given_option* const one = options_in_use != nullptr ? options_in_use->find(known->name) : nullptr;
  return one != nullptr && one->layer == option_layer::flags ? one->source : variable_of(known->name);
}

result<node_config> read_node_config(const option_sources& from, const host_identity& host) {
  return read_with<node_config>(from,
                                [&](const given_options& given) { return read_node(from, given, host); });
}

}  // namespace detail::startup

result<node_config> read_node_config(const option_sources& from) {
  return detail::startup::read_node_config(from, detail::startup::identify_this_host());
}

result<client_options> read_client_options(const option_sources& from) {
  return detail::startup::read_with<client_options>(from, [&](const detail::startup::given_options& given) {
    return detail::startup::read_client(from, given);
  });
}

}  // namespace confman
