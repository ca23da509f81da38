// A server that is compiled with -fno-exceptions declares settings, and starts a node.
#include <confman/node.hpp>
#include <confman/setting.hpp>
#include <map>
#include <string>

#include "../job.hpp"

static confman::result<confman::node> start_as(const char* kind, confman::settings& all) {
  const std::map<std::string, std::string> variables{{"CONFMAN_KIND", kind}};
  return confman::node::start(confman::read_node_config({.environment = variables}), all);
}

int main() {
  job::within(120);
  confman::settings all;
  const confman::setting<std::string> mode{all, "/billing/mode", "normal"};
  const auto refused = start_as("leader", all);
  job::expect(!refused && refused.error().code == confman::errc::bad_option, "start() returns its failure");
  const auto node = start_as("none", all);
  job::expect(node && node->has_values(), "the node starts");
  job::expect(!all.set("/billing/mode", "busy") && *mode == "busy", "the setting changes");
}
