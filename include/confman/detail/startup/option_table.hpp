// This table describes each option that a flag, a variable or a file can set.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "confman/detail/base/text.hpp"

namespace confman::detail::startup {

// confmand takes flags such as --id. A host program takes --confman-id, and its messages name CONFMAN_ID.
enum class program_kind { host, confmand };

// Returns the variable for an option's name: "CONFMAN_TLS_CA" for "tls-ca".
[[nodiscard]] inline std::string variable_of(std::string_view name) {
  std::string variable = "CONFMAN_";
  for (const char c : name)
    variable += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return variable;
}

// Returns how messages call an option.
[[nodiscard]] inline std::string spelled(std::string_view name, program_kind program) {
  return program == program_kind::host ? variable_of(name) : "--" + std::string(name);
}

enum option_trait : unsigned {
  is_switch = 1,  // Its flag needs no value.
  is_path = 2,    // In a file, it is relative to the file's directory.
  is_secure = 4,  // An empty value must not mean plain text.
  // A file or the environment may have these for the other kind of program, which ignores them.
  of_host = 8,
  of_confmand = 16,
  of_shell = 32,       // The command line reads the same variable.
  restricts = 64,      // It limits what clients may do.
  begins_group = 128,  // --help has an empty line before it.
};

struct known_option {
  std::string_view name;
  unsigned traits = 0;
  std::string_view fields{};  // These are its names in messages, separated by spaces.
  std::string_view value{};   // --help shows this placeholder.
  std::string_view help{};
  std::uint64_t least = 0, most = 0;  // These limit a number.

