#include "trial.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <type_traits>

#if !defined(_WIN32)
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#endif

#include "confman/sim/violation.hpp"
#include "signals.hpp"

namespace confman::sim::detail::shrink::detail {

inline const char* why_it_ended(int signal) {
  return signal == sim::detail::out_of_time ? "no end within the processor time of a run"
                                            : sim::detail::signal_text(signal);
}

// Calls `tell` with verdict::broken and verdict::what.
template <class Tell>
void run_and_report(world& what, const settings& how, Tell&& tell) {
  sim::detail::limit_processor_time(how.run_seconds);
  try {
    how.run(what);
  } catch (const violation& v) {
    return tell(static_cast<int>(v.which()), v.what());
  } catch (const std::exception& e) {
    return tell(verdict::exception, e.what());
  }
  tell(verdict::passed, "");
}

#if defined(_WIN32)

inline void give_up(int signal) {
  sim::detail::end_process_after(5);
  for (const char* text :
       {"\nshrinking ends here: ", why_it_ended(signal),
        "\nWindows has no fork(), so a run that crashes or never ends takes the program "
        "with it.\nShrink this seed on Linux (WSL will do) or macOS: it runs the same there.\n"})
    (void)sim::detail::write_at_once(text);
  std::_Exit(1);
}

verdict trial(const std::function<std::unique_ptr<world>()>& make, const settings& how) {
  std::fflush(stdout);
  const auto caught = sim::detail::catch_signals(give_up, true);
  const std::unique_ptr<world> running = make();
  verdict end;
  run_and_report(*running, how, [&](int broken, const char* what) {
    end = {broken, what, running->decisions(), running->counts()};
  });
  return end;
}

#else

// The report of a run's process to its parent.
struct report_page {
  static constexpr std::size_t most = 50'000;
  int broken;
  std::size_t decisions;
  char what[4000];
  statistics counts;
  decision list[most];
};
static_assert(std::is_trivially_copyable_v<decision>);

inline report_page* page = nullptr;
inline const world* running = nullptr;

[[noreturn]] inline void tell(int broken, const char* what) {
  page->counts = running->counts();
  page->decisions = std::min(running->decisions().size(), report_page::most);
  std::copy_n(running->decisions().data(), page->decisions, page->list);
  std::strncpy(page->what, what, sizeof(page->what) - 1);
  page->broken = broken;
  std::_Exit(0);
}

inline void run_here(world& what, const settings& how) {
  running = &what;
  const auto caught = sim::detail::catch_signals(
      [](int signal) { tell(verdict::signal + signal, why_it_ended(signal)); }, true);
  // A thousand runs would say a thousand times what broke.
  const int nowhere = open("/dev/null", O_WRONLY);
  if (nowhere >= 0) {
    dup2(nowhere, STDOUT_FILENO);
    dup2(nowhere, STDERR_FILENO);
  }
  run_and_report(what, how, tell);
}

[[noreturn]] inline void give_up(const char* call) {
  std::perror(call);
  std::exit(2);
}

verdict trial(const std::function<std::unique_ptr<world>()>& make, const settings& how) {
  void* const zeroed =
      mmap(nullptr, sizeof(report_page), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (zeroed == MAP_FAILED) give_up("mmap");
  page = static_cast<report_page*>(zeroed);
  page->broken = verdict::lost;
  std::fflush(stdout);
  const pid_t child = fork();
  if (child == 0) run_here(*make(), how);  // ends in tell()
  if (child < 0) give_up("fork");
  waitpid(child, nullptr, 0);
  verdict end{page->broken, page->what, {page->list, page->list + page->decisions}, page->counts};
  munmap(page, sizeof(report_page));
  return end;
}

#endif

}  // namespace confman::sim::detail::shrink::detail
