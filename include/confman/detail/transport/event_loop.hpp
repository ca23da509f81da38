// Clients, readers and the client service reach clocks, timers and connections only through these interfaces.
// asio_loop implements them for real processes, and the simulator in virtual time.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/error.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/security.hpp"

namespace confman::detail {

using loop_time = std::chrono::steady_clock::time_point;

// A client's first bytes, always in plain text. As a frame's length they are too large, and no TLS record
// begins with them.
inline constexpr std::string_view client_preamble = "CFMC";

// A byte_stream is one end of a client's connection. At most one read or wait, and one write, may be pending.
// It has no timers: its owner bounds every wait with close(), after which pending operations fail or have
// just succeeded. Handlers run on the loop, never inside the call that was given them. Each handler must keep
// the stream and its buffers alive. detail/transport/stream.hpp lists the errors.
class byte_stream {
 public:
  using read_buffers = std::array<std::span<char>, 2>;  // They are filled in order, and not both are empty.
  using open_handler = std::function<void(const failure&)>;
  using handler = std::function<void(std::error_code)>;
  using read_handler = std::function<void(std::error_code, std::size_t)>;

  virtual ~byte_stream() = default;

  // Resolves and connects a stream from event_loop::make_stream(), sends client_preamble, and performs the
  // handshake unless `tls` is null. It tries all addresses of a name, and begins with number `first` (modulo
  // their count). The error is `unreachable` if none accepts. After close(), `done` may be dropped uncalled.
  virtual void async_connect(const host_port& to, std::size_t first, std::shared_ptr<security> tls,
                             open_handler done) = 0;
  // Returns how many addresses async_connect() has found so far for its name, also after close().
  [[nodiscard]] virtual std::size_t address_count() const noexcept { return 1; }
  // Performs the handshake of an accepted stream, whose preamble is already consumed. `tls` may be null.
  virtual void async_accept(std::shared_ptr<security> tls, open_handler done) = 0;

  // Returns whom the other side's certificate names, or null in plain text.
  [[nodiscard]] virtual const tls_identity* peer() const noexcept = 0;
  // Returns whether this side has loaded another certificate since the handshake.
  [[nodiscard]] virtual bool certificate_replaced() const { return false; }
  [[nodiscard]] virtual bool uses_other_authority() const { return false; }
  // Returns the other side's numeric address and port, or an empty host if the stream is not connected.
  [[nodiscard]] virtual host_port remote() = 0;
  // Returns false after TLS has failed.
  [[nodiscard]] virtual bool writable() const noexcept = 0;
  // Returns whether bytes have arrived that nobody has read.
  [[nodiscard]] virtual bool has_unread_bytes() = 0;

  // Reads at least one byte.
  virtual void async_read_some(const read_buffers& into, read_handler done) = 0;
  // These read in two steps, so that an idle owner needs no buffer. read_now() returns 0 without an error if
  // nothing has arrived, which can also happen after a wait.
  virtual void async_wait_readable(handler done) = 0;
  [[nodiscard]] virtual std::size_t read_now(std::span<char> into, std::error_code& error) = 0;

  virtual void async_write(std::string_view bytes, handler done) = 0;
  // Writes what fits at once, and returns true if that was everything. After false without an error, pass
  // what is left in `bytes` to async_write(), even if it is empty.
  [[nodiscard]] virtual bool write_now(std::string_view& bytes, std::error_code& error) = 0;

  // Ends this side's half, and discards input until the other side ends too. Nothing may be pending.
  virtual void async_finish(handler done) = 0;
  virtual void close() noexcept = 0;
  // Closes the stream with a reset, which discards its unsent bytes.
  virtual void abort() noexcept = 0;

  // Describes the error of a read or write.
  [[nodiscard]] virtual failure explain(std::error_code error) const = 0;
};

// A loop_timer calls its function on the loop. No call follows cancel() or the timer's destruction.
class loop_timer {
 public:
  virtual ~loop_timer() = default;
  // Schedules one call, and replaces any other that is scheduled.
  virtual void set(loop_time when) = 0;
  virtual void cancel() noexcept = 0;
};

// An event_loop runs one function at a time. Only the loop's thread may use it, unless a comment differs.
class event_loop {
 public:
  virtual ~event_loop() = default;

  // Any thread may call these three. boot_now() is the leases' clock, which also runs during a suspension.
  // post() returns false, and destroys `work`, if it lacks memory.
  [[nodiscard]] virtual loop_time now() const noexcept = 0;
  [[nodiscard]] virtual std::chrono::nanoseconds boot_now() const noexcept = 0;
  virtual bool post(std::function<void()> work) noexcept = 0;

  // Returns how long the loop's thread has computed. It costs a system call.
  [[nodiscard]] virtual std::chrono::nanoseconds cpu_time() const noexcept = 0;
  // Returns bits that are suitable for secrets.
  [[nodiscard]] virtual std::uint64_t random() = 0;
  [[nodiscard]] virtual std::unique_ptr<loop_timer> make_timer(std::function<void()> due) = 0;
  [[nodiscard]] virtual std::unique_ptr<byte_stream> make_stream() = 0;
};

}  // namespace confman::detail
