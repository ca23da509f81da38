#include "secret.hpp"

#include <fmt/format.h>
#include <openssl/kdf.h>
#include <openssl/pem.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <ctime>
#include <optional>
#include <span>
#include <vector>

#include "confman/detail/base/secret_text.hpp"

namespace confman::detail::tls {
namespace {

constexpr std::size_t secret_bytes = 32, checksum_bytes = 4, max_secrets = 8;
constexpr std::string_view authority_name = "confman secret ";
constexpr std::time_t clock_allowance = 300;  // An issued certificate is valid this many seconds early.

struct key_bytes : std::array<unsigned char, secret_bytes> {
  ~key_bytes() { OPENSSL_cleanse(data(), size()); }
};

// OpenSSL fails here only without memory, or if its configuration lacks an algorithm.
void require_openssl(bool succeeded) {
  if (succeeded) return;
  throw failure_exception(
      {errc::bad_option, "OpenSSL can't use a secret (" + take_error() +
                             "): check that openssl.cnf allows Ed25519, HKDF and SHA-256"});
}

std::string hex_of(std::span<const unsigned char> bytes) {
  std::string text;
  for (const unsigned char byte : bytes) text += fmt::format("{:02x}", byte);
  return text;
}

std::string text_of_secret(const key_bytes& secret) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  require_openssl(EVP_Digest(secret.data(), secret.size(), digest.data(), nullptr, EVP_sha256(), nullptr) ==
                  1);
  return std::string(secret_prefix) + hex_of(secret) + hex_of(std::span(digest).first(checksum_bytes));
}

std::optional<key_bytes> parse_secret(std::string_view word) {
  if (word.size() != secret_prefix.size() + 2 * (secret_bytes + checksum_bytes)) return std::nullopt;
  key_bytes secret{};
  const char* digits = word.data() + secret_prefix.size();
  for (unsigned char& byte : secret) {
    (void)std::from_chars(digits, digits + 2, byte, 16);
    digits += 2;
  }
  return text_of_secret(secret) == word ? std::optional(secret) : std::nullopt;
}

// A member shows its certificate to whoever connects, so a passphrase could be guessed offline.
std::vector<key_bytes> parse_secrets(std::string_view text, const std::string& source) {
  constexpr std::string_view separators = ", \t\r\n";
  const auto refuse = [&source](const std::string& what) {
    throw failure_exception({errc::bad_certificate, source + " " + what});
  };
  std::vector<key_bytes> all;
  for (std::size_t at = 0; (at = text.find_first_not_of(separators, at)) != std::string_view::npos;) {
    const bool is_comment = text[at] == '#';
    const std::string_view word =
        text.substr(at, text.find_first_of(is_comment ? "\n" : separators, at) - at);
    at += word.size();
    if (is_comment) continue;
    if (const std::optional<key_bytes> secret = parse_secret(word))
      all.push_back(*secret);
    else if (word.find(secret_prefix) != std::string_view::npos)
      refuse("has a secret that is incomplete, mistyped or in quotes: copy it again, with nothing around it");
    else
      refuse(
          "has a text that `confman secret` has not generated. A passphrase could be guessed, so run "
          "`confman secret`, and use its output");
    if (all.size() > max_secrets) refuse("has more than 8 secrets: remove the retired ones");
  }
  if (all.empty()) refuse("has no secret: run `confman secret`, and use its output");
  return all;
}

owned<EVP_PKEY> key_from(const key_bytes& seed) {
  owned<EVP_PKEY> key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, seed.data(), seed.size()));
  require_openssl(key != nullptr);
  return key;
}

key_bytes random_key_bytes() {
  key_bytes drawn{};
  require_openssl(RAND_priv_bytes(drawn.data(), static_cast<int>(drawn.size())) == 1);
  return drawn;
}

owned<EVP_PKEY> authority_key(const key_bytes& secret) {
  constexpr std::string_view purpose = "confman ca 1";
  const owned<EVP_PKEY_CTX> hkdf(EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr));
  key_bytes seed{};
  std::size_t size = seed.size();
  require_openssl(
      hkdf && EVP_PKEY_derive_init(hkdf.get()) == 1 &&
      EVP_PKEY_CTX_set_hkdf_md(hkdf.get(), EVP_sha256()) == 1 &&
      EVP_PKEY_CTX_set1_hkdf_key(hkdf.get(), secret.data(), static_cast<int>(secret.size())) == 1 &&
      EVP_PKEY_CTX_add1_hkdf_info(hkdf.get(), reinterpret_cast<const unsigned char*>(purpose.data()),
                                  static_cast<int>(purpose.size())) == 1 &&
      EVP_PKEY_derive(hkdf.get(), seed.data(), &size) == 1);
  return key_from(seed);
}

struct key_holder {
  owned<EVP_PKEY> key;
  owned<X509> certificate;
};

