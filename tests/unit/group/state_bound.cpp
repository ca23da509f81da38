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

std::error_code put(driven& d, const std::string& key, std::size_t bytes) {
  test_write w(key, std::string(bytes, 'v'));
  d.submit_and_settle(w);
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
  test_write exchange(compare);
  d->g->submit(exchange);
  CHECK(exchange.ended_with(errc::state_full));

  test_write opened(session_opening());
  d->submit_and_settle(opened);
  REQUIRE(opened.ended_with({}));
  command_view alive;
  alive.kind = command_kind::session_keep_alive;
  alive.session = opened.result.revision;
  test_write kept(alive);
  d->submit_and_settle(kept);
  CHECK(kept.ended_with({}));

  for (int i = 0; i < keys / 2; ++i) {
    command_view erase;
    erase.kind = command_kind::erase;
    const std::string key = "/" + std::to_string(i);
    erase.key = key;
    test_write erased(erase);
    d->submit_and_settle(erased);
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
    test_write w(c);
    d->submit_and_settle(w);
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
  test_write w(last);
  d->submit_and_settle(w);
  CHECK(w.ended_with({}));
  CHECK(d->value("/large")->size() == 60'000);
  CHECK(d->map.state_bytes() <= bound);
}

TEST_CASE("members with other bounds stay equal: only who is asked and who leads refuse") {
  elected_cluster strict([](group_options& o) { o.max_state_bytes = o.raft.self == node_id(2) ? 2000 : 0; });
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
  elected_cluster c([](group_options& o) { o.max_state_bytes = bound; });
  c.isolate(1);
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
  c.submit_and_settle(1, next);
  c.tick(5);
  CHECK(next.ended_with({}));
}
