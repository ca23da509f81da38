// Readers and relays with certificates.
#include "net/reader/harness.hpp"

#include "confman/tls.hpp"
#include "net/shell.hpp"

namespace confman::testing {
namespace {

TEST_CASE("readers: with TLS a role gets only what it may read, and only a relay's certificate may feed") {
  const temporary_directory files;
  for (const std::string who : {"1 billing tier/unfit", "--relay tier billing/relay"})
    REQUIRE(run_in_shell(files.path(), "'" MAKE_CERTIFICATES "' . test " + who));
  const auto certificate = [&](const std::string& stem) {
    return *load_tls({files / (stem + ".crt"), files / (stem + ".key"), files / "ca.crt"});
  };
  client_access access;
  access.roles["billing"] = {.read = {"/billing"}};
  access.roles["tier"] = {.read = {"/"}, .relay = true};
  const auto as = [&](const std::string& stem, const std::string& prefix, reader_options o) {
    o.tls = certificate(stem);
    o.prefix = prefix;
    o.clients = access;
    return o;
  };
  served_cluster cluster(1, [&](options& o) {
    o.tls = certificate("member-1");
    o.clients = access;
    o.clients.max_readers = 1;
  });
  cluster[1].put("/billing/rate", "1");
  cluster[1].put("/secret", "s");
  const std::string member = cluster.address(1);
  ready_reader relay(as("client-tier", "/", relaying({member})));

  for (const std::string& source : {member, relay.status().address}) {
    CAPTURE(source);
    CHECK_ENDS(refusal_of(as("client-billing", "/", reading({source}))), errc::not_allowed);
    CHECK_ENDS(refusal_of(as("client-billing", "/billing", reading({source}))), errc::not_allowed);
    CHECK_HAS(refusal_of(as("client-billing-relay", "/billing/", relaying({source}))).what, "be a relay");
    CHECK_ENDS(refusal_of(reading({source})), errc::tls_mismatch);
  }

  ready_reader map(as("client-billing", "/billing/", reading({relay.status().address})));
  CHECK(eventually([&] { return map.status().depth == 2; }, 60s));
  cluster[1].put("/billing/rate", "2");
  CHECK(gets(map, "/billing/rate", "2"));
  CHECK(map.read().size() == 1);

  ready_reader unfit(as("client-tier-unfit", "/", relaying({member})));
  CHECK_ENDS(refusal_of(as("client-billing", "/billing/", reading({unfit.status().address}))),
             errc::bad_certificate);
  CHECK_ENDS(validate(as("member-1", "/", reading({member}))), errc::bad_certificate);
  access.roles.clear();
  CHECK_HAS(validate(as("client-tier", "/", relaying({member}))).what, "has no roles");
}

}  // namespace
}  // namespace confman::testing
