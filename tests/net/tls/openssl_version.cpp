// These tests cover what make-certificates.sh checks and prints before it writes anything.
#include "certificates.hpp"

namespace confman::testing {

TEST_CASE("the certificate script refuses an openssl that is not OpenSSL 3 or later") {
  const authority place("");
  // The mock reports $VERSION, and passes every other command to the real program.
  replace_file(place / "mock",
               "#!/bin/sh\n"
               "[ \"$1\" = version ] || exec \"$REAL\" \"$@\"\n"
               "[ -n \"$VERSION\" ] && echo \"$VERSION\"\n");
  place.run("mkdir bin && mv mock bin/openssl && chmod +x bin/openssl");
  const auto script = [](const std::string& version) {
    return "REAL=\"$(command -v openssl)\" PATH=\"$PWD/bin:$PATH\" VERSION='" + version +
           "' '" MAKE_CERTIFICATES "' new shop 1";
  };
  for (const std::string version : {"LibreSSL 3.3.6", "LibreSSL 4.1.0", "OpenSSL 1.1.1w  11 Sep 2023", ""}) {
    place.run(script(version) + "; test $? = 1 && test ! -e new");
    CHECK_HAS(text_in(place / "said"), "needs OpenSSL 3");
    CHECK_HAS(text_in(place / "said"), version.empty() ? "unknown version" : version);
  }
  for (const char* version : {"OpenSSL 3.0.2 15 Mar 2022", "OpenSSL 4.0.0", "OpenSSL 10.1.0"})
    place.run(script(version) + " && rm new/member-1.crt");
}

TEST_CASE("the certificate script's usage has the name under which it is installed") {
  const authority place("");
  place.run("cp '" MAKE_CERTIFICATES "' confman-make-certificates && ./confman-make-certificates --help");
  CHECK_HAS(text_in(place / "said"), "Example: confman-make-certificates certs");
}

}  // namespace confman::testing
