#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <clocale>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "confman/detail/platform/posix_files.hpp"
#include "confman/detail/platform/standard_streams.hpp"
#include "system/system.hpp"

namespace confman::cli {
namespace {

int descriptor_of(standard stream) {
  return stream == standard::input    ? STDIN_FILENO
         : stream == standard::output ? STDOUT_FILENO
                                      : STDERR_FILENO;
}

std::error_code last_error() {
  return {errno, std::generic_category()};
}

std::atomic<const char*> last_words{nullptr};

void write_last_words(int signal) {
  if (const char* const text = last_words) {
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text, std::strlen(text));
  }
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

std::atomic<bool> output_is_log{false}, log_was_full{false};

// Only the first of several lost lines waits.
bool log_has_room(int descriptor) {
  pollfd room{descriptor, POLLOUT, 0};
  const bool is_full = ::poll(&room, 1, log_was_full ? 0 : 200) == 0;
  log_was_full = is_full;
  return !is_full;
}

bool is_open_at(int descriptor, const std::string& path) {
  struct stat opened {};
  struct stat named {};
  return descriptor >= 0 && ::fstat(descriptor, &opened) == 0 && ::lstat(path.c_str(), &named) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

}  // namespace

std::vector<std::string> prepare_process(int argc, char** argv) {
  detail::fill_standard_streams();
  // For the widths of characters. The second name is that of macOS.
  if (!std::setlocale(LC_CTYPE, "C.UTF-8")) std::setlocale(LC_CTYPE, "UTF-8");
  std::signal(SIGPIPE, SIG_DFL);  // a closed pipe ends the program quietly, whatever started it
  return {argv + std::min(argc, 1), argv + argc};
}

const char* environment_variable(const char* name) {
  return std::getenv(name);
}

std::string user_at_host() {
  const passwd* const user = ::getpwuid(::getuid());
  // "root" doesn't say who it was.
  const char* const before_sudo = ::getuid() == 0 ? std::getenv("SUDO_USER") : nullptr;
  const std::string name = before_sudo ? before_sudo : user ? user->pw_name : std::to_string(::getuid());
  char host[65] = {};
  ::gethostname(host, sizeof host - 1);
  return name + '@' + host;
}

std::uint64_t process_id() {
  return static_cast<std::uint64_t>(::getpid());
}

void exit_after(std::chrono::milliseconds time) {
  std::signal(SIGALRM, [](int) { ::_exit(0); });
  const itimerval limit{{}, {0, static_cast<suseconds_t>(time.count() * 1000)}};
  ::setitimer(ITIMER_REAL, &limit, nullptr);
}

void write_if_interrupted(const char* text) {
  last_words = text;
  for (const int signal : {SIGINT, SIGTERM})
    if (std::signal(signal, text ? write_last_words : SIG_DFL) == SIG_IGN) std::signal(signal, SIG_IGN);
}

bool is_terminal(standard stream) {
  return ::isatty(descriptor_of(stream)) != 0;
}

std::error_code write_all(standard stream, std::string_view bytes) {
  const int descriptor = descriptor_of(stream);
  while (!bytes.empty()) {
    if (output_is_log && !log_has_room(descriptor)) return std::make_error_code(std::errc::timed_out);
    // A pipe that has any room takes PIPE_BUF bytes without blocking.
    const std::string_view part = output_is_log ? bytes.substr(0, PIPE_BUF) : bytes;
    const ssize_t written = ::write(descriptor, part.data(), part.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // another program has made the pipe non-blocking
      pollfd room{descriptor, POLLOUT, 0};
      ::poll(&room, 1, -1);
    } else if (errno != EINTR) {
      return last_error();
    }
  }
  return {};
}

void treat_output_as_log() {
  output_is_log = true;
  std::signal(SIGPIPE, [](int) {});  // Unlike SIG_IGN, a handler is not inherited by the commands.
}

void end_if_output_is_closed() {
#if defined(__APPLE__)
  pollfd output{STDOUT_FILENO, POLLOUT, 0};  // macOS looks only at what it is asked for
  if (::poll(&output, 1, 0) > 0 && (output.revents & POLLHUP) != 0) std::raise(SIGPIPE);
#else
  pollfd output{STDOUT_FILENO, 0, 0};  // a pipe without a reader says POLLERR unasked
  if (::poll(&output, 1, 0) > 0) std::raise(SIGPIPE);
#endif
}

std::optional<std::size_t> terminal_columns() {
  const char* const term = std::getenv("TERM");
  if (!is_terminal(standard::error) || (term && term == std::string_view("dumb"))) return std::nullopt;
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col != 0 ? size.ws_col : 80;
}

void rewrite_line(std::string_view text) {
  write_all(standard::error, '\r' + std::string(text) + "\x1b[K");
}

std::string read_line() {
  std::string line;
  for (int c; (c = std::getchar()) != EOF && c != '\n';) line += static_cast<char>(c);
  return line;
}

std::string_view end_of_input_keys() {
  return "Ctrl-D";
}

std::error_code read_all(const std::string& path, std::size_t limit, std::string& bytes) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(
      path == "-" ? nullptr : std::fopen(path.c_str(), "rbe"), &std::fclose);
  std::FILE* const file = path == "-" ? stdin : opened.get();
  char part[65536];
  while (file && !std::feof(file) && !std::ferror(file) && bytes.size() <= limit)
    bytes.append(part, std::fread(part, 1, sizeof part, file));
  if (!file || std::ferror(file)) return last_error();
  if (file == stdin) std::clearerr(stdin);  // a question may follow
  return {};
}

file_lock::~file_lock() {
  if (is_open_at(static_cast<int>(file_), path_)) ::unlink(path_.c_str());
  if (file_ >= 0) ::close(static_cast<int>(file_));
}

std::error_code file_lock::take() {
  // The previous holder may remove the file between open() and flock().
  constexpr int most_attempts = 3;
  for (int attempt = 0; attempt < most_attempts && !is_open_at(static_cast<int>(file_), path_); ++attempt) {
    const int opened = ::open(path_.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (opened < 0) return last_error();
    if (::flock(opened, LOCK_EX | LOCK_NB) != 0 && !detail::posix_files::cannot_lock(errno)) {
      const std::error_code error =
          errno == EWOULDBLOCK ? std::make_error_code(std::errc::device_or_resource_busy) : last_error();
      ::close(opened);
      return error;
    }
    if (file_ >= 0) ::close(static_cast<int>(file_));
    file_ = opened;
  }
  return {};
}

}  // namespace confman::cli
