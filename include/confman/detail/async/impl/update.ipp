#pragma once

#include "confman/api/map/limits.hpp"
#include "confman/detail/async/update.hpp"

namespace confman::detail {

CONFMAN_DECL failure explain_update(std::string_view key, std::error_code code) {
  if (failure impossible = validate_key(key)) return impossible;
  const std::string why =
      code == errc::compare_failed
          ? worded(
                "other writers changed the key during every attempt, until [[options.request_timeout]] "
                "expired; retry, or reduce the number of concurrent writers")
          : code.message();
  return {code, "update of key " + quoted(key) + ": " + why};
}

}  // namespace confman::detail
