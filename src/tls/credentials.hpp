// The certificate, key and CAs, read from their files and verified.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "certificate.hpp"
#include "confman/tls.hpp"
#include "openssl.hpp"

namespace confman::detail::tls {

// What the files held at one moment.
struct file_contents {
  file_contents() = default;
  file_contents(file_contents&&) = default;
  ~file_contents() {
    OPENSSL_cleanse(key.data(), key.size());
    OPENSSL_cleanse(secrets.data(), secrets.size());
  }

  // Differs if any of the files does.
  [[nodiscard]] std::string digest() const;

  std::string certificate, key, authority;
  std::string secrets;  // If it is set, the others are empty.
};

// Returns how messages call the secret of these options.
[[nodiscard]] std::string secret_source(const tls_options& options);

// Returns a warning if every user of this machine can read the secret or the key, and otherwise nothing.
[[nodiscard]] std::string exposure_of(const tls_options& options);

// Errors: bad_certificate.
[[nodiscard]] result<file_contents> read_files(const tls_options& paths);

// Never changes; any thread.
struct credentials {
  owned<SSL_CTX> context;
  verified own;
  std::string authorities;  // the file's text
  std::string digest;       // of the files
};

// `paths`: for messages. Errors: bad_certificate; bad_option (OpenSSL is set up without its algorithms).
[[nodiscard]] result<std::shared_ptr<const credentials>> make_credentials(const file_contents& given,
                                                                          const tls_options& paths);

// The credentials of this moment. Channels share it, to notice that the authorities have changed. Any thread.
class current_credentials {
 public:
  explicit current_credentials(std::shared_ptr<const credentials> first) : now_(std::move(first)) {}

  [[nodiscard]] std::shared_ptr<const credentials> get() const {
    const std::lock_guard lock(mutex_);
    return now_;
  }
  void replace(std::shared_ptr<const credentials> next) {
    const std::lock_guard lock(mutex_);
    now_.swap(next);
    if (now_->authorities != next->authorities) ++trust_changes_;
  }
  // Read it before get(): then no change is missed.
  [[nodiscard]] std::uint64_t trust_changes() const noexcept { return trust_changes_; }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const credentials> now_;
  std::atomic<std::uint64_t> trust_changes_{0};
};

}  // namespace confman::detail::tls
