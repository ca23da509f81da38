// A program without a replica reads, writes, watches and locks through the members' port.
#include <confman/client.hpp>

#include <asio/use_future.hpp>
#include <atomic>
#include <string>

#include "alone.hpp"

using confman::errc;
using namespace std::chrono_literals;

int main() {
  job::within(240);
  alone member([](confman::options& o) { o.history_bytes = 1 << 20; });
  std::atomic<int> changes{0};
  confman::client_options options;
  options.addresses = {member.options.members[1]};
  options.cluster = "alone";
  options.request_timeout = 30s;
  options.breaker_failures = 1000;  // it waits for the restart below
  confman::client client(options);
  const confman::client_watch watch = client.watch("/shop/", [&](const confman::change_batch& batch) {
    changes += static_cast<int>(batch.changes.size());
  });

  const confman::write_result first = client.put("/shop/rate", "1");
  job::expect(client.get("/shop/rate")->modify_revision() == first.revision, "it reads what it has written");
  std::error_code code;
  client.compare_exchange("/shop/rate", 0, "2", code);
  job::expect(code == errc::compare_failed, "an error as a code");
  confman::failure why;
  client.put("rate", "2", why);
  job::expect(why.code == errc::key_not_a_path && !why.what.empty(), "an error with its sentence");

  client.async_put("/shop/rate", "2", asio::use_future).get();
  confman::client_lock lock = client.lock("/locks/shop");
  confman::transaction t;
  t.expect(lock).put("/shop/open/monday", "yes");
  client.commit(t);
  job::expect(lock.still_held() && lock.fence() != 0 && !lock.release_and_wait(), "a lock");
  job::expect(client.list("/shop/").size() == 2, "list");
  const confman::listing level = client.list({.prefix = "/shop/", .one_level = true});
  job::expect(level.entries.size() == 1 && level.directories.at(0) == "/shop/open/", "one level");
  job::expect(client.get_at("/shop/rate", first.revision)->value() == "1", "the past");
  job::expect(client.history("/shop/rate")->size() == 2, "history");
  job::expect(client.status(1)->node.leader == confman::node_id(1), "status");

  member.restart();
  client.update("/shop/rate", [](std::optional<std::string_view> now) {
    return confman::edit::put(std::string(now.value_or("")) + "0");
  });
  job::expect(member.map().get("/shop/rate")->value() == "20", "it goes on after a restart");
  job::wait_for("and so does its watch", [&] { return changes == 4; });
}
