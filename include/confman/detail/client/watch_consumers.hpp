// These functions start a client's watch whose batches go to a callback or to a watch_reader.
#pragma once

#include <asio/any_io_executor.hpp>
#include <memory>

#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/watch_stream.hpp"

namespace confman::detail {

[[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_stream> start_callback_stream(
    std::shared_ptr<client_dispatcher> to, watch_options what,
    std::unique_ptr<watch_delivery<watch_batch>> delivery, bool derives_erases, bool of_config = false);
[[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_stream> start_partitioned_stream(
    std::shared_ptr<client_dispatcher> to, partitioned_watch_options what,
    std::unique_ptr<watch_delivery<partitioned_batch>> delivery);
[[nodiscard]] CONFMAN_DECL std::shared_ptr<pulled_watch> start_pulled_stream(
    std::shared_ptr<client_dispatcher> to, watch_options what, const asio::any_io_executor& executor);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/watch_consumers.ipp"
#endif
