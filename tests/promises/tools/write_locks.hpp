// The set "locks-killed": three members are killed with a held lock, its waiters, and a history.
#pragma once

#include <asio/detached.hpp>
#include <confman/lock.hpp>
#include <string>

#include "writing.hpp"

// Member 1 holds the lock. It and the first waiter are in the snapshots; the rest is in the logs.
inline void locks_killed() {
  // A time to live has at least ten election timeouts.
  cluster all("locks-killed", 3, [](confman::options& o) {
    o.heartbeat_interval = std::chrono::milliseconds(50);
    o.election_timeout = std::chrono::milliseconds(300);
  });
  commit(all.leading(), changes("first", "").put("/first", "1"));
  const std::string key = "/locks/import";
  // A later version keeps a lease that may be a client's for its time to live after the restart. That is so
  // for the waiters, whose time is short. The holder's lease also has an announcement, so it ends at once.
  const std::chrono::milliseconds long_time = std::chrono::minutes(10), short_time = std::chrono::seconds(3);
  confman::config_map& holder = *all.members[1];
  const confman::held_lock lock = holder.lock(key, {.time_to_live = long_time, .who = "holder"});
  if (const confman::failure bad = holder.announce("/alive/holder", "here", long_time)) job::fail(bad.what);
  job::wait_for("an announcement", [&] { return holder.get("/alive/holder").has_value(); });
  seen.locks.push_back(R"({"key": ")" + key + R"(", "who": "holder", "fence": )" +
                       std::to_string(lock.fence()) + "}");
  const auto queue_up = [&](std::uint64_t id) {
    all.members[id]->async_lock(key, {.time_to_live = short_time, .who = "waiter " + std::to_string(id)},
                                asio::detached);
    job::wait_for("a waiter", [&] { return holder.list(key + "/").size() == id; });
  };
  queue_up(2);
  for (auto& [id, member] : all.members) {
    std::error_code error;
    member->read_barrier(confman::linearizable, error);
    job::expect(!error && member->take_snapshot(), "a snapshot");
  }
  queue_up(3);

  for (int i = 0; i < 24; ++i) {
    const std::string past = "/past/" + std::to_string(i % 3);
    changes c("writer", "number " + std::to_string(i));
    i % 7 == 6 ? c.erase(past) : c.put(past, std::to_string(i));
    c.t.expect(lock);
    commit(*all.members[1 + i % 3], c);
  }
  job::expect(holder.list(key + "/").size() == 3, "a waiter has left");
  // The library names these keys, and no answer tells their revisions, so they are taken from the map.
  for (const confman::map_entry& e : holder.list("/"))
    if (e.owner() != 0)
      seen.keys[std::string(e.key())] = {
          std::string(e.value()), std::string(e.actor()), std::string(e.comment()), e.create_revision(),
          e.modify_revision(),    e.at().term.value(),    e.key_version(),          e.owner()};
  write_expected(all.name, "together", all.places, "  \"holder\": 1,\n");
  die();
}
