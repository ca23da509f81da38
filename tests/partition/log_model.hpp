// A model of a shared log after the steps that it was given, and steps that make it work hard.
#pragma once

#include <doctest/doctest.h>

#include <atomic>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "confman/detail/partition/log/shared_log.hpp"
#include "storage/crash_file_system.hpp"

namespace confman_test::shared {

using namespace confman;
using namespace confman::detail;
using test_log = shared_log<crash_file_system>;
using action = replica_write::action;

inline const std::atomic<bool> never{false};

inline log_options options_with(std::uint64_t segment_bytes) {
  log_options options;
  options.cluster = cluster_id(7);
  options.node = node_id(1);
  options.fresh_incarnation = incarnation_id(0x1234567890ABCDEFu);
  options.segment_bytes = segment_bytes;
  options.recycled_segments = 2;
  return options;
}

inline result<test_log> open_log(crash_file_system& fs, std::uint64_t segment_bytes) {
  recovered_log found;
  return test_log::open(fs, "data", options_with(segment_bytes), never, found);
}

struct replica_model {
  std::uint32_t generation = 0;
  hard_state state;
  log_place base;
  std::vector<entry> entries;

  friend bool operator==(const replica_model&, const replica_model&) = default;

  [[nodiscard]] log_index last() const { return base.at.index + entries.size(); }
  [[nodiscard]] log_place end() const {
    return entries.empty() ? base : log_place{{entries.back().term, last()}, entries.back().hash};
  }
  entry add(std::string_view payload, entry_type type = entry_type::command) {
    const term_t term = std::max(state.term, term_t(1));
    entries.push_back({term, last() + 1, type, shared_bytes::copy(payload),
                       extend_chain(end().hash, term, static_cast<std::uint8_t>(type), payload)});
    return entries.back();
  }
  void release_before(log_index index) {
    if (index <= base.at.index + 1) return;
    const auto kept = entries.begin() + static_cast<std::ptrdiff_t>(index - (base.at.index + 1));
    base = {{kept[-1].term, kept[-1].index}, kept[-1].hash};
    entries.erase(entries.begin(), kept);
  }
};

// Each function changes the model, and returns the step that does the same to a log.
struct host_model {
  std::map<group_id, replica_model> replicas;
  std::uint32_t generations = 0;

  [[nodiscard]] replica_id id(group_id group) const { return {group, replicas.at(group).generation}; }

  replica_write create(group_id group) {
    replicas[group].generation = generations++;
    return {action::create, id(group), {}};
  }
  replica_write drop(group_id group) {
    replica_write step{action::drop, id(group), {}};
    replicas.erase(group);
    return step;
  }
  // Releases all but the last `kept` entries.
  replica_write append(group_id group, std::string_view payload, std::size_t kept = 1'000'000) {
    replica_model& r = replicas.at(group);
    replica_write step{action::write, id(group), {}};
    step.batch.entries = {r.add(payload)};
    if (r.entries.size() > kept) r.release_before(*(step.batch.release_before = r.last() + 1 - kept));
    return step;
  }

  // Group 1 is busy and keeps little. The others are rarely written, and rarely release anything.
  host_write any_write(std::mt19937_64& random) {
    host_write steps;
    for (std::uint64_t n = 1 + random() % 3; n != 0; --n) {
      const group_id group(random() % 3 != 0 ? 1 : 2 + random() % 4);
      if (!replicas.contains(group))
        steps.push_back(create(group));
      else if (random() % 100 == 0)
        steps.push_back(drop(group));
      else
        steps.push_back({action::write, id(group), any_batch(random, replicas[group], group == group_id(1))});
    }
    return steps;
  }

 private:
  static write_batch any_batch(std::mt19937_64& random, replica_model& r, bool busy) {
    write_batch batch;
    if (random() % 100 == 0) {
      batch.reset = r.base = {{r.state.term, r.base.at.index + random() % 20}, chain_hash(random())};
      r.entries.clear();
    }
    if (random() % 5 == 0) {
      r.entries.resize(r.entries.size() - random() % (std::min<std::size_t>(r.entries.size(), 4) + 1));
      batch.truncate_from = r.last() + 1;
    }
    if (random() % 3 == 0) batch.state = r.state = {r.state.term + 1, node_id(random() % 4), r.last()};
    for (std::uint64_t n = random() % 4; n != 0; --n) {
      const std::size_t bytes = random() % (busy ? 200 : 60);
      batch.entries.push_back(
          r.add(std::string(bytes, static_cast<char>(random())), entry_type(random() % 3)));
    }
    if (random() % (busy ? 2 : 20) == 0) {
      batch.release_before =
          r.last() + 1 -
          random() % (busy ? std::min<std::size_t>(r.entries.size(), 2) + 1 : r.entries.size() + 1);
      r.release_before(*batch.release_before);
    }
    return batch;
  }
};

// The log's contents, as a start reads it.
inline std::map<group_id, replica_model> content_of(test_log& log) {
  std::map<group_id, replica_model> found;
  std::vector<replica_model*> numbered;
  for (const auto& [group, stored] : log.replicas())
    numbered.push_back(
        &(found[group] = {stored.about.generation, stored.about.state, stored.about.base, {}}));
  const failure f = log.read_all(never, [&](std::size_t n, entry&& e) {
    if (e.index == numbered[n]->base.at.index)
      numbered[n]->base = {{e.term, e.index}, e.hash};
    else
      numbered[n]->entries.push_back(std::move(e));
    return failure();
  });
  REQUIRE_MESSAGE(!f, f.what);
  return found;
}

inline void must_write(test_log& log, const host_write& steps) {
  failure f = log.append(steps);
  if (!f) f = log.sync();
  if (f) FAIL(f.what);
}

}  // namespace confman_test::shared
