// Real routers and maps over groups that are just a log: the test chooses each step, and who dies after it.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/partition/routing/route_host.hpp"
#include "confman/detail/partition/routing/router.hpp"

namespace route_test {

using namespace confman;
using namespace confman::detail;

// An operation that owns what its request refers to.
struct asked final : route_operation {
  std::string key, value, start_after;
  std::optional<route_answer> answer;
  bool abandoned = false;

  void complete(route_answer&& a) override {
    REQUIRE(!answer);
    answer = std::move(a);
  }
  void abandon() noexcept override { abandoned = true; }
  [[nodiscard]] std::error_code code() const { return answer.value().error.code; }
  [[nodiscard]] bool succeeded() const { return answer && !answer->error; }

  void fill(route_kind kind, std::string k, std::string v) {
    request.kind = kind;
    request.key = key = std::move(k);
    request.value = value = std::move(v);
  }
};

// The n-th key of that partition.
inline std::string key_in(partition_id partition, std::uint32_t partitions, int n = 0,
                          const std::string& prefix = "/k/") {
  for (int i = 0;; ++i)
    if (std::string key = prefix + std::to_string(i); partition_of(key, partitions) == partition && n-- == 0)
      return key;
}

class world {
 public:
  static constexpr std::uint32_t partitions = 4;
  static constexpr std::size_t hosts = 5;  // partition p is on hosts p + 1, which leads, and (p + 1) % 4 + 1

  struct waiting {
    partition_id partition = 0;
    write_operation* write = nullptr;
    read_operation* read = nullptr;
    bool sent = false;
    std::optional<std::uint64_t> index{};  // that it waits for
  };

  struct node final : route_host {
    node(world& in, node_id name) : w(in), id(name) {}

    void set_listener(host_listener* l) override { listener = l; }
    void tick(tick_count) override {
      end_if([this](const waiting& o) { return (o.write ? o.write->deadline : o.read->deadline) <= w.now; },
             errc::no_leader);
    }
    tick_count quiet_ticks() const override { return 1000; }
    bool pump() override { return false; }
    void stop() override {
      end_if([](const waiting&) { return true; }, errc::stopped);
    }
    void submit(partition_id p, write_operation& o) override { w.propose(*this, {p, &o, nullptr}); }
    void submit(partition_id p, read_operation& o) override { w.propose(*this, {p, nullptr, &o}); }
    void send(node_id to, std::uint8_t service, shared_bytes b) override { w.carry(id, to, service, b); }
    node_id self() const noexcept override { return id; }
    tick_count now() const noexcept override { return w.now; }
    const shard_map& shards() const noexcept override { return w.shards; }
    bool silent(node_id peer) const noexcept override { return !w.at(peer.value()).routes; }
    bool serves(partition_id p) const noexcept override { return replicas.contains(p); }
    node_id leader_of(partition_id p) const noexcept override { return w.shards.shards[p].leader; }
    const map_state* state(group_id g) const noexcept override {
      return serves(partition_of(g)) ? replicas.at(partition_of(g)).get() : nullptr;
    }

    void end_if(const std::function<bool(const waiting&)>& pick, errc unsent) {
      std::erase_if(operations, [&](const auto& named) {
        const waiting& o = named.second;
        if (!pick(o)) return false;
        if (o.write) o.write->complete(o.sent ? errc::outcome_unknown : unsent, {});
        if (o.read) o.read->complete(errc::timed_out);
        return true;
      });
    }

    world& w;
    node_id id;
    std::int64_t skew = 0;  // of its clock, in microseconds
    hybrid_clock clock{std::chrono::seconds(1), [this] {
                         return std::chrono::microseconds(1'000'000'000'000 + w.now * 10'000 + skew);
                       }};
    host_listener* listener = nullptr;
    std::map<partition_id, std::unique_ptr<map_state>> replicas;
    std::map<std::uint64_t, waiting> operations;
    std::set<partition_id> lagging;
    std::unique_ptr<router> routes;  // null: the host is dead
  };

  explicit world(std::uint64_t seed = 0, router_options o = {}) : random(seed), options(o) {
    for (std::size_t i = 1; i <= hosts; ++i) nodes_.push_back(std::make_unique<node>(*this, node_id(i)));
    for (partition_id p = 0; p < partitions; ++p) {
      shards.shards.emplace_back().leader = node_id(p + 1);
      add_replica(p, p + 1);
      add_replica(p, (p + 1) % partitions + 1);
    }
    for (std::size_t i = 1; i <= hosts; ++i) start(i);
  }
  ~world() {
    for (std::size_t i = 1; i <= hosts; ++i) end(at(i));
  }

