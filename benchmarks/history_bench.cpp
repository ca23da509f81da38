// What it costs to look back: writes with and without a history, differences beside a full scan, earlier
// versions. Each ratio is of two times of one run, CPU time of the measuring thread, the best of the rounds,
// in which both sides take turns. Behind a ratio stands the bound it must keep, else the exit status is 1.
// Usage: history_bench [--quick]
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <functional>
#include <limits>
#include <random>
#include <string>
#include <vector>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "puts.hpp"
#include "require.hpp"
#include "samples.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

constexpr std::size_t history_bytes = std::size_t{16} << 20;
const std::string value(64, 'v');

std::string key_of(std::uint64_t i) {
  const std::uint64_t h = (i + 1) * 0x9E3779B97F4A7C15u;
  return fmt::format("/t{:02}/svc-{:04}/setting-{:010x}", h >> 60, h >> 54 & 63, h >> 14 & 0xffffffffffu);
}

class subject {
 public:
  // With the watches' history as a member has it by default.
  subject(std::size_t keys, std::size_t replaced_bytes)
      : map({1 << 16, std::size_t{64} << 20, replaced_bytes}), keys_(keys) {
    for (std::size_t i = 0; i < keys; ++i) {
      map.apply(bench::make_put(++index_, key_of(i), value));
      if (i % 1000 == 999) map.publish();
    }
    map.publish();
  }

  // Random keys, ten to a publication. Microseconds for each.
  double write(std::size_t count) {
    std::vector<entry> entries;
    for (std::size_t i = 0; i < count; ++i)
      entries.push_back(bench::make_put(++index_, key_of(random_() % keys_), value));
    return bench::apply_in_batches(map, entries, 10) / 1e3;
  }

  map_state map;

 private:
  std::size_t keys_;
  std::uint64_t index_ = 0;
  std::mt19937_64 random_{1};
};

// Returns the microseconds of the fastest round.
double best(int rounds, const std::function<void()>& work) {
  double least = std::numeric_limits<double>::max();
  for (int i = 0; i < rounds; ++i) {
    const double start = bench::cpu_ns();
    work();
    least = std::min(least, (bench::cpu_ns() - start) / 1e3);
  }
  return least;
}

bool measure_writes(std::size_t keys, std::size_t updates, int rounds) {
  subject without(keys, 0), with(keys, history_bytes);
  without.write(150'000), with.write(150'000);  // until the history is full
  double least = std::numeric_limits<double>::max(), least_with = least;
  for (int i = 0; i < rounds; ++i) {
    least = std::min(least, without.write(updates));
    least_with = std::min(least_with, with.write(updates));
  }
  bench::figure("a put without a history", least, "us");
  const bool kept = bench::ratio("a put with a history / without", least_with / least, 1.6, true);
  const auto changes = static_cast<double>(with.map.revision() - with.map.oldest_revision());
  bench::figure("bytes for each change in the history",
                static_cast<double>(with.map.memory().history_bytes) / changes, "B");
  return kept;
}

void load_into(map_state& to, const map_state& from) {
  state_encoder encoder(from.capture());
  state_loader loader;
  for (std::string block; encoder.next(block);) bench::require(loader.append(block));
  to.adopt(*loader.finish());
}

bool measure_differences(std::size_t keys, int rounds) {
  subject s(keys, history_bytes);
  std::size_t seen = 0;
  const double scan = best(rounds, [&] {
    s.map.read().for_each_prefix("", [&](const record& r) { return seen += r.value().size(), true; });
  });
  bench::figure("a scan of all keys", scan, "us");
  bool kept = seen != 0;
  for (const std::size_t changes : {std::size_t{10}, keys / 100}) {
    const map_snapshot before = s.map.snapshot();
    s.write(changes);
    map_state loaded;
    load_into(loaded, s.map);
    const auto times_faster = [&](const map_state& after) {
      return scan / best(rounds, [&] { (void)diff(before, after.read()); });
    };
    const bool few = changes == 10;
    kept &= bench::ratio(fmt::format("scan / difference of {} changes", changes), times_faster(s.map),
                         few ? 100 : 4, false);
    kept &=
        bench::ratio("  the same after a snapshot was installed", times_faster(loaded), few ? 30 : 1, false);
  }
  for (const std::size_t back : {std::size_t{10}, std::size_t{10'000}}) {
    s.write(back);
    const double took = best(rounds, [&] { (void)s.map.at(s.map.revision() - back); });
    bench::figure(fmt::format("the map as it was {} changes ago", back), took, "us");
  }
  const std::string key(s.map.snapshot().get(key_of(1))->key());
  bench::figure("the history of one key", best(rounds, [&] { (void)s.map.history(key); }), "us");
  return kept;
}

}  // namespace

int main(int count, char** arguments) {
  const bool quick = count > 1 && std::strcmp(arguments[1], "--quick") == 0;
  const std::size_t keys = quick ? 100'000 : 1'000'000;
  const bool writes = measure_writes(keys, quick ? 50'000 : 200'000, quick ? 4 : 8);
  return measure_differences(keys, quick ? 4 : 8) && writes ? 0 : 1;
}
