// Include this main header to use confman, a replicated configuration map that runs inside your process.
#pragma once

#include "confman/config.hpp"

#if !defined(__cpp_exceptions)
#error "Asio needs exceptions: compile without -fno-exceptions, or include only confman/node.hpp here"
#include CONFMAN_ENDS_HERE
#elif !defined(__cpp_rtti) && !defined(ASIO_NO_TYPEID)
#error "confman needs typeid, as Asio does: compile without -fno-rtti"
#include CONFMAN_ENDS_HERE
#endif

// Existing programs rely on this header to include these standard headers.
#include <charconv>
#include <cmath>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <list>
#include <numeric>

#include "confman/config_map.hpp"
#include "confman/restore.hpp"
