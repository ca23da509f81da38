// A strict server prints its help without a cluster, reads the new options, and reports its member's state.
#include <confman/confman.hpp>
#include <confman/node.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "../job.hpp"

namespace {

using confman::member_state;
using variables = std::map<std::string, std::string>;

confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

confman::node_config read_options(variables given, bool is_strict) {
  given.insert({{"CONFMAN_MEMBERS", job::addresses(1)[0]}, {"CONFMAN_DIRECTORY", "data"}});
  auto config = confman::read_node_config(
      {.process = {.program = "billing", .strict = is_strict}, .environment = std::move(given)});
  if (!config) job::fail(config.error().what);
  return *std::move(config);
}

void reads_options() {
  const confman::node_config plain = read_options({}, false);
  job::expect(plain.background_member && !plain.ready_on_defaults && !plain.allow_open_port &&
                  !plain.callback_signals && !plain.member.process.strict,
              "the defaults have changed");
  job::expect(read_options({}, true).stored_timeout == std::chrono::seconds(1),
              "`strict` sets stored_timeout");
  job::expect(!read_options({{"CONFMAN_KIND", "member"}}, false).background_member,
              "the kind `member` keeps the member in the foreground");
  const confman::node_config given = read_options({{"CONFMAN_STRICT", "1"},
                                                   {"CONFMAN_STORED_TIMEOUT", "3s"},
                                                   {"CONFMAN_READY_ON_DEFAULTS", "1"},
                                                   {"CONFMAN_ALLOW_OPEN_PORT", "1"},
                                                   {"CONFMAN_PLAIN_CLIENTS", "read:/,declare:/billing"}},
                                                  false);
  job::expect(given.member.process.strict && given.stored_timeout == std::chrono::seconds(3) &&
                  given.ready_on_defaults && given.allow_open_port,
              "the variables are read");
  const confman::client_role role = *given.member.clients.plain;
  job::expect(role.declare && role.declare_below == "/billing", "`declare` takes a path");
  const auto help = confman::read_node_config({.environment = variables(), .only_prints_help = true});
  job::expect(help && help->kind == confman::node_kind::none, "printing the help needs no cluster");
}

void names_states() {
  const std::array<std::pair<member_state, std::string_view>, 9> states{
      {{member_state::unlisted, "unlisted"},
       {member_state::standby, "standby"},
       {member_state::joining, "joining"},
       {member_state::voting, "voting"},
       {member_state::learner, "learner"},
       {member_state::removed, "removed"},
       {member_state::retrying, "retrying"},
       {member_state::damaged, "damaged"},
       {member_state::suspended, "suspended"}}};
  static_assert(confman::member_state_count >= 9);
  std::string lacking;
  for (std::size_t number = 0; number < states.size(); ++number) {
    const auto& [state, name] = states.at(number);
    job::expect(static_cast<std::size_t>(state) == number && to_string(state) == name,
                "the state " + std::string(name) + " has another number or name");
    if (confman::membership_status{.state = state}.lacks_vote()) lacking += std::string(name) + ' ';
  }
  job::expect(lacking == "joining retrying damaged suspended ", "these states lack a vote: " + lacking);
}

}  // namespace

int main() try {
  job::within(240);
  reads_options();
  names_states();

  const job::scratch files;
  ::setenv("CONFMAN_MEMBERS", job::addresses(1)[0].c_str(), 1);
  ::setenv("CONFMAN_DIRECTORY", (files / "data").c_str(), 1);
  ::setenv("CONFMAN_READY_TIMEOUT", "60s", 1);
  ::setenv("CONFMAN_REQUEST_TIMEOUT_MS", "40000", 1);
  {
    const char* words[] = {"billing", "--help", nullptr};
    int count = 2;
    const confman::node node("billing", count, words, confman::strict);
    job::expect(
        node.kind() == confman::node_kind::none && count == 2 && !std::filesystem::exists(files / "data"),
        "a strict server's --help starts no member");
  }
  const confman::node node("billing", confman::strict);
  std::error_code refused;
  node.map().put("/billing/workers", "0", refused);
  job::expect(refused == confman::errc::bad_value && *workers == 4, "the tag makes the node strict");
} catch (const std::exception& error) {
  job::fail(error.what());
}
