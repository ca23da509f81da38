// An HTTP server on the host's io_context, which knows nothing of the map. One thread runs that context, so
// nothing here has a lock.
#pragma once

#include "confman/config.hpp"  // before Asio, as in config_map.hpp

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "budget.hpp"
#include "confman/error.hpp"
#include "exchange.hpp"

namespace confmand {

struct http_limits {
  // Beyond max_connections so many more are taken, for one request each, if that is for health or metrics.
  static constexpr std::size_t spare_connections = 64;

  std::size_t max_connections = 0;
  std::size_t max_body_bytes = 0;
  std::chrono::milliseconds idle_timeout{};  // between two requests
  // For a request's head, and for each pause in a body that is received or sent.
  std::chrono::milliseconds pause_timeout{};
};

// What the server asks of the program.
class http_handler {
 public:
  // Has `c` answered, now or later. May throw a `problem`.
  virtual void handle(const call& c) = 0;
  // Whether a spare connection may ask this.
  [[nodiscard]] virtual bool is_probe(const request& req) const = 0;
  // Adds the headers that every answer has.
  virtual void complete(response& res) const = 0;

 protected:
  ~http_handler() = default;
};

// Must live until the io_context has run out of work.
class http_server {
 public:
  http_server(asio::io_context& io, const http_limits& limits, http_handler& handler);

  // Takes the port, or says why not. From here on connections queue in the kernel.
  [[nodiscard]] confman::failure listen(const std::string& host, int port);
  [[nodiscard]] int port() const { return acceptor_.local_endpoint().port(); }
  [[nodiscard]] bool is_loopback() const { return loopback_; }
  void start() { accept(); }
  // Takes no more requests; those under way are still answered. Posts `drained` when no connection is left.
  void stop(std::function<void()> drained);
  // Cuts off what is left after stop().
  void close_all();

  [[nodiscard]] std::size_t connections() const noexcept { return regular_.size() + spare_.size(); }
  [[nodiscard]] std::size_t body_bytes() const noexcept { return small_bodies_.used + large_bodies_.used; }
  [[nodiscard]] std::uint64_t refused() const noexcept { return refused_; }
  // By the first digit of the status.
  [[nodiscard]] const std::map<int, std::uint64_t>& answers() const noexcept { return answers_; }

 private:
  friend class connection;

  void accept();
  void admit(asio::ip::tcp::socket socket);
  void forget(connection& c);
  // Whether there is room for so many bytes, if need be after slow uploads were refused.
  [[nodiscard]] bool make_room(budget& in, std::size_t bytes);
  [[nodiscard]] std::vector<std::shared_ptr<connection>> all() const;

  const http_limits limits_;
  http_handler& handler_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer accept_pause_;
  std::list<connection*> regular_, spare_;  // oldest first
  // Apart, so that a few large uploads don't shut out all other writes.
  budget small_bodies_, large_bodies_;
  std::vector<char> scratch_;  // every connection reads into this: an idle one has no buffer
  std::function<void()> drained_;
  std::map<int, std::uint64_t> answers_{{2, 0}, {3, 0}, {4, 0}, {5, 0}};
  std::uint64_t refused_ = 0;
  bool loopback_ = true;
  bool stopping_ = false;
};

}  // namespace confmand
