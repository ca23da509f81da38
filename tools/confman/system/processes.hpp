// Calls that child_posix.cpp needs and POSIX lacks. processes_linux.cpp and processes_macos.cpp define them,
// and hold_signals() too.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <csignal>
#include <vector>

namespace confman::cli {

inline constexpr int held_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGCHLD};

struct caught_signal {
  int number = 0;              // 0: none came
  bool from_terminal = false;  // which sends it to the whole process group
  bool group_hangup = false;   // The parent has passed its terminal's hangup to the whole process group.
};
// Waits at most `time` for one of the signals that are held.
[[nodiscard]] caught_signal next_signal(std::chrono::milliseconds time);
// Sends a signal to a child that calls next_signal(), which does not take it for a `group_hangup`.
void signal_worker(pid_t worker, int signal);

// Before the command starts: lets running_descendants() find as many processes as the system can.
void keep_orphans();
// Between fork() and exec(), so it takes no memory: this process is killed when `parent` ends, and gets the
// signals that `parent` holds.
void prepare_child(pid_t parent) noexcept;

// The command stays in this process group, so that it keeps the terminal and the shell's job control. So
// there is no group to send a signal to.
[[nodiscard]] std::vector<pid_t> running_descendants();
// Call it regularly while the command runs. A system that cannot keep orphans must see them before their
// parents exit.
void track_descendants();

}  // namespace confman::cli
