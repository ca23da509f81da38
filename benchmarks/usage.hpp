// What a process has taken of the machine.
#pragma once

#include <sys/resource.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

namespace bench {

struct usage {
  double processor = 0;  // seconds
  double switches = 0;   // of context, voluntary or not

  friend usage operator+(usage a, usage b) { return {a.processor + b.processor, a.switches + b.switches}; }
  friend usage operator-(usage a, usage b) { return {a.processor - b.processor, a.switches - b.switches}; }
};

// Unlike the files in /proc/self/task this counts threads that have ended, as a load's clients have.
inline rusage own_resources() {
  rusage all{};
  ::getrusage(RUSAGE_SELF, &all);
  return all;
}

inline usage own_usage() {
  const rusage all = own_resources();
  return {static_cast<double>(all.ru_utime.tv_sec + all.ru_stime.tv_sec) +
              static_cast<double>(all.ru_utime.tv_usec + all.ru_stime.tv_usec) / 1e6,
          static_cast<double>(all.ru_nvcsw + all.ru_nivcsw)};
}

// Returns the number in a line of /proc/PROCESS/status.
inline double status_field(const std::string& process, std::string_view field) {
  std::ifstream status("/proc/" + process + "/status");
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(field)) return std::stod(line.substr(field.size()));
  return 0;
}

inline double mebibytes_of(const std::string& process, std::string_view field) {
  return status_field(process, field) / 1024;
}

inline double resident_mebibytes(const std::string& process = "self") {
  return mebibytes_of(process, "VmRSS:");
}

// The most memory that was ever resident.
inline double peak_mebibytes() {
  return mebibytes_of("self", "VmHWM:");
}

// Counts allocated blocks, which include preallocated space and exclude holes.
inline double mebibytes_on_disk(const std::string& directory) {
  double bytes = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory))
    if (struct stat about{}; ::stat(entry.path().c_str(), &about) == 0)
      bytes += 512 * static_cast<double>(about.st_blocks);
  return bytes / (1 << 20);
}

// Raises this process's limit of open files as far as it may. Its children inherit the limit.
inline void raise_file_limit() {
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    (void)::setrlimit(RLIMIT_NOFILE, &files);
  }
}

}  // namespace bench
