// These functions decide which cluster a command reaches, and with which credentials.
#pragma once

#include <functional>

#include "confman/api/client/options.hpp"
#include "confman/detail/startup/given_options.hpp"
#include "invocation.hpp"

namespace confman::cli {

// Returns the options that a server would have here, with the command's own flags on top.
[[nodiscard]] detail::startup::given_options server_options(const invocation& asked);

// Adds the secret, and without an address also the members and credentials of server_options().
void use_environment(invocation& asked);

[[nodiscard]] inline bool has_secret(const invocation& asked) {
  return !asked.secret.empty() || asked.has("secret-file");
}

// The class `cluster` describes on_unserved().
[[nodiscard]] client_options options_of(const invocation& asked,
                                        const std::function<void()>& on_unserved = {});

}  // namespace confman::cli
