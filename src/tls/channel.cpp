#include "channel.hpp"

#include <algorithm>
#include <ctime>
#include <utility>

namespace confman::detail::tls {
namespace {

// AES-GCM is safe for 2^24.5 records under one key (RFC 8446, 5.5). A member's connection gets there within
// hours, and OpenSSL doesn't change keys by itself.
constexpr std::uint32_t records_per_key = 1 << 16;

// OpenSSL reads and writes the caller's memory through this, so that a connection has no buffers of its own
// between two calls.
struct memory_ends {
  std::string_view* received = nullptr;
  std::string* to_send = nullptr;
};

int read_memory(BIO* bio, char* into, std::size_t room, std::size_t* size) {
  std::string_view* const received = static_cast<memory_ends*>(BIO_get_data(bio))->received;
  BIO_clear_retry_flags(bio);
  if (!received || received->empty()) {
    *size = 0;
    BIO_set_retry_read(bio);
    return 0;
  }
  *size = received->copy(into, room);
  received->remove_prefix(*size);
  return 1;
}

int write_memory(BIO* bio, const char* bytes, std::size_t size, std::size_t* taken) try {
  static_cast<memory_ends*>(BIO_get_data(bio))->to_send->append(bytes, size);
  *taken = size;
  return 1;
} catch (const std::bad_alloc&) {  // must not pass through C
  return 0;
}

const BIO_METHOD* memory_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "confman");
    if (!m) throw std::bad_alloc();
    BIO_meth_set_read_ex(m, read_memory);
    BIO_meth_set_write_ex(m, write_memory);
    BIO_meth_set_ctrl(m, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return m;
  }();
  return method;
}

// What the other end means by an alert (RFC 8446, 6.2), or OpenSSL by a reason of its own.
failure meaning_of(int reason, const std::string& error_text, const tls_identity& self) {
  const std::string refuses = "the peer refuses the certificate of " + to_string(self);
  switch (reason) {
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
      if (self.cluster == "*")
        return {errc::bad_certificate,
                "the peer does not trust the secret that this side's certificate comes from: one side has a "
                "wrong or retired secret, so give both the cluster's current one"};
      return {errc::bad_certificate, refuses +
                                         ", whose CA it doesn't trust: use a certificate from the cluster's "
                                         "CA, or add the issuing CA to the peer's CA file"};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return {errc::bad_certificate,
              refuses + " as expired: renew the certificate, or correct the peer's clock"};
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      return {errc::bad_certificate, refuses +
                                         ": either the peer is in another cluster, or the certificate is not "
                                         "valid yet by the peer's clock; see the peer's log"};
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return {
          errc::bad_certificate,
          "the peer presented no certificate: configure the peer with a certificate from the cluster's CA"};
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
      return {errc::tls_mismatch,
              "the peer doesn't support TLS 1.3, which confman requires: is it a confman member or client?"};
    default:
      return {
          errc::bad_frame,
          "TLS has failed (" + error_text +
              "): is the peer a confman member or client, and does a proxy or firewall alter the traffic?"};
  }
}

