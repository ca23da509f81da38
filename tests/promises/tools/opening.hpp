// The ways in which open_data opens a set share this: its options, and the comparisons with expected.json.
#pragma once

#include <confman/confman.hpp>

#include <set>
#include <string>
#include <vector>

#include "../api/job.hpp"
#include "json.hpp"
#include "stored.hpp"

inline std::string base;
inline json expected;

inline confman::options options_of(const std::string& id) {
  confman::options o;
  o.self = std::stoull(id);
  o.cluster = expected["cluster"].text;
  for (const json& d : expected["directories"].list)
    o.members[std::stoull(d.text)] = expected["members"][d.text]["address"].text;
  o.directory = base + "/" + id;
  o.heartbeat_interval = std::chrono::milliseconds(100);
  o.election_timeout = std::chrono::milliseconds(1000);
  if (o.members.size() == 1) {  // it has nobody to wait for
    o.heartbeat_interval = std::chrono::milliseconds(20);
    o.election_timeout = std::chrono::milliseconds(100);
  }
  o.request_timeout = std::chrono::seconds(20);
  o.segment_bytes = 1 << 16;
  if (expected.has("past")) o.history_bytes = 1 << 24;
  o.on_event = [](const confman::failure& event) { std::fprintf(stderr, "%s\n", event.what.c_str()); };
  return o;
}

inline void compare_members(const confman::configuration& now, const std::string& who) {
  std::size_t count = 0;
  for (const auto& [id, wanted] : expected["members"].fields) {
    const confman::member* const m = now.find_member(confman::node_id(std::stoull(id)));
    job::expect(m != nullptr, who + ": member " + id + " is missing");
    const std::string kind = now.is_voter(m->id) ? "voter" : "learner";
    job::expect(kind == wanted["kind"].text && m->priority == wanted["priority"].number() &&
                    m->address == wanted["address"].text,
                who + ": member " + id + " is a " + kind + " of priority " + std::to_string(m->priority) +
                    " at " + m->address);
    ++count;
  }
  job::expect(now.ids().size() == count && !now.joint(), who + ": there are other members");
}

// Keys with an owner may have gone with it, unless `with_owned`.
inline void compare_keys(const confman::map_snapshot& state, const std::string& who,
                         bool with_owned = false) {
  const json& keys = expected["keys"];
  std::set<std::string> seen;
  state.for_each_prefix("", [&](const confman::record& r) {
    const std::string name = name_of(r.key());
    if (name.rfind("/opened/", 0) == 0) return true;  // this program's own
    const std::string of = who + ": key " + name + " ";
    if (!keys.has(name)) {
      job::expect(expected["maybe"].has(name), of + "was never written");
      job::expect(expected["maybe"][name].text == hash_of(r.value()), of + "has another value");
      return true;
    }
    const json& k = keys[name];
    job::expect(k["bytes"].number() == r.value().size() && k["fnv1a"].text == hash_of(r.value()),
                of + "has another value, of " + std::to_string(r.value().size()) + " bytes");
    job::expect(k["modified"].number() == r.modify_revision() && k["term"].number() == r.at().term.value() &&
                    k["created"].number() == r.create_revision() && k["version"].number() == r.key_version(),
                of + "has other revisions: created " + std::to_string(r.create_revision()) + ", modified " +
                    std::to_string(r.modify_revision()) + ", version " + std::to_string(r.key_version()));
    job::expect(name_of(r.actor()) == (k.has("actor") ? k["actor"].text : "") &&
                    name_of(r.comment()) == (k.has("comment") ? k["comment"].text : ""),
                of + "has another note, of '" + std::string(r.actor()) + "'");
    job::expect(r.owner() == (k.has("owner") ? k["owner"].number() : 0),
                of + "has the owner " + std::to_string(r.owner()));
    seen.insert(name);
    return true;
  });
  // Of a transaction that was never answered there is all or nothing.
  state.for_each_prefix("/pairs/", [&](const confman::record& r) {
    const std::string key(r.key()), pair = key.substr(0, key.rfind('/'));
    for (const char* const half : {"/one", "/other"}) {
      const auto found = state.get(pair + half);
      job::expect(found && found->modify_revision() == r.modify_revision(),
                  who + ": " + key + " is half a transaction");
    }
    return true;
  });
  for (const auto& [name, k] : keys.fields)
    job::expect(seen.count(name) != 0 || (k.has("owner") && !with_owned),
                who + ": key " + name + " of revision " + k["modified"].text + " is lost");
  job::expect(state.revision() >= expected["acknowledged"].number(),
              who + ": the log ends before what was acknowledged");
}

// A host's or a reader's list has the keys below `prefix`, but for `missing`.
inline void compare_entries(const std::vector<confman::map_entry>& all, const std::string& who,
                            const std::string& prefix, const std::string& missing = {}) {
  std::set<std::string> seen{missing};
  for (const confman::map_entry& e : all) {
    const std::string name = name_of(e.key()), of = who + ": key " + name + " ";
    job::expect(e.key().starts_with(prefix) && name != missing, of + "is there");
    if (name.starts_with("/opened/")) continue;
    if (expected["maybe"].has(name)) {
      job::expect(expected["maybe"][name].text == hash_of(e.value()), of + "has another value");
      continue;
    }
    job::expect(expected["keys"].has(name), of + "was never written");
    const json& k = expected["keys"][name];
    job::expect(k["bytes"].number() == e.value().size() && k["fnv1a"].text == hash_of(e.value()),
                of + "has another value");
    job::expect(k["modified"].number() == e.modify_revision() &&
                    k["created"].number() == e.create_revision() && k["version"].number() == e.key_version(),
                of + "has other revisions");
    job::expect(name_of(e.actor()) == (k.has("actor") ? k["actor"].text : "") &&
                    name_of(e.comment()) == (k.has("comment") ? k["comment"].text : ""),
                of + "has another note");
    seen.insert(name);
  }
  const std::string in_hex = name_of(prefix + '\n').substr(0, 4 + 2 * prefix.size());
  for (const auto& [name, k] : expected["keys"].fields)
    job::expect(seen.count(name) != 0 || !(name.starts_with(prefix) || name.starts_with(in_hex)),
                who + ": key " + name + " is lost");
}

// Waits until this member has applied every write that any member has seen.
template <class Map>
void catch_up(Map& member) {
  job::wait_for("a member catches up", [&] {
    std::error_code error;
    member.read_barrier(confman::linearizable, error);
    return !error;
  });
}