  [[nodiscard]] bool has(option_trait trait) const noexcept { return (traits & trait) != 0; }
  [[nodiscard]] bool protects() const noexcept { return has(is_secure) || has(restricts); }
  [[nodiscard]] bool serves(program_kind program) const noexcept {
    return !has(program == program_kind::host ? of_confmand : of_host);
  }
};

// tests/tidy_reference.py compares this table with docs/reference/options.md.
inline constexpr known_option known_options[] = {
    {"config", 0, "", "FILE", "read these flags from a TOML file; the command line overrides the file"},
    {"check", of_confmand | is_switch, "", "", "only validate the settings and certificates"},
    {"log-level", 0, "", "LEVEL",
     "lowest severity written to stderr: info, warning or error; default info in confmand, else warning"},

    {"id", begins_group, "options.self", "N",
     "this member's id; by default that of the entry of --members with this machine's name or IP address", 1,
     ~0ULL},
    {"host-name", 0, "", "NAME", "look for this name or address in --members instead"},
    {"members", 0, "options.members", "LIST",
     "each initial member and the address on which it listens for the others; the same on all members. With "
     "--join: this member, and members to contact. Without ids they are numbered from 1; the usual port is "
     "7401"},
    {"http", of_confmand, "", "HOST:PORT",
     "where to serve HTTP, if at all. This port has no TLS, and authenticates nobody"},
    {"directory", is_path, "options.directory reader_options.directory", "PATH",
     "the data directory; it belongs permanently to this member of this cluster"},
    {"cluster", of_shell, "options.cluster reader_options.cluster client_options.cluster", "NAME",
     "the cluster's name, which keeps clusters apart"},
    {"listen", 0, "options.listen", "HOST:PORT",
     "where to listen for the other members, if not at the address in --members"},
    {"priority", 0, "options.priorities", "LIST",
     "leader priorities, such as 1=2,3=0; a member with 0 leads only if no other does (1 each)"},
    {"labels", 0, "options.process.labels reader_options.process.labels", "LIST",
     "labels for the stages of rollouts, such as zone=eu"},
    {"http-peers", of_confmand, "", "LIST",
     "1=HOST:PORT,...: HTTP addresses of current and future members, for redirects"},

    {"auto-join", is_switch | begins_group, "options.auto_join", "",
     "bootstrap the cluster or join it, whichever is needed, so that all members can always share one "
     "--members; it needs --cluster"},
    {"join", is_switch, "options.join", "", "join a running cluster as a new member"},
    {"learner", is_switch, "options.join_as_learner", "", "with --join: stay a learner, which does not vote"},
    {"first-election-by-majority", is_switch, "options.first_election_by_majority", "",
     "bootstrap a new cluster with a majority of its members instead of all"},
    {"keep-format", is_switch, "options.keep_format", "",
     "bootstrap a cluster that can be downgraded to 0.2.0. It has no catalogs, rollouts or durable history "
     "until `confman upgrade`. Give this flag to all members"},

    {"snapshot-entries", begins_group, "options.snapshot_log_entries", "N",
     "take a snapshot after N log entries (1000000)", 1, 1ULL << 40},
    {"snapshot-bytes", 0, "options.snapshot_log_bytes", "N", "take a snapshot after N log bytes (268435456)",
     1024, 1ULL << 40},
    {"tail-entries", 0, "options.log_tail_entries", "N",
     "log entries to keep after taking a snapshot, for lagging followers (50000)", 0, 1ULL << 40},
    {"snapshot-on-stop", is_switch, "options.snapshot_on_stop", "", "take a snapshot at shutdown"},
    {"compress-snapshots", is_switch, "options.compress_snapshots", "",
     "compress with zstd; all members must support it"},
    {"backup-dir", of_confmand | is_path, "", "PATH",
     "where POST /v1/backup writes; without this flag, backups over HTTP are disabled"},
    {"restore", of_confmand | is_path, "", "FILE",
     "create --directory, which must be new, from a backup, then start. Ignored at later starts"},
    {"recover-from", of_confmand | is_path, "", "PATH",
     "create --directory, which must be new, from the data directory of a surviving member of a cluster that "
     "lost its majority, then start. Ignored at later starts"},
    {"acknowledged-writes-may-be-lost", of_confmand | is_switch, "", "",
     "confirm the risk; --recover-from requires this flag"},
    {"replaces", of_confmand, "restore_options.replaces", "NAME",
     "with --restore or --recover-from: let the readers and clients of the cluster NAME follow the new "
     "cluster"},
    {"revisions-above", of_confmand, "restore_options.revisions_above", "N",
     "start the new cluster's revisions far above N too, not only above those of the restored data", 0,
     ~0ULL},
    {"keep-revisions", of_confmand | is_switch, "restore_options.keep_revisions", "",
     "continue the restored data's revisions instead of skipping ahead; stored revisions become ambiguous"},

    {"election-ms", begins_group, "options.election_timeout", "N",
     "election timeout: time without contact with the leader before an election starts (300)", 3, 60'000},
    {"request-timeout-ms", 0, "options.request_timeout", "N",
     "time limit for a write or a linearizable read (5000)", 1, 600'000},
    {"max-value-bytes", 0, "options.max_value_bytes", "N",
     "largest value that this member accepts (134217728)", 1, 128 << 20},
    {"max-state-bytes", 0, "options.max_state_bytes", "N",
     "memory limit of the map; puts beyond it are refused (0: no limit)", 0, 1ULL << 40},
    {"history-bytes", 0, "options.history_bytes reader_options.history_bytes", "N",
     "memory for earlier values of all keys, in addition to the durable history (16777216 in confmand, else "
     "0: none)",
     0, 1ULL << 40},

    {"read-only", of_confmand | is_switch | restricts | begins_group, "", "",
     "refuse every HTTP request that changes something"},
    {"http-role", of_confmand | restricts, "", "NAME",
     "give every HTTP request only the rights of this --role (all rights)"},
    {"http-names", of_confmand, "", "LIST", "additional host names that a browser may use for this server"},
    {"max-connections", of_confmand, "", "N",
     "limit on open HTTP connections; health checks and metrics get a few more (10000)", 1, 1'000'000},
    {"max-watches", of_confmand, "", "N", "how many of those connections may be watches (5000)", 0,
     1'000'000},
    {"idle-timeout-ms", of_confmand, "", "N", "how long a connection may be idle (600000)", 1, 86'400'000},
    {"pause-timeout-ms", of_confmand, "", "N",
     "how long a client may stall while it sends a request or reads a response (30000)", 1, 86'400'000},
    {"http-threads", of_confmand, "", "N",
     "threads for lists, histories and large values; at most one per core, or two on a single core (4)", 1,
     512},

    {"secret", is_secure},  // It is no flag, because every account can read a process's arguments.
    {"secret-file", is_path | is_secure | begins_group, "", "FILE",
     "the output of `confman secret`, for TLS on the member port without certificate files. The variable "
     "CONFMAN_SECRET can hold that text instead"},
    {"tls-certificate", is_path | is_secure, "options.tls", "FILE",
     "this member's certificate, for TLS on the member port"},
    {"tls-key", is_path | is_secure, "", "FILE", "its private key; in both paths {id} is the member's id"},
    {"tls-ca", is_path | is_secure, "", "FILE",
     "the trusted CAs. In confmand, SIGHUP reloads all three files"},
    {"tls-stage", is_secure, "", "STAGE",
     "accept, dial or only: the steps from plain text to TLS without downtime (only)"},
    {"role", restricts, "options.clients options.clients.roles reader_options.clients.roles", "NAME=RIGHTS",
     "rights of clients on the member port whose certificate names this role; repeat for each role. RIGHTS "
     "is a list of read:/PATH, write:/PATH, administer, relay and declare[:/PATH] (publish settings), or "
     "none"},
    {"plain-clients", restricts, "options.clients.plain reader_options.clients.plain", "RIGHTS",
     "rights of clients without a certificate (all, while plain text is accepted)"},
    {"max-clients", 0, "options.clients.max_connections", "N",
     "limit on clients connected to the member port (16384)", 1, 1'000'000},
    {"time-percent", 0, "options.clients.time_percent", "N",
     "share of one core for serving those clients (100 in confmand, else 50)", 1, 100},
    {"busy-time-percent", 0, "options.clients.busy_time_percent", "N",
     "that share while members write 50 times a second or more, as they do for HTTP requests (100 in "
     "confmand, else 4)",
     1, 100},
    {"no-clients", is_switch | restricts, "", "", "serve only members on the member port"},

    {"kind", of_host | begins_group, "", "KIND",
     "member, reader, auto, or none to run on the defaults without a cluster (auto)"},
    {"dev", of_host | is_switch, "", "", "run a cluster of one member, whose data ends with the process"},
    {"strict", of_host | is_switch, "", "", "turn on the guards that older programs do not expect"},
    {"allow-open-port", of_host | is_switch, "", "", "let a strict node listen beyond loopback without TLS"},
    {"ready-timeout", of_host, "", "TIME", "how long the start waits for the cluster's values (10s)"},
    {"stored-timeout", of_host, "", "TIME", "that wait if the machine has stored values (1s if strict)"},
    {"ready-on-defaults", of_host | is_switch, "", "", "become ready after that wait even without values"},
    {"callback-signals", of_host | is_switch, "", "", "do not block signals on the callback thread"},
    {"settings-prefix", of_host, "", "PATH", "the directory below which the settings' keys are (/)"},
    {"prefix", of_host, "reader_options.prefix", "PATH", "the keys that a reader holds (/)"},
    {"relay", of_host, "reader_options.listen", "HOST:PORT", "where a reader serves other readers"},
    {"advertise", of_host, "reader_options.advertise", "HOST:PORT", "where those readers reach it"},
    {"address", of_host | of_shell, "reader_options.addresses client_options.addresses", "LIST",
     "the members or relays that a reader contacts, if not those of --members"},
    {"timeout", of_host | of_shell, "reader_options.request_timeout client_options.request_timeout", "TIME",
     "time limit for a request of a reader (10s)"},
    {"cert", of_host | of_shell | is_path | is_secure, "reader_options.tls client_options.tls", "FILE",
     "a reader's certificate"},
    {"key", of_host | of_shell | is_path | is_secure, "", "FILE", "its private key"},
    {"ca", of_host | of_shell | is_path | is_secure, "", "FILE", "its trusted CAs"},
};

[[nodiscard]] inline const known_option* find_known(std::string_view name) noexcept {
  for (const known_option& known : known_options)
    if (known.name == name) return &known;
  return nullptr;
}

// Returns the program's option that sets a field such as "options.self", or null.
[[nodiscard]] inline const known_option* option_of_field(std::string_view field,
                                                         program_kind program) noexcept {
  for (const known_option& known : known_options)
    if (known.serves(program) && is_one_of_words(field, known.fields)) return &known;
  return nullptr;
}

}  // namespace confman::detail::startup
