// A secret keeps its CA, so the certificates that 0.4.0 has issued from it keep working, and trust the
// members. tls_secret_data.tar.xz beside this file has a public secret for tests, a client's certificate and
// a relay's. This makes such an archive:
//
//   tools/store_secret.py CONFMAN ARCHIVE
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/reader.hpp>
#include <confman/tls.hpp>

#include <memory>
#include <string>
#include <system_error>

#include "../job.hpp"
#include "archive.hpp"

namespace {

using namespace std::chrono_literals;
using archive::need;

// The one file has the certificate, its key and the CA.
std::shared_ptr<confman::security> load(const std::string& path) {
  return need(confman::load_tls({.certificate = path, .key = path, .authority = path}));
}

void use_client(const job::scratch& files, const confman::config_map& map, const std::string& address) {
  const auto tls = load(files / "client.pem");
  const confman::tls_identity who = tls->self();
  job::expect(who.role == "billing" && who.name == "web-7" && who.cluster == "*" && who.suits("any name") &&
                  who.host.empty() && !who.holds_secret && !who.may_be_member(),
              "the certificate names " + to_string(who));
  confman::client_options to{.addresses = {address}};
  to.tls = tls;
  to.request_timeout = 40s;
  confman::client client(to);
  client.put("/billing/workers", "8");
  job::expect(map.get("/billing/workers", confman::linearizable)->actor().find("web-7") != std::string::npos,
              "the write has the certificate's name");
  std::error_code refused;
  client.put("/shop/limit", "8", refused);
  job::expect(refused == confman::errc::not_allowed, "the certificate has only its role's permissions");
}

void use_relay(const job::scratch& files, const std::string& address) {
  confman::reader relay({.addresses = {address},
                         .prefix = "/billing/",
                         .tls = load(files / "relay.pem"),
                         .listen = job::addresses(1)[0],
                         .clients = {.roles = {{"billing", {.read = {"/billing"}}},
                                               {"feeder", {.read = {"/billing"}, .relay = true}}}}});
  need(relay.start());
  need(relay.wait_until_ready(40s));
  confman::reader below(
      {.addresses = {relay.status().address}, .prefix = "/billing/", .tls = load(files / "client.pem")});
  need(below.start());
  job::wait_for("the relay feeds a reader", [&] { return static_cast<bool>(below.get("/billing/workers")); });
}

}  // namespace

int main() try {
  job::within(240);
  const job::scratch files;
  archive::unpack(THIS_FILE, files);
  confman::options o{
      .self = 1, .members = {{1, job::addresses(1)[0]}}, .directory = files / "data", .request_timeout = 40s};
  o.tls = need(confman::load_tls({.secret_file = files / "secret"}));
  job::expect(o.tls->self().holds_secret && o.tls->self().may_be_member() && o.tls->expiry().certificate == 0,
              "the secret serves a member, and does not expire");
  o.clients.roles = {{"billing", {.read = {"/billing"}, .write = {"/billing"}}},
                     {"feeder", {.read = {"/billing"}, .relay = true}}};
  confman::config_map map(o);
  need(map.start());
  need(map.wait_until_ready(40s));
  use_client(files, map, o.members.at(1));
  use_relay(files, o.members.at(1));
} catch (const std::exception& error) {
  job::fail(error.what());
}
