// This program is one process of a mixed-version test. It uses only the public API of release 0.2.0.
//
//   peer member|host|client|reader NAME=VALUE...       a reader with `listen` is a relay
//
// It reads one command per line, and answers "ok WORD..." or "error CODE TEXT". A watch adds lines that begin
// with "watch". The process stops cleanly when its input ends.
#include <confman/client.hpp>
#include <confman/config_map.hpp>
#include <confman/lock.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/reader.hpp>
#include <confman/restore.hpp>
#include <confman/tls.hpp>

#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace {

using namespace std::chrono_literals;
using words = std::vector<std::string>;
using commands = std::map<std::string, std::function<std::string(const words&)>>;
using arguments = std::map<std::string, std::string>;

constexpr auto patience = 30s;

// One call writes the whole text, so the lines of different threads do not mix.
void print(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

void log_event(const confman::event& event) {
  std::fprintf(stderr, "%s\n", event.what.c_str());
}

std::string check(const confman::failure& failed) {
  if (failed) throw confman::failure_exception(failed);
  return {};
}

void check_code(std::error_code code) {
  if (code) throw std::system_error(code);
}

std::string name_of(std::error_code code) {
  using confman::errc;
  if (code == errc::compare_failed) return "compare_failed";
  if (code == errc::lock_taken) return "lock_taken";
  if (code == errc::no_leader) return "no_leader";
  if (code == errc::not_allowed) return "not_allowed";
  if (code == errc::outcome_unknown) return "outcome_unknown";
  if (code == errc::stopped) return "stopped";
  if (code == errc::timed_out) return "timed_out";
  return std::to_string(code.value());
}

words split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

int serve(const commands& known) {
  print("ok\n");
  for (std::string line; std::getline(std::cin, line);) {
    const words given = split(line);
    try {
      print("ok " + known.at(given.at(0))({given.begin() + 1, given.end()}) + "\n");
    } catch (const std::system_error& failed) {
      print(fmt::format("error {} {}\n", name_of(failed.code()), failed.what()));
    }
  }
  return 0;
}

// An empty value appears as "-", so that each entry has three words.
std::string describe(const confman::map_entry& entry) {
  return fmt::format("{} {} {} ", entry.key(), entry.modify_revision(),
                     entry.value().empty() ? "-" : entry.value());
}

std::string describe(const std::vector<confman::map_entry>& entries) {
  std::string text;
  for (const confman::map_entry& entry : entries) text += describe(entry);
  return text;
}

template <class Batch>
void print_batch(std::uint64_t partition, const Batch& batch) {
  std::string text;
  if (batch.anew || batch.from_snapshot) text += "watch resync\n";
  for (const confman::change& c : batch.changes)
    text += fmt::format("watch change {} {} {} {}\n", partition, c.revision(), c.key(),
                        c.kind == confman::change_kind::put ? c.entry.value() : "-");
  if (batch.error) text += fmt::format("watch ended {} {}\n", name_of(batch.error.code), batch.error.what);
  print(text);
}

// The words are triples: "put KEY VALUE", "erase KEY -" or "expect KEY REVISION".
confman::transaction parse_transaction(const words& w) {
  confman::transaction t;
  for (std::size_t i = 0; i < w.size(); i += 3) {
    if (w[i] == "put") t.put(w.at(i + 1), w.at(i + 2));
    if (w[i] == "erase") t.erase(w.at(i + 1));
    if (w[i] == "expect") t.expect(w.at(i + 1), std::stoull(w.at(i + 2)));
  }
  return t;
}

template <class Map>
commands write_commands(Map& map) {
  return {
      {"put", [&](const words& w) { return std::to_string(map.put(w.at(0), w.at(1)).revision); }},
      {"commit", [&](const words& w) { return std::to_string(map.commit(parse_transaction(w)).revision); }}};
}

// "watch PREFIX AFTER" asks for every change after that revision.
template <class Map>
auto watch_changes(Map& map, const words& w) {
  return map.watch({.prefixes = {w.at(0)}, .after = std::stoull(w.at(1)), .every_change = true},
                   [](const confman::watch_batch& batch) { print_batch(0, batch); });
}

// "lock KEY TTL_MS WAIT_MS" answers with the fencing token. "guarded KEY" writes only if the cluster agrees
// that this process holds the lock.
template <class Map, class Lock>
void add_lock_commands(commands& known, Map& map, std::map<std::string, Lock>& locks) {
  known["lock"] = [&](const words& w) {
    Lock lock = map.lock(w.at(0), {.time_to_live = std::chrono::milliseconds(std::stoi(w.at(1))),
                                   .wait = std::chrono::milliseconds(std::stoi(w.at(2)))});
    return std::to_string((locks[w[0]] = std::move(lock)).fence());
  };
  known["held"] = [&](const words& w) {
    const Lock& lock = locks.at(w.at(0));
    return lock.still_held() ? std::to_string(lock.fence()) : "no";
  };
  known["guarded"] = [&](const words& w) {
    confman::transaction t;
    t.expect(locks.at(w.at(0))).put("/guarded", w[0]);
    return std::to_string(map.commit(t).revision);
  };
  known["unlock"] = [&](const words& w) { return std::to_string(locks.erase(w.at(0))); };
}

// Members and readers read their own memory, after a barrier unless the command is "local".
void add_memory_commands(commands& known, confman::any_config_map& map, confman::watch_handle& watch) {
  known["local"] = [&](const words& w) { return describe(map.list(w.at(0))); };
  known["list"] = [&](const words& w) {
    std::error_code code;
    map.read_barrier(confman::linearizable, code);
    check_code(code);
    return describe(map.list(w.at(0)));
  };
  known["watch"] = [&](const words& w) {
    watch = watch_changes(map, w);
    return "";
  };
}

std::shared_ptr<confman::security> tls_of(arguments& given) {
  if (!given.contains("certificate")) return nullptr;
  auto tls = confman::load_tls({given["certificate"] + ".crt", given["certificate"] + ".key", given["ca"]});
  if (!tls) check(tls.error());
  return *tls;
}

confman::client_access access_of(arguments& given) {
  confman::client_access access;
  access.busy_time_percent = access.time_percent;  // An unoptimised build needs more time for each request.
  if (given.contains("max_readers")) access.max_readers = std::stoul(given["max_readers"]);
  if (given.contains("certificate"))
    access.roles = {{"admin", confman::client_role::everything()}, {"viewer", {.read = {"/"}}}};
  return access;
}

confman::options options_of(arguments& given) {
  confman::options o;
  o.self = std::stoull(given.at("id"));
  for (const std::string& address : split(given.at("members")))
    o.members.emplace(o.members.size() + 1, address);
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.join = given.contains("join");
  o.election_timeout = 1s;
  o.request_timeout = patience;
  o.segment_bytes = 4 << 20;
  if (given.contains("tail")) o.log_tail_entries = std::stoul(given["tail"]);
  o.tls = tls_of(given);
  o.on_log = log_event;
  return o;
}

int run_member(arguments& given) {
  confman::options o = options_of(given);
  o.history_bytes = 16 << 20;
  o.clients = access_of(given);
  if (given.contains("restore")) check(confman::restore(given["restore"], o));
  confman::config_map map(o);
  check(map.start());
  confman::watch_handle watch;
  std::map<std::string, confman::held_lock> locks;
  commands known = write_commands(map);
  add_memory_commands(known, map, watch);
  add_lock_commands(known, map, locks);
  known["ready"] = [&](const words&) { return check(map.wait_until_ready(patience)); };
  known["transfer"] = [&](const words& w) { return check(map.transfer_leadership(std::stoull(w.at(0)))); };
  known["snapshot"] = [&](const words&) {
    const auto taken = map.take_snapshot();
    return taken ? std::to_string(taken->index.value()) : check(taken.error());
  };
  known["status"] = [&](const words&) {
    const confman::node_status s = map.status();
    return fmt::format("leader={} first={} last={} snapshot={}", s.leader.value(), s.first.value(),
                       s.last.value(), s.snapshot.value());
  };
  return serve(known);
}

int run_client(arguments& given) {
  confman::client_options o;
  o.addresses = split(given.at("addresses"));
  o.cluster = given.at("cluster");
  o.learn_members = !given.contains("pinned");
  o.request_timeout = o.silence_timeout = o.connect_timeout = patience;
  o.backoff_max = 200ms;
  o.breaker_failures = 1000;
  o.tls = tls_of(given);
  o.on_log = log_event;
  confman::client client(o);
  confman::client_watch watch;
  std::map<std::string, confman::client_lock> locks;
  commands known = write_commands(client);
  add_lock_commands(known, client, locks);
  known["ready"] = [](const words&) { return ""; };
  known["list"] = [&](const words& w) { return describe(client.list(w.at(0))); };
  known["watch"] = [&](const words& w) {
    watch = watch_changes(client, w);
    const auto begun = watch.wait_until_begun();
    return begun ? "" : check(begun.error());
  };
  return serve(known);
}

int run_reader(arguments& given) {
  confman::reader_options o;
  o.addresses = split(given.at("addresses"));
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.listen = given["listen"];
  o.clients = access_of(given);
  o.request_timeout = patience;
  o.start_timeout = given.contains("offline") ? 100ms : patience;
  o.tls = tls_of(given);
  o.on_log = log_event;
  confman::reader reader(o);
  check(reader.start());
  confman::watch_handle watch;
  commands known = write_commands(reader);
  add_memory_commands(known, reader.as_map(), watch);
  known["ready"] = [&](const words&) { return check(reader.wait_until_ready(patience)); };
  known["status"] = [&](const words&) {
    const confman::reader_status s = reader.status();
    return fmt::format("source={} depth={} from_disk={}", s.source, s.depth, s.from_disk);
  };
  return serve(known);
}

// The result has a word such as "2=1,3,4" for each partition, and ends with the leaders that this host knows.
std::string describe(const confman::partitioned_status& status) {
  std::string text;
  for (std::size_t p = 0; p < status.shards.shards.size(); ++p) {
    text += fmt::format(" {}=", p);
    for (const auto& replica : status.shards.shards[p].replicas)
      text += fmt::format("{},", replica.host.value());
    text.pop_back();
  }
  for (std::size_t p = 0; p < status.partitions.size(); ++p)
    text += fmt::format(" leader{}={}", p, status.partitions[p].leader.value());
  return text;
}

int run_host(arguments& given) {
  const auto number = [](const std::string& text) { return static_cast<std::uint32_t>(std::stoul(text)); };
  confman::options o = options_of(given);
  if (given.contains("snapshot_bytes"))
    o.snapshot_log_bytes = o.log_tail_bytes = number(given["snapshot_bytes"]);
  confman::partitioned_map map(o, {.partitions = number(given.at("partitions")),
                                   .replicas = number(given.at("replicas")),
                                   .change_timeout = patience});
  check(map.start());
  confman::partitioned_watch watch;
  commands known = write_commands(map);
  known["ready"] = [&](const words&) { return check(map.wait_until_ready(patience)); };
  known["list"] = [&](const words& w) { return describe(map.list(w.at(0), confman::linearizable).entries); };
  known["many"] = [&](const words& w) {
    std::string text;
    for (const auto& entry : map.get_many(w).entries) text += entry ? describe(*entry) : "";
    return text;
  };
  known["partition"] = [&](const words& w) { return std::to_string(map.partition_of(w.at(0))); };
  known["status"] = [&](const words&) { return describe(map.status()); };
  known["move"] = [&](const words& w) {
    return check(map.move(number(w.at(0)), number(w.at(1)), number(w.at(2))));
  };
  known["prefer"] = [&](const words& w) {
    return check(map.prefer_leader(number(w.at(0)), number(w.at(1))));
  };
  // "watch PREFIX AFTER..." has one revision for each partition.
  known["watch"] = [&](const words& w) {
    confman::version_vector after;
    for (std::size_t i = 1; i < w.size(); ++i) after.raise(i - 1, std::stoull(w[i]));
    watch = map.watch({.prefixes = {w.at(0)}, .after = after, .every_change = true},
                      [](const confman::partitioned_batch& batch) { print_batch(batch.partition, batch); });
    return "";
  };
  return serve(known);
}

}  // namespace

int main(int argc, char** argv) try {
  const words given(argv + 1, argv + argc);
  arguments named;
  for (const std::string& word : given)
    if (const std::size_t at = word.find('='); at != std::string::npos)
      named[word.substr(0, at)] = word.substr(at + 1);
  const std::map<std::string, int (*)(arguments&)> roles{
      {"member", run_member}, {"host", run_host}, {"client", run_client}, {"reader", run_reader}};
  return roles.at(given.at(0))(named);
} catch (const std::exception& failed) {
  print(fmt::format("error fatal {}\n", failed.what()));
  return 1;
}
