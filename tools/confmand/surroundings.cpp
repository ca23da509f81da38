#include "surroundings.hpp"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "confman/restore.hpp"

namespace confmand {

namespace {

using confman::event_kind;
using confman::failure;
using confman::severity;

failure recover(const settings& s, const logger& log) {
  using confman::lost_writes;
  const auto report = confman::recover_lost_majority(
      s.recover_from, s.map,
      s.may_lose_writes ? lost_writes::i_know_that_acknowledged_writes_may_be_lost
                        : lost_writes::must_not_happen,
      s.successor);
  if (report) log(severity::warning, event_kind::life, report->what);
  return report.error();
}

std::string contents_of(const std::string& path) {
  std::ifstream file(path);
  std::string text(8192, '\0');
  text.resize(static_cast<std::size_t>(file.read(text.data(), std::ssize(text)).gcount()));
  return text;
}

// If this fails, the next start with the same flag is refused, and says what to do.
bool write_durably(const std::string& directory, const std::string& path, const std::string& text) {
  bool good = static_cast<bool>(std::ofstream(path) << text << std::flush);
  for (const std::string& name : {path, directory}) {
    const int file = ::open(name.c_str(), O_RDONLY | O_CLOEXEC);
    good = good && file >= 0 && ::fsync(file) == 0;
    if (file >= 0) ::close(file);
  }
  return good;
}

}  // namespace

// A directory that isn't empty may be anything, so one that was made here says of what, and for which
// cluster. Only then is the flag passed over.
failure make_directory(const settings& s, const logger& log) {
  if (s.restore.empty() && s.recover_from.empty()) return {};
  const std::string flag = s.restore.empty() ? "--recover-from" : "--restore";
  const std::string source = s.restore + s.recover_from;
  const std::string mark_path = s.map.directory + "/made-by-confmand";
  const std::string mark = flag + " " + std::filesystem::absolute(source).lexically_normal().string() +
                           "\n--cluster " + s.map.cluster + "\n";
  if (contents_of(mark_path) == mark) {
    log(severity::warning, event_kind::host,
        flag + " is ignored: " + s.map.directory + " was created from " + source +
            " at an earlier start. Remove the flag. Otherwise, if the data directory is ever lost, the next "
            "start will restore the stale data again");
    return {};
  }
  failure error = s.restore.empty() ? recover(s, log) : confman::restore(s.restore, s.map, s.successor);
  if (error.code == confman::errc::directory_not_empty)
    error.what +=
        ". To start with the directory's current contents, remove " + flag + ". (" + flag +
        " accepts a used directory only if confmand restored it from the same source, with --cluster '" +
        s.map.cluster + "'.)";
  if (error) return error;
  log(severity::info, event_kind::life, "restored " + s.map.directory + " from " + source);
  if (!write_durably(s.map.directory, mark_path, mark))
    log(severity::warning, event_kind::disk,
        "can't write " + mark_path + ", which records the restore: remove " + flag +
            " before the next start, or that start will fail");
  return {};
}

void share_out_files(settings& s, const logger& log) {
  constexpr std::size_t reserved = 256;  // log, snapshots, other members, spare HTTP connections
  constexpr std::size_t least = 16;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  const rlimit raised{files.rlim_max, files.rlim_max};
  if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;
  const std::size_t room = std::max<std::size_t>(files.rlim_cur, reserved + 4 * least) - reserved;
  if (s.max_connections > room / 4 * 3) {
    log(severity::warning, event_kind::bound,
        "this process may open only " + std::to_string(files.rlim_cur) + " files, so it serves at most " +
            std::to_string(room / 4 * 3) + " HTTP connections instead of " +
            std::to_string(s.max_connections) +
            ": raise `ulimit -Hn` or LimitNOFILE=, or lower --max-connections");
    s.max_connections = room / 4 * 3;
  }
  s.map.clients.max_connections = std::min(s.map.clients.max_connections, room - s.max_connections);
}

void notify_service_manager(std::string_view state) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable ? variable : "";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (!(path.starts_with('/') || path.starts_with('@')) || path.size() >= sizeof(address.sun_path)) return;
  path.copy(address.sun_path, path.size());
  if (path.starts_with('@')) address.sun_path[0] = '\0';  // an abstract socket
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  ::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address),
           static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size()));
  ::close(socket);
}

}  // namespace confmand
