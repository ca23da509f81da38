// Two ends of TLS in memory: who is let in, and what each side is told.
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <ctime>

#include "certificates.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

struct channel_end {
  std::unique_ptr<secure_channel> channel;
  std::string inbox{};
  failure error{};
  bool open = false;

  // A certificate can expire between two calls, so a write may be the first call that fails.
  void write(std::string_view plain, std::string& to_other) {
    if (failure refused = channel->write(plain, to_other)) error = std::move(refused);
  }

  // Goes on with the handshake, or reads.
  std::string step(std::string& to_other) {
    std::string plain(1 << 16, '\0');
    std::string_view rest = inbox;
    if (!open) {
      const result<bool> over = channel->handshake(rest, to_other);
      error = over.error();
      open = over && *over;
    }
    const result<std::size_t> size = open ? channel->read(rest, plain, to_other) : std::size_t{0};
    if (!size) error = size.error();
    inbox.erase(0, inbox.size() - rest.size());
    return plain.substr(0, size ? *size : 0);
  }
};

struct channel_pair {
  channel_pair(const std::shared_ptr<security>& dials, const std::shared_ptr<security>& accepts)
      : caller{dials->make_channel(security::side::dials)},
        called{accepts->make_channel(security::side::accepts)} {
    for (int i = 0; i < 3; ++i) {
      caller.step(called.inbox);
      called.step(caller.inbox);
    }
  }
  // Whether a word gets there, and one back.
  bool talk() {
    caller.write("there", called.inbox);
    const bool there = called.step(caller.inbox) == "there";
    called.write("back", caller.inbox);
    return caller.step(called.inbox) == "back" && there;
  }
  channel_end caller, called;
};

// A program that is not confman, and checks nothing.
struct foreign_caller {
  foreign_caller(const std::shared_ptr<security>& accepts, const std::function<void(SSL_CTX*)>& prepare)
      : called{accepts->make_channel(security::side::accepts)} {
    SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
    prepare(context);
    SSL* const ssl = SSL_new(context);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl);
    for (int i = 0; i < 4 && reason == 0; ++i) {
      std::string bytes(1 << 16, '\0'), answer;
      ERR_clear_error();
      (void)SSL_read(ssl, bytes.data(), 1);
      reason = ERR_GET_REASON(ERR_get_error());
      called.inbox.append(bytes.data(), std::max(BIO_read(SSL_get_wbio(ssl), bytes.data(), 1 << 16), 0));
      called.step(answer);
      BIO_write(SSL_get_rbio(ssl), answer.data(), static_cast<int>(answer.size()));
    }
    resumable = SSL_SESSION_has_ticket(SSL_get_session(ssl)) == 1;
    SSL_free(ssl);
    SSL_CTX_free(context);
  }
  channel_end called;
  int reason = 0;  // OpenSSL's, for the alert that it got
  bool resumable = false;
};

std::function<void(SSL_CTX*)> showing(const authority& ca, const std::string& stem) {
  return [files = ca.files(stem)](SSL_CTX* context) {
    REQUIRE(SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) == 1);
    REQUIRE(SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM) == 1);
  };
}

void check_refused(channel_pair ends, const char* caller_says, const char* called_says) {
  CHECK(ends.caller.error.code == errc::bad_certificate);
  CHECK(ends.called.error.code == errc::bad_certificate);
  CHECK_HAS(ends.caller.error.what, caller_says);
  CHECK_HAS(ends.called.error.what, called_says);
  CHECK_FALSE(ends.called.open);
}

}  // namespace

TEST_CASE("each end learns who the other is, and no text travels in the clear") {
  const authority ca("1 admin/ann");
  channel_pair ends(ca.of("client-admin-ann"), ca.member(1));
  REQUIRE(ends.talk());
  CHECK(ends.caller.channel->peer() == tls_identity{"test", node_id(1), "", ""});
  CHECK(ends.called.channel->peer() == tls_identity{"test", {}, "admin", "ann"});
  REQUIRE_FALSE(ends.caller.channel->write("a secret", ends.called.inbox));
  CHECK(ends.called.inbox.find("secret") == std::string::npos);
  ends.called.inbox[7] ^= 1;
  CHECK(ends.called.step(ends.caller.inbox).empty());
  CHECK(ends.called.error.code == errc::bad_frame);
}

