// Gives Asio's `deferred` token one name. Old versions of Asio have it only in the namespace `experimental`.
#pragma once

#if __has_include(<asio/deferred.hpp>)
#include <asio/deferred.hpp>
namespace confman_test {
using asio::deferred;
}
#else
#include <asio/experimental/deferred.hpp>
namespace confman_test {
using asio::experimental::deferred;
}
#endif
