// Clients with certificates.
#include "net/client/harness.hpp"

#include <cstdlib>

#include "confman/tls.hpp"

namespace confman::testing {
namespace {

// Made by the script that users have.
class certificates {
 public:
  explicit certificates(const std::string& who) {
    const std::string command = "'" MAKE_CERTIFICATES "' '" + files_.path() + "' test " + who + " >/dev/null";
    REQUIRE(std::system(command.c_str()) == 0);
  }
  [[nodiscard]] std::shared_ptr<security> of(const std::string& stem,
                                             const certificates* trusts_too = nullptr) const {
    std::string authority = files_ / "ca.crt";
    if (trusts_too) {
      std::ofstream(files_ / "both.crt")
          << std::ifstream(authority).rdbuf() << std::ifstream(trusts_too->files_ / "ca.crt").rdbuf();
      authority = files_ / "both.crt";
    }
    const auto loaded = load_tls({files_ / (stem + ".crt"), files_ / (stem + ".key"), authority});
    REQUIRE_GOOD(loaded.error());
    return *loaded;
  }

 private:
  temporary_directory files_;
};

TEST_CASE(
    "client: with TLS its role counts, a wrong certificate has no effect, and plain text is never tried") {
  const certificates ours("1 2 3 billing/ann stranger"), theirs("billing");
  served_cluster cluster(3, [&](options& o) {
    o.tls = ours.of("member-" + std::to_string(o.self));
    o.clients.roles["billing"] = {.read = {"/"}, .write = {"/billing"}};
  });
  const auto with = [](std::shared_ptr<security> tls, std::vector<std::string> addresses) {
    client_options o = patient(std::move(addresses));
    o.tls = std::move(tls);
    return o;
  };
  const auto refusal = [](client_options o) {
    o.request_timeout = o.backoff_max = 1h;  // so only an answer ends the call
    failure why;
    client(o).put("/billing/refused", "v", why);
    return why;
  };
  const std::vector<std::string> all{cluster.address(1), cluster.address(2), cluster.address(3)};
  const std::shared_ptr<security> ann = ours.of("client-billing-ann");

  client c(with(ann, {all[0]}));
  const std::string large(1 << 20, 'v');
  c.put("/billing/rate", large);
  CHECK((value_of(c.get("/billing/rate")) == large));
  CHECK_HAS(std::string(c.get("/billing/rate")->actor()), "ann");
  failure why;
  c.put("/search/rate", "1", why);
  CHECK_ENDS(why, errc::not_allowed);
  CHECK_ENDS(c.transfer_leadership(0), errc::not_allowed);

  CHECK_ENDS(refusal(with(theirs.of("client-billing", &ours), all)), errc::bad_certificate);
  CHECK_ENDS(refusal(with(theirs.of("client-billing"), all)), errc::bad_certificate);
  CHECK_ENDS(refusal(with(ours.of("client-stranger"), all)), errc::not_allowed);
  CHECK_ENDS(refusal(with(nullptr, all)), errc::tls_mismatch);
  CHECK(!c.get("/billing/refused"));

  // Its session goes on at the next member.
  cluster.destroy(1);
  c.put("/billing/rate", "2");
  CHECK(c.get("/billing/rate")->key_version() == 2);

  served_cluster plain(1);
  CHECK_ENDS(refusal(with(ann, {plain.address(1)})), errc::tls_mismatch);
  CHECK(!plain[1].get("/billing/refused"));
}

}  // namespace
}  // namespace confman::testing
