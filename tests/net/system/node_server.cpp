// This server has a confman::node, and prints its probes and its setting whenever they change. Its arguments
// are the steps of its start. While the file that FAIL_SYNC names exists, the next sync fails.
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/node.hpp"
#include "probes.hpp"

extern "C" int fdatasync(int file) {  // NOLINT(readability-inconsistent-declaration-parameter-name)
  static const char* const trigger = std::getenv("FAIL_SYNC");
  if (trigger == nullptr || ::unlink(trigger) != 0) return static_cast<int>(::syscall(SYS_fdatasync, file));
  errno = EIO;
  return -1;
}

namespace {

const confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

// systemd's RestrictAddressFamilies installs such a filter.
void forbid_netlink() {
  std::array<sock_filter, 6> rules{{
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
      {BPF_JMP | BPF_JEQ | BPF_K, 0, 3, SYS_socket},
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, args)},
      {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, AF_NETLINK},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | EAFNOSUPPORT},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
  }};
  const sock_fprog program{rules.size(), rules.data()};
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
      ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0)
    throw std::runtime_error("the filter cannot be installed");
}

void reopen_streams(int output) {
  bool is_harmless = true;
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
    struct stat info {};
    is_harmless = is_harmless && (::fstat(stream, &info) != 0 || S_ISCHR(info.st_mode));
    ::dup2(output, stream);
  }
  if (!is_harmless) throw std::runtime_error("dup2() has replaced a descriptor of the library");
}

// Returns the name of this process afterwards.
std::string fork_workers(int count) {
  for (int number = 1; number <= count; ++number)
    if (::fork() == 0) return "worker" + std::to_string(number);
  return "master";
}

}  // namespace

int main(int argc, char** argv) try {
  (void)std::signal(SIGTERM, [](int) { ending = 1; });
  std::optional<confman::node> node;
  std::vector<std::jthread> waiters;
  std::string name = "server";
  bool lingers = false;
  const int output = ::dup(STDOUT_FILENO);
  for (const std::string step : std::span(argv, static_cast<std::size_t>(argc)).subspan(1)) {
    if (step == "start") {
      node.emplace("billing");
    } else if (step == "after-fork" && node) {
      node->after_fork();
    } else if (step == "workers") {
      name = fork_workers(3);
      if (name == "master") break;
    } else if (step == "daemon") {
      if (::fork() != 0) ::_exit(0);
      name = "daemon";
    } else if (step == "nobody") {
      if (::setgid(65534) != 0 || ::setuid(65534) != 0) throw std::runtime_error("the user cannot change");
    } else if (step == "no-netlink") {
      forbid_netlink();
    } else if (step == "close-streams") {
      for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) ::close(stream);
    } else if (step == "reopen-streams") {
      reopen_streams(output);
    } else if (step == "wait") {
      waiters.emplace_back([] { ending = confman::wait_for_stop_signal() != 0 ? 1 : 0; });
    } else if (step == "sleep") {
      ::usleep(300'000);
    } else if (step == "linger") {
      lingers = true;
    } else if (step == "return") {
      return 0;
    } else {
      throw std::runtime_error("there is no step " + step);
    }
  }
  (void)::dprintf(STDOUT_FILENO, "%s has the id %d\n", name.c_str(), ::getpid());
  print_probes(name, workers, node ? &*node : nullptr);
  if (lingers && node) {  // SIGTERM stops only the map.
    node->map().stop();
    ::pause();
  }
} catch (const std::exception& error) {
  (void)std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
