// A stage below 100% spares the majority: of three nodes that vote, 99% means one follower.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "../job.hpp"
#include "three_nodes.hpp"

#ifndef COMMAND_LINE
#define COMMAND_LINE "confman"
#endif

// Returns the first line of the command's output.
static std::string command_line(const three_nodes& cluster, const std::string& arguments) {
  const job::scratch files;
  const std::string command = "'" COMMAND_LINE "' " + arguments + " --timeout 60s --address " +
                              cluster.members + " > '" + files / "output" + "'";
  job::expect(std::system(command.c_str()) == 0, "this command failed: " + command);
  std::string line;
  std::getline(std::ifstream(files / "output"), line);
  return line;
}

int main() {
  job::within(240);
  three_nodes cluster;
  std::array<std::atomic<bool>, 3> reached{};
  std::vector<confman::subscription> subscriptions;
  subscriptions.reserve(reached.size());
  for (const billing_server& server : cluster.servers)
    subscriptions.push_back(server.workers.follow([&seen = reached.at(server.id - 1)](int workers) {
      if (workers == 16) seen = true;
    }));
  const auto count = [&] { return std::count(reached.begin(), reached.end(), true); };

  const billing_server& leader = cluster.leader();
  const confman::term_t term = leader.map().status().term;
  const std::string started =
      command_line(cluster, "put /billing/workers 16 --stages 99%,100% --bake 1h --detach --json");
  const std::string field = "\"id\":";
  const std::size_t at = started.find(field);
  job::expect(at != std::string::npos, "the rollout has no id: " + started);
  const std::string id = std::to_string(std::stoull(started.substr(at + field.size())));
  job::wait_for("the stage reaches a voter", [&] { return count() > 0; });
  for (const billing_server& server : cluster.servers)
    job::expect(!server.map().get("/billing/workers", confman::linearizable),
                "a stage does not write the key");
  // Every member has applied the stage now. A callback that must not run gives nothing to wait for.
  std::this_thread::sleep_for(std::chrono::seconds(1));
  job::expect(count() == 1, "a stage of 99% has reached " + std::to_string(count()) + " of three voters");
  job::expect(!reached.at(leader.id - 1) || leader.map().status().term != term,
              "the stage spares the leader");

  command_line(cluster, "rollout promote " + id);
  job::wait_for("the promotion reaches all voters", [&] { return count() == 3; });
}
