// Compares what the sets of write_format_3.hpp have besides their keys.
#pragma once

#include <atomic>
#include <confman/client.hpp>
#include <confman/local_cluster.hpp>
#include <confman/transport/host_addresses.hpp>
#include <memory>
#include <string>

#include "opening.hpp"

// The stored port may belong to another process here, so the client's resolver fails for every name.
inline void compare_members_file(const std::string& listen) {
  const auto asked_for_member = std::make_shared<std::atomic<bool>>(false);
  confman::client_options o{.addresses = {expected["seed"].text}, .members_file = base + "/members"};
  o.look_up = [asked_for_member](const std::string& host) -> confman::result<confman::host_addresses> {
    if (host == "localhost") *asked_for_member = true;
    return confman::failure(confman::errc::bad_address, "there is no such host");
  };
  std::error_code error;
  job::wait_for("a client looks for the member in its members file", [&] {
    (void)confman::client(o).get("/past/0", confman::linearizable, error);
    return asked_for_member->load();
  });

  const confman::local_map stranger;
  o.addresses.push_back(stranger.address());
  (void)confman::client(o).get("/past/0", confman::linearizable, error);
  job::expect(error == confman::errc::wrong_cluster,
              "a client with the members file does not refuse another cluster: " + error.message());
  o.addresses.back() = listen;
  o.request_timeout = std::chrono::seconds(40);
  (void)confman::client(o).get("/past/0", confman::linearizable, error);
  job::expect(!error, "a client with the members file refuses its cluster: " + error.message());
}

// A member cannot know that the client has died, so the leases last for their time to live of ten minutes.
inline void compare_client_leases(confman::any_config_map& map, confman::client& client) {
  const auto leases = client.leases();
  job::expect(leases && leases->size() == 2, "the client's leases are lost: " + leases.error().what);
  for (const confman::lease_info& lease : *leases) {
    job::expect(lease.entry.owner() == expected["keys"][name_of(lease.entry.key())]["owner"].number() &&
                    lease.time_to_live == std::chrono::minutes(10) && !lease.revoked,
                name_of(lease.entry.key()) + " has another lease");
  }
  job::expect(leases->back().fence == expected["fence"].number(), "the lock has another fencing token");
  std::error_code error;
  (void)map.lock("/locks/job", {.wait = std::chrono::milliseconds(0)}, error);
  job::expect(error == confman::errc::lock_taken, "the client's lock is not taken: " + error.message());
  catch_up(map);
  job::wait_for("the refused call leaves the queue", [&] { return map.list("/locks/job/").size() == 1; });
}

// `map` is ready, serves clients at `listen`, and names no program.
inline void compare_format_3(confman::any_config_map& map, const std::string& listen) {
  job::expect(map.timeline().value() == expected["timeline"].number(), "the timeline has changed");
  confman::transaction unreadable;
  unreadable.put("/settings/pause", "never");
  job::wait_for("the stored catalog refuses a value",
                [&] { return map.check(unreadable).code == confman::errc::bad_value; });

  confman::client follower({.addresses = {listen},
                            .learn_members = false,
                            .cluster = expected["replaces"].text,
                            .request_timeout = std::chrono::seconds(40),
                            .config_space = true});
  confman::failure refused;
  (void)follower.get("/past/0", confman::linearizable, refused);
  job::expect(!refused, "a client of the replaced cluster does not follow: " + refused.what);
  compare_client_leases(map, follower);
  compare_members_file(listen);
}
