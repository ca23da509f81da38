// A program that was compiled with other standard containers than the library would link and then crash. It
// calls a function whose name depends on the containers, so the linker's error names the cause instead.
#pragma once

#include "confman/config.hpp"

#if defined(_GLIBCXX_DEBUG)
#define CONFMAN_CONTAINERS_CHECK library_must_also_be_built_with_GLIBCXX_DEBUG
#else
#define CONFMAN_CONTAINERS_CHECK library_must_also_be_built_without_GLIBCXX_DEBUG
#endif

// An initializer survives --gc-sections. The namespace keeps the variables of different files apart.
namespace confman::detail::CONFMAN_CONTAINERS_CHECK {  // NOLINT(readability-identifier-naming)
CONFMAN_DECL bool check() noexcept;
inline const bool checked = check();
}  // namespace confman::detail::CONFMAN_CONTAINERS_CHECK

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/containers_check.ipp"
#endif
