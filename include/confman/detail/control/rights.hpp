// A member passes the permissions of a caller with each request and each write.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace confman::detail::control {

// The default is a caller without any limit.
struct rights {
  // An empty function allows every key.
  std::function<bool(std::string_view key)> reads{}, writes{};
  bool administer = true;
  bool declare = true;
  std::string actor{};  // If it is set, it replaces the actor that a request names.

  [[nodiscard]] bool may_read(std::string_view key) const { return !reads || reads(key); }
  [[nodiscard]] bool may_write(std::string_view key) const { return !writes || writes(key); }
};

}  // namespace confman::detail::control
