// Certificates for tests: good ones by the script that users have, and bad ones made of those.
#pragma once

#include <doctest/doctest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "confman/tls.hpp"
#include "net/net_harness.hpp"
#include "net/shell.hpp"

namespace confman::testing {

inline std::string text_in(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

inline void replace_file(const std::string& path, const std::string& text) {
  std::ofstream(path + ".part", std::ios::binary) << text;
  std::filesystem::rename(path + ".part", path);
}

class authority {
 public:
  // `who`: as the script takes them.
  explicit authority(const std::string& who = "1 2 3", const std::string& cluster = "test") {
    issue(who, cluster);
  }

  void issue(const std::string& who, const std::string& cluster = "test") const {
    run("'" MAKE_CERTIFICATES "' . '" + cluster + "' " + who);
  }
  // In the directory of the files.
  void run(const std::string& command) const {
    REQUIRE_MESSAGE(run_in_shell(directory_.path(), command), text_in(*this / "said"));
  }
  [[nodiscard]] std::string operator/(const std::string& name) const { return directory_ / name; }

  // For run() of another authority. The shell doesn't know the paths of Windows.
  [[nodiscard]] std::string beside(const std::string& name) const {
    const std::string own = directory_.path();
    return "../" + own.substr(own.find_last_of("/\\") + 1) + '/' + name;
  }

  // `stem`: "member-1", "client-admin". No thread looks at the files.
  [[nodiscard]] tls_options files(const std::string& stem) const {
    tls_options o{*this / (stem + ".crt"), *this / (stem + ".key"), *this / "ca.crt"};
    o.check_interval = {};
    return o;
  }
  [[nodiscard]] std::shared_ptr<security> member(std::uint64_t id, tls_stage stage = tls_stage::only) const {
    tls_options o = files("member-" + std::to_string(id));
    o.stage = stage;
    return load(o);
  }
  [[nodiscard]] std::shared_ptr<security> of(const std::string& stem) const { return load(files(stem)); }
  [[nodiscard]] static std::shared_ptr<security> load(const tls_options& o) {
    const auto loaded = load_tls(o);
    REQUIRE_MESSAGE(loaded, loaded.error().what);
    return *loaded;
  }

  // In seconds from now.
  void set_validity(const std::string& stem, long from, long until) const {
    alter(stem, [=](X509* c) {
      X509_gmtime_adj(X509_getm_notBefore(c), from);
      X509_gmtime_adj(X509_getm_notAfter(c), until);
    });
  }
  void set_end(const std::string& stem, const char* date) const {
    alter(stem, [=](X509* c) { REQUIRE(ASN1_TIME_set_string(X509_getm_notAfter(c), date) == 1); });
  }
  // `value`: as in openssl.cnf.
  void set_extension(const std::string& stem, int nid, const char* value) const {
    alter(stem, [=](X509* c) {
      X509_EXTENSION_free(X509_delete_ext(c, X509_get_ext_by_NID(c, nid, -1)));
      X509_EXTENSION* const other = X509V3_EXT_conf_nid(nullptr, nullptr, nid, value);
      REQUIRE(X509_add_ext(c, other, -1) == 1);
      X509_EXTENSION_free(other);
    });
  }

 private:
  void alter(const std::string& stem, const std::function<void(X509*)>& change) const {
    const auto open = [](const std::string& path, const char* mode) {
      return std::unique_ptr<BIO, int (*)(BIO*)>(BIO_new_file(path.c_str(), mode), BIO_free);
    };
    const std::string path = *this / (stem + ".crt");
    X509* const c = PEM_read_bio_X509(open(path, "r").get(), nullptr, nullptr, nullptr);
    EVP_PKEY* const key =
        PEM_read_bio_PrivateKey(open(*this / "ca.key", "r").get(), nullptr, nullptr, nullptr);
    REQUIRE((c && key));
    change(c);
    REQUIRE(X509_sign(c, key, EVP_sha256()) > 0);
    REQUIRE(PEM_write_bio_X509(open(path + ".part", "w").get(), c) == 1);
    std::filesystem::rename(path + ".part", path);
    EVP_PKEY_free(key);
    X509_free(c);
  }

  temporary_directory directory_{place_without_stalls()};  // some certificates last only seconds
};

// Events of any thread.
class event_log : public collected<event> {
 public:
  [[nodiscard]] std::vector<event> with(const std::string& part) const {
    std::vector<event> found;
    for (const event& e : all())
      if (e.what.find(part) != std::string::npos) found.push_back(e);
    return found;
  }
  [[nodiscard]] bool comes(const std::string& part) const { return gets(mentioning(part)); }
};

}  // namespace confman::testing
