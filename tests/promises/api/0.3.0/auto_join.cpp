// With options.auto_join, the same options serve for the first start, a scale-up and a replaced disk.
#include <confman/confman.hpp>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "../job.hpp"

int main() {
  job::within(240);
  job::expect(!confman::options().auto_join, "the option is off by default");
  const job::scratch files;
  const std::vector<std::string> addresses = job::addresses(3);
  std::unique_ptr<confman::config_map> maps[4];
  const auto start = [&](std::uint64_t id, std::uint64_t listed) {
    confman::options o;
    o.self = id;
    for (std::uint64_t i = 1; i <= listed; ++i) o.members[i] = addresses[i - 1];
    o.cluster = "shop";
    o.directory = files / std::to_string(id);
    o.auto_join = true;
    maps[id] = std::make_unique<confman::config_map>(o);
    job::expect(!maps[id]->start(), "a member starts");
  };
  const auto is_voter = [&](std::uint64_t id) {
    const confman::node_status now = maps[id]->status();
    return maps[id]->ready() && now.members.incoming.size() == 3 && !now.change_under_way && !now.problem;
  };

  start(2, 3);
  job::wait_for("the reason why a member waits", [&] { return bool(maps[2]->status().problem); });
  start(1, 1);
  job::expect(!maps[1]->wait_until_ready(std::chrono::seconds(60)),
              "the first member bootstraps the cluster");
  job::wait_for("a write", [&] { return !maps[1]->put("/rate", "5").code; });
  start(3, 3);
  job::wait_for("three voters", [&] { return is_voter(1) && is_voter(2) && is_voter(3); });

  maps[1].reset();
  std::filesystem::remove_all(files / "1");
  start(1, 3);
  job::wait_for("the replacement", [&] { return is_voter(1); });
  job::expect(bool(maps[1]->get("/rate")), "the new directory has the data");
}
