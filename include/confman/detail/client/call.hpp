// This file declares a client's call, and the sessions and links that calls use.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/api/client/arguments.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/client/dispatcher.hpp"
#include "confman/detail/client/member_link.hpp"
#include "confman/detail/client/retry_rules.hpp"
#include "confman/detail/protocol/key_spaces.hpp"
#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail {

struct call_queue;

// The core closes a connection that it has not needed for this long, unless it is the client's main one.
inline constexpr std::chrono::seconds unused_link_stays{5};

// The core has one ordinary link to each member that it uses, and sometimes also a bulk link.
struct client_link final : member_link {
  using member_link::member_link;

  // Another cluster would answer that the leases have ended.
  [[nodiscard]] bool can_renew_leases() const noexcept {
    return !bulk && of_cluster && welcome().version >= 2 && member.from != known_member::origin::named;
  }

  bool bulk = false;
  bool unidentified = false;  // Its welcome could not tell whether the cluster is still the same.
  bool of_cluster = false;    // Its welcome has shown that it belongs to the client's cluster.
  bool had_locks = false;
  bool had_leader = true;     // The link's calls have last seen the member in this state.
  bool evacuated = false;     // No call is left that could move to a member with a leader.
  std::uint64_t full_in = 0;  // A call did not fit in this turn. Later calls must not overtake it.
  client_time used_at{};
  client_time unordered_until{};  // Until then the member is sent no write that names a predecessor.

  // The member has last reported these.
  timeline_id timeline{};
  std::uint64_t revision = 0;
  std::uint32_t partitions = 0;
  std::vector<std::uint64_t> incarnations{};

  std::uint64_t renewed_in = 0;  // Its latest renewal had this position among the client's attempts.
  // After a missed renewal, the member must answer a ping within this time.
  std::optional<client_time::duration> ping_timeout{};
  // The client knew this revision at that time, so the member should reach it soon after.
  std::uint64_t expected_revision = 0;
  client_time expected_since{};

  // Either side has a newer certificate, so a holder of leases replaces the link from this time on.
  std::optional<client_time> replace_at{};

  // The last failure of the bulk link to the same member.
  failure bulk_failure{};
  client_time bulk_failed_at{};
};

struct write_session {
  protocol::session_name name{};
  write_sequence numbers{};
  client_time used_at{};
};

// Lists the working members that could not serve one call. The call asks each of the others once.
struct member_search {
  std::vector<node_id> passed{};
  client_time since{};  // The call does not wait for a member that has failed since this time.
  // The call's result if no member is left. If it is null, the call asks all members again after a pause.
  std::unique_ptr<protocol::answer> final_answer{};
};

// This says which keys of a partitioned cluster a call addresses. A config_map has only the config space.
enum class key_space : std::uint8_t {
  config,
  chosen,  // client_options::config_space decides, once the client knows the kind of its cluster.
  partitions,
};

// A call lasts from its first attempt to its result. The core sends it, retries it and enforces its deadline.
// The derived class interprets the answers. The call ends with exactly one fail() or client_core::finish().
// After submission, only the core's thread uses it.
class client_call : public std::enable_shared_from_this<client_call> {
 public:
  // `title` begins the call's error messages. A write, commit or get needs none.
  client_call(call_kind kind, protocol::request_body body, std::string title = {})
      : record{kind},
        request(std::move(body)),
        bytes(payload_bytes(request)),
        bulk(bytes > protocol::bulk_bytes || std::holds_alternative<protocol::backup>(request)),
        space(protocol::needs_host(request)                                  ? key_space::partitions
              : protocol::concerns_keys(request) && kind != call_kind::lease ? key_space::chosen
                                                                             : key_space::config),
        title_(std::move(title)) {}
  client_call(const client_call&) = delete;
  client_call& operator=(const client_call&) = delete;
  virtual ~client_call() = default;

  // The core calls this once, after it has set the deadline.
  virtual void admitted(client_core&) {}
  // The core calls this before each attempt. It may fail the call.
  virtual void prepare(client_core&, const client_link&, client_time) {}
  // Handles an answer that does not lead to a retry.
  virtual void take(client_core& core, protocol::answer&& answer, client_time now) = 0;
  // If the client refuses the call, this runs on the thread that has submitted it.
  virtual void fail(client_core& core, failure why) = 0;
  // The core calls this whenever the call's state has changed, when its member loses or finds a leader, and
  // at the time that it has returned, which must be in the future.
  virtual client_time look(client_core&, client_time) { return client_time::max(); }

