// One map stands for a cluster, and a scripted port for a process's connection to it.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/locks/lock_port.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "unit/map/entries.hpp"

namespace lock_test {

using namespace confman;
using namespace confman::detail;

struct lock_cluster {
  explicit lock_cluster(event_loop& on)
      : loop(on), turns(map, [&on](std::function<void()> work) { on.post(std::move(work)); }) {}

  apply_result apply(const command_view& c) {
    const apply_result done = map.apply(map_test::make_entry(map.applied().index.value() + 1, c));
    map.publish();
    if (after_each_entry) after_each_entry();
    return done;
  }
  apply_result commit(const transaction& t) {
    const std::string items = t.encoded();
    return apply(map_test::command(command_kind::transaction, {}, items));
  }
  apply_result open() {
    const std::string owner = pack_numbers({5, 7});
    command_view c = map_test::command(command_kind::live_open, {}, owner);
    c.time_to_live_ms = 10'000;
    return apply(c);
  }
  void end(std::uint64_t lease) {
    const std::string ids = pack_numbers({lease});
    apply(map_test::command(command_kind::live_end, {}, ids));
  }
  [[nodiscard]] std::string value(std::string_view key) const { return map_test::value_of(map, key); }
  [[nodiscard]] std::size_t count(std::string_view prefix) const {
    std::size_t keys = 0;
    map.snapshot().for_each_prefix(prefix, {}, [&keys](const record&) { return ++keys != 0; });
    return keys;
  }

  event_loop& loop;
  map_state map;
  lock_turns turns;
  std::function<void()> after_each_entry;
};

// This says what happens to a request.
enum class fate {
  answered,
  refused,      // It fails with no_leader.
  forbidden,    // It fails with not_allowed.
  answer_lost,  // It is applied, and fails with outcome_unknown.
  late,         // It fails with outcome_unknown, and is applied by deliver().
  slow,         // It is applied and answered by deliver().
  stopped,      // It fails with stopped.
};

// Like a client, the port knows nothing about the map except the answers to its requests.
class scripted_port final : public lock_port {
 public:
  explicit scripted_port(lock_cluster& cluster) : cluster_(cluster) {}

  std::deque<fate> script;  // The next openings and commits have these fates.
  std::function<fate()> usual = [] { return fate::answered; };
  std::deque<std::function<void()>> under_way;
  std::deque<errc> await_errors;
  std::map<std::uint64_t, std::shared_ptr<lease_state>> leases;  // The core has not closed these.
  bool closes = true;                                            // The cluster hears of a close_lease().
  std::vector<loop_time> attempts;                               // Openings and commits began at these times.

  void deliver() {
    for (const std::function<void()>& request : std::exchange(under_way, {})) request();
  }
  void renew() {
    for (const auto& [id, lease] : leases)
      if (cluster_.map.live().find(id)) lease->confirmed(cluster_.loop.boot_now());
  }

  void open_lease(std::chrono::milliseconds time_to_live, lease_holder holder, open_handler done) override {
    const auto lease = std::make_shared<lease_state>(
        time_to_live.count() == 0 ? std::chrono::seconds(10) : time_to_live, holder);
    lease->sent(cluster_.loop.boot_now());
    send([this] { return cluster_.open(); },
         [this, lease, done](const failure& error, const apply_result& outcome) {
           if (error) return done(error, nullptr);
           lease->opened(outcome.revision, outcome.previous_revision);
           leases.emplace(lease->id(), lease);
           done({}, lease);
         });
  }
  void close_lease(const lease_state& lease) override {
    const std::uint64_t id = lease.id();
    leases.erase(id);
    if (closes) cluster_.end(id);
  }
  void commit(const lease_state&, const transaction& changes, commit_handler done) override {
    send([this, changes] { return cluster_.commit(changes); },
         [done](const failure& error, const apply_result& outcome) { done(error, outcome.revision); });
  }
  [[nodiscard]] std::shared_ptr<void> await_turn(const lease_state&, const std::string& lock,
                                                 const std::string& place, std::uint64_t revision, bool wait,
                                                 turn_handler done) override {
    if (await_errors.empty()) return cluster_.turns.await(lock, place, revision, wait, std::move(done));
    const failure error(await_errors.front());
    await_errors.pop_front();
    return cluster_.turns.await(lock, place, revision, false,
                                [done, error](const lock_turns::answer&) { done({error}); });
  }
  [[nodiscard]] failure explain_timeout(std::string_view, std::string_view,
                                        std::chrono::milliseconds) override {
    return failure(errc::timed_out);
  }

 private:
  void send(const std::function<apply_result()>& apply,
            const std::function<void(const failure&, const apply_result&)>& done) {
    attempts.push_back(cluster_.loop.now());
    const fate what = script.empty() ? usual() : script.front();
    if (!script.empty()) script.pop_front();
    const auto answer = [apply, done] {
      const apply_result outcome = apply();
      done(outcome.code ? failure(outcome.code, outcome.code.message()) : failure(), outcome);
    };
    if (what == fate::slow) return under_way.push_back(answer);
    if (what == fate::late) under_way.emplace_back([apply] { apply(); });
    cluster_.loop.post([what, apply, done, answer] {
      if (what == fate::answered) return answer();
      if (what == fate::stopped) return done(failure(errc::stopped), {});
      if (what == fate::answer_lost) apply();
      const errc refusal = what == fate::refused ? errc::no_leader : errc::not_allowed;
      done(failure(what == fate::late || what == fate::answer_lost ? errc::outcome_unknown : refusal), {});
    });
  }

  lock_cluster& cluster_;
};

}  // namespace lock_test