TEST_CASE("a handshake that is changed anywhere on its way lets no wrong word through") {
  const authority ca("1 2");
  const auto one = ca.member(1), two = ca.member(2);
  std::size_t changed = 0, failed = 0;
  for (std::size_t place = 0; place < 2200; place += 13) {
    channel_end caller{one->make_channel(security::side::dials)},
        called{two->make_channel(security::side::accepts)};
    std::size_t passed = 0;
    const auto carry = [&](channel_end& from, channel_end& to) {
      std::string bytes;
      CHECK(from.step(bytes).empty());
      if (place >= passed && place < passed + bytes.size()) bytes[place - passed] ^= 0x55;
      passed += bytes.size();
      to.inbox += bytes;
    };
    for (int i = 0; i < 3; ++i) {
      carry(caller, called);
      carry(called, caller);
    }
    if (called.open) CHECK(called.channel->peer() == one->self());
    changed += place < passed;
    failed += !called.open;
  }
  // A handshake's length varies with its random signatures, and TLS 1.3 ignores a few of its fields.
  CHECK(changed > 130);
  CHECK(failed + 3 >= changed);
}

TEST_CASE("a long connection changes its keys on the way") {
  const authority ca("1 2");
  channel_pair ends(ca.member(1), ca.member(2));
  REQUIRE_FALSE(ends.caller.channel->write("x", ends.called.inbox));
  const std::size_t record = ends.called.inbox.size();
  constexpr std::size_t count = 70'000;
  for (std::size_t i = 1; i < count; ++i) (void)ends.caller.channel->write("x", ends.called.inbox);
  CHECK(ends.called.inbox.size() > count * record);  // by the message that changes them
  const std::string first = ends.called.step(ends.caller.inbox);
  CHECK(first + ends.called.step(ends.caller.inbox) == std::string(count, 'x'));
  CHECK(ends.talk());
}

TEST_CASE("a certificate of another authority or cluster, or a client's that answers, fails at both ends") {
  const authority ca("1 2 admin"), other("1");
  check_refused({other.member(1), ca.member(2)}, "which is not trusted here", "it doesn't trust");
  other.run("cat '" + ca.beside("ca.crt") + "' >>ca.crt");
  check_refused({other.member(1), ca.member(2)}, "it doesn't trust", "which is not trusted here");
  ca.issue("3", "staging");
  check_refused({ca.member(3), ca.member(2)},
                "of cluster 'test', but this side's certificate is for cluster 'staging'", "another cluster");
  const auto client = [&] { return ca.of("client-admin"); };
  check_refused({ca.member(1), client()}, "not meant for this use", "the peer refuses the certificate");
  ca.set_extension("client-admin", NID_ext_key_usage, "serverAuth,clientAuth");
  check_refused({ca.member(1), client()}, "not to a member", "the peer refuses the certificate");
}

