// One call of a client, from its first try to its end.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/client/arguments.hpp"
#include "confman/client/circuit_breaker.hpp"
#include "confman/client/protocol.hpp"
#include "confman/client/retry_rules.hpp"

namespace confman::detail {

class client_engine;
class member_link;

struct write_session {
  protocol::session_name name{};
  write_sequence numbers{};
  client_time used_at{};
};

// The members that could not serve one call, though they serve others: it asks each of the rest once.
struct member_search {
  std::vector<node_id> passed{};
  client_time since{};  // a member that has failed since then isn't waited for
  // What the call ends with if no member is left. Nothing: it asks them all again after a pause.
  std::optional<protocol::answer> last_word{};
};

// The engine sends it, sends it again and bounds its time; what its answers mean is up to the derived class.
// It ends by one call of fail(), or of client_engine::finish(). Used on the engine's thread once it is there.
class client_call {
 public:
  client_call(call_kind kind, protocol::request_body body, std::string name)
      : record{kind}, request(std::move(body)), what(std::move(name)) {}
  client_call(const client_call&) = delete;
  client_call& operator=(const client_call&) = delete;
  virtual ~client_call() = default;

  // Once, when the engine has set the deadline.
  virtual void admitted(client_engine&) {}
  // Before each try.
  virtual void prepare(client_time) {}
  // An answer that is no reason for another try.
  virtual void take(client_engine& engine, protocol::answer&& answer, client_time now) = 0;
  virtual void fail(client_engine& engine, failure why) = 0;
  // Now and then while it is sent; returns when it has to be called again at the latest.
  virtual client_time look_after(client_engine&, client_time) { return client_time::max(); }
  // The engine calls this instead while the call waits for a member.
  virtual client_time look_while_waiting(client_engine&, client_time) { return client_time::max(); }

  // The cluster was founded anew, and the call is at no member: what it has learned of the old one is void.
  virtual void cluster_replaced(client_engine&) {}

  // The client is about to fail all its calls, because it ends.
  virtual void client_ends() {}

  // --- set by the derived class ---
  call_record record;
  protocol::request_body request;
  std::string what;  // how its sentences begin: put "/a"
  which_member target{};
  std::size_t bytes = 0;   // of its value
  bool paged = false;      // the member keeps a state for it until the last answer
  bool repeatable = true;  // another member could take over
  bool held = false;       // a lock that is granted: it stays with its connection, and can't be cancelled
  bool left_to_expire = false;  // a lock whose holder may rely on it: the member gets no cancellation
  bool holds_writes = false;    // a watch "from now on" that doesn't know its revision yet
  bool prefers_leader = false;  // a member without a leader serves it only if no other does
  client_time deadline{};
  client_time patient_until{};  // it waits although all breakers are open

  // --- the engine's ---
  std::uint64_t number = 0;
  bool counted = false;  // against max_pending_requests: it is a user's
  client_time began{};
  client_time target_since{};
  client_time not_before{};
  client_time::duration time_left{};  // of a snapshot that is sent
  unsigned tries = 0;                 // that have failed
  failure last{};                     // why the last one did
  member_link* link = nullptr;        // null: it waits
  std::uint64_t id = 0;               // there
  std::string listed{};               // the greatest key of a list's pages from there
  member_search search{};
  std::optional<protocol::freshness> fresh{};  // as the user has asked for it
  std::shared_ptr<write_session> session{};
  std::uint64_t sequence = 0;
};

using call_pointer = std::shared_ptr<client_call>;

}  // namespace confman::detail
