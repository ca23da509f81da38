// A process of a benchmark that is told what to do by lines, and answers by lines.
#pragma once

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <iostream>
#include <stdexcept>
#include <string>
#include <vector>

namespace bench {

// A child process that answers a line with a line.
class child {
 public:
  // By default this program again, which tells its role from the first argument.
  explicit child(const std::vector<std::string>& arguments, const std::string& program = "/proc/self/exe") {
    std::array<int, 2> to{}, from{};
    if (::pipe2(to.data(), O_CLOEXEC) != 0 || ::pipe2(from.data(), O_CLOEXEC) != 0)
      throw std::runtime_error("pipe");
    ::signal(SIGPIPE, SIG_IGN);  // If the child ends early, answer() must be able to say so.
    pid_ = ::fork();
    if (pid_ < 0) throw std::runtime_error("fork");
    if (pid_ == 0) {
      ::dup2(to[0], 0);
      ::dup2(from[1], 1);
      std::vector<char*> argv;
      for (const std::string& a : arguments) argv.push_back(const_cast<char*>(a.c_str()));
      argv.push_back(nullptr);
      ::execvp(program.c_str(), argv.data());
      ::_exit(127);
    }
    ::close(to[0]);
    ::close(from[1]);
    in_ = ::fdopen(from[0], "r");
    out_ = ::fdopen(to[1], "w");
  }
  child(const child&) = delete;
  child& operator=(const child&) = delete;
  ~child() {
    std::fclose(out_);  // the end of its input ends the member
    std::fclose(in_);
    if (pid_ < 0) return;
    for (int i = 0; i < 3000; ++i) {
      if (::waitpid(pid_, nullptr, WNOHANG) == pid_) return;
      ::usleep(10'000);
    }
    kill_now();
  }

  std::string ask(const std::string& line) {
    tell(line);
    return answer();
  }
  // For commands that answer "ok"; throws if the answer is another.
  void demand(const std::string& line) {
    if (const std::string said = ask(line); said != "ok") throw std::runtime_error(line + ": " + said);
  }
  // The answer is to be fetched later.
  void tell(const std::string& line) {
    std::fprintf(out_, "%s\n", line.c_str());
    std::fflush(out_);
  }
  [[nodiscard]] pid_t pid() const { return pid_; }
  void kill_now() {
    if (pid_ < 0) return;  // to kill(), -1 means every process
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
    pid_ = -1;
  }
  std::string answer() {
    std::string line;
    for (int c = std::fgetc(in_); c != '\n'; c = std::fgetc(in_)) {
      if (c == EOF) throw std::runtime_error("a member ended early");
      line.push_back(static_cast<char>(c));
    }
    return line;
  }

 private:
  pid_t pid_ = 0;
  std::FILE* in_ = nullptr;
  std::FILE* out_ = nullptr;
};

// This is the child's side. It prints `answer(line)` for each line, until its input ends.
template <class Answer>
void answer_lines(Answer answer) {
  for (std::string line; std::getline(std::cin, line);) std::cout << answer(line) << '\n' << std::flush;
}

}  // namespace bench
