// Reports the seed when the simulated code crashes the process or hangs.
#pragma once

#include <csignal>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "confman/config.hpp"

namespace confman::sim {

class world;

namespace detail {

// While it lives, the signals of a failed assertion (SIGABRT), of a wild pointer and the like, and of a world
// that takes more than a minute of a processor (SIGVTALRM; ten under a sanitizer, which also keeps those of
// pointers, as it says more about them) print the seed, the scenario, what happened last and the commands
// that show it again, and end the process with status 1 (or, where printing all of that fails, with SIGALRM
// after five seconds; the seed is printed first). The handlers that were there before come back
// afterwards. At most one at a time in a process, used by the thread that runs the worlds. On Windows that
// must be the main thread, and another one watches its time.
class crash_reporter {
 public:
  // `replay` returns what shows a seed again, in whole lines.
  explicit crash_reporter(std::function<std::string(std::uint64_t seed)> replay);
  crash_reporter(const crash_reporter&) = delete;
  crash_reporter& operator=(const crash_reporter&) = delete;
  ~crash_reporter();

  // The world that runs from now on; its time begins. 0: it has no seed.
  void begin(std::uint64_t seed, const world& simulated);
  // It is over.
  void end();

 private:
  static void on_signal(int signal);

  inline static crash_reporter* only_ = nullptr;
  std::function<std::string(std::uint64_t seed)> replay_;
  std::shared_ptr<void> caught_;  // the signals
  std::uint64_t seed_ = 0;
  const world* world_ = nullptr;
};

}  // namespace detail

}  // namespace confman::sim
