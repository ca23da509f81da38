// confman_platform_member: the process that test_mixed.py starts on each platform. It reads a request from
// each line of its input, answers "ok WORDS" or "error CODE TEXT", and ends with the input. Events go to
// stderr.
//
// The first word names one of four parts, which may be open together: member (config_map), host
// (partitioned_map), client, reader. The second names a call. The process judges nothing: test_mixed.py does.
#include <confman/client.hpp>
#include <confman/config_map.hpp>
#include <confman/lock.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/reader.hpp>
#include <confman/restore.hpp>
#include <confman/setting.hpp>

#include <bit>
#include <chrono>
#include <cstdio>
#include <future>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <vector>

#include "words.hpp"

namespace platforms {
namespace {

using std::chrono::milliseconds;

// Long, since an unoptimised member in an emulator on a loaded machine must not run out of time.
constexpr milliseconds patience{60'000};

#if defined(_WIN32)
constexpr std::string_view system_name = "windows";
#elif defined(__APPLE__)
constexpr std::string_view system_name = "macos";
#elif !defined(__GLIBC__)
constexpr std::string_view system_name = "musl";
#elif defined(__aarch64__)
constexpr std::string_view system_name = "arm64";
#else
constexpr std::string_view system_name = "linux";
#endif

#if defined(CONFMAN_HAS_ZSTD)
constexpr std::string_view compression = "zstd";
#else
constexpr std::string_view compression = "none";
#endif

void check(const confman::failure& bad) {
  if (bad) throw confman::failure_exception(bad);
}
void check(std::error_code code) {
  if (code) throw std::system_error(code);
}
template <class T>
T checked(confman::result<T> result) {
  if (!result) check(result.error());
  return std::move(*result);
}
template <class Part>
Part& opened(const std::unique_ptr<Part>& part) {
  if (!part) throw std::invalid_argument("that part is not open");
  return *part;
}
void log_event(const confman::event& e) {
  std::fprintf(stderr, "%s\n", e.what.c_str());
  std::fflush(stderr);
}

answer& operator<<(answer& out, const confman::map_entry& e) {
  return out << e.key() << digest(e.value()) << e.create_revision() << e.modify_revision() << e.key_version()
             << e.actor() << e.comment() << std::to_string(e.timestamp()) << e.owner();
}
answer& operator<<(answer& out, const confman::change& c) {
  const bool put = c.kind == confman::change_kind::put;
  return out << c.revision() << c.key() << (put ? digest(c.entry.value()) : "erased") << c.actor()
             << c.comment() << std::to_string(c.timestamp());
}
template <class T>
answer& operator<<(answer& out, const std::vector<T>& all) {
  for (const T& one : all) out << one;
  return out;
}

// CLUSTER SELF DIRECTORY JOIN COMPRESS ELECTION_MS, then ID ADDRESS for each member.
confman::options options_of(request& in) {
  confman::options o;
  o.cluster = in.word();
  o.self = in.number();
  o.directory = in.word();
  o.join = in.number() != 0;
  o.compress_snapshots = in.number() != 0;
  o.election_timeout = milliseconds(in.number());
  while (!in.done()) {
    const std::uint64_t id = in.number();
    o.members[id] = in.word();
  }
  o.heartbeat_interval = o.election_timeout / 6;
  o.request_timeout = patience;
  // Small, so that files of the log are begun, freed and used again, and a newcomer needs a snapshot.
  o.segment_bytes = 1 << 16;
  o.log_tail_entries = 5;
  o.log_tail_bytes = 0;
  o.on_log = log_event;
  return o;
}

// The changes that a watch has told so far.
class watched_changes {
 public:
  auto listener() {
    return [this](const auto& batch) {
      const std::lock_guard lock(mutex_);
      told_ << batch.changes;
      if (batch.error) error_ = batch.error;
    };
  }
  answer all() {
    const std::lock_guard lock(mutex_);
    check(error_);
    return told_;
  }

 private:
  std::mutex mutex_;
  answer told_;
  confman::failure error_;
};

// Types whose text depends on the width of `long`, or on how the standard library prints and parses.
struct some_settings {
  confman::settings all;
  confman::setting<std::int64_t> count{all, "/count", 0};
  confman::setting<double> ratio{all, "/ratio", 0};
  confman::setting<milliseconds> pause{all, "/pause", milliseconds(0)};
  confman::setting<std::vector<double>> weights{all, "/weights", {}};

  // COUNT RATIO PAUSE_MS, where a double stands as its bits. The weights are the ratio, twice.
  void write(confman::any_config_map& map, request& in, answer& out) const {
    const std::int64_t whole = std::stoll(in.word());
    const double fraction = std::bit_cast<double>(in.number());
    out << map.put(count, whole).revision;
    out << map.put(ratio, fraction).revision;
    out << map.put(pause, milliseconds(in.number())).revision;
    out << map.put(weights, {fraction, fraction}).revision;
  }
  void read(answer& out) const {
    out << std::to_string(*count) << std::bit_cast<std::uint64_t>(*ratio) << std::to_string((*pause).count());
    for (const double weight : *weights) out << std::bit_cast<std::uint64_t>(weight);
  }
};

// Any of: put KEY VALUE, erase KEY, expect KEY REVISION, note ACTOR COMMENT. Answers a revision for each
// change, since those of a partitioned map differ.
template <class Map>
void commit(Map& map, request& in, answer& out) {
  confman::transaction t;
  std::vector<std::string> changed;
  while (!in.done()) {
    const std::string what = in.word();
    const std::string first = in.word();
    if (what == "put" || what == "erase") changed.push_back(first);
    if (what == "put") t.put(first, in.word());
    if (what == "erase") t.erase(first);
    if (what == "expect") t.expect(first, in.number());
    if (what == "note") t.note(first, in.word());
  }
  const auto done = map.commit(t);
  for ([[maybe_unused]] const std::string& key : changed) {
    if constexpr (std::is_same_v<Map, confman::partitioned_map>)
      out << done.versions.changes_of(map.partition_of(key));
    else
      out << done.revision;
  }
}

// KEY VALUE, any number of them, all under way together. Answers their revisions; 0 after an error.
template <class Map>
void put_many(Map& map, request& in, answer& out) {
  std::vector<std::future<std::uint64_t>> revisions;
  while (!in.done()) {
    const std::string key = in.word();
    const auto promise = std::make_shared<std::promise<std::uint64_t>>();
    revisions.push_back(promise->get_future());
    map.async_put(key, in.word(), [promise](std::error_code code, const confman::write_result& r) {
      promise->set_value(code ? 0 : r.revision);
    });
  }
  for (auto& revision : revisions) out << revision.get();
}

// The writes that all four parts have. False: `call` is none of them.
template <class Map>
bool writes(Map& map, const std::string& call, request& in, answer& out) {
  if (call == "put") {
    put_many(map, in, out);
  } else if (call == "erase") {
    out << map.erase(in.word()).revision;
  } else if (call == "commit") {
    commit(map, in, out);
  } else {
    return false;
  }
  return true;
}

// The calls of members and clients for locks.
template <class Map, class Lock>
bool locks(Map& map, Lock& held, const std::string& call, request& in, answer& out) {
  if (call == "lock") {
    const std::string key = in.word();
    confman::lock_options how;
    how.who = in.word();
    how.wait = milliseconds(in.number());
    how.time_to_live = patience;
    held = map.lock(key, how);
    out << held.fence();
  } else if (call == "unlock") {
    held.release();
  } else if (call == "holder") {
    if (const auto holder = map.holder(in.word())) out << holder->value();
  } else {
    return false;
  }
  return true;
}

// The calls that members and readers share.
class replica {
 public:
  some_settings settings;

 protected:
  bool serve(confman::any_config_map& map, const std::string& call, request& in, answer& out) {
    if (call == "ready") {
      check(map.wait_until_ready(patience));
    } else if (call == "catch_up") {
      std::error_code code;
      map.read_barrier(confman::linearizable, code);
      check(code);
    } else if (call == "list") {
      const confman::map_snapshot state = map.snapshot();
      out << state.revision();
      state.for_each_prefix("", [&](const confman::record& r) {
        out << *state.get(r.key());
        return true;
      });
    } else if (call == "history") {
      out << map.oldest_revision() << checked(map.history(in.word()));
    } else if (call == "watch") {
      watch_ = map.watch(in.word(), changes_.listener());
    } else if (call == "watched") {
      out << changes_.all();
    } else if (call == "set") {
      settings.write(map, in, out);
    } else if (call == "settings") {
      settings.read(out);
    } else if (call == "stop") {
      map.stop();
      check(map.wait());
    } else {
      return writes(map, call, in, out);
    }
    return true;
  }

 private:
  watched_changes changes_;
  confman::watch_handle watch_;
};

class member_part : replica {
 public:
  explicit member_part(request& in) : map_(for_member(options_of(in))) {
    check(map_.attach(settings.all, "/settings/"));
    check(map_.start());
  }

  bool serve(const std::string& call, request& in, answer& out) {
    std::error_code code;
    if (call == "status") {
      const confman::node_status s = map_.status();
      out << s.leader.value() << s.snapshot.value() << s.first.value()
          << (s.members.is_voter(s.id) && !s.change_under_way ? "voter" : "other");
    } else if (call == "hash") {
      out << map_.snapshot().replica_hash();
    } else if (call == "hand_over") {
      check(map_.transfer_leadership(in.number()));
    } else if (call == "snapshot") {
      out << checked(map_.take_snapshot()).index.value();
    } else if (call == "backup") {
      check(map_.backup(in.word()));
    } else if (call == "session") {
      out << map_.open_session(std::chrono::hours(1), code);
    } else if (call == "once") {
      const confman::once token{in.number(), in.number(), 0};
      const std::string key = in.word();
      out << map_.put(key, in.word(), token, code).revision;
    } else if (call == "announce") {
      const std::string key = in.word();
      check(map_.announce(key, in.word(), patience));
    } else if (call == "withdraw") {
      map_.withdraw(in.word());
    } else {
      return locks(map_, lock_, call, in, out) || replica::serve(map_, call, in, out);
    }
    check(code);
    return true;
  }

 private:
  static confman::options for_member(confman::options o) {
    o.history_bytes = 1 << 24;
    o.clients.max_readers = 1;  // the next one is sent to a relay
    return o;
  }

  confman::config_map map_;
  confman::held_lock lock_;
};

class reader_part : replica {
 public:
  explicit reader_part(request& in) : map_(reader_options_of(in)) {
    check(map_.attach(settings.all, "/settings/"));
    check(map_.start());
  }

  bool serve(const std::string& call, request& in, answer& out) {
    if (call != "status") return replica::serve(map_.as_map(), call, in, out);
    const confman::reader_status s = map_.status();
    out << (s.from_disk ? "disk" : "fed") << s.source << s.address;
    return true;
  }

 private:
  // CLUSTER SOURCE DIRECTORY LISTEN
  static confman::reader_options reader_options_of(request& in) {
    confman::reader_options o;
    o.cluster = in.word();
    o.addresses = {in.word()};
    o.directory = in.word();
    o.listen = in.word();
    o.start_timeout = o.save_interval = milliseconds(100);
    o.request_timeout = patience;
    o.history_bytes = 1 << 24;
    o.on_log = log_event;
    return o;
  }

  confman::reader map_;
};

class client_part {
 public:
  explicit client_part(request& in) : client_(client_options_of(in)) {}

  bool serve(const std::string& call, request& in, answer& out) {
    if (call == "list") {
      const std::vector<confman::map_entry> all = client_.list("/");
      out << client_.seen().index.value() << all;
    } else if (call == "history") {
      out << checked(client_.oldest_revision()) << checked(client_.history(in.word()));
    } else if (call == "watch") {
      watch_ = client_.watch(in.word(), changes_.listener());
      checked(watch_.wait_until_begun());
    } else if (call == "watched") {
      out << changes_.all();
    } else if (call == "status") {
      const confman::member_status s = checked(client_.status());
      out << s.node.id.value() << s.keys;
    } else if (call == "backup") {
      check(client_.backup(in.word()));
    } else if (call != "stop") {
      return locks(client_, lock_, call, in, out) || writes(client_, call, in, out);
    }
    return true;
  }

 private:
  // CLUSTER ADDRESS. It talks to that member alone, so that the driver knows which platforms meet.
  static confman::client_options client_options_of(request& in) {
    confman::client_options o;
    o.cluster = in.word();
    o.addresses = {in.word()};
    o.learn_members = false;
    o.request_timeout = o.connect_timeout = o.silence_timeout = patience;
    o.on_log = log_event;
    return o;
  }

  watched_changes changes_;
  confman::client client_;
  confman::client_watch watch_;
  confman::client_lock lock_;
};

class host_part {
 public:
  // PARTITIONS, then the words of a member.
  explicit host_part(request& in) : how_(partitioning_of(in)), map_(with_snapshots(options_of(in)), how_) {
    check(map_.start());
  }

  bool serve(const std::string& call, request& in, answer& out) {
    if (call == "ready") {
      check(map_.wait_until_ready(patience));
    } else if (call == "list") {
      out << "0" << map_.list("/", confman::linearizable).entries;
    } else if (call == "get") {
      std::vector<std::string> keys;
      while (!in.done()) keys.push_back(in.word());
      for (const auto& e : map_.get_many(keys).entries)
        if (e) out << *e;
    } else if (call == "partition") {
      while (!in.done()) out << map_.partition_of(in.word());
    } else if (call == "status") {
      for (const confman::partition_status& p : map_.status().partitions)
        out << (p.here ? "here" : "away") << p.leader.value();
    } else if (call == "move") {
      const auto partition = static_cast<confman::partition_id>(in.number());
      const std::uint64_t from = in.number();
      check(map_.move(partition, from, in.number()));
    } else if (call == "lead") {
      const auto partition = static_cast<confman::partition_id>(in.number());
      check(map_.prefer_leader(partition, in.number()));
    } else if (call == "watch") {
      const std::string prefix = in.word();
      watch_ = map_.watch(prefix, map_.list(prefix, confman::linearizable).versions, changes_.listener());
    } else if (call == "watched") {
      out << changes_.all();
    } else if (call == "stop") {
      map_.stop();
      check(map_.wait());
    } else {
      return writes(map_, call, in, out);
    }
    return true;
  }

 private:
  static confman::partitioning partitioning_of(request& in) {
    confman::partitioning how;
    how.partitions = static_cast<std::uint32_t>(in.number());
    how.rebalance_on_join = false;
    how.change_timeout = patience;
    return how;
  }
  static confman::options with_snapshots(confman::options o) {
    o.snapshot_log_bytes = 1 << 14;
    return o;
  }

  watched_changes changes_;
  confman::partitioning how_;
  confman::partitioned_map map_;
  confman::partitioned_watch watch_;
};

template <class Part>
void serve(std::unique_ptr<Part>& part, request& in, answer& out) {
  const std::string call = in.word();
  if (call == "open")
    part = std::make_unique<Part>(in);
  else if (!opened(part).serve(call, in, out))
    throw std::invalid_argument("there is no call " + call);
  if (call == "stop") part.reset();
}

struct parts {
  std::unique_ptr<member_part> member;
  std::unique_ptr<host_part> host;
  std::unique_ptr<client_part> client;
  std::unique_ptr<reader_part> reader;

  answer run(request in) {
    answer out;
    const std::string first = in.word();
    if (first == "member") {
      serve(member, in, out);
    } else if (first == "host") {
      serve(host, in, out);
    } else if (first == "client") {
      serve(client, in, out);
    } else if (first == "reader") {
      serve(reader, in, out);
    } else if (first == "restore") {
      const std::string file = in.word();
      check(confman::restore(file, options_of(in)));
    } else if (first == "platform") {
      out << system_name << compression;
    } else {
      throw std::invalid_argument("there is no part " + first);
    }
    return out;
  }
};

// The name of those errors that the driver expects somewhere.
std::string_view name_of(std::error_code code) {
  using confman::errc;
  if (code == errc::compare_failed) return "compare_failed";
  if (code == errc::lock_taken) return "lock_taken";
  if (code == errc::key_owned) return "key_owned";
  if (code == errc::format_unsupported) return "format_unsupported";
  if (code == errc::directory_in_use) return "directory_in_use";
  if (code == errc::address_in_use) return "address_in_use";
  return "other";
}

}  // namespace
}  // namespace platforms

int main() {
  using platforms::answer;
  std::ios::sync_with_stdio(false);
  platforms::parts parts;
  for (std::string line; std::getline(std::cin, line);) {
    std::string said;
    try {
      said = "ok" + parts.run(platforms::request(line)).line();
    } catch (const std::system_error& e) {
      said = "error" + (answer() << platforms::name_of(e.code()) << e.what()).line();
    } catch (const std::exception& e) {
      said = "error" + (answer() << "other" << e.what()).line();
    }
    std::cout << said << std::endl;
  }
}
