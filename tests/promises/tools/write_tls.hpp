// The set "tls": a member, and the certificates that make_certificates.sh has put into the set before.
#pragma once

#if !defined(PROMISES_WITHOUT_TLS)
#include <confman/client.hpp>
#include <string>

#include "certificates.hpp"
#include "writing.hpp"

inline void member_with_tls() {
  cluster all("test only", 1, [](confman::options& o) { use_certificates(o, where); });
  some_writes(*all.members[1], 20);
  {
    // The member takes the actor of a client's write from its certificate.
    confman::client client(
        {.addresses = {all.places[1].address}, .tls = load_certificate(where, "client-admin-ann")});
    const write_result written = client.put("/by/ann", "1");
    const auto entry = client.get("/by/ann");
    job::expect(entry && !entry->actor().empty(), "the client's write has no actor");
    seen.put("/by/ann", "1", written, std::string(entry->actor()), std::string(entry->comment()));
  }
  all.finish("tls");
}
#endif
