// A TCP connection, in plain text or with TLS: of members and of clients.
#pragma once

#include <array>
#include <asio/any_io_executor.hpp>
#include <asio/buffer.hpp>
#include <asio/ip/tcp.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/detail/transport/socket_kinds.hpp"
#include "confman/error.hpp"
#include "confman/transport/security.hpp"

namespace confman::detail {

// Whether a connection that begins with these bytes, three at least, begins a TLS handshake. A first frame in
// plain text never does as long as it begins with its length, little-endian, and is below 64 KiB.
[[nodiscard]] constexpr bool begins_tls(std::string_view first) noexcept {
  return first[0] == 0x16 && first[1] == 0x03 && first[2] != 0;
}

// Usage: connect socket() and async_open(), or adopt() and async_accept(); then at most one read or wait, and
// one write, at a time. It has no timers: its owner bounds every wait by close(). While idle it holds no
// buffer.
//
// Threads: the socket's executor, which runs one handler at a time; handlers run there, never inside the call
// that was given them. Lifetime: as of an Asio socket, each handler must keep the stream and the buffers
// alive. Cancellation: close(); what is pending then ends with an error, or has just succeeded.
//
// Errors of reads and writes: the system's; asio::error::eof, where the other side has ended the stream;
// asio::error::connection_reset, too, where a TLS stream was cut; those of secure_channel. explain() has the
// sentence. Sentences call the other side "it": put its name and a colon before them.
class stream {
 public:
  using socket_type = asio::ip::tcp::socket;
  using read_buffers = std::array<asio::mutable_buffer, 2>;  // filled in this order; not both empty
  using open_handler = std::function<void(const failure&)>;
  using handler = std::function<void(std::error_code)>;

  explicit stream(const asio::any_io_executor& executor) : socket_(executor) {}
  // Its handlers run on `here` until move_on(). Before that it only accepts, finishes and closes.
  stream(const asio::any_io_executor& here, const asio::any_io_executor& destination)
      : socket_(here, destination) {}
  stream(stream&&) = delete;

  // To connect it, and for its options and addresses.
  [[nodiscard]] socket_type& socket() noexcept { return socket_; }
  // Owns the descriptor of an accepted connection from now on, and closes it if this fails. `first`: what was
  // read from it already, and belongs to the stream.
  [[nodiscard]] CONFMAN_DECL std::error_code adopt(native_socket descriptor, std::string_view first = {});
  // Moves the socket to its destination executor. Call it at most once, with no operation pending.
  [[nodiscard]] std::error_code move_on() { return socket_.move_on(); }

  // The side that has connected: sends `preamble`, and shakes hands unless `tls` is null. That the other side
  // refuses this one's certificate shows only in the first read or a later write.
  // Errors: bad_certificate; tls_mismatch (it answers in plain text); bad_frame; the system's.
  CONFMAN_DECL void async_open(const std::shared_ptr<security>& tls, std::string_view preamble,
                               open_handler done);
  // The side that has accepted: waits for three bytes, and shakes hands if they begin TLS. `tls` may be null.
  // Errors: tls_mismatch (plain text at tls_stage::only, or TLS without `tls`), after which a refusal can be
  // written in plain text if writable(); bad_certificate; bad_frame; the system's. After an error call
  // async_finish(), so that the other side gets to read why.
  CONFMAN_DECL void async_accept(std::shared_ptr<security> tls, open_handler done);

  // Whom the other side's certificate names, once it is open; null in plain text.
  [[nodiscard]] const tls_identity* peer() const noexcept { return open_ ? &channel_->peer() : nullptr; }
  [[nodiscard]] bool certificate_replaced() const { return open_ && channel_->certificate_replaced(); }
  [[nodiscard]] bool uses_other_authority() const { return open_ && channel_->uses_other_authority(); }
  // False when TLS has failed.
  [[nodiscard]] bool writable() const noexcept { return !broken_; }

  // Reads at least one byte. Handler: void(std::error_code, std::size_t bytes), copyable.
  template <class Handler>
  void async_read_some(const read_buffers& into, Handler&& done) {
    if (!channel_ && received_.empty())
      socket_.async_read_some(into, std::forward<Handler>(done));
    else
      read_later(into, std::forward<Handler>(done));
  }
  // The same in two steps, for an owner that wants no buffer while it waits. read_now() never blocks: it
  // returns 0 with asio::error::would_block, which may happen after a wait, too.
  CONFMAN_DECL void async_wait_readable(handler done);
  [[nodiscard]] CONFMAN_DECL std::size_t read_now(const read_buffers& into, std::error_code& error);

  // Writes all. The list, too, must stay as it is until the handler runs.
  CONFMAN_DECL void async_write(std::span<const asio::const_buffer> buffers, handler done);
  CONFMAN_DECL void async_write(asio::const_buffer buffer, handler done);
  // Writes what the kernel takes at once. asio::error::would_block: `buffers` has the rest, which
  // async_write() must be given even if it is empty.
  [[nodiscard]] CONFMAN_DECL std::error_code write_now(std::vector<asio::const_buffer>& buffers);

  // Bytes for async_finish() to send first. Precondition: no TLS handshake has begun.
  void set_final_bytes(std::string bytes) noexcept { to_send_ = std::move(bytes); }
  // Ends this side's half, and drops what arrives until the other side has ended, too, or has sent 1 MiB:
  // closing with unread bytes would reset the connection, and may cost the other side the last words. Then
  // close(). Precondition: nothing is pending.
  CONFMAN_DECL void async_finish(handler done);
  // At once, also for children of this process. May be called twice.
  CONFMAN_DECL void close() noexcept;

  // An error of a read or a write, with the best sentence that there is.
  [[nodiscard]] CONFMAN_DECL failure explain(std::error_code error) const;

 private:
  using read_handler = std::function<void(std::error_code, std::size_t)>;
  // What is left of a write.
  struct unwritten {
    std::span<const asio::const_buffer> buffers;
    std::size_t offset = 0;  // in the first
  };

  CONFMAN_DECL void read_later(const read_buffers& into, read_handler done);
  void detect_kind(std::shared_ptr<security> tls, open_handler done);
  void shake_hands(open_handler done);
  [[nodiscard]] failure ended_in_handshake(std::error_code error) const;
  [[nodiscard]] std::error_code receive_more(std::size_t most);
  [[nodiscard]] std::size_t receive(std::span<char> into, std::error_code& error);
  [[nodiscard]] std::size_t decrypt(std::string_view& received, read_buffers& into);
  [[nodiscard]] std::error_code send();
  [[nodiscard]] std::error_code encrypt_and_send(unwritten& rest);
  void encrypt(unwritten& rest);
  void write_securely(unwritten rest, handler done);
  [[nodiscard]] std::error_code reason_for(std::error_code write_error);
  void drain(std::size_t left, handler done);
  void give_up(failure why);

  moving_socket socket_;
  std::unique_ptr<secure_channel> channel_;  // null in plain text
  std::string received_;                     // read from the socket, and not used yet
  std::string to_send_;                      // for the socket, which hasn't taken it yet
  asio::const_buffer single_;                // the list of a write of one buffer
  failure broken_;                           // why TLS has failed
  bool open_ = false;                        // the handshake is over
  bool heard_ = false;                       // the other side has begun to speak TLS
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/stream.ipp"
#endif
