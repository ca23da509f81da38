#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <thread>

#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/platform/windows_files.hpp"
#include "exit_code.hpp"
#include "system/system.hpp"

// After <windows.h>, which it needs.
#include <shellapi.h>

namespace confman::cli {
namespace {

namespace calls = detail::windows_files;
using detail::code_of_windows;

// The C library's streams would change line ends, and take the console's text for that of a code page.
HANDLE handle_of(standard stream) {
  return ::GetStdHandle(stream == standard::input    ? STD_INPUT_HANDLE
                        : stream == standard::output ? STD_OUTPUT_HANDLE
                                                     : STD_ERROR_HANDLE);
}

bool ends_at_closed_pipe = true;

// As a signal would: no destructor runs under the other threads.
void end_at_once(UINT status) {
  ::TerminateProcess(::GetCurrentProcess(), status);
}

DWORD write_to_console(HANDLE console, std::string_view text) {
  const std::wstring wide = detail::to_utf16(text).value_or(L"?");  // the callers send printable() text
  for (std::wstring_view rest = wide; !rest.empty();) {
    auto count = static_cast<DWORD>(std::min<std::size_t>(rest.size(), 8192));
    if (count < rest.size() && IS_HIGH_SURROGATE(rest[count - 1])) --count;
    if (!::WriteConsoleW(console, rest.data(), count, &count, nullptr)) return ::GetLastError();
    rest.remove_prefix(count);
  }
  return 0;
}

// With "\n" at its end, unless the input has ended.
std::string read_console_line() {
  std::wstring line;
  wchar_t part[4096];
  DWORD count = 0;
  while (!line.ends_with(L'\n')) {
    ::SetLastError(0);
    if (!::ReadConsoleW(handle_of(standard::input), part, static_cast<DWORD>(std::size(part)), &count,
                        nullptr))
      break;
    // Ctrl-C ends the read before it ends the process, and half of a value must not be taken for all of it.
    if (count == 0 && ::GetLastError() == ERROR_OPERATION_ABORTED) end_at_once(130);
    if (count == 0) break;
    line.append(part, count);
  }
  if (line.ends_with(L"\r\n")) line.erase(line.size() - 2, 1);
  return detail::from_utf16(std::wstring_view(line).substr(0, line.find(L'\x1a')));  // Ctrl-Z
}

std::atomic<const char*> last_words{nullptr};

BOOL WINAPI write_last_words(DWORD /*event*/) {
  if (const char* const text = last_words) write_all(standard::error, text);
  return FALSE;  // The next handler ends the process.
}

}  // namespace

void write_if_interrupted(const char* text) {
  last_words = text;
  ::SetConsoleCtrlHandler(write_last_words, text ? TRUE : FALSE);
}

// argv has a "?" for each character that the code page lacks.
std::vector<std::string> prepare_process(int /*argc*/, char** /*argv*/) {
  int count = 0;
  wchar_t** const wide = ::CommandLineToArgvW(::GetCommandLineW(), &count);
  const calls::local_memory frees(wide);
  std::vector<std::string> words;
  for (int i = 1; i < count; ++i) words.push_back(detail::from_utf16(wide[i]));
  return words;
}

const char* environment_variable(const char* name) {
  static std::map<std::string, std::string> values;  // the caller keeps the pointer
  std::wstring value(32768, L'\0');                  // none is longer
  value.resize(::GetEnvironmentVariableW(detail::to_utf16(name).value_or(L"").c_str(), value.data(), 32768));
  return value.empty() ? nullptr : values.try_emplace(name, detail::from_utf16(value)).first->second.c_str();
}

std::string user_at_host() {
  wchar_t user[257] = {}, host[257] = {};
  DWORD user_size = 257, host_size = 257;
  ::GetUserNameW(user, &user_size);
  ::GetComputerNameExW(ComputerNameDnsHostname, host, &host_size);
  return detail::from_utf16(user) + '@' + detail::from_utf16(host);
}

std::uint64_t process_id() {
  return ::GetCurrentProcessId();
}

void exit_after(std::chrono::milliseconds time) {
  std::thread([time] {
    std::this_thread::sleep_for(time);
    end_at_once(0);
  }).detach();
}

bool is_terminal(standard stream) {
  DWORD mode = 0;
  return ::GetConsoleMode(handle_of(stream), &mode) != 0;  // _isatty() says so of NUL, too
}

std::error_code write_all(standard stream, std::string_view bytes) {
  if (is_terminal(stream)) return code_of_windows(write_to_console(handle_of(stream), bytes));
  for (DWORD count = 0; !bytes.empty(); bytes.remove_prefix(count)) {
    const auto most = static_cast<DWORD>(std::min<std::size_t>(bytes.size(), 1 << 20));
    const DWORD error =
        calls::error_unless(::WriteFile(handle_of(stream), bytes.data(), most, &count, nullptr));
    // The status is what shells report for SIGPIPE.
    if (ends_at_closed_pipe &&
        (error == ERROR_NO_DATA || error == ERROR_BROKEN_PIPE || error == ERROR_PIPE_NOT_CONNECTED))
      end_at_once(141);
    if (error != 0) return code_of_windows(error);
    if (count == 0) ::Sleep(1);  // another program has made the pipe non-blocking
  }
  return {};
}

void treat_output_as_log() {
  ends_at_closed_pipe = false;
}

void end_if_output_is_closed() {}

std::optional<std::size_t> terminal_columns() {
  CONSOLE_SCREEN_BUFFER_INFO screen{};
  if (!::GetConsoleScreenBufferInfo(handle_of(standard::error), &screen)) return std::nullopt;
  return screen.srWindow.Right - screen.srWindow.Left + 1;
}

// Escape sequences would need a mode of the console that stays when this process is killed.
void rewrite_line(std::string_view text) {
  const HANDLE console = handle_of(standard::error);
  CONSOLE_SCREEN_BUFFER_INFO screen{};
  DWORD filled = 0;
  if (write_to_console(console, '\r' + std::string(text)) != 0 ||
      !::GetConsoleScreenBufferInfo(console, &screen))
    return;
  ::FillConsoleOutputCharacterW(console, L' ',
                                static_cast<DWORD>(screen.dwSize.X - screen.dwCursorPosition.X),
                                screen.dwCursorPosition, &filled);
}

std::string read_line() {
  const std::string line = read_console_line();
  return line.substr(0, line.find('\n'));
}

std::string_view end_of_input_keys() {
  return "Ctrl-Z and Enter";
}

std::error_code read_all(const std::string& path, std::size_t limit, std::string& bytes) {
  if (path == "-" && is_terminal(standard::input)) {
    for (std::string line = "\n"; line.ends_with('\n') && bytes.size() <= limit;)
      bytes += line = read_console_line();
    return {};
  }
  calls::handle opened;
  if (path != "-") {
    const std::wstring place = value_of(detail::extended_path(path));
    if (const DWORD error = calls::open(opened, place, GENERIC_READ, calls::share_all, OPEN_EXISTING, 0))
      return code_of_windows(error);
  }
  const HANDLE file = opened ? opened.get() : handle_of(standard::input);
  char part[65536];
  while (bytes.size() <= limit) {
    DWORD count = 0;
    const DWORD error = calls::error_unless(::ReadFile(file, part, sizeof part, &count, nullptr));
    if (error == ERROR_BROKEN_PIPE || error == ERROR_HANDLE_EOF) break;
    // From a pipe that is still open, an empty read is only what its writer has sent.
    if (error == 0 && count == 0 && !::PeekNamedPipe(file, nullptr, 0, nullptr, nullptr, nullptr)) break;
    if (error != 0 && error != ERROR_MORE_DATA) return code_of_windows(error);
    bytes.append(part, count);
  }
  return {};
}

file_lock::~file_lock() {
  if (file_ != -1) ::CloseHandle(reinterpret_cast<HANDLE>(file_));
}

// Nobody can open, rename or remove a file that is open without sharing.
std::error_code file_lock::take() {
  if (file_ != -1) return {};
  const std::wstring place = value_of(detail::extended_path(path_));
  const HANDLE opened = ::CreateFileW(place.c_str(), GENERIC_WRITE | DELETE, 0, nullptr, OPEN_ALWAYS,
                                      FILE_FLAG_DELETE_ON_CLOSE, nullptr);
  const DWORD error = calls::error_unless(opened != INVALID_HANDLE_VALUE);
  if (error == 0) file_ = reinterpret_cast<std::intptr_t>(opened);
  return calls::held_by_another(error) ? std::make_error_code(std::errc::device_or_resource_busy)
                                       : code_of_windows(error);
}

}  // namespace confman::cli
