// Reads the file of one process, and makes the options of its member: TLS, roles, log.
#include <spdlog/spdlog.h>

#include <cereal/cereal.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "../../tools/common/http_host.hpp"
#include "confman/files/file_document.hpp"
#include "confman/setting.hpp"
#include "confman/tls.hpp"
#include "parcels.hpp"
#include "price.hpp"

namespace parcels {
namespace {

struct member_address {
  std::uint64_t id = 0;
  std::string address;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(id), CEREAL_NVP(address));
  }
};

// Settings that follow no map give the file's values their types and bounds.
struct process_file {
  confman::settings all;
  confman::setting<std::uint64_t> id{all, "/id", 0};
  confman::setting<std::vector<member_address>> members{all, "/members", {}};
  confman::setting<std::string> directory{all, "/directory", "/var/lib/parcels"};
  confman::setting<std::string> certificates{all, "/certificates", "/etc/parcels/certs"};
  confman::setting<std::string> first_values{all, "/first_values", "/etc/parcels/parcels.yaml"};
  confman::setting<std::string> http_host{all, "/http/host", "127.0.0.1"};
  confman::setting<int> http_port{all, "/http/port", 8080, {.min = 1, .max = 65535}};
  confman::setting<std::vector<std::string>> http_names{all, "/http/names", {}};
};

void grant_roles(confman::client_access& clients) {
  clients.roles["admin"] = confman::client_role::everything();
  clients.roles["pricing"] = {.read = {"/settings"}, .write = {"/settings/tariff", "/settings/fuel_percent"}};
  clients.roles["accounts"] = {.read = {"/manifests"}, .write = {}};
}

void to_log(const confman::event& e) {
  spdlog::log(spdlog::level::from_str(std::string(to_string(e.severity))), "{}: {}", to_string(e.kind),
              e.what);
}

}  // namespace

confman::process_options this_program() {
  return {.program = "parcels",
          .version = std::to_string(version),
          .closed = {"/settings/"},  // an undeclared key in this directory is a typing error
          .health = health};
}

confman::result<deployment> read_deployment(const std::string& path) {
  const auto document = confman::files::read_document(path);
  if (!document) return document.error();
  process_file file;
  for (const auto& [key, value] : document->tree.entries) {
    confman::failure bad = file.all.check(key, value);  // also finds a misspelt name
    if (!bad) bad = file.all.set(key, value);
    if (bad) return confman::failure(bad.code, path + ": " + bad.what);
  }

  confman::options options;
  options.cluster = "parcels";
  options.self = *file.id;
  for (const member_address& m : *file.members)
    if (!options.members.emplace(m.id, m.address).second)
      return confman::failure(confman::errc::bad_option,
                              path + ": two members have the id " + std::to_string(m.id));
  options.directory = *file.directory;
  options.process = this_program();
  options.process.name = "process-" + std::to_string(options.self);
  options.history_bytes = 16 << 20;     // for `confman diff`, and for the history of the parcels
  options.max_state_bytes = 256 << 20;  // beyond it bookings are refused
  options.on_log = to_log;
  if (const confman::failure bad = validate(options))
    return confman::failure(bad.code, path + ": " + bad.what);

  const std::string own = *file.certificates + "/member-" + std::to_string(options.self);
  const auto tls = confman::load_tls({own + ".crt", own + ".key", *file.certificates + "/ca.crt"});
  if (!tls) return tls.error();
  options.tls = *tls;
  grant_roles(options.clients);
  std::vector<std::string> names = *file.http_names;
  names.push_back(*file.http_host);
  for (std::string& name : names) name = http_host::host_of(name).value_or(name);
  return deployment{options, *file.http_host, *file.http_port, names, *file.first_values};
}

}  // namespace parcels
