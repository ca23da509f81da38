// reader_core is a reader's logic without I/O. It maintains the mirror and its age, and chooses a source. On
// a relay it also feeds other readers and takes part in the gossip.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "confman/detail/gossip/swim.hpp"
#include "confman/detail/reader/farewell.hpp"
#include "confman/detail/reader/feed_source.hpp"
#include "confman/detail/reader/mirror.hpp"
#include "confman/detail/reader/source_list.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/event.hpp"

namespace confman::detail::readers {

struct core_options {
  std::vector<std::string> sources;  // addresses of members or relays; at least one
  std::string cluster;               // empty: that of the first of `sources` to answer
  std::string prefix = "/";          // what validate_key() accepts
  // How long a source may hold a request, 1 ms to 1 min. The other times of a search are multiples of it, so
  // all readers of a cluster should have the same, and no shorter one than their sources.
  duration heartbeat = std::chrono::milliseconds(200);
  duration timeout = std::chrono::seconds(5);  // for a first answer, and for each further page
  // If no fresh source has answered after this time, the reader takes its saved state, or any source's.
  duration first_timeout = std::chrono::milliseconds(500);
  std::optional<duration> save_every;  // at most, and only after a change; none: the state isn't saved
  history_limits history;
  std::size_t max_state_bytes = std::size_t{4} << 30;  // that the keys may take

  std::string address;  // where others reach this reader; not empty: it is a relay
  source_options relay;
  gossip::swim_options gossip;
  // Others can infer a relay's seed from its number, so this random number goes into the token of its row.
  std::uint64_t secret = 0;
};

enum class reader_event : std::uint8_t {
  source_taken,   // info: the first one, or another
  source_lost,    // warning: its connection broke, it fell silent, or it sent what can't be used
  no_source,      // warning, once until there is a source again: the failure says what the last one said
  stale,          // warning, once until the state is fresh again: the source itself is cut off or lags
  from_disk,      // warning: the saved state was published
  other_history,  // error: wrong_cluster or history_lost. The cluster was restored or founded anew
  followed,       // warning: the reader has taken the state of its cluster's declared successor
  save_failed,    // warning, once until a save succeeds
  not_from_disk,  // warning: the saved state is obsolete, so the reader waits for a fresh source
  not_upgraded,   // warning, once for each cause: the reader has a row, but its cluster or source is too old
};

// No function may call back before it returns. Only a relay calls those of source_owner, and gossip().
class reader_owner : public source_owner, public link_owner {
 public:
  // Give it to on_gossip() there, and the answer, if any, to on_gossip() here. It may get lost.
  virtual void gossip(gossip::envelope&& what) = 0;
  // Call save_state() on another thread, then on_saved(). There is one at a time.
  virtual void save(state_to_save&& what) = 0;
  // Events that are no failure have only a text.
  virtual void report(reader_event what, severity level, const failure& why) = 0;

 protected:
  ~reader_owner() = default;
};

struct core_status {
  std::string source;       // its address; empty: there is none
  std::uint32_t depth = 0;  // 1: a member feeds this reader; 0: nobody does
  std::uint64_t revision = 0;
  bool from_disk = false;  // the state is the saved one, and no source has confirmed it
  // The map has every write that had ended by then: the age is the time since. It never goes back.
  std::optional<instant> fresh_as_of;
  cluster_identity cluster;
  std::size_t readers = 0;  // that this relay feeds
  failure problem;          // why there is no fresh source; nothing while there is one
};

// A reader's owner reports this about the member of the same process (ADR 64).
struct member_news {
  bool runs = false;
  bool is_fresh = false;                 // It is in the cluster, and has confirmed its state recently.
  bool is_expected = false;              // It will probably have a fresh state sooner than a source.
  std::optional<instant> fresh_as_of{};  // Its map has every write that had ended by then.
};

// The first answer from an address in core_options::sources pins the reader's cluster and timeline, even if
// it is a refusal. Any other address may have passed to another cluster, so its answers must match the pin.
//
// If a configured address shows a cluster that `replaces` the pinned one and has a higher revision, the
// reader loads the full state of that successor. Its map, pin and saved state change when that is complete.
// After any other restore or wipe the reader keeps its state and reports other_history, because it never goes
// back. It ends its watches, and marks its saved state as obsolete, so that its next run waits for the new
// cluster's state.
//
// Threads: map() as any map_reader; everything else on one thread. `now` never goes back, and should count
// the time in which the machine was suspended. Any call may move next_time() and change the status.
class reader_core {
 public:
  // `seed` differs between processes. The owner must outlive this.
  CONFMAN_DECL reader_core(core_options options, reader_owner& owner, std::uint64_t seed);
  CONFMAN_DECL ~reader_core();
  reader_core(const reader_core&) = delete;
  reader_core& operator=(const reader_core&) = delete;

