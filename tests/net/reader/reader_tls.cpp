// Readers and relays with certificates.
#include "net/reader/harness.hpp"

#include "net/tls/certificates.hpp"

namespace confman::testing {
namespace {

TEST_CASE("readers: with TLS a role gets only what it may read, and only a relay's certificate may feed") {
  const authority ca("1 billing tier/unfit");
  ca.issue("--relay tier billing/relay");
  client_access access;
  access.roles["billing"] = {.read = {"/billing"}};
  access.roles["tier"] = {.read = {"/"}, .relay = true};
  const auto as = [&](const std::string& stem, const std::string& prefix, reader_options o) {
    o.tls = ca.of(stem);
    o.prefix = prefix;
    o.clients = access;
    return o;
  };
  served_cluster cluster(1, [&](options& o) {
    o.tls = ca.of("member-1");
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

TEST_CASE("readers: a source must be a member, or have the certificate and the role of a relay") {
  const authority ca("billing");
  ca.issue("--relay tier monitor");
  for (const auto& [stem, name] :
       {std::pair("bare-client", "client/tier"), std::pair("bare-member", "member/1")})
    ca.run(
        std::string("openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
                    "-subj /CN=bare -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -keyout ") +
        stem + ".key -out " + stem + ".crt -addext subjectAltName=URI:confman://test/" + name);
  client_access access;
  access.roles["billing"] = {.read = {"/"}};
  access.roles["tier"] = {.read = {"/"}, .relay = true};
  const auto as = [&](const std::string& stem, reader_options o, const client_access& known = {}) {
    o.tls = ca.of(stem);
    o.clients = known;
    return o;
  };
  // This member's certificate has no extended key usage: its name is enough.
  served_cluster cluster(1, [&](options& o) {
    o.tls = ca.of("bare-member");
    o.clients = access;
    o.clients.roles["monitor"] = access.roles["tier"];  // so that the impostor has a state to offer
  });
  cluster[1].put("/rate", "1");
  const auto relay_with = [&](const std::string& stem) {
    return ready_reader(as(stem, relaying({cluster.address(1)}), access));
  };

  const ready_reader bare = relay_with("bare-client");
  const failure no_usage = refusal_of(as("client-billing", reading({bare.status().address})));
  CHECK_ENDS(no_usage, errc::bad_certificate);
  CHECK_HAS(no_usage.what, "neither a member nor a relay");

  const ready_reader monitor = relay_with("client-monitor");
  client_access listing_monitor;
  listing_monitor.roles["monitor"] = {};
  for (const client_access& known : {access, listing_monitor}) {
    const failure no_role = refusal_of(as("client-billing", reading({monitor.status().address}), known));
    CHECK_ENDS(no_role, errc::bad_certificate);
    CHECK_HAS(no_role.what, "that role is not a relay");
  }

  const ready_reader tier = relay_with("client-tier");
  client_access own_readers;
  own_readers.roles["billing"] = access.roles["billing"];
  for (const client_access& known : {client_access(), own_readers, access})
    CHECK(gets(ready_reader(as("client-billing", reading({tier.status().address}), known)), "/rate", "1"));

  // A client accepts none of these certificates as a member's.
  for (const ready_reader* relay : {&bare, &monitor, &tier}) {
    client_options o = patient({relay->status().address});
    o.tls = ca.of("client-billing");
    CHECK_ENDS(client(o).members().error(), errc::bad_certificate);
  }
}

}  // namespace
}  // namespace confman::testing
