// The roster tracks the members that a client knows, and chooses among them. It uses no I/O and no clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/client/options.hpp"
#include "confman/api/core/configuration.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/circuit_breaker.hpp"
#include "confman/detail/client/cluster_memory.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// This is one address, or one of the members behind a name. Only member_roster changes it.
struct known_member {
  enum class origin : std::uint8_t {
    given,    // in the options
    learned,  // from the cluster
    named,    // by a call, and used for no other
  };
  enum class link : std::uint8_t { none, dialing, connected, silent };

  std::string address;
  origin from;
  circuit_breaker breaker;
  std::uint64_t rank;  // drawn, so that clients spread over the members
  node_id id{};        // 0: not known yet
  bool met = false;    // a member has welcomed the client here
  bool ours = false;   // the client's cluster has answered here, or has named this address
  bool twin = false;   // another cluster of that name has answered here last
  link state = link::none;
  client_time dialed_at{};
  client_time heard_at{};  // of whether it has a leader
  std::optional<client_time> leaderless_since{};
  failure why{};  // of the last failure, as a sentence about "it"
  client_time failed_at{};
  std::optional<std::size_t> turn{};  // Its name has several addresses, and it dials this one first.
  bool recalled = false;              // Only an earlier run of the client has heard of it.

  // "node 2 (10.0.0.2:7401)"
  [[nodiscard]] std::string name() const { return id ? name_of({id, {}, address}) : address; }
  [[nodiscard]] failure last_failure() const { return {why.code, name() + ": " + why.what}; }
};

// A known_member stays where it is until tidy(), and as long as it has a link.
class member_roster {
 public:
  // The next member is dialed beside one that has been dialed, or has had no leader, for so long.
  static constexpr std::chrono::milliseconds next_member{250};
  // Calls wait so long for a member whose breaker is half open; the try itself goes on.
  static constexpr std::chrono::milliseconds trial_timeout{500};

  CONFMAN_DECL member_roster(const client_options& o, std::uint64_t seed);

  // --- what has happened ---
  CONFMAN_DECL void dialing(known_member& m, client_time now);
  CONFMAN_DECL void welcomed(known_member& m, node_id id);
  // `fit`: it knows a leader, and has caught up.
  CONFMAN_DECL void heard(known_member& m, bool fit, client_time now);
  // True: it had failed before.
  CONFMAN_DECL bool served(known_member& m);
  // An error of which needs_operator() is true opens the breaker at once.
  CONFMAN_DECL void failed(known_member& m, failure why, client_time now);
  // Its connection stays for the sake of locks.
  void fell_silent(known_member& m) noexcept { m.state = known_member::link::silent; }
  CONFMAN_DECL void disconnected(known_member& m);
  // The address of a member, by hearsay: it stays until learn() knows better.
  CONFMAN_DECL void hear_of(const std::string& address);
  // The name of `m` has this many addresses. Unless the cluster gave the name to one member, each may be
  // another member, and gets an entry of its own.
  CONFMAN_DECL void stands_for(known_member& m, std::size_t addresses);
  // Returns the entries that stands_for() has added for this address.
  [[nodiscard]] CONFMAN_DECL std::vector<known_member*> spares_of(const std::string& address);
  // The members as `sender` has them.
  CONFMAN_DECL void learn(const configuration& members, const known_member& sender, client_time now);
  // Whether a welcome is of the cluster that the client has met before. Two clusters may have the same name
  // and ids, but they never share a data directory.
  enum class identity : std::uint8_t {
    same,      // or the first one
    replaced,  // it has taken the place of the one before, and counts from now on
    twin,      // it runs beside the client's
    unknown,   // the member has to catch up first
  };
  // If the timelines of the welcome and of the client are both known, they decide. Otherwise only the
  // client's reader can recognize a new member whose incarnations are all unknown here.
  enum class relation : std::uint8_t { unknown, equal, different };
  [[nodiscard]] CONFMAN_DECL identity identify(known_member& at,
                                               const std::vector<std::uint64_t>& incarnations, bool fit,
                                               relation timelines = relation::unknown,
                                               bool known_to_reader = false);
  // The client has chosen another cluster by its name or id. The next welcome is like the first.
  CONFMAN_DECL void forget_cluster();
  // These two transfer the addresses and the incarnations from one run of the client to the next.
  CONFMAN_DECL void describe(cluster_memory& into) const;
  CONFMAN_DECL void recall(const cluster_memory& earlier);
  // Records incarnations that the members of the client's cluster have or once had.
  CONFMAN_DECL void note_incarnations(const std::vector<std::uint64_t>& incarnations);
  [[nodiscard]] bool knows_cluster() const noexcept { return !incarnations_.empty(); }
  // No pause lasts longer than this from now on, including those that have begun.
  CONFMAN_DECL void limit_pauses(std::chrono::microseconds most, client_time now);
  // Forgets addresses that nobody needs any more.
  CONFMAN_DECL void tidy(client_time now);

