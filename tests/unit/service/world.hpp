// These fakes run the client service in virtual time: a loop, streams, and a member with a real map_state.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/service/service.hpp"
#include "unit/manual_loop.hpp"
#include "unit/map/entries.hpp"

namespace service_test {

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;
namespace p = confman::detail::protocol;

// This loop counts processor time. Posted work waits behind the timers that are due, so it cannot starve
// them.
class metered_loop final : public confman_test::manual_loop {
 public:
  bool post(std::function<void()> work) noexcept override { return at(now(), std::move(work)), true; }
  std::chrono::nanoseconds cpu_time() const noexcept override { return ++cpu_readings, used; }
  std::uint64_t random() override { return 4; }
  std::unique_ptr<byte_stream> make_stream() override { return streams ? streams() : nullptr; }

  void compute(std::chrono::nanoseconds time) { advance(time), used += time; }

  std::function<std::unique_ptr<byte_stream>()> streams;  // A test with a real client sets this.
  std::chrono::nanoseconds used{};
  mutable std::size_t cpu_readings = 0;
};

// This is the client's end of a connection.
struct test_peer {
  explicit test_peer(metered_loop& on) : loop(on) {}

  void send_bytes(std::string_view bytes) {
    if (taken == input.size()) input.clear(), taken = 0;
    input += bytes;
    if (waiting) loop.post([done = std::exchange(waiting, nullptr)] { done({}); });
  }
  void send(std::uint64_t id, const p::request_body& body) {
    std::string bytes;
    p::append_request(bytes, id, body);
    send_bytes(bytes);
  }
  std::uint64_t send(const p::request_body& body) { return send(++last_id, body), last_id; }
  void hang_up() { ended = true, send_bytes({}); }

  std::optional<p::answer> await(std::uint64_t id, std::chrono::milliseconds limit = 3s) {
    for (const loop_time end = loop.now() + limit; loop.now() < end; loop.pass(1ms)) {
      const auto found = std::find_if(answers.begin(), answers.end(), [id](auto& a) { return a.id == id; });
      if (found == answers.end()) continue;
      p::answer got = std::move(*found);
      answers.erase(found);
      return got;
    }
    return std::nullopt;
  }
  p::answer ask(const p::request_body& body) { return await(send(body)).value(); }
  template <class Body>
  Body next(std::uint64_t id) {
    p::answer got = await(id).value();
    REQUIRE_MESSAGE(!got.error, got.error.what);
    REQUIRE(std::holds_alternative<Body>(got.body));
    return std::get<Body>(std::move(got.body));
  }
  template <class Body>
  Body ask_more(std::uint64_t id) {
    send(id, p::more{});
    return next<Body>(id);
  }
  template <class Request>
  typename Request::answer_type must(const Request& request) {
    return next<typename Request::answer_type>(send(request));
  }
  // Takes the first answer to a request that stays open, and returns the request's id.
  template <class Request>
  std::uint64_t start(const Request& request) {
    (void)must(request);
    return last_id;
  }

  void receive(std::string_view bytes) {
    output += bytes;
    while (output.size() >= frame_header_bytes) {
      std::size_t size = 0;
      for (std::size_t i = 4; i-- != 0;) size = size << 8 | static_cast<unsigned char>(output[i]);
      if (output.size() < frame_header_bytes + size) return;
      largest = std::max(largest, frame_header_bytes + size);
      p::answer got = *p::decode_answer(
          {frame_kind::message, std::string_view(output).substr(frame_header_bytes, size), {}});
      output.erase(0, frame_header_bytes + size);
      ++received;
      on_answer ? on_answer(got) : answers.push_back(std::move(got));
    }
  }

  metered_loop& loop;
  std::optional<tls_identity> identity;
  std::string input, output;
  std::size_t taken = 0, received = 0, largest = 0, reads = 0, writes = 0;
  byte_stream::handler waiting;
  std::list<p::answer> answers;
  std::function<void(const p::answer&)> on_answer;
  std::uint64_t last_id = 0;
  bool ended = false, closed = false;
  bool has_old_certificate = false;  // The member has loaded a newer one since the handshake.
  bool uses_other_authority = false;
};

// A read or write costs 5 µs and a nanosecond per byte, and a TLS handshake costs 3 ms.
class memory_stream final : public byte_stream {
 public:
  explicit memory_stream(test_peer& of) : peer_(of) {}

