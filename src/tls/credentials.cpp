#include "credentials.hpp"

#include <openssl/pem.h>
#if !defined(_WIN32)
#include <sys/statvfs.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <array>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include "channel.hpp"
#include "confman/detail/base/secret_text.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "secret.hpp"

namespace confman::detail::tls {
namespace {

constexpr std::size_t max_file_bytes = 1 << 20;
constexpr long max_chain_bytes = 32L << 10;

// One of the three, for messages.
struct file_name {
  const char* kind;
  const std::string& path;

  [[nodiscard]] failure fault(const std::string& what) const {
    return {errc::bad_certificate, std::string("the ") + kind + " file '" + path + "' " + what};
  }
};

std::string this_user() {
#if defined(_WIN32)
  return "the account of this process";
#else
  return "user " + std::to_string(::geteuid());
#endif
}

// Each of the files that were joined may have begun with one, and OpenSSL passes over the first alone.
void drop_byte_order_marks(std::string& text) {
  constexpr std::string_view mark = "\xEF\xBB\xBF";
  std::size_t kept = 0;
  for (std::size_t at = 0; at < text.size();) {
    if (std::string_view(text).substr(at).starts_with(mark))
      at += mark.size();
    else
      text[kept++] = text[at++];
  }
  OPENSSL_cleanse(text.data() + kept, text.size() - kept);
  text.resize(kept);
}

// Returns whether the text seems to be PEM or base64 instead of a path. The shortest key has 64 characters.
bool is_file_content(std::string_view text) {
  constexpr std::string_view base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/\\=";
  if (text.find("-----") != std::string_view::npos) return true;
  // Base64 of PEM, and of the ASN.1 sequences of keys, begins in these ways.
  const std::array starts{"LS0t", "MI", "MH", "ME", "MC4"};
  return std::any_of(starts.begin(), starts.end(), [&](const char* start) {
    for (std::size_t at = 0; (at = text.find(start, at)) != std::string_view::npos; ++at)
      if (std::min(text.find_first_not_of(base64, at), text.size()) - at >= 60) return true;
    return false;
  });
}

failure read_file(const file_name& file, std::string& text) {
  if (contains_secret(file.path))
    return {errc::bad_certificate,
            std::string("the path of the ") + file.kind +
                " file is a secret itself: put the secret into CONFMAN_SECRET, or into "
                "the file that CONFMAN_SECRET_FILE names"};
  const std::error_code error = read_regular_file(file.path, max_file_bytes, text);
  const std::string wanted =
      file.kind == std::string_view("secret") ? "a file with the secret" : "a PEM file";
  if (error && is_file_content(file.path))
    return {errc::bad_certificate, std::string("the path of the ") + file.kind +
                                       " file seems to be a key or certificate itself: save that in a PEM "
                                       "file, and give the file's path"};
  if (error == std::errc::is_a_directory)
    return file.fault("is a directory, a pipe or a device: specify " + wanted);
  if (error == std::errc::file_too_large) return file.fault("is larger than 1 MiB: specify " + wanted);
  if (error)
    return file.fault("can't be read: " + reason_of(error) +
                      (error == std::errc::permission_denied
                           ? "; give " + this_user() + " permission to read it"
                           : "; check the path"));
  drop_byte_order_marks(text);
  return text.empty() ? file.fault("is empty: copy it again") : failure();
}

bool has(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

// The file has nothing of the kind that is wanted: says what it has. `command`: of openssl, for that kind.
failure not_found(const file_name& file, std::string_view text, const std::string& command) {
  if (!has(text, "-----BEGIN") && text[0] == 0x30)  // an ASN.1 sequence
    return file.fault("is binary, not PEM: convert it with `openssl " + command +
                      " -inform DER -in FILE -out NEW`, or with `openssl pkcs12 -nodes` if it is a .p12");
  if (!has(text, "-----BEGIN"))
    return file.fault("is not a PEM file: it has no line that begins with -----BEGIN");
  if (has(text, "CERTIFICATE REQUEST-----"))
    return file.fault(
        "holds a certificate signing request: have the CA sign it, and use the resulting certificate");
  if (command == "x509" && has(text, "PRIVATE KEY-----"))
    return file.fault("holds a private key and no certificate: are the certificate and key paths swapped?");
  if (command == "pkey" && !has(text, "PRIVATE KEY-----"))
    return file.fault("holds no private key: are the certificate and key paths swapped?");
  return file.fault(
      "is damaged, or holds the wrong kind of PEM data: check the path, or copy the file again and keep its "
      "line breaks");
}

owned<BIO> reader_of(const std::string& text) {
  return made(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// Without this OpenSSL would ask at the terminal.
int no_passphrase(char* /*buffer*/, int /*size*/, int /*writing*/, void* asked) {
  if (asked) *static_cast<bool*>(asked) = true;
  return -1;
}

// OpenSSL passes over all that isn't PEM from the first column on, without a word. An authority that was
// appended in another form would be missed only when its first certificate is refused.
failure check_nothing_is_passed_over(const file_name& file, std::string_view text) {
  if (has(text, "-----BEGIN") && text.find('\0') != std::string_view::npos)
    return file.fault(
        "has binary data or UTF-16 in addition to its PEM text: convert that part to plain PEM text");
  constexpr std::string_view begin = "-----BEGIN CERTIFICATE";
  std::size_t number = 1;
  for (std::size_t at = 0; at < text.size(); ++number) {
    const std::string_view line = text.substr(at, text.find('\n', at) - at);
    at += line.size() + 1;
    if (line.starts_with('#') || !has(line.substr(line.starts_with(begin) ? 1 : 0), begin)) continue;
    return file.fault("has something before " + std::string(begin) + " in line " + std::to_string(number) +
                      ": start the certificate on a line of its own, and don't indent its lines");
  }
  return {};
}

result<std::vector<owned<X509>>> parse_certificates(const file_name& file, const std::string& text) {
  if (failure wrong = check_nothing_is_passed_over(file, text)) return wrong;
  const owned<BIO> in = reader_of(text);
  std::vector<owned<X509>> all;
  ERR_clear_error();
  while (owned<X509> next{PEM_read_bio_X509_AUX(in.get(), nullptr, no_passphrase, nullptr)})
    all.push_back(std::move(next));
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string reason = take_error();
  if (!at_end) return file.fault("is damaged or truncated (" + reason + "): copy it again");
  if (all.empty()) return not_found(file, text, "x509");
  return {std::move(all)};
}

result<owned<EVP_PKEY>> parse_key(const file_name& file, const std::string& text) {
  bool encrypted = false;
  owned<EVP_PKEY> key(PEM_read_bio_PrivateKey(reader_of(text).get(), nullptr, no_passphrase, &encrypted));
  ERR_clear_error();
  if (key) return {std::move(key)};
  if (!encrypted) return not_found(file, text, "pkey");
  return file.fault(
      "is encrypted: remove the passphrase (`openssl pkey -in FILE -out NEW`), and make the new file "
      "readable only by this user");
}

result<owned<SSL_CTX>> make_context() {
  ERR_clear_error();
  owned<SSL_CTX> context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const c = context.get();
  // AES-128 is the fastest where processors have instructions for it, and as strong as the keys.
  if (!c || SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION) != 1 ||
      SSL_CTX_set_max_proto_version(c, 0) != 1 ||
      SSL_CTX_set_ciphersuites(
          c, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") != 1)
    return failure(errc::bad_option,
                   "OpenSSL can't enable TLS 1.3 (" + take_error() +
                       "): check the providers in openssl.cnf, or in the file that OPENSSL_CONF points to");
  SSL_CTX_set_security_level(c, std::max(SSL_CTX_get_security_level(c), 2));  // RSA from 2,048 bits, no SHA-1
  // SSL_VERIFY_PEER alone would let in whoever shows no certificate.
  SSL_CTX_set_verify(c, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_cert_verify_callback(c, verify_for_channel, nullptr);
  SSL_CTX_set_max_cert_list(c, max_chain_bytes);
  // A resumed session would skip the check of the certificate, which may be trusted no longer.
  SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(c, 0);
  SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // An intermediate authority in the file is trusted as it stands, without its root.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(c), X509_V_FLAG_PARTIAL_CHAIN);
  return {std::move(context)};
}

// OpenSSL takes keys and chains that TLS 1.3 or its own configuration don't allow, and fails only in a
// handshake, with words that blame the peer. So the certificate meets itself once. Empty: that went well.
std::string try_handshake(SSL_CTX* context) {
  const owned<SSL> dials = made(SSL_new(context)), accepts = made(SSL_new(context));
  BIO *one = nullptr, *other = nullptr;
  if (BIO_new_bio_pair(&one, 2 * max_chain_bytes, &other, 2 * max_chain_bytes) != 1) throw std::bad_alloc();
  SSL_set_bio(dials.get(), one, one);
  SSL_set_bio(accepts.get(), other, other);
  for (SSL* side : {dials.get(), accepts.get()}) SSL_set_verify(side, SSL_VERIFY_NONE, nullptr);
  SSL_set_connect_state(dials.get());
  SSL_set_accept_state(accepts.get());
  ERR_clear_error();
  for (int flight = 0; flight < 8; ++flight) {
    SSL* const side = flight % 2 == 0 ? dials.get() : accepts.get();
    const int outcome = SSL_do_handshake(side);
    if (outcome == 1 && side == accepts.get()) return {};
    if (outcome != 1 && SSL_get_error(side, outcome) == SSL_ERROR_SSL) break;
  }
  return take_error();
}

std::string wanted_keys(const SSL_CTX* context) {
  const int level = SSL_CTX_get_security_level(context);
  if (level > 2)
    return "openssl.cnf asks for security level " + std::to_string(level) +
           ", so issue a certificate with a longer key";
  return "issue a certificate that is signed with SHA-256. Its key must be ECDSA (P-256, P-384 or P-521), "
         "Ed25519 or RSA (at least 2,048 bits)";
}

// A member dials and accepts; a client only dials.
result<verified> verify_own(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  X509* const own = SSL_CTX_get0_certificate(context);
  result<verified> found = verify(context, own, chain, security::side::dials);
  if (found && found->who.may_be_member()) return verify(context, own, chain, security::side::accepts);
  return found;
}

}  // namespace

std::string file_contents::digest() const {
  const openssl_use use;
  if (!use) return {};
  std::string all;
  for (const std::string* text : {&certificate, &key, &authority, &secrets}) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> one{};
    unsigned size = 0;
    // The files then count as changed, and make_credentials() reports what OpenSSL lacks.
    if (EVP_Digest(text->data(), text->size(), one.data(), &size, EVP_sha256(), nullptr) != 1) return {};
    all.append(one.begin(), one.begin() + size);
  }
  return all;
}

std::string secret_source(const tls_options& options) {
  return options.secret_file.empty() ? "CONFMAN_SECRET (tls_options.secret)"
                                     : "the secret file '" + options.secret_file + "'";
}

std::string exposure_of([[maybe_unused]] const tls_options& options) {
#if defined(_WIN32)
  return {};
#else
  namespace fs = std::filesystem;
  const bool is_secret = !options.secret_file.empty();
  const std::string& given = is_secret ? options.secret_file : options.key;
  if (given.empty()) return {};
  std::error_code unknown;
  const auto grants = [&unknown](const fs::path& path, fs::perms wanted) {
    return (fs::status(path, unknown).permissions() & wanted) != fs::perms::none && !unknown;
  };
  fs::path path = fs::canonical(given, unknown);
  if (unknown || !grants(path, fs::perms::others_read)) return {};
  // Kubernetes and Compose mount a container's secrets read-only, and readable for all of its users.
  struct statvfs mount {};
  if (::statvfs(path.c_str(), &mount) != 0 || (mount.f_flag & ST_RDONLY) != 0) return {};
  while (path.has_relative_path())
    if (!grants(path = path.parent_path(), fs::perms::others_exec)) return {};
  return std::string("every user of this machine can read the ") + (is_secret ? "secret" : "key") +
         " file '" + given + "', and so act as this process: run `chmod o-r` on it";
#endif
}

result<file_contents> read_files(const tls_options& paths) {
  file_contents files;
  files.secrets = paths.secret;
  if (!paths.secret_file.empty())
    if (failure f = read_file({"secret", paths.secret_file}, files.secrets)) return f;
  if (!files.secrets.empty()) return {std::move(files)};
  if (failure f = read_file({"certificate", paths.certificate}, files.certificate)) return f;
  if (failure f = read_file({"key", paths.key}, files.key)) return f;
  if (failure f = read_file({"authority", paths.authority}, files.authority)) return f;
  return {std::move(files)};
}

result<std::shared_ptr<const credentials>> make_credentials(const file_contents& given,
                                                            const tls_options& paths) {
  const openssl_use use;
  if (!use) return openssl_use::refusal(errc::bad_option);
  const result<file_contents> derived =
      given.secrets.empty() ? file_contents() : derive_files(given.secrets, secret_source(paths));
  if (!derived) return derived.error();
  const file_contents& files = given.secrets.empty() ? given : *derived;
  const file_name certificate_file{"certificate", paths.certificate}, key_file{"key", paths.key};
  // First: where OpenSSL lacks its algorithms, good files would seem damaged.
  result<owned<SSL_CTX>> empty = make_context();
  if (!empty) return empty.error();
  owned<SSL_CTX> context = *std::move(empty);
  const auto chain = parse_certificates(certificate_file, files.certificate);
  if (!chain) return chain.error();
  const auto key = parse_key(key_file, files.key);
  if (!key) return key.error();
  const auto authorities = parse_certificates({"authority", paths.authority}, files.authority);
  if (!authorities) return authorities.error();

  // The key says which is the own one: people join the files in either order.
  const auto own = std::find_if(chain->begin(), chain->end(), [&](const owned<X509>& one) {
    return X509_check_private_key(one.get(), key->get()) == 1;
  });
  ERR_clear_error();
  if (own == chain->end())
    return key_file.fault("does not match the certificate in '" + paths.certificate +
                          "': install a matching certificate and key");

  bool taken = SSL_CTX_use_certificate(context.get(), own->get()) == 1 &&
               SSL_CTX_use_PrivateKey(context.get(), key->get()) == 1;
  for (const owned<X509>& one : *chain)
    taken = taken && (one == *own || SSL_CTX_add1_chain_cert(context.get(), one.get()) == 1);
  if (!taken)
    return certificate_file.fault("can't be used (" + take_error() + "): " + wanted_keys(context.get()));
  for (const owned<X509>& one : *authorities)
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), one.get()) != 1) throw std::bad_alloc();

  const result<verified> found = verify_own(context.get());
  if (!found)
    return failure(errc::bad_certificate, "'" + paths.certificate + "', checked against '" + paths.authority +
                                              "': the certificate " + found.error().what);
  if (const std::string why = try_handshake(context.get()); !why.empty())
    return certificate_file.fault("can't be used for TLS 1.3 (" + why + "): " + wanted_keys(context.get()) +
                                  ". Also check that the certificates in this file total at most 32 KiB, and "
                                  "that openssl.cnf allows TLS 1.3 and this kind of key");
  return std::make_shared<const credentials>(
      credentials{std::move(context), *found, files.authority, given.digest()});
}

}  // namespace confman::detail::tls
