// The receiving side: one connection that a peer made.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <system_error>

#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/stream.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/wire/gather_buffer.hpp"

namespace confman::detail {

// Reads a hello, answers it, then reads messages. Owned by its pending operations: it ends when the
// connection does.
//
// A node that isn't known may be let in as a guest. Invariants of that:
//   1. only a guest's join requests in its own name are delivered. It gets only join responses, on this
//      connection; no address that it advertises is ever dialled.
//   2. a guest takes a bounded amount of memory: frames of at most max_greeting_bytes, and one answer at a
//      time.
class tcp_session : public std::enable_shared_from_this<tcp_session> {
 public:
  CONFMAN_DECL tcp_session(std::shared_ptr<tcp_context> context, std::unique_ptr<stream> wire);

  CONFMAN_DECL void start();
  CONFMAN_DECL void close();
  // Returns the peer's own connection to this node, or null unless it is open.
  [[nodiscard]] static std::shared_ptr<tcp_session> of(const tcp_context& context, node_id peer) {
    const auto found = context.incoming.find(peer);
    const auto session = found == context.incoming.end() ? nullptr : found->second.lock();
    return session && !session->closed() ? session : nullptr;
  }

  [[nodiscard]] bool closed() const noexcept { return closed_; }
  // It has said who it is, and may stay.
  [[nodiscard]] bool admitted() const noexcept { return admitted_; }
  // The newest format that the peer reads.
  [[nodiscard]] format_number reads() const noexcept {
    return admitted_ ? peer_.newest_version : newest_format;
  }
  // Returns the peer's hello, which is empty until admitted().
  [[nodiscard]] const hello& peer() const noexcept { return peer_; }
  // Sends a guest its answer; dropped while the one before is on its way. Precondition: admitted as a guest.
  CONFMAN_DECL void send_answer(const message& m);

 private:
  static constexpr std::size_t read_bytes = 256 * 1024;

  void read();
  void on_read(std::error_code error, std::size_t size);
  void on_frame(const frame& f);
  void on_hello(const frame& f);
  [[nodiscard]] bool asks_for_cluster(const hello& theirs) const;
  void send_cluster(const hello& theirs);
  void on_message_frame(const frame& f);
  void admit(hello theirs);
  [[nodiscard]] failure taken(const hello& theirs) const;
  [[nodiscard]] bool take_place(std::map<node_id, std::weak_ptr<tcp_session>>& place);
  [[nodiscard]] bool room_for_guest();
  void expect_question();
  [[nodiscard]] bool awaits_member_list() const;
  void defer(const hello& theirs);
  void refuse(const failure& why);
  void refuse_quietly(const failure& why);
  void answer(bool then_close);
  void fail(const failure& why);

  std::shared_ptr<tcp_context> context_;
  std::unique_ptr<stream> wire_;
  asio::steady_timer timer_;      // limits the wait for the hello, then for a guest's questions
  std::uint64_t timer_turn_ = 0;  // tells a wait that was begun anew from one that had already ended
  frame_reader reader_;
  gather_buffer answer_;
  std::string answer_bytes_;
  asio::ip::address from_;
  std::string where_;  // from_; the peer's port says nothing
  hello peer_;
  bool admitted_ = false;
  bool guest_ = false;
  bool answering_ = false;  // answer_bytes_ are on their way
  bool refused_ = false;    // or answered once and for all
  bool closed_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_session.ipp"
#endif
