// After cancel_and_wait(), a watch's callback is no longer running, on every kind of process.
#include <confman/client.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/reader.hpp>

#include <atomic>
#include <string>

#include "../0.2.0/alone.hpp"

using namespace std::chrono_literals;

template <class Batch, class Map>
static void waits(Map& map, const std::string& name) {
  std::atomic<bool> entered{false}, left{false};
  auto watch = map.watch("/" + name + "/", [&](const Batch& batch) {
    if (batch.changes.empty()) return;
    left = false;
    entered = true;
    std::this_thread::sleep_for(300ms);
    left = true;
  });
  map.put("/" + name + "/key", "1");
  job::wait_for(name + ": the callback begins", [&] { return entered.load(); });
  watch.cancel_and_wait();
  job::expect(left && !watch, name + ": the callback has returned, and the handle is empty");
  watch.cancel_and_wait();  // An empty handle does not block.
}

int main() {
  job::within(240);
  alone member;
  waits<confman::change_batch>(member.map(), "member");
  confman::client client({.addresses = {member.options.members[1]}, .request_timeout = 40s});
  waits<confman::change_batch>(client, "client");
  confman::reader reader({.addresses = {member.options.members[1]}, .request_timeout = 40s});
  job::expect(!reader.start() && !reader.wait_until_ready(40s), "a reader starts");
  waits<confman::change_batch>(reader, "reader");

  job::scratch files;
  confman::options o = member.options;
  o.members = {{1, job::addresses(1)[0]}};
  o.cluster = "partitions";
  o.directory = files / "host";
  confman::partitioned_map host(o, {.partitions = 2, .replicas = 1});
  job::expect(!host.start() && !host.wait_until_ready(40s), "a host starts");
  waits<confman::partitioned_batch>(host, "host");
}
