// A server becomes a member, a reader or a development server by its flags and variables.
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "../job.hpp"

static confman::setting<int> workers{"/billing/workers", 4};

// A server reads its flags early, and supplies its own variables and log.
static void reads_from_given_sources() {
  const char* words[] = {"billing", "--confman-id=2", "--", "--confman-id=3", nullptr};
  int count = 4;
  std::vector<std::string> flags = confman::take_flags(count, words);
  job::expect(count == 3 && flags.size() == 1, "take_flags() stops at the separator");
  std::string log;
  const auto config = confman::read_node_config(
      {.process = {.program = "billing"},
       .flags = std::move(flags),
       .environment = std::map<std::string, std::string>{{"CONFMAN_MEMBERS", "127.0.0.1:1,127.0.0.1:2"},
                                                         {"CONFMAN_DIRECTORY", "data"},
                                                         {"CONFMAN_ELECTON_MS", "900"}},
       .on_log = [&](const confman::event& e) { log += e.what; }});
  job::expect(config && config->member.self == 2 && config->member.members.size() == 2,
              "the given variables replace the environment");
  job::expect(log.find("CONFMAN_ELECTON_MS") != std::string::npos, "on_log hears of a misspelt variable");
}

int main() {
  job::within(240);
  const job::scratch place;
  const std::string address = job::addresses(1)[0];
  ::setenv("CONFMAN_MEMBERS", address.c_str(), 1);
  ::setenv("CONFMAN_READY_TIMEOUT", "40s", 1);
  reads_from_given_sources();
  const std::string directory = place / "data";
  const char* words[] = {"billing", "--confman-directory", directory.c_str(), "--verbose", nullptr};
  int count = 4;
  const confman::node member("billing", count, words);
  job::expect(count == 2 && words[1] == std::string("--verbose"), "the server keeps only its own flags");
  job::expect(member.kind() == confman::node_kind::member && member.ready(), "the listed host is a member");

  confman::client client(*confman::read_client_options());
  client.put("/billing/workers", "8");
  job::wait_for("the setting follows", [] { return *workers == 8; });

  confman::settings of_reader;
  confman::result<confman::node_config> config = confman::read_node_config(
      {.process = {.program = "billing", .version = "2"}, .defaults = {{"kind", "reader"}}});
  config->reader.prefix = "/billing/";
  const confman::result<confman::node> reader = confman::node::start(config, of_reader);
  job::expect(reader && reader->as_reader() && reader->map().get("/billing/workers"), "a reader starts");

  confman::settings of_dev;
  const confman::node dev(
      *confman::read_node_config({.flags = {"--confman-dev", "--confman-listen=127.0.0.1:0"}}), of_dev);
  job::expect(dev.ready() && !dev.map().get("/billing/workers"), "a development server is alone");
}
