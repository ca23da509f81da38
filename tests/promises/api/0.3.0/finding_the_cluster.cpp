// A client waits for a cluster that is not up yet, keeps its writes in order, and after its own restart finds
// a cluster whose members were all replaced.
#include <confman/client.hpp>

#include <asio/use_future.hpp>
#include <future>
#include <string>
#include <vector>

#include "../team.hpp"

using namespace std::chrono_literals;

int main() {
  job::within(240);
  job::expect(!confman::client_options{}.wait_for_cluster && confman::client_options{}.members_file.empty(),
              "the defaults");
  const auto at = job::addresses(2);
  job::scratch files;
  const auto options_of = [&](std::uint64_t id) {
    confman::options o;
    o.self = id;
    o.members = {{1, at[0]}};
    o.members[id] = at[id - 1];
    o.join = id != 1;
    o.cluster = "moving";
    o.directory = files / std::to_string(id);
    o.election_timeout = 1s;
    o.request_timeout = 40s;
    o.segment_bytes = 1 << 20;
    return o;
  };
  confman::client_options options{.addresses = {at[0]}, .request_timeout = 60s, .backoff_max = 100ms};
  confman::failure failed;
  confman::client(options).put("/rate", "0", failed);
  job::expect(failed.code == confman::errc::unreachable, "by default a call does not wait for the cluster");

  options.wait_for_cluster = true;
  options.members_file = files / "members";
  confman::config_map first(options_of(1)), second(options_of(2));
  {
    confman::client client(options);
    std::vector<std::future<confman::write_result>> writes;
    for (int i = 1; i <= 50; ++i)
      writes.push_back(client.async_put("/rate", std::to_string(i), asio::use_future));
    job::expect(writes[0].wait_for(2s) == std::future_status::timeout, "a call waits for the cluster");
    team::start(first);
    std::uint64_t last = 0;
    for (auto& write : writes) {
      const std::uint64_t revision = write.get().revision;
      job::expect(revision > std::exchange(last, revision), "writes of one key are applied in call order");
    }
  }

  team::start(second);
  job::expect(!second.wait_until_ready(40s), "a second member joins");
  job::wait_for("it votes", [&] {
    const confman::node_status s = first.status();
    return s.members.is_voter(confman::node_id(2)) && !s.change_under_way;
  });
  job::expect(confman::client(options).get("/rate").has_value(), "the client learns of it");
  job::wait_for("the first member is removed", [&] {
    (void)first.transfer_leadership(2);
    (void)second.change_members({{confman::member_change::action::remove, {confman::node_id(1), {}, {}, 1}}});
    const confman::node_status s = second.status();
    return !s.members.contains(confman::node_id(1)) && !s.change_under_way && s.commit == s.last;
  });
  first.stop();
  (void)first.wait();
  job::expect(confman::client(options).get("/rate")->value() == "50",
              "a new client finds the remaining member");
}
