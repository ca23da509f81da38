#include <fcntl.h>
#include <sys/event.h>
#include <sys/sysctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <ctime>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "system/child.hpp"
#include "system/processes.hpp"

namespace confman::cli {
namespace {

std::atomic<unsigned> signals_caught{0};  // a bit for each; macOS has no sigtimedwait()

bool is_ignored(int signal) noexcept {
  struct sigaction now {};
  return ::sigaction(signal, nullptr, &now) == 0 && now.sa_handler == SIG_IGN;
}

// macOS doesn't say whether a key or kill() has sent a signal. While this process has the terminal, the two
// signals that have keys are taken for typed.
bool may_be_typed(int signal) {
  if (signal != SIGINT && signal != SIGQUIT) return false;
  const int terminal = ::open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (terminal < 0) return false;
  const bool foreground = ::tcgetpgrp(terminal) == ::getpgrp();
  ::close(terminal);
  return foreground;
}

// The guard is a process of its own, which waits until confman or the command ends.
[[noreturn]] void watch_parent(pid_t parent, pid_t command) noexcept {
  ::setsid();  // out of reach of the terminal's signals
  // Whoever reads a pipe of confman waits until all processes have closed it. confman has few descriptors.
  for (int descriptor = 0; descriptor < 1024; ++descriptor) ::close(descriptor);
  const int queue = ::kqueue();
  struct kevent end {};
  for (const pid_t process : {command, parent}) {
    EV_SET(&end, process, EVFILT_PROC, EV_ADD, NOTE_EXIT, 0, nullptr);
    if (::kevent(queue, &end, 1, nullptr, 0, nullptr) == 0) continue;
    if (process == parent && errno == ESRCH) ::kill(command, SIGKILL);
    ::_exit(0);
  }
  int count = 0;
  do count = ::kevent(queue, nullptr, 0, &end, 1, nullptr);
  while (count < 0 && errno == EINTR);
  if (count == 1 && static_cast<pid_t>(end.ident) == parent) ::kill(command, SIGKILL);
  ::_exit(0);
}

// Empty if the system refuses.
std::vector<kinfo_proc> running_processes() {
  int name[] = {CTL_KERN, KERN_PROC, KERN_PROC_ALL};
  std::size_t bytes = 0;
  if (::sysctl(name, 3, nullptr, &bytes, nullptr, 0) != 0) return {};
  std::vector<kinfo_proc> all(2 * bytes / sizeof(kinfo_proc));  // more may start meanwhile
  bytes = all.size() * sizeof(kinfo_proc);
  if (::sysctl(name, 3, all.data(), &bytes, nullptr, 0) != 0) return {};
  all.resize(bytes / sizeof(kinfo_proc));
  std::erase_if(all, [](const kinfo_proc& process) { return process.kp_proc.p_stat == SZOMB; });
  return all;
}

}  // namespace

void hold_signals() {
  std::signal(SIGCHLD, SIG_DFL);  // where it is ignored, there is no exit status to wait for
  struct sigaction note {};
  note.sa_handler = [](int signal) { signals_caught.fetch_or(1u << signal); };
  note.sa_flags = SA_RESTART;
  for (const int signal : held_signals)
    if (!is_ignored(signal)) ::sigaction(signal, &note, nullptr);  // nohup's choice stands
}

caught_signal next_signal(std::chrono::milliseconds time) {
  const timespec limit{time.count() / 1000, time.count() % 1000 * 1'000'000};
  if (signals_caught == 0) ::nanosleep(&limit, nullptr);  // a signal ends it
  for (const int signal : held_signals)
    if ((signals_caught.fetch_and(~(1u << signal)) & 1u << signal) != 0)
      return {signal, may_be_typed(signal)};
  return {};
}

void signal_worker(pid_t worker, int signal) {
  ::kill(worker, signal);
}

void keep_orphans() {}  // macOS can't

// macOS sends no signal at a parent's death. The guard is a grandchild, so that the command never finds a
// child that it hasn't started.
void prepare_child(pid_t parent) noexcept {
  const pid_t command = ::getpid(), between = ::fork();
  if (between == 0) {
    if (::fork() == 0) watch_parent(parent, command);
    ::_exit(0);
  }
  if (between > 0) ::waitpid(between, nullptr, 0);
  for (const int signal : held_signals)
    if (!is_ignored(signal)) std::signal(signal, SIG_DFL);
}

// Orphans go to launchd, so all descendants that were ever seen are remembered. The time of its start tells a
// process from a later one with its number.
std::vector<pid_t> running_descendants() {
  static std::set<std::tuple<pid_t, std::time_t, suseconds_t>> seen;
  const std::vector<kinfo_proc> all = running_processes();
  std::set<pid_t> family;
  for (bool grown = true; std::exchange(grown, false);) {
    for (const kinfo_proc& process : all) {
      const timeval& start = process.kp_proc.p_starttime;
      const std::tuple who{process.kp_proc.p_pid, start.tv_sec, start.tv_usec};
      const pid_t parent = process.kp_eproc.e_ppid;
      if (parent != ::getpid() && !family.contains(parent) && !seen.contains(who)) continue;
      seen.insert(who);
      if (family.insert(process.kp_proc.p_pid).second) grown = true;
    }
  }
  return {family.begin(), family.end()};
}

void track_descendants() {
  static unsigned calls = 0;
  if (++calls % 10 == 0) (void)running_descendants();  // listing all processes is slow
}

}  // namespace confman::cli
