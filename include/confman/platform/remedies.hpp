// The words of error texts that name a system's own tools and files.
#pragma once

namespace confman::detail {

struct remedies {
  const char* port_tool;      // shows which process listens at a port
  const char* port_aside;     // follows the advice to choose another port
  const char* files_tool;     // shows the limit of open files
  const char* files_setting;  // sets it for a service
  const char* more_files;     // what to do when no socket can be opened
  const char* hosts_file;
  const char* name_servers;  // lists them
};

#if defined(_WIN32)
inline constexpr remedies remedy{
    "netstat -ano",
    " (Windows reserves some: netsh int ipv4 show excludedportrange tcp)",
    "Task Manager shows its handles",
    "",  // there is no such limit
    "Windows is out of sockets, or of ports to call from: find the process that has them (netstat -anoq)",
    "%SystemRoot%\\System32\\drivers\\etc\\hosts",
    "ipconfig /all"};
#elif defined(__APPLE__)
inline constexpr remedies remedy{
    "lsof -nP -iTCP -sTCP:LISTEN",
    "",
    "ulimit -n",
    "NumberOfFiles",
    "this process needs more files at a time than it may have: raise the limit (ulimit -n, or NumberOfFiles "
    "of launchd)",
    "/etc/hosts",
    "scutil --dns"};
#else
inline constexpr remedies remedy{
    "ss -ltnp",
    "",
    "ulimit -n",
    "LimitNOFILE",
    "this process needs more files at a time than it may have: raise the limit (ulimit -n, or LimitNOFILE of "
    "systemd)",
    "/etc/hosts",
    "/etc/resolv.conf"};
#endif

}  // namespace confman::detail
