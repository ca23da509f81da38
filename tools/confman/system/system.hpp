// The command line's calls of the operating system, defined in system_posix.cpp and system_windows.cpp. All
// text is UTF-8.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace confman::cli {

// Call it first. Returns the words behind the program's name.
[[nodiscard]] std::vector<std::string> prepare_process(int argc, char** argv);
// As std::getenv().
[[nodiscard]] const char* environment_variable(const char* name);
// "ann@desk"
[[nodiscard]] std::string user_at_host();
[[nodiscard]] std::uint64_t process_id();
// Ends the process with exit code 0 after `time`, which is less than a second, whatever it does then.
void exit_after(std::chrono::milliseconds time);

// If Ctrl-C or SIGTERM ends the process, it first writes `text` to standard error. The text must stay valid
// until the next call, and null cancels it.
void write_if_interrupted(const char* text);

enum class standard { input, output, error };
[[nodiscard]] bool is_terminal(standard stream);
// A pipe that nobody reads any more ends the process without a message.
std::error_code write_all(standard stream, std::string_view bytes);
// From now on write_all() returns an error for such a pipe, and on POSIX also for one that stays full. The
// work of a service must not stop when its logger ends or hangs.
void treat_output_as_log();
// Ends the process as write_all() would. Windows tells of a closed pipe only when it is written to.
void end_if_output_is_closed();

// How wide the terminal of standard error is. Nothing: there is none, or it can't rewrite a line.
[[nodiscard]] std::optional<std::size_t> terminal_columns();
// Replaces what the current line of that terminal shows.
void rewrite_line(std::string_view text);
// The next line that the person types, without its end.
[[nodiscard]] std::string read_line();
// The keys that end the input.
[[nodiscard]] std::string_view end_of_input_keys();

// Appends a file, or standard input for "-", to `bytes`. Stops early when there are more than `limit`.
[[nodiscard]] std::error_code read_all(const std::string& path, std::size_t limit, std::string& bytes);

// A file_lock excludes other processes. The destructor removes its file, which is empty.
class file_lock {
 public:
  explicit file_lock(std::string path) : path_(std::move(path)) {}
  file_lock(const file_lock&) = delete;
  file_lock& operator=(const file_lock&) = delete;
  ~file_lock();

  // Never waits, and does nothing if this object has locked the file that is at the path now. Errors:
  // device_or_resource_busy if another process has the lock; the system's codes.
  [[nodiscard]] std::error_code take();
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
  std::intptr_t file_ = -1;  // a descriptor or a handle
};

}  // namespace confman::cli
