#include "log.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace demo {

namespace {

// As systemd.exec(5) says to find out.
bool stderr_is_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file {};
  return stream != nullptr && ::fstat(STDERR_FILENO, &file) == 0 &&
         stream == std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

std::string time_now() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  tm parts{};
  gmtime_r(&now.tv_sec, &parts);
  char seconds[32];
  const std::size_t size = std::strftime(seconds, sizeof(seconds), "%Y-%m-%dT%H:%M:%S", &parts);
  return std::string(seconds, size) + "." + std::to_string(1000 + now.tv_nsec / 1'000'000).substr(1) + "Z";
}

}  // namespace

logger::logger(std::uint64_t node, confman::severity least)
    : node_(node), least_(least), to_journal_(stderr_is_journal()) {}

void logger::operator()(confman::severity how, confman::event_kind kind, const std::string& what) const {
  using confman::severity;
  if (how < least_) return;
  // The journal takes the priority from the front: then `journalctl -p warning` works.
  std::string line = !to_journal_               ? ""
                     : how == severity::error   ? "<3>"
                     : how == severity::warning ? "<4>"
                                                : "<6>";
  line += time_now() + " " + std::string(to_string(how)) + " " + std::string(to_string(kind));
  line += " node " + std::to_string(node_) + ": ";
  // What an event quotes must neither begin a line of its own nor steer a terminal.
  for (const char c : what) line += static_cast<unsigned char>(c) < 0x20 || c == 0x7f ? '?' : c;
  line += '\n';
  std::fwrite(line.data(), 1, line.size(), stderr);
}

}  // namespace demo
