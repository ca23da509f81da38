// The core makes all decisions of a client. It sends each call to a member, and fails over if necessary.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/client/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/call.hpp"
#include "confman/detail/client/call_schedule.hpp"
#include "confman/detail/client/cluster_memory.hpp"
#include "confman/detail/client/dispatcher.hpp"
#include "confman/detail/client/member_roster.hpp"
#include "confman/detail/client/write_order.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/detail/watch/watch_events.hpp"
#include "confman/event.hpp"

namespace confman::detail {

struct announcement_news;

// The core reports to its owner through these functions, which must not call the core.
class client_owner {
 public:
  // These two also run on the thread of a call that is refused.
  virtual void on_event(event what) = 0;
  virtual void on_failure(const failure&) {}  // A user's call is about to fail.

  virtual void on_seen(version) {}                   // client_core::seen() has changed.
  virtual void on_learned(const cluster_memory&) {}  // It is called only with client_options::members_file.
  virtual void on_closed() {}                        // The core has shut down.

 protected:
  ~client_owner() = default;
};

[[nodiscard]] inline failure client_has_ended() {
  return {errc::stopped, "the client was destroyed"};
}

// Returns whether both ids are known and differ.
template <class Id>
[[nodiscard]] bool known_to_differ(Id a, Id b) noexcept {
  return a && b && a != b;
}

// An event only updates the state and requests a turn(), which does what is due. A turn visits each link, but
// only the calls that call_schedule names.
//
// Lifetime: a shared_ptr must own the core, and its connections keep it alive until it has shut down. The
// loop and the owner must outlive that. Threads: the loop's, unless a comment differs. The loop's clock must
// be past its epoch.
class client_core final : public client_dispatcher,
                          public member_link::listener,
                          public std::enable_shared_from_this<client_core> {
 public:
  using done_function = std::function<void(protocol::answer&&)>;

  // The core ignores o.on_log and o.look_up. It creates no timer or stream before its first call.
  CONFMAN_DECL client_core(event_loop& loop, client_owner& owner, client_options o);

  // --- any thread ---
  [[nodiscard]] std::uint64_t next_number() noexcept override { return ++last_number_; }
  [[nodiscard]] bool forked() const noexcept override { return false; }
  [[nodiscard]] const client_options& options() const noexcept { return options_; }
  [[nodiscard]] event_loop& loop() const noexcept { return loop_; }
  // Counts a user's call against the limits for pending calls, unless it returns an error, such as `wrong`.
  [[nodiscard]] CONFMAN_DECL failure reserve(client_call& call, failure wrong);
  CONFMAN_DECL void release(client_call& call) noexcept;
  // Returns the timeline of the latest result from partitioned keys, or 0.
  [[nodiscard]] timeline_id partitions_timeline() const noexcept { return timeline_id(partitions_timeline_); }
  CONFMAN_DECL void log(severity how, const failure& what, event_kind kind = event_kind::client);

  // --- for the owner ---
  CONFMAN_DECL void submit(std::uint64_t number, call_pointer call, failure wrong) override;
  // The call fails with std::errc::operation_canceled.
  CONFMAN_DECL void cancel(std::uint64_t number) noexcept override;
  CONFMAN_DECL void with(std::uint64_t number, call_visitor work) noexcept override;
  // An owner that hands work over from other threads uses these three instead, which act at once.
  CONFMAN_DECL void admit(const call_pointer& call);  // Precondition: the call has its number.
  CONFMAN_DECL void cancel_now(std::uint64_t number, std::error_code aborted);
  CONFMAN_DECL void visit(std::uint64_t number, const call_visitor& work);

  // Adopts the cluster memory of an earlier run, or fails if it belongs to another client. Call it
  // before the first call.
  [[nodiscard]] CONFMAN_DECL failure recall(const cluster_memory& earlier);
  // Records members that a reader's sources have named. The client may dial them when it has no connection.
  CONFMAN_DECL void hear_of(std::vector<std::string> members);
  // Sets the cluster of the reader that owns this client, and refuses all others from then on. If the client
  // has been using another one, it leaves that as it would after a restore. Any part may be unknown.
  CONFMAN_DECL void pin(std::string name, cluster_id id, timeline_id of_history = {});
  // Dials all given addresses at once, because a write waits until the client has compared their clusters.
  CONFMAN_DECL void dial_given();
  // Fails all calls, closes the sessions, and shuts down within close_timeout.
  CONFMAN_DECL void close();
  // Drops all connections and calls at once, as the end of the process does.
  CONFMAN_DECL void shut_down();
  // Call this after an exception has left the core. It fails all calls, and the client continues.
  CONFMAN_DECL void recover();

  // --- for calls ---
  // Removes a call that needs no further answer. The call must do this before it notifies its user.
  CONFMAN_DECL void finish(client_call& call);
  CONFMAN_DECL void fail(client_call& call, const failure& why);
  // Withdraws the call from its member, so that it restarts on any member.
  CONFMAN_DECL void take_back(client_call& call, client_time now);
  CONFMAN_DECL void saw(version at);
  [[nodiscard]] version seen() const noexcept { return seen_; }
  // These two are the same for partitioned keys.
  CONFMAN_DECL void saw(const version_vector& versions, timeline_id of_history);
  [[nodiscard]] const version_vector& seen_versions() const noexcept { return seen_versions_; }
  [[nodiscard]] timeline_id timeline() const noexcept { return timeline_; }  // 0 means unknown.
  // Explains why no member with a leader is serving the call.
  [[nodiscard]] CONFMAN_DECL failure why_unserved(const client_call& call, client_time now);

  // --- for leases ---
  // The core calls `hook` when it has moved to another timeline, before it sends anything there.
  void on_new_timeline(std::function<void(const failure&)> hook) { on_new_timeline_ = std::move(hook); }
  // While this is set, the core stays connected to two members, and its hellos say holds_leases.
  CONFMAN_DECL void want_standby(bool wanted);
  // These return links to two different members that have a leader, or null. Do not keep the pointers.
  [[nodiscard]] CONFMAN_DECL client_link* main_link();
  [[nodiscard]] CONFMAN_DECL client_link* standby_link();
  // Returns the link whose turn it is to carry a renewal, or null. Breakers do not apply to renewals.
  [[nodiscard]] CONFMAN_DECL client_link* renewal_link();
  // Pings the member, and replaces the link if it stays silent for `timeout`. The link may be closed.
  CONFMAN_DECL void probe(client_link& link, client_time::duration timeout);
  // Keeps the pauses after failures below `most`, so that they cannot outlast a lease.
  void limit_pauses(std::chrono::microseconds most) { roster_.limit_pauses(most, loop_.now()); }
  [[nodiscard]] failure why_no_member() const { return roster_.explain(); }
  // Sends a request other than a write or a stream on this link, ahead of all waiting calls and outside all
  // limits. It is never retried: `done` gets the answer, or the error that has ended the wait. Returns the
  // call's number.
  CONFMAN_DECL std::uint64_t send_on(client_link& link, protocol::request_body request,
                                     std::chrono::milliseconds timeout, done_function done);
  // Starts a call that does not count against the limits for pending calls, and returns its number.
  CONFMAN_DECL std::uint64_t add_own(call_kind kind, protocol::request_body request, done_function done);

  // If it is set, it learns what becomes of the client's announced keys. It must not call the core.
  std::function<void(const std::string& key, const announcement_news&)> on_announcement;

  // Members skip these checks of the client's writes. Set it before the first call.
  control::skipped_checks skipped = control::skipped_checks::none;

  // These limit the events about watches that have ended, and about those that wait for a member.
  event_quota ended_watches, waiting_watches;

 private:
  using link_pointer = std::shared_ptr<client_link>;
  // Holds what the current turn has found so far.
  struct turn_state {
    client_time now;
    client_time wake = client_time::max();
    bool wants_member = false;  // A call needs a member that has a leader.
    bool lacks_standby = false;
    bool hurries = false;               // A call with a deadline is waiting.
    bool wants_members = false;         // A call needs the current membership.
    std::optional<failure> given_up{};  // The cached verdict of member_roster::given_up().

    void wake_by(client_time when) noexcept { wake = std::min(wake, when); }
  };
  struct session_slot {
    std::shared_ptr<write_session> open{};
    std::uint64_t opening = 0;  // The number of the call that opens it.
    std::optional<partition_id> partition{};
  };
  struct pinned_cluster {
    std::string name{};
    cluster_id id{};
    timeline_id timeline{};

    [[nodiscard]] bool is_set() const noexcept { return id || !name.empty(); }
  };

  // --- impl/core.ipp: turns ---
  [[nodiscard]] CONFMAN_DECL client_call* find(std::uint64_t number) const noexcept;
  CONFMAN_DECL void touch(client_call& call);
  CONFMAN_DECL void ask_for_turn();
  CONFMAN_DECL void turn();
  CONFMAN_DECL void dispatch(turn_state& look);
  CONFMAN_DECL void review(client_call& call, client_time now);

  // --- impl/core_calls.ipp ---
  [[nodiscard]] CONFMAN_DECL known_member* any_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL known_member* other_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL known_member* named_member(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL bool gives_up(client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL bool one_cluster(client_call& call, turn_state& look);
  CONFMAN_DECL void prepare_write(client_call& call, const client_link& first, turn_state& look);
  [[nodiscard]] CONFMAN_DECL client_link* bulk_link(client_call& call, client_link& beside, client_time now);
  CONFMAN_DECL void avoid_old_member(client_call& call, const known_member& old, client_time now);
  CONFMAN_DECL void send(client_call& call, client_link& ordinary, turn_state& look);
  CONFMAN_DECL void transmit(client_call& call, client_link& link, client_time now);
  CONFMAN_DECL void answered(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void refused(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void accept(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void deliver(client_call& call, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void pass_over(client_call& call, node_id whom, protocol::answer&& answer, client_time now);
  CONFMAN_DECL void try_again(client_call& call, failure why, client_time now);
  CONFMAN_DECL void interrupted(client_call& call, const failure& why, client_time now);
  CONFMAN_DECL void time_is_up(client_call& call, client_time now);
  CONFMAN_DECL static void withdraw(client_call& call);

  // --- impl/core_writes.ipp ---
  [[nodiscard]] session_slot& slot_of(const client_call& call) {
    return sessions_.try_emplace({call.partition, call.bulk}, session_slot{nullptr, 0, call.partition})
        .first->second;
  }
  CONFMAN_DECL void open_session(session_slot& slot);
  [[nodiscard]] CONFMAN_DECL bool keeps_order(client_call& call, const client_link& link, client_time now);
  [[nodiscard]] CONFMAN_DECL bool is_out_of_order(client_call& call, const protocol::answer& answer,
                                                  client_time now);
  CONFMAN_DECL void wake_followers(client_call& call);
  [[nodiscard]] CONFMAN_DECL bool join_session(client_call& call, client_time now);
  [[nodiscard]] CONFMAN_DECL protocol::session_hint announce_session() const;
  CONFMAN_DECL void session_opened(session_slot& slot, const protocol::answer& answer);
  CONFMAN_DECL void close_session(session_slot& slot);

  // --- impl/core_partitions.ipp ---
  [[nodiscard]] CONFMAN_DECL failure check_kind(const protocol::welcome& welcome) const;
  [[nodiscard]] CONFMAN_DECL known_member* host_without_leader(const client_call& call, turn_state& look);
  [[nodiscard]] CONFMAN_DECL bool choose_space(client_call& call, const client_link& to);
  CONFMAN_DECL void complete_for_partitions(client_call& call, const client_link& to) const;

  // --- impl/core_links.ipp ---
  CONFMAN_DECL void on_answer(member_link& from, protocol::answer&& answer) override;
  CONFMAN_DECL void on_lost(member_link& which, failure why) override;
  [[nodiscard]] CONFMAN_DECL client_link* link_to(const known_member* whom, bool bulk = false) const noexcept;
  [[nodiscard]] CONFMAN_DECL std::vector<call_pointer> calls_at(const client_link& link) const;
  CONFMAN_DECL client_link& add_link(known_member& whom, client_time now);
  CONFMAN_DECL void dial(known_member& whom, client_time now);
  CONFMAN_DECL void dial_bulk(client_link& beside, client_time now);
  CONFMAN_DECL void hang_up(client_link& link, const failure& why, client_time now);
  CONFMAN_DECL void blame(known_member& whom, failure why, client_time now);
  CONFMAN_DECL void drop(client_link& link);
  CONFMAN_DECL void check_silence(client_link& link, turn_state& look);
  CONFMAN_DECL void check_leader(client_link& link, turn_state& look);
  CONFMAN_DECL void check_lag(client_link& link, client_time now);
  CONFMAN_DECL void plan_replacement(client_link& link, client_time now);
  CONFMAN_DECL void check_replacement(client_link& link, turn_state& look);
  CONFMAN_DECL void seek_behind_balancer(node_id leader, turn_state& look);
  CONFMAN_DECL void find_members(turn_state& look);
  CONFMAN_DECL void keep_up(client_link& link, turn_state& look);
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds idle_interval() const noexcept;
  // `use` may drop its link, and with it the bulk link, which always comes later.
  template <class Use>
  void each_link(const Use& use) {
    for (std::size_t i = 0; i < links_.size();) {
      const link_pointer link = links_[i];
      use(*link);
      if (i < links_.size() && links_[i] == link) ++i;
    }
  }

  // --- impl/core_cluster.ipp ---
  [[nodiscard]] CONFMAN_DECL bool is_successor(const known_member& who,
                                               const protocol::welcome& welcome) const;
  [[nodiscard]] CONFMAN_DECL failure check_cluster(const known_member& who,
                                                   const protocol::welcome& welcome) const;
  CONFMAN_DECL void welcomed(client_link& from, const protocol::welcome& welcome, client_time now);
  CONFMAN_DECL void welcomed_bulk(client_link& from, const protocol::welcome& welcome);
  [[nodiscard]] CONFMAN_DECL bool observe(client_link& from, const protocol::answer& answer, client_time now);
  [[nodiscard]] CONFMAN_DECL bool heard_timeline(client_link& from, timeline_id its);
  [[nodiscard]] CONFMAN_DECL bool heard(client_link& from, bool fit, client_time now);
  CONFMAN_DECL void check_members(client_link& from, const protocol::pong& pong, client_time now);
  CONFMAN_DECL void learn(const client_link& from, const configuration& members, client_time now);
  CONFMAN_DECL void remember();
  CONFMAN_DECL void forget_cluster();
  CONFMAN_DECL void change_timeline(const client_link* kept, const std::string& cause, client_time now);

  event_loop& loop_;
  client_owner& owner_;
  const client_options options_;
  const failure bad_options_;

  // Any thread uses these. The arrays have one element for ordinary calls, and one for bulk calls.
  std::atomic<std::uint64_t> last_number_{0};
  std::atomic<std::uint64_t> partitions_timeline_{0};
  std::atomic<std::size_t> pending_{0};
  std::array<std::atomic<std::size_t>, 2> pending_bytes_{};

  std::map<std::uint64_t, call_pointer> calls_;  // The key is the call's number.
  call_schedule schedule_;
  std::uint64_t last_urgent_place_ = 0;
  std::uint64_t last_place_ = std::uint64_t{1} << 62;
  std::set<std::uint64_t> holding_writes_;  // The places of the calls that have holds_writes set.
  write_order order_;
  // A write that is still pending limits how far the later ones of its session can get, so bulk writes have
  // their own. The key is the partition, and whether the writes are bulk. Slots are never erased.
  std::map<std::pair<std::optional<partition_id>, bool>, session_slot> sessions_;
  std::uint64_t attempts_ = 0;
  std::uint64_t suspect_through_ = 0;  // Attempts up to this one may follow a write that was refused.

  member_roster roster_;
  std::vector<link_pointer> links_;
  std::vector<std::string> heard_of_;
  std::size_t dials_ = 0;
  bool wants_standby_ = false;
  std::optional<client_time> idle_dial_at_;
  std::size_t idle_dials_ = 0;

  std::string cluster_;
  cluster_id cluster_id_;
  timeline_id timeline_;
  pinned_cluster pinned_;
  std::optional<bool> partitioned_;  // The client's first cluster was of this kind.
  version seen_;
  version_vector seen_versions_;
  log_index members_at_;        // The client knows the membership as of this index.
  std::uint64_t learning_ = 0;  // The number of the call that asks for the membership.
  cluster_memory memory_;       // The owner has stored this.
  std::function<void(const failure&)> on_new_timeline_;

  std::unique_ptr<loop_timer> timer_;
  std::optional<client_time> timer_due_;
  std::uint64_t turns_ = 0;
  bool turn_asked_ = false;
  std::optional<client_time> closes_at_;
  bool shut_ = false;
};

// A call that has a single answer. `done` also receives failures, in the form of an answer, and may be empty.
class single_call final : public client_call {
 public:
  single_call(call_kind kind, protocol::request_body body, client_core::done_function done)
      : client_call(kind, std::move(body)), done_(std::move(done)) {}

  void take(client_core& core, protocol::answer&& answer, client_time) override {
    core.finish(*this);
    if (done_) done_(std::move(answer));
  }
  void fail(client_core&, failure why) override {
    if (done_) done_({.error = std::move(why)});
  }

 private:
  client_core::done_function done_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/core.ipp"
#include "confman/detail/client/impl/core_calls.ipp"
#include "confman/detail/client/impl/core_cluster.ipp"
#include "confman/detail/client/impl/core_links.ipp"
#include "confman/detail/client/impl/core_partitions.ipp"
#include "confman/detail/client/impl/core_writes.ipp"
#endif
