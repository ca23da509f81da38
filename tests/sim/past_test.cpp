// The checks of what members say of the past (invariant 24), of copies that are kept by watches across
// snapshots (17) and of settings (26) can fail.
#include <doctest/doctest.h>

#include <initializer_list>
#include <string>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/sim/detail/past_readers.hpp"
#include "confman/sim/detail/setting_readers.hpp"
#include "confman/sim/detail/watchers.hpp"
#include "confman/sim/world.hpp"
#include "four_writes.hpp"
#include "refuses.hpp"

namespace {

using confman::change;
using confman::change_batch;
using confman::errc;
using confman::log_index;
using confman::term_t;
using confman_test::refuses;
using namespace confman::sim;
using namespace confman::sim::detail;

const confman::node_id one{1};

struct remembered : confman_test::four_writes {
  past_account account{calls, log};

  remembered() : four_writes({8192, std::size_t{16} << 20, 1 << 20}) { write_all(); }
};

}  // namespace

TEST_CASE("what a member says of the past is right, or refused") {
  const remembered r;
  const past_account::reach known{0, 4};
  const auto refused = [&](std::uint64_t revision, const confman::result<confman::map_snapshot>& then,
                           const past_account::reach& reach) {
    return refuses(invariant::past, [&] { r.account.on_answer(one, revision, then, reach); });
  };
  for (std::uint64_t revision = 0; revision <= 5; ++revision)
    CHECK_FALSE(refused(revision, r.map.at(revision), known));
  CHECK(refused(2, r.map.at(3), known));
  CHECK(refused(2, r.map.at(2), {3, 4}));
  CHECK(refused(2, confman::failure(errc::compacted, "gone"), known));
  CHECK_FALSE(refused(2, confman::failure(errc::compacted, "gone"), {3, 4}));
  CHECK(refused(5, confman::failure(errc::compacted, "gone"), known));
  CHECK(refused(2, confman::failure(errc::revision_in_future, "not yet"), {3, 4}));
}

TEST_CASE("another state than that of its revision is refused") {
  remembered r;
  confman::detail::map_state other;
  const auto fill = [&](std::initializer_list<std::uint64_t> indexes) {
    for (const std::uint64_t index : indexes)
      (void)other.apply(r.write_entry(index, index, index == 2 ? 1 : 0));
    other.publish();
  };
  const auto refused = [&] {
    return refuses(invariant::past, [&] { r.account.compare(one, other.snapshot()); });
  };
  SUBCASE("right") {
    fill({1, 2, 3});
    CHECK_FALSE(refused());
  }
  SUBCASE("a key is missing") {
    fill({1, 3});
    CHECK(refused());
  }
  SUBCASE("a key is too old") {
    fill({1, 2});
    (void)other.apply({term_t(1), log_index(3), confman::entry_type::noop, {}, {}});
    other.publish();
    CHECK(refused());
  }
  SUBCASE("a key is still there") {
    fill({1, 2, 3});
    (void)other.apply({term_t(1), log_index(4), confman::entry_type::noop, {}, {}});
    other.publish();
    CHECK(refused());
  }
}

TEST_CASE("a difference has each key that another value was written to, or is refused") {
  const remembered r;
  const auto refused = [&](std::uint64_t from, std::uint64_t to,
                           const confman::result<std::vector<confman::difference>>& told,
                           const past_account::reach& known) {
    return refuses(invariant::past, [&] { r.account.on_difference(one, from, to, told, known); });
  };
  for (std::uint64_t from = 0; from <= 4; ++from)
    for (std::uint64_t to = from; to <= 4; ++to) CHECK_FALSE(refused(from, to, r.map.diff(from, to), {0, 4}));
  CHECK(refused(1, 3, r.map.diff(2, 3), {0, 4}));
  CHECK(refused(1, 3, r.map.diff(3, 1), {0, 4}));
  CHECK(refused(1, 3, r.map.diff(1, 3), {2, 4}));
  CHECK(refused(1, 3, confman::failure(errc::compacted, "gone"), {0, 4}));
  CHECK_FALSE(refused(1, 3, confman::failure(errc::compacted, "gone"), {2, 4}));
}

