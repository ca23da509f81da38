// Accepts connections and classifies them by their first bytes.
#pragma once

#include <array>
#include <asio/any_io_executor.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "confman/detail/transport/repeat_filter.hpp"
#include "confman/detail/transport/socket_kinds.hpp"
#include "confman/detail/transport/stream.hpp"
#include "confman/detail/transport/tcp_context.hpp"

namespace confman::detail {

// A client goes to options.on_client at once. A possible member waits for its turn, completes any TLS
// handshake, and moves to the transport's executor. Everything else is refused here. That executor therefore
// gets a limited rate of connections, and at tls_stage::only none without a valid certificate.
//
// Each waiting state has its own limit, at which a new connection evicts an older one. Turns go to the
// address with the fewest waiting connections, and evictions hit the one with the most, so a broken peer
// competes only with itself.
//
// Invariants:
//   1. all_ holds every open connection, oldest first. Each has hello_timeout from its arrival.
//   2. waiting_ and handshaking_ are subsets of all_. The remaining connections are silent or refused.
// Threads: it runs on its own executor or the transport's, and uses only the context's constants and atomics.
// A handler that throws std::bad_alloc loses its connection and may leave a wait unarmed; resume() rearms it.
class tcp_acceptor : public std::enable_shared_from_this<tcp_acceptor> {
 public:
  // The transport's executor calls this handler, possibly after stop().
  using member_handler = std::function<void(std::unique_ptr<stream>)>;
  // A socket that listens until it is destroyed.
  struct gate {
    gate(listening_socket listening, const asio::ip::tcp& its_protocol)
        : acceptor(std::move(listening)), protocol(its_protocol) {}
    ~gate() { close(); }
    CONFMAN_DECL void close() noexcept;

    listening_socket acceptor;  // non-blocking
    asio::ip::tcp protocol;
    bool armed = false;  // whether a wait is pending
  };

  CONFMAN_DECL tcp_acceptor(asio::any_io_executor executor, std::shared_ptr<tcp_context> context);

  [[nodiscard]] const asio::any_io_executor& executor() const noexcept { return executor_; }
  // Sets the handler for members' connections. Call it once, before accept_at().
  void hand_members_to(member_handler handler) { on_member_ = std::move(handler); }
  // Starts accepting on sockets that use executor(). They come as a list, so keeping them allocates nothing.
  CONFMAN_DECL void accept_at(std::list<gate> gates);
  // Rearms every wait that should be pending and is not.
  CONFMAN_DECL void resume();
  CONFMAN_DECL void stop();

 private:
  using clock = std::chrono::steady_clock;
  struct arrival;
  using arrival_ptr = std::shared_ptr<arrival>;
  struct arrival {
    explicit arrival(loose_socket accepted) : socket(std::move(accepted)) {}
    [[nodiscard]] std::string_view first() const noexcept { return {bytes.data(), size}; }

    loose_socket socket;           // the connection until its first bytes arrive
    std::unique_ptr<stream> wire;  // the connection after that
    std::array<char, client_preamble.size()> bytes{};
    std::size_t size = 0;
    asio::ip::address from;
    clock::time_point since = clock::now();
    std::list<arrival_ptr>::iterator place;
    bool refused = false;
    bool gone = false;
  };

  void await_connection(gate& at);
  void accept(gate& at);
  [[nodiscard]] bool may_continue_accepting();
  void accept_after(gate& at, clock::duration pause);
  void arrive(loose_socket socket);
  void read_first(const arrival_ptr& a);
  void sort(const arrival_ptr& a);
  void wait_for_turn(const arrival_ptr& a);
  void give_turns();
  void give_turns_at(clock::time_point then);
  void open(const arrival_ptr& a);
  void hand_over(const arrival_ptr& a);
  void refuse(const arrival_ptr& a, const failure& why);
  void evict(const arrival_ptr& a, const std::string& because);
  void forget(const arrival_ptr& a);
  void drop(const arrival_ptr& a);
  void watch_deadlines();
  void report(failure event);
  [[nodiscard]] static std::map<asio::ip::address, std::size_t> count_by_address(
      const std::vector<arrival_ptr>& all);
  [[nodiscard]] static arrival_ptr next_to_admit(const std::vector<arrival_ptr>& among);
  [[nodiscard]] static arrival_ptr next_to_evict(const std::vector<arrival_ptr>& among);

  asio::any_io_executor executor_;
  std::shared_ptr<tcp_context> context_;
  member_handler on_member_;
  std::size_t max_silent_;
  std::list<gate> gates_;  // a list, for stable addresses
  std::list<arrival_ptr> all_;
  std::vector<arrival_ptr> waiting_;      // waiting for their turn, oldest first
  std::vector<arrival_ptr> handshaking_;  // in the TLS handshake, oldest first
  clock::time_point paid_until_{};        // the rate limiter's virtual time for turns
  clock::time_point accepted_until_{};    // the rate limiter's virtual time for all accepts
  asio::steady_timer turn_timer_;
  asio::steady_timer deadline_timer_;
  asio::steady_timer pause_timer_;  // between two accepts
  bool turn_armed_ = false;
  bool deadline_armed_ = false;
  bool stopped_ = false;
  repeat_filter told_{32};  // separate from the context's, so strangers cannot suppress members' events
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_acceptor.ipp"
#endif