  void async_connect(const host_port&, std::size_t, std::shared_ptr<security>, open_handler) override {}
  void async_read_some(const read_buffers&, read_handler) override {}
  void async_write(std::string_view, handler) override {}
  void async_accept(std::shared_ptr<security> tls, open_handler done) override {
    peer_.loop.post([this, secure = tls != nullptr, opened = std::move(done)] {
      peer_.loop.compute(secure ? 3ms : 0ms);
      opened({});
    });
  }
  const tls_identity* peer() const noexcept override { return peer_.identity ? &*peer_.identity : nullptr; }
  bool certificate_replaced() const override { return peer_.has_old_certificate; }
  bool uses_other_authority() const override { return peer_.uses_other_authority; }
  host_port remote() override { return {"10.0.0.7", 1}; }
  bool writable() const noexcept override { return true; }
  bool has_unread_bytes() override { return peer_.taken != peer_.input.size(); }
  void async_wait_readable(handler done) override {
    CHECK_FALSE(static_cast<bool>(peer_.waiting));
    peer_.waiting = std::move(done);
    if (has_unread_bytes() || peer_.ended) peer_.send_bytes({});
  }
  std::size_t read_now(std::span<char> into, std::error_code& error) override {
    const std::size_t size = peer_.input.copy(into.data(), into.size(), peer_.taken);
    peer_.taken += size;
    ++peer_.reads;
    peer_.loop.compute(5us + std::chrono::nanoseconds(size));
    if (size == 0 && peer_.ended) error = std::make_error_code(std::errc::connection_reset);
    return size;
  }
  bool write_now(std::string_view& bytes, std::error_code&) override {
    ++peer_.writes;
    peer_.loop.compute(5us + std::chrono::nanoseconds(bytes.size()));
    peer_.receive(std::exchange(bytes, {}));
    return true;
  }
  void async_finish(handler done) override {
    CHECK_FALSE(static_cast<bool>(peer_.waiting));
    peer_.loop.post([finished = std::move(done)] { finished({}); });
  }
  void close() noexcept override { peer_.closed = true, peer_.send_bytes({}); }
  void abort() noexcept override { close(); }
  failure explain(std::error_code error) const override { return {error, "lost"}; }

 private:
  test_peer& peer_;
};

// It overrides only what release 0.2.0 has declared.
class unused_security final : public security {
  std::unique_ptr<secure_channel> make_channel(side) override { return nullptr; }
  tls_identity self() const override { return {}; }
  tls_stage stage() const noexcept override { return tls_stage::accept; }
  expiry_times expiry() const override { return {}; }
  failure reload() override { return {}; }
  std::shared_ptr<void> observe(std::function<void(const event&)>) override { return nullptr; }
};

// It answers in batches, at each full millisecond.
class fake_member final : public service::served_map {
 public:
  explicit fake_member(metered_loop& on) : loop_(on) {
    map.set_timeline(timeline_id(7));
    (void)put("/start", "");
  }

  apply_result apply(const command_view& command) {
    const apply_result done = map.apply(map_test::make_entry(map.applied().index.value() + 1, command));
    map.publish();
    if (command.kind == command_kind::live_open) fence_base_ = done.previous_revision;
    while (!barriers_.empty() && barriers_.begin()->first <= map.revision())
      loop_.post([reached = barriers_.extract(barriers_.begin()).mapped()] { reached({}); });
    return done;
  }
  std::uint64_t put(std::string_view key, std::string_view value) {
    return apply(map_test::command(command_kind::put, key, value)).revision;
  }
  apply_result apply_items(const transaction& t) {
    return apply(map_test::command(command_kind::transaction, {}, t.encoded()));
  }
  std::uint64_t open_session() {
    command_view open;
    open.kind = command_kind::session_open;
    open.time_to_live_ms = 60'000;
    return apply(open).revision;
  }
  void raise_to_system_keys() { (void)apply(map_test::raising_command(system_keys_format)); }
  apply_result apply_live(command_kind kind, const std::vector<std::uint64_t>& numbers,
                          std::chrono::milliseconds time_to_live = {}) {
    const std::string value = pack_numbers(numbers);
    command_view command = map_test::command(kind, {}, value);
    command.time_to_live_ms = static_cast<std::uint64_t>(time_to_live.count());
    return apply(command);
  }

