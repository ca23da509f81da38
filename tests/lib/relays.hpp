// These relays carry TCP connections on loopback, and break them when a test tells them to.
#pragma once

#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/write.hpp>
#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/transport/address.hpp"

namespace confman::testing {

// A relay leads to one member. It runs on its own thread, and any other thread may call its functions.
class faulty_relay {
 public:
  enum class mode {
    pass,
    lose_answers,  // requests arrive
    swallow,       // as a stopped process does
    hang_up,       // as confman 0.1.0 does with a client
    speak_http,
    only_welcome,  // each connection loses all answers but its first
    answer_late,   // Only answer_after() sets this mode.
    refuse,        // Each new connection is closed at once.
  };

  explicit faulty_relay(const std::string& member, mode first = mode::pass)
      : to_(parse_address(member)->port), mode_(first) {
    accept();
    thread_ = std::thread([this] { io_.run(); });
  }
  ~faulty_relay() {
    io_.stop();
    thread_.join();
  }

  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] unsigned connections() const { return connections_; }
  [[nodiscard]] std::size_t answered_bytes() const { return answered_; }
  // For the connections that there are, too.
  void set(mode next) { mode_ = next; }
  // Holds the next answer until `delay` returns, and then swallows everything.
  void answer_after(std::function<void()> delay) {
    delay_ = std::move(delay);
    mode_ = mode::answer_late;
  }
  // Ends the connection that would carry more than so many further bytes of answers. Once.
  void cut_after(std::size_t bytes) { cut_at_ = answered_ + bytes; }
  // Returns whether cut_after() has ended a connection.
  [[nodiscard]] bool has_cut() const { return cut_at_ == 0; }
  // New connections go to this member, as behind a load balancer.
  void lead_to(const std::string& member) { to_ = parse_address(member)->port; }
  // Ends the connections that there are; new ones get `next`.
  void cut(mode next = mode::pass) {
    std::promise<void> done;
    asio::post(io_, [&] {
      for (const auto& each : std::exchange(pairs_, {}))
        if (const auto pair = each.lock()) pair->close();
      mode_ = next;
      done.set_value();
    });
    done.get_future().get();
  }

 private:
  using tcp = asio::ip::tcp;
  struct joined {
    explicit joined(asio::io_context& io) : sockets{tcp::socket(io), tcp::socket(io)} {}
    void close() {
      std::error_code ignored;
      for (tcp::socket& s : sockets) s.close(ignored);
    }
    std::array<tcp::socket, 2> sockets;  // to the client, to the member
    std::array<std::array<char, 65536>, 2> buffers{};
    bool welcomed = false;
  };

  void accept() {
    const auto pair = std::make_shared<joined>(io_);
    entrance_.async_accept(pair->sockets[0], [this, pair](std::error_code error) {
      if (error == asio::error::operation_aborted) return;
      if (error || mode_ == mode::refuse) return accept();
      ++connections_;
      pairs_.push_back(pair);
      accept();
      pair->sockets[0].set_option(tcp::no_delay(true), error);
      if (mode_ != mode::pass && mode_ != mode::lose_answers && mode_ != mode::only_welcome)
        return pump(pair, 0);
      pair->sockets[1].async_connect({asio::ip::address_v4::loopback(), to_.load()},
                                     [this, pair](std::error_code failed) {
                                       if (failed) return pair->close();
                                       pair->sockets[1].set_option(tcp::no_delay(true), failed);
                                       pump(pair, 0);
                                       pump(pair, 1);
                                     });
    });
  }
  void pump(const std::shared_ptr<joined>& pair, std::size_t from) {
    pair->sockets[from].async_read_some(
        asio::buffer(pair->buffers[from]), [this, pair, from](std::error_code error, std::size_t size) {
          const mode now = mode_;
          if (error || now == mode::hang_up) return pair->close();
          if (now == mode::speak_http)
            asio::write(pair->sockets[0], asio::buffer("HTTP/1.1 400 Bad Request\r\n\r\n"), error);
          if (now == mode::swallow || now == mode::speak_http || (now == mode::lose_answers && from == 1))
            return pump(pair, from);
          if (from == 1 && std::exchange(pair->welcomed, true) && now == mode::only_welcome)
            return pump(pair, from);
          if (now == mode::answer_late && from == 1) {
            delay_();
            mode_ = mode::swallow;
          }
          if (from == 1 && cut_at_ != 0 && answered_ + size > cut_at_) {
            cut_at_ = 0;
            return pair->close();
          }
          if (from == 1) answered_ += size;
          asio::async_write(pair->sockets[1 - from], asio::buffer(pair->buffers[from], size),
                            [this, pair, from](std::error_code failed, std::size_t) {
                              failed ? pair->close() : pump(pair, from);
                            });
        });
  }

  asio::io_context io_;
  tcp::acceptor entrance_{io_, {asio::ip::address_v4::loopback(), 0}};
  const std::uint16_t port_ = entrance_.local_endpoint().port();
  std::atomic<std::uint16_t> to_;  // a port of 127.0.0.1
  std::atomic<mode> mode_;
  std::atomic<unsigned> connections_{0};
  std::atomic<std::size_t> answered_{0};
  std::atomic<std::size_t> cut_at_{0};  // 0: never
  std::vector<std::weak_ptr<joined>> pairs_;
  std::function<void()> delay_;
  std::thread thread_;
};

// Each way from one member to another leads through its own relay. Any thread may call the functions.
class relays {
 public:
  // Returns the address at which member `from` reaches member `to`, which listens at `port` of 127.0.0.1.
  std::string way(std::uint64_t from, std::uint64_t to, std::uint16_t port) {
    const std::lock_guard lock(mutex_);
    const mode first = isolated_.contains(from) || isolated_.contains(to) ? mode::refuse : mode::pass;
    return ways_.try_emplace({from, to}, "127.0.0.1:" + std::to_string(port), first).first->second.address();
  }
  // Breaks all connections of this member, and each new one at once, until heal().
  void isolate(std::uint64_t member) {
    const std::lock_guard lock(mutex_);
    isolated_.insert(member);
    for (auto& [ends, relay] : ways_)
      if (ends.first == member || ends.second == member) relay.cut(mode::refuse);
  }
  void heal() {
    const std::lock_guard lock(mutex_);
    isolated_.clear();
    for (auto& [ends, relay] : ways_) relay.set(mode::pass);
  }

 private:
  using mode = faulty_relay::mode;

  std::mutex mutex_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, faulty_relay> ways_;
  std::set<std::uint64_t> isolated_;
};

}  // namespace confman::testing
