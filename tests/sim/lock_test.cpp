// The checks of live sessions (invariant 18) and locks (19) can fail, and in a world with them they have
// something to check.
#include <doctest/doctest.h>

#include <string>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/sim/detail/lock_users.hpp"
#include "confman/sim/world.hpp"
#include "recorded_calls.hpp"
#include "refuses.hpp"

namespace {

using confman::apply_result;
using confman::errc;
using confman::node_id;
using confman::detail::command_kind;
using confman::detail::command_view;
using confman::detail::item_kind;
using confman_test::authored;
using confman_test::command_entry;
using confman_test::refuses;
using namespace confman::sim;
using namespace confman::sim::detail;

const node_id one{1}, two{2};

struct empty_account {
  trace log;
  statistics counts;
  lock_account account{log, counts};
};

// A log that one member executes, next to the model.
struct lone_member : confman_test::recorded_calls {
  confman::detail::map_state map;
  std::uint64_t index = 0;

  confman::entry numbers(command_kind kind, const std::vector<std::uint64_t>& all) {
    const std::string value = confman::detail::pack_numbers(all);
    command_view c = authored(kind);
    c.value = value;
    if (kind == command_kind::live_open) c.time_to_live_ms = 1000;
    c.timestamp = kind == command_kind::live_end ? 1'000'000'000'000  // by a clock that is far ahead
                                                 : calls.stamp(calls.begin(one, call_kind::live, 0), one);
    return command_entry(++index, c);
  }
  confman::entry put_owned(std::uint64_t owner, std::string_view key) {
    const auto call = calls.begin(one, call_kind::live, 0);
    const std::string value = calls.value_of(call);
    std::string items;
    confman::detail::append_item(items, {item_kind::owner, {}, {}, owner});
    confman::detail::append_item(items, {item_kind::put, key, value, 0});
    command_view c = authored(command_kind::transaction);
    c.value = items;
    c.timestamp = calls.stamp(call, one);
    return command_entry(++index, c);
  }
  apply_result apply(const confman::entry& e) {
    const apply_result result = map.apply(e);
    map.publish();
    return result;
  }
  // What the member answers is what the model says.
  apply_result agree(const confman::entry& e) {
    const apply_result result = apply(e);
    CHECK_FALSE(refuses(invariant::state_machine_safety, [&] { calls.on_applied(one, e, result); }));
    return result;
  }
  bool read_is_refused() {
    const auto read = calls.begin(one, call_kind::read_local, 0);
    return refuses(invariant::linearizable, [&] { calls.on_read(one, read, map.read()); });
  }
};

}  // namespace

TEST_CASE_FIXTURE(empty_account,
                  "who believes in a live session that has ended is found, and a key that is left of one") {
  CHECK_FALSE(refuses(invariant::live_sessions, [&] { account.on_belief(one, 7, true); }));
  CHECK(refuses(invariant::live_sessions, [&] { account.on_belief(one, 7, false); }));
  CHECK_FALSE(refuses(invariant::live_sessions, [&] { account.on_owned(one, "/lock/0/7-1", true); }));
  CHECK(refuses(invariant::live_sessions, [&] { account.on_owned(one, "/lock/0/7-1", false); }));
}

TEST_CASE_FIXTURE(empty_account, "two who believe at one moment that they have a lock are found") {
  const auto has = [&](node_id at, unsigned lock, std::uint64_t fence) {
    return refuses(invariant::locks, [&] { account.on_holder(at, lock, fence); });
  };
  account.pass();
  CHECK_FALSE(has(one, 0, 10));
  CHECK_FALSE(has(two, 1, 11));
  account.pass();
  CHECK_FALSE(has(two, 0, 12));
  CHECK(has(one, 0, 10));
}

TEST_CASE_FIXTURE(empty_account,
                  "a fence that doesn't grow is found, and a holder whom the resource refuses") {
  const auto granted = [&](unsigned lock, std::uint64_t fence) {
    return !refuses(invariant::locks, [&] { account.on_granted(one, lock, fence); });
  };
  CHECK(granted(0, 10));
  CHECK(granted(1, 5));
  CHECK(granted(0, 12));
  CHECK_FALSE(granted(0, 12));
  CHECK_FALSE(granted(0, 11));
  account.on_write(0, 10, true);
  account.on_write(0, 12, true);
  CHECK(counts[counted::fenced_off] == 0);
  account.on_write(0, 10, false);  // it was sent long ago
  CHECK(counts[counted::fenced_off] == 1);
  CHECK(refuses(invariant::locks, [&] { account.on_write(0, 10, true); }));
}

TEST_CASE("the model knows what goes with a live session, and when it goes") {
  lone_member m;
  const std::uint64_t session = m.agree(m.numbers(command_kind::live_open, {5, 7})).revision;
  const std::uint64_t other = m.agree(m.numbers(command_kind::live_open, {6, 7})).revision;
  CHECK_FALSE(m.agree(m.put_owned(session, "/lock/0/a")).code);
  CHECK(m.agree(m.put_owned(other, "/lock/0/a")).code == errc::key_owned);
  CHECK_FALSE(m.agree(m.put_owned(other, "/lock/0/b")).code);
  CHECK_FALSE(m.agree(m.numbers(command_kind::live_revoke, {session})).code);
  CHECK_FALSE(m.read_is_refused());
  const confman::entry end = m.numbers(command_kind::live_end, {session});
  SUBCASE("as it should be") {
    (void)m.agree(end);
    CHECK_FALSE(m.calls.is_live(session));
    CHECK(m.calls.is_live(other));
    CHECK(m.calls.changes().back().index == end.index.value());
    CHECK_FALSE(m.read_is_refused());
    CHECK(m.agree(m.put_owned(session, "/lock/0/a")).code == errc::session_expired);
    CHECK(m.agree(m.numbers(command_kind::live_revoke, {session})).code == errc::session_expired);
  }
  SUBCASE("but the key stays") {
    const confman::entry nothing{end.term, end.index, confman::entry_type::noop, {}, {}};
    m.calls.on_applied(one, end, m.apply(nothing));
    CHECK(m.read_is_refused());
  }
}

TEST_CASE("in a world with trouble locks are had, given back and lost") {
  scenario plan;
  plan.seed = 3;
  plan.drift = 100;
  plan.lockers = 4;
  plan.watchers = 2;
  plan.faults = fault::crash | fault::pause | fault::partition | fault::clock_jump;
  plan.safety = 60'000'000;
  world simulated(plan);
  const outcome end = simulated.run();
  CHECK(end.counts[counted::live_sessions] > 10);
  CHECK(end.counts[counted::live_sessions_ended] == end.counts[counted::live_sessions]);
  CHECK(end.counts[counted::live_sessions_revoked] > 0);
  CHECK(end.counts[counted::locks_granted] > 20);
  CHECK(end.counts[counted::locks_released] > 10);
  CHECK(end.counts[counted::locks_lost] > 0);
  CHECK(end.counts[counted::fenced_off] > 0);
}
