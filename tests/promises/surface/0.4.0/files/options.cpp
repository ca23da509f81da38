// Prints the options of 0.4.0 that a node reads from its flags, variables and file. With the argument
// `client`, it prints those of a client. It leaves out the switches that are off.
#include <confman/node_config.hpp>
#include <cstdio>
#include <string>

static void show(const std::string& line, bool holds = true) {
  if (holds) std::puts(line.c_str());
}

static int refuse(const confman::failure& why) {
  std::fprintf(stderr, "%s\n", why.what.c_str());
  return 1;
}

// Members and readers have these options.
template <class Options>
static void show_common(const Options& o) {
  show("process.strict = true", o.process.strict);
  show("it uses TLS", o.tls != nullptr);
  for (const auto& [name, role] : o.clients.roles)
    show("role " + name + " declares below " + role.declare_below, role.declare);
}

int main(int argc, char** argv) {
  const confman::option_sources from{.process = {.program = "billing"},
                                     .flags = confman::take_flags(argc, argv)};
  if (argc == 2 && argv[1] == std::string("client")) {
    const auto client = confman::read_client_options(from);
    if (!client) return refuse(client.error());
    show("it uses TLS", client->tls != nullptr);
    return 0;
  }
  const auto config = confman::read_node_config(from);
  if (!config) return refuse(config.error());
  show("kind = none", config->kind == confman::node_kind::none);
  show("allow_open_port = true", config->allow_open_port);
  show("callback_signals = true", config->callback_signals);
  show("ready_on_defaults = true", config->ready_on_defaults);
  if (config->stored_timeout)
    show("stored_timeout = " + std::to_string(config->stored_timeout->count()) + "ms");
  if (config->kind == confman::node_kind::reader) show_common(config->reader);
  if (config->kind == confman::node_kind::member) {
    show(config->background_member ? "background_member = true" : "background_member = false");
    show_common(config->member);
  }
}
