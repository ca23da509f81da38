// These classes run a client's core in virtual time, against members whose answers a test writes.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/client/core.hpp"
#include "confman/detail/client/watch_stream.hpp"
#include "unit/manual_loop.hpp"

namespace confman::detail::scripted {

using namespace std::chrono_literals;

struct connection {
  host_port reached{};
  protocol::hello hello{};
  frame_reader requests{protocol::max_answer_bytes, 4096};
  std::string answers{};
  std::function<void()> read{};   // It completes the client's pending read.
  std::function<void()> write{};  // It completes the client's pending write.
  bool open = true;
  bool slow = false;                                  // Each write waits for network::take_chunk().
  bool old_on_client = false, old_on_member = false;  // That side has loaded a newer certificate.
};

struct received {
  std::shared_ptr<connection> on;
  std::uint64_t id = 0;
  protocol::request_body body;

  template <class Request>
  [[nodiscard]] const Request& as() const {
    return std::get<Request>(body);
  }
};

// It answers hellos, pings and the requests for sessions and status by itself.
struct fake_member {
  enum class state { up, down, hung, closes };
  state is = state::up;
  bool takes_bulk = true;
  bool opens_sessions = true;  // Otherwise it leaves these requests to the test.
  protocol::welcome welcome{};
  log_index members_at{};
  std::uint64_t revision = 0;
  std::uint32_t partitions = 0;
  std::deque<received> asked{};  // The test has not taken these requests yet.
  std::vector<std::shared_ptr<connection>> connections{};
  unsigned dials = 0, statuses = 0, mores = 0;

  [[nodiscard]] std::ptrdiff_t open_connections() const {
    return std::count_if(connections.begin(), connections.end(), [](const auto& c) { return c->open; });
  }
  [[nodiscard]] received take() {
    REQUIRE(!asked.empty());
    received first = std::move(asked.front());
    asked.pop_front();
    return first;
  }
};

class network final : public confman_test::manual_loop {
 public:
  std::map<std::string, fake_member> members;             // The key is the host.
  std::map<std::string, std::vector<std::string>> names;  // A name stands for these hosts.
  std::uint64_t sessions = 0;
  random_source dice{1};

  [[nodiscard]] std::uint64_t random() override { return dice.next(); }
  [[nodiscard]] std::unique_ptr<byte_stream> make_stream() override {
    return std::make_unique<stream>(*this);
  }

  void answer(const received& to, protocol::answer_body body, failure error = {}, bool last = true) {
    send(to.on, {to.id, last, std::move(error), std::move(body)});
    run();
  }
  void take_chunk(const std::shared_ptr<connection>& c) {
    if (c->write) post(std::exchange(c->write, nullptr));
    run();
  }
  void cut(const std::shared_ptr<connection>& c) {
    c->open = false;
    wake(c);
  }
  void cut(fake_member& m, fake_member::state next = fake_member::state::up) {
    m.is = next;
    m.asked.clear();
    for (const std::shared_ptr<connection>& c : std::exchange(m.connections, {})) cut(c);
  }

 private:
  struct stream final : confman_test::client_stream {
    explicit stream(network& of) : net(of) {}

    void async_connect(const host_port& to, std::size_t first, std::shared_ptr<security>,
                       open_handler done) override {
      const std::vector<std::string> hosts =
          net.names.contains(to.host) ? net.names[to.host] : std::vector{to.host};
      count = hosts.size();
      for (std::size_t i = 0; i < count; ++i) {
        const std::string& host = hosts[(first + i) % count];
        if (!net.members.contains(host)) return;  // Its packets are dropped.
        fake_member& m = net.members[host];
        ++m.dials;
        if (m.is == fake_member::state::down) continue;
        c->reached = {host, to.port};
        m.connections.push_back(c);
        return (void)net.post([opened = std::move(done)] { opened({}); });
      }
      net.post([opened = std::move(done)] { opened({errc::unreachable, "Connection refused"}); });
    }
    [[nodiscard]] std::size_t address_count() const noexcept override { return count; }
    [[nodiscard]] host_port remote() override { return c->reached; }
    void async_read_some(const read_buffers& into, read_handler done) override {
      c->read = [this, room = into[0].empty() ? into[1] : into[0], got = std::move(done)] {
        const std::size_t size = c->answers.copy(room.data(), room.size());
        c->answers.erase(0, size);
        got(size != 0 ? std::error_code() : std::make_error_code(std::errc::connection_reset), size);
      };
      net.wake(c);
    }
    void async_write(std::string_view bytes, handler done) override {
      c->write = [this, bytes, written = std::move(done)] {
        net.receive(c, bytes);
        written({});
      };
      net.wake(c);
    }
    void close() noexcept override { net.cut(c); }
    [[nodiscard]] failure explain(std::error_code error) const override { return {error, "it was reset"}; }
    [[nodiscard]] bool certificate_replaced() const override { return c->old_on_client; }

