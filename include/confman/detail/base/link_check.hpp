// A program that was compiled with other class layouts than the library would link and then crash. It calls
// functions whose names depend on those layouts, so the linker's error names the cause instead.
#pragma once

#include "confman/config.hpp"

#if defined(_GLIBCXX_DEBUG)
#define CONFMAN_CONTAINERS_CHECK library_must_also_be_built_with_GLIBCXX_DEBUG
#else
#define CONFMAN_CONTAINERS_CHECK library_must_also_be_built_without_GLIBCXX_DEBUG
#endif

// The linker merges the program's Asio with the library's, even if they never share an object.
#if !defined(CONFMAN_ISOLATED) && __has_include(<asio/version.hpp>)
#include <asio/version.hpp>
#define CONFMAN_ASIO_CHECK_OF(version) build_confman_with_asio_version_##version##_or_link_confman_isolated
#define CONFMAN_ASIO_CHECK_EXPANDED(version) CONFMAN_ASIO_CHECK_OF(version)
#define CONFMAN_ASIO_CHECK CONFMAN_ASIO_CHECK_EXPANDED(ASIO_VERSION)
#endif

// An initializer survives --gc-sections. The namespaces keep the variables of different files apart.
namespace confman::detail {
namespace CONFMAN_CONTAINERS_CHECK {  // NOLINT(readability-identifier-naming)
CONFMAN_DECL bool check() noexcept;
inline const bool checked = check();
}  // namespace CONFMAN_CONTAINERS_CHECK

#if defined(CONFMAN_ASIO_CHECK)
namespace CONFMAN_ASIO_CHECK {
CONFMAN_DECL bool check() noexcept;
inline const bool checked = check();
}  // namespace CONFMAN_ASIO_CHECK
#endif
}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/link_check.ipp"
#endif
