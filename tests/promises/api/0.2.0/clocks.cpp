// Clocks for a server's own events. They need the standard library alone.
#include <confman/clock/hybrid_clock.hpp>
#include <confman/clock/lamport_clock.hpp>
#include <confman/clock/version_vector.hpp>

#include "../job.hpp"

using confman::causality;
using confman::hybrid_time;
using namespace std::chrono_literals;

int main() {
  std::chrono::microseconds machine = 1000s;
  confman::hybrid_clock clock(500ms, [&] { return machine; });
  const hybrid_time first = clock.now();
  job::expect(first.micros() == 1'000'000'000 && first.time_point().time_since_epoch() == 1000s, "a stamp is the machine's time");
  machine -= 1s;
  job::expect(clock.now() > first, "stamps rise while the machine's clock goes back");
  machine += 1s;
  const hybrid_time ahead(first.micros() + 400'000), far_ahead(first.micros() + 60'000'000);
  job::expect(!clock.observe(ahead) && clock.now() > ahead, "a stamp follows what was observed");
  job::expect(static_cast<bool>(clock.observe(far_ahead)) && clock.now() < far_ahead, "a stamp from too far ahead is refused");
  clock.start_after(far_ahead);
  job::expect(clock.now() > far_ahead && !to_text(far_ahead).empty(), "a clock starts after a saved bound");

  confman::lamport_clock counter;
  job::expect(counter.tick() == 1, "a Lamport clock counts from 1");
  counter.observe(7);
  counter.observe(3);
  job::expect(counter.tick() == 8, "and follows the highest that it has observed");

  confman::version_vector mine, theirs;
  job::expect(mine.compare(theirs) == causality::equal && mine.increment(1) == 1, "a first change");
  job::expect(mine.compare(theirs) == causality::after && theirs.compare(mine) == causality::before, "one has seen more");
  theirs.raise(2, 5);
  job::expect(mine.compare(theirs) == causality::concurrent && !mine.includes(theirs), "each has seen something else");
  mine.merge(theirs);
  job::expect(mine.includes(theirs) && mine.changes_of(1) == 1 && mine.changes_of(2) == 5 && mine.entries().size() == 2, "a merge");
}
