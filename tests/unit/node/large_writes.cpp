// Tests how a member sends large values: round trips, limits, failures and cancellation.
#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/node/large_write.hpp"
#include "unit/group/group.hpp"

namespace confman::testing {
namespace {

using namespace confman::detail;

// Returns a value of this many pieces. The last one is short, and no two are equal.
std::string value_in_pieces(std::size_t pieces) {
  std::string value((pieces - 1) * max_piece_bytes + 1000, 'a');
  for (std::size_t i = 0; i < value.size(); i += 997) value[i] = static_cast<char>('b' + i % 23);
  return value;
}

// This class does for an upload_queue what a node does.
class uploading_node final : private request_receiver, private upload_port {
 public:
  explicit uploading_node(driven& member, tick_count timeout = 1000)
      : queue(std::in_place, static_cast<upload_port&>(*this), member.options, timeout), member_(member) {}
  ~uploading_node() {
    if (member_.g) member_->stop();
    for (node_request* const request : requests_) request->discard();
    queue.reset();
  }

  test_write& put(const std::string& value, std::string key = "/large", prepared_write what = {}) {
    return put(shared_bytes::copy(value), std::move(key), std::move(what));
  }
  test_write& put(shared_bytes value, std::string key, prepared_write what = {}) {
    test_write& user = users_.emplace_back();
    user.id = users_.size();
    what.key = std::move(key);
    what.value = std::move(value);
    what.last.author = member_.options.raft.self;
    send_always(*new large_write(*queue, user, std::move(what), user.id));
    return user;
  }
  void cancel(const test_write& write) {
    member_->cancel(write.id, std::make_error_code(std::errc::operation_canceled));
    queue->cancel(write.id, std::make_error_code(std::errc::operation_canceled));
  }
  bool deliver() {
    const bool any = !requests_.empty();
    for (; !requests_.empty(); requests_.pop_front()) requests_.front()->deliver(*this);
    return any;
  }
  void run_alone() {
    while (deliver()) member_.settle();
  }
  // Returns how many one-way trips the write has taken.
  int run(driven_cluster& cluster, const test_write& write) {
    int trips = 0;
    for (; write.waits() && trips < 1000; ++trips) {
      deliver();
      time_ += std::chrono::milliseconds(20);
      cluster.round();
    }
    return trips;
  }

  std::optional<upload_queue> queue;
  bool running = true;
  std::size_t submitted = 0;
  // If this function returns true, the entry is not submitted to the group.
  std::function<bool(write_operation&, const command_view&)> intercept;

 private:
  void send_always(node_request& request) override { requests_.push_back(&request); }
  [[nodiscard]] bool accepts_entries() const override { return running; }
  void submit_entry(write_operation& entry) override {
    ++submitted;
    if (!intercept || !intercept(entry, *decode(entry.command))) member_->submit(entry);
  }
  [[nodiscard]] tick_count group_ticks() override { return member_->now(); }
  [[nodiscard]] std::chrono::microseconds steady_time() const override { return time_; }

  void accept(write_operation&) override {}
  void accept(read_operation&) override {}
  void accept(cluster_operation&) override {}
  void accept_cancel(std::uint64_t) override {}

