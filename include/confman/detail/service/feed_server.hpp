// The feed server tracks the connection and the pending request of each reader of a member or relay.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "confman/client_access.hpp"
#include "confman/config.hpp"
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/reader/feed_source.hpp"

namespace confman::detail::service {

struct request_context;

[[nodiscard]] inline readers::source_options source_options_of(const client_access& clients) noexcept {
  readers::source_options source;
  source.fan_out = clients.max_readers;
  source.max_readers = clients.max_connections;
  return source;
}

// The derived class makes all decisions, and is never called inside deliver() or dismiss(). The server shares
// ownership of this object, and only the server's thread uses it.
class feed_server : public std::enable_shared_from_this<feed_server> {
 public:
  feed_server(feed_server&&) = delete;
  virtual ~feed_server() = default;

  // Handles a reader's request. Precondition: the request is authorized.
  CONFMAN_DECL void ask(const request_context& o, readers::feed_request&& request);
  [[nodiscard]] virtual std::optional<gossip::message> on_gossip(const gossip::message& m) = 0;
  // The server calls this when it shuts down, and calls nothing afterwards.
  virtual void finish() { finished_ = true; }

  // These functions implement answer() and hang_up() of readers::source_owner.
  CONFMAN_DECL void deliver(readers::link_id link, const readers::feed_answer& what);
  CONFMAN_DECL void dismiss(readers::link_id link);

 protected:
  feed_server() = default;

  virtual void on_request(readers::link_id link, readers::feed_request&& request) = 0;
  virtual void on_gone(readers::link_id link) = 0;

  bool finished_ = false;

 private:
  class fed_reader;

  std::map<readers::link_id, fed_reader*> links_;
  readers::link_id last_link_ = 0;
};

}  // namespace confman::detail::service