  // Empty, at revision 0, until the first state is published. It lives as long as this.
  [[nodiscard]] map_reader& map() noexcept { return mirror_.map(); }

  // Before start(), on a relay: replaces options.address, for one that has only now learnt its port.
  void listen_at(std::string address) { options_.address = std::move(address); }
  // Says that options.sources is a member list with this digest, so the first answer need not decide which
  // cluster is meant. Call it before start().
  void expect_list(std::uint64_t digest) noexcept { list_ = digest; }
  // Once, before any other input. `saved`: from load_state(), with the prefix of the options.
  CONFMAN_DECL void start(instant now, std::optional<saved_state> saved = std::nullopt);
  // Closes the links to sources, tells the gossip, ends the watches, and ignores all later input. Returns
  // what is still to be saved. You close the connections of a relay's readers.
  CONFMAN_DECL std::optional<state_to_save> stop();
  // Works like stop(), but first marks the reader's row as `left`, and sends the source the rows that it
  // lacks. Keep passing on the answers, lost links and the time while says_goodbye() is true: at most 1 s.
  CONFMAN_DECL std::optional<state_to_save> leave(instant now);
  [[nodiscard]] bool says_goodbye() const noexcept { return farewell_ && !farewell_->done(); }

  // Takes the process's own row, as fleet::table::set_own() does. It goes up with the next request.
  CONFMAN_DECL void set_row(fleet::process_row row, std::shared_ptr<const std::string> catalog, instant now);
  // This table has the reader's own row, and on a relay those of the readers below it.
  [[nodiscard]] const fleet::table& rows() const noexcept { return rows_; }

  // --- from sources
  CONFMAN_DECL void on_answer(link_id source, const feed_answer& answer, instant now);
  // The connection couldn't be made, was refused, or has ended.
  CONFMAN_DECL void on_lost(link_id source, const failure& why, instant now);
  // Returns the addresses of the members of cluster(), as sources or the saved state have named them.
  [[nodiscard]] const std::vector<std::string>& members() const noexcept { return members_; }
  // Returns the name that a source's cluster must have or replace. It is empty if other names are acceptable.
  [[nodiscard]] CONFMAN_DECL std::string required_name() const;

  // --- for reads that must not wait for a heartbeat
  // Returns a ticket. Once proved_ticket() has reached it, the map has every write that completed before this
  // call. Call send_demand() after one or several calls. A source of release 0.2.0 proves no ticket.
  std::uint64_t issue_ticket() noexcept { return demands().issue(); }
  [[nodiscard]] std::uint64_t proved_ticket() noexcept { return demands().proved(); }
  // Returns whether a source on the path to the member runs release 0.2.0.
  [[nodiscard]] bool has_old_source() const noexcept { return news_.old; }
  // Tells the source of new tickets, and of the lowest revision that a local request waits for (0: none).
  CONFMAN_DECL void send_demand(std::uint64_t revision);

  // --- from a member of this process. It writes to the mirror besides the source, and while it is fresh, the
  // reader needs no source. The reader must hold all keys, and must not be a relay.

  // Call this before start(). The reader then looks for no source until the first on_member().
  void expect_member() noexcept { expects_member_ = true; }
  // Takes the member's state on any thread, as mirror::copy() does, if the reader has none.
  CONFMAN_DECL void begin_with_member(map_reader& member, const cluster_identity& theirs, instant now);
  // Works like mirror::follow(), if the member belongs to the reader's cluster. It calls the owner only to
  // report an event. `theirs` need not have the timeline.
  CONFMAN_DECL void follow_member(map_state& member, const cluster_identity& theirs, std::uint64_t after,
                                  std::span<const kept_change> latest, instant now);
  // Returns whether the mirror has all that the member has published.
  [[nodiscard]] bool follows_member() const noexcept { return follows_member_ && !successor_; }
  // Call this at least twice a second while the member runs, and when it has stopped.
  CONFMAN_DECL void on_member(const member_news& news, instant now);
  // Returns whether the reader does without a source, because of its member.
  [[nodiscard]] bool relies_on_member(instant now) const noexcept { return now < relies_until_; }
  // Works like mirror::share_some().
  [[nodiscard]] CONFMAN_DECL bool share_with_member(const map_reader& member, instant now);

