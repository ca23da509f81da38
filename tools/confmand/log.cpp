#include "log.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <utility>

#include "confman/detail/base/utf8.hpp"
#include "confman/detail/platform/log_line.hpp"

namespace confmand {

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

std::string printable(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    const auto [code, bytes] = confman::detail::decode_utf8(text);
    shown += bytes != 0 && !confman::detail::acts_on_terminals(code) ? text.substr(0, bytes) : "?";
    text.remove_prefix(bytes != 0 ? bytes : 1);
  }
  return shown;
}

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
  line += printable(what) + '\n';
  confman::detail::write_log_line(std::move(line));  // This thread also serves HTTP and handles signals.
}

}  // namespace confmand
