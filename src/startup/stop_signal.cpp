#include "stop_signal.hpp"

#include <atomic>
#include <chrono>
#include <csignal>
#include <memory>
#include <thread>

#include "confman/detail/platform/standard_streams.hpp"
#include "confman/node.hpp"

#if !defined(_WIN32)
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>
#endif

namespace confman {

namespace detail::startup {

namespace {

std::atomic<bool> got_stop_signal{false};

#if defined(__linux__)
void end_process(int number) {
  ::_exit(128 + number);
}

// The application's own handlers stay as they are.
void replace_handler_of_process_1(void (*expected)(int), void (*wanted)(int)) noexcept {
  if (::getpid() != 1) return;
  for (const int number : {SIGTERM, SIGINT}) {
    struct sigaction action {};
    if (::sigaction(number, nullptr, &action) != 0 || action.sa_handler != expected) continue;
    action.sa_handler = wanted;
    // Another thread may have installed a handler meanwhile.
    struct sigaction replaced {};
    if (::sigaction(number, &action, &replaced) == 0 && replaced.sa_handler != expected)
      (void)::sigaction(number, &replaced, nullptr);
  }
}
#endif

}  // namespace

bool has_got_stop_signal() noexcept {
  return got_stop_signal;
}

stoppable_start::stoppable_start() noexcept {
#if defined(__linux__)
  replace_handler_of_process_1(SIG_DFL, end_process);
#endif
}

stoppable_start::~stoppable_start() {
#if defined(__linux__)
  replace_handler_of_process_1(end_process, SIG_DFL);
#endif
}

}  // namespace detail::startup

#if defined(_WIN32)

int wait_for_stop_signal() {
  static std::atomic<int> received;
  received = 0;
  const auto note = [](int number) { received = number; };
  const auto before_term = std::signal(SIGTERM, note), before_int = std::signal(SIGINT, note);
  while (received == 0) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  (void)std::signal(SIGTERM, before_term);
  (void)std::signal(SIGINT, before_int);
  detail::startup::got_stop_signal = true;
  return received;
}

#else

namespace {

// sigwait() would need the signals to be blocked in all of the application's threads. Only one thread may
// call this at a time.
int catch_stop_signal() {
  static volatile std::sig_atomic_t write_end = -1;
  std::array<int, 2> ends{};
  detail::fill_standard_streams();
  if (::pipe(ends.data()) != 0)
    throw std::system_error(errno, std::generic_category(),
                            "wait_for_stop_signal() cannot create a pipe; raise the limit of open files");
  for (const int end : ends) (void)::fcntl(end, F_SETFD, FD_CLOEXEC);
  (void)::fcntl(ends[1], F_SETFL, O_NONBLOCK);
  static volatile std::sig_atomic_t waiter = 0;
  write_end = ends[1];
  waiter = ::getpid();

  struct sigaction own {
  }, before_term{}, before_int{};
  own.sa_flags = SA_RESTART;
  own.sa_handler = [](int number) {
    if (::getpid() != waiter) {  // A forked child has inherited the handler and the pipe.
      (void)std::signal(number, SIG_DFL);
      return (void)std::raise(number);
    }
    const int saved = errno;
    const auto byte = static_cast<char>(number);
    (void)!::write(write_end, &byte, 1);
    errno = saved;
  };
  sigemptyset(&own.sa_mask);
  (void)::sigaction(SIGTERM, &own, &before_term);
  (void)::sigaction(SIGINT, &own, &before_int);
  sigset_t both, mask;
  sigemptyset(&both);
  sigaddset(&both, SIGTERM);
  sigaddset(&both, SIGINT);
  (void)::pthread_sigmask(SIG_UNBLOCK, &both, &mask);

  char number = 0;
  while (::read(ends[0], &number, 1) < 0 && errno == EINTR) {
  }
  (void)::pthread_sigmask(SIG_SETMASK, &mask, nullptr);
  (void)::sigaction(SIGTERM, &before_term, nullptr);
  (void)::sigaction(SIGINT, &before_int, nullptr);
  write_end = -1;
  for (const int end : ends) (void)::close(end);
  detail::startup::got_stop_signal = true;
  return number;
}

}  // namespace

// One thread catches the signal, and the others poll until it has returned. They use no mutex, because that
// would stay locked in a child that is forked during a wait.
int wait_for_stop_signal() {
  static std::atomic<pid_t> catcher{0};
  static std::atomic<int> count{0}, last{0};
  const int earlier = count;
  while (catcher.exchange(::getpid()) == ::getpid())
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  const auto release = [](std::atomic<pid_t>* held) { *held = 0; };
  const std::unique_ptr<std::atomic<pid_t>, decltype(release)> turn(&catcher, release);
  if (count == earlier) {
    last = catch_stop_signal();
    ++count;
  }
  return last;
}

#endif

}  // namespace confman