  // The member has answered use_bulk. The core then sends the call again.
  virtual void redirected() { bulk = true; }
  // Discards what the call knows of the previous timeline. The call is at no member.
  virtual void timeline_changed(client_core&) {}
  // The core calls this when the client shuts down, just before it fails the call.
  virtual void client_ends() {}

  [[nodiscard]] bool has_target() const noexcept { return target.id || !target.address.empty(); }
  // Returns whether this is a write that needs a session and has none yet.
  [[nodiscard]] bool lacks_session() const noexcept {
    return record.kind == call_kind::write && !record.sessionless && !session;
  }
  // Returns the prefix of the call's error messages, such as: put "/a"
  [[nodiscard]] std::string name() const {
    if (!title_.empty()) return title_;
    if (const auto* const write = std::get_if<protocol::write>(&request)) {
      const bool puts = write->kind == command_kind::put || write->kind == command_kind::compare_exchange;
      return (puts ? "put " : "erase ") + detail::quoted(write->key);
    }
    if (const auto* const get = std::get_if<protocol::get>(&request))
      return "get " + detail::quoted(get->key);
    return std::holds_alternative<protocol::commit>(request) ? words_for("call", "commit") : "";
  }

  // --- set by the derived class ---
  call_record record;
  protocol::request_body request;  // The keys of a write must not change, because write_order refers to them.
  const std::size_t bytes;         // The size of its value or transaction.
  bool bulk;                       // It uses a bulk link.
  key_space space;                 // The core replaces `chosen` if the call addresses the partitions.
  bool expects_lock = false;       // Its transaction expects a lock.
  bool paged = false;              // The member keeps state for it until the last answer.
  bool repeatable = true;          // Another member can take it over.
  bool held = false;               // It is a granted lock, which can neither move nor be cancelled.
  bool left_to_expire = false;     // The lock's holder may rely on it, so no cancellation is sent.
  bool holds_writes = false;       // It is a watch "from now on" that does not know its revision yet.
  bool prefers_leader = false;     // A member without a leader serves it only if no other does.
  bool urgent = false;             // It concerns a lease, and is sent before the calls of the user.
  which_member target{};
  client_time deadline{};
  client_time waits_until{};  // Until this time it waits even if all breakers are open.

  // --- set by the core ---
  std::uint64_t number = 0;
  std::uint64_t place = 0;  // Calls are sent in this order, in which they have reached the core.
  bool counted = false;     // It is a user's call, and counts against max_pending_requests.
  bool direct = false;      // It belongs to one link: see client_core::send_on().
  bool cancelled = false;
  bool ended = false;
  client_time began{};
  client_time target_since{};
  client_time waits_since{};          // It has been ready for its next attempt since then, or will be then.
  client_time::duration time_left{};  // The rest of the timeout, saved while a snapshot runs.
  unsigned tries = 0;                 // The number of failed attempts.
  failure last{};                     // The error of the last attempt.
  client_link* link = nullptr;        // It is null while the call waits.
  std::uint64_t id = 0;               // The request's id on that link.
  std::string listed{};               // The greatest key in the list pages from that link.
  member_search search{};
  std::optional<protocol::freshness> fresh{};  // The freshness that the user asked for.
  std::optional<version_vector> versions{};    // The user asked for these revisions of the partitions.
  std::optional<partition_id> partition{};     // It needs only this partition, which has a write's session.

  // --- set by the core for a write ---
  std::shared_ptr<write_session> session{};
  std::uint64_t sequence = 0;
  std::uint64_t after = 0;    // The latest attempt names the predecessor with this sequence number.
  std::uint64_t attempt = 0;  // The latest attempt has this position among all of the client's attempts.
  bool follows = false;       // It waits for a predecessor, and is in no queue.
  std::vector<std::uint64_t> followers{};  // These calls wait until this one is sent again or ends.

  // --- set by call_schedule ---
  call_queue* queue = nullptr;
  client_time due = client_time::max();
  bool touched = false;

 private:
  [[nodiscard]] static std::size_t payload_bytes(const protocol::request_body& body) noexcept {
    if (const auto* const write = std::get_if<protocol::write>(&body)) return write->value.size();
    if (const auto* const asked = std::get_if<protocol::control_call>(&body)) return asked->bytes.size();
    if (const auto* const many = std::get_if<protocol::get_many>(&body)) {
      std::size_t sum = 0;
      for (const std::string& key : many->keys) sum += sizeof(std::uint32_t) + key.size();
      return sum;
    }
    const auto* const commit = std::get_if<protocol::commit>(&body);
    return commit ? commit->items.size() : 0;
  }

  const std::string title_;
};

}  // namespace confman::detail
