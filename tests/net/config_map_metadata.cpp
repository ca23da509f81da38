// Members with sockets and files publish what their client service needs, and keep it across restarts.
#include <doctest/doctest.h>

#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/node/blocking_operation.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Runs the node behind a config_map, which the map does not expose.
class bare_member {
 public:
  bare_member(running_context& host, const options& o)
      : node_(make_node_of<tcp_transport, file_storage>(host.io().get_executor(), o, false,
                                                        make_by_options<tcp_transport>(translate_tcp(o)))) {
    node_->run(ended_);
    node_->begin();
  }
  ~bare_member() { node_->close(); }

  any_node* operator->() const { return node_.get(); }
  lease_outcome run(lease_call call) const {
    auto outcome = std::make_shared<std::promise<lease_outcome>>();
    auto done = outcome->get_future();
    node_->submit_lease_call(std::move(call),
                             [outcome](lease_outcome o) { outcome->set_value(std::move(o)); });
    return done.get();
  }
  void put() const {
    command_view command;
    command.key = "/load";
    const auto write = make_blocking<blocking_write>();
    write->command = encode(command);
    write->id = node_->next_operation();
    REQUIRE_FALSE(node_->send(*write));
    (void)write->wait();
  }

 private:
  blocking_read ended_;
  std::shared_ptr<any_node> node_;
};

}  // namespace

TEST_CASE("members publish timeline, leases and host activity, and restart with what they knew") {
  const tcp_cluster places;
  running_context host;
  std::array<std::unique_ptr<bare_member>, 4> members;
  const auto start = [&](std::size_t count) {
    for (std::size_t id = 1; id <= count; ++id)
      members[id] = std::make_unique<bare_member>(host, places.options_of(id));
    for (std::size_t id = 1; id <= count; ++id) REQUIRE(eventually([&] { return (*members[id])->ready(); }));
  };
  start(3);
  const timeline_id line = (*members[1])->timeline();
  CHECK(line);
  for (std::size_t id = 1; id <= 3; ++id) {
    CHECK((*members[id])->timeline() == line);
    CHECK(eventually([&] { return (*members[id])->offers_leases(); }));
  }
  CHECK(eventually([&] {
    std::vector<std::future<void>> writers(8);
    for (auto& w : writers) w = std::async(std::launch::async, [&] { members[2]->put(); });
    return (*members[1])->hosts_write() && (*members[3])->hosts_write();
  }));
  CHECK(eventually([&] { return !(*members[3])->hosts_write(); }));

  members = {};
  std::ofstream(places.options_of(1).directory + "/replaces") << "billing";
  start(2);
  const bare_member &one = *members[1], &two = *members[2];
  CHECK(two->timeline() == line);
  CHECK(two->map().timeline() == line);
  CHECK(eventually([&] { return two->replaces() == "billing"; }));
  // The first lease raises the format while member 3 is down.
  lease_outcome opened;
  REQUIRE(eventually([&] { return !(opened = one.run(lease_call::open(42, 60'000, 10))).error; }));
  CHECK(one->leases().verify(opened.id, 42));
  CHECK(two.run(lease_call::renew({{opened.id, 42}})).alive.size() == 1);
  CHECK_FALSE(two.run(lease_call::close({opened.id, 42})).error);
  CHECK_FALSE(two->leases().verify(opened.id, 42));
  two->stop();
  CHECK(two.run(lease_call::revoke(opened.id)).error.code == errc::stopped);

  members = {};
  for (std::size_t id = 1; id <= 3; ++id) std::filesystem::remove_all(places.options_of(id).directory);
  start(3);
  CHECK((*members[1])->timeline());
  CHECK((*members[1])->timeline() != line);
}
