// Loading and renewing the three files, without any connection.
#include <openssl/err.h>

#include <algorithm>
#include <ctime>

#include "certificates.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::string complaint(const tls_options& o) {
  const auto loaded = load_tls(o);
  REQUIRE_FALSE(loaded);
  CHECK(loaded.error().code == errc::bad_certificate);
  return loaded.error().what;
}

}  // namespace

TEST_CASE("the script's certificates name members, roles and people") {
  const authority ca("7 reader 'ad min/änn' --days 30", "shop/é");
  CHECK(ca.member(7)->self() == tls_identity{"shop/é", node_id(7), "", ""});
  CHECK(ca.of("client-reader")->self() == tls_identity{"shop/é", {}, "reader", ""});
  CHECK(ca.of("client-ad min-änn")->self() == tls_identity{"shop/é", {}, "ad min", "änn"});
  const security::expiry_times ends = ca.member(7)->expiry();
  CHECK((ends.certificate - std::time(nullptr) + 3600) / 86400 == 30);
  CHECK((ends.authority - std::time(nullptr) + 3600) / 86400 == 3650);
  CHECK((ends.authority - ca.member(7)->authority_valid_from() + 3600) / 86400 == 3650);
  ca.run("ls -l ca.key | grep -q '^-rw-------'");
  const std::string first = text_in(ca / "ca.crt");
  ca.issue("8");
  CHECK(text_in(ca / "ca.crt") == first);
  for (const char* wrong : {"0", "a/b/c", "--days", "--days x", "--what"})
    ca.run("! '" MAKE_CERTIFICATES "' . test " + std::string(wrong));
}

TEST_CASE("each file that can't be used is named, with the cause and the remedy") {
  const authority ca("1 2"), other("");
  ca.run(
      "openssl x509 -in member-1.crt -outform DER -out der.crt && "
      "openssl pkey -in member-1.key -outform DER -out der.key && "
      "openssl pkey -in member-1.key -aes128 -passout pass:secret -out locked.key && "
      "openssl ec -in member-1.key -aes128 -passout pass:secret -out locked-old.key && "
      "openssl req -new -key member-1.key -subj /CN=x -out request && "
      "(cat ca.crt; head -c 300 ca.crt) >cut.crt && : >empty && echo hello >text && mkdir folder");
#if !defined(_WIN32)
  ca.run("mkfifo pipe");  // Windows has none in directories, and under Wine remove_all() loops on one
#endif
  struct row {
    std::string tls_options::*which;
    const char *file, *says;
  };
  const auto certificate = &tls_options::certificate, key = &tls_options::key,
             trusted = &tls_options::authority;
  for (const row& r :
       {row{certificate, "missing", "No such file"}, row{key, "missing", "check the path"},
        row{trusted, "folder", "is a directory"}, row{key, "pipe", "a pipe"},
        row{trusted, "empty", "is empty"}, row{certificate, "text", "not a PEM file"},
        row{certificate, "der.crt", "openssl x509 -inform DER"},
        row{key, "der.key", "openssl pkey -inform DER"}, row{key, "locked.key", "is encrypted"},
        row{key, "locked-old.key", "is encrypted"},
        row{certificate, "request", "holds a certificate signing request"},
        row{certificate, "member-1.key", "swapped"}, row{key, "member-1.crt", "swapped"},
        row{key, "member-2.key", "does not match the certificate"}, row{trusted, "cut.crt", "truncated"}}) {
#if defined(_WIN32)
    if (r.file == std::string("pipe")) continue;
#endif
    tls_options o = ca.files("member-1");
    o.*r.which = ca / r.file;
    const std::string said = complaint(o);
    CHECK_HAS(said, r.says);
    CHECK_HAS(said, r.file);
  }
  tls_options o = ca.files("member-1");
  o.authority = other / "ca.crt";
  CHECK_HAS(complaint(o), "not trusted here");
  o.check_interval = std::chrono::hours(25);
  CHECK(load_tls(o).error().code == errc::bad_option);
  CHECK_HAS(load_tls(o).error().what, "check_interval must be from 0 to 24 hours");
  o.key.clear();
  CHECK(load_tls(o).error().code == errc::bad_option);
  CHECK(*parse_tls_stage("dial") == tls_stage::dial);
  CHECK(parse_tls_stage("on").error().code == errc::bad_option);
}