  // --- for calls that any member may serve ---
  // The connected member with the fewest failures, and among equals the same as before. Null: none.
  [[nodiscard]] CONFMAN_DECL known_member* serving(bool needs_leader, client_time now);
  // Makes serving() choose this connected member among equals.
  void prefer(known_member& m) noexcept { current_ = &m; }
  // Returns a connected member that has a leader and is not the one that serves, or null.
  [[nodiscard]] CONFMAN_DECL const known_member* standby() const;
  // Returns whom to dial while none serves, or only member `except`. Null means nobody yet.
  [[nodiscard]] CONFMAN_DECL known_member* to_dial(client_time now, node_id except = {});
  // The next member to ask for a call that `passed` could not serve; it may have to be dialed. Members
  // without a leader, and those that have failed since `since`, don't count. Null: none is left.
  [[nodiscard]] CONFMAN_DECL known_member* besides(const std::vector<node_id>& passed, client_time since,
                                                   client_time now);
  // Whether calls should fail at once, and not wait for a member.
  [[nodiscard]] CONFMAN_DECL bool given_up(client_time now) const;
  // Why none serves: unreachable, no_leader, busy, or an error that needs a person.
  [[nodiscard]] CONFMAN_DECL failure explain() const;
  // Whether the calls that it has should go to another member.
  [[nodiscard]] bool cut_off(const known_member& m, client_time now) const noexcept {
    return m.leaderless_since && now - *m.leaderless_since >= silence_ / 2;
  }

  // --- before the client's first change: do all addresses in the options lead to one cluster? ---
  // At most one field is set. If none is, the client may send the change.
  struct comparison {
    known_member* to_dial = nullptr;
    std::optional<client_time> wait_until{};
    failure two_clusters{};
  };
  // Only addresses that the cluster doesn't name have to be asked.
  [[nodiscard]] CONFMAN_DECL comparison compare_addresses(client_time now);

  // --- for calls that one member has to serve ---
  // Either is set, or neither: then the members have to be learned anew first.
  struct way {
    known_member* to = nullptr;  // connected, being dialed, or to be dialed when its pause is over
    failure none{};
  };
  // Each address gets one try for a call that began at `since`.
  [[nodiscard]] CONFMAN_DECL way way_to(const std::string& address, client_time since, client_time now);
  [[nodiscard]] CONFMAN_DECL way way_to(node_id id, client_time since, client_time now);

  // Returns the next time at which a function of the roster may answer differently although nothing happened.
  [[nodiscard]] CONFMAN_DECL client_time next_change(client_time now) const;
  [[nodiscard]] bool is_current(const known_member& m) const noexcept { return &m == current_; }
  [[nodiscard]] bool met_any() const noexcept { return met_any_; }
  [[nodiscard]] client_time learned_at() const noexcept { return learned_at_; }
  [[nodiscard]] const std::list<known_member>& all() const noexcept { return all_; }
  [[nodiscard]] backoff& times() noexcept { return times_; }

 private:
  [[nodiscard]] CONFMAN_DECL known_member* find(const std::string& address);
  CONFMAN_DECL known_member& add(const std::string& address, known_member::origin from);
  CONFMAN_DECL void confirm(const std::string& address);
  [[nodiscard]] CONFMAN_DECL bool has_a_try(const known_member& m, client_time since, client_time now) const;
  [[nodiscard]] CONFMAN_DECL known_member* forwarded(const std::string& address, client_time since,
                                                     client_time now);
  [[nodiscard]] CONFMAN_DECL bool worth_waiting_for(const known_member& m, client_time now) const;
  // Null: there is hope without a person.
  [[nodiscard]] CONFMAN_DECL const known_member* refuser() const;

  const bool learns_;
  const bool named_;  // the options say which cluster is meant
  const bool waits_;  // An open breaker fails no call.
  const unsigned threshold_;
  const std::chrono::milliseconds silence_;
  const std::chrono::milliseconds request_timeout_;
  random_source random_;
  backoff times_;
  std::list<known_member> all_;
  known_member* current_ = nullptr;
  bool met_any_ = false;
  configuration members_;
  std::vector<std::uint64_t> incarnations_;  // of the cluster's members, earlier ones first
  bool seen_at_work_ = false;                // a member of that cluster was fit
  bool compared_ = false;
  client_time learned_at_{};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/member_roster.ipp"
#endif
