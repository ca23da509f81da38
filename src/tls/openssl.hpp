// This header has owning pointers for OpenSSL's objects, and a guard for calls during the process's exit.
#pragma once

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <new>
#include <string>

#include "confman/error.hpp"

namespace confman::detail::tls {

// Initializes OpenSSL, and returns whether that worked. Any thread may call it, any number of times.
[[nodiscard]] bool start_openssl();

// If the application has used OpenSSL before start_openssl(), exit() frees OpenSSL's tables while confman's
// threads still run. So OpenSSL may only be called while an object of this class exists and is true. The
// cleanup and fork() wait for these objects, so they must not exist during a call of the application.
class openssl_use {
 public:
  openssl_use() noexcept;
  openssl_use(const openssl_use&) = delete;
  openssl_use& operator=(const openssl_use&) = delete;
  ~openssl_use();
  explicit operator bool() const noexcept { return is_allowed_; }

  // Returns the error to report if the object is false.
  [[nodiscard]] static failure refusal(errc code);

 private:
  bool is_allowed_;
};

struct openssl_free {
  template <class T>
  void operator()(T* object) const noexcept {
    if (const openssl_use use; use) destroy(object);
  }

 private:
  static void destroy(BIO* p) noexcept { BIO_free(p); }
  static void destroy(EVP_PKEY* p) noexcept { EVP_PKEY_free(p); }
  static void destroy(EVP_PKEY_CTX* p) noexcept { EVP_PKEY_CTX_free(p); }
  static void destroy(GENERAL_NAMES* p) noexcept { GENERAL_NAMES_free(p); }
  static void destroy(SSL* p) noexcept { SSL_free(p); }
  static void destroy(SSL_CTX* p) noexcept { SSL_CTX_free(p); }
  static void destroy(X509* p) noexcept { X509_free(p); }
  static void destroy(X509_EXTENSION* p) noexcept { X509_EXTENSION_free(p); }
  static void destroy(X509_NAME* p) noexcept { X509_NAME_free(p); }
  static void destroy(X509_STORE_CTX* p) noexcept { X509_STORE_CTX_free(p); }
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