TEST_CASE("a certificate that no peer would take is refused when it is loaded") {
  const authority ca("1 2 3 4");
  ca.set_validity("member-1", -7200, -3600);
  CHECK_HAS(complaint(ca.files("member-1")), "node 1 of cluster 'test' expired on 2");
  ca.set_validity("member-2", 3600, 7200);
  CHECK_HAS(complaint(ca.files("member-2")), "is not valid before 2");
  for (const char* half : {"serverAuth", "clientAuth"}) {
    ca.set_extension("member-3", NID_ext_key_usage, half);
    CHECK_HAS(complaint(ca.files("member-3")), "serverAuth and clientAuth");
  }
  const std::string too_long = "URI:confman://test/client/" + std::string(129, 'r');
  for (const char* name :
       {"DNS:member-4", "URI:confman://test/member/0", "URI:confman://test/member/4x",
        "URI:confman://test/member/-4", "URI:confman://test/member/18446744073709551620",
        "URI:confman://test/member/4/more", "URI:confman:///member/4", "URI:confman://test/client/",
        "URI:confman://test/client/a/b/c", "URI:confman://test/client/a%0Ab",
        "URI:confman://test/client/a%00", "URI:confman://test/client/a%4", "URI:confman://test/boss/4",
        too_long.c_str(), "URI:confman://test/member/4,URI:confman://test/client/admin"}) {
    CAPTURE(name);
    ca.set_extension("member-4", NID_subject_alt_name, name);
    CHECK_HAS(complaint(ca.files("member-4")), "issue a certificate");
  }
  ca.set_extension("member-4", NID_subject_alt_name, "DNS:a,URI:spiffe://b/c,URI:CONFMAN://test/member/4");
  CHECK(ca.member(4)->self().member == node_id(4));
  ca.set_validity("ca", -7200, -3600);
  CHECK_HAS(complaint(ca.files("member-4")), "', which expired on");
}

