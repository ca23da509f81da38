// Holds the state that all parts of a partitioned simulation share: time, network, checker and trace.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/message.hpp"
#include "confman/sim/detail/dice.hpp"
#include "sim/partitions/judge.hpp"
#include "sim/partitions/world.hpp"

namespace confman::sim::detail::partitions {

// This counter tells whether a flood of the config space had an effect.
inline constexpr const char* flood_writes = "writes of a flood";

class stage {
 public:
  stage(const plan& of, std::function<void(const std::string&)> trace, micros start)
      : p(of), referee(of.host.partitions), trace_(std::move(trace)) {
    time_.wait_until(start);
  }

  [[nodiscard]] micros now() const noexcept { return time_.now(); }
  void after(micros delay, std::function<void()> what) { time_.schedule(delay, std::move(what)); }
  // Lets that much time pass. Throws the first promise that breaks.
  void pass(micros length) {
    const micros end = now() + length;
    while (!broken_ && !time_.empty() && time_.next_at() <= end) {
      if (time_.taken() > most_events)
        throw invariant_violation(promise::harness, "the hosts never stop working");
      time_.take()();
    }
    if (broken_) throw invariant_violation(*broken_);
    time_.wait_until(end);
  }

  // For calls from inside a host, through which nothing may be thrown: pass() throws it afterwards.
  template <class Check>
  void judged(Check&& check) {
    try {
      if (!broken_) check();
    } catch (const invariant_violation& broken) {
      broken_ = broken;
    }
  }
  void fail(promise which, const std::string& what) {
    if (!broken_) broken_.emplace(which, what);
  }

  [[nodiscard]] bool traced() const noexcept { return bool(trace_); }
  template <class... Values>
  void say(fmt::format_string<Values...> format, Values&&... values) const {
    if (!trace_) return;
    trace_(fmt::format("{:.6f} ", static_cast<double>(now()) / 1e6) +
           fmt::format(format, std::forward<Values>(values)...));
  }
  void count(const char* what, std::uint64_t times = 1) { counts[what] += times; }

  const plan p;
  judge referee;
  std::map<std::string, std::uint64_t> counts;
  bool forced = false;  // The operator has overridden a safety check.

 private:
  static constexpr std::uint64_t most_events = 5'000'000;

  timeline<std::function<void()>> time_;
  std::function<void(const std::string&)> trace_;
  std::optional<invariant_violation> broken_;
};

// Messages travel as bytes, through the real codec.
class host_network {
 public:
  using link = std::pair<node_id, node_id>;

  explicit host_network(stage& on) : stage_(on), dice_(dice(on.p.seed).fork(2)) {}

  // False: nobody runs there.
  std::function<bool(message&&)> deliver;
  std::function<void(node_id host, node_id peer)> notify_unreachable;

  void send(const message& m);
  // The connection from `host` to `peer` has ended, which a transport mostly notices.
  void break_link(node_id host, node_id peer);
  void cut(const std::vector<link>& links, micros length);
  // In a calm network every message arrives soon, once, and in order.
  void set_calm(bool calm);
  [[nodiscard]] std::uint64_t digest() const noexcept { return digest_; }

 private:
  void post(link way, const shared_bytes& bytes, micros delay);
  [[nodiscard]] micros draw_delay(link way);

  stage& stage_;
  dice dice_;
  bool calm_ = false;
  std::map<link, micros> cut_until_;
  std::map<link, micros> last_arrival_;
  std::uint64_t digest_ = 0;
};

}  // namespace confman::sim::detail::partitions
