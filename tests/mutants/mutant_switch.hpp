// In the copy of the library that instrument.py writes: CONFMAN_MUTANT(name) is whether this process breaks
// that rule. The environment variable of the same name says which it is.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <type_traits>

namespace mutants {

enum class id : unsigned short {
  none,
#define MUTANT(name) name,
#include "mutant_names.inc"
#undef MUTANT
};

inline constexpr const char* names[] = {
    "none",
#define MUTANT(name) #name,
#include "mutant_names.inc"
#undef MUTANT
};

// An unknown name ends the process.
[[nodiscard]] inline id from_environment() {
  const char* const wanted = std::getenv("CONFMAN_MUTANT");
  if (wanted == nullptr || *wanted == '\0') return id::none;
  for (std::size_t i = 0; i < std::size(names); ++i)
    if (std::strcmp(names[i], wanted) == 0) return static_cast<id>(i);
  std::fprintf(stderr, "CONFMAN_MUTANT: there is no mutant called %s\n", wanted);
  std::_Exit(2);
}

inline const id chosen = from_environment();

[[nodiscard]] constexpr bool active(id one) noexcept {
  return !std::is_constant_evaluated() && one == chosen;
}

}  // namespace mutants

#define CONFMAN_MUTANT(name) (::mutants::active(::mutants::id::name))
