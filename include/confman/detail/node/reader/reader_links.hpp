// reader_links owns a reader's outgoing connections: those to sources, and a relay's gossip connections.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>

#include "confman/api/reader/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/member_link.hpp"
#include "confman/detail/gossip/swim.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail {

// Only the loop's thread may use it. Its links share ownership of it until stop().
class reader_links final : public member_link::listener, public std::enable_shared_from_this<reader_links> {
 public:
  // The receiver is never called from within a public function of reader_links, or after stop().
  class receiver {
   public:
    virtual void on_feed(readers::link_id source, const readers::feed_answer& answer) = 0;
    virtual void on_lost(readers::link_id source, const failure& why) = 0;
    // `answer` is null if the peer had nothing to say or the connection was lost.
    virtual void on_gossip_answer(const gossip::message* answer) = 0;

   protected:
    ~receiver() = default;
  };

  CONFMAN_DECL reader_links(event_loop& on, const reader_options& o, receiver& to);

  // These functions implement the network operations of readers::reader_owner. A new connection asks for
  // `cluster` or its declared successor, or for any cluster if the name is empty.
  CONFMAN_DECL void dial(readers::link_id source, const std::string& address, const std::string& cluster);
  CONFMAN_DECL void ask(readers::link_id source, const readers::feed_request& what);
  CONFMAN_DECL void close(readers::link_id source);
  CONFMAN_DECL void send_gossip(const gossip::envelope& what, const std::string& cluster);

  // Closes gossip connections that are silent or unused. Call it about once a second.
  CONFMAN_DECL void close_idle();
  // Returns whether a gossip request is waiting for its answer.
  [[nodiscard]] CONFMAN_DECL bool gossip_pending() const noexcept;
  CONFMAN_DECL void stop();

 private:
  struct peer {
    known_member whom;
    std::shared_ptr<member_link> link{};
    readers::link_id source = 0;  // It is 0 for a gossip connection.
    loop_time heard_at{};
  };
  using peer_list = std::list<peer>;  // A link refers to its peer, which therefore must not move.

  CONFMAN_DECL void on_answer(member_link& from, protocol::answer&& answer) override;
  CONFMAN_DECL void on_lost(member_link& which, failure why) override;
  // Returns null if `address` is malformed.
  [[nodiscard]] CONFMAN_DECL peer* open(const std::string& address, readers::link_id source,
                                        const std::string& cluster);
  [[nodiscard]] CONFMAN_DECL peer_list::iterator find(readers::link_id source);
  [[nodiscard]] CONFMAN_DECL peer_list::iterator find(const member_link& link);
  [[nodiscard]] CONFMAN_DECL failure check_role(const tls_identity* source) const;
  CONFMAN_DECL peer_list::iterator drop(peer_list::iterator which);

  event_loop& loop_;
  const decltype(client_access::roles) roles_;
  const std::shared_ptr<security> tls_;
  receiver* to_;  // It is null after stop().
  peer_list peers_;
  std::size_t dials_ = 0;
};

}  // namespace confman::detail
