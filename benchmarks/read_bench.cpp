// The map in one process: key reads, applying, snapshots and memory, each beside the same on unordered_map.
// Prints one line per figure (name value unit) and one per goal (see goal.hpp). Both sides take turns, and a
// figure is the median of the rounds. Times are CPU time of the measuring thread, except for the latencies
// beside a snapshot. Exit status 1: a bound isn't kept. Usage: read_bench [--quick]
#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <random>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/options.hpp"
#include "goal.hpp"
#include "puts.hpp"
#include "samples.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using bench::apply_in_batches;
using bench::at_least;
using bench::at_most;
using bench::cpu_ns;
using bench::goal;
using bench::make_put;
using bench::repeated;

bool quick = false;
bool kept = true;  // every bound so far

int rounds() {
  return quick ? 7 : 11;
}

void print(const std::string& name, double value, const char* unit) {
  std::printf("%-52s %12.2f %s\n", name.c_str(), value, unit);
  std::fflush(stdout);
}
void print_both(const std::string& name, const repeated& baseline, const repeated& map) {
  print(name + "_unordered_map", baseline.median(), "ns");
  print(name + "_map", map.median(), "ns");
}

std::uint64_t scramble(std::uint64_t x) {
  x = (x ^ (x >> 31)) * 0x9E3779B97F4A7C15u;
  x = (x ^ (x >> 29)) * 0xBF58476D1CE4E5B9u;
  return x ^ (x >> 32);
}

bool scattered = false;  // which keys

// 32 bytes. Paths: team and service, then ten hexadecimal digits. Scattered: '/' and 31 hexadecimal digits.
std::string key_of(std::uint64_t i) {
  char key[40];
  const std::uint64_t h = scramble(i + 1);
  if (scattered) {
    std::snprintf(key, sizeof key, "/%015" PRIx64 "%016" PRIx64, h >> 4, scramble(h));
    return key;
  }
  std::snprintf(key, sizeof key, "/t%02u/svc-%04u/setting-%010" PRIx64, static_cast<unsigned>(h % 16),
                static_cast<unsigned>(h / 16 % 64), (h >> 10) & 0xffffffffffu);
  return key;
}
std::string value_of(std::uint64_t i) {
  std::string value = std::to_string(i);
  value.resize(64, 'v');
  return value;
}

// The baseline. Lookups by string_view, without a temporary string.
struct text_hash {
  using is_transparent = void;
  std::size_t operator()(std::string_view t) const noexcept { return std::hash<std::string_view>{}(t); }
};
struct locked_map {
  mutable std::shared_mutex mutex;
  std::unordered_map<std::string, std::string, text_hash, std::equal_to<>> map;
};

std::size_t heap_bytes() {
  const auto info = mallinfo2();
  return info.uordblks + info.hblkhd;
}

// Runs `fill` on a thread of its own, because malloc counts some freed blocks as used until their thread
// ends.
double bytes_per_key(std::size_t keys, const std::function<void()>& fill) {
  const std::size_t before = heap_bytes();
  std::thread(fill).join();
  return static_cast<double>(heap_bytes() - before) / static_cast<double>(keys);
}

struct world {
  std::size_t keys;
  locked_map baseline;
  map_state map{history_limits{0, 0}};
  std::vector<std::string> queries;
  std::uint64_t index = 0;

  double baseline_bytes = 0, map_bytes = 0;

  explicit world(std::size_t n) : keys(n) {
    baseline_bytes = bytes_per_key(n, [&] {
      for (std::size_t i = 0; i < n; ++i) baseline.map.emplace(key_of(i), value_of(i));
    });
    map_bytes = bytes_per_key(n, [&] {
      for (std::size_t i = 0; i < n; ++i) {
        map.apply(make_put(++index, key_of(i), value_of(i)));
        if (i % 1000 == 999) map.publish();
      }
      map.publish();
      while (map.collect(1 << 20) != 0) {
      }
    });
    std::mt19937_64 random(n);
    const std::size_t wanted = quick ? 200000 : 1000000;
    for (std::size_t i = 0; i < wanted; ++i) queries.push_back(key_of(random() % n));
  }
};

std::atomic<std::uint64_t> sink{0};  // keeps results alive

double read_baseline(const world& w, std::size_t from) {
  const std::size_t n = w.queries.size();
  std::uint64_t sum = 0;
  const double start = cpu_ns();
  for (std::size_t i = 0, at = from; i < n; ++i, at = at + 1 == n ? 0 : at + 1) {
    const std::shared_lock lock(w.baseline.mutex);
    const auto found = w.baseline.map.find(w.queries[at]);
    if (found != w.baseline.map.end()) sum += static_cast<unsigned char>(found->second[8]);
  }
  const double spent = cpu_ns() - start;
  sink += sum;
  return spent / static_cast<double>(n);
}

