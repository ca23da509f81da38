// A client of a socket and the codec alone: it can do what confman::client never would.
#pragma once

#include <doctest/doctest.h>

#if !defined(_WIN32)
#include <poll.h>
#endif

#include <array>
#include <optional>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/stream.hpp"
#include "net/net_harness.hpp"

#if defined(MAKE_CERTIFICATES)
#include "net/tls/certificates.hpp"
#endif

namespace confman::testing {

using namespace confman::detail;

namespace p = confman::detail::protocol;

class raw_client {
 public:
  // Connects to a port of loopback, and sends the preamble.
  explicit raw_client(const std::string& address) {
    const auto port = static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
    REQUIRE_FALSE(detail::open_socket(socket_, asio::ip::tcp::v4()));
    socket_.connect({asio::ip::address_v4::loopback(), port});
    socket_.non_blocking(true);
    write(detail::client_preamble);
  }
  raw_client(raw_client&&) = delete;
  void close() { socket_.close(); }

  // The member's first answer.
  p::answer greet(security* tls = nullptr, const p::hello& hello = {}) {
    if (tls != nullptr) {
      channel_ = tls->make_channel(security::side::dials);
      for (;;) {
        std::string reply;
        std::string_view rest = received_;
        const result<bool> over = channel_->handshake(rest, reply);
        received_ = std::string(rest);
        write(reply);
        if (!over) return {0, true, over.error(), {}};
        if (*over) break;
        if (!receive(20s)) return ended();
      }
    }
    send(0, hello);
    return next();
  }

  void send_bytes(std::string_view plain) {
    if (!channel_) return write(plain);
    std::string sealed;
    (void)channel_->write(plain, sealed);
    write(sealed);
  }
  void send(std::uint64_t id, const p::request_body& body) { send_bytes(frame_of(id, body)); }
  std::uint64_t send(const p::request_body& body) { return send(++last_id_, body), last_id_; }
  [[nodiscard]] static std::string frame_of(std::uint64_t id, const p::request_body& body) {
    std::string bytes;
    p::append_request(bytes, id, body);
    return bytes;
  }

  // The error `unreachable`: the connection has ended, or nothing came in time.
  p::answer next(std::chrono::milliseconds limit = 30s) {
    for (frame f;;) {
      if (reader_.next(f)) {
        result<p::answer> got = p::decode_answer(f);
        REQUIRE_MESSAGE(got, got.error().what);
        return *std::move(got);
      }
      REQUIRE_FALSE(reader_.error());
      const auto places = reader_.prepare();
      const std::size_t size = take(places[0].empty() ? places[1] : places[0]);
      reader_.commit(size);
      if (size == 0 && !receive(limit)) return ended();
    }
  }
  p::answer ask(const p::request_body& body) {
    const std::uint64_t id = send(body);
    p::answer got = next();
    if (got.id != 0) REQUIRE(got.id == id);
    return got;
  }
  // The answer to a request that has to succeed.
  template <class Request>
  typename Request::answer_type must(const Request& request) {
    return body_of<typename Request::answer_type>(ask(request));
  }
  template <class Body>
  static Body body_of(p::answer got) {
    REQUIRE_MESSAGE(!got.error, got.error.what);
    REQUIRE(std::holds_alternative<Body>(got.body));
    return std::get<Body>(std::move(got.body));
  }
  std::error_code error_of(const p::request_body& body) { return ask(body).error.code; }
  // All pages of a stream.
  template <class Request>
  std::vector<typename Request::answer_type> pages(const Request& request) {
    std::vector<typename Request::answer_type> all;
    for (const std::uint64_t id = send(request);; send(id, p::more{})) {
      const p::answer got = next();
      all.push_back(body_of<typename Request::answer_type>(got));
      if (got.last) return all;
    }
  }
  watch_batch next_batch(std::uint64_t watch) {
    send(watch, p::more{});
    return body_of<p::watch_answer>(next()).batch;
  }
  [[nodiscard]] std::uint64_t last_id() const noexcept { return last_id_; }
  // Whether the member closes the connection; what it sends before is dropped.
  [[nodiscard]] bool is_closed() {
    while (receive(20s)) received_.clear();
    return closed_;
  }

