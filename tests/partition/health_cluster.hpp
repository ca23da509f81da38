// A cluster without I/O in which each host has a health monitor, and a log of its events.
#pragma once

#include <algorithm>

#include "confman/detail/partition/health/health_monitor.hpp"
#include "partition/host_callers.hpp"

namespace confman::testing {

// These come first, so that they outlive the cluster.
struct monitor_notes {
  std::map<std::uint64_t, std::vector<event>> logs;
  std::map<std::uint64_t, health_monitor*> monitors;
};

class monitored_driver final : public host_driver, private host_listener {
 public:
  monitored_driver(test_host& on, monitor_notes& notes)
      : host_driver(*on.process),
        below_(*on.process),
        monitor_(std::chrono::milliseconds(10),
                 [&log = notes.logs[on.id.value()]](event e) { log.push_back(std::move(e)); }) {
    notes.monitors[on.id.value()] = &monitor_;
    below_.set_listener(this);
  }
  ~monitored_driver() override { below_.set_listener(nullptr); }
  bool pump() override {
    const bool more = below_.pump();
    monitor_.poll(below_);
    return more;
  }

 private:
  void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
    if (service == health_service_number) monitor_.receive(from, bytes.view());
  }
  void on_unreachable(node_id peer) override { monitor_.unreachable(peer); }

  host& below_;
  health_monitor monitor_;
};

[[nodiscard]] inline bool is_health_message(const message& m) {
  return is_of_service(m, health_service_number);
}

class monitored_cluster : public monitor_notes, public called_cluster {
 public:
  static constexpr tick_count election = 30;

  explicit monitored_cluster(cluster_plan plan = {}, bool settles = true)
      : called_cluster(with_monitors(std::move(plan), *this)) {
    if (!settles) return;
    calm_down();
    become_healthy();
  }

  [[nodiscard]] cluster_health health(std::uint64_t on) { return monitors.at(on)->read(); }
  void become_healthy() {
    REQUIRE(run_until([this] {
      const std::vector<test_host*> all = running();
      return steady() && std::all_of(all.begin(), all.end(), [this](const test_host* h) {
               const cluster_health seen = health(h->id.value());
               return seen.healthy() && seen.moves.empty();
             });
    }));
    step(3 * election);  // The all-clears follow a little later.
  }
  // Writes to each partition that `on` has a replica of, without waiting.
  void write_through(std::uint64_t on) {
    for (partition_id p = 0; p < (*this)[on]->partitions(); ++p)
      if ((*this)[on]->serves(p)) put(on, p);
  }
  [[nodiscard]] std::ptrdiff_t logged(std::uint64_t on, severity how, const std::string& part = {}) {
    return std::count_if(logs[on].begin(), logs[on].end(), [&](const event& e) {
      return e.severity == how && e.what.find(part) != std::string::npos;
    });
  }
  [[nodiscard]] std::string log_of(std::uint64_t on) {
    std::string text;
    for (const event& e : logs[on]) text += e.what + "\n";
    return text;
  }

 private:
  static cluster_plan with_monitors(cluster_plan plan, monitor_notes& notes) {
    plan.make_driver = [&notes](test_host& h) { return std::make_unique<monitored_driver>(h, notes); };
    return plan;
  }
};

// Returns a copy of the host's health, which must exist.
[[nodiscard]] inline host_health host_in(const cluster_health& health, std::uint64_t id) {
  const host_health* const found = health.find(node_id(id));
  REQUIRE(found);
  return *found;
}

}  // namespace confman::testing
