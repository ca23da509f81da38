// nearest_name finds the key or field that somebody probably meant.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/config.hpp"

namespace confman::detail {

// Returns how many typing errors a name may have and still resemble another. A short name allows fewer,
// because it would otherwise resemble unrelated names.
[[nodiscard]] CONFMAN_DECL std::size_t typing_errors_in(std::string_view name);

// An edit inserts, deletes or replaces a character, or swaps two. Letter case, '_', '-' and spaces are
// ignored.
class nearest_name {
 public:
  static constexpr std::size_t any_edits = 32;  // A name that needs more would not help anybody.

  // Names that need more than `max_edits` edits are never the nearest.
  CONFMAN_DECL explicit nearest_name(std::string_view given, std::size_t max_edits = any_edits);

  // Returns whether `name` is nearer than all earlier ones.
  CONFMAN_DECL bool consider(std::string_view name);
  // Returns the nearest name, or "".
  [[nodiscard]] const std::string& name() const noexcept { return name_; }
  // Returns about how many characters have been compared, so that a caller can limit its time.
  [[nodiscard]] std::size_t work() const noexcept { return work_; }

 private:
  // Returns the number of edits, or at least `bound_` if there are that many.
  [[nodiscard]] CONFMAN_DECL std::size_t edits(std::string_view one, std::string_view other);

  std::string given_, name_;
  std::size_t bound_;  // A nearer name needs fewer edits than this.
  std::size_t work_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/value_names.ipp"
#endif
