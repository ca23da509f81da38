// A few members and readers on a clock and a network of the test's own. Every message goes through its bytes.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/reader/member_feed.hpp"
#include "confman/detail/reader/reader_core.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/transaction.hpp"
#include "unit/map/entries.hpp"

namespace feed_test {

using namespace confman;
using namespace confman::detail;
using namespace confman::detail::readers;
using namespace std::chrono_literals;

inline command_view committing(std::string_view items) {
  return map_test::command(command_kind::transaction, {}, items);
}

inline std::uint64_t hash_below(const map_view& state, std::string_view prefix) {
  std::uint64_t hash = 0;
  state.for_each_prefix(prefix, [&](const record& r) { return hash += r.content_hash(), true; });
  return hash;
}

class world;

// The common part of members and readers.
struct process : reader_owner, member_owner {
  process(world& w, std::string name, duration clock) : in(w), address(std::move(name)), offset(clock) {}
  virtual ~process() = default;

  void answer(link_id reader, feed_answer&& what) override;
  void hang_up(link_id reader) override;
  void prove() override;
  void dial(link_id source, const std::string& to) override;
  void ask(link_id source, feed_request&& what) override;
  void close(link_id source) override;
  void gossip(gossip::envelope&& what) override;
  void save(state_to_save&& what) override { saves.push_back(std::move(what)); }
  void report(reader_event what, severity, const failure& why) override { events.emplace_back(what, why); }

  [[nodiscard]] instant now() const;
  [[nodiscard]] map_reader& map() { return core ? core->map() : *state; }
  [[nodiscard]] std::string value(std::string_view key) {
    const auto found = map().get(key);
    return found ? std::string(found->value()) : "(absent)";
  }
  [[nodiscard]] std::string source() const { return core->status().source; }
  [[nodiscard]] duration age() const { return now() - core->fresh_as_of().value(); }
  [[nodiscard]] std::size_t told(reader_event what) const {
    return static_cast<std::size_t>(
        std::count_if(events.begin(), events.end(), [&](const auto& e) { return e.first == what; }));
  }

  world& in;
  const std::string address;
  const duration offset;     // no two clocks agree
  int speed = 100;           // of its clock, in percent; set it before any time has passed
  bool silent = false;       // it neither sends nor receives, and no connection is reset
  bool cut_off = false;      // a member that hears nothing of the others
  std::string cannot_reach;  // Its connections to this address are refused.
  std::unique_ptr<map_state> state;
  bool declares = true;      // Its role has that permission.
  bool old_release = false;  // Like release 0.2.0, it neither sends nor reads rows and system keys.
  fleet::table rows{1};      // A member collects its readers' rows here.
  std::unique_ptr<member_feed> member;
  std::unique_ptr<reader_core> core;
  std::map<link_id, link_id> dialled;  // the world's number for each link of the core
  std::vector<std::pair<reader_event, failure>> events;
  std::vector<state_to_save> saves;
  std::size_t proofs = 0, answers = 0, dials = 0, connections = 0, largest_answer = 0;
  std::size_t requests = 0, reports = 0, catalog_bytes = 0;  // It has sent these.
  std::map<delivery_kind, std::size_t> delivered;            // last pages with items that it sent
  instant timer = instant::max();
  // A source that works on one request after the other. The first of a connection costs much more.
  duration request_cost{0}, connection_cost{0};
  instant busy_until{0};
};

class world {
 public:
  duration hop = 2ms, proof = 4ms;

  process& add_member(const std::string& address, source_options options = {}, history_limits history = {},
                      cluster_identity cluster = {"test", {}}) {
    process& p = add(address);
    p.state = std::make_unique<map_state>(history);
    p.member = std::make_unique<member_feed>(*p.state, std::move(cluster), options, p, nullptr, all_.size(),
                                             p.now());
    p.member->collect_rows(p.rows);
    catch_up(p);
    return p;
  }
  process& add_reader(const std::string& address, core_options options,
                      std::optional<saved_state> saved = std::nullopt) {
    process& p = add(address);
    p.core = std::make_unique<reader_core>(std::move(options), p, 7919 * all_.size());
    p.core->start(p.now(), std::move(saved));
    arm(p);
    return p;
  }
  process& add_relay(const std::string& address, core_options options) {
    options.address = address;
    return add_reader(address, std::move(options));
  }
  // The first one leads.
  void introduce(const std::vector<process*>& members) {
    for (process* m : members) {
      std::vector<std::string> others;
      for (const process* other : members)
        if (other != m) others.push_back(other->address);
      m->member->describe(m == members.front(), others);
    }
  }

