// The sets of write_data share this: the record of acknowledged writes, expected.json, and a cluster.
#pragma once

#include <confman/confman.hpp>

#include <csignal>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "../api/job.hpp"
#include "stored.hpp"

using confman::node_id;
using confman::write_result;
using action = confman::member_change::action;

// What the cluster has acknowledged, by the answers alone.
struct book {
  struct row {
    std::string value, actor, comment;
    std::uint64_t created = 0, modified = 0, term = 0, version = 0, owner = 0;
  };
  std::map<std::string, row> keys;
  std::map<std::string, std::string> maybe;  // asked for, and not answered
  std::vector<std::string> sessions;
  std::vector<std::string> past;                // of the keys below /past/: each change
  std::map<std::string, std::string> settings;  // a key that holds what can't be read: the last good value
  std::vector<std::string> locks;               // that were held in the end
  std::uint64_t last = 0;

  void remember(const std::string& key, const char* kind, const std::string& value, std::uint64_t revision,
                const std::string& actor, const std::string& comment) {
    if (key.rfind("/past/", 0) != 0) return;
    past.push_back("{\"key\": \"" + key + "\", \"kind\": \"" + kind + "\", \"fnv1a\": \"" + hash_of(value) +
                   "\", \"revision\": " + std::to_string(revision) + ", \"actor\": \"" + name_of(actor) +
                   "\", \"comment\": \"" + name_of(comment) + "\"}");
  }
  void put(const std::string& key, const std::string& value, const write_result& r,
           const std::string& actor = {}, const std::string& comment = {}) {
    remember(key, "put", value, r.revision, actor, comment);
    row& k = keys[key];
    if (!r.existed) k = {};
    if (!r.existed) k.created = r.revision;
    k.value = value;
    k.actor = actor;
    k.comment = comment;
    k.modified = r.revision;
    k.term = r.at.term.value();
    ++k.version;
    last = std::max(last, r.revision);
  }
  void erase(const std::string& key, const write_result& r, const std::string& actor = {},
             const std::string& comment = {}) {
    if (keys.count(key) != 0) remember(key, "erase", keys[key].value, r.revision, actor, comment);
    keys.erase(key);
    last = std::max(last, r.revision);
  }
};

inline std::string where;
inline book seen;

struct place {
  std::string address;
  const char* kind = "voter";
  int priority = 1;
};

// `more` holds further fields of the set, each with its final comma.
inline void write_expected(const std::string& cluster, const char* open,
                           const std::map<std::uint64_t, place>& members, const std::string& more = {}) {
  std::ofstream out(where + "/expected.json", std::ios::binary);
  const auto list = [&](const char* name, char first, char last, const std::vector<std::string>& rows) {
    out << "  \"" << name << "\": " << first;
    for (std::size_t i = 0; i < rows.size(); ++i) out << (i == 0 ? "\n" : ",\n") << "    " << rows[i];
    out << (rows.empty() ? "" : "\n  ") << last;
  };
  out << "{\n  \"written_by\": \"" << CONFMAN_VERSION_STRING << "\",\n  \"cluster\": \"" << cluster
      << "\",\n  \"open\": \"" << open << "\",\n  \"acknowledged\": " << seen.last
      << ",\n  \"directories\": [";
  const char* comma = "";
  for (const auto& [id, m] : members) out << comma << id, comma = ", ";
  out << "],\n" << more;
  std::vector<std::string> rows;
  rows.reserve(members.size());
  for (const auto& [id, m] : members)
    rows.push_back("\"" + std::to_string(id) + "\": {\"address\": \"" + m.address + "\", \"kind\": \"" +
                   m.kind + "\", \"priority\": " + std::to_string(m.priority) + "}");
  list("members", '{', '}', rows), out << ",\n";
  rows.clear();
  for (const auto& [key, k] : seen.keys)
    rows.push_back("\"" + name_of(key) + "\": {\"bytes\": " + std::to_string(k.value.size()) +
                   ", \"fnv1a\": \"" + hash_of(k.value) + "\", \"created\": " + std::to_string(k.created) +
                   ", \"modified\": " + std::to_string(k.modified) + ", \"term\": " + std::to_string(k.term) +
                   ", \"version\": " + std::to_string(k.version) +
                   (k.actor.empty() ? ""
                                    : ", \"actor\": \"" + name_of(k.actor) + "\", \"comment\": \"" +
                                          name_of(k.comment) + "\"") +
                   (k.owner == 0 ? "" : ", \"owner\": " + std::to_string(k.owner)) + "}");
  list("keys", '{', '}', rows), out << ",\n";
  rows.clear();
  for (const auto& [key, value] : seen.maybe)
    rows.push_back("\"" + name_of(key) + "\": \"" + hash_of(value) + "\"");
  list("maybe", '{', '}', rows), out << ",\n";
  list("sessions", '[', ']', seen.sessions), out << ",\n";
  rows.clear();
  for (const auto& [key, value] : seen.settings) rows.push_back("\"" + key + "\": \"" + value + "\"");
  list("settings", '{', '}', rows), out << ",\n";
  list("locks", '[', ']', seen.locks), out << ",\n";
  list("past", '[', ']', seen.past), out << "\n}\n";
  out.close();
  if (!out) job::fail("can't write expected.json");
}