double read_map(const world& w, std::size_t from) {
  const std::size_t n = w.queries.size();
  std::uint64_t sum = 0;
  const double start = cpu_ns();
  for (std::size_t i = 0, at = from; i < n; ++i, at = at + 1 == n ? 0 : at + 1) {
    const auto guard = w.map.read();
    const record* const found = guard.find(w.queries[at]);
    if (found) sum += static_cast<unsigned char>(found->value()[8]);
  }
  const double spent = cpu_ns() - start;
  sink += sum;
  return spent / static_cast<double>(n);
}

using reader = double (*)(const world&, std::size_t);

double two_readers(reader read, const world& w) {
  double other = 0;
  std::atomic<int> ready{0};
  const auto run = [&](std::size_t from) {
    ++ready;
    while (ready.load() < 2) {
    }
    return read(w, from);
  };
  std::thread second([&] { other = run(w.queries.size() / 2); });
  const double mine = run(0);
  second.join();
  return (mine + other) / 2;
}

// `update(i)` is called 100,000 times a second, in groups of 100, while `read` runs.
double beside_writer(reader read, const world& w, const std::function<void(std::size_t)>& update_100) {
  std::atomic<bool> done{false};
  std::thread writer([&] {
    auto next = std::chrono::steady_clock::now();
    for (std::size_t i = 0; !done.load(std::memory_order_relaxed); i += 100) {
      update_100(i);
      next += std::chrono::milliseconds(1);
      std::this_thread::sleep_until(next);
    }
  });
  const double spent = read(w, 0);
  done = true;
  writer.join();
  return spent;
}

void measure_reads(world& w, const std::string& size) {
  repeated base1, map1, base2, map2, base_w, map_w;
  const auto update_map = [&w](std::size_t i) {
    for (std::size_t k = 0; k < 100; ++k)
      w.map.apply(make_put(++w.index, w.queries[(i + k) * 7 % w.queries.size()], value_of(i)));
    w.map.publish();
  };
  const auto update_baseline = [&w](std::size_t i) {
    const std::lock_guard lock(w.baseline.mutex);  // once for the group, as the map publishes once
    for (std::size_t k = 0; k < 100; ++k) {
      w.baseline.map.find(w.queries[(i + k) * 7 % w.queries.size()])->second = value_of(i);
    }
  };
  for (int round = 0; round < rounds(); ++round) {
    // Each side reads once unmeasured, because the other side has pushed it out of the processor's caches.
    read_baseline(w, 0);
    base1.add(read_baseline(w, 0));
    base2.add(two_readers(read_baseline, w));
    base_w.add(beside_writer(read_baseline, w, update_baseline));
    read_map(w, 0);
    map1.add(read_map(w, 0));
    map2.add(two_readers(read_map, w));
    map_w.add(beside_writer(read_map, w, update_map));
  }
  const std::string name = "read_" + size;
  print_both(name, base1, map1);
  goal(name + "/unordered_map", map1.over(base1), at_most(0.75));
  if (w.keys <= 100000)
    kept &= bench::ratio(name + " / unordered_map", map1.median() / base1.median(), 1, true);
  print_both(name + "_two_readers", base2, map2);
  if (w.keys == 1000) goal(name + "_two_readers/one", map2.over(map1), at_most(1.1));
  print_both(name + "_beside_writer", base_w, map_w);
  goal(name + "_beside_writer/idle", map_w.over(map1), at_most(1.1));
}

// Reads the keys `first` to `first + count - 1` only. Returns the ratios to the baseline.
std::vector<double> measure_some(world& w, const std::string& name, std::size_t first, std::size_t count) {
  std::vector<std::string> some;
  for (std::size_t i = 0; i < w.queries.size(); ++i) some.push_back(key_of(first + scramble(i) % count));
  w.queries.swap(some);
  repeated base, map;
  for (int round = 0; round < rounds(); ++round) {
    base.add(read_baseline(w, 0));
    map.add(read_map(w, 0));
  }
  w.queries.swap(some);
  print_both(name, base, map);
  return map.over(base);
}

// Both sides are fed the same log entries and decode them.
void measure_apply(world& w, const std::string& size, std::size_t batch) {
  repeated base, map, per_second;
  std::mt19937_64 random(batch);
  const std::size_t n = (quick ? 64000 : 300000) / batch * batch;
  std::vector<entry> entries;
  for (int round = 0; round < rounds(); ++round) {
    entries.clear();
    for (std::size_t i = 0; i < n; ++i)
      entries.push_back(make_put(++w.index, key_of(random() % w.keys), value_of(random())));
    const double start = cpu_ns();
    for (const entry& e : entries) {
      const auto command = decode(e.payload);
      w.baseline.map.find(command->key)->second.assign(command->value);
    }
    base.add((cpu_ns() - start) / static_cast<double>(n));
    map.add(apply_in_batches(w.map, entries, batch));
    per_second.add(1e9 / map.values.back());
  }
  const std::string name = "apply_" + size + "_batch_" + std::to_string(batch);
  print_both(name, base, map);
  goal(name + "/unordered_map", map.over(base), at_most(1.5));
  goal(name + "_per_second", per_second.values, at_least(1e6));
}

