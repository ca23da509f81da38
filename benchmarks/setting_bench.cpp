// What it costs to read a setting, beside a plain atomic load in the same loop. CPU time of one thread, the
// median of rounds that take turns. Usage: setting_bench
#include <atomic>
#include <cstddef>
#include <vector>

#include "confman/confman.h"
#include "confman/setting.hpp"
#include "goal.hpp"
#include "puts.hpp"
#include "samples.hpp"

namespace {

constexpr int reads = 2'000'000;
constexpr int rounds = 31;

std::atomic<int> plain{4};
confman::setting<int> small{"/bench/small", 4};
confman::setting<std::vector<int>> large{"/bench/large", {1, 2, 3}};
std::atomic<std::size_t> sink{0};  // keeps results alive

// Nanoseconds for one read, in a loop that lies `Shift` bytes further into a cache line.
template <int Shift, class Read>
[[gnu::noinline, gnu::aligned(64)]] double measure_at(Read read) {
#if defined(__x86_64__)
  asm volatile(".rept %c0\nnop\n.endr" : : "i"(Shift));
#endif
  std::size_t sum = 0;
  const double start = bench::cpu_ns();
  for (int i = 0; i < reads; ++i) sum += read();
  const double took = bench::cpu_ns() - start;
  sink += sum;
  return took / reads;
}

// A loop of one cycle takes two where it crosses a cache line, so a single loop would measure where the
// linker has put it. This is the median of the four places that a loop aligned to 16 bytes can have.
template <class Read>
double measure(Read read) {
  return bench::repeated{
      {measure_at<0>(read), measure_at<16>(read), measure_at<32>(read), measure_at<48>(read)}}
      .median();
}

// Each read is a call into the shared library.
void measure_c_api() {
#if defined(BENCH_WITH_C_API)
  confman_setting* const number = confman_declare_int("/bench/number", 4, 1, 64, nullptr, nullptr);
  confman_setting* const flag = confman_declare_bool("/bench/flag", 1, nullptr, nullptr);
  std::vector<double> of_number, of_flag;
  for (int round = 0; round < rounds; ++round) {
    of_number.push_back(measure([number] { return static_cast<std::size_t>(confman_read_int(number)); }));
    of_flag.push_back(measure([flag] { return static_cast<std::size_t>(confman_read_bool(flag)); }));
  }
  bench::goal("c_setting_int_ns", of_number, bench::at_most(5));
  bench::goal("c_setting_bool_ns", of_flag, bench::at_most(5));
  confman_setting_free(number);
  confman_setting_free(flag);
#else
  bench::unmeasured_goal("c_setting_int_ns", bench::at_most(5), "it needs -DCONFMAN_C=ON");
#endif
}

}  // namespace

int main() {
  bench::repeated atomic, of_small, of_large;
  for (int round = 0; round < rounds; ++round) {
    atomic.add(measure([] { return static_cast<std::size_t>(plain.load()); }));
    of_small.add(measure([] { return static_cast<std::size_t>(*small); }));
    of_large.add(measure([] { return large->size(); }));
  }
  bench::figure("read: a plain atomic<int>", atomic.median(), "ns");
  bench::figure("read: *setting<int>", of_small.median(), "ns");
  bench::figure("read: setting<vector<int>>->size()", of_large.median(), "ns");
  bench::goal("setting_int/atomic_load", of_small.over(atomic), bench::at_most(1.1));
  bench::goal("setting_vector/atomic_load", of_large.over(atomic), bench::at_most(4));
  measure_c_api();
}
