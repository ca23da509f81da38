// A whole reader runs in virtual time, over byte streams to a member that speaks the client protocol.
#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/node/reader/reader_runtime.hpp"
#include "confman/detail/reader/member_feed.hpp"
#include "reader/state_bytes.hpp"
#include "unit/manual_loop.hpp"
#include "unit/map/entries.hpp"

namespace runtime_test {
namespace {

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;
using readers::cluster_identity;
using readers::instant;
using readers::link_id;

// The loop also plays the only member, which answers at every address.
class member_loop final : public confman_test::manual_loop, private readers::member_owner {
 public:
  member_loop() { suspend(1h); }  // The reader must not confuse its two clocks.
  ~member_loop() override { clear(); }

  bool post(std::function<void()> work) noexcept override { return after(0ms, std::move(work)), true; }
  std::uint64_t random() override { return 4; }
  std::unique_ptr<byte_stream> make_stream() override { return std::make_unique<stream>(*this); }

  void run(instant time) {
    for (const instant end = time_ + time; time_ < end; time_ += 1ms) {
      if (feed_) feed_->on_time(time_);
      manual_loop::run();
      advance(1ms);
    }
  }
  // Starts a member whose only key is written at `revision`. The member before it closes its connections.
  void start_member(const cluster_identity& cluster, std::uint64_t revision, const std::string& rate) {
    feed_.reset();
    for (const auto& each : std::exchange(connections_, {})) each.second->end();
    cluster_ = cluster;
    map_ = std::make_unique<map_state>();
    feed_ = std::make_unique<readers::member_feed>(*map_, cluster, readers::source_options{},
                                                   static_cast<member_owner&>(*this), nullptr, 1, time_);
    put_rate(revision, rate);
  }
  void put_rate(std::uint64_t revision, const std::string& rate) {
    map_->apply(map_test::make_entry(revision, map_test::command(command_kind::put, "/rate", rate)));
    map_->publish();
    feed_->on_change(time_);
  }
  void erase_nothing(std::uint64_t revision) {
    map_->apply(map_test::make_entry(revision, map_test::command(command_kind::erase, "/absent")));
    map_->publish();
  }

  std::string trace;  // It has each byte that the reader has sent, with its time.
  instant way_back = 1ms;
  bool clock_is_fast = false;  // The member overstates by a fifth how long it has held a request.
  bool old_release = false;    // Like release 0.2.0, the member proves no tickets.
  bool no_feed = false;        // The member's answers have another type than the reader expects.

 private:
  class stream final : public confman_test::client_stream {
   public:
    explicit stream(member_loop& on) : loop_(on), id_(++on.last_link_) {}
    void async_connect(const host_port&, std::size_t, std::shared_ptr<security>, open_handler done) override {
      const failure refused = loop_.feed_ ? failure() : failure(errc::unreachable);
      if (!refused) loop_.connections_[id_] = this;
      loop_.after(1ms, [refused, done = std::move(done)] { done(refused); });
    }
    void async_read_some(const read_buffers& into, read_handler done) override {
      into_ = into[0].empty() ? into[1] : into[0];
      reading_ = std::move(done);
      deliver();
    }
    void async_write(std::string_view bytes, handler done) override {
      loop_.trace += std::to_string(loop_.time_.count()) + std::string(bytes);
      loop_.after(1ms, [this, bytes, done = std::move(done)] {
        for (const char byte : bytes) {
          if (ended_) break;
          const auto room = requests_.prepare();
          (room[0].empty() ? room[1] : room[0])[0] = byte;
          requests_.commit(1);
          for (frame f; requests_.next(f);) loop_.serve(id_, *this, *protocol::decode_request(f));
        }
        done({});
      });
    }
    void close() noexcept override {
      if (loop_.connections_.erase(id_) != 0) loop_.feed_->on_gone(id_);
      end();
    }
    failure explain(std::error_code) const override { return {errc::unreachable, "reset"}; }

    void send(const protocol::answer& what) {
      protocol::append_answer(answers_, what);
      deliver();
    }
    void end() {
      ended_ = true;
      deliver();
    }
    std::uint64_t feed_request = 0;

   private:
    void deliver() {
      if (!reading_ || (answers_.empty() && !ended_)) return;
      const std::size_t size = answers_.copy(into_.data(), into_.size());
      answers_.erase(0, size);
      loop_.after(loop_.way_back, [size, done = std::exchange(reading_, nullptr)] {
        done(size == 0 ? make_error_code(errc::unreachable) : std::error_code(), size);
      });
    }
    host_port remote() override { return {}; }

    member_loop& loop_;
    const link_id id_;
    frame_reader requests_{1 << 16, 4096};
    std::string answers_;
    std::span<char> into_;
    read_handler reading_;
    bool ended_ = false;
  };