// What a member with the default options pays for a put of 256 bytes, once its history is full.
void measure_member(std::size_t batch) {
  const options usual;
  map_state map({usual.watch_history_changes, usual.watch_history_bytes, usual.history_bytes});
  const std::string value(256, 'v');
  std::vector<entry> entries(1024);
  repeated took;
  for (std::uint64_t index = 0; index < 4 * usual.watch_history_changes;) {
    for (entry& e : entries) {
      ++index;
      e = make_put(index, key_of(scramble(index) % 10'000), value);
    }
    const double each = apply_in_batches(map, entries, batch);
    if (index > 2 * usual.watch_history_changes) took.add(each);
  }
  print("apply_10k_with_history_batch_" + std::to_string(batch), took.median(), "ns");
}

// Microseconds on the clock for each of many single puts, until it is published.
bench::samples time_puts(world& w) {
  bench::samples took;
  for (std::size_t i = 0; i < w.queries.size() / 4; ++i) {
    ++w.index;
    const entry e = make_put(w.index, key_of(scramble(w.index) % w.keys), value_of(i));
    const auto start = bench::clock::now();
    w.map.apply(e);
    w.map.publish();
    took.values.push_back(bench::microseconds_since(start));
  }
  return took;
}

void measure_streaming(world& w, const std::string& size) {
  repeated alone, beside;
  double longest = 0;
  for (int round = 0; round < rounds(); ++round) {
    alone.add(time_puts(w).percentile(0.99));
    std::atomic<bool> done{false};
    std::thread streamer([&done, state = w.map.capture()] {
      for (std::string block; !done;) {
        state_encoder encoder(state);
        while (!done && encoder.next(block)) sink += block.size();
      }
    });
    bench::samples took = time_puts(w);
    done = true;
    streamer.join();
    beside.add(took.percentile(0.99));
    longest = std::max(longest, took.percentile(1));
    while (w.map.collect() != 0) {
    }
  }
  const std::string name = "put_" + size;
  print(name + "_p99", alone.median(), "us");
  print(name + "_p99_beside_snapshot", beside.median(), "us");
  goal(name + "_p99_beside_snapshot/alone", beside.over(alone), at_most(2.5));
  goal(name + "_longest_beside_snapshot_ms", {longest / 1000}, at_most(10));
}

void measure_snapshot(world& w, const std::string& size) {
  repeated took;
  for (int round = 0; round < 5; ++round) {
    constexpr int n = 10000;
    const double start = cpu_ns();
    for (int i = 0; i < n; ++i) sink += w.map.snapshot().revision();
    took.add((cpu_ns() - start) / n / 1000);
  }
  goal("snapshot_" + size + "_us", took.values, at_most(1));
  repeated scan;
  for (int round = 0; round < 3; ++round) {
    const auto snapshot = w.map.snapshot();
    std::uint64_t bytes = 0;
    const double start = cpu_ns();
    snapshot.for_each_prefix("", [&](const record& r) { return bytes += r.value().size(), true; });
    scan.add((cpu_ns() - start) / static_cast<double>(w.keys));
    sink += bytes;
  }
  print("scan_" + size, scan.median(), "ns/key");
}

void measure_memory(const world& w, const std::string& size) {
  print("memory_" + size + "_unordered_map", w.baseline_bytes, "bytes/key");
  print("memory_" + size + "_map", w.map_bytes, "bytes/key");
  goal("memory_" + size + "_bytes_beyond_key_and_value", {w.map_bytes - 96}, at_most(85));
}

void measure(std::size_t keys, const std::string& size) {
  const auto w = std::make_unique<world>(keys);
  measure_memory(*w, size);
  measure_reads(*w, size);
  const std::string hot = "read_" + size + "_64_hot";
  goal(hot + "/unordered_map", measure_some(*w, hot, 0, 64), at_most(1.6));
  measure_some(*w, "read_" + size + "_absent", keys, keys);
  measure_apply(*w, size, 16);
  measure_apply(*w, size, 1000);
  measure_snapshot(*w, size);
  if (keys >= 1000000) measure_streaming(*w, size);
}

}  // namespace

int main(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) quick = quick || std::strcmp(argv[i], "--quick") == 0;
  measure(1000, "1k");
  measure(100000, "100k");
  measure(1000000, "1M");
  for (const std::size_t batch : {1u, 16u, 128u}) measure_member(batch);
  scattered = true;
  for (const std::size_t keys : {std::size_t{1000}, std::size_t{100000}}) {
    if (quick && keys != 1000) continue;
    const std::string size = (keys == 1000 ? "1k" : "100k") + std::string("_scattered");
    const auto w = std::make_unique<world>(keys);
    measure_memory(*w, size);
    measure_reads(*w, size);
  }
  return kept ? 0 : 1;
}