  // --- to a relay: as those of member_feed
  CONFMAN_DECL void on_request(link_id reader, feed_request request, instant now);
  CONFMAN_DECL void on_gone(link_id reader);
  [[nodiscard]] CONFMAN_DECL std::optional<gossip::message> on_gossip(const gossip::message& m, instant now);

  CONFMAN_DECL void on_saved(const failure& outcome, instant now);
  CONFMAN_DECL void on_time(instant now);
  // When to call on_time(); more often does no harm.
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  [[nodiscard]] CONFMAN_DECL core_status status() const;
  // These parts of the status are cheap enough for each call.
  [[nodiscard]] const cluster_identity& cluster() const noexcept { return cluster_; }
  [[nodiscard]] std::uint64_t revision() const noexcept { return mirror_.revision(); }
  [[nodiscard]] std::optional<instant> fresh_as_of() const noexcept { return fresh_as_of_; }
  [[nodiscard]] bool has_system_keys() const noexcept { return mirror_.has_system_keys(); }
  // Null unless this is a relay that has a state.
  [[nodiscard]] CONFMAN_DECL const gossip::swim* relays() const noexcept;

 private:
  struct link {
    link_id id = 0;
    std::string address;
    std::uint64_t number = 0;       // of the request under way
    std::uint64_t system_hash = 0;  // That request had this one.
    instant asked{0};
    instant given_up{0};  // of a candidate
    instant expected{0};  // of a candidate: it is overdue from then on
    urgency need = urgency::if_room;
    int timeout_factor = 1;  // see timeout_factor_
    bool first = true;       // that request is the first of the link
    bool overdue = false;    // of a candidate: another was asked in its place
    feed_demand demand{};    // It includes the amendments of the pending request.
    unsigned amendments = 0;
  };
  // Why this reader looks for a source, from the least pressing to the most.
  enum class reason : std::uint8_t { none, deep, old, crowded, stale, lost };
  struct search {
    reason why = reason::none;
    std::size_t asked = 0;  // in this round
    unsigned rounds = 0;    // that are over
    instant resumes{0};
  };
  // From the source's last answer.
  struct source_news {
    std::vector<std::uint64_t> path;
    bool stale = false;
    bool crowded = false;
    bool adrift = false;
    bool old = false;  // The source, or one above it, runs release 0.2.0.
    bool awaits_upgrade = false;
  };
  // Another history has taken the place of the reader's, so its watches must fail.
  struct history_end {
    failure why;
    instant next_interruption{0};
  };
  struct relay_part {
    feed_source source;
    std::optional<gossip::swim> swim{};  // once the cluster is known
    cluster_id swim_of{};
    bool moved = false;    // the swim hasn't been told of the source
    bool learnt = false;   // nor of the members in known_sources_
    bool changed = false;  // the readers have not been told of the revision
    bool stale = false;
  };

