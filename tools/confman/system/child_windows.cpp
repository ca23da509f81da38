// The command shares the console, so Ctrl-C reaches it without help. A job object holds all that it starts.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <csignal>

#include "confman/detail/base/text.hpp"
#include "confman/detail/platform/windows_files.hpp"
#include "exit_code.hpp"
#include "system/child.hpp"
#include "system/command_text.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

namespace calls = detail::windows_files;

constexpr UINT killed = 137;  // what shells report for SIGKILL

std::atomic<bool> interruption{false};

// Runs on a thread of its own.
BOOL WINAPI note_interruption(DWORD event) {
  if (event != CTRL_C_EVENT && event != CTRL_BREAK_EVENT && event != CTRL_CLOSE_EVENT) return FALSE;
  interruption = true;
  // This process ends when the function returns, or after some seconds. The command may use them.
  if (event == CTRL_CLOSE_EVENT) ::Sleep(INFINITE);
  return TRUE;
}

void require_process(BOOL done) {
  const DWORD error = calls::error_unless(done);
  if (!done) throw command_error(exit_code::not_done, "can't start a process: " + calls::reason(error));
}

std::wstring wide(const std::string& text) {
  const std::optional<std::wstring> converted = detail::to_utf16(text);
  if (!converted) wrong_usage(word(text) + " is not valid UTF-8, so Windows can't pass it to a process");
  return *converted;
}

bool has_ending(std::string_view name, std::string_view ending) {
  return detail::lower_case(name).ends_with(ending);
}

// Doesn't open it: the programs of the Microsoft Store, such as python and pwsh, have aliases in PATH that
// only CreateProcess() can follow.
bool is_file(const std::string& path) {
  const result<std::wstring> place = detail::extended_path(path);
  const DWORD attributes = place ? ::GetFileAttributesW(place->c_str()) : INVALID_FILE_ATTRIBUTES;
  return attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) == 0;
}

// As a shell of POSIX looks for it: never in the working directory, unless the name says so. Empty: nowhere.
std::string find_program(const std::string& name) {
  constexpr std::string_view endings[] = {".com", ".exe", ".bat", ".cmd"};
  std::vector<std::string> stems{name};
  if (name.find_first_of("/\\:") == std::string::npos) {
    const char* const variable = environment_variable("PATH");
    std::string folders = variable ? variable : "";
    std::erase(folders, '"');
    stems.clear();
    for (const std::string_view folder : split(folders, ';'))
      stems.push_back(fmt::format("{}\\{}", folder, name));
  }
  for (const std::string& stem : stems) {
    for (const std::string_view ending : endings) {
      const std::string path = has_ending(stem, ending) ? stem : stem + std::string(ending);
      if (is_file(path)) return detail::absolute_path(path);
    }
  }
  return {};
}

std::wstring command_interpreter() {
  wchar_t folder[MAX_PATH];
  const UINT size = ::GetSystemDirectoryW(folder, MAX_PATH);
  require_process(size != 0 && size < MAX_PATH);
  return calls::inside(folder, L"cmd.exe");
}

// Hands the three standard handles down, and no other, such as the connection that keeps the lock.
class standard_handles {
 public:
  // A detached command gets no input, and its output goes to standard error.
  explicit standard_handles(bool detached) {
    startup.StartupInfo.cb = sizeof startup;
    startup.StartupInfo.dwFlags = STARTF_USESTDHANDLES;
    startup.StartupInfo.hStdInput = detached ? nullptr : copy(STD_INPUT_HANDLE);
    startup.StartupInfo.hStdOutput = copy(detached ? STD_ERROR_HANDLE : STD_OUTPUT_HANDLE);
    startup.StartupInfo.hStdError = copy(STD_ERROR_HANDLE);
    SIZE_T bytes = 0;
    ::InitializeProcThreadAttributeList(nullptr, 1, 0, &bytes);
    attributes_.resize(bytes);
    startup.lpAttributeList = reinterpret_cast<LPPROC_THREAD_ATTRIBUTE_LIST>(attributes_.data());
    require_process(::InitializeProcThreadAttributeList(startup.lpAttributeList, 1, 0, &bytes));
    if (any())
      require_process(::UpdateProcThreadAttribute(startup.lpAttributeList, 0,
                                                  PROC_THREAD_ATTRIBUTE_HANDLE_LIST, copies_.data(),
                                                  copies_.size() * sizeof(HANDLE), nullptr, nullptr));
  }
  standard_handles(const standard_handles&) = delete;
  standard_handles& operator=(const standard_handles&) = delete;
  ~standard_handles() {
    ::DeleteProcThreadAttributeList(startup.lpAttributeList);
    for (const HANDLE each : copies_) ::CloseHandle(each);
  }
  [[nodiscard]] bool any() const noexcept { return !copies_.empty(); }

  STARTUPINFOEXW startup{};

 private:
  // Null: this process has none.
  HANDLE copy(DWORD which) {
    const HANDLE own = ::GetStdHandle(which), self = ::GetCurrentProcess();
    HANDLE made = nullptr;
    if (own == INVALID_HANDLE_VALUE ||
        !::DuplicateHandle(self, own, self, &made, 0, TRUE, DUPLICATE_SAME_ACCESS))
      return nullptr;
    return copies_.emplace_back(made);
  }

  std::vector<HANDLE> copies_;
  std::vector<char> attributes_;
};

