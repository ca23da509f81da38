// These rules decide when a node starts, stops and repairs its member, and when it is ready (ADR 64).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "confman/api/monitor/membership.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/detail/startup/list_keeper.hpp"
#include "confman/detail/startup/placement.hpp"
#include "confman/error.hpp"

namespace confman::detail::startup {

struct member_facts {
  std::optional<failure> ended{};
  bool sync_failed = false;
  bool is_open = false;
  bool is_linked = false;  // The reader has been offered its state.
  bool is_ready = false;   // It has caught up, and the reader has its state.
  bool is_fresh = false;   // It has confirmed its state within the last few seconds.
  node_status status{};
  failure warning{};  // It works now, but will fail later.
  // The owner reads this before `status`. It is empty if the cluster's format has no system keys.
  std::optional<stored_list> list{};
};

enum class value_state : std::uint8_t { none, stored, current };

struct reader_facts {
  value_state values = value_state::none;
  std::uint64_t revision = 0;
  timeline_id timeline{};
  std::optional<std::chrono::microseconds> fresh_as_of{};
};

struct membership_options {
  member_plan plan{};       // The options give this plan, which the list may correct.
  std::string directory{};  // Messages name it.
  list_options list{};
  std::chrono::milliseconds ready_timeout{10'000};
  std::chrono::milliseconds stored_timeout{10'000};  // It is at most ready_timeout.
  // A start without values waits at least this long for them, before it fails with the member's error.
  std::chrono::milliseconds failure_timeout{1000};
  bool ready_on_defaults = false;
  bool is_development = false;  // Until the member has its address, another program may answer there.
};

// The owner does the I/O. No function calls the rules before it returns.
class membership_owner : public placement::prober, public list_keeper::owner {
 public:
  [[nodiscard]] virtual own_place place() = 0;
  // A missing directory has no data, and is no error.
  [[nodiscard]] virtual result<directory_facts> inspect() = 0;
  // Takes the machine's lock unless this process has it, and finishes an interrupted set_aside(). The process
  // keeps the lock until it ends. Errors: directory_in_use; sync_failed; those of the disk.
  [[nodiscard]] virtual failure lock() = 0;
  // The outcome shows in the member_facts of later steps. `claim` is for options::claim, and may be null.
  virtual void start_member(const member_plan& plan, rejoin how, std::shared_ptr<machine_claim> claim) = 0;
  // Returns a random number for machine_claim::token.
  [[nodiscard]] virtual std::uint64_t draw_token() = 0;
  // Returns when the member has stopped.
  virtual void stop_member() = 0;
  // Asks another member for its status, and later passes it to on_peer() with `question`.
  virtual void ask_peer(std::uint64_t question) = 0;
  // Returns whether the reader's state may have followed from the running member's. See may_precede().
  [[nodiscard]] virtual bool member_precedes_reader() = 0;
  // Marks the directory durably, and then moves its data into a subdirectory.
  [[nodiscard]] virtual failure set_aside(rejoin how) = 0;
  // Works like set_aside(), for a directory that no cluster has accepted.
  [[nodiscard]] virtual failure discard(rejoin how) = 0;
  // Sets directory_facts::is_copy and directory_facts::original for this incarnation, if the disk allows it.
  virtual void mark_copy(incarnation_id directory, const std::string& original) = 0;
  // Sets directory_facts::is_moving durably.
  [[nodiscard]] virtual failure mark_moving(bool is_moving) = 0;
  // Removes the mark and the reader's saved state.
  virtual void on_joined() = 0;
  // Tells the machine's other processes whether the member lets a deployment proceed. It does nothing unless
  // this process has the lock.
  virtual void show_readiness(bool is_ready) = 0;
  // Returns what the lock's holder has shown. It returns true if another program has the member's directory,
  // because that program shows nothing.
  [[nodiscard]] virtual bool holder_is_ready() = 0;

 protected:
  ~membership_owner() = default;
};

// The class does no I/O. One thread may use it at a time. `now` never goes back.
class membership_rules {
 public:
  using instant = std::chrono::microseconds;
  using duration = std::chrono::microseconds;

  static constexpr std::chrono::milliseconds poll_interval{250};
  // A lost directory has this long to return, before the machine rejoins with a new one.
  static constexpr std::chrono::seconds directory_wait{15};

  enum class start_verdict : std::uint8_t {
    wait,
    proceed,
    proceed_late,  // The process lacks current values, or its member is still joining.
    fail,          // The member has failed, and the process has no values.
  };

  // The owner must outlive the rules.
  membership_rules(membership_options options, membership_owner& owner, instant now)
      : options_(std::move(options)),
        owner_(owner),
        started_(now),
        placement_(options_.list, options_.plan, options_.directory, owner),
        keeper_(options_.list.entries, owner),
        next_try_(now) {}

  // Call this at least once in each poll_interval. `member` is set if start_member() has been called since
  // the last stop_member().
  void step(const std::optional<member_facts>& member, const reader_facts& reader, instant now);
  void on_peer(std::uint64_t question, const result<probe_answer>& said, instant now);
  void on_probe(const std::string& address, const result<probe_answer>& answer) {
    placement_.on_answer(address, answer);
  }

  [[nodiscard]] const membership_status& status() const noexcept { return status_; }
  [[nodiscard]] const member_plan& plan() const noexcept { return placement_.plan(); }
  // Returns whether a deployment may proceed to the next machine. The result never returns to false.
  [[nodiscard]] bool is_ready() const noexcept { return ready_; }
  [[nodiscard]] start_verdict verdict(instant now) const noexcept;

  // Returns whether the reader should get the member's state.
  [[nodiscard]] bool should_link(instant now) const noexcept;
  // Returns whether the member can replace the reader's source.
  [[nodiscard]] bool member_is_fresh() const noexcept {
    return member_ && member_->is_ready && !unsure_since_;
  }
  // Returns whether the reader should not search yet, because it would only load the member's keys again.
  [[nodiscard]] bool member_is_expected(instant now) const noexcept;
  // Returns whether the member's state is only the beginning of its cluster's log.
  [[nodiscard]] bool member_is_partial() const noexcept {
    return member_ && !member_->is_ready && !directory_.has_joined;
  }

 private:
  void try_start(instant now);
  void keep_values();
  [[nodiscard]] bool find_place(instant now);
  void observe(instant now);
  [[nodiscard]] bool keeps_place(instant now);
  void on_failure(const failure& why, bool sync_failed, instant now);
  void retry(const failure& why, instant now);
  void stop(instant now);
  void ask_if_due(instant now);
  // With `anew`, the machine becomes like one with an empty disk.
  void repair(const node_status& peer, bool anew, instant now);
  void follow_list(instant now);
  [[nodiscard]] bool is_dropped(const probe_answer& peer) const;
  [[nodiscard]] node_id self() const noexcept { return plan().self; }
  [[nodiscard]] bool is_alone() const noexcept { return plan().members.size() == 1; }
  [[nodiscard]] bool was_member() const noexcept;
  [[nodiscard]] bool is_set_aside() const noexcept;
  [[nodiscard]] bool has_failed() const noexcept;
  [[nodiscard]] bool accepts_defaults(instant now) const noexcept;
  [[nodiscard]] bool machine_is_ready(instant now) const;

  const membership_options options_;
  membership_owner& owner_;
  const instant started_;
  placement placement_;
  list_keeper keeper_;
  std::shared_ptr<machine_claim> claim_;  // It belongs to the latest start.
  membership_status status_{member_state::joining};
  bool ready_ = false;
  reader_facts reader_;

  directory_facts directory_;  // The directory was like this at the last start, or at the last success.
  bool had_joined_ = false;    // This process has seen the directory as a member's.
  std::optional<instant> missing_since_;
  instant may_rejoin_until_ = instant::min();  // A member has recently said that it lists this one.

  std::optional<member_facts> member_;
  unsigned starts_ = 0;
  instant tried_at_{0};
  std::optional<instant> opened_at_;
  instant next_try_;
  duration backoff_ = poll_interval;

  // The member has not been a confirmed part of its cluster since this time.
  std::optional<instant> unsure_since_;
  instant asked_at_ = instant::min();
  std::uint64_t question_ = 0;
  std::optional<std::uint64_t> asked_after_;  // The pending question needs an answer with this revision.
};

}  // namespace confman::detail::startup
