// TLS for members and clients, by OpenSSL. Link confman::tls (option CONFMAN_TLS); docs/operate/security.md.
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

// A program that doesn't link confman::tls gets the remedy with the linker's error, as a part of the name:
// undefined reference to `confman::load_tls[abi:link_confman_tls](...)'
#if defined(__GNUC__)
#define CONFMAN_IN_TLS_LIBRARY [[gnu::abi_tag("link_confman_tls")]]
#else
#define CONFMAN_IN_TLS_LIBRARY
#endif

namespace confman {

// The files that load_tls() reads, and how they are looked after.
struct tls_options {
  // Paths of PEM files, relative to the working directory at the time of load_tls(). Two or all may be the
  // same file.
  std::string certificate{};  // this member's or client's, then those of intermediate authorities
  std::string key{};          // its private key, without a passphrase
  std::string authority{};    // the certificates of all authorities that are trusted; the system's are not

  // Of a member whose cluster changes over from plain text. A client always speaks TLS.
  tls_stage stage = tls_stage::only;
  // So often a thread of its own looks whether the files have changed, and whether the certificate expires
  // soon. 0: there is no such thread, and only security::reload() does both.
  std::chrono::milliseconds check_interval{10'000};
  // A daily warning begins so long before the certificate or its authority expires, or in the last quarter of
  // its life if that is shorter.
  std::chrono::seconds warn_before = std::chrono::hours(14 * 24);
};

// Reads and checks the three files, for options.tls of a member or of a client: the certificate says which.
// The result's reload() reads them again. Several clients may share it. Blocks for the disk; any thread.
// Errors: bad_certificate (a file is unreadable, no PEM, or encrypted; the key isn't the certificate's; the
// certificate is not valid now, is not from one of the authorities, or names no member or client); bad_option
// (a path is empty, a time is negative, check_interval is more than a day).
[[nodiscard]] CONFMAN_IN_TLS_LIBRARY result<std::shared_ptr<security>> load_tls(tls_options options);

// "accept", "dial" or "only", for flags and configuration files. Errors: bad_option.
[[nodiscard]] CONFMAN_IN_TLS_LIBRARY result<tls_stage> parse_tls_stage(std::string_view text);

}  // namespace confman
