#include "workers.hpp"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>

#if !defined(_WIN32)
#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#endif
#if defined(__GLIBC__)
#include <malloc.h>
#endif

namespace workers {

double now_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

#if defined(_WIN32)

unsigned count(unsigned wanted) {
  if (wanted > 1)
    std::printf("on Windows one process runs all seeds: start several, each with its --first\n");
  return 1;
}

bool run(const task& what, std::vector<report::share>& shares) {
  std::setvbuf(stdout, nullptr, _IONBF, 0);  // Windows has no buffering by lines
  return what.work(0, shares[0]);
}

#else

namespace {

[[noreturn]] void be_worker(const task& what, unsigned number, report::share& result) {
#if defined(__GLIBC__)
  // One world after the other takes and frees the same memory: it isn't given back in between.
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
  mallopt(M_MMAP_THRESHOLD, 1 << 28);
#endif
  const bool good = what.work(number, result);
  std::fflush(stdout);
  std::_Exit(good ? 0 : 1);
}

// Waits for the processes; with a failure in one the others are ended, unless they are to go on.
bool wait_for(std::vector<pid_t>& children, const task& what, const report::share* shares) {
  const double begin = now_seconds();
  bool good = true;
  double next_word = begin + 30;
  for (std::size_t left = children.size(); left != 0;) {
    int status = 0;
    const pid_t ended = waitpid(-1, &status, WNOHANG);
    if (ended == 0) {
      poll(nullptr, 0, 20);
      if (now_seconds() < next_word) continue;
      next_word += 30;
      report::progress(shares, children.size(), what.seeds, now_seconds() - begin);
      continue;
    }
    if (ended < 0) break;
    --left;
    for (pid_t& child : children)
      if (child == ended) child = 0;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) continue;
    good = false;
    if (WIFSIGNALED(status)) std::printf("a process was ended by signal %d\n", WTERMSIG(status));
    if (!what.keep_going)
      for (const pid_t child : children)
        if (child != 0) kill(child, SIGKILL);
  }
  return good;
}

}  // namespace

unsigned count(unsigned wanted) {
  return wanted != 0 ? wanted : static_cast<unsigned>(std::max(1L, sysconf(_SC_NPROCESSORS_ONLN)));
}

bool run(const task& what, std::vector<report::share>& shares) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // whole lines of each process, whatever it is written to
  const std::size_t bytes = sizeof(report::share) * shares.size();
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) {
    std::perror("mmap");
    return false;
  }
  auto* const shared = static_cast<report::share*>(memory);
  std::uninitialized_copy(shares.begin(), shares.end(), shared);
  std::vector<pid_t> children;
  std::fflush(stdout);
  for (unsigned i = 0; i < shares.size(); ++i) {
    const pid_t child = fork();
    if (child == 0) be_worker(what, i, shared[i]);
    if (child < 0) std::perror("fork");
    if (child > 0) children.push_back(child);
  }
  const bool good = children.size() == shares.size() && wait_for(children, what, shared);
  std::copy_n(shared, shares.size(), shares.begin());
  munmap(memory, bytes);
  return good;
}

#endif

}  // namespace workers
