// Owning pointers for OpenSSL's objects.
#pragma once

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <new>
#include <string>

namespace confman::detail::tls {

struct openssl_free {
  void operator()(BIO* p) const noexcept { BIO_free(p); }
  void operator()(EVP_PKEY* p) const noexcept { EVP_PKEY_free(p); }
  void operator()(GENERAL_NAMES* p) const noexcept { GENERAL_NAMES_free(p); }
  void operator()(SSL* p) const noexcept { SSL_free(p); }
  void operator()(SSL_CTX* p) const noexcept { SSL_CTX_free(p); }
  void operator()(X509* p) const noexcept { X509_free(p); }
  void operator()(X509_STORE_CTX* p) const noexcept { X509_STORE_CTX_free(p); }
};
template <class T>
using owned = std::unique_ptr<T, openssl_free>;

// For what OpenSSL fails to make only without memory.
template <class T>
[[nodiscard]] owned<T> made(T* object) {
  if (!object) throw std::bad_alloc();
  return owned<T>(object);
}

// Returns the cause of this thread's last failure. Clears the error queue, which the application may use.
[[nodiscard]] inline std::string take_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason ? reason : "no reason given";
}

}  // namespace confman::detail::tls
