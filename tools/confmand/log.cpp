#include "log.hpp"

#include <rapidjson/encodings.h>
#include <rapidjson/memorystream.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <utility>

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

bool acts_on_terminals(unsigned code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x61c || code == 0x200e || code == 0x200f ||
         (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

}  // namespace

std::string printable(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    rapidjson::MemoryStream in(text.data(), text.size());
    unsigned code = 0;
    const bool is_character = rapidjson::UTF8<>::Decode(in, &code);
    const std::size_t bytes = is_character ? in.Tell() : 1;
    shown += is_character && !acts_on_terminals(code) ? text.substr(0, bytes) : "?";
    text.remove_prefix(bytes);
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
