// The C runtime raises SIGABRT, and turns the processor's exceptions in the main thread into signals. Windows
// has no timers that send one, so a thread watches the time.
#if defined(_WIN32)

#include <atomic>
#include <cstdint>
#include <map>
#include <thread>

#include "confman/detail/platform/windows.hpp"
#include "signals.hpp"

namespace confman::sim::detail {

// Watches the thread that makes it. Its own thread is there from the start, since a crashed process may be
// unable to start one.
class watchdog {
 public:
  inline static watchdog* current = nullptr;

  explicit watchdog(void (*handler)(int)) : handler_(handler), thread_([this] { watch(); }) {
    current = this;
  }
  watchdog(const watchdog&) = delete;
  watchdog& operator=(const watchdog&) = delete;
  ~watchdog() {
    current = outer_;
    ::SetEvent(over_);
    thread_.join();
    ::CloseHandle(over_);
    ::CloseHandle(watched_);
  }

  void limit(long seconds) { limit_ = seconds == 0 ? 0 : used() + std::uint64_t{10'000'000} * seconds; }
  void end_after(unsigned seconds) { end_ = ::GetTickCount64() + std::uint64_t{1000} * seconds; }

 private:
  // In units of 100 ns.
  [[nodiscard]] std::uint64_t used() const {
    FILETIME created{}, ended{}, kernel{}, user{};
    ::GetThreadTimes(watched_, &created, &ended, &kernel, &user);
    return std::uint64_t{user.dwHighDateTime} << 32 | user.dwLowDateTime;
  }

  void watch() {
    while (::WaitForSingleObject(over_, 100) == WAIT_TIMEOUT) {
      if (end_ != 0 && ::GetTickCount64() > end_) ::TerminateProcess(::GetCurrentProcess(), 1);
      if (const std::uint64_t limit = limit_; limit != 0 && end_ == 0 && used() > limit) interrupt();
    }
  }

  // The handler reads what the watched thread writes, so that stops first. It may hold a lock that the
  // handler needs, so the handler gets a thread of its own, and this one goes on watching.
  void interrupt() {
    end_after(5);
    std::thread([this] {
      ::SuspendThread(watched_);
      CONTEXT context{};
      context.ContextFlags = CONTEXT_CONTROL;
      ::GetThreadContext(watched_, &context);  // returns when the thread has really stopped
      handler_(out_of_time);
    }).detach();
  }

  void (*const handler_)(int);
  watchdog* const outer_ = current;
  const HANDLE watched_ = ::OpenThread(THREAD_QUERY_INFORMATION | THREAD_SUSPEND_RESUME | THREAD_GET_CONTEXT,
                                       FALSE, ::GetCurrentThreadId());
  const HANDLE over_ = ::CreateEventW(nullptr, TRUE, FALSE, nullptr);
  std::atomic<std::uint64_t> limit_{0};  // of used(); 0: none
  std::atomic<std::uint64_t> end_{0};    // of GetTickCount64(); 0: none
  std::thread thread_;
};

std::shared_ptr<void> catch_signals(void (*handler)(int), bool wild_pointers) {
  struct taken {
    explicit taken(void (*on_time)(int)) : time(on_time) {}
    ~taken() {
      for (const auto& [signal, action] : before) std::signal(signal, action);
    }
    watchdog time;
    std::map<int, void (*)(int)> before;
  };
  const auto all = std::make_shared<taken>(handler);
  for (const int signal : {SIGABRT, SIGFPE, SIGILL, SIGSEGV})
    if (wild_pointers || signal != SIGSEGV) all->before[signal] = std::signal(signal, handler);
  return all;
}

void limit_processor_time(long seconds) {
  if (watchdog::current) watchdog::current->limit(seconds);
}

void end_process_after(unsigned seconds) {
  if (watchdog::current) watchdog::current->end_after(seconds);
}

bool write_at_once(std::string_view text) {
  DWORD written = 0;
  return ::WriteFile(::GetStdHandle(STD_OUTPUT_HANDLE), text.data(), static_cast<DWORD>(text.size()),
                     &written, nullptr) != 0;
}

}  // namespace confman::sim::detail

#endif