  void after(instant delay, std::function<void()> work) { at(now() + delay, std::move(work)); }
  void serve(link_id id, stream& from, const protocol::request& asked) {
    if (const auto* const hello = std::get_if<protocol::hello>(&asked.body)) {
      const bool fits = hello->cluster.empty() || hello->cluster == cluster_.name ||
                        (hello->follows && hello->cluster == cluster_.replaces);
      if (!fits) return from.send({0, true, failure(errc::wrong_cluster), protocol::nothing{}});
      protocol::welcome greeting;
      greeting.version = protocol::newest_version;
      greeting.member = node_id(1);
      return from.send({0, true, {}, greeting});
    }
    from.feed_request = asked.id;
    feed_->on_request(id, *readers::decode_request(std::get<protocol::feed>(asked.body).bytes), time_);
  }
  void answer(link_id reader, readers::feed_answer&& what) override {
    if (clock_is_fast) what.held_us += what.held_us / 5;
    if (old_release) {
      what.has_system_keys = false;
      what.page.proved = 0;
    }
    stream& to = *connections_.at(reader);
    if (no_feed) return to.send({to.feed_request, true, {}, protocol::nothing{}});
    to.send({to.feed_request, true, {}, protocol::carried_answer{encode(what)}});
  }
  void hang_up(link_id reader) override { connections_.extract(reader).mapped()->end(); }
  void prove() override {
    after(1ms, [this] { feed_->on_proof(true, time_); });
  }

  instant time_{0};  // This is the member's clock.
  cluster_identity cluster_;
  std::unique_ptr<map_state> map_;
  std::unique_ptr<readers::member_feed> feed_;
  std::map<link_id, stream*> connections_;
  link_id last_link_ = 0;
};

struct looped_reader final : reader_runtime::owner {
  explicit looped_reader(member_loop& on, std::string saved_file = {})
      : loop(on),
        file(std::move(saved_file)),
        runtime({.addresses = {"member:1"}, .cluster = "shop", .directory = "d"}, *this, 5) {
    std::optional<readers::saved_state> saved;
    if (!file.empty()) saved = *readers::state_of_bytes(file, "/");
    runtime.start(loop, std::move(saved));
  }
  ~looped_reader() { runtime.close(); }

  void send_write(const command_view&, write_handler done) override { sent.push_back(std::move(done)); }
  void send_commit(const transaction&, commit_handler) override {}
  failure last_client_failure() const override { return {}; }
  void pin_client(const cluster_identity& cluster) override { pinned = cluster; }
  void tell_client(const std::vector<std::string>& addresses) override { members = addresses; }
  void save(readers::state_to_save&& what) override {
    file.clear();
    const failure outcome =
        write_state(what, [this](std::string_view bytes) { return file += bytes, failure(); });
    loop.post([this, outcome] { runtime.on_saved(outcome); });
  }
  void publish(readers::core_status&& seen, bool is_ready) override {
    status = std::move(seen), ready = is_ready;
  }
  void report(readers::reader_event, severity, const failure&) override {}
  void report_refusal(const failure&) override {}
  void on_left() override { left = true; }
  void answer(link_id, readers::feed_answer&&) override {}
  void hang_up(link_id) override {}

  std::string rate() { return ready ? std::string(runtime.map().get("/rate")->value()) : "not ready"; }

