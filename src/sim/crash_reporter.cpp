#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "confman/sim/detail/crash_reporter.hpp"
#include "confman/sim/world.hpp"
#include "signals.hpp"

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define CONFMAN_SIM_SANITIZED 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define CONFMAN_SIM_SANITIZED 1
#endif

namespace confman::sim::detail {

#if defined(CONFMAN_SIM_SANITIZED)
inline constexpr bool catch_wild_pointers = false;
inline constexpr long longest_world = 600;
#else
inline constexpr bool catch_wild_pointers = true;
inline constexpr long longest_world = 60;
#endif

crash_reporter::crash_reporter(std::function<std::string(std::uint64_t seed)> replay)
    : replay_(std::move(replay)) {
  CONFMAN_ASSERT(only_ == nullptr, "one at a time handles the signals of a process");
  only_ = this;
  caught_ = detail::catch_signals(&crash_reporter::on_signal, detail::catch_wild_pointers);
}

crash_reporter::~crash_reporter() {
  end();
  caught_.reset();
  only_ = nullptr;
}

void crash_reporter::begin(std::uint64_t seed, const world& simulated) {
  seed_ = seed;
  world_ = &simulated;
  detail::limit_processor_time(detail::longest_world);
}

void crash_reporter::end() {
  detail::limit_processor_time(0);
  world_ = nullptr;
}

// The process ends here, so printing is worth its risk: the world's thread may have been stopped in the
// middle of malloc or stdio, and then this waits for ever. The seed is out by then.
void crash_reporter::on_signal(int signal) {
  detail::end_process_after(5);
  char line[64];
  const int size = std::snprintf(line, sizeof line, "\nseed %" PRIu64 ": signal %d\n", only_->seed_, signal);
  if (!detail::write_at_once({line, static_cast<std::size_t>(size)})) std::_Exit(1);
  const std::string late = "no end after " + std::to_string(detail::longest_world) + " s of CPU time";
  const char* const why = signal == detail::out_of_time ? late.c_str() : detail::signal_text(signal);
  const crash_reporter& self = *only_;
  std::printf("\nFAILED seed %" PRIu64 ": %s\n", self.seed_, why);
  if (self.world_) {
    std::printf("scenario: %s\nat virtual time %.6f s, after:\n%s", self.world_->plan().describe().c_str(),
                static_cast<double>(self.world_->log().now()) * 1e-6, self.world_->log().tail().c_str());
  }
  std::printf("seed %" PRIu64 ": %s\n%s", self.seed_, why, self.replay_(self.seed_).c_str());
  std::fflush(stdout);
  std::_Exit(1);
}

}  // namespace confman::sim::detail