  driven& member_;
  std::deque<node_request*> requests_;
  std::deque<test_write> users_;
  std::chrono::microseconds time_{0};
};

bool is_piece_number(const command_view& command, std::size_t number) {
  return command.kind == command_kind::upload_piece && command.offset == number * max_piece_bytes;
}

TEST_CASE("large writes: a value within the window takes as many round trips as a small one") {
  for (const std::uint64_t through : {1u, 2u}) {
    CAPTURE(through);
    elected_cluster c;
    uploading_node node(c[through]);
    const std::string value = value_in_pieces(initial_upload_window - 1);
    const test_write& put = node.put(value);
    CHECK(node.run(c, put) <= (through == 1 ? 3 : 5));  // The last round only applies the entries.
    CHECK(put.ended_with({}));
    CHECK(node.submitted == initial_upload_window);
    CHECK((c[through].value("/large") == value));
    CHECK(put.result.revision == c[through].map.get("/large")->modify_revision());
  }
}

TEST_CASE("large writes: no append has two pieces, so a heartbeat never waits for more") {
  elected_cluster c;
  std::size_t largest = 0;
  c.lost = [&](const message& m) {
    if (const auto* const append = std::get_if<append_request>(&m.body))
      largest = std::max(largest, append->entries.size());
    return false;
  };
  uploading_node node(c[1]);
  const test_write& put = node.put(value_in_pieces(6));
  node.run(c, put);
  CHECK(put.ended_with({}));
  CHECK(largest == 2);  // The short last piece travels with the write.
}

TEST_CASE("large writes: all writes share one window, and take turns in it") {
  const auto d = lone_leader();
  uploading_node node(*d);
  const test_write &huge = node.put(value_in_pieces(24), "/huge"), &modest = node.put(value_in_pieces(3));
  node.deliver();
  CHECK(node.submitted == initial_upload_window);
  test_write small("/small", "v");
  d->submit_and_settle(small);
  CHECK((small.ended_with({}) && modest.ended_with({}) && huge.waits()));
  CHECK_FALSE(d->value("/huge"));
  node.run_alone();
  CHECK(huge.ended_with({}));
  CHECK(node.queue->window().in_flight() == 0);
}

TEST_CASE("large writes: more of them than the cluster has room for do not evict each other") {
  const auto d = lone_leader();
  uploading_node node(*d);
  const std::string value = value_in_pieces(2);
  std::vector<const test_write*> all(max_uploads + 6);
  for (const test_write*& put : all) put = &node.put(value);
  while (node.deliver()) {
    REQUIRE(node.queue->window().in_flight() <= max_upload_window);
    d->settle();
    REQUIRE(d->map.memory().uploads <= upload_queue::max_active);
  }
  CHECK(std::all_of(all.begin(), all.end(), [](const test_write* put) { return put->ended_with({}); }));
  CHECK(node.submitted == 3 * all.size());
}

TEST_CASE("large writes: they leave room in small quotas, and are refused beyond them") {
  const auto d = lone_leader([](group_options& o) {
    o.raft.max_uncommitted_bytes = 3 * max_piece_bytes;
    o.max_waiting = 2;
  });
  uploading_node node(*d);
  const std::string value = value_in_pieces(4);
  const test_write &first = node.put(value), &second = node.put(value), &third = node.put(value);
  while (node.deliver()) {
    test_write small("/small", "v");
    d->submit_and_settle(small);
    CHECK(small.ended_with({}));
  }
  CHECK((first.ended_with({}) && second.ended_with({}) && third.ended_with(errc::busy)));
}

TEST_CASE("large writes: the bytes that are sent at once, and those that wait, are limited") {
  const auto d = lone_leader();
  uploading_node node(*d);
  std::set<std::string> sending;
  node.intercept = [&](write_operation&, const command_view& command) {
    sending.emplace(command.key);
    return true;
  };
  const shared_bytes value = shared_bytes::copy(std::string(max_upload_bytes / 32, 'v'));
  std::vector<const test_write*> all;
  all.reserve(33);
  for (int i = 0; i < 33; ++i) all.push_back(&node.put(value, "/" + std::to_string(i)));
  node.deliver();
  CHECK(sending.size() == upload_queue::max_active_bytes / value.size());
  CHECK((all[31]->waits() && all[32]->ended_with(errc::busy)));
  node.cancel(*all[31]);
  const test_write& next = node.put(value, "/next");
  node.deliver();
  CHECK(next.waits());
}

TEST_CASE("large writes: a leader with little room slows a follower's window down") {
  elected_cluster c([](group_options& o) {
    if (o.raft.self == node_id(1)) o.raft.max_uncommitted_bytes = max_piece_bytes;
  });
  uploading_node node(c[2]);
  const std::string value = value_in_pieces(8);
  const test_write& put = node.put(value);
  node.run(c, put);
  CHECK(put.ended_with({}));
  CHECK((c[2].value("/large") == value));
}

TEST_CASE("large writes: a full map costs no log entry") {
  const auto d = lone_leader([](group_options& o) { o.max_state_bytes = max_piece_bytes; });
  uploading_node node(*d);
  const log_index before = d->g->core().log().last_index();
  const test_write& put = node.put(value_in_pieces(4));
  node.run_alone();
  CHECK(put.ended_with(errc::state_full));
  CHECK(d->g->core().log().last_index() == before);
}

TEST_CASE("large writes: an upload continues under a new leader, wherever the old one fails") {
  const std::string value = value_in_pieces(4);
  for (int trips = 0; trips < 4; ++trips) {
    CAPTURE(trips);
    led_by_one c;
    uploading_node node(c[2]);
    const test_write& put = node.put(value);
    node.deliver();
    for (int i = 0; i < trips; ++i) c.round();
    c.isolate(1);
    c.elect(3);
    c.tick(3);
    node.run(c, put);
    CHECK(put.ended_with({}));
    CHECK((c[3].value("/large") == value));
    CHECK(c[3].map.get("/large")->key_version() == 1);
  }
}

TEST_CASE("large writes: one in a session restarts after an eviction, and has one effect") {
  const auto d = lone_leader();
  test_write open;
  command_view command;
  command.kind = command_kind::session_open;
  command.time_to_live_ms = 60'000;
  open.command = encode(command);
  d->submit_and_settle(open);
  prepared_write once;
  once.last.session = open.result.revision;
  once.last.sequence = once.last.acknowledged = 1;
  once.repeatable = true;

  uploading_node node(*d);
  std::deque<test_write> others;
  node.intercept = [&](write_operation&, const command_view& entry) {
    for (std::size_t i = others.size(); entry.kind == command_kind::put && i < max_uploads; ++i) {
      command_view piece = entry;
      piece.kind = command_kind::upload_piece;
      piece.session = 0;
      piece.upload = 1000 + i;
      piece.value = "x";
      piece.total_bytes = 2;
      others.emplace_back().command = encode(piece);
      d->g->submit(others.back());
    }
    return false;
  };
  const std::string value = value_in_pieces(3);
  const test_write& put = node.put(value, "/large", once);
  node.run_alone();
  CHECK(put.ended_with({}));
  CHECK(node.submitted == 4 + 1 + 4);
  const test_write& again = node.put(value, "/large", once);
  node.run_alone();
  CHECK((again.ended_with({}) && again.result.revision == put.result.revision));
  CHECK((d->value("/large") == value));
}

TEST_CASE("large writes: a failed piece means that the write was not applied, and says why") {
  struct example {
    errc piece, told;
  };
  for (const example& e :
       {example{errc::busy, errc::busy}, example{errc::outcome_unknown, errc::no_leader},
        example{errc::stopped, errc::stopped}, example{errc::upload_expired, errc::upload_expired}}) {
    const auto d = lone_leader();
    uploading_node node(*d);
    node.intercept = [&](write_operation& entry, const command_view& command) {
      if (!is_piece_number(command, 1)) return false;
      entry.complete(e.piece, {});
      return true;
    };
    const test_write& put = node.put(value_in_pieces(4));
    node.run_alone();
    CHECK(put.ended_with(e.told));
    CHECK(node.submitted <= 12);
    CHECK_FALSE(d->value("/large"));
  }
}

TEST_CASE("large writes: once the last entry is sent, only its result counts") {
  const auto d = lone_leader();
  uploading_node node(*d);
  const std::string value = value_in_pieces(2);
  SUBCASE("it times out") {
    const test_write& put = node.put(value);
    node.deliver();
    d->tick(1010);
    CHECK(put.ended_with(errc::outcome_unknown));
    d->settle();
    CHECK((d->value("/large") == value));
  }
  SUBCASE("the member begins to stop") {
    write_operation* last = nullptr;
    node.intercept = [&](write_operation& entry, const command_view& command) {
      if (command.kind == command_kind::put) last = &entry;
      return last != nullptr;
    };
    const test_write& put = node.put(value);
    node.deliver();
    d->settle();
    node.running = false;
    node.deliver();
    CHECK(put.waits());
    REQUIRE(last != nullptr);
    if (last) d->g->submit(*last);
    d->settle();
    CHECK(put.ended_with({}));
  }
  SUBCASE("a piece is in doubt") {
    for (const bool arrives : {true, false}) {
      test_write copy;
      write_operation* piece = nullptr;
      node.intercept = [&](write_operation& entry, const command_view& command) {
        if (!is_piece_number(command, 1)) return false;
        piece = &entry;
        copy.command = entry.command;
        if (arrives) d->g->submit(copy);
        return true;
      };
      const test_write& put = node.put(value);
      node.deliver();
      REQUIRE(piece != nullptr);
      if (piece) piece->complete(errc::outcome_unknown, {});
      CHECK(put.waits());
      d->settle();
      CHECK(put.ended_with(arrives ? std::error_code() : errc::no_leader));
    }
  }
}

TEST_CASE("large writes: the timeout counts from the last progress") {
  const auto d = lone_leader();
  uploading_node node(*d, 100);
  std::deque<write_operation*> link;
  node.intercept = [&](write_operation& entry, const command_view&) { return link.push_back(&entry), true; };
  const test_write& put = node.put(value_in_pieces(4));
  node.deliver();
  for (; !link.empty(); link.pop_front()) {
    d->g->submit(*link.front());
    d->tick(80);
    d->settle();
  }
  CHECK(put.ended_with({}));
}

TEST_CASE("large writes: without a leader, those that wait fail as soon as those in flight") {
  driven_cluster c(3);
  c.lost = [](const message&) { return true; };
  uploading_node node(c[1], 40);
  const std::string value = value_in_pieces(2);
  std::vector<const test_write*> all(20);
  for (const test_write*& put : all) put = &node.put(value);
  for (int i = 0; i < 45; ++i) node.deliver(), c.tick();
  for (const test_write* put : all) CHECK(put->ended_with(errc::no_leader));
}

TEST_CASE("large writes: they succeed in whatever order their entries reach the log") {
  const std::string value = value_in_pieces(6);
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    random_source dice(seed);
    const auto d = lone_leader();
    uploading_node node(*d);
    std::vector<write_operation*> link;
    node.intercept = [&](write_operation& entry, const command_view&) {
      return link.push_back(&entry), true;
    };
    const test_write& put = node.put(value);
    for (node.deliver(); !link.empty(); node.deliver()) {
      std::swap(link[dice.below(link.size())], link.back());
      d->g->submit(*link.back());
      link.pop_back();
      if (link.empty() || dice.below(2) == 0) d->settle();
    }
    CHECK(put.ended_with({}));
    CHECK((d->value("/large") == value));
    CHECK(node.submitted <= 3 * 7);
  }
}

TEST_CASE("large writes: all entries are the client's, and only the last one has an order") {
  const auto d = lone_leader();
  uploading_node node(*d);
  std::vector<std::uint64_t> orders;
  node.intercept = [&](write_operation& entry, const command_view&) {
    CHECK(entry.client);
    orders.push_back(entry.after);
    entry.complete({}, {});
    return true;
  };
  prepared_write ordered;
  ordered.client = true;
  ordered.after = 7;
  const test_write& put = node.put(value_in_pieces(2), "/large", ordered);
  node.deliver();
  CHECK(put.ended_with({}));
  CHECK(orders == std::vector<std::uint64_t>{0, 0, 7});
}

TEST_CASE("large writes: the group may repeat a piece, but the last entry only if the caller allows it") {
  for (const bool allowed : {false, true}) {
    const auto d = lone_leader();
    uploading_node node(*d);
    std::vector<bool> repeatable;
    node.intercept = [&](write_operation& entry, const command_view&) {
      repeatable.push_back(entry.repeatable);
      return false;
    };
    prepared_write what;
    what.repeatable = allowed;
    (void)node.put(value_in_pieces(2), "/large", what);
    node.run_alone();
    CHECK(repeatable == std::vector<bool>{true, true, allowed});
  }
}

TEST_CASE("large writes: one that is in flight or waits can be cancelled, stopped or abandoned") {
  const auto d = lone_leader();
  uploading_node node(*d);
  const test_write& sending = node.put(value_in_pieces(initial_upload_window + 1));
  node.deliver();
  const test_write& waiting = node.put(value_in_pieces(2), "/waiting");
  node.deliver();
  REQUIRE(node.submitted == initial_upload_window);
  SUBCASE("cancelled") {
    const test_write& other = node.put(value_in_pieces(2), "/other");
    for (const test_write* put : {&waiting, &sending}) {
      node.cancel(*put);
      CHECK(put->ended_with(std::make_error_code(std::errc::operation_canceled)));
    }
    node.run_alone();
    CHECK(other.ended_with({}));
    CHECK((!d->value("/large") && !d->value("/waiting")));
  }
  SUBCASE("stopped") {
    node.running = false;
    const test_write& late = node.put(value_in_pieces(2));
    d->settle();
    node.deliver();
    for (const test_write* put : {&sending, &waiting, &late}) CHECK(put->ended_with(errc::stopped));
  }
  SUBCASE("abandoned") {
    d->g.reset();
    node.queue.reset();
    for (const test_write* put : {&sending, &waiting}) CHECK((put->abandoned == 1 && put->completions == 0));
  }
}

}  // namespace
}  // namespace confman::testing