    network& net;
    const std::shared_ptr<connection> c = std::make_shared<connection>();
    std::size_t count = 1;
  };

  void wake(const std::shared_ptr<connection>& c) {
    if (c->read && (!c->open || !c->answers.empty())) post(std::exchange(c->read, nullptr));
    if (c->write && (!c->open || !c->slow)) post(std::exchange(c->write, nullptr));
  }
  void send(const std::shared_ptr<connection>& c, const protocol::answer& what) {
    if (c->open) protocol::append_answer(c->answers, what);
    wake(c);
  }
  void receive(const std::shared_ptr<connection>& c, std::string_view bytes) {
    fake_member& m = members[c->reached.host];
    if (m.is == fake_member::state::closes) cut(c);
    while (!bytes.empty() && c->open && m.is == fake_member::state::up) {
      const auto rooms = c->requests.prepare();
      const std::span<char> room = rooms[0].empty() ? rooms[1] : rooms[0];
      const std::size_t size = bytes.copy(room.data(), room.size());
      bytes.remove_prefix(size);
      c->requests.commit(size);
      for (frame f; c->requests.next(f);) {
        protocol::request asked = *protocol::decode_request(f);
        serve(m, {c, asked.id, std::move(asked.body)});
      }
    }
  }
  void serve(fake_member& m, received&& r) {
    const protocol::welcome& w = m.welcome;
    const auto reply = [&](protocol::answer_body body) { send(r.on, {r.id, true, {}, std::move(body)}); };
    if (const auto* const hello = std::get_if<protocol::hello>(&r.body)) {
      r.on->hello = *hello;
      const bool follows = hello->follows && hello->cluster == w.replaces;
      if (!hello->cluster.empty() && hello->cluster != w.cluster && !follows)
        return send(r.on, {0, true, {errc::wrong_cluster, "this is " + w.cluster}});
      if (hello->bulk && !m.takes_bulk) return send(r.on, {0, true, {errc::busy, "too many connections"}});
      reply(w);
    } else if (std::holds_alternative<protocol::ping>(r.body)) {
      reply(protocol::pong{w.leader, m.revision, w.ready, protocol::incarnations_of(w.members), w.timeline,
                           m.members_at, r.on->old_on_member, m.partitions});
    } else if (std::holds_alternative<protocol::status>(r.body)) {
      ++m.statuses;
      protocol::status_answer told;
      told.node.id = w.member, told.node.leader = w.leader, told.node.members = w.members;
      told.ready = w.ready, told.timeline = w.timeline;
      reply(told);
    } else if (m.opens_sessions && std::holds_alternative<protocol::open_session>(r.body)) {
      reply(protocol::session_answer{{++sessions, 1}});
    } else if (std::holds_alternative<protocol::close_session>(r.body)) {
      reply(protocol::write_answer{});
    } else if (std::holds_alternative<protocol::more>(r.body)) {
      ++m.mores;
    } else if (!std::holds_alternative<protocol::cancel>(r.body)) {
      m.asked.push_back(std::move(r));
    }
  }
};

// It keeps the batches of a watch until the test takes them.
class kept_watch final : public watch_stream {
 public:
  using watch_stream::watch_stream;

  [[nodiscard]] std::vector<watch_batch> take_all() {
    const guard held = hold();
    std::vector<watch_batch> all;
    while (!batches_.empty()) all.push_back(pop());
    return all;
  }

 private:
  void notified(guard&) override {}
};

struct started_call {
  std::uint64_t number = 0;
  std::optional<protocol::answer> result{};

  [[nodiscard]] bool succeeded() const { return result && !result->error; }
  [[nodiscard]] bool failed_with(errc code) const { return result && result->error.code == code; }
};

// The members "a", "b" and "c" form the cluster "shop". The client is given the address of "a".
struct fixture : client_owner {
  fixture() {
    found("shop", 1, {"a", "b", "c"});
    o.addresses = {"a:1"};
  }
  fixture(const fixture&) = delete;
  virtual ~fixture() { crash(); }