// The certificate is valid from 2000 for ever, and lacks its issuer. Its name ends with its key's
// fingerprint.
key_holder begin_certificate(owned<EVP_PKEY> key, std::string_view name) {
  owned<X509> certificate = made(X509_new());
  X509* const c = certificate.get();
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  require_openssl(X509_set_pubkey(c, key.get()) == 1 &&
                  X509_pubkey_digest(c, EVP_sha256(), digest.data(), nullptr) == 1);
  const std::string subject = std::string(name) + hex_of(std::span(digest).first(8));
  std::uint64_t serial = 1;
  for (const unsigned char byte : std::span(digest).first(7)) serial = serial << 8 | byte;
  const owned<X509_NAME> common_name(X509_NAME_new());
  require_openssl(common_name && X509_set_version(c, X509_VERSION_3) == 1 &&
                  ASN1_INTEGER_set_uint64(X509_get_serialNumber(c), serial) == 1 &&
                  ASN1_TIME_set_string_X509(X509_getm_notBefore(c), "20000101000000Z") == 1 &&
                  ASN1_TIME_set_string_X509(X509_getm_notAfter(c), "99991231235959Z") == 1 &&
                  X509_NAME_add_entry_by_txt(common_name.get(), "CN", MBSTRING_ASC,
                                             reinterpret_cast<const unsigned char*>(subject.c_str()), -1, -1,
                                             0) == 1 &&
                  X509_set_subject_name(c, common_name.get()) == 1);
  return {std::move(key), std::move(certificate)};
}

void add_extension(X509* certificate, int kind, const std::string& value) {
  const owned<X509_EXTENSION> extension(X509V3_EXT_nconf_nid(nullptr, nullptr, kind, value.c_str()));
  require_openssl(extension && X509_add_ext(certificate, extension.get(), -1) == 1);
}

void sign(X509* certificate, const key_holder& issuer) {
  require_openssl(X509_set_issuer_name(certificate, X509_get_subject_name(issuer.certificate.get())) == 1 &&
                  X509_sign(certificate, issuer.key.get(), nullptr) > 0);
}

// Ed25519 signs deterministically, so every process makes the same bytes.
key_holder authority_of(const key_bytes& secret) {
  key_holder authority = begin_certificate(authority_key(secret), authority_name);
  add_extension(authority.certificate.get(), NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  add_extension(authority.certificate.get(), NID_key_usage, "critical,keyCertSign");
  sign(authority.certificate.get(), authority);
  return authority;
}

template <class Write>
std::string pem_text(Write write) {
  const owned<BIO> out = made(BIO_new(BIO_s_secmem()));
  require_openssl(write(out.get()) == 1);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(out.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

std::string pem_of(X509* certificate) {
  return pem_text([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

// Without a lifetime, the certificate never expires.
file_contents issue(const std::vector<key_bytes>& secrets, const std::string& path,
                    std::optional<std::chrono::seconds> lifetime, bool serves) {
  const key_holder own = begin_certificate(key_from(random_key_bytes()), "confman ");
  X509* const c = own.certificate.get();
  if (const std::time_t now = std::time(nullptr); lifetime)
    require_openssl(ASN1_TIME_set(X509_getm_notBefore(c), now - clock_allowance) &&
                    ASN1_TIME_set(X509_getm_notAfter(c), now + static_cast<std::time_t>(lifetime->count())));
  add_extension(c, NID_basic_constraints, "critical,CA:FALSE");
  add_extension(c, NID_ext_key_usage, serves ? "serverAuth,clientAuth" : "clientAuth");
  add_extension(c, NID_subject_alt_name, "URI:confman://*/" + path);
  sign(c, authority_of(secrets.front()));

  file_contents files;
  files.certificate = pem_of(c);
  files.key = pem_text([&own](BIO* out) {
    return PEM_write_bio_PrivateKey(out, own.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  for (const key_bytes& secret : secrets) files.authority += pem_of(authority_of(secret).certificate.get());
  return files;
}

std::string uri_part(std::string_view text) {
  std::string encoded;
  for (const char c : text)
    encoded += std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '.' || c == '_'
                   ? std::string(1, c)
                   : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  return encoded;
}

template <class Work>
auto with_openssl(Work work) -> result<decltype(work())> try {
  const openssl_use use;
  if (!use) return openssl_use::refusal(errc::bad_option);
  require_openssl(start_openssl());
  return work();
} catch (const failure_exception& refused) {
  return failure(refused.code(), refused.what());
}

}  // namespace

bool is_authority_of_secret(const X509_NAME* subject) {
  std::array<char, 64> text{};
  return X509_NAME_oneline(subject, text.data(), static_cast<int>(text.size())) != nullptr &&
         std::string_view(text.data()).starts_with("/CN=" + std::string(authority_name));
}

result<file_contents> derive_files(std::string_view text, const std::string& source) {
  return with_openssl([&] { return issue(parse_secrets(text, source), "secret", std::nullopt, true); });
}

result<std::string> make_secret() {
  return with_openssl([] { return text_of_secret(random_key_bytes()); });
}

result<std::string> issue_certificate(const tls_options& from, const tls_identity& who,
                                      std::chrono::seconds lifetime, bool relays) {
  const result<file_contents> given = read_files(from);
  if (!given) return given.error();
  return with_openssl([&] {
    const std::string path =
        "client/" + uri_part(who.role) + (who.name.empty() ? "" : "/" + uri_part(who.name));
    const file_contents files =
        issue(parse_secrets(given->secrets, secret_source(from)), path, lifetime, relays);
    return files.certificate + files.key + files.authority;
  });
}

}  // namespace confman::detail::tls
