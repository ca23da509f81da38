// The system's support for threads, and the two protocols that count on its barrier.
#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/detail/async/latch.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/map/epoch.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/process_barrier.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/platform/thread_object.hpp"
#include "confman/detail/platform/time_since_boot.hpp"
#include "confman/detail/platform/windows.hpp"
#include "confman/detail/settings/pins.hpp"

#if !defined(_WIN32)
#include <pthread.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#endif
#if defined(__linux__)
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

namespace platform_threads_test {

using namespace confman::detail;
using namespace std::chrono_literals;
using steady = std::chrono::steady_clock;

// Calls read() on another thread and write() on this one, both without a pause, so that the processor has a
// chance to reorder their accesses. Returns how many reads said false.
template <class Read, class Write>
int race(Read read, Write write) {
  std::atomic<bool> began{false}, done{false};
  int wrong = 0;
  std::thread reader([&] {
    began = true;
    do wrong += read() ? 0 : 1;
    while (!done.load(std::memory_order_relaxed));
  });
  while (!began) std::this_thread::yield();
  for (const auto end = steady::now() + 300ms; steady::now() < end;)
    for (int i = 0; i < 100; ++i) write();
  done = true;
  reader.join();
  return wrong;
}

// Looks several times, since the writer needs a moment to free what it has missed.
bool stays(const std::atomic<bool>& freed) {
  for (int i = 0; i < 20; ++i)
    if (freed.load(std::memory_order_relaxed)) return false;
  return true;
}

// `meanwhile` runs on the writer's thread before each publication. Returns whether all was well.
template <class Meanwhile>
bool epochs_survive_a_race(Meanwhile meanwhile) {
  std::array<std::atomic<bool>, 1024> freed{};  // by epoch
  epoch_domain epochs;
  epochs.publish(&freed[1], 1);
  std::uint64_t oldest = 1;
  const auto collect = [&] {
    for (const std::uint64_t read = epochs.oldest_reader(); oldest < read; ++oldest)
      freed[oldest % freed.size()].store(true, std::memory_order_relaxed);
  };
  const auto read = [&] {
    reader_slot* const slot = epochs.enter();
    const bool good = stays(*static_cast<const std::atomic<bool>*>(epochs.load_published()));
    epoch_domain::leave(slot);
    return good;
  };
  const int wrong = race(read, [&] {
    meanwhile();
    if (const std::uint64_t next = epochs.current() + 1; next - oldest < freed.size()) {
      freed[next % freed.size()].store(false, std::memory_order_relaxed);
      epochs.publish(&freed[next % freed.size()], next);
    }
    collect();
  });
  for (const auto end = steady::now() + 5s; oldest != epochs.current() && steady::now() < end;) collect();
  return wrong == 0 && oldest == epochs.current();
}

TEST_CASE("the writer of an epoch frees nothing that a reader has") {
  CHECK(epochs_survive_a_race([] {}));
}

struct marked_value : pinnable {
  std::atomic<bool> freed{true};
};

template <class Meanwhile>
bool pins_survive_a_race(Meanwhile meanwhile) {
  // The next retire() frees the last values, and it can come from the destructor of a static setting.
  static auto& values = *new std::array<marked_value, 16>;
  const auto fresh = [&]() -> std::shared_ptr<marked_value> {
    for (marked_value& value : values)
      if (value.freed.exchange(false)) return {&value, [](marked_value* v) { v->freed = true; }};
    return nullptr;
  };
  std::shared_ptr<marked_value> current = fresh();
  pin_slot place{current.get()};
  const auto read = [&] {
    const pin held(place);
    return stays(static_cast<const marked_value*>(held.get())->freed);
  };
  int lacking = 0;
  const int wrong = race(read, [&] {
    meanwhile();
    std::shared_ptr<marked_value> next = fresh();
    if (!next) return void(++lacking);
    place.store(next.get());
    retire(std::exchange(current, std::move(next)));
  });
  return wrong == 0 && lacking == 0;
}

TEST_CASE("a setting's value isn't freed while it is pinned") {
  CHECK(pins_survive_a_race([] {}));
}

#if defined(__linux__) && defined(CONFMAN_USES_BARRIER)
// Makes membarrier(2) fail on this thread and on those that it starts. An emulator may have no seccomp.
bool refuse_barrier() {
  constexpr std::uint16_t load_word = 0x20, jump_if_equal = 0x15, give = 0x06;
  constexpr std::uint32_t with_errno = 0x0005'0000, allow = 0x7fff'0000;
  // These are the structures of <linux/filter.h>, which musl lacks.
  struct instruction {
    std::uint16_t code;
    std::uint8_t if_true, if_false;
    std::uint32_t operand;
  };
  const instruction filter[] = {{load_word, 0, 0, 0},
                                {jump_if_equal, 0, 1, SYS_membarrier},
                                {give, 0, 0, with_errno | EPERM},
                                {give, 0, 0, allow}};
  const struct {
    unsigned short size;
    const instruction* first;
  } program{4, filter};
  constexpr unsigned long mode_filter = 2;
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) == 0 &&
         ::prctl(PR_SET_SECCOMP, mode_filter, &program) == 0;
}

