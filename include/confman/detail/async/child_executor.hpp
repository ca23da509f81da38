// The executor of callbacks in a child process, whose parent has the map's threads.
#pragma once

#include <asio/any_io_executor.hpp>

#include "confman/config.hpp"

namespace confman::detail {

// The first call starts a thread in this process, and callbacks run on it. asio::system_executor won't do: if
// the parent had used it, its threads stayed there, too, and nothing would ever run. Nobody joins the thread,
// since a callback may end the process.
[[nodiscard]] CONFMAN_DECL asio::any_io_executor executor_of_child() noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/child_executor.ipp"
#endif
