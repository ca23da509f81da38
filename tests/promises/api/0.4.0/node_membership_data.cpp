// The directories of three nodes open on new addresses, with a list that has no ids. They keep their ids,
// their cluster, and the record of a member that the list has removed. A fourth directory has only the state
// that a listed machine saves while its member cannot run.
//
// node_membership_data.tar.xz beside this file has them. This makes such an archive:
//
//   0.4.0-node_membership_data ARCHIVE
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/node.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "../job.hpp"
#include "archive.hpp"

namespace {

using archive::need;
using confman::member_state;
using address_list = std::vector<std::string>;
using variables = std::map<std::string, std::string>;

struct machine {
  [[nodiscard]] confman::any_config_map& map() const { return node->map(); }

  // The node finds its entry by the host, and takes everything else from its directory.
  void start(const std::string& program, const std::string& directory, const std::string& address,
             const address_list& list, variables given = {}) {
    for (const std::string& entry : list) given["CONFMAN_MEMBERS"] += entry + ",";
    given["CONFMAN_MEMBERS"].pop_back();
    given.insert({{"CONFMAN_HOST_NAME", address.substr(0, address.find(':'))},
                  {"CONFMAN_LISTEN", address},
                  {"CONFMAN_DIRECTORY", directory},
                  {"CONFMAN_ELECTION_MS", "3000"},
                  {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"},
                  {"CONFMAN_READY_TIMEOUT", "60s"}});
    auto config = need(confman::read_node_config({.process = {.program = program}, .environment = given}));
    config.member.segment_bytes = 1 << 16;
    node.emplace(need(confman::node::start(config, all)));
  }

  confman::settings all;
  confman::setting<int> workers{all, "/billing/workers", 4, {.min = 1}};
  std::optional<confman::node> node;
};

// The directories are named after their members' ids, and the highest id is 4.
template <std::size_t count>
void start_all(std::array<machine, count>& machines, const std::string& program, const job::scratch& files,
               const address_list& list) {
  std::vector<std::thread> starts;  // Each constructor waits for the other members.
  starts.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    starts.emplace_back(
        [&, i] { machines.at(i).start(program, files / std::to_string(5 - count + i), list.at(i), list); });
  for (std::thread& thread : starts) thread.join();
  for (const machine& one : machines)
    job::wait_for("each node votes", [&] { return one.node->membership().state == member_state::voting; });
}

confman::member_status status_of(const std::string& address) {
  confman::client_options to{.addresses = {address}};
  to.request_timeout = std::chrono::seconds(40);
  return need(confman::client(to).status(address));
}

void store(const job::scratch& files) {
  address_list list;
  for (const int id : {1, 2, 3, 4}) list.push_back(archive::address_on(archive::stored_host(id)));
  std::ofstream facts(files / "facts");
  for (const std::string& address : list) facts << address << '\n';
  {
    std::array<machine, 4> machines;
    start_all(machines, "billing", files, list);
    machines[0].map().put("/billing/workers", "16");
    // Only the writer sleeps. No call says when the members have recorded their lists.
    std::this_thread::sleep_for(std::chrono::seconds(5));
  }
  // The lowest id leaves, so the remaining ids differ from their positions in the list.
  list.erase(list.begin());
  std::array<machine, 3> machines;
  start_all(machines, "billing", files, list);
  for (const std::string& address : list)
    job::wait_for("the list removes the first member", [&] {
      const confman::member_status now = status_of(address);
      return now.dropped.size() == 1 && now.node.members.ids().size() == 3 && !now.node.change_under_way;
    });
  std::this_thread::sleep_for(std::chrono::seconds(5));
  facts << status_of(list[0]).id_of_cluster.value() << '\n';

  // A listed machine that cannot open its port saves a reader's state.
  machine blocked;
  const address_list longer{list[0], list[1], list[2], archive::address_on(archive::stored_host(5))};
  blocked.start("billing", files / "blocked", longer[3], longer, {{"CONFMAN_LISTEN", list[0]}});
  job::wait_for("the saved state",
                [&] { return std::filesystem::exists(files / "blocked/membership/reader.state"); });
}

// No member runs, so the node has only what its directory says.
void open_blocked(const job::scratch& files, address_list list) {
  list.push_back(archive::address_on("127.0.0.5"));
  machine one;
  one.start("billing", files / "blocked", list.back(), list, {{"CONFMAN_READY_TIMEOUT", "100ms"}});
  job::wait_for("the state in `membership` gives the values",
                [&] { return one.node->has_values() && *one.workers == 16; });
}

// The file `members` gives the peers their ids before the member has opened its log.
void open_among_stored_peers(const job::scratch& files, const address_list& stored) {
  const address_list list{stored[2], stored[1], archive::address_on("127.0.0.2")};
  const auto config = need(confman::read_node_config(
      {.process = {.program = "renamed"},
       .environment = variables{{"CONFMAN_MEMBERS", list[0] + "," + list[1] + "," + list[2]},
                                {"CONFMAN_HOST_NAME", "127.0.0.2"},
                                {"CONFMAN_DIRECTORY", files / "2"}}}));
  job::expect(
      config.member.self == 2 &&
          config.member.members == decltype(config.member.members){{2, list[2]}, {3, list[1]}, {4, list[0]}},
      "the directory gives the ids of a reordered list");
}

void open_cluster(const job::scratch& files, const std::string& dropped, std::uint64_t cluster) {
  address_list list;
  for (const char* host : {"127.0.0.2", "127.0.0.3", "127.0.0.4"}) list.push_back(archive::address_on(host));
  // The program's name would be the name of a new cluster.
  std::array<machine, 3> machines;
  start_all(machines, "renamed", files, list);
  for (std::size_t i = 0; i < list.size(); ++i) {
    const confman::member_status found = status_of(list[i]);
    job::expect(found.node.id.value() == i + 2 && found.node.members.ids().size() == 3,
                "a member keeps its id and its peers");
    job::expect(found.cluster == "billing" && found.id_of_cluster.value() == cluster, "it keeps its cluster");
    job::wait_for("it knows the removed member",
                  [&] { return std::ranges::count(status_of(list[i]).dropped, dropped) == 1; });
    job::wait_for("it has the stored value", [&] { return *machines.at(i).workers == 16; });
  }
  machines[0].map().put("/billing/workers", "17");
  job::wait_for("the cluster takes a write", [&] { return *machines[2].workers == 17; });
}

}  // namespace

int main(int argc, char** argv) try {
  job::within(240);
  const job::scratch files;
  if (argc == 2) {
    store(files);
    archive::pack(files, "2 3 4 blocked facts", argv[1]);
    return 0;
  }
  archive::unpack(THIS_FILE, files);
  std::string dropped;
  address_list stored(3);
  std::uint64_t cluster = 0;
  std::ifstream(files / "facts") >> dropped >> stored[0] >> stored[1] >> stored[2] >> cluster;
  open_among_stored_peers(files, stored);
  open_blocked(files, stored);
  open_cluster(files, dropped, cluster);
} catch (const std::exception& error) {
  job::fail(error.what());
}
