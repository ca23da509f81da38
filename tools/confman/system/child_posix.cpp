#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <optional>
#include <thread>
#include <utility>

#include "exit_code.hpp"
#include "system/child.hpp"
#include "system/processes.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

extern char** environ;  // NOLINT(readability-redundant-declaration): no header of macOS has it

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

std::vector<char*> pointers_to(const std::vector<std::string>& strings) {
  std::vector<char*> all;
  all.reserve(strings.size() + 1);
  for (const std::string& s : strings) all.push_back(const_cast<char*>(s.c_str()));
  all.push_back(nullptr);
  return all;
}

std::vector<std::string> environment_with(std::vector<std::string> added) {
  std::vector<std::string> all = added;
  for (char** variable = environ; *variable; ++variable) {
    const std::string_view name(*variable, std::strcspn(*variable, "="));
    const auto replaces = [&](const std::string& a) { return a.starts_with(name) && a[name.size()] == '='; };
    if (std::none_of(added.begin(), added.end(), replaces)) all.emplace_back(*variable);
  }
  return all;
}

// Runs between fork() and exec(). The new session is also a process group, which one signal reaches.
void detach_child() noexcept {
  ::setsid();
  if (const int empty = ::open("/dev/null", O_RDWR | O_CLOEXEC); empty >= 0) {
    ::dup2(empty, STDIN_FILENO);
    // If the log's reader has gone or hangs, the command would die or block at its first output.
    pollfd log{STDERR_FILENO, POLLOUT, 0};
    if (::poll(&log, 1, 0) == 0 || (log.revents & (POLLERR | POLLHUP)) != 0) ::dup2(empty, STDERR_FILENO);
  }
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
}

// posix_spawn() can't ask for a signal at the parent's death.
pid_t start(const std::vector<std::string>& command, const std::vector<std::string>& variables,
            bool detached = false) {
  const std::vector<std::string> all_variables = environment_with(variables);
  std::vector<char*> arguments = pointers_to(command), environment = pointers_to(all_variables);
  int report[2] = {-1, -1};  // carries the reason why the program didn't start
  const bool piped = ::pipe(report) == 0;
  if (piped)
    for (const int end : report) ::fcntl(end, F_SETFD, FD_CLOEXEC);
  const pid_t parent = ::getpid(), child = piped ? ::fork() : -1;
  int reason = child < 0 ? errno : 0;
  if (child < 0) {
    if (piped)
      for (const int end : report) ::close(end);
    throw command_error(exit_code::not_done, fmt::format("can't start a process: {}", std::strerror(reason)));
  }
  if (child == 0) {         // other threads may have held locks: nothing here takes memory
    prepare_child(parent);  // without this process nobody would look after the lock
    if (detached) detach_child();
    environ = environment.data();
    if (::getppid() == parent) ::execvp(arguments[0], arguments.data());
    reason = errno;
    [[maybe_unused]] const ssize_t written = ::write(report[1], &reason, sizeof reason);
    ::_exit(reason == ENOENT ? 127 : 126);
  }
  ::close(report[1]);
  if (::read(report[0], &reason, sizeof reason) > 0) {
    const bool is_line = reason == ENOENT && command[0].find(' ') != std::string::npos;
    tell(fmt::format(
        "confman: can't run {}: {}{}", word(command[0]), std::strerror(reason),
        is_line ? ". Commands run without a shell: remove the quotes, or put `sh -c` before them" : ""));
  }
  ::close(report[0]);
  return child;
}

constexpr int most_kills = 500;  // a process that survives SIGKILL for 10 s is not ours to end

pid_t guard = 0;  // see guard_command()

// ignore_reload_signals() sets these. SIG_IGN would be inherited by the commands.
bool ignores_user_signals = false, ignores_hangup = false;

bool is_interruption(int signal) {
  if (signal == SIGHUP) return !ignores_hangup;
  if (signal == SIGUSR1 || signal == SIGUSR2) return !ignores_user_signals;
  return signal != 0 && signal != SIGCHLD;
}

int status_of(int how) {
  return WIFSIGNALED(how) ? 128 + WTERMSIG(how) : WEXITSTATUS(how);
}

// The terminal sends its signals to the whole group, so the command has received those.
bool is_to_pass_on(const caught_signal& signal) {
  return signal.number != 0 && signal.number != SIGCHLD && !signal.from_terminal;
}

// A process that has left the group has missed the hangup.
void pass_on(const caught_signal& signal, pid_t process) {
  if (!signal.group_hangup || ::getpgid(process) != ::getpgrp()) ::kill(process, signal.number);
}

void signal_descendants(int signal) {
  for (const pid_t process : running_descendants()) ::kill(process, signal);
}

// Collects the children that have exited, and stores the wait status of `child`. Returns whether any remain.
bool collect_children(pid_t child, std::optional<int>& child_ended) {
  int how = 0;
  pid_t ended = 0;
  while ((ended = ::waitpid(-1, &how, WNOHANG)) > 0)
    if (ended == child) child_ended = how;
  return ended == 0;
}

// A daemon leaves its parent's session on purpose, and runs for ever.
bool only_daemons_remain() {
  const std::vector<pid_t> all = running_descendants();
  return !all.empty() && std::all_of(all.begin(), all.end(), [](pid_t process) {
    const pid_t session = ::getsid(process);
    return session >= 0 && session != ::getsid(0);
  });
}

