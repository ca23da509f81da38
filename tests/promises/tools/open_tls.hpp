// Opens a member with the certificates that a release's script has made.
#pragma once

#if defined(PROMISES_WITHOUT_TLS)
// A build without TLS opens only the member's data.
inline void open_with_certificates(int) {}
#else
#include <confman/client.hpp>
#include <string>

#include "certificates.hpp"
#include "opening.hpp"

inline void open_with_certificates(int round) {
  confman::options o = options_of("1");
  o.listen = job::addresses(1)[0];
  use_certificates(o, base);
  job::expect(o.tls->self().cluster == o.cluster && o.tls->self().member == confman::node_id(1),
              "the member's certificate names " + to_string(o.tls->self()));
  confman::config_map member(o);
  confman::failure bad = member.start();
  if (!bad) bad = member.wait_until_ready(std::chrono::seconds(40));
  if (bad) job::fail("start: " + bad.what);
  const auto as = [&](const std::string& stem) {
    return confman::client_options{.addresses = {o.listen},
                                   .learn_members = false,
                                   .tls = load_certificate(base, stem),
                                   .request_timeout = std::chrono::seconds(30)};
  };

  confman::client ann(as("client-admin-ann"));
  compare_entries(ann.list("/"), "the administrator", "/");
  const std::string mark = "/opened/tls/" + std::to_string(round);
  ann.put(mark, "by this version");
  const auto entry = ann.get(mark);
  job::expect(entry && name_of(entry->actor()) == expected["keys"]["/by/ann"]["actor"].text,
              "the same certificate gives another actor");

  confman::client reader(as("client-reader"));  // its certificate is that of a relay
  compare_entries(reader.list("/app/"), "the reader", "/app/");
  std::error_code error;
  reader.put("/app/new", "1", error);
  job::expect(error == confman::errc::not_allowed, "the role 'reader' isn't refused: " + error.message());
}
#endif