  void write(const command_view& command) {
    log.push_back(map_test::make_entry(log.size() + 1, command));
    ended.push_back(now);
    for (const auto& p : all_)
      if (p->member && !p->cut_off && !p->silent) catch_up(*p);
  }
  void put(std::string_view key, std::string_view value) {
    write(map_test::command(command_kind::put, key, value));
  }
  void erase(std::string_view key) { write(map_test::command(command_kind::erase, key)); }
  void commit(const transaction& t) { write(committing(t.encoded())); }
  void catch_up(process& member) {
    for (std::size_t i = member.state->applied().index.value(); i < log.size(); ++i)
      member.state->apply(log[i]);
    member.state->publish();
    member.member->on_change(member.now());
    arm(member);
  }
  // Runs `work` as an input of the process.
  void act(process& p, std::function<void()> work) {
    at(0ms, p, std::move(work));
    run(0ms);
  }
  // The process ends, and its connections are reset.
  void kill(process& p) {
    for (auto l = links_.begin(); l != links_.end();) {
      const auto [id, ends] = *l++;
      if (ends.reader == &p) end(id, false);
      if (ends.source == &p) end(id, true);
    }
    p.silent = true;
    by_address_.erase(p.address);
  }

  void run(duration time) {
    const instant until = now + time;
    while (!queue_.empty() && queue_.begin()->first <= until) {
      auto next = queue_.extract(queue_.begin());
      now = next.key();
      next.mapped()();
    }
    now = until;
  }
  // Runs in steps of 10 ms until it holds, and returns whether it did in time.
  bool within(duration time, const std::function<bool()>& holds) {
    for (; time > 0ms && !holds(); time -= 10ms) run(10ms);
    return holds();
  }

  instant now{0};
  std::vector<entry> log;
  std::vector<instant> ended;  // of each write
  bool checks_ages = true;

 private:
  friend process;
  struct link {
    process *reader, *source;
    link_id of_reader;
    bool used = false;
  };

  process& add(const std::string& address) {
    all_.push_back(std::make_unique<process>(*this, address, std::chrono::hours(all_.size() * 37 % 11)));
    return *(by_address_[address] = all_.back().get());
  }
  void at(duration delay, process& p, std::function<void()> work) {
    queue_.emplace(now + delay, [this, &p, work = std::move(work)] {
      if (p.silent) return;
      work();
      check(p);
      arm(p);
    });
  }
  void arm(process& p) {
    const instant due = p.core ? p.core->next_time() : p.member->next_time();
    if (due >= p.timer) return;
    p.timer = due;
    at(due > p.now() ? ((due - p.now()) * 100 + duration(p.speed - 1)) / p.speed : duration(0), p, [&p, due] {
      if (p.timer != due) return;
      p.timer = instant::max();
      p.core ? p.core->on_time(p.now()) : p.member->on_time(p.now());
      if ((p.core ? p.core->next_time() : p.member->next_time()) <= p.now()) FAIL(p.address, " would spin");
    });
  }
  // The first write that a reader lacks had not ended at the time for which it vouches.
  void check(process& p) {
    if (!checks_ages || !p.core || !p.core->fresh_as_of() || p.core->revision() >= log.size()) return;
    if (ended[p.core->revision()] < *p.core->fresh_as_of() - p.offset)
      FAIL(p.address, " is older than it says");
  }
  void end(link_id id, bool tell_reader) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    const link l = found->second;
    links_.erase(found);
    if (tell_reader)
      at(hop, *l.reader, [l] {
        l.reader->core->on_lost(l.of_reader, {errc::unreachable, "reset"}, l.reader->now());
      });
    else if (l.source != nullptr)
      at(hop, *l.source,
         [l, id] { l.source->core ? l.source->core->on_gone(id) : l.source->member->on_gone(id); });
  }
  process* find(const std::string& address) {
    const auto found = by_address_.find(address);
    return found == by_address_.end() ? nullptr : found->second;
  }

