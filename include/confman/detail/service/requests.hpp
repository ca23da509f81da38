// These functions handle each kind of client request on a member.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/service/connection.hpp"

namespace confman::detail::service {

// Errors: protocol_mismatch, wrong_cluster.
[[nodiscard]] CONFMAN_DECL result<protocol::welcome> make_welcome(server& home, const caller& who,
                                                                  const protocol::hello& hello);
// Whether a request of this kind can have so many bytes. Errors: value_too_large; not_allowed, if only a
// change can, and the caller may make none.
[[nodiscard]] CONFMAN_DECL failure check_size(const options& o, const caller& who, std::size_t kind,
                                              std::size_t bytes);
// Checks the client's rights, and answers now or later. `bytes`: what the request took on the wire.
CONFMAN_DECL void serve(connection& client, protocol::request&& asked, std::size_t bytes);

// What requests cost the member's other threads, and the other members, roughly: see time_share::charge().
inline constexpr std::chrono::microseconds cost_of_call{10};
[[nodiscard]] constexpr std::chrono::nanoseconds cost_of_bytes(std::size_t written) noexcept {
  return std::chrono::nanoseconds(10 * static_cast<std::int64_t>(written));
}

// --- between the files of this folder ---

// A request that waits for the map. It counts until the map has answered, even if the client is gone by then.
struct call {
  std::shared_ptr<connection> client;  // It comes first, because the quota guards refer to it.
  std::uint64_t id;
  quota_guard count;
  quota_guard bytes;

  void answer(failure error, protocol::answer_body body) const {
    client->send({id, true, std::move(error), std::move(body)});
  }
};
using call_pointer = std::shared_ptr<call>;

// One request that its client has the rights for.
struct request_context {
  connection& client;
  std::uint64_t id;
  std::size_t bytes;
  bool writes = false;  // then a refusal counts in the map's metrics

  // Errors: busy, stopped.
  [[nodiscard]] CONFMAN_DECL result<call_pointer> begin_call() const;
  // Calls `then` when the member's state is that fresh, or with the reason why it isn't; perhaps at once.
  CONFMAN_DECL void when_fresh(const protocol::freshness& fresh,
                               std::function<void(const failure&)> then) const;
  void answer(protocol::answer_body body) const { client.send({id, true, {}, std::move(body)}); }
  void refuse(failure why) const {
    if (writes) client.home.map().count_refused_write(why.code);
    client.refuse(id, std::move(why));
  }
};

// A number of milliseconds from the wire; more than a century is as good as one.
[[nodiscard]] constexpr std::chrono::milliseconds to_time(std::uint64_t ms) noexcept {
  constexpr std::uint64_t century = confman::detail::longest_wait.count();
  return std::chrono::milliseconds(static_cast<std::int64_t>(ms < century ? ms : century));
}
// About what an entry takes of an answer.
[[nodiscard]] inline std::size_t wire_bytes(const map_entry& e) noexcept {
  return e ? 80 + e.key().size() + e.value().size() + e.actor().size() + e.comment().size() : 1;
}

// Tells the log what an administrator asks for: "take a snapshot". Unlike refusals, none is left out.
CONFMAN_DECL void report_administration(const connection& client, const std::string& what);

// impl/writes.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::write&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::commit&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::open_session&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::keep_session&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::close_session&& r);
// impl/listings.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::list&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::history&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::diff&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::revert&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::backup&& r);
// impl/watches.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::watch&& r);
// impl/readers.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::feed&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::gossip&& r);
// impl/locks.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::lock&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::renew_lock&& r);

}  // namespace confman::detail::service
