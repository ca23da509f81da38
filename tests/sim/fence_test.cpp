// The story of docs/develop/locks.md on simulated members: a holder is paused between its look at the
// lock and its write. Each step waits for the one before, so the story depends on no seed and no timing.
#include <doctest/doctest.h>

#include <cstdio>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "confman/sim/detail/node.hpp"
#include "confman/transaction.hpp"

namespace {

using confman::node_id;
using confman::detail::command_kind;
using confman::detail::command_view;
using confman::detail::lease_state;
using namespace confman::sim;
using namespace confman::sim::detail;

// Three members, to which nothing happens but what the test does.
class stage final : private confman::detail::write_operation {
 public:
  explicit stage(const scenario& plan) : world_(plan, false) {
    for (unsigned i = 1; i <= plan.nodes; ++i) nodes_.push_back(std::make_unique<node>(world_, node_id(i)));
    for (const auto& n : nodes_) REQUIRE(n->start());
  }
  node& operator[](unsigned member) { return *nodes_[member - 1]; }

  void run_until(const std::function<bool()>& done) {
    const micros limit = world_.time.now() + 60'000'000;
    while (!done()) {
      if (world_.time.empty() || world_.time.now() > limit) FAIL("the story doesn't go on");
      const event e = world_.time.take();
      world_.log.at(world_.time.now());
      dispatch((*this)[e.node], e);
    }
  }
  void resume(node& n) {
    for (const event& e : n.resume()) world_.time.schedule(0, e);
  }

  std::shared_ptr<lease_state> open(node& at) {
    command_view opening;
    opening.kind = command_kind::live_open;
    opening.time_to_live_ms = 10'000;
    const std::string who =
        confman::detail::pack_numbers({at.incarnation().value(), at.core().options().cluster.value()});
    opening.value = who;
    auto claim = std::make_shared<lease_state>(std::chrono::milliseconds(opening.time_to_live_ms));
    live = claim;
    write(at, world_.clients.begin(at.id(), call_kind::live, 0), opening);
    return claim;
  }
  // Returns the fence that goes with the place.
  std::uint64_t stand_in_line(node& at, const lease_state& session, const std::string& place) {
    const history::call_id call = world_.clients.begin(at.id(), call_kind::live, 0);
    confman::transaction t;
    const std::string items = t.owned_by(session.id()).put(place, world_.clients.value_of(call)).encoded();
    command_view commit;
    commit.kind = command_kind::transaction;
    commit.value = items;
    write(at, call, commit);
    return session.fence_base() + revision_;
  }

 private:
  void write(node& at, history::call_id call, command_view what) {
    what.author = at.id();
    what.timestamp = world_.clients.stamp(call, at.id());
    id = call;
    command = confman::detail::encode(what);
    deadline = at.now() + 1000;
    answer_.reset();
    at.submit(static_cast<write_operation&>(*this));
    run_until([this] { return answer_.has_value(); });
    REQUIRE_MESSAGE(!*answer_, answer_->message());
  }
  void complete(std::error_code code, const confman::apply_result& result) override {
    if (const auto claim = std::exchange(live, nullptr); claim && !code)
      claim->opened(result.revision, result.previous_revision);
    answer_ = code;
    revision_ = result.revision;
  }
  void dispatch(node& n, const event& e) {
    if (n.paused()) return n.keep_for_later(e);
    if (e.kind == event_kind::tick) return n.tick();
    if (e.kind == event_kind::pump) return n.pump();
    if (e.kind == event_kind::unreachable) return n.unreachable(node_id(e.slot));
    if (e.kind != event_kind::deliver) return n.disk_event(e.kind);
    if (auto m = world_.net.take(e.slot); m && *m) n.receive(std::move(**m));
  }

  environment world_;
  std::optional<std::error_code> answer_;
  std::uint64_t revision_ = 0;
  std::vector<std::unique_ptr<node>> nodes_;
};

// What the lock is to protect.
struct shared_report {
  bool compares = false;
  std::string author{};
  std::uint64_t highest = 0;

  void write(const char* by, std::uint64_t fence) {
    if (compares && fence < highest) return;
    author = by;
    highest = fence;
  }
};

std::string story_of_a_pause(std::uint64_t seed) {
  scenario plan;
  plan.seed = seed;
  plan.drift = 100;
  plan.lockers = 2;
  stage members(plan);
  node &a = members[1], &b = members[2];
  const auto of_a = members.open(a), of_b = members.open(b);
  const std::uint64_t fence_a = members.stand_in_line(a, *of_a, "/lock/0/a");
  const std::uint64_t fence_b = members.stand_in_line(b, *of_b, "/lock/0/b");
  const auto asks = [](const node& at, lease_state& session) {
    return std::string("still_held() is ") + (session.holds(at.boot_time()) ? "true" : "false");
  };
  shared_report plain{false}, fenced{true};
  const auto write = [&](const char* by, std::uint64_t fence) {
    for (shared_report* report : {&plain, &fenced}) report->write(by, fence);
    return "  the report without a fence is " + plain.author + "'s, the one with a fence is " +
           fenced.author + "'s\n";
  };

  std::string story = "A has the lock, " + asks(a, *of_a) + "; A is paused before its write\n";
  a.pause();
  const auto b_is_first = [&] {
    const confman::read_guard map = b.map().read();
    return map.find("/lock/0/a") == nullptr;
  };
  REQUIRE_FALSE(b_is_first());
  members.run_until(b_is_first);
  story += "A's time runs out. B has the lock, " + asks(b, *of_b) + "; B writes\n" + write("B", fence_b);
  members.resume(a);
  story += "A goes on and writes\n" + write("A", fence_a);
  return story + "A looks again, too late: " + asks(a, *of_a) + "\n";
}

}  // namespace

TEST_CASE("a lock without a fence") {
  const std::string story = story_of_a_pause(1);
  std::fputs(story.c_str(), stdout);
  std::ifstream file(SIM_SCRIPTS "/../../../docs/develop/locks.md");
  const std::string guide(std::istreambuf_iterator<char>(file), {});
  CHECK_MESSAGE(guide.find(story) != std::string::npos, "the guide shows another output");
  for (std::uint64_t seed = 2; seed <= 10; ++seed) CHECK(story_of_a_pause(seed) == story);  // whoever leads
}
