// Signals, and the commands that `confman lock`, `confman announce` and `confman sync` run.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace confman::cli {

// Call it before any thread starts: from then on signals wait for the functions below, on this thread.
void hold_signals();
// Call it after hold_signals(), before any thread starts. On POSIX it returns in a child process, and the
// original process passes signals and the exit status on. If one of the two is killed, the other one kills
// the command and its descendants, which would otherwise run without the lock. On Windows the job object does
// that.
void guard_command();
// From now on the signals that ask a service to reload do not interrupt this process: SIGUSR1, SIGUSR2, and
// SIGHUP unless a standard stream is a terminal.
void ignore_reload_signals();
struct interrupted {
  int signal;
};
// Throws `interrupted` if a signal has come that would have ended this process: destructors tidy up first.
void throw_if_interrupted();

enum class permission {
  granted,
  ending,  // the command gets SIGTERM; Windows has nothing like it
  gone,    // SIGKILL
};

struct child_end {
  int status = 0;  // as a shell has it: 128 and the signal's number, 127 if there is no such program
  bool ended_by_us = false;
};

// Runs the command with `variables` ("NAME=value") added to its environment, and passes signals on. Asks
// may_run() every few milliseconds. What it says then holds for all that the command has started, too.
// Returns when those processes have ended as well, except for daemons of a command that exited by itself.
// Messages call what confman holds meanwhile `kept`, such as "the lock".
[[nodiscard]] child_end run_child(const std::vector<std::string>& command,
                                  const std::vector<std::string>& variables, std::string_view kept,
                                  const std::function<permission()>& may_run);

// A command has this long to end after a signal, before it is killed.
inline constexpr std::chrono::seconds grace_period{5};

// Runs the command without input, and with its output on standard error. If it exits by itself, the processes
// that it has started keep running, so it may start a server. After `timeout` it is terminated together with
// them. The same happens if a signal comes, and the function then throws `interrupted`.
[[nodiscard]] child_end run_with_timeout(const std::vector<std::string>& command,
                                         std::chrono::milliseconds timeout);

}  // namespace confman::cli