TEST_CASE("memory is freed, and not too early, when a sandbox takes the barrier away amid reads") {
  const auto refuse_soon = [writes = 0]() mutable {
    if (++writes == 50 && refuse_barrier() && fence_all_threads()) ::_exit(2);
  };
  // The switch is final, so it happens in a child.
  const auto exit_status_of = [](const auto& succeeds) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(succeeds() ? 0 : 1);
    int status = -1;
    ::waitpid(child, &status, 0);
    return status;
  };
  CHECK(exit_status_of([&] { return epochs_survive_a_race(refuse_soon); }) == 0);
  CHECK(exit_status_of([&] { return pins_survive_a_race(refuse_soon); }) == 0);
}
#endif

TEST_CASE("readers of settings stay on their short path where the system has no barrier") {
  const marked_value value;
  const pin_slot place{&value};
  const pin first(place);
  CHECK(pins_of_this_thread != nullptr);
#if defined(CONFMAN_SYSTEM_HAS_BARRIER)
  if (!has_process_barrier()) return;  // a sandbox or Wine refuses it
#endif
  CHECK(has_process_barrier() == uses_barrier);
}

TEST_CASE("work that begins as the map ends finds the claim lost, or keeps it") {
  std::deque<lease_state> claims;
  for (int i = 0; i < 50'000; ++i) claims.emplace_back(1s).opened(1, 0);
  std::vector<lease_state*> kept{&claims.front()};
  claims.front().begin_work();
  std::atomic<lease_state*> next{kept.back()};
  std::atomic<bool> began{false};
  std::thread worker([&] {
    began = true;
    for (lease_state *last = nullptr, *claim = next; claim != nullptr; last = std::exchange(claim, next)) {
      if (claim == last) continue;
      claim->begin_work();
      if (claim->holds(1ms)) kept.push_back(claim);
    }
  });
  while (!began) std::this_thread::yield();
  std::size_t delay = 0;
  for (lease_state& claim : claims) {
    next = &claim;
    for (std::size_t i = ++delay % 200; i != 0; --i) (void)began.load();
    claim.give_up_unless_working();
  }
  next = nullptr;
  worker.join();
  std::size_t holding = 0;
  for (lease_state& claim : claims) holding += claim.holds(1ms);
  std::erase(kept, &claims.front());
  CHECK(holding == kept.size() + 1);
}

struct counted_at_end {
  static inline std::atomic<int> whole{0};
  std::array<int, 64> marks{};
  ~counted_at_end() {
    const std::vector<int> other(marks.size() + 2, -1);  // takes this object's memory, if that was freed
    whole += marks.front() == 1 && marks.back() == 1 && other.front() == -1;
  }
};

TEST_CASE("a thread's own object is whole when the thread destroys it") {
  for (int i = 0; i < 20; ++i)
    std::thread([] {
      ++object_of_this_thread<counted_at_end>()->marks.front();
      ++object_of_this_thread<counted_at_end>()->marks.back();
    }).join();
  CHECK(counted_at_end::whole == 20);
}

TEST_CASE("threads that are detached while they end do no harm to the next ones") {
  constexpr int threads = 200;
  const auto ran = std::make_shared<std::atomic<int>>(0);
  for (int i = 0; i < threads; ++i) {
    std::thread ending([ran] { ++*ran; });
    for (int turns = 0; turns < 1000 && *ran <= i; ++turns) std::this_thread::yield();
    detach_thread(std::move(ending));
  }
  for (const auto limit = steady::now() + 60s; *ran != threads && steady::now() < limit;)
    std::this_thread::sleep_for(1ms);
  CHECK(*ran == threads);
}

TEST_CASE("the time since boot passes as fast as that of the steady clock") {
  const auto outer = steady::now();
  const auto begin = time_since_boot();
  const auto inner = steady::now();
  std::this_thread::sleep_for(50ms);
  const auto least = steady::now() - inner;
  const auto passed = time_since_boot() - begin;
  const auto most = steady::now() - outer;
  CHECK(passed >= least - 1ms);
  CHECK(passed <= most + 1ms);
}

TEST_CASE("a thread's processor time grows while it computes, and not while another does") {
  const auto own = processor_time_of_this_thread();
  const auto begin = steady::now();
  std::chrono::nanoseconds other{};
  std::thread([&] {
    while (other < 100ms && steady::now() - begin < 60s) other = processor_time_of_this_thread();
  }).join();
  CHECK(other >= 100ms);
  CHECK(other <= steady::now() - begin + 32ms);
  CHECK(processor_time_of_this_thread() - own < 50ms);
}

std::string name_of_this_thread() {
#if defined(_WIN32)
  const auto get = system_function<HRESULT WINAPI(HANDLE, PWSTR*)>(L"kernelbase.dll", "GetThreadDescription");
  PWSTR wide = nullptr;
  if (get == nullptr || FAILED(get(::GetCurrentThread(), &wide))) return {};
  std::string name;
  for (const wchar_t* at = wide; *at != 0; ++at) name += static_cast<char>(*at);
  ::LocalFree(wide);
  return name;
#else
  char name[64] = {};
  (void)::pthread_getname_np(::pthread_self(), name, sizeof name);
  return name;
#endif
}

TEST_CASE("a thread has the name that it gives itself") {
  std::string name;
  std::thread([&] {
    name_this_thread("confman clients");
    name = name_of_this_thread();
  }).join();
  CHECK(name == "confman clients");
}

#if defined(__linux__)  // elsewhere getpriority() knows whole processes only
TEST_CASE("a thread lowers its own priority and no other") {
  const int before = ::getpriority(PRIO_PROCESS, 0);
  int lowered = 0;
  std::thread([&] {
    lower_priority_of_this_thread();
    lowered = ::getpriority(PRIO_PROCESS, 0);
  }).join();
  CHECK(lowered == (before < 14 ? before + 5 : 19));
  CHECK(::getpriority(PRIO_PROCESS, 0) == before);
}
#endif

// Windows has no fork, and the thread sanitizer knows no child of several threads.
#if !defined(_WIN32) && !defined(CONFMAN_THREAD_SANITIZER)
TEST_CASE("a child knows that it is one, and can use the futex that its parent was using") {
  const fork_mark mark;
  futex& place = futex::numbered(futex::count - 2);
  std::atomic<bool> done{false};
  std::thread waker([&] {
    while (!done) place.wake(1);
  });
  for (int i = 0; i < 20; ++i) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(10);  // if it hangs
      place.wake(1);
      ::_exit(mark.forked_since() ? 0 : 1);
    }
    int status = -1;
    CHECK(::waitpid(child, &status, 0) == child);
    CHECK(status == 0);
    if (status != 0) break;
  }
  done = true;
  waker.join();
  CHECK_FALSE(mark.forked_since());
}
#endif

}  // namespace platform_threads_test