TEST_CASE("a certificate that is meant never to expire has its date") {
  const authority ca("1");
  ca.set_end("member-1", "99991231235959Z");
  CHECK(ca.member(1)->expiry().certificate == 253'402'300'799);
}

TEST_CASE("files as people have them: all in one, in any order, with remarks and line ends of Windows") {
  const authority ca("1");
  ca.run(R"((printf '\357\273\277'; cat ca.crt; echo remark; cat member-1.key member-1.crt) >all)");
  ca.run(R"(sed -i 's/$/\r/' all)");
  CHECK(ca.load({ca / "all", ca / "all", ca / "all"})->self().member == node_id(1));
}

TEST_CASE("reload takes a good new certificate; a bad one changes nothing, and is an event") {
  const authority ca("1 2");
  const auto tls = ca.member(1);
  event_log log;
  auto observing = tls->observe(log.sink());
  const std::int64_t first = tls->expiry().certificate;
  CHECK_FALSE(tls->reload());
  CHECK(log.with("").empty());

  ca.run("cp member-2.crt member-1.crt");
  CHECK_HAS(tls->reload().what, "does not match the certificate");
  ca.run("cp member-2.key member-1.key");
  CHECK_HAS(tls->reload().what, "is the certificate of node 2 of cluster 'test', but this process is node 1");
  ca.issue("1", "other");
  CHECK(tls->reload().code == errc::bad_certificate);
  CHECK(log.with("CAs stay in use").size() == 3);
  CHECK(tls->expiry().certificate == first);
  CHECK(tls->self() == tls_identity{"test", node_id(1), "", ""});

  ca.issue("1 --days 700");
  CHECK_FALSE(tls->reload());
  CHECK(tls->expiry().certificate > first + 300 * 86400);
  REQUIRE(log.with("valid until").size() == 1);
  CHECK(log.with("valid until")[0].severity == severity::info);
  observing.reset();
  ca.issue("1");
  CHECK_FALSE(tls->reload());
  CHECK(log.with("valid until").size() == 1);
}

TEST_CASE("a client reloads a certificate for the name of a restored cluster") {
  const authority ca("admin");
  const auto tls = ca.of("client-admin");
  ca.issue("admin", "restored");
  CHECK_FALSE(tls->reload());
  CHECK(tls->self().cluster == "restored");
}

TEST_CASE("changed files are noticed without a call, and a fault of theirs is told once") {
  const authority ca("1");
  tls_options o = ca.files("member-1");
  o.check_interval = 5ms;
  const auto tls = ca.load(o);
  event_log log;
  const auto observing = tls->observe(log.sink());
  const std::int64_t first = tls->expiry().certificate;
  replace_file(o.certificate, "rubbish");
  REQUIRE(log.comes("not a PEM file"));
  std::this_thread::sleep_for(100ms);
  CHECK(log.with("not a PEM file").size() == 1);
  ca.issue("1 --days 700");
  CHECK(eventually([&] { return tls->expiry().certificate > first + 300 * 86400; }));
}

TEST_CASE("a warning comes before a certificate or its authority expires, and not with each look") {
  constexpr long day = 86400;
  const authority ca("1");
  const auto warnings = [&] {
    const auto tls = ca.member(1);
    event_log log;
    const auto observing = tls->observe(log.sink());
    CHECK_FALSE(tls->reload());
    return log.with("expires on");
  };
  ca.set_validity("member-1", -350 * day, 15 * day);
  CHECK(warnings().empty());
  ca.set_validity("member-1", -day, day);  // made to be renewed daily
  CHECK(warnings().empty());
  ca.set_validity("member-1", -352 * day, 13 * day);
  REQUIRE(warnings().size() == 1);
  CHECK(warnings()[0].what.starts_with("the certificate in"));
  CHECK(warnings()[0].code == errc::bad_certificate);
  ca.set_validity("ca", -3000 * day, 2 * day);
  REQUIRE(warnings().size() == 1);
  CHECK(warnings()[0].what.starts_with("the CA of"));
}

TEST_CASE("keys and chains that TLS 1.3 can't use are refused when they are loaded, not by each peer") {
  const authority ca("1 reader");
  const auto with_key = [&](const std::string& kind, const std::string& who) {
    ca.run("openssl req -x509 -newkey " + kind +
           " -nodes -subj /CN=x -keyout x.key -out x.crt -CA ca.crt -CAkey ca.key -config /dev/null -addext "
           "subjectAltName=URI:confman://test/" +
           who);
    return ca.files("x");
  };
  const std::string curve = "ec -pkeyopt ec_paramgen_curve:";
  for (const char* who : {"member/1", "client/reader"}) {
    for (const std::string& kind :
         {curve + "P-384", curve + "P-521", std::string("ed25519"), std::string("rsa:2048")})
      CHECK(load_tls(with_key(kind, who)));
    for (const char* name : {"P-224", "secp256k1"})
      CHECK_HAS(complaint(with_key(curve + name, who)), "P-256, P-384 or P-521");
  }
  ca.run("for i in $(seq 100); do cat ca.crt; done >>member-1.crt");
  CHECK_HAS(complaint(ca.files("member-1")), "32 KiB");
  CHECK(ERR_peek_error() == 0);
}

TEST_CASE("an authority that was appended is read, or named, but never passed over") {
  const authority ca("1"), other("");
  tls_options o = ca.files("member-1");
  o.authority = ca / "both";
  const auto joined = [&](const std::string& first, const std::string& second) {
    replace_file(o.authority, first + second);
    return o;
  };
  const std::string own = text_in(ca / "ca.crt"), next = text_in(other / "ca.crt");
  const std::string line = "line " + std::to_string(std::ranges::count(own, '\n') + 1);
  CHECK_HAS(complaint(joined(own, "  " + next)), line);
  CHECK_HAS(complaint(joined(own.substr(0, own.size() - 1), next)), "a line of its own");
  other.run("openssl x509 -in ca.crt -outform DER -out der");
  CHECK_HAS(complaint(joined(own, text_in(other / "der"))), "binary data");
  CHECK(load_tls(joined(next, "\r\n\xEF\xBB\xBF" + own)));
  CHECK(load_tls(joined(own, "# -----BEGIN CERTIFICATE-----\n")));
}

TEST_CASE("an OpenSSL that lacks its algorithms is named, and the files aren't blamed") {
  const authority ca("1");
  const std::shared_ptr<security> loaded = ca.of("member-1");
  // As `default_properties` of openssl.cnf does, but for this thread alone.
  OSSL_LIB_CTX* const bare = OSSL_LIB_CTX_new();
  REQUIRE(EVP_set_default_properties(bare, "provider=none") == 1);
  OSSL_LIB_CTX* const before = OSSL_LIB_CTX_set0_default(bare);
  failure said, later;
  CHECK_NOTHROW(said = load_tls(ca.files("member-1")).error());
  CHECK_NOTHROW(later = loaded->reload());
  OSSL_LIB_CTX_set0_default(before);
  OSSL_LIB_CTX_free(bare);
  CHECK(said.code == errc::bad_option);
  CHECK_HAS(said.what, "openssl.cnf");
  CHECK_HAS(later.what, "openssl.cnf");
}

#if defined(__linux__) && defined(__x86_64__)  // Under an emulator, a program may be unable to start itself.
TEST_CASE("TLS: an openssl.cnf that keeps OpenSSL from starting is named") {
  if (std::getenv("CONFMAN_TEST_CHILD") == nullptr)  // OpenSSL starts only once in a process.
    return authority("").run(
        "printf 'config_diagnostics=1\\nopenssl_conf=none\\n' >cnf && CONFMAN_TEST_CHILD=1 OPENSSL_CONF=cnf "
        "'" +
        std::filesystem::read_symlink("/proc/self/exe").string() + "' '--test-case=*OpenSSL from starting*'");
  const failure said = load_tls({"a.crt", "a.key", "ca.crt"}).error();
  CHECK(said.code == errc::bad_option);
  CHECK(said.what.starts_with("OpenSSL can't start ("));
  CHECK(said.what.ends_with("): check its openssl.cnf"));
}
#endif
