// Several threads that use one clock at once.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <thread>
#include <vector>

#include "lib/effort.hpp"

namespace clock_test {

// How many stamps of next() came twice, or weren't above all that their thread had got and observed before.
// Goes on until the threads have run side by side for a while, which on a busy machine may take some time.
template <class Next, class Observe>
[[nodiscard]] std::size_t wrong_stamps_on_threads(Next next, Observe observe) {
  std::atomic<std::size_t> wrong{0};
  std::atomic<int> turns{0}, latest{0};  // how often another thread than before got a stamp, and which did
  std::vector<std::vector<std::int64_t>> stamps(3);
  std::vector<std::thread> threads;
  for (auto& mine : stamps)
    threads.emplace_back([&, me = static_cast<int>(threads.size())] {
      std::int64_t last = 0;
      for (int i = 0; i < confman_test::effort(200'000) && turns < confman_test::effort(10'000); ++i) {
        if (i % 2 == 0) observe(last += 3);
        mine.push_back(next());
        if (mine.back() <= last) ++wrong;
        last = mine.back();
        if (latest.exchange(me) != me) ++turns;
      }
    });
  for (std::thread& t : threads) t.join();
  std::vector<std::int64_t> all;
  for (const auto& some : stamps) all.insert(all.end(), some.begin(), some.end());
  std::sort(all.begin(), all.end());
  const auto different = static_cast<std::size_t>(std::unique(all.begin(), all.end()) - all.begin());
  return wrong + all.size() - different;
}

}  // namespace clock_test