[[noreturn]] inline void die() {
#if defined(_WIN32)
  ::TerminateProcess(::GetCurrentProcess(), 137);
#else
  ::kill(::getpid(), SIGKILL);
#endif
  for (;;) std::this_thread::sleep_for(std::chrono::seconds(1));
}

inline confman::options options_of(const std::string& cluster, std::uint64_t id,
                                   const std::map<std::uint64_t, place>& all) {
  confman::options o;
  o.self = id;
  for (const auto& [who, m] : all) o.members[who] = m.address;
  o.cluster = cluster;
  o.directory = where + "/" + std::to_string(id);
  o.heartbeat_interval = std::chrono::milliseconds(100);
  o.election_timeout = std::chrono::milliseconds(1500);
  o.request_timeout = std::chrono::seconds(30);
  o.segment_bytes = 1 << 16;
  return o;
}

// Members on threads of their own, over TCP.
struct cluster {
  std::string name;
  std::map<std::uint64_t, place> places;
  std::function<void(confman::options&)> change;
  std::map<std::uint64_t, std::unique_ptr<confman::config_map>> members;

  cluster(std::string n, std::size_t count, std::function<void(confman::options&)> c = {})
      : name(std::move(n)), change(std::move(c)) {
    const auto at = job::addresses(count);
    for (std::size_t i = 0; i < count; ++i) places[i + 1] = {at[i]};
    for (std::size_t i = 1; i <= count; ++i) start(i);
    job::wait_for("a leader", [this] { return leader() != nullptr; });
  }
  void start(std::uint64_t id) {
    confman::options o = options_of(name, id, places);
    if (change) change(o);
    members[id] = std::make_unique<confman::config_map>(o);
    if (const confman::failure bad = members[id]->start()) job::fail("start: " + bad.what);
  }
  void stop(std::uint64_t id) {
    members[id]->stop();
    (void)members[id]->wait();
    members.erase(id);
  }
  confman::config_map* leader() {
    for (auto& [id, m] : members)
      if (m->status().role == confman::role::leader) return m.get();
    return nullptr;
  }
  confman::config_map& leading() {
    job::wait_for("a leader", [this] { return leader() != nullptr; });
    return *leader();
  }
  // Everybody has all, then everybody ends.
  void finish(const char* open) {
    for (auto& [id, m] : members) {
      std::error_code error;
      m->read_barrier(confman::linearizable, error);
      job::expect(!error, "a member that hasn't caught up: " + error.message());
    }
    for (auto& [id, m] : members) m->stop();
    for (auto& [id, m] : members) (void)m->wait();
    write_expected(name, open, places);
  }
};

inline void put(confman::config_map& map, const std::string& key, const std::string& value) {
  seen.put(key, value, map.put(key, value));
}
inline void erase(confman::config_map& map, const std::string& key) {
  seen.erase(key, map.erase(key));
}

// A transaction, and what the book has to say of it.
class changes {
 public:
  changes(const std::string& actor, const std::string& comment) : actor_(actor), comment_(comment) {
    if (!actor.empty()) t.note(actor, comment);
  }
  changes& put(const std::string& key, const std::string& value) {
    t.put(key, value);
    all_[key] = value;
    return *this;
  }
  changes& erase(const std::string& key) {
    t.erase(key);
    all_[key] = std::nullopt;
    return *this;
  }
  void done(const confman::commit_result& r) const {
    for (const auto& [key, value] : all_) {
      write_result one;
      one.at = r.at;
      one.revision = r.revision;
      one.existed = seen.keys.count(key) != 0;
      value ? seen.put(key, *value, one, actor_, comment_) : seen.erase(key, one, actor_, comment_);
    }
  }

  confman::transaction t;

 private:
  std::string actor_, comment_;
  std::map<std::string, std::optional<std::string>> all_;
};

// The first one of a cluster waits until all members are known to read it.
inline void commit(confman::config_map& map, const changes& c) {
  std::error_code error;
  confman::commit_result r;
  job::wait_for("a commit",
                [&] { return r = map.commit(c.t, error), error != confman::errc::format_unsupported; });
  job::expect(!error, "a commit: " + r.what);
  c.done(r);
}

inline std::string text_of(const std::string& key, std::size_t bytes) {
  std::string text = "value of " + key + ". ";
  while (text.size() < bytes) text += text;
  return text.substr(0, bytes);
}

// Keys that are made, written again, erased and made anew.
inline void some_writes(confman::config_map& map, int count) {
  for (int i = 0; i < count; ++i) {
    const std::string key = "/app/" + std::to_string(i % 40) + "/setting";
    if (i % 13 == 12)
      erase(map, key);
    else
      put(map, key, text_of(key + std::to_string(i), static_cast<std::size_t>(i * 7 % 900)));
  }
}
