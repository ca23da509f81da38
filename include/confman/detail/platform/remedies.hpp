// The parts of error messages that name a system's own tools and files.
#pragma once

namespace confman::detail {

// As Linux has them.
struct remedies {
  const char* port_tool = "ss -ltnp";  // shows which process listens at a port
  const char* port_aside = "";         // follows the advice to choose another port
  // Where limits are set: of open files, of those of a service, of threads, of memory, of files and memory.
  const char* files_tool = "ulimit -n";
  const char* files_setting = "LimitNOFILE";
  const char* thread_limit = "ulimit -u, or the container's limit";
  const char* memory_limit = "ulimit -v, or the container's limit";
  const char* process_limits = "ulimit -v, -n";
  // The advice when no socket can be opened.
  const char* more_files =
      "this process has reached its limit of open files: raise the limit (ulimit -n, or LimitNOFILE of "
      "systemd)";
  const char* hosts_file = "/etc/hosts";
  const char* name_servers = "/etc/resolv.conf";  // lists them
};

#if defined(_WIN32)
inline constexpr remedies remedy{
    .port_tool = "netstat -ano",
    .port_aside =
        " (Windows reserves some ports; to list them, run netsh int ipv4 show excludedportrange tcp)",
    .files_tool = "see the handle count in Task Manager",
    .thread_limit = "the job object's memory limit, or the paging file",
    .memory_limit = "the job object's limit, or the paging file",
    .process_limits = "the job object's limit, or the paging file",
    .more_files =
        "Windows is out of sockets, or of ephemeral ports: find the process that uses them (netstat -anoq)",
    .hosts_file = "%SystemRoot%\\System32\\drivers\\etc\\hosts",
    .name_servers = "ipconfig /all"};
#elif defined(__APPLE__)
inline constexpr remedies remedy{.port_tool = "lsof -nP -iTCP -sTCP:LISTEN",
                                 .files_setting = "NumberOfFiles",
                                 .thread_limit = "see sysctl kern.num_taskthreads",
                                 .memory_limit = "see ulimit -a",
                                 .process_limits = "see ulimit -a",
                                 .more_files =
                                     "this process has reached its limit of open files: raise the limit "
                                     "(ulimit -n, or NumberOfFiles of launchd)",
                                 .name_servers = "scutil --dns"};
#else
inline constexpr remedies remedy{};
#endif

}  // namespace confman::detail
