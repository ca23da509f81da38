// Accepts connections, and sorts them by their first bytes.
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

// A client goes to options.on_client at once. What may be a member waits for its turn, shakes hands if it
// speaks TLS, and goes to the transport's executor. All else is refused here. So that executor gets a bounded
// number of connections in a second, and at tls_stage::only none without a valid certificate.
//
// Each kind of waiting has a bound of its own, and a newcomer takes the place of an older connection. Turns
// go to the address that has the fewest waiting, and room is made at the cost of the one that has the most: a
// broken peer competes with itself.
//
// Invariants:
//   1. each open connection that is still here is in all_, oldest first, and has hello_timeout from its
//   arrival.
//   2. those in waiting_ and shaking_ are in all_, too. The others of all_ are silent or refused.
// Threads: its own executor, which may be the transport's. Of the context it uses only what is constant or
// atomic.
// Memory: a handler that throws std::bad_alloc costs the connection at hand, and may have been the one to
// wait for the next connection, turn or deadline. resume() makes up for that.
class tcp_acceptor : public std::enable_shared_from_this<tcp_acceptor> {
 public:
  // Called on the transport's executor, maybe after stop().
  using member_handler = std::function<void(std::unique_ptr<stream>)>;
  // A socket that listens, until this is destroyed.
  struct gate {
    gate(listening_socket listening, const asio::ip::tcp& its_protocol)
        : acceptor(std::move(listening)), protocol(its_protocol) {}
    ~gate() { close(); }
    CONFMAN_DECL void close() noexcept;

    listening_socket acceptor;  // doesn't block
    asio::ip::tcp protocol;
    bool armed = false;  // a handler will come for it
  };

  CONFMAN_DECL tcp_acceptor(asio::any_io_executor executor, std::shared_ptr<tcp_context> context);

  [[nodiscard]] const asio::any_io_executor& executor() const noexcept { return executor_; }
  // Once, before accept_at().
  void hand_members_to(member_handler handler) { on_member_ = std::move(handler); }
  // The acceptors have executor(). A list, so that keeping them needs no memory.
  CONFMAN_DECL void accept_at(std::list<gate> gates);
  // Waits for all that it should be waiting for, and isn't.
  CONFMAN_DECL void resume();
  CONFMAN_DECL void stop();

 private:
  using clock = std::chrono::steady_clock;
  struct arrival;
  using arrival_ptr = std::shared_ptr<arrival>;
  struct arrival {
    explicit arrival(loose_socket accepted) : socket(std::move(accepted)) {}
    [[nodiscard]] std::string_view first() const noexcept { return {bytes.data(), size}; }

    loose_socket socket;           // until the first bytes are there
    std::unique_ptr<stream> wire;  // from then on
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
  [[nodiscard]] bool may_go_on_accepting();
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
  void crowd_out(const arrival_ptr& a, const std::string& because);
  void forget(const arrival_ptr& a);
  void drop(const arrival_ptr& a);
  void watch_deadlines();
  void report(failure event);
  [[nodiscard]] static std::map<asio::ip::address, std::size_t> crowds(const std::vector<arrival_ptr>& all);
  [[nodiscard]] static arrival_ptr most_modest(const std::vector<arrival_ptr>& among);
  [[nodiscard]] static arrival_ptr most_pressing(const std::vector<arrival_ptr>& among);

  asio::any_io_executor executor_;
  std::shared_ptr<tcp_context> context_;
  member_handler on_member_;
  std::size_t max_silent_;
  std::list<gate> gates_;  // whose addresses stay
  std::list<arrival_ptr> all_;
  std::vector<arrival_ptr> waiting_;    // for their turn, oldest first
  std::vector<arrival_ptr> shaking_;    // hands, oldest first
  clock::time_point paid_until_{};      // the turns so far, at their steady rate, would have taken until then
  clock::time_point accepted_until_{};  // the same of all connections
  asio::steady_timer turn_timer_;
  asio::steady_timer deadline_timer_;
  asio::steady_timer pause_timer_;  // between two accepts
  bool turn_armed_ = false;
  bool deadline_armed_ = false;
  bool stopped_ = false;
  repeat_filter told_{32};  // fewer than the context's: strangers must not silence what concerns members
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_acceptor.ipp"
#endif