  // The source, and what it sends.
  CONFMAN_DECL void hear_source(const feed_answer& answer, instant now);
  CONFMAN_DECL failure take_page(const feed_answer& answer, instant now);
  CONFMAN_DECL void observe(const link& from, const feed_answer& answer, instant now) noexcept;
  CONFMAN_DECL void on_published(instant now);
  // The operator must do this if a source has another cluster or history.
  enum class remedy : std::uint8_t { restart, wait, none };
  [[nodiscard]] CONFMAN_DECL remedy remedy_for(const link& from, const feed_answer& answer) const noexcept;
  CONFMAN_DECL void lose_source(const failure& why, bool close, remedy how = remedy::restart);
  CONFMAN_DECL void ask(link& to, bool first, instant now);
  CONFMAN_DECL void learn_from(const link& from, const feed_answer& answer, instant now);
  [[nodiscard]] CONFMAN_DECL bool is_fresh(const feed_answer& answer) const noexcept;
  [[nodiscard]] CONFMAN_DECL failure check_answer(const link& from, const feed_answer& answer,
                                                  instant now) const;
  CONFMAN_DECL void note(const failure& why, remedy how = remedy::restart);
  // These functions handle demands. On a relay, local reads and the relay's readers use the same table.
  [[nodiscard]] demand_table& demands() noexcept { return relay_ ? relay_->source.demands() : own_demands_; }
  [[nodiscard]] CONFMAN_DECL feed_demand demand() noexcept;
  CONFMAN_DECL void amend_request();
  [[nodiscard]] CONFMAN_DECL bool admit_member(const map_reader& member, const cluster_identity& theirs,
                                               instant now);
  CONFMAN_DECL void on_member_state(std::uint64_t before, instant now);

  // The rows.
  CONFMAN_DECL void expect_rows(const feed_page& page, instant now) noexcept;
  CONFMAN_DECL void begin_farewell(std::optional<farewell::open_link> source, instant now);
  CONFMAN_DECL void add_rows(feed_request& request, instant now);
  CONFMAN_DECL void take_receipt(const feed_answer& answer, instant now);
  CONFMAN_DECL void warn_if_not_upgraded(const std::string& address, instant now);
  // The cluster and its members.
  [[nodiscard]] const cluster_identity& wanted_cluster() const noexcept {
    return successor_ ? *successor_ : cluster_;
  }
  [[nodiscard]] CONFMAN_DECL bool accepts_name(const std::string& name) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool is_configured(const std::string& address) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool may_pin(const std::string& address) const noexcept;
  CONFMAN_DECL void pin(const link& from, const feed_answer& answer);
  [[nodiscard]] CONFMAN_DECL held_state held() const;
  [[nodiscard]] CONFMAN_DECL bool is_of_list(const feed_answer& answer) const;
  [[nodiscard]] CONFMAN_DECL failure check_list(const link& from, const feed_answer& answer, instant now);
  [[nodiscard]] CONFMAN_DECL bool is_successor(const cluster_identity& theirs) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool may_follow(const link& from, const feed_answer& answer) const noexcept;
  CONFMAN_DECL void follow(std::string address, const feed_answer& answer, instant now);
  CONFMAN_DECL void adopt_identity(const cluster_identity& theirs, bool first_state);
  [[nodiscard]] CONFMAN_DECL failure check_cluster(const link& from, const feed_answer& answer) const;
  [[nodiscard]] CONFMAN_DECL std::error_code mismatch_code(const std::string& address, errc code) const;
  CONFMAN_DECL void check_obsolete(const feed_answer& answer, const failure& refused) noexcept;
  CONFMAN_DECL void note_refusal(const std::string& address, const failure& why, instant now,
                                 remedy how = remedy::restart);
  CONFMAN_DECL void report_other_history(instant now);
  CONFMAN_DECL void end_history(instant when);
  CONFMAN_DECL void interrupt_watches(instant now);
  CONFMAN_DECL void update_members();
  CONFMAN_DECL void forget_removed_members(const link& from, const feed_answer& answer);
  CONFMAN_DECL void keep_saved(saved_state&& saved);
  CONFMAN_DECL void recall_members();
  [[nodiscard]] CONFMAN_DECL instant silent_at() const noexcept;
  // The search for another.
  CONFMAN_DECL void hear_candidate(link from, const feed_answer& answer, instant now);
  [[nodiscard]] CONFMAN_DECL bool is_better(const feed_answer& answer, instant now) const noexcept;
  CONFMAN_DECL void take_source(link from, const feed_answer& answer, instant now);
  [[nodiscard]] CONFMAN_DECL reason why_search(instant now) const noexcept;
  CONFMAN_DECL void run_search(instant now);
  CONFMAN_DECL bool ask_another(bool nobody_pending, instant now);
  CONFMAN_DECL void end_round(instant now);
  CONFMAN_DECL void age_candidates(instant now);
  CONFMAN_DECL void dismiss_candidates(instant now);
  [[nodiscard]] CONFMAN_DECL std::size_t asks_in_a_round() const noexcept;
  [[nodiscard]] CONFMAN_DECL int slowness() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool is_deep() const noexcept;
  [[nodiscard]] CONFMAN_DECL instant search_due(instant now) const noexcept;
  // These functions run after each input.
  CONFMAN_DECL void settle(instant now);
  CONFMAN_DECL void start_from_disk(instant now);
  CONFMAN_DECL void collect_and_save(instant now);
  CONFMAN_DECL void run_relay(instant now);
  CONFMAN_DECL void run_gossip(instant now);
  [[nodiscard]] CONFMAN_DECL gossip::source offer() const;
  [[nodiscard]] CONFMAN_DECL std::vector<gossip::source> others(std::string_view prefix);
  [[nodiscard]] CONFMAN_DECL bool unsaved() const noexcept;
  [[nodiscard]] CONFMAN_DECL state_to_save to_save();
  [[nodiscard]] CONFMAN_DECL duration jittered(duration time);

