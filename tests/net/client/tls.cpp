// Clients with certificates.
#include "net/client/shorthands.hpp"

#include "net/tls/certificates.hpp"

namespace confman::testing {
namespace {

// Loads a certificate of `own` that also trusts `other`.
std::shared_ptr<security> trusting_both(const authority& own, const std::string& stem,
                                        const authority& other) {
  tls_options files = own.files(stem);
  files.authority = own / "both.crt";
  replace_file(files.authority, text_in(own / "ca.crt") + text_in(other / "ca.crt"));
  return authority::load(files);
}

TEST_CASE(
    "client: with TLS its role counts, a wrong certificate has no effect, and plain text is never tried") {
  const authority ours("1 2 3 billing/ann stranger"), theirs("billing");
  served_cluster cluster(3, [&](options& o) {
    o.tls = ours.member(o.self);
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

  CHECK_ENDS(refusal(with(trusting_both(theirs, "client-billing", ours), all)), errc::bad_certificate);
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

// It lets node 1 start with the certificate of another member.
struct borrowed_certificate final : security {
  explicit borrowed_certificate(const authority& of) : own(of.member(1)), shown(of.member(2)) {}
  std::unique_ptr<secure_channel> make_channel(side which) override { return shown->make_channel(which); }
  tls_identity self() const override { return own->self(); }
  tls_stage stage() const noexcept override { return own->stage(); }
  expiry_times expiry() const override { return own->expiry(); }
  failure reload() override { return {}; }
  std::shared_ptr<void> observe(std::function<void(const event&)>) override { return nullptr; }

  const std::shared_ptr<security> own, shown;
};

TEST_CASE("client: it refuses a member that presents the certificate of another") {
  const authority ours("1 2 admin");
  served_cluster cluster(1, [&](options& o) {
    o.tls = std::make_shared<borrowed_certificate>(ours);
    o.clients.roles["admin"] = {};
  });
  client_options o = patient({cluster.address(1)});
  o.tls = ours.of("client-admin");
  const failure why = client(o).status().error();
  CHECK_ENDS(why, errc::bad_certificate);
  CHECK_HAS(why.what, "it is node 1, but presents the certificate of");
}

TEST_CASE("client: its watch waits while certificates are refused, and resumes after their renewal") {
  const authority old("1 billing"), next("1 billing");
  const std::shared_ptr<security> of_member = old.of("member-1"), of_client = old.of("client-billing");
  served_cluster cluster(1, [&](options& o) {
    o.tls = of_member;
    o.clients.roles["billing"] = {.read = {"/"}};
  });
  const auto renew = [&](const std::string& stem, security& loaded) {
    for (const std::string& name : {stem + ".crt", stem + ".key", std::string("ca.crt")})
      replace_file(old / name, text_in(next / name));
    REQUIRE_GOOD(loaded.reload());
  };
  client_options o = patient({cluster.address(1)});
  o.tls = of_client;
  collected<std::string> values;
  client c(o);
  const client_watch watch = c.watch("/k", values_into(values, &values));
  REQUIRE(watch.wait_until_begun());
  renew("member-1", *of_member);
  REQUIRE(eventually([&] { return c.status().error().code == errc::bad_certificate; }));
  cluster[1].put("/k", "1");
  renew("client-billing", *of_client);
  CHECK(once_reached(values, 1) == std::vector<std::string>{"1"});
}

#if !defined(_WIN32)  // where links need a privilege, and mingw-w64 makes none
TEST_CASE("client: its watch and lock go on while the authority changes, in files swapped by a link") {
  namespace fs = std::filesystem;
  const authority old("1 billing"), next("1 billing");
  // As container platforms do it: each name leads through one link, which is replaced as a whole.
  temporary_directory mounted;
  int versions = 0;
  const auto mount = [&](const authority& own, const std::vector<const authority*>& trusted) {
    const std::string folder = mounted / ("..version" + std::to_string(++versions));
    fs::copy(own / "", folder);
    std::ofstream authorities(folder + "/ca.crt");
    for (const authority* each : trusted) authorities << text_in(*each / "ca.crt");
    authorities.close();
    fs::create_directory_symlink(folder, mounted / "..next");
    fs::rename(mounted / "..next", mounted / "..data");
  };
  const auto load = [&](const std::string& stem) {
    return *load_tls({mounted / ("..data/" + stem + ".crt"), mounted / ("..data/" + stem + ".key"),
                      mounted / "..data/ca.crt"});
  };
  mount(old, {&old});
  const std::shared_ptr<security> of_member = load("member-1"), of_client = load("client-billing");
  served_cluster cluster(1, [&](options& o) {
    o.tls = of_member;
    o.clients.roles["billing"] = {.read = {"/"}, .write = {"/"}};
  });
  client_options o = patient({cluster.address(1)});
  o.tls = of_client;
  collected<std::string> values;
  client c(o);
  const client_watch watch = c.watch("/k", values_into(values, &values));
  const auto take_step = [&](const char* value) {
    REQUIRE_GOOD(of_member->reload());
    REQUIRE_GOOD(of_client->reload());
    c.put("/k", value);
  };
  c.put("/k", "0");
  const std::chrono::seconds lease = CONFMAN_SLOWED_DOWN ? 12s : 3s;
  const client_lock lock = c.lock("/lock", {.time_to_live = lease, .who = "importer"});
  mount(old, {&old, &next});
  take_step("1");
  mount(next, {&old, &next});
  take_step("2");
  mount(next, {&next});
  take_step("3");
  CHECK(once_reached(values, 4) == std::vector<std::string>{"0", "1", "2", "3"});
  const auto until = std::chrono::steady_clock::now() + lease;
  CHECK(eventually([&] { return lock.still_held(until - std::chrono::steady_clock::now()); }));
  const std::optional<map_entry> holder = c.holder("/lock");
  CHECK(value_of(holder) == std::string(holder->actor()) + ": importer");
  CHECK_ENDS(c.leases().error(), errc::not_allowed);
  CHECK_ENDS(c.revoke("/lock", lock.fence()), errc::not_allowed);
  o.tls = trusting_both(old, "client-billing", next);
  CHECK_ENDS(client(o).status().error(), errc::bad_certificate);
}
#endif

}  // namespace
}  // namespace confman::testing
