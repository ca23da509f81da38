// Members tell each other their timeline and their formats, and refuse peers of another timeline.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/host_activity.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// A metadata_notice precedes each pre-vote request. It precedes a heartbeat if its content has changed, and
// once in each election timeout. So the exchange needs neither timers nor acknowledgements.
//
// A peer is *bound* if the configuration here binds its id to its data directory. Such a peer shares this
// member's history, so its word is believed. Any other peer may belong to a cluster with the same id.
//
// The class only drops messages, as a network may, so it cannot affect Raft's safety. It belongs to a group
// and does no I/O. docs/format/protocol.md specifies the rules.
class metadata_exchange {
 public:
  // `reads` is the newest format of this member. The class does nothing if that is older than the notices.
  CONFMAN_DECL metadata_exchange(const raft_core& core, group_owner& owner, host_activity& hosts,
                                 format_number reads, cluster_metadata stored);

  [[nodiscard]] const cluster_metadata& known() const noexcept { return known_; }
  // Returns whether this member knows the timeline, or that the leader knows none. `leader_reads` is the
  // leader's format, or 0 if it is unknown.
  [[nodiscard]] CONFMAN_DECL bool knows_timeline(format_number leader_reads) const noexcept;
  // Returns the members that were last heard with a release that cannot renew clients' leases.
  [[nodiscard]] CONFMAN_DECL std::vector<member> too_old_for_leases() const;
  // Returns whether there is no such member, and the formats of most voters are known.
  [[nodiscard]] bool offers_leases() const noexcept { return offers_leases_; }

  // Call this first with each message that has passed check_envelope(). After an error the message must be
  // dropped: wrong_cluster if the sender has another timeline, and busy if that is not known yet.
  [[nodiscard]] CONFMAN_DECL std::error_code admit(const message& m, tick_count now);
  // Handles a metadata_notice, instead of admit().
  CONFMAN_DECL std::error_code receive(message&& m, tick_count now);
  // Call this before each message that the core sends.
  CONFMAN_DECL void before_send(const message& m, tick_count now);
  CONFMAN_DECL void members_changed(tick_count now);
  void set_joining(bool joining) noexcept {
    if (std::exchange(known_.joining, joining) != joining) ++changes_;
  }
  void set_listed(const std::vector<node_id>& listed) {
    if (std::exchange(known_.listed, listed) != listed) ++changes_;
  }
  // Tells the owner of changes. Call it after each input, and before entries are applied.
  CONFMAN_DECL void publish();
  // Makes tick() tell the owner of the metadata again at the time `at`, even if nothing has changed.
  void repeat_at(tick_count at) noexcept { repeat_at_ = at; }
  [[nodiscard]] bool will_repeat() const noexcept { return repeat_at_.has_value(); }
  void tick(tick_count now) {
    if (!repeat_at_ || now < *repeat_at_) return;
    repeat_at_.reset();
    published_ = 0;
    publish();
  }

 private:
  using directory = std::pair<node_id, incarnation_id>;
  struct peer {
    std::optional<metadata_notice> notice;  // the latest one
    bool is_old = false;                    // It last showed a format without notices.
    tick_count next_question = 0;
    tick_count next_report = 0;
  };
  struct sent_notice {
    std::tuple<term_t, std::uint64_t, bool, bool> content;  // the term, changes_, and the two flags
    tick_count at = 0;
  };

  [[nodiscard]] bool enabled() const noexcept { return reads_ >= extended_messages_format; }
  [[nodiscard]] bool is_bound(const directory& who) const noexcept;
  [[nodiscard]] bool is_foreign(const peer& p) const noexcept {
    return known_.timeline && p.notice && p.notice->timeline && p.notice->timeline != known_.timeline;
  }
  void derive_timeline();
  void note_former_members();
  [[nodiscard]] peer& peer_of(const message& m);
  [[nodiscard]] std::error_code admit_unbound_leader(const message& m, tick_count now);
  void report_foreign(node_id id, peer& p, tick_count now);

  [[nodiscard]] member_format& entry_of(node_id id);
  void heard(node_id id, format_number reads, tick_count now);
  void merge(const member_format& theirs, tick_count now);
  void learn(const metadata_notice& notice, tick_count now);
  [[nodiscard]] bool knows_more_than(const metadata_notice& notice) const;
  void send(node_id to, bool is_answer);

  const raft_core& core_;
  group_owner& owner_;
  host_activity& hosts_;
  const format_number reads_;
  cluster_metadata known_;
  former_member lowest_{};       // Its secret authenticates new sessions.
  std::uint64_t changes_ = 1;    // This counts the changes of known_ and of the configuration.
  std::uint64_t published_ = 0;  // The owner has seen this many.
  std::optional<tick_count> repeat_at_;
  bool offers_leases_ = false;
  std::map<directory, peer> peers_;
  std::map<node_id, tick_count> heard_at_;  // when each member last showed its format itself
  std::map<node_id, sent_notice> sent_;
  std::pair<node_id, term_t> told_by_leader_;  // the latest notice with `leads`
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/metadata_exchange.ipp"
#endif
