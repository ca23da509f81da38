// Loads the certificates of the set "tls". Its keys are public: they are for tests only.
#pragma once

#include <confman/options.hpp>
#include <confman/tls.hpp>
#include <memory>
#include <string>

#include "../api/job.hpp"

inline std::shared_ptr<confman::security> load_certificate(const std::string& set, const std::string& stem) {
  const std::string folder = set + "/test-only-certificates/";
  const auto loaded = confman::load_tls({folder + stem + ".crt", folder + stem + ".key", folder + "ca.crt"});
  if (!loaded) job::fail(stem + ": " + loaded.error().what);
  return *loaded;
}

inline void use_certificates(confman::options& o, const std::string& set) {
  o.tls = load_certificate(set, "member-" + std::to_string(o.self));
  o.clients.roles = {{"admin", confman::client_role::everything()}, {"reader", {.read = {"/app"}}}};
}
