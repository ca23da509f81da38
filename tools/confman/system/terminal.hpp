// The user's terminal, pipes and files. Data goes to standard output, and all the rest to standard error.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "invocation.hpp"

namespace confman::cli {

// Writes the bytes as they are, but to a terminal without what would act on it. Throws if they can't be
// written; a closed pipe ends the program without a message.
void print(std::string_view data);
// A line for the person, on standard error.
void tell(std::string_view line);
[[nodiscard]] bool prints_to_terminal();

// While this object exists, Ctrl-C and SIGTERM tell a line before they end the process.
class tell_if_interrupted {
 public:
  explicit tell_if_interrupted(std::string_view line);
  tell_if_interrupted(const tell_if_interrupted&) = delete;
  tell_if_interrupted& operator=(const tell_if_interrupted&) = delete;
  ~tell_if_interrupted();

  void replace(std::string_view line);

 private:
  std::deque<std::string> texts_;  // A signal handler on another thread may still read a recent one.
};

// A suggested command must reach the same cluster. Returns " --name VALUE" for each of these flags that was
// given with a value, unless the environment supplies that value.
[[nodiscard]] std::string repeated_flags(const invocation& asked,
                                         const std::vector<const flag_usage*>& flags);

// Whether there is a terminal on which confirm() can ask.
[[nodiscard]] bool can_ask();
// Returns if --yes was given or the person agrees. Throws otherwise, and if there is no terminal to ask on.
void confirm(const invocation& asked, const std::string& question);

// All of a file, or of standard input for "-". Throws if it has more than `limit` bytes.
[[nodiscard]] std::string read_input(const std::string& path, std::size_t limit);
// What messages call it.
[[nodiscard]] std::string input_name(const std::string& path);

// A line on standard error that says how far a job is, if that is a terminal and the job takes a while.
// The destructor removes it.
class progress_bar {
 public:
  enum class unit { keys, bytes };
  progress_bar(std::string label, unit counts);
  progress_bar(const progress_bar&) = delete;
  progress_bar& operator=(const progress_bar&) = delete;
  ~progress_bar();

  // `total`: 0 if it isn't known.
  void show(std::uint64_t done, std::uint64_t total);

 private:
  std::string label_;
  unit unit_;
  std::chrono::steady_clock::time_point next_{};
};

}  // namespace confman::cli
