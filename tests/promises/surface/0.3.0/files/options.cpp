// Prints the options that a node reads from its flags, variables and file. With the argument `client`, it
// prints those of a client. It leaves out those that have the default of their struct.
#include <fmt/chrono.h>
#include <fmt/ranges.h>

#include <confman/node_config.hpp>
#include <string>
#include <type_traits>

#define SHOW(options, field)                                      \
  if ((options).field != std::decay_t<decltype(options)>{}.field) \
  fmt::print(#field " = {}\n", (options).field)

static void show_role(const std::string& name, const confman::client_role& role) {
  fmt::print("role {} = read {}, write {}, administer {}, relay {}, declare {}\n", name,
             fmt::join(role.read, " "), fmt::join(role.write, " "), role.administer, role.relay,
             role.declare);
}

// Members and readers have these options.
template <class Options>
static void show_common(const Options& o) {
  SHOW(o, cluster);
  SHOW(o, directory);
  SHOW(o, listen);
  SHOW(o, request_timeout);
  SHOW(o, history_bytes);
  SHOW(o, process.program);
  SHOW(o, process.name);
  for (const auto& [name, value] : o.process.labels) fmt::print("label {} = {}\n", name, value);
  if (o.tls) fmt::print("it uses TLS\n");
  SHOW(o, clients.enabled);
  SHOW(o, clients.max_connections);
  SHOW(o, clients.time_percent);
  SHOW(o, clients.busy_time_percent);
  for (const auto& [name, role] : o.clients.roles) show_role(name, role);
  if (o.clients.plain) show_role("of plain clients", *o.clients.plain);
}

static void show_member(const confman::options& o) {
  show_common(o);
  SHOW(o, self);
  for (const auto& [id, address] : o.members) fmt::print("member {} = {}\n", id, address);
  for (const auto& [id, priority] : o.priorities) fmt::print("priority {} = {}\n", id, int{priority});
  SHOW(o, auto_join);
  SHOW(o, join);
  SHOW(o, join_as_learner);
  SHOW(o, first_election_by_majority);
  SHOW(o, election_timeout);
  SHOW(o, heartbeat_interval);
  SHOW(o, max_value_bytes);
  SHOW(o, max_state_bytes);
  SHOW(o, snapshot_on_stop);
  SHOW(o, compress_snapshots);
  SHOW(o, snapshot_log_entries);
  SHOW(o, snapshot_log_bytes);
  SHOW(o, log_tail_entries);
}

static int show_client(const confman::option_sources& from) {
  const auto o = confman::read_client_options(from);
  if (!o) return fmt::print(stderr, "{}\n", o.error().what), 1;
  fmt::print("addresses = {}\n", fmt::join(o->addresses, " "));
  SHOW(*o, cluster);
  SHOW(*o, request_timeout);
  if (o->tls) fmt::print("it uses TLS\n");
  return 0;
}

int main(int argc, char** argv) {
  const confman::option_sources from{.process = {.program = "billing"},
                                     .flags = confman::take_flags(argc, argv)};
  if (argc == 2 && argv[1] == std::string("client")) return show_client(from);
  const auto config = confman::read_node_config(from);
  if (!config) return fmt::print(stderr, "{}\n", config.error().what), 1;
  SHOW(*config, settings_prefix);
  SHOW(*config, ready_timeout);
  if (config->kind != confman::node_kind::reader) {
    fmt::print("kind = {}\n", config->kind == confman::node_kind::member ? "member" : "development");
    show_member(config->member);
    return 0;
  }
  fmt::print("kind = reader\naddresses = {}\n", fmt::join(config->reader.addresses, " "));
  show_common(config->reader);
  SHOW(config->reader, prefix);
  SHOW(config->reader, advertise);
}