  member_loop& loop;
  std::string file;
  std::vector<write_handler> sent;
  cluster_identity pinned;
  std::vector<std::string> members;
  readers::core_status status;
  bool ready = false, left = false;
  reader_runtime runtime;
};

struct pending_put final : write_operation {
  explicit pending_put(looped_reader& at, std::shared_ptr<lease_state> lease = nullptr) {
    live = std::move(lease);
    command = encode(map_test::command(command_kind::put, "/rate", "x"));
    at.runtime.accept(*this);
    at.runtime.settle();
  }
  void complete(std::error_code code, const apply_result&) override { outcome = code; }
  std::optional<std::error_code> outcome;
};

apply_result committed_at(std::uint64_t revision) {
  apply_result done;
  done.at.index = log_index(revision);
  done.revision = revision;
  return done;
}

// Returns the trace.
std::string live_through_restore() {
  const cluster_identity shop{"shop", cluster_id(1), timeline_id(1)};
  const cluster_identity successor{"shop-2", cluster_id(2), timeline_id(2), "shop"};
  member_loop loop;
  looped_reader r(loop);
  loop.run(300ms);
  CHECK(r.status.problem.code == errc::unreachable);
  loop.start_member(shop, 1, "1");
  loop.run(1s);
  CHECK(r.rate() == "1");
  CHECK(r.pinned == shop);
  CHECK(r.members == std::vector<std::string>{"member:1"});

  pending_put arrives(r), lost(r), unanswered(r);
  REQUIRE(r.sent.size() == 3);
  r.sent[0]({}, committed_at(2));
  r.sent[1]({}, committed_at(3));
  CHECK(!arrives.outcome);
  loop.put_rate(2, "2");
  loop.run(50ms);
  CHECK((arrives.outcome == std::error_code()));
  CHECK(!lost.outcome);

  loop.start_member(successor, 1000, "restored");
  loop.run(2s);
  CHECK(r.rate() == "restored");
  CHECK(r.pinned == successor);
  CHECK((lost.outcome == make_error_code(errc::outcome_unknown)));
  CHECK((unanswered.outcome == make_error_code(errc::outcome_unknown)));

  r.runtime.leave();
  CHECK(r.left);
  loop.put_rate(1001, "later");
  looped_reader again(loop, r.file);
  loop.run(500ms);
  CHECK(again.rate() == "later");
  return loop.trace;
}

TEST_CASE("runtime: a reader lives through a restore and a restart on a virtual loop, alike each time") {
  const std::string first = live_through_restore();
  CHECK(first.size() > 1000);
  CHECK((first == live_through_restore()));
}

TEST_CASE(
    "runtime: a reader explains an unexpected response, a refused lease, and a write that never arrives") {
  member_loop loop;
  loop.no_feed = true;
  loop.start_member({"shop", cluster_id(1), timeline_id(1)}, 1, "1");
  looped_reader r(loop);
  loop.run(300ms);
  CHECK(r.status.problem.code == errc::bad_frame);
  CHECK_MESSAGE(r.status.problem.what.find("matches no request") != std::string::npos, r.status.problem.what);
  loop.no_feed = false;
  loop.run(5s);
  pending_put lease(r, std::make_shared<lease_state>(10s)), missing(r);
  CHECK((lease.outcome == make_error_code(errc::not_a_member)));
  CHECK(lease.why.starts_with("a reader doesn't support leases, locks or ephemeral keys; nothing was done"));
  REQUIRE(r.sent.size() == 1);
  r.sent[0]({}, committed_at(2));
  loop.run(reader_options().request_timeout + 1s);
  CHECK((missing.outcome == make_error_code(errc::outcome_unknown)));
  CHECK(missing.why.starts_with("the write was committed as revision 2, but this reader didn't receive"));
  r.runtime.close();
}

struct pending_read final : read_operation {
  void complete(std::error_code code) override { outcome = code; }
  std::optional<std::error_code> outcome;
};

TEST_CASE("runtime: no request of a reader waits for a heartbeat") {
  member_loop loop;
  loop.start_member({"shop", cluster_id(1), timeline_id(1)}, 1, "1");
  looped_reader r(loop);
  loop.run(1100ms);
  pending_read read;
  std::optional<pending_put> write;
  SUBCASE("a linearizable read") {
    r.runtime.accept(read);
  }
  SUBCASE("a read of a revision, as a lock needs it") {
    loop.erase_nothing(2);
    read.mode = read_mode::applied_version;
    read.token.index = log_index(2);
    r.runtime.accept(read);
  }
  SUBCASE("a wait for a low age") {
    r.runtime.accept(read, 20ms);
  }
  SUBCASE("a write that changes no key") {
    write.emplace(r);
    loop.erase_nothing(2);
    r.sent.at(0)({}, committed_at(2));
  }
  r.runtime.settle();
  const std::optional<std::error_code>& outcome = write ? write->outcome : read.outcome;
  CHECK(!outcome);
  loop.run(4ms);  // Each way takes 1 ms, and so does the proof.
  CHECK((outcome == std::error_code()));
  r.runtime.close();
}

TEST_CASE("runtime: a linearizable read does not trust the age from a source that proves tickets") {
  member_loop loop;
  loop.clock_is_fast = true;
  loop.start_member({"shop", cluster_id(1), timeline_id(1)}, 1, "1");
  pending_read first, second, after_write;
  looped_reader r(loop);
  const auto begin_read = [&](pending_read& read, instant then) {
    r.runtime.accept(read);
    r.runtime.settle();
    loop.run(then);
  };
  loop.run(1100ms);
  begin_read(first, 150ms);  // The member then holds the next request for this long.
  loop.way_back = 20ms;
  begin_read(second, 4ms);
  loop.put_rate(2, "2");  // The answer to the second read is under way, and lacks this write.
  begin_read(after_write, 25ms);
  CHECK((second.outcome && r.rate() == "1"));
  CHECK(!after_write.outcome);
  loop.run(100ms);
  CHECK((after_write.outcome == std::error_code() && r.rate() == "2"));
}

TEST_CASE("runtime: below a source of release 0.2.0, the age completes a linearizable read") {
  member_loop loop;
  loop.old_release = true;
  loop.start_member({"shop", cluster_id(1), timeline_id(1)}, 1, "1");
  pending_read read;
  looped_reader r(loop);
  loop.run(1100ms);
  r.runtime.accept(read);
  r.runtime.settle();
  CHECK(!read.outcome);
  loop.run(1s);
  CHECK((read.outcome == std::error_code()));
}

}  // namespace
}  // namespace runtime_test
