// parcels: a shipping desk. It quotes prices, books parcels, and hands them to the carrier each night.
// examples/service/README.md walks through it.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/files/file_tree.hpp"
#include "confman/lock.hpp"

namespace httplib {
class Server;
}

namespace parcels {

// The keys of the map, beside those of settings.hpp.
inline const std::string imported = "/imported";            // is there once the first values are
inline const std::string processes = "/processes/";         // + id: version and address, while it serves
inline const std::string waiting = "/parcels/waiting/";     // + name: "CENTS LABEL"
inline const std::string shipped = "/parcels/shipped/";     // the same, of the last night
inline const std::string manifests = "/manifests/";         // + number: a summary, then a name on each line
inline const std::string nightly_office = "/jobs/nightly";  // its holder runs the job

// --- deployment.cpp: what differs from process to process, or is needed before there is a map ---

struct deployment {
  confman::options member;
  std::string http_host;
  int http_port = 0;
  std::vector<std::string> http_names;  // by which a browser may call this process, in lower case
  std::string first_values;             // the path of parcels.yaml
};
confman::result<deployment> read_deployment(const std::string& path);
// Names this program to the cluster, which then validates its settings and rolls out changes in stages.
confman::process_options this_program();

// --- first_values.cpp ---

// The keys and values of a file of settings, if this version takes each of them.
confman::result<confman::files::file_tree> read_settings(const std::string& path);
// Unless any process has done so before. The map must be ready; afterwards the settings have their values.
confman::failure import_once(confman::config_map& map, const std::string& path);

// --- nightly.cpp ---

// Writes a manifest each night, until the office ends.
void run_nights(confman::config_map& map, const confman::term_of_office& office);

// --- routes.cpp, page.cpp ---

// `map`, `here` and `leaving` must be there for as long as the server listens.
void add_routes(httplib::Server& server, confman::config_map& map, const deployment& here,
                const std::atomic<bool>& leaving);
// Returns why this process is unhealthy, or "". It judges the requests since its last call.
std::string health();
std::string status_page(const confman::config_map& map);

}  // namespace parcels