  std::vector<std::unique_ptr<process>> all_;
  std::map<std::string, process*> by_address_;
  std::map<link_id, link> links_;
  link_id last_link_ = 0;
  std::multimap<instant, std::function<void()>> queue_;
};

inline instant process::now() const {
  return in.now * speed / 100 + offset;
}
inline void process::dial(link_id source, const std::string& to) {
  ++dials;
  const link_id id = dialled[source] = ++in.last_link_;
  process* const there = to == cannot_reach ? nullptr : in.find(to);
  in.links_[id] = {this, there, source};
  if (there == nullptr) in.end(id, true);
}
inline void process::close(link_id source) {
  in.end(dialled.at(source), false);
  dialled.erase(source);
}
inline void process::hang_up(link_id reader) {
  in.end(reader, true);
}
inline void process::ask(link_id source, feed_request&& what) {
  const link_id id = dialled.at(source);
  if (!in.links_.contains(id)) return;
  process& to = *in.links_.at(id).source;
  if (old_release || to.old_release) {
    what.system_hash.reset();
    what.rows.reset();
    what.closing = false;
  }
  ++requests;
  if (what.rows) ++reports;
  if (what.rows && what.rows->news && what.rows->news->piece)
    catalog_bytes += what.rows->news->piece->bytes.size();
  const bool first = !std::exchange(in.links_.at(id).used, true);
  to.connections += first ? 1 : 0;
  to.busy_until = std::max(to.busy_until, in.now) + (first ? to.connection_cost : to.request_cost);
  in.at(in.hop + (to.busy_until - in.now), to, [this, &to, id, bytes = encode(what)] {
    if (!to.in.links_.contains(id)) return;
    feed_request request = *decode_request(bytes);
    request.declares = declares;
    to.core ? to.core->on_request(id, request, to.now()) : to.member->on_request(id, request, to.now());
  });
}
inline void process::answer(link_id reader, feed_answer&& what) {
  std::string bytes = encode(what);
  ++answers;
  largest_answer = std::max(largest_answer, bytes.size());
  if (what.page.last && !what.page.items.empty()) ++delivered[what.page.kind];
  if (!in.links_.contains(reader)) return;
  const world::link l = in.links_.at(reader);
  in.at(in.hop, *l.reader, [l, bytes = std::move(bytes)] {
    l.reader->core->on_answer(l.of_reader, *decode_answer(bytes), l.reader->now());
  });
}
inline void process::prove() {
  ++proofs;
  in.at(cut_off ? 1s : in.proof, *this, [this, needs = in.log.size()] {
    if (!cut_off && state->revision() < needs) in.catch_up(*this);
    member->on_proof(!cut_off, now());
  });
}
inline void process::gossip(gossip::envelope&& what) {
  process* const to = in.find(what.to);
  if (to == nullptr) return;
  in.at(in.hop, *to, [this, to, m = std::move(what.body)] {
    const auto reply = to->core ? to->core->on_gossip(m, to->now()) : to->member->on_gossip(m, to->now());
    if (reply) in.at(in.hop, *this, [this, reply] { (void)core->on_gossip(*reply, now()); });
  });
}

inline core_options from(std::vector<std::string> sources, std::string prefix = "/") {
  core_options options;
  options.sources = std::move(sources);
  options.prefix = std::move(prefix);
  return options;
}

inline saved_state through_a_file(const state_to_save& what) {
  memory_file_system fs;
  REQUIRE(!save_state(fs, "/d", what));
  return *std::move(*load_state(fs, "/d", what.prefix, 1 << 30));
}

}  // namespace feed_test
