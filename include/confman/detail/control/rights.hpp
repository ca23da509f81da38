// A member passes the permissions of a caller with each request and each write.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "confman/detail/base/error_text.hpp"
#include "confman/error.hpp"

namespace confman::detail::control {

// The default is a caller without any limit.
struct rights {
  // An empty function allows every key.
  std::function<bool(std::string_view key)> reads{}, writes{};
  bool administer = true;
  bool declare = true;
  std::string actor{};              // If it is set, it replaces the actor that a request names.
  std::string role{};               // It is empty for a client without a certificate.
  std::string declare_below = "/";  // It ends in '/'.

  [[nodiscard]] bool may_read(std::string_view key) const { return !reads || reads(key); }
  [[nodiscard]] bool may_write(std::string_view key) const { return !writes || writes(key); }
};

// Returns the error for a role that may not do `what`, which needs the permission `field` of client_role.
[[nodiscard]] inline failure denial(const std::string& role, const std::string& what,
                                    const std::string& field) {
  if (role.empty())
    return {errc::not_allowed, "a client without a certificate may not " + what +
                                   "; use a certificate, or grant the permission in the members' " +
                                   words_for("options.clients.plain", "options.clients.plain->" + field)};
  return {errc::not_allowed,
          "role " + detail::quoted(role) + " may not " + what +
              "; use another certificate, or grant the permission in the members' " +
              words_for("options.clients.roles", "options.clients.roles[\"" + role + "\"]." + field)};
}

}  // namespace confman::detail::control