// Null: it didn't start, and the person knows why.
calls::handle start(std::vector<std::string> command, const std::string& program, HANDLE job,
                    bool detached = false) {
  const std::string name = std::exchange(command[0], program);
  const auto refuse = [&](std::string_view why) {
    tell(fmt::format("confman: can't run {}: {}", word(name), why));
    return nullptr;
  };
  if (program.empty() && name.find(' ') != std::string::npos)
    return refuse(
        "there is no such program. Commands run without a shell: give each argument as its own word");
  if (program.empty())
    return refuse(
        "there is no such .exe, .com, .bat or .cmd file. For a program in the current folder, write .\\NAME; "
        "for a built-in command, write cmd /c NAME");
  const bool batch = has_ending(program, ".bat") || has_ending(program, ".cmd");
  const std::optional<std::string> text = batch ? batch_line(command) : program_line(command);
  if (!text)
    return refuse(
        "a batch file's arguments can't contain \", % or a line break, because cmd would interpret them: use "
        "an environment variable");
  const std::wstring file = batch ? command_interpreter() : wide(program);
  std::wstring line = wide(*text);
  standard_handles handles(detached);
  PROCESS_INFORMATION made{};
  // It stands still until it is in the job, so nothing that it starts escapes.
  if (!::CreateProcessW(file.c_str(), line.data(), nullptr, nullptr, handles.any(),
                        CREATE_SUSPENDED | EXTENDED_STARTUPINFO_PRESENT, nullptr, nullptr,
                        &handles.startup.StartupInfo, &made))
    return refuse(calls::reason(::GetLastError()));
  calls::handle process(made.hProcess);
  const calls::handle thread(made.hThread);
  if (const DWORD error = calls::error_unless(::AssignProcessToJobObject(job, process.get()))) {
    ::TerminateProcess(process.get(), killed);
    return refuse("confman could not ensure that it can terminate the process: " + calls::reason(error));
  }
  ::ResumeThread(thread.get());
  return process;
}

BOOL set_limits(HANDLE job, DWORD flags) {
  JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits{};
  limits.BasicLimitInformation.LimitFlags = flags;
  return ::SetInformationJobObject(job, JobObjectExtendedLimitInformation, &limits, sizeof limits);
}

bool has_processes(HANDLE job) {
  JOBOBJECT_BASIC_ACCOUNTING_INFORMATION counts{};
  return ::QueryInformationJobObject(job, JobObjectBasicAccountingInformation, &counts, sizeof counts,
                                     nullptr) &&
         counts.ActiveProcesses != 0;
}

// Windows closes the job's handle however this process ends.
calls::handle make_job() {
  calls::handle job(::CreateJobObjectW(nullptr, nullptr));
  // A daemon leaves the job with CREATE_BREAKAWAY_FROM_JOB.
  require_process(job &&
                  set_limits(job.get(), JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_BREAKAWAY_OK));
  return job;
}

void end_job(HANDLE job) {
  ::TerminateJobObject(job, killed);
  // A process that has not ended after 10 s is not ours to end.
  for (int looks = 0; looks < 500 && has_processes(job); ++looks) ::Sleep(20);
}

}  // namespace

void hold_signals() {
  ::SetConsoleCtrlHandler(note_interruption, TRUE);
}

void guard_command() {}

void ignore_reload_signals() {}

void throw_if_interrupted() {
  if (interruption) throw interrupted{SIGINT};
}

child_end run_child(const std::vector<std::string>& command, const std::vector<std::string>& variables,
                    std::string_view kept, const std::function<permission()>& may_run) {
  throw_if_interrupted();  // the command would never hear of it
  for (const std::string& variable : variables) {
    const std::size_t sign = variable.find('=');
    require_process(::SetEnvironmentVariableW(wide(variable.substr(0, sign)).c_str(),
                                              wide(variable.substr(sign + 1)).c_str()));
  }
  const calls::handle job = make_job();
  const std::string program = find_program(command[0]);
  const calls::handle process = start(command, program, job.get());
  if (!process) return {program.empty() ? 127 : 126, false};
  bool done = false, lost = false;
  for (int waits = 0; !lost && (!done || has_processes(job.get()));) {
    if (done) ::Sleep(20);
    // Ctrl-C does not reach a process without a console. One that came before the command ended does not
    // count.
    if (interruption.exchange(false) && done) end_job(job.get());
    if (done && ++waits == 50)
      tell("confman: the command has ended; keeping " + std::string(kept) +
           " until all the processes that it started have ended");
    done = ::WaitForSingleObject(process.get(), 20) == WAIT_OBJECT_0;
    // Asked after the end, too: this process may have stood still while the command ran on.
    lost = may_run() == permission::gone;
  }
  if (lost) end_job(job.get());
  DWORD status = killed;
  if (done) ::GetExitCodeProcess(process.get(), &status);
  return {static_cast<int>(status), lost};
}

child_end run_with_timeout(const std::vector<std::string>& command, std::chrono::milliseconds timeout) {
  throw_if_interrupted();
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  const calls::handle job = make_job();
  const std::string program = find_program(command[0]);
  const calls::handle process = start(command, program, job.get(), true);
  if (!process) return {program.empty() ? 127 : 126, false};
  bool done = false;
  while (!done && !interruption && std::chrono::steady_clock::now() < deadline)
    done = ::WaitForSingleObject(process.get(), 20) == WAIT_OBJECT_0;
  if (!done || interruption) {
    if (interruption)  // The command has received Ctrl-C too.
      ::WaitForSingleObject(process.get(), static_cast<DWORD>(grace_period.count() * 1000));
    end_job(job.get());
    throw_if_interrupted();
    return {static_cast<int>(killed), true};
  }
  set_limits(job.get(), JOB_OBJECT_LIMIT_BREAKAWAY_OK);  // What the command has started outlives the handle.
  DWORD status = killed;
  ::GetExitCodeProcess(process.get(), &status);
  return {static_cast<int>(status), false};
}

}  // namespace confman::cli