  [[nodiscard]] node& at(std::size_t host) { return *nodes_[host - 1]; }
  [[nodiscard]] static std::string key(partition_id p, int n = 0) { return key_in(p, partitions, n); }

  // --- faults ---

  void start(std::size_t host) {
    options.seed = random.next();
    at(host).routes = std::make_unique<router>(options, at(host), at(host).clock);
    for (const auto& [p, replica] : at(host).replicas) catch_up(at(host), p, logs[p].size());
  }
  // Its proposals and messages still arrive. Another replica leads its partitions.
  void kill(std::size_t host) {
    end(at(host));
    for (shard& s : shards.shards)
      for (const shard_replica& r : s.replicas)
        if (s.leader == node_id(host) && at(r.host.value()).routes) s.leader = r.host;
    for (const auto& n : nodes_)
      if (n->listener) n->listener->on_unreachable(node_id(host));
  }
  void move(partition_id p, std::size_t from, std::size_t to) {
    add_replica(p, to);
    shard& s = shards.shards[p];
    std::erase_if(s.replicas, [&](const shard_replica& r) { return r.host == node_id(from); });
    if (s.leader == node_id(from)) s.leader = node_id(to);
    at(from).end_if([p](const waiting& o) { return o.partition == p; }, errc::stopped);
    at(from).replicas.erase(p);
    if (at(from).listener) at(from).listener->on_changed(p);
  }

  // Messages to this host wait until the next call; 0: none do.
  void hold_messages(std::size_t to) {
    held_for_ = node_id(to);
    for (auto& event : std::exchange(held_, {})) events_.push_back(std::move(event));
  }

  // --- steps: an entry is committed, a replica applies one, a message arrives; else time passes ---

  void step() {
    pump();
    if (events_.empty() || (hasty != 0 && random.below(hasty) == 0)) {
      ++now;
      for (const auto& n : nodes_)
        if (n->routes) n->routes->tick();
    } else {
      const auto next = events_.begin() + static_cast<long>(shuffled ? random.below(events_.size()) : 0);
      const std::function<void()> event = std::move(*next);
      events_.erase(next);
      event();
    }
    pump();
  }
  void until(const std::function<bool()>& done, tick_count most = 20'000) {
    const tick_count end = now + most;
    while (!done() && now < end) step();
    REQUIRE(done());
  }
  void pass(tick_count ticks) {
    until([this, end = now + ticks] { return now >= end; });
  }
  // Until nothing is under way, and no record of a transaction is left.
  void settle() {
    until([this] {
      const auto idle = [](const auto& n) { return !n->routes || n->routes->quiet_ticks() != 1; };
      return events_.empty() && reserved_keys() == 0 && std::all_of(nodes_.begin(), nodes_.end(), idle);
    });
  }

  // --- operations ---

  asked& make(route_kind kind, std::string k, std::string value = {}) {
    asked& a = asked_.emplace_back();
    a.id = asked_.size();
    a.deadline = now + timeout;
    a.fill(kind, std::move(k), std::move(value));
    return a;
  }
  asked& begin(std::size_t host, asked& a) { return at(host).routes->submit(a), a; }
  asked& wait(asked& a) {
    return until([&] { return a.answer.has_value(); }), a;
  }
  asked& run(std::size_t host, asked& a) { return wait(begin(host, a)); }
  asked& put(std::string k, std::string value) {
    return make(route_kind::put, std::move(k), std::move(value));
  }
  asked& commit(const transaction& t) { return make(route_kind::commit, {}, t.encoded()); }
  asked& read(route_kind kind, std::string k, route_freshness freshness = route_freshness::read_index) {
    asked& a = make(kind, std::move(k));
    a.request.freshness = freshness;
    return a;
  }
  asked& get_many(std::vector<std::string> keys) {
    asked& a = make(route_kind::get_many, {});
    a.request.keys = std::move(keys);
    return a;
  }

  // --- what is committed ---

