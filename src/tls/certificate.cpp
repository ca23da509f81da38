#include "certificate.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <optional>
#include <string_view>
#include <vector>

#include "confman/detail/base/text.hpp"
#include "confman/detail/platform/utc.hpp"
#include "secret.hpp"

namespace confman::detail::tls {
namespace {

constexpr std::string_view scheme = "confman://";
constexpr std::size_t max_part_bytes = 128;
constexpr const char* wanted_names =
    "URI:confman://CLUSTER/member/ID or URI:confman://CLUSTER/client/ROLE[/NAME] as its subject alternative "
    "name. A member's host name may replace its ID";

// The comparison ignores case.
bool has_scheme(std::string_view uri) {
  return confman::detail::equal_in_any_case(uri.substr(0, scheme.size()), scheme);
}

// A stranger's text, fit for a log line.
std::string shown(std::string_view text) {
  return confman::detail::one_line(std::string(text), 200);
}

std::optional<std::string> decode_part(std::string_view text) {
  std::string part;
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      const char* digits = text.data() + i + 1;
      if (i + 2 >= text.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
        return std::nullopt;
      i += 2;
    }
    if (byte < ' ' || byte == 0x7F) return std::nullopt;
    part += static_cast<char>(byte);
  }
  if (part.empty() || part.size() > max_part_bytes) return std::nullopt;
  return part;
}

// A mistyped id, such as "0" or "1x", must not become a host.
bool is_host_name(const std::string& text) {
  return text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos &&
         ((text[0] >= 'a' && text[0] <= 'z') ||
          (std::count(text.begin(), text.end(), '.') > 1 && text[0] != '.'));
}

// `path`: what follows the scheme. Only the CA of a secret may name a holder of that secret.
std::optional<tls_identity> parse_name(std::string_view path, bool of_secret) {
  if (of_secret && path == "*/secret") return tls_identity{.cluster = "*", .holds_secret = true};
  std::vector<std::string> parts;
  for (std::size_t begin = 0; begin <= path.size();) {
    const std::size_t end = std::min(path.find('/', begin), path.size());
    std::optional<std::string> part = decode_part(path.substr(begin, end - begin));
    if (!part || parts.size() == 4) return std::nullopt;
    parts.push_back(*std::move(part));
    begin = end + 1;
  }
  if (parts.size() < 3) return std::nullopt;
  tls_identity who;
  who.cluster = parts[0];
  if (parts[1] == "client") {
    who.role = parts[2];
    if (parts.size() == 4) who.name = parts[3];
    return who;
  }
  std::uint64_t id = 0;
  const char* const last = parts[2].data() + parts[2].size();
  if (parts[1] != "member" || parts.size() != 3) return std::nullopt;
  if (is_host_name(lower_case(parts[2])))
    who.host = lower_case(parts[2]);
  else if (std::from_chars(parts[2].data(), last, id).ptr == last)
    who.member = node_id(id);
  return who.may_be_member() ? std::optional(who) : std::nullopt;
}

result<tls_identity> name_in(X509* certificate) {
  const owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string_view> ours;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                static_cast<std::size_t>(ASN1_STRING_length(uri)));
    if (has_scheme(text)) ours.push_back(text);
  }
  if (ours.empty())
    return failure(
        errc::bad_certificate,
        std::string("names no member or client identity: issue a certificate with ") + wanted_names);
  if (ours.size() > 1)
    return failure(errc::bad_certificate,
                   "has several names, " + shown(ours[0]) + " and " + shown(ours[1]) +
                       ": only one confman name is allowed, so issue a certificate for each name");
  if (std::optional<tls_identity> who = parse_name(ours[0].substr(scheme.size()),
                                                   is_authority_of_secret(X509_get_issuer_name(certificate))))
    return *std::move(who);
  return failure(errc::bad_certificate,
                 "has the invalid name " + shown(ours[0]) + ": issue a certificate with " + wanted_names +
                     ". ID must be 1 or more, and CLUSTER, ROLE and NAME must each have 1 to 128 bytes");
}

std::int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? utc_seconds(parts) : 0;
}

validity validity_of(const X509* certificate) {
  return {seconds_of(X509_get0_notBefore(certificate)), seconds_of(X509_get0_notAfter(certificate))};
}

std::string text_of(const X509_NAME* name) {
  std::array<char, 256> text{};
  return "'" + shown(X509_NAME_oneline(name, text.data(), text.size()) ? text.data() : "") + "'";
}

