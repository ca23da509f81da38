// For tests of what ends a process.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>

#if !defined(_WIN32)
#include <sys/wait.h>
#include <unistd.h>
#endif

namespace confman_test {

struct ended {
  std::string printed;  // to stdout and stderr
  int status = -1;      // as exit() was given it; -1: it crashed or aborted
  [[nodiscard]] bool says(const char* words) const { return printed.find(words) != std::string::npos; }
};

inline std::string read_to_end(std::FILE* from) {
  std::string all;
  for (int c = 0; (c = std::fgetc(from)) != EOF;) all += static_cast<char>(c);
  return all;
}

// Runs `body`, which returns a status other than 3, in a process of its own. At most once in a test case: on
// Windows the child is this program again, which runs that case up to here.
template <class Body>
ended in_child(Body body) {
  const auto be_child = [&] {
    std::signal(SIGABRT, SIG_DFL);
    const int status = body();
    std::fflush(stdout);
    std::_Exit(status);
  };
  ended all;
  std::fflush(stdout);
#if defined(_WIN32)
  if (std::getenv("CONFMAN_TEST_CHILD")) be_child();
  std::string name = doctest::getContextOptions()->currentTest->m_name;
  std::replace(name.begin(), name.end(), ',', '?');
  std::string program = doctest::getContextOptions()->binary_name.c_str();
  std::replace(program.begin(), program.end(), '/', '\\');
  // cmd.exe takes the outer quotes away.
  const std::string command = "\"\"" + program + "\" \"--dt-test-case=" + name + "\" 2>&1\"";
  ::_putenv("CONFMAN_TEST_CHILD=1");
  std::FILE* const from = ::_popen(command.c_str(), "rt");
  ::_putenv("CONFMAN_TEST_CHILD=");
  REQUIRE(from != nullptr);
  all.printed = read_to_end(from);
  const int status = ::_pclose(from);
  if (status >= 0 && status != 3) all.status = status;  // 3 is abort()'s
#else
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDOUT_FILENO);
    ::dup2(ends[1], STDERR_FILENO);
    be_child();
  }
  ::close(ends[1]);
  std::FILE* const from = ::fdopen(ends[0], "r");
  REQUIRE(from != nullptr);
  all.printed = read_to_end(from);
  std::fclose(from);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  if (WIFEXITED(status)) all.status = WEXITSTATUS(status);
#endif
  return all;
}

}  // namespace confman_test
