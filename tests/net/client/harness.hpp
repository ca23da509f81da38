// Clusters for clients, and a relay between the two that misbehaves when it is told to.
#pragma once

#include <doctest/doctest.h>

#include "confman/client.hpp"
#include "confman/transport/address.hpp"
#include "net/net_harness.hpp"

#include <array>
#include <asio/post.hpp>
#include <asio/write.hpp>
#include <future>
#include <list>

namespace confman::testing {

#define CHECK_HAS(text, part) CHECK_MESSAGE((text).find(part) != std::string::npos, (text))
// NOLINTBEGIN(performance-unnecessary-copy-initialization): `outcome` may refer into a temporary
#define CHECK_ENDS(outcome, expected)                    \
  do {                                                   \
    const failure ended = (outcome);                     \
    CHECK_MESSAGE(ended.code == (expected), ended.what); \
  } while (false)
#define REQUIRE_GOOD(outcome)            \
  do {                                   \
    const failure ended = (outcome);     \
    REQUIRE_MESSAGE(!ended, ended.what); \
  } while (false)
// NOLINTEND(performance-unnecessary-copy-initialization)

// Members that have a leader, and remember their past.
class served_cluster : public tcp_cluster {
 public:
  explicit served_cluster(std::uint64_t count = 3, const std::function<void(options&)>& change = {},
                          std::uint64_t spare = 0)
      : tcp_cluster(
            count,
            [=](options& o) {
              o.history_bytes = 16 << 20;
              o.clients.busy_time_percent = o.clients.time_percent = 100;
              if (count == 1) o.heartbeat_interval = 10ms, o.election_timeout = 100ms;
              if (change) change(o);
            },
            spare) {
    REQUIRE_GOOD(start_all());
    for (std::uint64_t id = 1; id <= count; ++id) REQUIRE_GOOD((*this)[id].wait_until_ready(60s));
  }
};

// Times that hold on a loaded machine.
inline client_options patient(std::vector<std::string> addresses) {
  client_options o;
  o.addresses = std::move(addresses);
  o.request_timeout = 40s;
  o.connect_timeout = o.close_timeout = 20s;
  o.silence_timeout = 20s;
  o.backoff_min = 10ms;
  o.backoff_max = 200ms;
  return o;
}

inline std::string value_of(const std::optional<map_entry>& entry) {
  return entry ? std::string(entry->value()) : "(none)";
}

inline edit one_more(std::optional<std::string_view> now) {
  return edit::put(std::to_string(now ? std::stoi(std::string(*now)) + 1 : 1));
}

// What callbacks on other threads have been given.
template <class T>
class collected {
 public:
  void add(T one) {
    const std::lock_guard lock(mutex_);
    all_.push_back(std::move(one));
  }
  [[nodiscard]] std::vector<T> all() const {
    const std::lock_guard lock(mutex_);
    return all_;
  }
  [[nodiscard]] std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return all_.size();
  }
  [[nodiscard]] bool reaches(std::size_t count) const {
    return eventually([&] { return size() >= count; }, 60s);
  }

 private:
  mutable std::mutex mutex_;
  std::vector<T> all_;
};

// Unlike those of relays.hpp it can lose one direction alone, and leave a connection open that carries
// nothing. On a thread of its own; the functions may be called from any other.
class faulty_relay {
 public:
  enum class mode {
    pass,
    lose_answers,  // requests arrive
    swallow,       // as a stopped process does
    hang_up,       // as confman 0.1.0 does with a client
    speak_http,
    only_welcome,  // each connection loses all answers but its first
    answer_late,   // the next answer takes 700 ms; after it: swallow
  };

  explicit faulty_relay(const std::string& member, mode first = mode::pass)
      : to_(parse_address(member)->port), mode_(first) {
    accept();
  }
  ~faulty_relay() {
    loop_.io().stop();
    loop_.join();
  }

  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] unsigned connections() const { return connections_; }
  [[nodiscard]] std::size_t answered_bytes() const { return answered_; }
  // For the connections that there are, too.
  void set(mode next) { mode_ = next; }
  // Ends the connection that would carry more than so many further bytes of answers. Once.
  void cut_after(std::size_t bytes) { cut_at_ = answered_ + bytes; }
  // Returns whether cut_after() has ended a connection.
  [[nodiscard]] bool has_cut() const { return cut_at_ == 0; }
  // New connections go to this member, as behind a load balancer.
  void lead_to(const std::string& member) { to_ = parse_address(member)->port; }
  // Ends the connections that there are; new ones get `next`.
  void cut(mode next = mode::pass) {
    std::promise<void> done;
    asio::post(loop_.io(), [&] {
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
    const auto pair = std::make_shared<joined>(loop_.io());
    entrance_.async_accept(pair->sockets[0], [this, pair](std::error_code error) {
      if (error) return;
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
            std::this_thread::sleep_for(700ms);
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

  running_context loop_;
  tcp::acceptor entrance_{loop_.io(), {asio::ip::address_v4::loopback(), 0}};
  const std::uint16_t port_ = entrance_.local_endpoint().port();
  std::atomic<std::uint16_t> to_;  // a port of 127.0.0.1
  std::atomic<mode> mode_;
  std::atomic<unsigned> connections_{0};
  std::atomic<std::size_t> answered_{0};
  std::atomic<std::size_t> cut_at_{0};  // 0: never
  std::list<std::weak_ptr<joined>> pairs_;
};

using fault = faulty_relay::mode;

// A client that knows this relay alone.
inline client_options behind(const faulty_relay& relay) {
  client_options o = patient({relay.address()});
  o.learn_members = false;
  return o;
}

}  // namespace confman::testing
