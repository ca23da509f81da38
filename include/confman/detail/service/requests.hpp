// These functions handle each kind of client request on a member.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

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
// Checks the client's rights, and answers now or later. `bytes`: what the request took on the wire. `urgent`:
// take_allowance() has accepted it.
CONFMAN_DECL void serve(connection& client, protocol::request&& asked, std::size_t bytes, bool urgent);

template <class Request, std::size_t I = 0>
[[nodiscard]] constexpr std::size_t kind_of() noexcept {
  if constexpr (std::is_same_v<Request, std::variant_alternative_t<I, protocol::request_body>>)
    return I;
  else
    return kind_of<Request, I + 1>();
}
[[nodiscard]] constexpr bool may_be_urgent(std::size_t kind) noexcept {
  return kind == kind_of<protocol::ping>() || kind == kind_of<protocol::renew_lock>() ||
         kind == kind_of<protocol::renew_leases>();
}
// Counts a request that may_be_urgent(). Returns false if it exceeds its rate, and is then ordinary work.
[[nodiscard]] CONFMAN_DECL bool take_allowance(connection& client, const protocol::request_body& asked);

[[nodiscard]] inline failure not_a_hello() {
  return {errc::bad_frame,
          "the first request is not a protocol handshake (hello): check which program sends it"};
}

// What requests cost the member's other threads, and the other members, roughly: see scheduler::charge().
inline constexpr std::chrono::microseconds cost_of_call{10};
[[nodiscard]] constexpr std::chrono::nanoseconds cost_of_bytes(std::size_t written) noexcept {
  return std::chrono::nanoseconds(10 * static_cast<std::int64_t>(written));
}

// --- between the files of this folder ---

// Posts from a destructor or from another component's thread, where even the std::function must not throw.
template <class Work>
void try_post(event_loop& loop, Work&& work) noexcept {
  try {
    loop.post(std::forward<Work>(work));
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): post() loses the work in the same way
  }
}

// A request that waits for the map. It counts until the map has answered, even if the client is gone by then.
struct call {
  std::shared_ptr<connection> client;  // It comes first, because the quota guards refer to it.
  std::uint64_t id;
  quota_guard count;
  quota_guard bytes;
  work_class kind;
  std::string subject{};  // A handler may keep the text for its error message here.
  // A call on partitioned keys holds these. They must outlive a cancellation, because the host keeps working.
  std::shared_ptr<listing_quota> listing{};
  std::shared_ptr<void> waits_in{};  // This is an element of server::waiting_in.

  // Runs the handler of the map's answer.
  template <class Work>
  void finish(Work work) const noexcept {
    client->guard([&] {
      client->home.share.enter(kind);
      work();
    });
  }
  void answer(failure error, protocol::answer_body body) const {
    client->send({id, true, std::move(error), std::move(body)});
  }
  // Answers a write. The message of an error begins with `about`, such as "key '/a'".
  void answer(std::error_code code, const std::string& about, const apply_result& done) const {
    answer(code ? failure(code, about + ": " + code.message()) : failure(), protocol::write_answer{done});
  }
};
using call_pointer = std::shared_ptr<call>;

// One request that its client has the rights for.
struct request_context {
  connection& client;
  std::uint64_t id;
  std::size_t bytes;
  bool writes = false;  // then a refusal counts in the map's metrics
  bool urgent = false;

  // Errors: busy, stopped.
  [[nodiscard]] CONFMAN_DECL result<call_pointer> begin_call() const;
  [[nodiscard]] CONFMAN_DECL call_pointer uncounted_call() const;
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
// These return an upper bound of the bytes that an entry takes in an answer.
[[nodiscard]] inline std::size_t wire_bytes(const record& r) noexcept {
  return 80 + r.key().size() + r.value().size() + r.actor().size() + r.comment().size();
}
[[nodiscard]] inline std::size_t wire_bytes(const map_entry& e) noexcept {
  return e ? wire_bytes(*e) : 1;
}

// Tells the log what an administrator asks for: "take a snapshot". Unlike refusals, none is left out.
CONFMAN_DECL void report_administration(const connection& client, const std::string& what);

// Waits until the member has applied `revision` and the lease's opening. It then calls then(error, exists),
// perhaps at once. A lease that has ended is no error. Errors: session_expired (the secret or the role is
// wrong), busy, stopped.
CONFMAN_DECL void verify_lease(const request_context& o, const protocol::lease_name& lease,
                               std::uint64_t revision, std::function<void(const failure&, bool)> then);

// No key has this revision, so a comparison with it fails. A guess could pass for the truth.
inline constexpr std::uint64_t forgotten_revision = ~std::uint64_t{0};

[[nodiscard]] inline bool forces(const connection& client) noexcept {
  return client.skipped() == control::skipped_checks::all;
}

// The incarnations are the keys of sessions' proofs, so only an administrator sees them.
inline void hide_incarnations(std::vector<member>& members, const caller& who) noexcept {
  if (who.rights->administer) return;
  for (member& each : members) each.incarnation = {};
}
inline void hide_incarnations(configuration& all, const caller& who) noexcept {
  for (std::vector<member>* const some : {&all.incoming, &all.outgoing, &all.learners, &all.learners_next})
    hide_incarnations(*some, who);
}

// impl/writes.ipp
// Checks the session's proof, and begins the call. Errors: session_expired, and those of begin_call().
[[nodiscard]] CONFMAN_DECL result<call_pointer> begin_write(const request_context& o,
                                                            const protocol::session_name& session,
                                                            std::optional<partition_id> partition = {});
// Charges the CPU share for the changes of a transaction.
CONFMAN_DECL void charge_items(server& home, std::string_view items);
CONFMAN_DECL void report_unnamed(connection& client, std::string_view key, errc why, const char* because);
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
CONFMAN_DECL void handle(const request_context& o, protocol::list_leases&& r);
// impl/requests.ipp
// Passes a request about partitioned keys or hosts to the host. Precondition: this server belongs to a host.
CONFMAN_DECL void handle_partitioned(const request_context& o, protocol::request_body&& asked);
// impl/watches.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::watch&& r);
// impl/readers.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::feed&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::gossip&& r);
// impl/control_calls.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::control_call&& r);
// impl/locks.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::lock&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::renew_lock&& r);
[[nodiscard]] CONFMAN_DECL bool allows_lock_renewal(connection& client, std::uint64_t lock_id);
// impl/leases.ipp
CONFMAN_DECL void handle(const request_context& o, protocol::open_lease&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::renew_leases&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::close_lease&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::await_turn&& r);
CONFMAN_DECL void handle(const request_context& o, protocol::revoke_lock&& r);

}  // namespace confman::detail::service
