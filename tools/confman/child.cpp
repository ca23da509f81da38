#include "child.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>

#include "amounts.hpp"
#include "exit_code.hpp"
#include "terminal.hpp"
#include "text.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

sigset_t held, held_before;

// si_signo is 0 if none came.
siginfo_t next_signal(std::chrono::milliseconds time) {
  const timespec limit{time.count() / 1000, time.count() % 1000 * 1'000'000};
  siginfo_t info{};
  return ::sigtimedwait(&held, &info, &limit) > 0 ? info : siginfo_t{};
}

// The command stays in this process group, so that it keeps the terminal and the shell's job control. So
// there is no group to send a signal to. But orphans become children of this process, a subreaper, and
// /proc shows all of the family.
void signal_descendants(int signal) {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    const std::optional<std::uint64_t> id = parse_number(at->path().filename().string());
    std::string stat;  // "ID (NAME) STATE PARENT ...", and the name may hold anything
    if (id) std::getline(std::ifstream(at->path() / "stat"), stat, '\0');
    const std::vector<std::string_view> fields =
        split(std::string_view(stat).substr(stat.rfind(')') + 1), ' ');
    if (fields.size() > 1)
      children.emplace(static_cast<pid_t>(parse_number(fields[1]).value_or(0)), static_cast<pid_t>(*id));
  }
  for (std::vector<pid_t> parents{::getpid()}; !parents.empty();) {
    const auto [first, last] = children.equal_range(parents.back());
    parents.pop_back();
    for (auto child = first; child != last; ++child) {
      ::kill(child->second, signal);
      parents.push_back(child->second);
    }
    children.erase(first, last);
  }
}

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
  const std::vector<char*> arguments = pointers_to(command), environment = pointers_to(all_variables);
  int report[2] = {-1, -1};  // carries the reason why the program didn't start
  const pid_t parent = ::getpid(), child = ::pipe2(report, O_CLOEXEC) == 0 ? ::fork() : -1;
  if (child < 0)
    throw command_error(exit_code::not_done, fmt::format("can't start a process: {}", std::strerror(errno)));
  int reason = 0;
  if (child == 0) {                      // other threads may have held locks: nothing here takes memory
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // nobody would look after the lock any more
    ::sigprocmask(SIG_SETMASK, &held_before, nullptr);
    if (::getppid() == parent) ::execvpe(arguments[0], arguments.data(), environment.data());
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

void hold_signals() {
  ::sigemptyset(&held);
  std::signal(SIGCHLD, SIG_DFL);  // where it is ignored, there is no exit status to wait for
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGCHLD}) {
    struct sigaction now {};
    ::sigaction(signal, nullptr, &now);
    if (now.sa_handler != SIG_IGN) ::sigaddset(&held, signal);  // nohup's choice stands
  }
  ::pthread_sigmask(SIG_BLOCK, &held, &held_before);
}

void throw_if_interrupted() {
  const int signal = next_signal(0ms).si_signo;
  if (signal != 0 && signal != SIGCHLD) throw interrupted{signal};
}

child_end run_child(const std::vector<std::string>& command, const std::vector<std::string>& variables,
                    const std::function<permission()>& may_run) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  const pid_t child = start(command, variables);
  std::optional<int> status;
  bool ending = false;
  for (int kills = 0; kills < 500;) {  // what SIGKILL hasn't ended after 10 s isn't ours to end
    const siginfo_t signal = next_signal(20ms);
    // The terminal sends its signals to the whole group: the command has had those.
    if (signal.si_signo != 0 && signal.si_signo != SIGCHLD && signal.si_code != SI_KERNEL && !status)
      ::kill(child, signal.si_signo);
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
    if (ending ? ended < 0 : status.has_value()) break;  // a command that we end must leave nobody behind
    if (ending && now == permission::gone) {
      if (!status) ::kill(child, SIGKILL);  // also where there is no /proc
      signal_descendants(SIGKILL);
      ++kills;
    }
  }
  return {status.value_or(128 + SIGKILL), ending};
}

}  // namespace confman::cli
