// Commands of the POSIX shell, for the tests that need tools/make-certificates.sh or openssl. A program for
// Windows uses the shell of the machine that runs Wine, so these tests need Wine there.
#pragma once

#include <cstdlib>
#include <string>

#if defined(_WIN32)
#include <chrono>
#include <filesystem>
#include <fstream>
#include <thread>

#include "confman/detail/platform/path.hpp"
#endif

namespace confman::testing {

// Runs `command` in `directory`, with its output in the file "said" there. Whether it succeeded.
#if defined(_WIN32)
inline bool run_in_shell(const std::string& directory, const std::string& command) {
  const std::filesystem::path place = *detail::to_path(directory), status = place / "status";
  std::ofstream(place / "command", std::ios::binary)
      << "(" << command << ") >said 2>&1; echo $? >status.new; mv status.new status\n";
  wchar_t line[] = L"sh ./command";
  STARTUPINFOW startup{};
  startup.cb = sizeof startup;
  PROCESS_INFORMATION none{};  // Wine gives no handle for a process of its host
  if (!::CreateProcessW(LR"(\\?\unix\bin\sh)", line, nullptr, nullptr, FALSE, 0, nullptr, place.c_str(),
                        &startup, &none))
    return false;
  int code = -1;
  for (int looks = 0; looks < 12'000 && !(std::ifstream(status) >> code); ++looks)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  std::filesystem::remove(status);
  std::filesystem::remove(place / "command");
  return code == 0;
}
#else
inline bool run_in_shell(const std::string& directory, const std::string& command) {
  return std::system(("cd '" + directory + "' && (" + command + ") >said 2>&1").c_str()) == 0;
}
#endif

}  // namespace confman::testing