TEST_CASE("callers that check nothing themselves are refused all the same, and told why") {
  const authority ca("1 2 3 4 5 6");
  ca.set_validity("member-3", -7200, -3600);
  ca.set_validity("member-4", 3600, 7200);
  ca.set_extension("member-5", NID_ext_key_usage, "serverAuth");
  ca.set_extension("member-6", NID_subject_alt_name, "DNS:member-6");  // the common name counts for nothing
  ca.issue("7", "staging");
  const auto member = ca.member(1);
  const auto refused = [&](const std::function<void(SSL_CTX*)>& prepare, errc code, const char* says,
                           int alert) {
    const foreign_caller caller(member, prepare);
    CHECK_FALSE(caller.called.open);
    CHECK(caller.called.error.code == code);
    CHECK_HAS(caller.called.error.what, says);
    CHECK(caller.reason == alert);
  };
  const errc bad = errc::bad_certificate;
  refused([](SSL_CTX*) {}, bad, "presented no certificate", SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED);
  refused(showing(ca, "member-3"), bad, "expired on", SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED);
  refused(showing(ca, "member-4"), bad, "is not valid before", SSL_R_SSLV3_ALERT_BAD_CERTIFICATE);
  refused(showing(ca, "member-5"), bad, "serverAuth and clientAuth",
          SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE);
  refused(showing(ca, "member-6"), bad, "names no member", SSL_R_SSLV3_ALERT_BAD_CERTIFICATE);
  refused(showing(ca, "member-7"), bad, "cluster 'staging'", SSL_R_SSLV3_ALERT_BAD_CERTIFICATE);
  refused([](SSL_CTX* c) { SSL_CTX_set_max_proto_version(c, TLS1_2_VERSION); }, errc::tls_mismatch, "TLS 1.3",
          SSL_R_TLSV1_ALERT_PROTOCOL_VERSION);

  const foreign_caller good(member, showing(ca, "member-2"));
  CHECK(good.called.open);
  CHECK_FALSE(good.resumable);  // so each connection shows its certificate
}

TEST_CASE("a certificate that expires ends its connections, and opens no others until it is renewed") {
  const authority ca("1 2");
  const auto steady = ca.member(2);
  ca.set_validity("member-1", -3600, 4);
  tls_options o = ca.files("member-1");
  o.check_interval = 20ms;
  const auto brief = ca.load(o);
  event_log log;
  const auto observing = brief->observe(log.sink());
  channel_pair ends(brief, steady);
  REQUIRE(ends.talk());
  REQUIRE(eventually([&] { return !ends.talk(); }));
  CHECK(std::time(nullptr) >= brief->expiry().certificate);
  CHECK_HAS(ends.called.error.what, "expired on");
  CHECK(ends.caller.channel->ended());
  check_refused({brief, steady}, "as expired", "expired on");
  check_refused({steady, brief}, "expired on", "as expired");
  REQUIRE(log.comes("' expired on"));
  CHECK(log.with("' expired on")[0].severity == severity::error);
  ca.issue("1");
  CHECK_FALSE(brief->reload());
  CHECK(channel_pair(brief, steady).talk());
}

TEST_CASE("only a URI names a peer, and only the cluster's exact name lets it in") {
  const authority ca("1 2");
  const auto member = ca.member(1);
  const auto refusal = [&](const char* name) {
    ca.set_extension("member-2", NID_subject_alt_name, name);
    return foreign_caller(member, showing(ca, "member-2")).called.error;
  };
  CHECK_FALSE(refusal("URI:confman://test/member/2"));
  for (const char* name :
       {"URI:confman://test2/member/2", "URI:confman://tes/member/2", "URI:confman://Test/member/2"})
    CHECK_HAS(refusal(name).what, "this side's certificate is for cluster 'test'");
  for (const char* name : {"DNS:confman://test/member/2", "email:confman://test/member/2"})
    CHECK_HAS(refusal(name).what, "names no member");
}

TEST_CASE("an authority that expires ends the connections of its certificates") {
  const authority ca("1 2");
  ca.set_validity("ca", -3600, 4);
  const auto one = ca.member(1);
  channel_pair ends(one, ca.member(2));
  REQUIRE(ends.talk());
  REQUIRE(eventually([&] { return !ends.talk(); }));
  CHECK(std::time(nullptr) >= one->expiry().authority);
}

TEST_CASE("an authority that was renewed with its key lasts as long as its latest certificate") {
  const authority ca("1"), other("1");
  const std::string renewed = text_in(ca / "ca.crt");
  const std::int64_t end = ca.member(1)->expiry().authority;
  ca.set_validity("ca", -3600, 3600);
  const std::string old = text_in(ca / "ca.crt");
  for (const std::string& both : {old + renewed, renewed + old}) {
    replace_file(ca / "ca.crt", both);
    CHECK(ca.member(1)->expiry().authority == end);
  }
  replace_file(ca / "ca.crt", old + text_in(other / "ca.crt"));
  CHECK(ca.member(1)->expiry().authority <= std::time(nullptr) + 3600);
}

