// This header adds TLS for members and clients, using OpenSSL. Link confman::tls (CONFMAN_TLS); see
// docs/operate/security.md.
//
//   auto tls = confman::load_tls({"member-1.crt", "member-1.key", "ca.crt"});
//   if (!tls) return complain(tls.error().what);
//   options.tls = *tls;
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "confman/error.hpp"
#include "confman/transport/security.hpp"

// The ABI tag makes the linker's error name the library that a program has not linked:
// undefined reference to `confman::load_tls[abi:link_confman_tls](...)'
#if defined(__GNUC__)
#define CONFMAN_IN_TLS_LIBRARY [[gnu::abi_tag("link_confman_tls")]]
#else
#define CONFMAN_IN_TLS_LIBRARY
#endif

namespace confman {

// The tls_options name the files that load_tls() reads, and say how it monitors them.
struct tls_options {
  // These paths name PEM files, and may all name one file. load_tls() resolves relative paths when called.
  std::string certificate{};  // The file holds the member's or client's certificate, then intermediate CAs.
  std::string key{};          // The file holds the private key, without a passphrase.
  std::string authority{};    // The file holds all trusted CA certificates. System CAs are not trusted.

  // A member passes through the stages while its cluster migrates from plain text. A client always uses TLS.
  tls_stage stage = tls_stage::only;
  // At this interval, a background thread checks whether the files have changed or the certificate
  // expires soon. With 0 there is no thread, and only security::reload() makes these checks.
  std::chrono::milliseconds check_interval{10'000};
  // A daily warning begins this long before the certificate or its CA expires, or in the last quarter of its
  // validity period if that is shorter.
  std::chrono::seconds warn_before = std::chrono::hours(14 * 24);

  // Set `secret` or `secret_file` instead of `certificate`, `key` and `authority`. The value or the file has
  // secrets from `confman secret`, separated by commas or white space. This process identifies itself with
  // the first secret, and trusts all of them. A holder of a secret may be any member, and has every
  // permission as a client. The process monitors `secret_file` for changes.
  std::string secret{};
  std::string secret_file{};
};

// Reads and verifies the three files or the secret, and returns the value for `options.tls`. The certificate
// determines whether it serves a member or a client; several clients may share it. Its reload() reads the
// files again.
// Threads: any thread may call it; it blocks on disk I/O. Errors: bad_certificate (a file is unreadable,
// encrypted or not PEM; the key does not match; the certificate is not valid now, is not from a trusted CA,
// or names no member or client; a secret is mistyped or a passphrase); bad_option (a path is empty, a secret
// is combined with other credentials, a duration is negative, or check_interval exceeds a day).
// If your program has used OpenSSL before the first call, exit() shuts OpenSSL down before it destroys older
// static objects. Connections fail from then on, so such an object's map cannot transfer its leadership. A
// shared library that calls this function is never unloaded.
[[nodiscard]] CONFMAN_IN_TLS_LIBRARY result<std::shared_ptr<security>> load_tls(tls_options options);

// Parses "accept", "dial" or "only" from a flag or a configuration file. Errors: bad_option.
[[nodiscard]] CONFMAN_IN_TLS_LIBRARY result<tls_stage> parse_tls_stage(std::string_view text);

namespace detail::tls {

// The command line uses these two functions. Errors: those of load_tls().

// Returns a new random secret.
[[nodiscard]] result<std::string> make_secret();
// Returns PEM text with a client's new certificate, its key, and the CAs of all secrets in `from`. `who` has
// the role and the name. With `relays`, the certificate may also serve other readers.
[[nodiscard]] result<std::string> issue_certificate(const tls_options& from, const tls_identity& who,
                                                    std::chrono::seconds lifetime, bool relays);

}  // namespace detail::tls

}  // namespace confman
