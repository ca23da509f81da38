// Parses and verifies certificates.
#pragma once

#include <cstdint>
#include <string>

#include "confman/error.hpp"
#include "confman/transport/security.hpp"
#include "openssl.hpp"

namespace confman::detail::tls {

// In seconds since 1970.
struct validity {
  std::int64_t from = 0;
  std::int64_t until = 0;
};

struct verified {
  tls_identity who;
  validity own;
  validity authority;      // that of the first CA in its chain to expire
  std::uint64_t root = 0;  // It identifies the key of the chain's trusted CA, for reports only.
};

// Runs a verification that is set up, and reads the name. On failure `check` has an error, of which OpenSSL
// makes its alert. Errors: bad_certificate, with a text that goes on after "the certificate ".
[[nodiscard]] result<verified> verify(X509_STORE_CTX* check);
// The same from the start, with the authorities and the demands of `context`. `chain` may be null.
// `shown_by`: the side of a connection that the certificate has to be good for.
[[nodiscard]] result<verified> verify(SSL_CTX* context, X509* certificate, STACK_OF(X509) * chain,
                                      security::side shown_by);

// "2031-05-17 08:00:00 UTC"
[[nodiscard]] std::string date_text(std::int64_t seconds);

}  // namespace confman::detail::tls