  core_options options_;
  reader_owner& owner_;
  random_source random_;
  const std::uint64_t relay_number_;  // 0: no relay
  mirror mirror_;
  source_list known_sources_;
  gossip::phi_accrual silence_;
  fleet::table rows_;  // The relay refers to it.
  std::unique_ptr<relay_part> relay_;
  demand_table own_demands_;  // A relay does not use it.
  std::uint64_t awaited_revision_ = 0;
  std::optional<fleet::sender> uplink_;  // It is set if the current source takes rows.
  bool has_reported_ = false, told_old_format_ = false, told_old_source_ = false;
  instant old_source_since_ = instant::max();
  instant hurries_until_ = instant::min();  // Requests are short until then.
  std::unique_ptr<farewell> farewell_;

  bool running_ = false;
  instant due_ = instant::max();
  cluster_identity cluster_;
  std::string pinned_by_;  // the configured address that named cluster_; empty if none has
  std::uint64_t list_ = 0;
  std::map<std::string, cluster_identity> strangers_;  // These have answered, and have no listed member.
  std::optional<cluster_identity> successor_;          // It replaces cluster_ when its state has arrived.
  std::string followed_;  // the name of the latest successor, which options_.cluster then stands for
  std::vector<std::string> members_;  // most recently heard of first
  std::optional<instant> fresh_as_of_;
  instant advanced_{0};  // when the mirror got its revision
  bool from_disk_ = false;
  failure problem_;
  bool told_no_source_ = false, told_stale_ = false, told_other_history_ = false, told_save_failed_ = false;
  std::optional<history_end> history_end_;  // A fresh source or a successor clears it.

  std::optional<link> source_;
  instant relies_until_ = instant::min();
  bool expects_member_ = false, follows_member_ = false, has_deferred_save_ = false;
  source_news news_;
  bool silent_ = false;  // the source is suspect, and stays until another one answers
  bool ever_fed_ = false;
  int timeout_factor_ = 1;  // multiplies options_.timeout for candidates
  std::vector<link> candidates_;
  search search_;
  std::uint64_t last_number_ = 0;  // of links and requests
  instant next_sample_{0}, next_climb_{0}, next_search_ = instant::min();

  std::optional<saved_state> saved_;  // not published yet
  instant started_{0};
  // It is the hash of the state in the file or on its way there, and is empty if the file is outdated.
  std::optional<std::uint64_t> saved_hash_;
  // These large states have been saved last, and are being saved now.
  std::optional<map_snapshot> saved_state_, saving_state_;
  std::optional<log_index> left_to_other_;  // See state_to_save.
  // Release 0.3.0 ignores appended changes. The file is therefore replaced at the stop, and at the first save
  // after this time, which is empty while the file has no appended changes.
  std::optional<instant> replace_at_;
  bool obsolete_ = false;        // A restart would lead the reader to another history.
  bool saved_obsolete_ = false;  // The file has this mark, or will have it after the current save.
  bool saving_ = false;
  instant next_save_{0};
  instant next_collect_ = instant::max();
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/cluster_pin.ipp"
#include "confman/detail/reader/impl/member_source.ipp"
#include "confman/detail/reader/impl/reader_core.ipp"
#include "confman/detail/reader/impl/reader_rows.ipp"
#include "confman/detail/reader/impl/source_search.ipp"
#endif