  [[nodiscard]] std::optional<map_entry> entry_of(const std::string& k) const {
    return truth[partition_of(k, partitions)].get(k);
  }
  [[nodiscard]] std::string value(const std::string& k) const {
    return entry_of(k) ? std::string(entry_of(k)->value()) : "-";
  }
  [[nodiscard]] std::size_t reserved_keys() const {
    std::size_t found = 0;
    for (const map_state& map : truth)
      map.read().for_each_prefix(reserved_prefix, [&](const record&) { return ++found, true; });
    return found;
  }
  [[nodiscard]] std::size_t entries() const {
    std::size_t all = 0;
    for (const auto& log : logs) all += log.size();
    return all;
  }
  [[nodiscard]] std::uint64_t sum(std::uint64_t router_counters::*counter) const {
    std::uint64_t all = 0;
    for (const auto& n : nodes_) all += n->routes ? n->routes->counters().*counter : 0;
    return all;
  }
  void append(partition_id p, const shared_bytes& command) {
    logs[p].push_back({term_t(1), log_index(logs[p].size() + 1), entry_type::command, command, {}});
    truth[p].apply(logs[p].back());
    truth[p].publish();
    for (const shard_replica& r : shards.shards[p].replicas)
      events_.push_back([this, p, r, index = logs[p].size()] { catch_up(at(r.host.value()), p, index); });
  }
  void catch_up(node& n, partition_id p, std::size_t index) {
    if (!n.serves(p) || n.lagging.contains(p)) return;
    map_state& map = *n.replicas[p];
    for (std::size_t next = map.applied().index.value();; ++next) {
      const apply_result result = next < index ? map.apply(logs[p][next]) : apply_result();
      map.publish();
      std::erase_if(n.operations, [&](const auto& named) {
        const waiting& o = named.second;
        if (o.partition != p || !o.index || *o.index > map.applied().index.value()) return false;
        if (o.write && next < index && map.stamps().started()) o.write->stamp = map.stamps().at(next + 1);
        o.write ? o.write->complete(result.code, result) : o.read->complete({});
        return true;
      });
      if (next >= index) break;
    }
    if (n.listener) n.listener->on_changed(p);
  }

  random_source random;
  router_options options;
  shard_map shards;
  tick_count now = 1000;
  tick_count timeout = 2000;
  bool shuffled = false;
  bool full = false;        // all maps are beyond their bound
  std::uint64_t hasty = 0;  // time passes at one in so many steps, whatever is under way
  // How often a message arrives.
  std::function<int(node_id from, node_id to)> copies = [](node_id, node_id) { return 1; };
  std::set<partition_id> leaderless;
  std::size_t messages = 0, submitted = 0;
  shared_bytes last_message;
  std::vector<entry> logs[partitions];
  map_state truth[partitions]{map_state(), map_state(), map_state(), map_state()};

 private:
  void pump() {
    for (const auto& n : nodes_)
      while (n->routes && n->routes->pump()) {
      }
  }
  static void end(node& n) {
    n.routes.reset();
    for (const auto& [name, o] : std::exchange(n.operations, {}))
      o.write ? o.write->abandon() : o.read->abandon();
  }
  void add_replica(partition_id p, std::size_t host) {
    shards.shards[p].replicas.push_back({node_id(host)});
    at(host).replicas[p] = std::make_unique<map_state>();
    catch_up(at(host), p, logs[p].size());
  }
  void propose(node& n, waiting what) {
    const std::uint64_t name = ++submitted;
    const partition_id p = what.partition;
    if (what.write && full)
      if (const std::error_code refused = write_gate(truth[p], 1).check(what.write->command).code)
        return what.write->complete(refused, {});
    waiting& o = n.operations[name] = what;
    const bool needs_leader = o.write || o.read->mode == read_mode::read_index;
    if (needs_leader && leaderless.contains(p)) return;
    if (o.read) {
      o.index = needs_leader ? logs[p].size() : o.read->token.index.value();
      return events_.push_back([this, &n, p] { catch_up(n, p, 0); });
    }
    o.sent = true;
    events_.push_back([this, &n, p, name, command = o.write->command] {
      append(p, command);
      if (n.operations.contains(name)) n.operations[name].index = logs[p].size();
    });
  }
  void carry(node_id from, node_id to, std::uint8_t service, const shared_bytes& bytes) {
    ++messages;
    last_message = bytes;
    for (int i = copies(from, to); i > 0; --i)
      (to == held_for_ ? held_ : events_).push_back([=, this] {
        if (host_listener* const l = at(to.value()).listener)
          l->on_message(from, service, shared_bytes(bytes));
      });
  }

  std::deque<asked> asked_;
  std::vector<std::unique_ptr<node>> nodes_;
  std::deque<std::function<void()>> events_, held_;
  node_id held_for_;
};

}  // namespace route_test