TEST_CASE("the history of a key has each of its changes, or is refused") {
  const remembered r;
  const auto refused = [&](const std::vector<change>& changes, const past_account::reach& known) {
    return refuses(invariant::past, [&] { r.account.on_history(one, 0, changes, known); });
  };
  std::vector<change> all = r.map.history("/k0");
  REQUIRE(all.size() == 3);
  CHECK_FALSE(refused(all, {0, 4}));
  CHECK_FALSE(refused(all, {1, 4}));
  CHECK(refused(all, {3, 4}));
  CHECK(refused(r.map.history("/k/1"), {0, 4}));
  all.pop_back();
  CHECK(refused(all, {0, 4}));
}

TEST_CASE("a copy that is kept by a watch across snapshots is the map, or refused") {
  remembered r;
  confman::detail::map_state behind;
  followed_copy copy(r.log);
  const auto id = behind.watches().add("", std::nullopt, {}, {}, true);
  REQUIRE(id);
  copy.begin("", behind.read());
  // The member was at revision 0, and takes over the state of revision 4.
  behind.watches().announce(4);
  behind.watches().restart(behind.snapshot(), r.map.snapshot());
  change_batch batch = behind.watches().take(*id);
  REQUIRE(batch.from_snapshot);
  REQUIRE(batch.changes.size() == 1);
  const auto refused = [&] {
    return refuses(invariant::watches, [&] {
      copy.on_batch(one, batch);
      copy.compare(one, r.map.read());
    });
  };
  SUBCASE("right") {
    CHECK_FALSE(refused());
  }
  SUBCASE("a key is missing") {
    batch.changes.clear();
    CHECK(refused());
  }
  SUBCASE("a key is told twice") {
    batch.changes.push_back(batch.changes.front());
    CHECK(refused());
  }
  SUBCASE("a key is erased that isn't there") {
    batch.changes.front().kind = confman::change_kind::erase;
    CHECK(refused());
  }
  SUBCASE("a later change comes first, and nothing says that this is a difference") {
    batch.from_snapshot = false;
    batch.changes.insert(batch.changes.begin(), r.map.history("/k0")[1]);
    CHECK(refused());
  }
  SUBCASE("a part of the difference is no state") {
    batch.through = 0;
    CHECK(refused());
  }
}

TEST_CASE("a setting has the last good value that it can know of, or is refused") {
  remembered r;  // odd writes are refused, so /k0 has had no good value
  r.write(1, 5);
  const setting_account account(r.calls, r.log, r.counts);
  const auto refused = [&](std::uint32_t key, const std::string& value, const past_account::reach& known,
                           std::uint64_t right_at = 0) {
    return refuses(invariant::settings, [&] { (void)account.on_value(one, key, value, known, right_at); });
  };
  const std::string good = r.calls.value_of(2);
  CHECK(account.on_value(one, 1, good, {0, 5}, 0) == 5);
  CHECK(refused(1, "", {0, 5}));
  CHECK(refused(1, r.calls.value_of(5), {0, 5}));
  CHECK(refused(0, r.calls.value_of(1), {0, 3}));
  CHECK_FALSE(refused(0, "", {0, 4}));
  // The good one is forgotten: only who has seen it must have it.
  CHECK(account.on_value(one, 1, "", {5, 5}, 0) == 0);
  CHECK(refused(1, "", {5, 5}, 4));
  CHECK_FALSE(refused(1, good, {5, 5}, 4));
}

TEST_CASE("members of a quiet world remember their past") {
  scenario plan;
  plan.seed = 7;
  plan.followers = 3;
  plan.replaced_bytes = 1 << 20;
  plan.past_reads = 500;
  plan.transactions = 200;
  plan.expectations = 500;
  plan.notes = 500;
  plan.uploads = 200;
  plan.safety = 5'000'000;
  world simulated(plan);
  const outcome end = simulated.run();
  CHECK(end.counts[counted::past_reads] > 100);
  CHECK(end.counts[counted::past_histories] > 100);
  CHECK(end.counts[counted::past_differences] > 100);
  CHECK(end.counts[counted::transactions] > 20);
  CHECK(end.counts[counted::transactions_in_pieces] > 2);
  CHECK(end.counts[counted::notes] > 10);
  CHECK(end.counts[counted::settings_read] > 20);
  CHECK(end.counts[counted::settings_refused] > 20);
}
