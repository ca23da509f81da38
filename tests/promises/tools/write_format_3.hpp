// The sets "restored-leases" and "partitions-config": restored clusters of format 3 that are killed while a
// client holds leases.
#pragma once

#include <confman/client.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/reader.hpp>
#include <confman/restore.hpp>
#include <confman/setting.hpp>
#include <confman/transport/host_addresses.hpp>
#include <filesystem>
#include <set>
#include <string>

#include "writing.hpp"

inline void must_succeed(const confman::failure& bad) {
  if (bad) job::fail(bad.what);
}

// The member's address has a host name, so that a client's resolver shows whether the client knows it.
inline confman::options options_with_program(const std::string& listen) {
  confman::options o = options_of("predecessor", 1, {{1, {"localhost" + listen.substr(listen.find(':'))}}});
  o.listen = listen;
  o.directory = where + "/predecessor";
  o.segment_bytes = 1 << 20;
  o.first_segment_bytes = 1 << 16;
  o.process.program = "shop";
  o.clients.plain = confman::client_role::everything();
  return o;
}

// Stores a catalog, a durable history and a last known good value.
inline void write_system_keys(confman::any_config_map& map) {
  confman::settings all;
  const confman::setting<std::chrono::milliseconds> pause{all, "/settings/pause", std::chrono::seconds(1)};
  must_succeed(map.attach(all));
  must_succeed(map.start());
  must_succeed(map.wait_until_ready(std::chrono::seconds(40)));
  job::wait_for("the catalog", [&] { return map.metrics().catalogs == 1; });
  for (int i = 0; i < 9; ++i) {
    const std::string key = "/past/" + std::to_string(i % 2);
    changes c("writer", "number " + std::to_string(i));
    i == 4 ? c.erase(key) : c.put(key, std::to_string(i));
    c.done(map.commit(c.t));
  }
  for (const char* value : {"250ms", "5 s", "soon"})
    seen.put("/settings/pause", value, map.put("/settings/pause", value));
  seen.settings["/settings/pause"] = "5s";
}

// The new cluster names no program, so its catalog can only come from the stored data.
inline void become_successor(confman::options& o) {
  std::filesystem::remove_all(o.directory);
  o.cluster = "successor";
  o.directory = where + "/1";
  o.process = {};
}

// A client takes a lock and announces a key. Returns the fields of expected.json for such a set. The client
// lives until the process is killed.
inline std::string take_leases(confman::any_config_map& map, const confman::options& o) {
  const std::string seed = "seed.test" + o.listen.substr(o.listen.find(':'));
  static confman::client client(
      {.addresses = {seed},
       .look_up =
           [](const std::string&) { return confman::host_addresses{asio::ip::address_v4::loopback()}; },
       .members_file = where + "/members"});
  const std::chrono::minutes time_to_live(10);
  static const confman::client_lock lock =
      client.lock("/locks/job", {.time_to_live = time_to_live, .who = "a client"});
  must_succeed(client.announce("/alive/client", "here", time_to_live));
  job::wait_for("the announcement", [&] { return map.get("/alive/client").has_value(); });
  job::wait_for("the members file", [] { return std::filesystem::exists(where + "/members"); });
  job::wait_for("the metadata file", [&] { return std::filesystem::exists(o.directory + "/metadata"); });
  // The library names these keys, and no answer tells their revisions, so they are taken from the map.
  for (const confman::map_entry& e : map.list("/"))
    if (e.owner() != 0)
      seen.keys[std::string(e.key())] = {
          std::string(e.value()), std::string(e.actor()), std::string(e.comment()), e.create_revision(),
          e.modify_revision(),    e.at().term.value(),    e.key_version(),          e.owner()};
  return "  \"timeline\": " + std::to_string(map.timeline().value()) +
         ",\n  \"replaces\": \"predecessor\",\n  \"seed\": \"" + seed +
         "\",\n  \"fence\": " + std::to_string(lock.fence()) + ",\n";
}

// The log has segments of growing sizes, and a reader has saved its state.
inline void restored_with_leases() {
  confman::options o = options_with_program(job::addresses(1)[0]);
  const std::string backup = where + "/backup";
  {
    confman::config_map map(o);
    write_system_keys(map);
    some_writes(map, 10);
    must_succeed(map.backup(backup));
  }
  become_successor(o);
  must_succeed(confman::restore(backup, o, {.replaces = "predecessor"}));
  std::filesystem::remove(backup);

  confman::config_map map(o);
  must_succeed(map.start());
  must_succeed(map.wait_until_ready(std::chrono::seconds(40)));
  for (int i = 0; i < 12; ++i) put(map, "/big/" + std::to_string(i), text_of(std::to_string(i), 20'000));
  std::set<std::uintmax_t> sizes;
  for (const auto& file : std::filesystem::directory_iterator(o.directory))
    if (file.path().filename().string().starts_with("log-")) sizes.insert(file.file_size());
  job::expect(sizes.size() >= 3, "the segments have not grown");
  {
    confman::reader reader({.addresses = {o.listen}, .prefix = "/app/", .directory = where + "/reader"});
    must_succeed(reader.start());
    must_succeed(reader.wait_until_fresh(std::chrono::seconds(10), std::chrono::seconds(40)));
    job::wait_for("the reader's timeline", [&] { return reader.timeline() == map.timeline(); });
  }
  put(map, "/app/after", "the reader has ended");
  const std::string more = take_leases(map, o);
  write_expected(o.cluster, "restored", {{1, {o.members[1]}}}, more);
  die();
}

// Both key spaces share the record of writes. The partitioned keys are those below /carts/.
inline void partitions_with_config() {
  confman::options o = options_with_program(job::addresses(1)[0]);
  const std::string backup = where + "/backup";
  const auto fill_carts = [](confman::partitioned_map& map, int first) {
    for (int i = first; i < first + 12; ++i) {
      const std::string key = "/carts/" + std::to_string(i), value = text_of(key, 50);
      seen.put(key, value, map.put(key, value));
    }
  };
  {
    confman::partitioned_map map(o, {.partitions = 2, .replicas = 1});
    write_system_keys(map.config());
    fill_carts(map, 0);
    must_succeed(map.backup(backup).error());
  }
  become_successor(o);
  const confman::partitioning shape{.partitions = 4, .replicas = 1};
  must_succeed(confman::restore(backup, o, shape, {.replaces = "predecessor"}));
  std::filesystem::remove(backup);

  confman::partitioned_map map(o, shape);
  must_succeed(map.start());
  must_succeed(map.wait_until_ready(std::chrono::seconds(40)));
  fill_carts(map, 8);
  changes later("writer", "after the restore");
  later.done(map.config().commit(later.put("/past/0", "later").t));
  const std::string more = take_leases(map.config(), o);
  write_expected(o.cluster, "config-space", {{1, {o.members[1]}}}, more);
  die();
}