TEST_CASE("open connections outlive a renewal and a new authority, but not the withdrawal of theirs") {
  const authority old("1 2"), fresh("1 2");
  const auto one = old.member(1), two = old.member(2);
  channel_pair first(one, two), reverse(two, one);
  old.run("cat '" + fresh.beside("ca.crt") + "' >>ca.crt && cp '" + fresh.beside("member-2.") + "'* .");
  REQUIRE_FALSE(one->reload());
  REQUIRE_FALSE(two->reload());
  CHECK(first.talk());
  CHECK(reverse.talk());
  channel_pair mixed(one, two);
  CHECK(mixed.talk());
  CHECK(one->authority_id() != two->authority_id());
  CHECK_FALSE(first.caller.channel->uses_other_authority());
  for (const channel_pair* ends : {&first, &mixed}) CHECK(ends->called.channel->uses_other_authority());
  CHECK(mixed.caller.channel->uses_other_authority());

  old.run("cp '" + fresh.beside("ca.crt") + "' '" + fresh.beside("member-1.") + "'* .");
  REQUIRE_FALSE(two->reload());
  for (channel_pair* ends : {&first, &reverse, &mixed}) CHECK_FALSE(ends->talk());
  CHECK_HAS(mixed.called.error.what, "not trusted here");
  CHECK_HAS(reverse.caller.error.what, "not trusted here");
  REQUIRE_FALSE(one->reload());
  CHECK(channel_pair(one, two).talk());
}

TEST_CASE("a channel knows whether its own side has loaded another certificate") {
  const authority ca("1 admin/ann"), other("1");
  const auto client = ca.of("client-admin-ann"), member = ca.member(1);
  using sides = std::pair<bool, bool>;
  const auto replaced = [](const channel_pair& ends) {
    return sides(ends.caller.channel->certificate_replaced(), ends.called.channel->certificate_replaced());
  };
  channel_pair first(client, member);
  REQUIRE(first.talk());
  CHECK(replaced(first) == sides(false, false));

  replace_file(ca / "ca.crt", text_in(ca / "ca.crt") + text_in(other / "ca.crt"));
  REQUIRE_FALSE(client->reload());
  REQUIRE_FALSE(member->reload());
  CHECK(replaced(first) == sides(false, false));

  ca.issue("1 admin/ann");
  CHECK(replaced(first) == sides(false, false));  // Nobody has loaded the files yet.
  REQUIRE_FALSE(client->reload());
  CHECK(replaced(first) == sides(true, false));
  REQUIRE_FALSE(member->reload());
  CHECK(replaced(first) == sides(true, true));
  CHECK(first.talk());

  channel_pair second(client, member);
  REQUIRE(second.talk());
  CHECK(replaced(second) == sides(false, false));
}

TEST_CASE("certificates of an intermediate authority, trusted by its root or by itself") {
  const authority root("9"), middle("");
  root.set_extension("member-9", NID_basic_constraints, "critical,CA:TRUE");
  root.set_extension("member-9", NID_key_usage, "keyCertSign");
  middle.run("cp '" + root.beside("member-9.crt") + "' ca.crt && cp '" + root.beside("member-9.key") +
             "' ca.key");
  middle.issue("1 2");
  middle.run("cat ca.crt >>member-1.crt && cat ca.crt >>member-2.crt");
  tls_options by_root = middle.files("member-2");
  by_root.authority = root / "ca.crt";
  const auto two = middle.load(by_root);
  channel_pair ends(middle.member(1), two);
  CHECK(ends.talk());
  CHECK(two->expiry().authority == middle.member(1)->expiry().authority);
  root.run("cat ca.crt ca.crt >twice && mv twice ca.crt");  // the chain is verified anew
  REQUIRE_FALSE(two->reload());
  CHECK(ends.talk());
}
