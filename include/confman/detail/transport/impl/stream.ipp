#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <asio/write.hpp>
#include <cstring>

#include "confman/detail/transport/stream.hpp"

namespace confman::detail {

inline constexpr std::size_t tls_record_bytes = 16384;  // of plain text, at most (RFC 8446, 5.1)
// A turn of the executor encrypts or decrypts about so much, then others have theirs.
inline constexpr std::size_t tls_turn_bytes = std::size_t{512} << 10;

// A view of buffers that live elsewhere: Asio copies its buffer sequence, and a vector's copy would allocate.
class buffer_view {
 public:
  explicit buffer_view(std::span<const asio::const_buffer> all) noexcept : all_(all) {}
  [[nodiscard]] const asio::const_buffer* begin() const noexcept { return all_.data(); }
  [[nodiscard]] const asio::const_buffer* end() const noexcept { return all_.data() + all_.size(); }

 private:
  std::span<const asio::const_buffer> all_;
};

// Unlike erase(), this gives the memory back when nothing is left.
inline void drop_front(std::string& bytes, std::size_t size) {
  if (size == bytes.size())
    std::string().swap(bytes);
  else
    bytes.erase(0, size);
}

CONFMAN_DECL std::error_code stream::adopt(native_socket descriptor, std::string_view first) {
  const std::error_code error = give_descriptor(socket_, protocol_of(descriptor), descriptor);
  received_ += first;
  return error;
}

// --- the socket, which never blocks ---

CONFMAN_DECL std::size_t stream::receive(std::span<char> into, std::error_code& error) {
  error.clear();
  if (!socket_.non_blocking()) socket_.non_blocking(true, error);
  return error ? 0 : socket_.read_some(asio::buffer(into.data(), into.size()), error);
}

CONFMAN_DECL std::error_code stream::receive_more(std::size_t most) {
  std::array<char, 4096> bytes;
  std::error_code error;
  received_.append(bytes.data(), receive(std::span(bytes).first(std::min(most, bytes.size())), error));
  return error;
}

// No error: all of to_send_ is out.
CONFMAN_DECL std::error_code stream::send() {
  std::error_code error;
  if (to_send_.empty()) return error;
  if (!socket_.non_blocking()) socket_.non_blocking(true, error);
  if (!error) drop_front(to_send_, socket_.write_some(asio::buffer(to_send_), error));
  if (!error && !to_send_.empty()) error = asio::error::would_block;
  return error;
}

CONFMAN_DECL void stream::give_up(failure why) {
  broken_ = std::move(why);
  std::string().swap(received_);
  (void)send();  // the alert
}

// --- opening ---

CONFMAN_DECL void stream::async_open(const std::shared_ptr<security>& tls, std::string_view preamble,
                                     open_handler done) {
  to_send_ = preamble;
  if (tls) channel_ = tls->make_channel(security::side::dials);
  asio::post(socket_.get_executor(),
             [this, done = std::move(done)]() mutable { shake_hands(std::move(done)); });
}

CONFMAN_DECL void stream::async_accept(std::shared_ptr<security> tls, open_handler done) {
  asio::post(socket_.get_executor(), [this, tls = std::move(tls), done = std::move(done)]() mutable {
    detect_kind(std::move(tls), std::move(done));
  });
}

CONFMAN_DECL void stream::detect_kind(std::shared_ptr<security> tls, open_handler done) {
  constexpr std::size_t prefix_bytes = 3;
  std::error_code error;
  while (!error && received_.size() < prefix_bytes) error = receive_more(prefix_bytes - received_.size());
  if (error == asio::error::would_block)
    return socket_.async_wait(socket_type::wait_read, [this, tls = std::move(tls), done = std::move(done)](
                                                          std::error_code ended) mutable {
      if (ended) return done(explain(ended));
      detect_kind(std::move(tls), std::move(done));
    });
  if (error) return done(explain(error));
  if (!begins_tls(received_)) {
    if (!tls || tls->stage() != tls_stage::only) return done({});
    return done(
        {errc::tls_mismatch,
         std::string("the connecting side speaks plain text, but the member accepts only TLS: give the "
                     "connecting side ") +
             (tls->self().holds_secret ? "the cluster's secret (CONFMAN_SECRET or CONFMAN_SECRET_FILE)"
                                       : "a certificate from the cluster's CA")});
  }
  if (!tls)
    return done({errc::tls_mismatch,
                 worded("the connecting side speaks TLS, but the member has no certificate: set "
                        "[[options.tls]] on the member, or turn TLS off on the connecting side")});
  heard_ = true;
  // A peer that has given up while it waited for its turn is not worth a signature.
  for (int reads = 0; reads < 2 && !error; ++reads) error = receive_more(tls_record_bytes);
  if (error && error != asio::error::would_block) return done(ended_in_handshake(error));
  channel_ = tls->make_channel(security::side::accepts);
  shake_hands(std::move(done));
}

// Reads once in a turn, so that a peer that never stops talking holds up nobody.
CONFMAN_DECL void stream::shake_hands(open_handler done) {
  if (!socket_.is_open()) return done(explain(asio::error::operation_aborted));
  if (channel_ && !open_) {
    const std::error_code error = receive_more(tls_record_bytes);
    if (!heard_ && received_.size() >= 2) {
      heard_ = (received_[0] == 0x15 || received_[0] == 0x16) && received_[1] == 0x03;  // alert, handshake
      if (!heard_) {
        give_up({errc::tls_mismatch, worded("the peer answers the TLS handshake in plain text: give the peer "
                                            "a certificate ([[options.tls]]), or turn TLS off here")});
        return done(broken_);
      }
    }
    std::string_view rest = heard_ ? std::string_view(received_) : std::string_view();
    const result<bool> over = channel_->handshake(rest, to_send_);
    if (!over) {
      give_up(over.error());
      return done(broken_);
    }
    if (heard_) drop_front(received_, received_.size() - rest.size());
    open_ = *over;
    if (!open_ && error && error != asio::error::would_block) return done(ended_in_handshake(error));
  }
  const std::error_code error = send();
  if (error && error != asio::error::would_block)
    return done(channel_ ? ended_in_handshake(error) : explain(error));
  if (!error && (open_ || !channel_)) return done({});
  socket_.async_wait(error ? socket_type::wait_write : socket_type::wait_read,
                     [this, done = std::move(done)](std::error_code ended) mutable {
                       if (ended) return done(explain(ended));
                       shake_hands(std::move(done));
                     });
}

CONFMAN_DECL failure stream::ended_in_handshake(std::error_code error) const {
  return {
      error,
      "the peer ended the connection during the TLS handshake (" + socket_error_text(error) + ")" +
          (heard_ ? ""
                  : ": the peer may be stopping, have too many connections, or run a version without TLS")};
}

// --- reading ---

CONFMAN_DECL void stream::async_wait_readable(handler done) {
  if (broken_ || !received_.empty() || (open_ && (channel_->pending() || channel_->ended())))
    return asio::post(socket_.get_executor(), [done = std::move(done)] { done({}); });
  socket_.async_wait(socket_type::wait_read, std::move(done));
}

CONFMAN_DECL void stream::read_later(const read_buffers& into, read_handler done) {
  async_wait_readable([this, into, done = std::move(done)](std::error_code error) mutable {
    const std::size_t size = error ? 0 : read_now(into, error);
    if (error == asio::error::would_block) return read_later(into, std::move(done));
    done(error, size);
  });
}

CONFMAN_DECL std::size_t stream::decrypt(std::string_view& received, read_buffers& into) {
  std::size_t total = 0;
  for (asio::mutable_buffer& room : into) {
    if (room.size() == 0) continue;
    const result<std::size_t> size =
        channel_->read(received, {static_cast<char*>(room.data()), room.size()}, to_send_);
    if (!size) {
      received = {};
      give_up(size.error());
      break;
    }
    total += *size;
    room += *size;
    if (room.size() != 0) break;
  }
  return total;
}

CONFMAN_DECL std::size_t stream::read_now(const read_buffers& into, std::error_code& error) {
  error = socket_.is_open() ? broken_.code : asio::error::operation_aborted;
  if (error) return 0;
  if (!channel_) {
    const std::size_t early = asio::buffer_copy(into, asio::buffer(received_));
    drop_front(received_, early);
    if (early != 0) return early;
    if (!socket_.non_blocking()) socket_.non_blocking(true, error);
    return error ? 0 : socket_.read_some(into, error);
  }
  read_buffers room = into;
  std::string_view rest = received_;
  std::size_t total = decrypt(rest, room);
  drop_front(received_, received_.size() - rest.size());
  std::array<char, 2 * tls_record_bytes> bytes;
  for (std::size_t turn = 0; turn < tls_turn_bytes; turn += bytes.size()) {
    if (broken_ || channel_->ended() || asio::buffer_size(room) == 0) break;
    // Little more than the owner has room for: what is left over has to be kept.
    const std::size_t wanted = std::min(bytes.size(), asio::buffer_size(room) + 2048);
    rest = {bytes.data(), receive(std::span(bytes).first(wanted), error)};
    if (error) break;
    const bool drained = rest.size() < wanted;
    total += decrypt(rest, room);
    received_ += rest;
    if (drained) break;
  }
  if (total != 0)
    error.clear();  // the next read meets the end again
  else if (broken_)
    error = broken_.code;
  else if (channel_->ended())
    error = asio::error::eof;
  else if (error == asio::error::eof)
    error = asio::error::connection_reset;  // anybody on the way can forge the end of TCP
  else if (!error)
    error = asio::error::would_block;
  return total;
}

// --- writing ---

CONFMAN_DECL void stream::async_write(asio::const_buffer buffer, handler done) {
  single_ = buffer;
  async_write(std::span(&single_, 1), std::move(done));
}

CONFMAN_DECL void stream::async_write(std::span<const asio::const_buffer> buffers, handler done) {
  if (channel_) return write_securely({buffers}, std::move(done));
  // The condition is here because Asio's default would cut the write into system calls of 64 KiB.
  asio::async_write(
      socket_, buffer_view(buffers),
      [](std::error_code error, std::size_t) { return error ? std::size_t{0} : std::size_t{1} << 30; },
      [done = std::move(done)](std::error_code error, std::size_t) { done(error); });
}

CONFMAN_DECL std::error_code stream::write_now(std::vector<asio::const_buffer>& buffers) {
  std::error_code error;
  unwritten rest{buffers};
  if (channel_) {
    error = encrypt_and_send(rest);
  } else {
    if (!socket_.non_blocking()) socket_.non_blocking(true, error);
    if (!error) rest.offset = socket_.write_some(buffer_view(buffers), error);
    for (; !rest.buffers.empty() && rest.offset >= rest.buffers[0].size();
         rest.buffers = rest.buffers.subspan(1))
      rest.offset -= rest.buffers[0].size();
    if (!error && !rest.buffers.empty()) error = asio::error::would_block;
  }
  buffers.erase(buffers.begin(), buffers.end() - static_cast<std::ptrdiff_t>(rest.buffers.size()));
  if (!buffers.empty()) buffers.front() += rest.offset;
  return error;
}

CONFMAN_DECL void stream::write_securely(unwritten rest, handler done) {
  const std::error_code error = encrypt_and_send(rest);
  if (error != asio::error::would_block)
    return asio::post(socket_.get_executor(), [error, done = std::move(done)] { done(error); });
  socket_.async_wait(socket_type::wait_write,
                     [this, rest, done = std::move(done)](std::error_code ended) mutable {
                       if (ended) return done(ended);
                       write_securely(rest, std::move(done));
                     });
}

CONFMAN_DECL std::error_code stream::encrypt_and_send(unwritten& rest) {
  for (std::size_t turn = 0;; turn += to_send_.size()) {
    if (broken_) return broken_.code;
    if (const std::error_code error = send())
      return error == asio::error::would_block ? error : reason_for(error);
    if (rest.buffers.empty()) return {};
    if (turn >= tls_turn_bytes) return asio::error::would_block;
    encrypt(rest);
  }
}

// Up to four records, for one system call. Small pieces share a record, since each costs a microsecond and 22
// bytes.
CONFMAN_DECL void stream::encrypt(unwritten& rest) {
  std::array<char, tls_record_bytes> gathered;
  const auto take = [&rest](std::size_t most) {
    const asio::const_buffer left = rest.buffers[0] + rest.offset;
    const std::string_view piece(static_cast<const char*>(left.data()), std::min(left.size(), most));
    rest.offset += piece.size();
    if (piece.size() == left.size()) rest = {rest.buffers.subspan(1)};
    return piece;
  };
  for (int records = 0; records < 4 && !rest.buffers.empty(); ++records) {
    std::string_view plain = take(tls_record_bytes);
    if (plain.size() < tls_record_bytes && !rest.buffers.empty()) {
      std::size_t size = plain.copy(gathered.data(), plain.size());
      while (size < gathered.size() && !rest.buffers.empty())
        size += take(gathered.size() - size).copy(gathered.data() + size, gathered.size() - size);
      plain = {gathered.data(), size};
    }
    if (records == 0 && !rest.buffers.empty()) to_send_.reserve(4 * (tls_record_bytes + 64));
    if (failure why = channel_->write(plain, to_send_)) return give_up(std::move(why));
  }
}

// A peer that refuses this side's certificate says so and closes. "Broken pipe" would hide what it said.
CONFMAN_DECL std::error_code stream::reason_for(std::error_code write_error) {
  (void)receive_more(tls_record_bytes);
  std::string_view rest = received_;
  const result<std::size_t> next = channel_->read(rest, {}, to_send_);
  drop_front(received_, received_.size() - rest.size());
  if (next) return write_error;
  give_up(next.error());
  return broken_.code;
}

// --- ending ---

CONFMAN_DECL void stream::async_finish(handler done) {
  if (open_ && !broken_) channel_->end(to_send_);
  if (send() == asio::error::would_block)
    return socket_.async_wait(socket_type::wait_write,
                              [this, done = std::move(done)](std::error_code ended) mutable {
                                if (ended) return done(ended);
                                async_finish(std::move(done));
                              });
  std::error_code ignored;
  socket_.shutdown(socket_type::shutdown_send, ignored);
  drain(std::size_t{1} << 20, std::move(done));
}

CONFMAN_DECL void stream::drain(std::size_t left, handler done) {
  socket_.async_wait(socket_type::wait_read,
                     [this, left, done = std::move(done)](std::error_code error) mutable {
                       std::array<char, tls_record_bytes> dropped;
                       const std::size_t size = error ? 0 : receive(dropped, error);
                       if (size < left && (!error || error == asio::error::would_block))
                         return drain(left - size, std::move(done));
                       done(error == asio::error::eof ? std::error_code() : error);
                     });
}

CONFMAN_DECL void stream::close() noexcept {
  if (!socket_.is_open()) return;
  // In the middle of a write the stream is cut, and the other side is to see that.
  if (open_ && !broken_ && to_send_.empty()) {
    channel_->end(to_send_);
    (void)send();
  }
  // Closing alone would leave the connection open where a child of this process keeps the descriptor.
  std::error_code ignored;
  socket_.shutdown(socket_type::shutdown_both, ignored);
  socket_.cancel(ignored);  // under Wine a write to a peer that doesn't read would outlast the socket
  socket_.close(ignored);
}

CONFMAN_DECL failure stream::explain(std::error_code error) const {
  if (broken_) return broken_;
  return {error, socket_error_text(error)};
}

}  // namespace confman::detail
