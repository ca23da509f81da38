// Boost 1.74 to 1.76 and standalone Asio define the same names in global namespaces such as asio_prefer_fn.
// If such a Boost comes first, this header gives Asio's namespaces other names. If it comes later, the
// compiler stops with one error. Include this header before Asio's.
#pragma once

// Asio 1.22 allocates differently if no standard header precedes it; see config_map.hpp.
#include "confman/config.hpp"
#include "confman/detail/base/asio_check.hpp"

#if defined(CONFMAN_ISOLATED)
#error "this header uses Asio, which confman::isolated hides: link a confman::node with your Asio instead"
#endif

// A program may have avoided the clash itself.
#if !defined(asio_prefer_fn) && !defined(asio_execution_set_done_fn) && !defined(ASIO_VERSION_NAMESPACE) && \
    !defined(ASIO_ENABLE_VERSION_NAMESPACE)

#if defined(BOOST_ASIO_PREFER_HPP) && defined(BOOST_VERSION) && BOOST_VERSION < 107700

#if !defined(ASIO_PREFER_HPP)
// The namespaces contain only empty function objects, so their names do not affect the compiled library.
// NOLINTBEGIN(readability-identifier-naming)
#define asio_prefer_fn confman_asio_prefer_fn
#define asio_query_fn confman_asio_query_fn
#define asio_require_fn confman_asio_require_fn
#define asio_require_concept_fn confman_asio_require_concept_fn
#define asio_execution_bulk_execute_fn confman_asio_execution_bulk_execute_fn
#define asio_execution_connect_fn confman_asio_execution_connect_fn
#define asio_execution_execute_fn confman_asio_execution_execute_fn
#define asio_execution_schedule_fn confman_asio_execution_schedule_fn
#define asio_execution_set_done_fn confman_asio_execution_set_done_fn
#define asio_execution_set_error_fn confman_asio_execution_set_error_fn
#define asio_execution_set_value_fn confman_asio_execution_set_value_fn
#define asio_execution_start_fn confman_asio_execution_start_fn
#define asio_execution_submit_fn confman_asio_execution_submit_fn
// NOLINTEND(readability-identifier-naming)
// These headers include all that name one of the namespaces.
#include <asio/execution.hpp>
#include <asio/io_context.hpp>
#include <asio/require_concept.hpp>
#include <asio/system_executor.hpp>
#include <asio/thread_pool.hpp>
#undef asio_prefer_fn
#undef asio_query_fn
#undef asio_require_fn
#undef asio_require_concept_fn
#undef asio_execution_bulk_execute_fn
#undef asio_execution_connect_fn
#undef asio_execution_execute_fn
#undef asio_execution_schedule_fn
#undef asio_execution_set_done_fn
#undef asio_execution_set_error_fn
#undef asio_execution_set_value_fn
#undef asio_execution_start_fn
#undef asio_execution_submit_fn
#endif

#elif defined(__GNUC__)

#include <asio/execution.hpp>

// If such a Boost is included later, this is the first of the namespaces that it opens. Asio has no further
// use for the name, and neither has a later Boost. A macro cannot contain #error or #include, but these
// pragmas have the same effect.
// clang-format off
#define asio_execution_set_done_fn _Pragma( \
"GCC error \"Boost.Asio before 1.77 clashes with confman's Asio in this order: include Boost.Asio first\"" \
) _Pragma("GCC dependency \"confman ends here\"") confman_ends_here
// clang-format on

#endif

#endif
