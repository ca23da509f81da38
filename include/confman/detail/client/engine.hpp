// The engine runs on a client's own thread. It sends each call to a member, and fails over if necessary.
#pragma once

#include <algorithm>
#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/api/client/arguments.hpp"
#include "confman/api/client/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/client/circuit_breaker.hpp"
#include "confman/detail/client/member_link.hpp"
#include "confman/detail/client/member_roster.hpp"
#include "confman/detail/client/plan.hpp"
#include "confman/detail/client/retry_rules.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/detail/watch/watch_events.hpp"

namespace confman::detail {

class client_engine;

struct write_session {
  protocol::session_name name{};
  write_sequence numbers{};
  client_time used_at{};
};

// Lists the working members that could not serve one call. The call asks each of the others once.
struct member_search {
  std::vector<node_id> passed{};
  client_time since{};  // The call does not wait for a member that has failed since this time.
  // The call's result if no member is left. If it is empty, the call asks all members again after a pause.
  std::optional<protocol::answer> final_answer{};
};

// A call lasts from its first attempt to its result. The engine sends it, retries it and enforces its
// deadline. The derived class interprets the answers. The call ends with exactly one fail() or
// client_engine::finish(). After submission, only the engine's thread uses it.
class client_call {
 public:
  client_call(call_kind kind, protocol::request_body body, std::string name)
      : record{kind}, request(std::move(body)), what(std::move(name)) {}
  client_call(const client_call&) = delete;
  client_call& operator=(const client_call&) = delete;
  virtual ~client_call() = default;

  // The engine calls this once, after it has set the deadline.
  virtual void admitted(client_engine&) {}
  // The engine calls this before each attempt.
  virtual void prepare(client_time) {}
  // Handles an answer that does not lead to a retry.
  virtual void take(client_engine& engine, protocol::answer&& answer, client_time now) = 0;
  virtual void fail(client_engine& engine, failure why) = 0;
  // Each turn calls this while the call is at a member. Returns the latest time for the next turn.
  virtual client_time look_after(client_engine&, client_time) { return client_time::max(); }
  // Each turn calls this while the call waits for a member. Returns the latest time for the next turn.
  virtual client_time look_while_waiting(client_engine&, client_time) { return client_time::max(); }

  // Discards what the call knows of a cluster that was bootstrapped again. The call is at no member.
  virtual void cluster_replaced(client_engine&) {}

  // The engine calls this when the client shuts down, just before it fails the call.
  virtual void client_ends() {}

  [[nodiscard]] bool has_target() const noexcept { return target.id || !target.address.empty(); }

  // --- set by the derived class ---
  call_record record;
  protocol::request_body request;
  std::string what;  // The prefix of its error messages, such as: put "/a"
  which_member target{};
  std::size_t bytes = 0;        // The size of its value.
  bool paged = false;           // The member keeps state for it until the last answer.
  bool repeatable = true;       // Another member can take it over.
  bool held = false;            // It is a granted lock, which can neither move nor be cancelled.
  bool left_to_expire = false;  // The lock's holder may rely on it, so no cancellation is sent.
  bool holds_writes = false;    // It is a watch "from now on" that does not know its revision yet.
  bool prefers_leader = false;  // A member without a leader serves it only if no other does.
  client_time deadline{};
  client_time waits_until{};  // Until this time it waits even if all breakers are open.

