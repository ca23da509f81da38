// options.max_state_bytes: puts are refused near it, everything else goes on.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr std::size_t bound = 100'000;

std::unique_ptr<driven> bounded_leader() {
  return lone_leader([](group_options& o) { o.max_state_bytes = bound; });
}

test_write write_of(const command_view& c) {
  test_write w;
  w.command = encode(c);
  return w;
}

std::error_code put(driven& d, const std::string& key, std::size_t bytes) {
  test_write w(key, std::string(bytes, 'v'));
  d->submit(w);
  d.settle();
  REQUIRE(w.completions == 1);
  return w.code;
}

std::size_t told(const driven& d, std::string_view text) {
  return static_cast<std::size_t>(
      std::count_if(d.observer.events.begin(), d.observer.events.end(), [text](const failure& f) {
        return f.code == errc::state_full && f.what.find(text) != std::string::npos;
      }));
}

}  // namespace

TEST_CASE("near its bound the map refuses puts and goes on erasing; a person is told before, and once") {
  const auto d = bounded_leader();
  int keys = 0;
  while (!put(*d, "/" + std::to_string(keys), 1000)) {
    d->tick();
    ++keys;
  }
  CHECK(d->map.state_bytes() <= bound);
  CHECK(d->map.state_bytes() > bound - 2000);
  CHECK(told(*d, "puts will be refused soon") == 1);
  CHECK(put(*d, "/refused", 2000) == errc::state_full);
  d->tick(20);
  CHECK(told(*d, "the value of '/" + std::to_string(keys) + "' (1000 bytes) was refused") == 1);
  CHECK(told(*d, "(options.max_state_bytes) is 100000") == 2);

  command_view compare;
  compare.kind = command_kind::compare_exchange;
  compare.key = "/new";
  const std::string value(1500, 'v');
  compare.value = value;
  test_write exchange = write_of(compare);
  d->g->submit(exchange);
  CHECK(exchange.ended_with(errc::state_full));

  command_view open;
  open.kind = command_kind::session_open;
  open.time_to_live_ms = 60'000;
  test_write opened = write_of(open);
  d->g->submit(opened);
  d->settle();
  REQUIRE(opened.ended_with({}));
  command_view alive;
  alive.kind = command_kind::session_keep_alive;
  alive.session = opened.result.revision;
  test_write kept = write_of(alive);
  d->g->submit(kept);
  d->settle();
  CHECK(kept.ended_with({}));

  for (int i = 0; i < keys / 2; ++i) {
    command_view erase;
    erase.kind = command_kind::erase;
    const std::string key = "/" + std::to_string(i);
    erase.key = key;
    test_write erased = write_of(erase);
    d->g->submit(erased);
    d->settle();
    CHECK(erased.ended_with({}));
  }
  d->tick();
  CHECK_FALSE(put(*d, "/again", 1000));
  while (!put(*d, "/more" + std::to_string(++keys), 1000)) d->tick();
  d->tick();
  CHECK(told(*d, "puts will be refused soon") == 2);  // it was well below in between
}

TEST_CASE("writes in flight count, so that together they don't exceed the bound") {
  const auto d = bounded_leader();
  std::vector<std::unique_ptr<test_write>> all;
  for (int i = 0; i < 300; ++i) {
    all.push_back(std::make_unique<test_write>("/" + std::to_string(i), std::string(1000, 'v')));
    d->g->submit(*all.back());
  }
  d->settle();
  const auto done = std::count_if(all.begin(), all.end(), [](const auto& w) { return w->ended_with({}); });
  const auto full =
      std::count_if(all.begin(), all.end(), [](const auto& w) { return w->ended_with(errc::state_full); });
  CHECK(done + full == 300);
  CHECK(done > 80);
  CHECK(d->map.state_bytes() <= bound);
}

TEST_CASE("a large value counts whole with its first piece, and isn't stopped half way") {
  const auto d = bounded_leader();
  const auto piece = [&](std::uint64_t upload, std::uint64_t total, std::uint64_t offset, std::size_t size) {
    command_view c;
    c.kind = command_kind::upload_piece;
    c.key = "/large";
    const std::string value(size, 'v');
    c.value = value;
    c.upload = upload;
    c.total_bytes = total;
    c.offset = offset;
    test_write w = write_of(c);
    d->g->submit(w);
    d->settle();
    return w.code;
  };
  CHECK(piece(1, 120'000, 0, 1000) == errc::state_full);
  CHECK_FALSE(piece(2, 60'000, 0, 30'000));
  int keys = 0;
  while (!put(*d, "/" + std::to_string(keys), 1000)) ++keys;
  CHECK_FALSE(piece(2, 60'000, 30'000, 30'000));
  command_view last;
  last.key = "/large";
  last.upload = 2;
  test_write w = write_of(last);
  d->g->submit(w);
  d->settle();
  CHECK(w.ended_with({}));
  CHECK(d->value("/large")->size() == 60'000);
  CHECK(d->map.state_bytes() <= bound);
}

TEST_CASE("members with other bounds stay equal: only who is asked and who leads refuse") {
  driven_cluster strict(3,
                        [](group_options& o) { o.max_state_bytes = o.raft.self == node_id(2) ? 2000 : 0; });
  strict.elect(1);
  test_write through_leader("/a", std::string(3000, 'v')), through_follower("/b", std::string(3000, 'v'));
  strict[1]->submit(through_leader);
  strict[2]->submit(through_follower);
  strict.settle();
  strict.tick(10);
  CHECK(through_leader.ended_with({}));
  CHECK(through_follower.ended_with(errc::state_full));
  CHECK(strict[2].map.read().replica_hash() == strict[1].map.read().replica_hash());
  CHECK(strict[2].value("/a")->size() == 3000);
}

TEST_CASE("what a leader had in flight doesn't fill the map for it once another leads") {
  std::vector<std::unique_ptr<test_write>> lost;
  driven_cluster c(3, [](group_options& o) { o.max_state_bytes = bound; });
  c.elect(1);
  c.lost = [](const message& m) { return touches(m, 1); };
  while (lost.empty() || lost.back()->waits()) {
    lost.push_back(std::make_unique<test_write>("/" + std::to_string(lost.size()), std::string(1000, 'v')));
    lost.back()->deadline = c[1]->now() + 5;  // else they would go to the next leader
    c[1]->submit(*lost.back());
    c[1].settle();
  }
  CHECK(lost.back()->ended_with(errc::state_full));
  c.elect(2);
  CHECK(lost.front()->ended_with(errc::outcome_unknown));
  REQUIRE(c[2]->core().role() == role::leader);
  c.lost = {};
  c.tick(10);
  REQUIRE(c[1]->core().leader() == node_id(2));
  test_write next("/next", std::string(5000, 'v'));
  c[1]->submit(next);
  c.settle();
  c.tick(5);
  CHECK(next.ended_with({}));
}