 private:
  [[nodiscard]] static p::answer ended() { return {0, true, failure(errc::unreachable), {}}; }
  // Never run: the sockets only need one.
  static asio::io_context& context() {
    static asio::io_context io;
    return io;
  }
  bool ready(short events, std::chrono::milliseconds limit) {
    pollfd wanted{socket_.native_handle(), events, 0};
#if defined(_WIN32)
    return ::WSAPoll(&wanted, 1, static_cast<int>(limit.count())) > 0;
#else
    return ::poll(&wanted, 1, static_cast<int>(limit.count())) > 0;
#endif
  }
  // After an error the next read tells.
  void write(std::string_view bytes) {
    for (std::error_code error; !bytes.empty();) {
      bytes.remove_prefix(socket_.write_some(asio::buffer(bytes), error));
      if (error && (error != asio::error::would_block || !ready(POLLOUT, 20s))) return;
    }
  }
  bool receive(std::chrono::milliseconds limit) {
    if (!ready(POLLIN, limit)) return false;
    std::array<char, 65536> bytes;
    std::error_code error;
    received_.append(bytes.data(), socket_.read_some(asio::buffer(bytes), error));
    closed_ = error && error != asio::error::would_block;
    return !closed_;
  }
  std::size_t take(std::span<char> into) {
    std::string_view rest = received_;
    std::size_t size = 0;
    if (std::string reply; !channel_)
      rest.remove_prefix(size = rest.copy(into.data(), into.size()));
    else if (const result<std::size_t> plain = channel_->read(rest, into, reply))
      size = *plain;
    received_.erase(0, received_.size() - rest.size());
    return size;
  }

  asio::ip::tcp::socket socket_{context()};
  std::unique_ptr<secure_channel> channel_;
  std::string received_;
  frame_reader reader_{p::max_answer_bytes, 65536};
  std::uint64_t last_id_ = 0;
  bool closed_ = false;
};

// One that was let in.
struct greeted_client : raw_client {
  explicit greeted_client(const std::string& address, security* tls = nullptr, const p::hello& hello = {})
      : raw_client(address), welcome(body_of<p::welcome>(greet(tls, hello))) {}
  p::welcome welcome;
};
// This client gets large answers instead of use_bulk.
struct bulk_client : greeted_client {
  explicit bulk_client(const std::string& address)
      : greeted_client(address, nullptr, {p::newest_version, p::oldest_version, {}, true}) {}
};

// A cluster that is ready, and remembers what its members have logged.
class raw_cluster {
 public:
  // The last `absent` members do not start.
  explicit raw_cluster(const std::function<void(options&)>& change = {}, std::uint64_t count = 1,
                       std::uint64_t absent = 0)
      : members(count, [this, change, count, absent](options& o) {
          o.first_election_by_majority = absent != 0;
          if (count == 1) o.election_timeout = std::min(o.election_timeout, 300ms);  // it has no rival
          o.history_bytes = 16 << 20;
          o.clients.time_percent = o.clients.busy_time_percent = 100;
          o.on_log = events_.sink();
          if (change) change(o);
        }) {
    for (std::uint64_t id = 1; id <= count - absent; ++id) {
      const failure started = members.start(id);
      REQUIRE_MESSAGE(!started, started.what);
    }
    for (std::uint64_t id = 1; id <= count - absent; ++id) REQUIRE_FALSE(members[id].wait_until_ready(30s));
  }
  [[nodiscard]] config_map& map() { return members[1]; }
  [[nodiscard]] const std::string& address() const { return members.address(1); }
  [[nodiscard]] std::size_t events(event_kind kind, std::string_view part) const {
    return events_.count(
        [&](const event& e) { return e.kind == kind && e.what.find(part) != std::string::npos; });
  }
  [[nodiscard]] bool logs(event_kind kind, std::string_view part) const {
    return eventually([&] { return events(kind, part) != 0; });
  }

 private:
  collected<event> events_;

 public:
  tcp_cluster members;  // last: they log until they end
};

[[nodiscard]] inline p::write put(std::string key, std::string value, p::once_token once = {}) {
  return {command_kind::put, std::move(key), std::move(value), 0, once};
}
[[nodiscard]] inline bool says(const p::answer& got, errc code, std::string_view part) {
  const bool good = got.error.code == code && got.error.what.find(part) != std::string::npos;
  if (!good) MESSAGE("the answer is: " << got.error.code << " " << got.error.what);
  return good;
}

#if defined(MAKE_CERTIFICATES)
// `who`: "member-1", "client-admin-ann".
inline std::shared_ptr<security> certificate_of(const std::string& who) {
  static const authority ca("1 2 3 admin/ann billing guest");
  return ca.of(who);
}
#endif

}  // namespace confman::testing