  map_reader& state() override { return map; }
  bool ready() const override { return is_ready; }
  node_status status() const override { return shown; }
  void report(event what) override { events.push_back(std::move(what)); }
  timeline_id timeline() const override { return map.timeline(); }
  std::string replaces() const override { return "old"; }
  cluster_id cluster() const override { return cluster_id(9); }
  std::shared_ptr<service::served_partitions> partitions() override { return host; }
  metrics measure() const override { return {}; }
  void count_refused_write(std::error_code) override {}
  bool hosts_write() const noexcept override { return busy; }
  result<std::vector<change>> history(std::string_view key) const override { return map.history(key); }
  result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                       std::string_view prefix) const override {
    return map.diff(from, to, prefix);
  }
  result<transaction> revert(std::string_view, std::uint64_t) const override { return transaction(); }

  void read_barrier(consistency freshness, std::function<void(std::error_code)> done) override {
    if (lacks_majority) return later([done] { done(errc::timed_out); });
    if (catch_up) later(std::exchange(catch_up, {}));
    if (freshness.token.index.value() <= map.revision()) return later([done] { done({}); });
    barriers_.emplace(freshness.token.index.value(), std::move(done));
  }
  // To keep floods quick, it only records the write.
  void write(command_kind, std::string_view key, std::string_view, std::uint64_t, const once&,
             std::uint64_t after, write_done done) override {
    loop_.compute(write_cost);
    written.emplace_back(key, after);
    commit_later([done] { done({}, {}); });
  }
  void commit(const transaction& t, const once&, std::uint64_t after, commit_done done) override {
    written.emplace_back("commit", after);
    later([this, t, done] {
      const apply_result applied = apply_items(t);
      commit_result outcome;
      outcome.revision = applied.revision;
      done(applied.code, outcome);
    });
  }

  bool offers_leases() const override { return has_leases; }
  std::size_t client_leases() const override { return map.live().size(); }
  result<service::lease_row> find_lease(std::uint64_t id) const override {
    const live_session_row* const row = map.live().find(id);
    if (row == nullptr) return failure(errc::session_expired);
    return service::lease_row{row->incarnation.value(), std::chrono::milliseconds(row->time_to_live_ms),
                              fence_base_, row->revoked};
  }
  failure check_time_to_live(std::chrono::milliseconds time_to_live) const override {
    return time_to_live < 1s ? failure(errc::bad_option) : failure();
  }
  void open_lease(std::uint64_t verifier, std::chrono::milliseconds time_to_live, write_done done) override {
    later([this, verifier, time_to_live, done] {
      done({}, apply_live(command_kind::live_open, {verifier, 9}, time_to_live));
    });
  }
  void renew_leases(std::vector<service::lease_key> leases, renewal_done done) override {
    ++renewal_batches;
    CHECK(leases.size() <= p::max_renewals);
    std::vector<std::uint64_t> alive;
    for (const service::lease_key& each : leases)
      if (const auto row = find_lease(each.id); row && row->verifier == each.verifier && !row->revoked)
        alive.push_back(each.id);
    later([done, alive, code = renewal_error] { done(code, alive); });
  }
  void close_lease(std::uint64_t id, write_done done) override {
    later([this, id, done] { done({}, apply_live(command_kind::live_end, {id})); });
  }
  void revoke_lease(std::uint64_t id, write_done done) override {
    if (revocation_error) return later([this, done] { done(revocation_error, {}); });
    later([this, id, done] { done({}, apply_live(command_kind::live_revoke, {id})); });
  }
  void lock(std::shared_ptr<service::lock_request> request) override {
    request->done({}, std::make_shared<eternal_lock>());
  }

  std::int64_t wall_time() const override { return 1; }
  bool is_old(node_id, format_number) const override { return false; }
  void send_control(node_id, std::string) override {}
  void show(const control::figures& figures) override { shown_figures = figures; }
  void is_decided(const once& token, std::function<void(std::error_code, bool)> done) override {
    read_barrier(linearizable, [this, token, done](std::error_code code) {
      done(code, !code && token.session != 0 && !map.sessions().awaits(token.session, token.sequence));
    });
  }

