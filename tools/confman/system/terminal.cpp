#include "system/terminal.hpp"

#include <fmt/format.h>

#include <atomic>
#include <filesystem>

#include "confman/detail/base/text.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "exit_code.hpp"
#include "system/system.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

std::atomic<bool> bar_is_shown{false};

void remove_bar() {
  if (bar_is_shown.exchange(false)) rewrite_line("");
}

// Returns 0 for anything but a regular file.
std::uintmax_t known_size(const std::string& path) {
  const result<std::filesystem::path> file = detail::to_path(path);
  if (path == "-" || !file) return 0;
  std::error_code unknown;
  const std::uintmax_t size = std::filesystem::file_size(*file, unknown);
  return unknown ? 0 : size;
}

}  // namespace

bool prints_to_terminal() {
  return is_terminal(standard::output);
}

void print(std::string_view data) {
  remove_bar();
  if (const std::error_code error = prints_to_terminal() ? write_all(standard::output, printable(data))
                                                         : write_all(standard::output, data))
    throw command_error(exit_code::unknown, "the output is incomplete: " + detail::reason_of(error));
}

void tell(std::string_view line) {
  remove_bar();
  write_all(standard::error, printable(line) + '\n');
}

tell_if_interrupted::tell_if_interrupted(std::string_view line) {
  replace(line);
}

void tell_if_interrupted::replace(std::string_view line) {
  constexpr std::size_t kept = 64;
  write_if_interrupted(texts_.emplace_back('\n' + printable(line) + '\n').c_str());
  if (texts_.size() > kept) texts_.pop_front();
}

tell_if_interrupted::~tell_if_interrupted() {
  write_if_interrupted(nullptr);
}

std::string repeated_flags(const invocation& asked, const std::vector<const flag_usage*>& flags) {
  std::string text;
  for (const flag_usage* flag : flags) {
    if (flag->value.empty() || !asked.has(flag->name)) continue;
    const char* const set =
        flag->variable.empty() ? nullptr : environment_variable(std::string(flag->variable).c_str());
    if (!set || asked.text(flag->name) != set)
      text += fmt::format(" --{} {}", flag->name, shell_word(asked.text(flag->name)));
  }
  return text;
}

bool can_ask() {
  return is_terminal(standard::input) && is_terminal(standard::error);
}

void confirm(const invocation& asked, const std::string& question) {
  if (asked.has("yes")) return;
  if (!can_ask())
    wrong_usage(question +
                " There is no terminal to ask for confirmation, so nothing was changed: add --yes");
  remove_bar();
  write_all(standard::error, printable(question) + " [y/N] ");
  std::string answer;
  for (const char c : read_line())
    if (c != ' ') answer += detail::in_lower_case(c);
  if (answer != "y" && answer != "yes") throw command_error(exit_code::no, "nothing was changed");
}

std::string input_name(const std::string& path) {
  return path == "-" ? "standard input" : path;
}

std::string read_input(const std::string& path, std::size_t limit) {
  if (path == "-" && is_terminal(standard::input))
    tell(fmt::format("reading from the terminal; press {} to end the input", end_of_input_keys()));
  const std::uintmax_t size = known_size(path);
  std::string bytes;
  if (size <= limit) bytes.reserve(static_cast<std::size_t>(size));
  const std::error_code error = size > limit ? std::error_code() : read_all(path, limit, bytes);
  if (size > limit || bytes.size() > limit)
    wrong_usage(fmt::format("{} is larger than {}, the limit for this command's input: split it into parts",
                            input_name(path), size_in_words(limit)));
  if (error) wrong_usage(fmt::format("can't read {}: {}", input_name(path), detail::reason_of(error)));
  return bytes;
}

progress_bar::progress_bar(std::string label, unit counts) : label_(std::move(label)), unit_(counts) {}

progress_bar::~progress_bar() {
  remove_bar();
}

void progress_bar::show(std::uint64_t done, std::uint64_t total) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_ || done == total) return;  // a job that is done in one step needs no bar
  const std::optional<std::size_t> columns = terminal_columns();
  if (!columns) return;
  next_ = now + std::chrono::milliseconds(100);
  bar_is_shown = true;
  rewrite_line(progress_line(label_, done, total, unit_ == unit::bytes, *columns));
}

}  // namespace confman::cli
