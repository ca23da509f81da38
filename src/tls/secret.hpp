// A secret determines a CA, which issues certificates in memory. docs/format/permissions.md specifies both.
#pragma once

#include <string_view>

#include "credentials.hpp"

namespace confman::detail::tls {

// Returns whether a secret has determined this CA.
[[nodiscard]] bool is_authority_of_secret(const X509_NAME* subject);

// Returns a new certificate for a holder of the secrets in `text`. `source` begins each message.
// Errors: bad_certificate.
[[nodiscard]] result<file_contents> derive_files(std::string_view text, const std::string& source);

}  // namespace confman::detail::tls
