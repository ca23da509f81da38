// A process with real settings and a real reporter follows a map_state, without threads and in virtual time.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <cereal/cereal.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/process/process_reporter.hpp"
#include "confman/detail/rollout/candidate_record.hpp"
#include "confman/detail/settings/map_source.hpp"
#include "confman/setting.hpp"
#include "unit/map/system.hpp"

namespace process_test {

using namespace map_test;
using namespace std::chrono_literals;

struct rate_limits {
  int rate = 3, burst = 9;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};
inline std::string check_rate_limits(const rate_limits& limits) {
  return limits.burst < limits.rate ? "burst is below rate" : "";
}

struct virtual_clock final : callback_clock {
  fleet::instant time = 1000s;

  [[nodiscard]] time_point now() const override { return time_point(time); }
  void wait(std::unique_lock<std::recursive_mutex>&, time_point) override {}
  void wake() noexcept override {}
};

// These settings are attached to a map, and take its changes when deliver() is called.
struct attached_group final : map_source {
  settings all;
  map_state& map;
  callback_clock* time;
  watch_id watch;
  mutable int refused = 0;
  mutable bool has_changed = false;
  std::function<void()> on_change;
  settings_binding binding;

  explicit attached_group(map_state& of, std::string_view below = "/", callback_clock* with = nullptr)
      : map_source(of, below),
        map(of),
        time(with),
        watch(*map.watches().add(below, std::nullopt, {}, [] {})) {
    REQUIRE_FALSE(binding.attach(all, *this));
  }
  ~attached_group() override { map.watches().remove(watch); }

  [[nodiscard]] setting_calls deliver() {
    const change_batch batch = map.watches().take(watch);
    return binding.take(keys_of(batch), batch.through);
  }
  void tell(const std::string&) const override {}
  [[nodiscard]] callback_clock* clock() const noexcept override { return time; }
  void count_refusal(bool begins) const noexcept override { refused += begins ? 1 : -1; }
  void changed() const noexcept override {
    has_changed = true;
    if (on_change) on_change();
  }
};

// Declare the settings in `all`, and then call start().
struct test_process {
  virtual_clock clock;
  map_state& map;
  std::list<attached_group> groups;
  process_reporter reporter;
  settings& all = attach("/");
  process_reporter::situation facts{.age = 0s};
  setting_calls due;
  std::vector<std::string> problems;

  explicit test_process(map_state& of, const process_options& options = {.program = "billing"},
                        std::uint64_t member = 0)
      : map(of), reporter(options, {7, member, "host-7", clock.time}, of) {}

  settings& attach(std::string_view below) {
    attached_group& group = groups.emplace_back(map, below, &clock);
    group.binding.begin_reports();
    reporter.add(group.binding);
    return group.all;
  }
  void start() {
    for (attached_group& group : groups) queue(group.binding.take_all());
    settle();
  }
  void deliver() {
    for (attached_group& group : groups) queue(group.deliver());
  }
  void step() {
    facts.now = clock.time;
    facts.settings_changed = false;
    for (attached_group& group : groups) facts.settings_changed |= std::exchange(group.has_changed, false);
    const process_reporter::outcome done = reporter.step(facts);
    queue(done.due);
    if (!done.problem.empty()) problems.push_back(done.problem);
  }
  void run_callbacks() { settings_binding::call(std::exchange(due, {})); }
  // Does all that is due now.
  void settle() {
    deliver();
    do {
      run_callbacks();
      step();
    } while (!due.empty() || reporter.next_time() <= clock.time);
  }
  // Takes only the steps that the reporter asks for. Without `connected`, the age grows.
  void pass(fleet::duration time, bool connected = true) {
    for (const fleet::instant end = clock.time + time; clock.time < end;) {
      const fleet::instant next = std::min(end, reporter.next_time());
      if (!connected) facts.age = facts.age.value_or(0s) + (next - clock.time);
      clock.time = next;
      if (reporter.next_time() <= next) settle();
    }
  }

  [[nodiscard]] const fleet::process_row& row() const { return reporter.row(); }
  [[nodiscard]] fleet::candidate_report report() const {
    REQUIRE(row().candidates.size() == 1);
    return row().candidates.front();
  }

 private:
  void queue(const setting_calls& more) { due.insert(due.end(), more.begin(), more.end()); }
};

// This class writes what the controller writes for a rollout to the whole fleet.
struct test_rollout {
  map_state& map;
  std::map<std::string, std::optional<std::string>> values;
  std::uint64_t id = 1207, bake_ms = 60'000;

  void begin_stage(bool trial = false) const {
    transaction t;
    for (const auto& [key, value] : values) {
      const std::optional<map_entry> base = map.get(key);
      rollout::candidate_record stored{id, base ? base->modify_revision() : 0, std::nullopt, bake_ms};
      if (value) stored.value = *value;
      stored.rule = {.trial = trial, .share = rollout::whole_fleet};
      put_system(t, system_key(key_tag::candidate, key), rollout::encode_record(stored));
    }
    REQUIRE_FALSE(commit_published(map, t).code);
  }
  std::uint64_t end(bool promote) const {  // NOLINT(modernize-use-nodiscard): few tests need the revision
    transaction t;
    for (const auto& [key, value] : values) {
      erase_system(t, system_key(key_tag::candidate, key));
      if (promote) value ? t.put(key, *value) : t.erase(key);
    }
    return commit_published(map, t).revision;
  }
};

// The map has a first entry, because a first revision of 0 means that a process has had no fresh state.
struct map_with_a_write {
  map_state map;
  map_with_a_write() { write_plain(map, "/other", "0"); }
};

struct one_process : map_with_a_write, test_process {
  using map_with_a_write::map;
  one_process() : test_process(map_with_a_write::map) {}
};

}  // namespace process_test
