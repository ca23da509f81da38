// confman: a replicated configuration map inside your own process. This is the one header to include.
#pragma once

#include "confman/config.hpp"

#if !defined(__cpp_exceptions)
#error "confman needs exceptions, as Asio and cereal do: compile without -fno-exceptions"
#include CONFMAN_ENDS_HERE
#elif !defined(__cpp_rtti) && !defined(ASIO_NO_TYPEID)
#error "confman needs typeid, as Asio does: compile without -fno-rtti"
#include CONFMAN_ENDS_HERE
#endif

// Programs that include this header alone rely on these, which it once needed itself.
#include <charconv>
#include <cmath>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <list>
#include <numeric>

#include "confman/config_map.hpp"
#include "confman/restore.hpp"
