#if !defined(_WIN32)

#include <sys/time.h>
#include <unistd.h>

#include <map>

#include "signals.hpp"

namespace confman::sim::detail {

std::shared_ptr<void> catch_signals(void (*handler)(int), bool wild_pointers) {
  struct taken {
    std::map<int, struct sigaction> before;
    ~taken() {
      for (const auto& [signal, action] : before) sigaction(signal, &action, nullptr);
    }
  };
  const auto all = std::make_shared<taken>();
  struct sigaction action {};
  action.sa_handler = handler;
  for (const int signal : {SIGABRT, SIGFPE, SIGILL, out_of_time, SIGSEGV, SIGBUS})
    if (wild_pointers || (signal != SIGSEGV && signal != SIGBUS))
      sigaction(signal, &action, &all->before[signal]);
  return all;
}

void limit_processor_time(long seconds) {
  itimerval limit{};
  limit.it_value.tv_sec = seconds;
  setitimer(ITIMER_VIRTUAL, &limit, nullptr);
}

void end_process_after(unsigned seconds) {
  std::signal(SIGALRM, SIG_DFL);
  ::alarm(seconds);
}

bool write_at_once(std::string_view text) {
  return write(STDOUT_FILENO, text.data(), text.size()) >= 0;
}

}  // namespace confman::sim::detail

#endif
