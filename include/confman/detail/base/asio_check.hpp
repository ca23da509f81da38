// The linker merges the program's Asio with the library's, even if they never share an object. Different
// versions would crash, so this check makes the link fail with the cause, as containers_check.hpp does.
#pragma once

#include "confman/config.hpp"

#if !defined(CONFMAN_ISOLATED) && __has_include(<asio/version.hpp>)
#include <asio/version.hpp>
#define CONFMAN_ASIO_CHECK_OF(version) build_confman_with_asio_version_##version##_or_link_confman_isolated
#define CONFMAN_ASIO_CHECK_EXPANDED(version) CONFMAN_ASIO_CHECK_OF(version)
#define CONFMAN_ASIO_CHECK CONFMAN_ASIO_CHECK_EXPANDED(ASIO_VERSION)

namespace confman::detail::CONFMAN_ASIO_CHECK {
CONFMAN_DECL bool check() noexcept;
inline const bool checked = check();
}  // namespace confman::detail::CONFMAN_ASIO_CHECK
#endif

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/asio_check.ipp"
#endif