// OpenSSL accepts a certificate without an extended key usage for every purpose (RFC 5280, 4.2.1.12). A relay
// is trusted with all keys, so its authority must have granted serverAuth explicitly.
bool grants_server_auth(X509* certificate) {
  return (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
         (X509_get_extended_key_usage(certificate) & XKU_SSL_SERVER) != 0;
}

class channel final : public secure_channel {
 public:
  channel(std::shared_ptr<const current_credentials> current, security::side which)
      : current_(std::move(current)), side_(which), trust_changes_(current_->trust_changes()) {
    const std::shared_ptr<const credentials> presented = current_->get();
    own_root_ = presented->own.root;
    ssl_ = made(SSL_new(presented->context.get()));
    BIO* const bio = made(BIO_new(memory_method())).release();
    BIO_set_data(bio, &ends_);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_.get(), bio, bio);
    if (SSL_set_app_data(ssl_.get(), this) != 1) throw std::bad_alloc();
    if (which != security::side::accepts)
      SSL_set_connect_state(ssl_.get());
    else
      SSL_set_accept_state(ssl_.get());
  }

  result<bool> handshake(std::string_view& received, std::string& to_send) override {
    if (broken_) return broken_;
    begin(&received, to_send);
    const int outcome = SSL_do_handshake(ssl_.get());
    if (outcome != 1) note(outcome);
    if (!broken_ && (ended_ || (outcome == 1 && trusted_until_ == 0)))
      broken_ = {errc::bad_certificate,
                 "the peer ended the TLS handshake without a certificate: check that it is a confman member "
                 "or client, and see its log"};
    if (broken_) return broken_;
    return outcome == 1;
  }

  [[nodiscard]] const tls_identity& peer() const noexcept override { return peer_; }

  result<std::size_t> read(std::string_view& received, std::span<char> plain, std::string& to_send) override {
    if (!still_trusted(to_send)) return broken_;
    begin(&received, to_send);
    std::size_t total = 0, size = 0;
    char next = 0;
    int outcome = plain.empty() ? SSL_peek_ex(ssl_.get(), &next, 1, &size) : 1;
    while (outcome == 1 && total < plain.size()) {
      outcome = SSL_read_ex(ssl_.get(), plain.data() + total, plain.size() - total, &size);
      if (outcome == 1) total += size;
    }
    if (outcome != 1) note(outcome);
    if (broken_ && total == 0) return broken_;
    return total;
  }

  [[nodiscard]] bool pending() const noexcept override { return broken_ || SSL_pending(ssl_.get()) > 0; }
  [[nodiscard]] bool ended() const noexcept override { return ended_; }

  failure write(std::string_view plain, std::string& to_send) override {
    if (!still_trusted(to_send) || plain.empty()) return broken_;
    begin(nullptr, to_send);
    records_ += 1 + plain.size() / SSL3_RT_MAX_PLAIN_LENGTH;
    if (records_ >= records_per_key && SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
      records_ = 0;
    std::size_t size = 0;
    if (SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &size) != 1) fail();
    return broken_;
  }

  void end(std::string& to_send) noexcept override {
    if (broken_ || (SSL_get_shutdown(ssl_.get()) & SSL_SENT_SHUTDOWN) != 0) return;
    begin(nullptr, to_send);
    (void)SSL_shutdown(ssl_.get());
    ERR_clear_error();
  }

  [[nodiscard]] bool certificate_replaced() const override {
    const std::shared_ptr<const credentials> now = current_->get();
    return X509_cmp(SSL_get_certificate(ssl_.get()), SSL_CTX_get0_certificate(now->context.get())) != 0;
  }

  [[nodiscard]] bool uses_other_authority() const override {
    const std::uint64_t root = current_->get()->own.root;
    return own_root_ != root || peer_root_ != root;
  }

  // Inside handshake().
  bool judge(X509_STORE_CTX* check) {
    const result<verified> found = verify(check);
    if (!found) {
      broken_ = {errc::bad_certificate, "its certificate " + found.error().what};
      return false;
    }
    const std::string cluster = current_->get()->own.who.cluster;
    const std::string is_of = "its certificate belongs to " + to_string(found->who);
    if (found->who.cluster != cluster)
      broken_ = {errc::bad_certificate, is_of + ", but this side's certificate is for cluster '" + cluster +
                                            "': correct the address or the certificate"};
    else if (side_ == security::side::dials && !found->who.may_be_member())
      broken_ = {errc::bad_certificate, is_of + ", not to a member: correct the address or the certificate"};
    else if (side_ == security::side::dials_source && !found->who.may_be_member() &&
             !grants_server_auth(X509_STORE_CTX_get0_cert(check)))
      broken_ = {errc::bad_certificate,
                 is_of +
                     ", which is neither a member nor a relay: correct the address, or issue the relay's "
                     "certificate with the extended key usages serverAuth and clientAuth "
                     "(confman-make-certificates --relay)"};
    if (broken_) {
      X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
      return false;
    }
    peer_ = found->who;
    peer_root_ = found->root;
    trusted_until_ = std::min(found->own.until, found->authority.until);
    return true;
  }

 private:
  // SSL_get_error() needs the thread's queue of errors to be empty before the call.
  void begin(std::string_view* received, std::string& to_send) noexcept {
    ends_ = {received, &to_send};
    ERR_clear_error();
  }

  void note(int outcome) {
    const int error = SSL_get_error(ssl_.get(), outcome);
    if (error == SSL_ERROR_ZERO_RETURN)
      ended_ = true;
    else if (error != SSL_ERROR_WANT_READ)
      fail();
  }

  void fail() {
    const unsigned long first = ERR_peek_error();
    const int reason = ERR_GET_LIB(first) == ERR_LIB_SSL ? ERR_GET_REASON(first) : 0;
    const std::string error_text = take_error();
    if (!broken_) broken_ = meaning_of(reason, error_text, current_->get()->own.who);
  }

  // A connection lasts for months. It ends at its first use after the peer could not open it any more.
  bool still_trusted(std::string& to_send) {
    if (broken_) return false;
    const std::uint64_t changes = current_->trust_changes();
    if (changes == trust_changes_ && std::time(nullptr) < trusted_until_) return true;
    trust_changes_ = changes;
    const result<verified> found =
        verify(current_->get()->context.get(), SSL_get0_peer_certificate(ssl_.get()),
               SSL_get_peer_cert_chain(ssl_.get()),
               side_ == security::side::accepts ? security::side::dials : security::side::accepts);
    if (found) {
      trusted_until_ = std::min(found->own.until, found->authority.until);
      return true;
    }
    end(to_send);
    broken_ = {errc::bad_certificate,
               "the connection was closed, and the peer must reconnect, which it does by itself if it has a "
               "newer certificate by now. This connection's certificate " +
                   found.error().what};
    return false;
  }

  std::shared_ptr<const current_credentials> current_;
  security::side side_;
  std::uint64_t trust_changes_;     // when the peer's certificate was last verified
  std::int64_t trusted_until_ = 0;  // in seconds since 1970; 0 before that
  std::size_t records_ = 0;         // sent under the present key
  std::uint64_t own_root_ = 0, peer_root_ = 0;
  memory_ends ends_;
  owned<SSL> ssl_;
  tls_identity peer_;
  failure broken_;
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<secure_channel> make_channel(std::shared_ptr<const current_credentials> current,
                                             security::side which) {
  return std::make_unique<channel>(std::move(current), which);
}

int verify_for_channel(X509_STORE_CTX* check, void* /*unused*/) noexcept try {
  const auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const owner = static_cast<channel*>(SSL_get_app_data(ssl));
  return owner && owner->judge(check) ? 1 : 0;
} catch (const std::bad_alloc&) {  // must not pass through C
  X509_STORE_CTX_set_error(check, X509_V_ERR_OUT_OF_MEM);
  return 0;
}

}  // namespace confman::detail::tls