[[noreturn]] void run_guard(pid_t worker) {
  std::optional<int> how;
  while (collect_children(worker, how) && !how) {
    if (const caught_signal signal = next_signal(20ms); is_to_pass_on(signal))
      signal_worker(worker, signal.number);
    track_descendants();
  }
  if (how && WIFEXITED(*how)) ::_exit(status_of(*how));
  std::optional<int> other;
  for (int kills = 0; kills < most_kills && !running_descendants().empty(); ++kills) {
    signal_descendants(SIGKILL);
    (void)next_signal(20ms);
    (void)collect_children(worker, other);
  }
  ::_exit(how ? status_of(*how) : 128 + SIGKILL);
}

// Sends SIGTERM to the process group of `child`, and kills what remains after the grace period.
void end_group(pid_t child) {
  ::kill(-child, SIGTERM);
  std::optional<int> how;
  const auto deadline = std::chrono::steady_clock::now() + grace_period;
  for (int kills = 0; kills < most_kills; std::this_thread::sleep_for(20ms)) {
    (void)collect_children(child, how);
    const bool remains = ::kill(-child, 0) == 0;
    if (how && (!remains || kills != 0)) return;
    if (std::chrono::steady_clock::now() < deadline) continue;
    ::kill(-child, SIGKILL);
    ++kills;
  }
}

bool guard_was_killed() {
  return guard != 0 && ::getppid() != guard;
}

}  // namespace

void guard_command() {
  keep_orphans();
  const pid_t self = ::getpid(), worker = ::fork();
  if (worker < 0)
    throw command_error(exit_code::not_done, fmt::format("can't start a process: {}", std::strerror(errno)));
  if (worker > 0) run_guard(worker);
  guard = self;
}

void ignore_reload_signals() {
  ignores_user_signals = true;
  ignores_hangup =
      std::ranges::none_of(std::array{standard::input, standard::output, standard::error}, is_terminal);
}

void throw_if_interrupted() {
  const int signal = guard_was_killed() ? SIGKILL : next_signal(0ms).number;
  if (is_interruption(signal)) throw interrupted{signal};
  // The first process of a container inherits the servers that its commands have started.
  std::optional<int> unused;
  if (signal == SIGCHLD) (void)collect_children(0, unused);
}

child_end run_child(const std::vector<std::string>& command, const std::vector<std::string>& variables,
                    std::string_view kept, const std::function<permission()>& may_run) {
  keep_orphans();
  caught_signal early = next_signal(0ms);
  early.group_hangup = false;  // The command was not in the group yet.
  const pid_t child = start(command, variables);
  std::optional<int> how;
  bool lost = false, told_to_end = false;
  for (int kills = 0, waits = 0; kills < most_kills;) {
    const caught_signal signal = early.number != 0 ? std::exchange(early, {}) : next_signal(20ms);
    told_to_end |= signal.number == SIGINT || signal.number == SIGQUIT || signal.number == SIGTERM;
    if (how) {
      // Background jobs of a shell script ignore Ctrl-C, and daemons never receive it.
      if (signal.from_terminal) signal_descendants(SIGTERM);
      if (is_to_pass_on(signal))
        for (const pid_t process : running_descendants()) pass_on(signal, process);
    } else if (is_to_pass_on(signal)) {
      (void)running_descendants();  // see track_descendants()
      pass_on(signal, child);
    }
    const bool has_children = collect_children(child, how);
    track_descendants();
    // A command that was interrupted has left nothing behind on purpose.
    const bool spares_daemons = how && WIFEXITED(*how) && !told_to_end && !lost;
    // Listing all processes is slow, so a long wait repeats it only five times a second.
    const bool done = how && ((!has_children && running_descendants().empty()) ||
                              (spares_daemons && waits % 10 == 1 && only_daemons_remain()));
    // Asked after the end, too: this process may have stood still while the command ran on.
    const permission now = guard_was_killed() ? permission::gone : may_run();
    if (!lost && (now == permission::gone || (now == permission::ending && !done))) {
      lost = true;
      signal_descendants(SIGTERM);
    } else if (done) {
      break;
    }
    if (lost && now == permission::gone) {
      if (!how) ::kill(child, SIGKILL);  // also where there is no /proc
      signal_descendants(SIGKILL);
      ++kills;
    }
    waits = how && !lost ? waits + 1 : 0;
    if (waits == 50)
      tell(
          fmt::format("confman: the command has ended; keeping {} until all the processes that it "
                      "started have ended. {}",
                      kept,
                      spares_daemons ? "To leave a daemon running without it, start the daemon with setsid"
                                     : "To stop them, signal confman: it forwards the signal to them"));
  }
  if (guard_was_killed()) throw interrupted{SIGKILL};
  return {how ? status_of(*how) : 128 + SIGKILL, lost};
}

child_end run_with_timeout(const std::vector<std::string>& command, std::chrono::milliseconds timeout) {
  throw_if_interrupted();
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  const pid_t child = start(command, {}, true);
  std::optional<int> how;
  while (collect_children(child, how) && !how) {
    const int signal = next_signal(20ms).number;
    if (is_interruption(signal)) {
      end_group(child);  // Forwarding would not do, because a script's background jobs ignore SIGINT.
      throw interrupted{signal};
    }
    if (signal == 0 && std::chrono::steady_clock::now() >= deadline) {
      end_group(child);
      return {128 + SIGTERM, true};
    }
  }
  return {how ? status_of(*how) : 128 + SIGKILL, false};
}

}  // namespace confman::cli
