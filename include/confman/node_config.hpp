// These functions read a process's options from flags, the environment and a file. Link confman::node.
// docs/reference/options.md lists the names, and docs/start/adopt.md is the guide.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/client/options.hpp"
#include "confman/api/reader/options.hpp"
#include "confman/detail/base/asio_check.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/options.hpp"
#include "confman/settings/process_options.hpp"

namespace confman {

namespace detail::startup {

struct open_choices;
[[nodiscard]] std::vector<std::string> take_flags(int& argc, const char** argv);
// Returns whether the program's own arguments ask for its help or its version.
[[nodiscard]] bool asks_for_help(int argc, const char* const* argv);

}  // namespace detail::startup

// The option_sources say where the options come from. Flags override the environment, which overrides the
// file that the option `config` names, which overrides `defaults`.
struct option_sources {
  // These options describe the program. Its name is also the default name of the cluster.
  process_options process{};
  // These are the program's own defaults by name, such as {{"directory", "/var/lib/billing"}}.
  std::map<std::string, std::string> defaults{};
  // These are arguments such as "--confman-id=2", or "--confman-id" and "2". take_flags() returns them.
  std::vector<std::string> flags{};
  // If this is set, it replaces the process's environment. Its names are such as "CONFMAN_ID".
  std::optional<std::map<std::string, std::string>> environment{};
  // This callback receives all events, as options::on_log does, and also those of reading the options and of
  // starting a node, which it receives on the calling thread. If it is empty, warnings go to stderr.
  std::function<void(const event&)> on_log{};
  // If this is set, a process that is strict or has no cluster gets node_kind::none. A node that takes the
  // arguments of main() sets it if they have --help, or end with -h, -? or --version.
  bool only_prints_help = false;
};

// Removes the flags that begin with --confman- from the arguments of main(), together with their values, and
// returns them. It keeps the order of the other arguments, and leaves those after "--" alone. A word that
// follows `--confman-members HOST` may be meant as a second member, so it is taken too, and later refused.
// Relative paths become absolute, so that the server may change its working directory afterwards.
template <class Char>
[[nodiscard]] std::vector<std::string> take_flags(int& argc, Char** argv) {
  return detail::startup::take_flags(argc, const_cast<const char**>(argv));
}

// The kind says what a process is to its cluster.
enum class node_kind : std::uint8_t {
  member,       // Its machine is listed, and so votes and stores the log.
  reader,       // It follows the members.
  development,  // It has a cluster of one member, whose data ends with the process and its forked workers.
  none,         // It has no cluster, opens no port and no file, and its settings keep their defaults.
};

// A node_config describes a confman::node. Change any option before you start the node, or pass `member` or
// `reader` to a config_map or a reader that you construct yourself.
struct node_config {
  node_kind kind = node_kind::member;  // It selects which of the next two fields applies.
  options member{};                    // These options apply to a member, and in development.
  reader_options reader{};             // These options apply to a reader.
  std::string settings_prefix = "/";   // The settings follow the keys below this directory; see attach().
  // The node's start waits this long for readiness, and then continues with a warning. With 0 it never waits.
  std::chrono::milliseconds ready_timeout{10'000};
  // If this is set, a node that has stored values waits only this long for current ones.
  std::optional<std::chrono::milliseconds> stored_timeout{};
  // If this is set, node::ready() turns true at the end of the wait even without values, provided that the
  // member has not failed. A strict reader then starts without values too. A first rolling deployment needs
  // it, because the cluster needs all its members.
  bool ready_on_defaults = false;
  // If this is set, the node keeps running when its member fails; see node. read_node_config() sets it unless
  // the option `kind` is `member`. It has no effect if the member serves no clients.
  bool background_member = false;
  // read_node_config() records here what the options leave open. The node then looks up the listed names, and
  // takes ids and the cluster's name from its directory or its cluster, so `kind` and `member` are only
  // provisional. It uses them as they are if you change the kind, id, members, name or listen address.
  std::shared_ptr<const detail::startup::open_choices> open{};
  // A strict node refuses to listen beyond loopback without TLS, unless this is set.
  bool allow_open_port = false;
  // If this is set, the callback thread blocks only the signals that the node's creator blocks. A callback
  // can then raise a signal, or start a program that reacts to signals. Signal handlers may run on that
  // thread.
  bool callback_signals = false;
};

// Reads and validates the options, decides whether this process is a member or a reader, and loads its
// certificates. It changes nothing on disk, and does not use the network. The flag --confman-help makes it
// print the options to stdout, and call exit(0).
// Threads: Any thread may call it, unless another changes the environment meanwhile.
// Errors: bad_option, bad_address, bad_certificate. The message names the variable, flag or line.
[[nodiscard]] result<node_config> read_node_config(const option_sources& from);

// Reads and validates a client's options from the same names, under the rules of read_node_config().
[[nodiscard]] result<client_options> read_client_options(const option_sources& from = {});

}  // namespace confman
