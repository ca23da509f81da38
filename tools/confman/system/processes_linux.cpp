#include <sys/prctl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "system/child.hpp"
#include "system/processes.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

sigset_t held, held_before;

// The kernel reports a hangup only to the session's leader, and to the process group when the leader exits
// (setsid(2)). confman is the leader under `ssh -t`, but it outlives the command.
void pass_hangup_to_group() {
  sigset_t hangup;
  ::sigemptyset(&hangup);
  ::sigaddset(&hangup, SIGHUP);
  const timespec no_wait{};
  if (::kill(0, SIGHUP) == 0) ::sigtimedwait(&hangup, nullptr, &no_wait);  // This discards our own copy.
}

}  // namespace

void hold_signals() {
  ::sigemptyset(&held);
  std::signal(SIGCHLD, SIG_DFL);  // where it is ignored, there is no exit status to wait for
  for (const int signal : held_signals) {
    struct sigaction now {};
    ::sigaction(signal, nullptr, &now);
    if (now.sa_handler != SIG_IGN) ::sigaddset(&held, signal);  // nohup's choice stands
  }
  ::pthread_sigmask(SIG_BLOCK, &held, &held_before);
}

caught_signal next_signal(std::chrono::milliseconds time) {
  const timespec limit{time.count() / 1000, time.count() % 1000 * 1'000'000};
  siginfo_t info{};
  if (::sigtimedwait(&held, &info, &limit) <= 0) return {};
  const bool from_terminal = info.si_code == SI_KERNEL;
  if (from_terminal && info.si_signo == SIGHUP && ::getsid(0) == ::getpid()) pass_hangup_to_group();
  const bool group_hangup = info.si_signo == SIGHUP && info.si_code == SI_USER && info.si_pid == ::getppid();
  return {info.si_signo, from_terminal, group_hangup};
}

// The receiver sees SI_QUEUE instead of SI_USER.
void signal_worker(pid_t worker, int signal) {
  if (::sigqueue(worker, signal, sigval{}) != 0) ::kill(worker, signal);
}

// Orphans become children of this process, so /proc shows all of the family.
void keep_orphans() {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
}

void prepare_child(pid_t /*parent*/) noexcept {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::sigprocmask(SIG_SETMASK, &held_before, nullptr);
}

std::vector<pid_t> running_descendants() {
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
  std::vector<pid_t> all;
  for (std::vector<pid_t> parents{::getpid()}; !parents.empty();) {
    const auto [first, last] = children.equal_range(parents.back());
    parents.pop_back();
    for (auto child = first; child != last; ++child) {
      all.push_back(child->second);
      parents.push_back(child->second);
    }
    children.erase(first, last);
  }
  return all;
}

void track_descendants() {}

}  // namespace confman::cli
