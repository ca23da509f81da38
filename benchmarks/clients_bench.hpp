// The clients of confman_clients_bench: thousands of connections on one thread, as cheap as they can be.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <deque>
#include <stdexcept>
#include <string>
#include <thread>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/stream.hpp"

namespace bench {

namespace protocol = confman::detail::protocol;

inline constexpr std::size_t host_keys = 10'000;
inline std::string host_key(std::size_t number) {
  return "/host/" + std::to_string(number % host_keys);
}

// Runs from its constructor to its destructor, against a port of loopback. The kind spread_writes also
// uses the next two ports, which are the followers'.
class crowd {
 public:
  // `many`: connections of idle, polling and watching.
  crowd(const std::string& kind, std::uint16_t port, std::size_t many) : kind_(kind), port_(port) {
    const bool large = kind == "idle" || kind == "polling" || kind == "watching";
    const bool visits = kind == "garbage" || kind == "connect_storm";
    const std::size_t count = large ? many : visits ? 0 : kind == "never_reading" ? many / 10 : 16;
    for (std::size_t i = 0; i < count; ++i) {
      join(i);
      while (i > done_ + 256) serve();
    }
    while (done_ < count) serve();
    done_ = 0;
    request_ = request();
    thread_ = std::thread([this, visits] { visits ? visit() : run(); });
  }
  crowd(crowd&&) = delete;
  ~crowd() {
    ends_ = true;
    thread_.join();
    for (const client& each : clients_) reset(each.socket);
    ::close(events_);
  }

  // Answers without an error, or connections made.
  [[nodiscard]] std::uint64_t done() const noexcept { return done_; }
  // Connections that the member has ended.
  [[nodiscard]] std::uint64_t lost() const noexcept { return lost_; }

 private:
  struct client {
    int socket;
    confman::detail::frame_reader reader{1 << 20, 2048};
    std::string unsent{};
  };