  // Starts a cluster on these hosts. `history` determines its timeline and data directories.
  void found(const std::string& name, std::uint64_t history, const std::vector<std::string>& hosts,
             const std::string& replaces = {}) {
    configuration all;
    for (const std::string& host : hosts) {
      const auto id = static_cast<std::uint64_t>(host[0]) - 'a' + 1;
      all.incoming.push_back({node_id(id), incarnation_id(100 * history + id), host + ":1"});
    }
    for (std::size_t i = 0; i < hosts.size(); ++i)
      net.members[hosts[i]].welcome = {.member = all.incoming[i].id,
                                       .leader = all.incoming[0].id,
                                       .cluster = name,
                                       .ready = true,
                                       .members = all,
                                       .max_value_bytes = 1 << 20,
                                       .max_requests = 4096,
                                       .max_request_bytes = 4 << 20,
                                       .idle_timeout_ms = 120'000,
                                       .timeline = timeline_id(history),
                                       .replaces = replaces};
  }
  void cut_all(fake_member::state next = fake_member::state::up) {
    for (auto& [host, m] : net.members) net.cut(m, next);
  }
  // Breaks the member's connections, and gives the client time to reconnect.
  void interrupt(fake_member& m, fake_member::state next = fake_member::state::up) {
    net.cut(m, next);
    net.pass(1s);
  }
  void use_partitions(std::uint32_t count) {
    for (auto& [host, m] : net.members)
      m.welcome.partitioned = true, m.welcome.partitions = m.partitions = count;
  }
  void use_release_0_2() {
    for (auto& [host, m] : net.members) m.welcome.version = 1, m.welcome.timeline = {};
  }

  client_core& core() {
    if (!running) running = std::make_shared<client_core>(net, *this, o);
    return *running;
  }
  void crash() {
    if (running) std::exchange(running, nullptr)->shut_down();
    net.run();
  }

  const started_call& start(call_kind kind, protocol::request_body body, which_member target = {}) {
    started_call& made = calls.emplace_back(started_call{core().next_number()});
    auto call = std::make_shared<single_call>(
        kind, std::move(body), [&made](protocol::answer&& got) { made.result = std::move(got); });
    call->target = std::move(target);
    core().submit(made.number, std::move(call), {});
    net.run();
    return made;
  }
  const started_call& put(const std::string& key, const std::string& value) {
    return start(call_kind::write, protocol::write{command_kind::put, key, value});
  }
  const started_call& commit(const transaction& t) {
    return start(call_kind::write, protocol::commit{t.encoded()});
  }
  const started_call& get(const std::string& key) { return start(call_kind::read, protocol::get{key}); }
  const started_call& status(which_member of = {}) {
    return start(call_kind::local_read, protocol::status{}, std::move(of));
  }
  std::shared_ptr<kept_watch> watch(watch_options what) {
    auto made = std::make_shared<kept_watch>(core().shared_from_this());
    made->begin(std::move(what));
    net.run();
    return made;
  }

  void apply(const received& write) {
    const version at{term_t(1), log_index(++revision)};
    if (std::holds_alternative<protocol::commit>(write.body))
      return net.answer(write, protocol::commit_answer{{at, revision, 0, {}, {}, {}}});
    protocol::write_answer done;
    done.result.at = at;
    net.answer(write, done);
  }
  void refuse(const received& what, errc code) { net.answer(what, {}, failure(code)); }
  // Sends a watch a progress notice, or a put if `value` is not empty.
  void tell(const received& watching, std::uint64_t through, const std::string& value = {},
            bool anew = false) {
    protocol::watch_answer told;
    const version at{term_t(1), log_index(through)};
    if (!value.empty())
      told.batch.changes.push_back(
          {change_kind::put, at,
           map_entry::adopt(record::create("/k", value, {through, at, 1, 0, node_id(1)}, 1))});
    told.batch.through = through;
    told.batch.anew = told.batch.from_snapshot = anew;
    told.batch.timeline = net.members[watching.on->reached.host].welcome.timeline;
    net.answer(watching, std::move(told), {}, false);
  }
  // Takes the only request that any member has.
  [[nodiscard]] received only_request() {
    std::vector<received> all;
    for (auto& [host, m] : net.members)
      while (!m.asked.empty()) all.push_back(m.take());
    REQUIRE(all.size() == 1);
    return all[0];
  }
  [[nodiscard]] std::ptrdiff_t events_with(std::string_view text) const {
    return std::count_if(events.begin(), events.end(),
                         [text](const event& e) { return e.what.find(text) != std::string::npos; });
  }

  void on_event(event what) override { events.push_back(std::move(what)); }
  void on_learned(const cluster_memory& memory) override { learned = memory; }

  network net;
  fake_member &a = net.members["a"], &b = net.members["b"], &c = net.members["c"];
  client_options o;
  std::list<started_call> calls;
  std::vector<event> events;
  cluster_memory learned;
  std::uint64_t revision = 10;
  std::shared_ptr<client_core> running;
};

// The client learns of no other member.
struct only_a : fixture {
  only_a() { o.learn_members = false; }
};

using state = fake_member::state;

}  // namespace confman::detail::scripted
