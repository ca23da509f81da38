// Boost 1.74 to 1.76 and standalone Asio define the same names in global namespaces such as asio_prefer_fn,
// so one file cannot include both. This header replaces the compiler's many errors with one. Include it
// before Asio's headers.
#pragma once

// Asio 1.22 allocates differently if no standard header precedes it; see config_map.hpp.
#include "confman/config.hpp"

// A program may avoid the clash by giving Asio's namespaces other names.
#if !defined(asio_prefer_fn) && !defined(asio_execution_set_done_fn) && !defined(ASIO_VERSION_NAMESPACE) && \
    !defined(ASIO_ENABLE_VERSION_NAMESPACE)

#if defined(BOOST_ASIO_PREFER_HPP) && defined(BOOST_VERSION) && BOOST_VERSION < 107700
#error "Boost.Asio before 1.77 clashes with confman's Asio: use only confman/node.hpp or confman.h here"
#include CONFMAN_ENDS_HERE
#endif

#include <asio/execution.hpp>

// If such a Boost is included later, this is the first of the namespaces that it opens. Asio has no further
// use for the name, and neither has a later Boost. A macro cannot contain #error or #include, but these
// pragmas have the same effect.
#if defined(__GNUC__)
// clang-format off
#define asio_execution_set_done_fn _Pragma( \
"GCC error \"Boost.Asio before 1.77 clashes with confman's Asio: use only confman/node.hpp or confman.h\"" \
) _Pragma("GCC dependency \"confman ends here\"") confman_ends_here
// clang-format on
#endif

#endif
