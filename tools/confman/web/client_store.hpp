// This store gives confmand's routes a client's view of the cluster, for `confman ui`.
#pragma once

#include <asio/io_context.hpp>
#include <memory>

#include "../../confmand/store.hpp"
#include "confman/api/client/options.hpp"

namespace confman::cli {

// Connects to the cluster, and throws if that fails. `io` must outlive the result.
[[nodiscard]] std::unique_ptr<confmand::store> store_of_client(asio::io_context& io, const client_options& o);

}  // namespace confman::cli
