// TLS (confman::tls): a cluster with certificates, a renewal, and what is refused. Needs the openssl command.
#include <confman/confman.hpp>
#include <confman/tls.hpp>

#include <cstdlib>
#include <map>
#include <memory>
#include <string>

#include "../team.hpp"

using confman::errc;

static void openssl(const job::scratch& files, const std::string& arguments) {
  const std::string line = "cd '" + files / "" + "' && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes " +
                           arguments + " >said 2>&1";
  job::expect(std::system(line.c_str()) == 0, "openssl " + arguments);
}

// As the guide describes a member's certificate.
static confman::tls_options issue(const job::scratch& files, std::uint64_t id, int days) {
  const std::string n = std::to_string(id);
  openssl(files, "-subj /CN=" + n + " -CA ca.crt -CAkey ca.key -keyout " + n + ".key -out " + n + ".crt -days " +
                     std::to_string(days) + " -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth" +
                     " -addext subjectAltName=URI:confman://team/member/" + n);
  return {files / (n + ".crt"), files / (n + ".key"), files / "ca.crt"};
}

int main() {
  job::within(120);
  const job::scratch files;
  openssl(files, "-subj /CN=authority -keyout ca.key -out ca.crt -days 900");
  std::map<std::uint64_t, std::shared_ptr<confman::security>> of;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    confman::tls_options o = issue(files, id, 100);
    o.stage = *confman::parse_tls_stage(id == 1 ? "dial" : "only");
    const auto tls = confman::load_tls(o);
    job::expect(bool(tls), "load_tls: " + tls.error().what);
    of[id] = *tls;
  }
  job::expect(of[1]->stage() == confman::tls_stage::dial && of[2]->self().member.value() == 2 && of[2]->self().cluster == "team",
              "stage and name");
  job::expect(confman::load_tls({files / "1.crt", files / "2.key", files / "ca.crt"}).error().code == errc::bad_certificate,
              "another's key is refused");

  team members(3, [&](confman::options& o) { o.tls = of[o.self]; });
  members.following().put("/a", "1");
  job::wait_for("the write on all", [&] { return members[0].get("/a") && members[1].get("/a") && members[2].get("/a"); });

  const auto before = of[1]->expiry().certificate;
  issue(files, 1, 200);
  job::expect(!of[1]->reload() && of[1]->expiry().certificate > before, "a renewal");
  members[0].put("/b", "2");

  confman::options wrong = members.options_of(1);
  wrong.directory = files / "other";
  wrong.tls = of[2];
  job::expect(confman::config_map(wrong).start().code == errc::bad_certificate, "another's certificate is refused");
}