std::string why_not(X509_STORE_CTX* check) {
  const int error = X509_STORE_CTX_get_error(check);
  const X509* at = X509_STORE_CTX_get_current_cert(check);
  if (!at) at = X509_STORE_CTX_get0_cert(check);
  const std::string which = X509_STORE_CTX_get_error_depth(check) == 0
                                ? ""
                                : "was issued by the CA " + text_of(X509_get_subject_name(at)) + ", which ";
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return which + "expired on " + date_text(validity_of(at).until) +
             ": renew it, or correct this machine's clock";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return which + "is not valid before " + date_text(validity_of(at).from) +
             ": wait, or correct the clock of this machine or of the machine that issued the certificate";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      if (is_authority_of_secret(X509_get_issuer_name(at)))
        return "comes from a secret that is not trusted here (" + text_of(X509_get_issuer_name(at)) +
               "): one side has a wrong or retired secret, so give both the cluster's current one";
      return "was issued by the CA " + text_of(X509_get_issuer_name(at)) +
             ", which is not trusted here: use a certificate from the cluster's CA, or add the issuing CA to "
             "the CA file";
    case X509_V_ERR_INVALID_PURPOSE:
      return which +
             "is not meant for this use: a member's certificate needs the extended key usages serverAuth and "
             "clientAuth, and a client's needs clientAuth. If keyUsage is set, it must include "
             "digitalSignature";
    default:
      return which + "can't be used (" + X509_verify_cert_error_string(error) + "): issue a new certificate";
  }
}

// A CA that was renewed with its old key may be trusted twice. OpenSSL takes the first valid copy, but the
// chain stays valid as long as the last one.
validity validity_of_root(X509_STORE_CTX* check, X509* root, X509* subject) {
  validity longest = validity_of(root);
  STACK_OF(X509)* const namesakes = X509_STORE_CTX_get1_certs(check, X509_get_subject_name(root));
  for (int i = 0; i < sk_X509_num(namesakes); ++i) {
    X509* const issuer = sk_X509_value(namesakes, i);
    const validity its = validity_of(issuer);
    if (its.until > longest.until && its.from <= std::time(nullptr) && X509_check_ca(issuer) != 0 &&
        X509_check_issued(issuer, subject) == X509_V_OK &&
        EVP_PKEY_eq(X509_get0_pubkey(issuer), X509_get0_pubkey(root)) == 1)
      longest = its;
  }
  sk_X509_pop_free(namesakes, X509_free);
  return longest;
}

}  // namespace

result<verified> verify(X509_STORE_CTX* check) {
  const bool valid = X509_verify_cert(check) == 1;
  X509* const certificate = X509_STORE_CTX_get0_cert(check);
  const result<tls_identity> who = name_in(certificate);
  if (!valid)
    return failure(errc::bad_certificate,
                   (who && !who->holds_secret ? "for " + to_string(*who) + " " : "") + why_not(check));
  if (!who) {
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
    return who.error();
  }
  STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check);
  const int last = sk_X509_num(chain) - 1;
  X509* const root = sk_X509_value(chain, last);
  verified found{
      *who, validity_of(certificate),
      last == 0 ? validity_of(root) : validity_of_root(check, root, sk_X509_value(chain, last - 1))};
  if (unsigned char digest[EVP_MAX_MD_SIZE]; X509_pubkey_digest(root, EVP_sha256(), digest, nullptr) == 1)
    for (int i = 0; i < 8; ++i) found.root = found.root << 8 | digest[i];
  for (int i = 1; i < last; ++i)
    if (const validity one = validity_of(sk_X509_value(chain, i)); one.until < found.authority.until)
      found.authority = one;
  return found;
}

result<verified> verify(SSL_CTX* context, X509* certificate, STACK_OF(X509) * chain,
                        security::side shown_by) {
  const auto check = made(X509_STORE_CTX_new());
  if (X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), certificate, chain) != 1 ||
      X509_STORE_CTX_set_default(check.get(),
                                 shown_by == security::side::dials ? "ssl_client" : "ssl_server") != 1)
    throw std::bad_alloc();
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()),
                                   SSL_CTX_get_security_level(context));
  result<verified> found = verify(check.get());
  ERR_clear_error();
  return found;
}

std::string date_text(std::int64_t seconds) {
  return utc_text(seconds, "%Y-%m-%d %H:%M:%S UTC").value_or("an impossible date");
}

}  // namespace confman::detail::tls
