// Relays and a member that gossip over a simulated network, as bytes.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/gossip/swim.hpp"
#include "confman/sim/detail/dice.hpp"
#include "confman/sim/timeline.hpp"

namespace gossip_test {

using namespace std::chrono_literals;
namespace gossip = confman::detail::gossip;
using gossip::health;

// Process 0 is the member, 1 to n are relays.
class network {
 public:
  network(std::size_t relays, std::uint64_t seed, gossip::swim_options options = {})
      : dice_(seed), options_(options), processes_(relays + 1) {
    for (std::size_t i = 0; i <= relays; ++i) start(i);
  }

  static std::string address(std::size_t i) { return "r:" + std::to_string(i); }
  [[nodiscard]] gossip::instant now() const { return gossip::instant(time_.now()); }
  gossip::swim& operator[](std::size_t i) { return *processes_[i].swim; }

  void start(std::size_t i) {
    processes_[i].swim.emplace(confman::cluster_id(1), i == 0 ? "" : address(i), dice_.next(), now(),
                               options_);
    (*this)[i].describe("", 1, 32);
    (*this)[i].set_members({address(0)});
    (*this)[i].meet(address(0));
    flush(i);
  }
  void kill(std::size_t i) { processes_[i].swim.reset(); }
  void freeze(std::size_t i, gossip::duration time) { processes_[i].frozen_until = now() + time; }

  // Sends what the process has to say, and sets its timer.
  void flush(std::size_t i) {
    for (const gossip::envelope& out : (*this)[i].take_outgoing())
      send(i, std::stoul(out.to.substr(2)), out.body);
    const gossip::instant due = (*this)[i].next_tick();
    if (due == processes_[i].timer || due == gossip::instant::max()) return;
    processes_[i].timer = due;
    time_.schedule(std::max(due - now(), 0us).count(), {i, i, {}});
  }

  void run(gossip::duration time) {
    const gossip::instant end = now() + time;
    while (!time_.empty() && gossip::instant(time_.next_at()) <= end) happen(time_.take());
    time_.wait_until(end.count());
  }
  // Runs until all running relays but `about` hold it for that, at most for `limit`.
  bool all_learn(std::size_t about, std::optional<health> state, gossip::duration limit) {
    for (const gossip::instant end = now() + limit; !all_think(about, state); run(1s))
      if (now() >= end) return false;
    return true;
  }
  bool all_think(std::size_t about, std::optional<health> state) {
    for (std::size_t i = 1; i < processes_.size(); ++i)
      if (i != about && processes_[i].swim && (*this)[i].table().health_of(address(about)) != state)
        return false;
    return true;
  }
  bool all_alive() {
    for (std::size_t i = 1; i < processes_.size(); ++i)
      if (!all_think(i, health::alive)) return false;
    return true;
  }

  std::function<bool(std::size_t from, std::size_t to)> cut = [](auto, auto) { return false; };
  std::function<gossip::duration(std::size_t from, std::size_t to)> delay = [](auto, auto) { return 0s; };
  std::uint64_t loss_per_mille = 0, repeats_per_mille = 0;

  std::set<std::pair<std::size_t, std::string>> suspected, buried;  // by which relay, whom: ever
  std::size_t messages = 0, to_member = 0;

 private:
  struct process {
    std::optional<gossip::swim> swim;
    gossip::instant timer{-1}, frozen_until{0};
  };
  struct event {
    std::size_t from, to;
    std::string bytes;  // empty: the timer
  };

  void send(std::size_t from, std::size_t to, const gossip::message& m) {
    ++messages;
    to_member += to == 0;
    if (cut(from, to) || dice_.chance(loss_per_mille)) return;
    do time_.schedule(dice_.between(500, 5000) + delay(from, to).count(), {from, to, encode(m)});
    while (dice_.chance(repeats_per_mille));
  }

  void happen(event e) {
    process& p = processes_[e.to];
    if (!p.swim) return;
    // After a pause the timer comes first, which is the worse order.
    if (now() < p.frozen_until) {
      const auto wait = (p.frozen_until - now()).count() + (e.bytes.empty() ? 0 : 10);
      return time_.schedule(wait, std::move(e));
    }
    if (e.bytes.empty()) {
      if (now() < p.timer) return;
      p.timer = -1us;
      p.swim->tick(now());
    } else if (const auto answer = p.swim->receive(*gossip::decode(e.bytes), now())) {
      send(e.to, e.from, *answer);
    }
    flush(e.to);
    if (e.to == 0) return;
    for (const std::string& one : p.swim->table().those(health::suspect)) suspected.emplace(e.to, one);
    for (const std::string& one : p.swim->table().those(health::dead)) buried.emplace(e.to, one);
  }

  confman::sim::detail::dice dice_;
  gossip::swim_options options_;
  std::vector<process> processes_;
  confman::sim::timeline<event> time_;
};

}  // namespace gossip_test
