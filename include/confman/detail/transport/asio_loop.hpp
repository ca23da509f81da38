// asio_loop implements event_loop with the system's clocks and sockets.
#pragma once

#include <asio/io_context.hpp>
#include <chrono>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/native_socket.hpp"

namespace confman::detail {

// One thread must run the executor. The loop opens no descriptor before its first timer or stream, so a
// process may fork until then. It must outlive each call of a stream's async_connect().
class asio_loop final : public event_loop {
 public:
  explicit asio_loop(asio::io_context::executor_type on, host_lookup look_up = {})
      : executor_(std::move(on)), look_up_(std::move(look_up)) {}

  [[nodiscard]] loop_time now() const noexcept override { return std::chrono::steady_clock::now(); }
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds boot_now() const noexcept override;
  CONFMAN_DECL bool post(std::function<void()> work) noexcept override;
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds cpu_time() const noexcept override;
  [[nodiscard]] CONFMAN_DECL std::uint64_t random() override;
  [[nodiscard]] CONFMAN_DECL std::unique_ptr<loop_timer> make_timer(std::function<void()> due) override;
  [[nodiscard]] CONFMAN_DECL std::unique_ptr<byte_stream> make_stream() override;

  // Takes ownership of an accepted connection, or closes it and returns null if it is unusable. The kernel
  // drops the connection when its peer has been unreachable for `dead_after`.
  [[nodiscard]] CONFMAN_DECL std::unique_ptr<byte_stream> adopt(native_socket descriptor,
                                                                std::chrono::milliseconds dead_after);
  // Abandons the name lookups that are under way, so that their threads no longer use the executor.
  CONFMAN_DECL void stop();

  [[nodiscard]] const asio::io_context::executor_type& executor() const noexcept { return executor_; }

 private:
  class timer;
  class socket_stream;

  const asio::io_context::executor_type executor_;
  const host_lookup look_up_;
  std::shared_ptr<name_lookup> names_;  // The first lookup creates it.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/asio_loop.ipp"
#endif
