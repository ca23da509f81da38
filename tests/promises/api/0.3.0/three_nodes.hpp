// Three servers run in this process. Each has a confman::node, which its variables make a member.
#pragma once

#include <confman/confman.hpp>
#include <confman/node.hpp>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "../job.hpp"

struct billing_server {
  [[nodiscard]] confman::any_config_map& map() const { return node->map(); }

  std::uint64_t id = 0;
  confman::settings all;
  confman::setting<int> workers{all, "/billing/workers", 4, {.min = 1}};
  std::optional<confman::node> node;
};

class three_nodes {
  job::scratch files_;  // It must outlive the servers.

 public:
  using variables = std::map<std::string, std::string>;

  explicit three_nodes(const variables& more = {}) {
    for (const std::string& address : job::addresses(3)) members += (members.empty() ? "" : ",") + address;
    std::vector<std::thread> starts;  // Each constructor waits for the other members.
    for (billing_server& server : servers) {
      server.id = starts.size() + 1;
      starts.emplace_back([&, one = &server] { start(*one, more); });
    }
    for (std::thread& thread : starts) thread.join();
    for (const billing_server& server : servers)
      job::wait_for("each member knows the catalog and three processes", [&] {
        const confman::metrics now = server.map().metrics();
        return now.catalogs == 1 && now.live_processes == 3;
      });
  }

  // The kind stays `auto`, as in a deployment that gives every machine the same list.
  void start(billing_server& server, variables given = {}) const {
    given.insert({{"CONFMAN_MEMBERS", members},
                  {"CONFMAN_ID", std::to_string(server.id)},
                  {"CONFMAN_DIRECTORY", files_ / std::to_string(server.id)},
                  {"CONFMAN_ELECTION_MS", "3000"},
                  {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"},
                  {"CONFMAN_READY_TIMEOUT", "60s"}});
    auto started = confman::node::start(
        confman::read_node_config({.process = {.program = "billing"}, .environment = std::move(given)}),
        server.all);
    if (!started) job::fail("a node starts: " + started.error().what);
    server.node.emplace(*std::move(started));
    job::expect(server.node->kind() == confman::node_kind::member && !server.node->as_reader() &&
                    server.node->ready(),
                "a listed node is a ready member when its start returns");
  }

  billing_server& leader() {
    billing_server* found = nullptr;
    job::wait_for("status() shows a leader", [&] {
      for (billing_server& server : servers)
        if (server.map().status().role == confman::role::leader) found = &server;
      return found != nullptr;
    });
    return *found;
  }
  billing_server& follower() { return servers.at(leader().id % 3); }

  std::string members;
  std::array<billing_server, 3> servers;
};
