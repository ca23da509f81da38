// The options of confmand. confman::node reads those that every member has.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "confman/error.hpp"
#include "confman/options.hpp"
#include "confman/restore.hpp"

namespace confmand {

struct settings {
  settings() { map.history_bytes = 16 << 20; }  // the page shows the history

  confman::options map;

  std::string http_host;  // Without it, there is no HTTP port.
  int http_port = 0;
  std::string http_role;  // If this is set, requests have only the permissions of that role of `map`.
  std::string token;      // If this is set, requests need it, and must come from this machine.
  std::map<std::uint64_t, std::string> http_peers;  // where ?redirect=1 sends to
  std::vector<std::string> http_names;              // by which a browser may call this server; in lower case
  std::size_t http_threads = 4;                     // for answers that take long to make
  std::size_t max_connections = 10'000;
  std::size_t max_watches = 5000;  // of those; more get 503
  std::chrono::milliseconds idle_timeout{600'000};
  std::chrono::milliseconds pause_timeout{30'000};
  bool read_only = false;

  std::string backup_directory;        // POST /v1/backup writes here; empty: it is refused
  std::string restore;                 // before the start: make the directory of this backup
  std::string recover_from;            // before the start: make the directory of this one
  bool may_lose_writes = false;        // which recover_from needs to be told
  confman::restore_options successor;  // for restore and recover_from
  std::string empty_source;            // --restore or --recover-from, if it was given with an empty value

  confman::severity log_level = confman::severity::info;
  std::vector<std::string> warnings;  // about variables that are ignored
  bool check = false;                 // only say whether the settings are good
  bool help = false;
  bool version = false;
};

[[nodiscard]] confman::result<settings> parse_command_line(int argc, const char* const* argv);

[[nodiscard]] std::string usage();

}  // namespace confmand