  [[nodiscard]] static std::string bytes_of(std::uint64_t id, const protocol::request_body& body) {
    std::string bytes;
    protocol::append_request(bytes, id, body);
    return bytes;
  }
  [[nodiscard]] std::string greeting() const {
    protocol::hello hello;
    hello.bulk = kind_ == "large_writes" || kind_ == "never_reading";
    return std::string(confman::detail::client_preamble) + bytes_of(0, hello);
  }
  // What a client sends for each answer that it gets.
  [[nodiscard]] std::string request() const {
    const auto put = [](std::size_t size) {
      return bytes_of(1,
                      protocol::write{confman::detail::command_kind::put, "/client", std::string(size, 'v')});
    };
    if (kind_ == "watching") return bytes_of(1, protocol::more{});
    if (kind_ == "writes" || kind_ == "spread_writes") return put(100);
    if (kind_ == "large_writes") return put(200'000);
    if (kind_ == "never_reading") return bytes_of(1, protocol::get{"/large"});
    if (kind_ == "linearizable_reads")
      return bytes_of(1, protocol::get{host_key(0), {protocol::freshness::level::linearizable, {}}});
    return bytes_of(1, protocol::get{host_key(0)});
  }

  [[nodiscard]] int connect(std::size_t member = 0) const {
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    const timeval patience{5, 0};
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    to.sin_port = htons(static_cast<std::uint16_t>(port_ + member));
    if (::connect(socket, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0) return socket;
    ::close(socket);
    return -1;
  }
  // Without TIME_WAIT, which would use up the ports.
  static void reset(int socket) {
    const linger at_once{1, 0};
    ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    ::close(socket);
  }

  void join(std::size_t number) {
    const int socket = connect(kind_ == "spread_writes" ? number % 3 : 0);
    if (socket < 0)
      throw std::runtime_error("connection " + std::to_string(number) + " failed: see ulimit -n");
    client& c = clients_.emplace_back(client{socket});
    epoll_event wanted{EPOLLIN | EPOLLOUT | EPOLLET, {&c}};
    ::epoll_ctl(events_, EPOLL_CTL_ADD, socket, &wanted);
    c.unsent = greeting();
  }
  static void send(client& c) {
    if (c.unsent.empty()) return;
    const ssize_t sent = ::send(c.socket, c.unsent.data(), c.unsent.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent > 0) c.unsent.erase(0, static_cast<std::size_t>(sent));
  }
  void receive(client& c) {
    constexpr std::size_t error_at = 9;  // behind id and `last`
    for (;;) {
      const auto places = c.reader.prepare();
      const std::span<char> into = places[0].empty() ? places[1] : places[0];
      const ssize_t size = ::recv(c.socket, into.data(), into.size(), MSG_DONTWAIT);
      if (size == 0 || (size < 0 && errno != EAGAIN)) ++lost_;
      if (size <= 0) return;
      c.reader.commit(static_cast<std::size_t>(size));
      for (confman::detail::frame f; c.reader.next(f);) {
        if (f.body.at(error_at) == 0)
          ++done_;
        else if (const auto got = protocol::decode_answer(f); got && request_.empty())
          throw std::runtime_error(got->error.what);
        if (kind_ != "polling") c.unsent += request_;
      }
      if (static_cast<std::size_t>(size) < into.size()) return;
    }
  }
  void serve() {
    std::array<epoll_event, 256> ready{};
    const int count = ::epoll_wait(events_, ready.data(), ready.size(), 10);
    for (int i = 0; i < count; ++i) {
      const epoll_event& event = ready[static_cast<std::size_t>(i)];
      client& c = *static_cast<client*>(event.data.ptr);
      if ((event.events & EPOLLIN) != 0 && (request_.empty() || kind_ != "never_reading")) receive(c);
      send(c);
    }
  }

  void run() {
    const std::size_t in_flight = kind_ == "idle" || kind_ == "polling" || kind_ == "watching" ? 0
                                  : kind_ == "large_writes"                                    ? 4
                                                                                               : 200;
    std::size_t number = 0;
    for (client& c : clients_) {
      if (kind_ == "watching") c.unsent = bytes_of(1, protocol::watch{{{host_key(number++)}}});
      for (std::size_t i = 0; i < in_flight; ++i) c.unsent += request_;
      send(c);
    }
    // Each polls every five seconds, all evenly spread.
    const auto begin = std::chrono::steady_clock::now();
    for (std::size_t polls = 0; !ends_; serve()) {
      if (kind_ != "polling") continue;
      const double rounds =
          std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count() / 5;
      for (; static_cast<double>(polls) < rounds * static_cast<double>(clients_.size()); ++polls) {
        client& c = clients_[polls % clients_.size()];
        c.unsent += request_;
        send(c);
      }
    }
  }

  // Connects, says something and leaves, up to 10,000 times a second. It keeps its last connections for a
  // moment, or the member would find them all ended.
  void visit() {
    const std::string garbage(1000, '\xA5');
    const std::array<std::string, 2> sayings =
        kind_ == "garbage" ? std::array{garbage, std::string(confman::detail::client_preamble) + garbage}
                           : std::array{greeting(), greeting()};
    std::deque<int> open;
    for (auto next = std::chrono::steady_clock::now(); !ends_; std::this_thread::sleep_until(next)) {
      next = std::chrono::steady_clock::now() + std::chrono::milliseconds(5);
      for (int i = 0; i < 50 && !ends_; ++i) {
        const int socket = connect();
        if (socket < 0) continue;
        const std::string& said = sayings[done_++ % 2];
        (void)::send(socket, said.data(), said.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
        open.push_back(socket);
      }
      for (; open.size() > 500; open.pop_front()) reset(open.front());
    }
    for (const int socket : open) reset(socket);
  }

  const std::string kind_;
  const std::uint16_t port_;
  const int events_ = ::epoll_create1(EPOLL_CLOEXEC);
  std::deque<client> clients_;
  std::string request_;  // empty while they join
  std::atomic<std::uint64_t> done_{0};
  std::atomic<std::uint64_t> lost_{0};
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

}  // namespace bench