  void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
               write_done done) override {
    command_view command = map_test::command(kind, {}, {});
    command.session = id;
    command.time_to_live_ms = static_cast<std::uint64_t>(time_to_live.count());
    commit_later(
        [this, command, done] { lacks_majority ? done(errc::no_leader, {}) : done({}, apply(command)); });
  }
  void change_members(std::vector<member_change>, bool, cluster_done) override {}
  void transfer_leadership(node_id, cluster_done) override {}
  void take_snapshot(std::string, cluster_done) override {}

  map_state map{history_limits{1000, 1 << 20, 16 << 20}};
  std::shared_ptr<service::served_partitions> host;
  node_status shown;
  control::figures shown_figures;
  std::vector<event> events;
  std::vector<std::pair<std::string, std::uint64_t>> written;  // Each write has its key and its `after`.
  std::chrono::nanoseconds write_cost = 5us;
  std::chrono::milliseconds raft_round{};  // A plain write or a change of a session takes this much longer.
  std::function<void()> catch_up;          // The next read barrier applies what this member lacks.
  std::error_code renewal_error;
  std::size_t renewal_batches = 0;
  bool busy = false;
  bool lacks_majority = false;
  std::error_code revocation_error;
  bool is_ready = true;
  bool has_leases = true;

 private:
  class eternal_lock final : public service::client_lock {
    std::uint64_t fence() const noexcept override { return 1; }
    std::string_view place() const noexcept override { return "/place"; }
    std::uint64_t revision() const noexcept override { return 1; }
    std::chrono::nanoseconds time_to_live() const noexcept override { return 10s; }
    std::chrono::nanoseconds left() const noexcept override { return 10s; }
  };

  void later(std::function<void()> work) {
    loop_.at(std::chrono::floor<std::chrono::milliseconds>(loop_.now()) + 1ms, std::move(work));
  }

  void commit_later(std::function<void()> work) {
    loop_.at(std::chrono::floor<std::chrono::milliseconds>(loop_.now()) + 1ms + raft_round, std::move(work));
  }

  metered_loop& loop_;
  std::multimap<std::uint64_t, std::function<void(std::error_code)>> barriers_;
  std::uint64_t fence_base_ = 0;
};

inline const p::hello bulk_hello{2, 1, {}, true};
inline const p::hello old_hello{1, 1};

struct served_world {
  explicit served_world(const std::function<void(options&)>& change = {},
                        std::shared_ptr<service::served_partitions> host = nullptr) {
    settings.self = 1;
    settings.cluster = "new";
    settings.max_value_bytes = max_large_value_bytes;
    settings.watch_history_bytes = 1 << 20;
    settings.clients.roles["writer"] = {{}, {"/"}};
    if (change) change(settings);
    backend.shown.running = true;
    backend.host = std::move(host);
    front.emplace(loop, backend, settings, "", counters);
  }
  ~served_world() {
    for (test_peer& each : peers) each.on_answer = nullptr;
    front->end();
    front->finish();
    loop.pass(1s);
    loop.clear();
  }

  test_peer& dial(const p::hello& hello = {}, const std::string& role = {}) {
    test_peer& peer = peers.emplace_back(loop);
    if (!role.empty()) peer.identity = tls_identity{"new", {}, role, {}};
    front->accept(std::make_unique<memory_stream>(peer));
    peer.send(0, hello);
    return peer;
  }
  test_peer& connect(const p::hello& hello = {}, const std::string& role = {}) {
    test_peer& peer = dial(hello, role);
    (void)peer.next<p::welcome>(0);
    return peer;
  }
  // Opens a lease of a plain client directly in the map.
  p::lease_name add_lease(std::uint64_t seed) {
    const p::lease_secret secret{seed, 1};
    return {
        backend.apply_live(command_kind::live_open, {service::lease_verifier(secret, ""), 9}, 10s).revision,
        secret};
  }

  metered_loop loop;
  std::list<test_peer> peers;
  fake_member backend{loop};
  options settings;
  connection_counters counters;
  std::optional<service::server> front;
};

[[nodiscard]] inline p::write put_of(std::string key, std::size_t bytes = 100) {
  return {command_kind::put, std::move(key), std::string(bytes, 'x')};
}

}  // namespace service_test
