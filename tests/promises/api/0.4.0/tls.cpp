// A member and a client use a secret of this release.
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/tls.hpp>

#include "../job.hpp"

int main() try {
  job::within(240);
  const std::string secret =
      "confman1_148de9c5a7a44d19e56cd9ae1a554bf67847afb0c58f6e12fa29ac7ddfca9940990fdc3d";
  const job::scratch files;
  confman::options o;
  o.self = 1;
  o.members = {{1, job::addresses(1)[0]}};
  o.directory = files / "data";
  o.tls = *confman::load_tls({.secret = secret});
  confman::config_map map(o);
  job::expect(!map.start(), "the member starts");
  map.put("/a", "1");

  confman::client_options to{.addresses = {o.members[1]}};
  to.tls = *confman::load_tls({.secret = secret});
  job::expect(confman::client(to).get("/a")->value() == "1", "a holder of the secret reads");
  job::expect(!confman::load_tls({.secret = "a passphrase"}), "a passphrase is refused");
} catch (const std::exception& error) {
  job::fail(error.what());
}
