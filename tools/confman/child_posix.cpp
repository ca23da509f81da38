#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "child.hpp"
#include "exit_code.hpp"
#include "processes.hpp"
#include "terminal.hpp"
#include "text.hpp"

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

// posix_spawn() can't ask for a signal at the parent's death.
pid_t start(const std::vector<std::string>& command, const std::vector<std::string>& variables) {
  const std::vector<std::string> all_variables = environment_with(variables);
  std::vector<char*> arguments = pointers_to(command), environment = pointers_to(all_variables);
  int report[2] = {-1, -1};  // carries the reason why the program didn't start
  const bool piped = ::pipe(report) == 0;
  if (piped)
    for (const int end : report) ::fcntl(end, F_SETFD, FD_CLOEXEC);
  const pid_t parent = ::getpid(), child = piped ? ::fork() : -1;
  if (child < 0)
    throw command_error(exit_code::not_done, fmt::format("can't start a process: {}", std::strerror(errno)));
  int reason = 0;
  if (child == 0) {         // other threads may have held locks: nothing here takes memory
    prepare_child(parent);  // without this process nobody would look after the lock
    environ = environment.data();
    if (::getppid() == parent) ::execvp(arguments[0], arguments.data());
    reason = errno;
    [[maybe_unused]] const ssize_t written = ::write(report[1], &reason, sizeof reason);
    ::_exit(reason == ENOENT ? 127 : 126);
  }
  ::close(report[1]);
  if (::read(report[0], &reason, sizeof reason) > 0)
    tell(fmt::format("confman: can't run {}: {}", word(command[0]), std::strerror(reason)));
  ::close(report[0]);
  return child;
}

}  // namespace

void throw_if_interrupted() {
  const int signal = next_signal(0ms).number;
  if (signal != 0 && signal != SIGCHLD) throw interrupted{signal};
}

child_end run_child(const std::vector<std::string>& command, const std::vector<std::string>& variables,
                    const std::function<permission()>& may_run) {
  keep_orphans();
  const pid_t child = start(command, variables);
  std::optional<int> status;
  bool ending = false;
  for (int kills = 0; kills < 500;) {  // what SIGKILL hasn't ended after 10 s isn't ours to end
    const caught_signal signal = next_signal(20ms);
    // The terminal sends its signals to the whole group: the command has had those.
    if (signal.number != 0 && signal.number != SIGCHLD && !signal.from_terminal && !status)
      ::kill(child, signal.number);
    int how = 0;
    pid_t ended = 0;
    while ((ended = ::waitpid(-1, &how, WNOHANG)) > 0)
      if (ended == child) status = WIFSIGNALED(how) ? 128 + WTERMSIG(how) : WEXITSTATUS(how);
    // Asked after the end, too: this process may have stood still while the command ran on.
    const permission now = may_run();
    if (now != permission::granted && !ending && (!status || now == permission::gone)) {
      ending = true;
      signal_descendants(SIGTERM);
    }
    // A command that we end must leave nobody behind.
    if (ending ? ended < 0 && !strays_are_left() : status.has_value()) break;
    if (ending && now == permission::gone) {
      if (!status) ::kill(child, SIGKILL);  // also where there is no /proc
      signal_descendants(SIGKILL);
      ++kills;
    }
  }
  return {status.value_or(128 + SIGKILL), ending};
}

}  // namespace confman::cli