  // --- set by the engine ---
  std::uint64_t number = 0;
  bool counted = false;  // It is a user's call, and counts against max_pending_requests.
  client_time began{};
  client_time target_since{};
  client_time not_before{};
  client_time::duration time_left{};  // The rest of the timeout, saved while a snapshot runs.
  unsigned tries = 0;                 // The number of failed attempts.
  failure last{};                     // The error of the last attempt.
  member_link* link = nullptr;        // It is null while the call waits for a member.
  std::uint64_t id = 0;               // The request's id on that link.
  std::string listed{};               // The greatest key in the list pages from that link.
  member_search search{};
  std::optional<protocol::freshness> fresh{};  // The freshness that the user asked for.
  std::shared_ptr<write_session> session{};
  std::uint64_t sequence = 0;
};

using call_pointer = std::shared_ptr<client_call>;

// An event only updates the state and requests a turn(), which visits all links and calls and does what is
// due. User code never runs on the engine's thread.
class client_engine final : public client_dispatcher,
                            public member_link::listener,
                            public std::enable_shared_from_this<client_engine> {
 public:
  // `calls` is the context of `application` if the client owns that context, and otherwise null.
  CONFMAN_DECL client_engine(client_options o, asio::any_io_executor application,
                             std::shared_ptr<owned_context> calls);

  // --- any thread ---
  [[nodiscard]] std::uint64_t next_number() noexcept override { return ++last_number_; }
  CONFMAN_DECL void cancel(std::uint64_t number) noexcept override;
  // Queues the call, or fails it on the calling thread. If `wrong` is an error, the call fails with it.
  CONFMAN_DECL void submit(std::uint64_t number, call_pointer call, failure wrong = {});
  // Runs work(call) on the engine's thread, unless the call has ended by then.
  CONFMAN_DECL void with(std::uint64_t number, std::function<void(client_call&)> work) noexcept;
  // Runs work() on a thread of its own, for which close() waits. Errors: stopped, no_more_threads().
  [[nodiscard]] CONFMAN_DECL failure run_in_thread(std::function<void()> work);
  // Records members that a reader's sources have named. The client may dial them when it has no connection.
  CONFMAN_DECL void hear_of(std::vector<std::string> members);
  // Sets the cluster of the reader that owns this client. New connections to any other one are refused.
  CONFMAN_DECL void pin(std::string name, cluster_id id);
  // Ends all calls and joins the engine's thread, unless it runs on that thread. Call it at most once.
  CONFMAN_DECL void close();

  [[nodiscard]] bool forked() const noexcept { return context_.forked(); }
  [[nodiscard]] const client_options& options() const noexcept { return options_; }
  [[nodiscard]] CONFMAN_DECL bool closed() const;
  [[nodiscard]] CONFMAN_DECL version seen() const;
  [[nodiscard]] CONFMAN_DECL failure last_failure() const;
  // Stores the error for last_failure(), and returns it.
  CONFMAN_DECL failure noted(failure error);

  // --- for calls, on the engine's thread ---
  // Removes a call that needs no further answer. The call must do this before it notifies its user.
  CONFMAN_DECL void finish(client_call& call);
  CONFMAN_DECL void fail(client_call& call, const failure& why);
  // Withdraws the call from its member, so that it restarts on any member.
  CONFMAN_DECL void take_back(client_call& call, client_time now);
  CONFMAN_DECL void saw(version at);
  // Posts `work` to the executor of the client's callbacks.
  CONFMAN_DECL void call_application(std::function<void()> work) noexcept;
  // Reports an event to client_options.on_log.
  CONFMAN_DECL void log(severity how, const failure& what, event_kind kind = event_kind::client);

  // These limit the events about watches that have ended, and about those that wait for a member.
  event_quota ended_watches, waiting_watches;

 private:
  using link_pointer = std::shared_ptr<member_link>;
  struct log_gate;
  struct helper {
    std::thread thread;
    std::shared_ptr<std::atomic<bool>> done;
  };
  // Holds what the current turn has found so far.
  struct turn_state {
    client_time now;
    client_time wake = client_time::max();
    bool wants_member = false;   // A call needs a member that has a leader.
    bool hurries = false;        // A call with a deadline is waiting.
    bool wants_members = false;  // A call needs the current membership.
    bool writes_wait = false;
    const member_link* full = nullptr;  // A call did not fit on this link. Later calls must not overtake it.
    std::optional<failure> given_up{};  // The cached verdict of member_roster::given_up().

    void wake_by(client_time when) noexcept { wake = std::min(wake, when); }
  };

  // --- impl/engine.ipp: life ---
  [[nodiscard]] CONFMAN_DECL failure start();
  CONFMAN_DECL void admit(const call_pointer& call);
  CONFMAN_DECL static void run(asio::io_context& context, const std::weak_ptr<client_engine>& engine);
  CONFMAN_DECL void ask_for_turn();
  CONFMAN_DECL void turn();
  CONFMAN_DECL void recover();
  CONFMAN_DECL void begin_closing();
  CONFMAN_DECL void shut_down();

  // --- impl/engine_calls.ipp ---
  CONFMAN_DECL void look_at_sent(client_call& call, turn_state& look);
  CONFMAN_DECL void look_at_waiting(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL known_member* any_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL known_member* other_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL known_member* named_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL bool one_cluster(client_call& call, turn_state& look);
  CONFMAN_DECL void send(client_call& call, member_link& link, turn_state& look);
  CONFMAN_DECL void answered(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void deliver(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void pass_over(client_call& call, const known_member& whom, protocol::answer&& answer,
                              client_time now);
  CONFMAN_DECL void try_again(client_call& call, failure why, client_time now);
  CONFMAN_DECL void interrupted(client_call& call, const failure& why, client_time now);
  CONFMAN_DECL void time_is_up(client_call& call);
  CONFMAN_DECL void withdraw(client_call& call);
  [[nodiscard]] CONFMAN_DECL bool join_session(client_call& call, client_time now);
  CONFMAN_DECL void leave_session(client_call& call) noexcept;
  CONFMAN_DECL void session_opened(protocol::answer&& answer);
  CONFMAN_DECL void close_session();
  CONFMAN_DECL std::uint64_t add_own(call_kind kind, protocol::request_body request, which_member target,
                                     std::function<void(protocol::answer&&)> done);

  // --- impl/engine_links.ipp ---
  CONFMAN_DECL void on_answer(member_link& from, protocol::answer&& answer) override;
  CONFMAN_DECL void on_lost(member_link& which, failure why) override;
  CONFMAN_DECL void welcomed(member_link& from, const protocol::welcome& welcome, client_time now);
  [[nodiscard]] CONFMAN_DECL bool is_of_other_cluster(const known_member& who,
                                                      const protocol::welcome& welcome) const;
  [[nodiscard]] CONFMAN_DECL bool heard(member_link& from, bool fit, client_time now);
  CONFMAN_DECL void learn(const member_link& from, const configuration& members, client_time now);
  CONFMAN_DECL void adopt_new_cluster(const member_link& at, client_time now);
  CONFMAN_DECL void hang_up(member_link& link, const failure& why, client_time now);
  CONFMAN_DECL void dial(known_member& whom, client_time now);
  CONFMAN_DECL void check_silence(member_link& link, turn_state& look);
  CONFMAN_DECL void keep_up(member_link& link, turn_state& look);
  CONFMAN_DECL void blame(known_member& whom, failure why, client_time now);
  CONFMAN_DECL void drop(member_link& link);
  CONFMAN_DECL void refresh_members();
  [[nodiscard]] CONFMAN_DECL std::vector<call_pointer> calls_at(const member_link& link) const;

  owned_context context_{"confman client"};  // It comes first, because the other fields may refer to it.
  const std::shared_ptr<owned_context> calls_context_;
  const std::shared_ptr<log_gate> log_;
  const client_options options_;
  const failure bad_options_;
  std::atomic<std::uint64_t> last_number_{0};

  mutable std::mutex mutex_;  // It guards this group of fields.
  bool started_ = false;
  bool closed_ = false;  // Nothing is posted any more.
  std::size_t pending_ = 0;
  std::size_t pending_bytes_ = 0;
  version seen_;
  failure last_failure_;
  std::list<helper> helpers_;
  std::vector<std::string> heard_of_;
  std::string pinned_name_;
  cluster_id pinned_id_;

  // Only the engine's thread uses the remaining fields.
  asio::any_io_executor application_;
  std::string cluster_;
  cluster_id cluster_id_;
  member_roster roster_;
  // It also creates timer_, because the first timer opens descriptors that a fork must not share.
  std::optional<asio::steady_timer> timer_;
  asio_loop loop_{context_.get_executor(), options_.look_up};
  std::optional<client_time> timer_due_;
  std::map<const known_member*, link_pointer> links_;
  std::map<std::uint64_t, call_pointer> calls_;
  std::shared_ptr<write_session> session_;
  std::uint64_t opening_ = 0;   // The id of the call that opens a session.
  std::uint64_t learning_ = 0;  // The id of the call that asks for the membership.
  client_time learning_began_{};
  std::size_t dials_ = 0;
  bool turn_asked_ = false;
  std::optional<client_time> closes_at_;
  bool shut_ = false;
};

// A call that has a single answer. `done` also receives failures, in the form of an answer.
class single_call final : public client_call {
 public:
  using done_function = std::function<void(protocol::answer&&)>;
  single_call(call_kind kind, protocol::request_body body, std::string name, done_function done)
      : client_call(kind, std::move(body), std::move(name)), done_(std::move(done)) {}

  void take(client_engine& engine, protocol::answer&& answer, client_time) override {
    engine.finish(*this);
    done_(std::move(answer));
  }
  void fail(client_engine&, failure why) override { done_({.error = std::move(why)}); }

 private:
  done_function done_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/engine.ipp"
#include "confman/detail/client/impl/engine_calls.ipp"
#include "confman/detail/client/impl/engine_links.ipp"
#endif
