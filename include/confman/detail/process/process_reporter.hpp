// A process_reporter keeps a process's row and catalog, and gives its settings the candidates of rollouts. It
// has no threads and no I/O, and reads no clock. process_agent runs it in a real process.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/rollout/canary.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail {

inline constexpr std::chrono::seconds health_interval{1};
inline constexpr std::chrono::seconds health_call_limit{2};
// A catalog replaces an earlier one after this time without a new declaration.
inline constexpr std::chrono::seconds catalog_quiet_time{5};

// This class records the calls of process_options::health.
class health_record {
 public:
  void begin_call(fleet::instant now) noexcept { running_since_ = now; }
  // `reason` is the function's result, or says what it has thrown.
  CONFMAN_DECL void end_call(fleet::instant now, std::string reason);

  // Returns why the process is unhealthy, or "".
  [[nodiscard]] CONFMAN_DECL std::string verdict(fleet::instant now) const;
  // The last call that has returned began at this time.
  [[nodiscard]] fleet::instant answered_from() const noexcept { return answered_from_; }

 private:
  std::optional<fleet::instant> running_since_;
  fleet::instant answered_from_{};
  std::string reason_;
};

// A candidate may end its process before any row mentions it, so the last row is made from this record.
// Thread safety: any thread may use it.
class exposure_record {
 public:
  // Call this before the settings get other candidates, or none.
  void note(fleet::instant now, bool uses_any, std::vector<fleet::candidate_report> reports) {
    const std::lock_guard lock(mutex_);
    ever_ = ever_ || uses_any;
    since_ = uses_any ? now : fleet::instant::max();
    reports_ = std::move(reports);
  }
  [[nodiscard]] bool lasts() const noexcept { return since_.load() != fleet::instant::max(); }
  // Completes the row that the process has published last.
  [[nodiscard]] CONFMAN_DECL fleet::process_row last_row(fleet::process_row row, fleet::ending how,
                                                         fleet::instant started, fleet::instant now) const;

 private:
  mutable std::mutex mutex_;
  bool ever_ = false;
  std::atomic<fleet::instant> since_{fleet::instant::max()};
  std::vector<fleet::candidate_report> reports_;
};

// Thread safety: one thread may use it at a time.
class process_reporter {
 public:
  struct identity {
    fleet::process_id id = 0;
    std::uint64_t member = 0;  // This is the member's id, or 0 for a reader.
    std::string host{};        // This is the name of a process whose options give none.
    fleet::instant started{};  // The map started at this time.
    std::shared_ptr<exposure_record> exposure = std::make_shared<exposure_record>();
    std::uint64_t pid = 0;  // This is the operating system's id of the process, if it has one.
  };
  struct situation {
    fleet::instant now{};
    std::optional<fleet::duration> age{};  // See process_host::age. Read it before the call.
    bool leads = false;
    // A process with a member in the background sets these two. The first replaces identity::member.
    std::uint64_t member = 0;
    std::optional<fleet::member_report> machine{};
    bool settings_changed = false;  // A source's changed() has been called since the last step began.
    health_record health{};         // It is ignored if the options have no health function.
  };
  struct outcome {
    setting_calls due{};  // Pass them to settings_binding::call(), at once or later.
    bool row_changed = false;
    std::string problem{};  // If it is set, report it as an event.
  };

  // `map` must outlive this object.
  CONFMAN_DECL process_reporter(const process_options& options, const identity& who, const map_reader& map);

  // Adds settings whose begin_reports() has been called. `binding` must outlive this object.
  void add(settings_binding& binding) { groups_.push_back({&binding}); }

  // Call this once the node is ready, and then at next_time() and after each change of the settings, of a
  // `candidate` or `last_good` key, or of the health. It may block as settings_binding::use() does.
  [[nodiscard]] CONFMAN_DECL outcome step(const situation& at);
  [[nodiscard]] fleet::instant next_time() const noexcept { return next_time_; }

  // The row's sequence is 0 until all settings follow the map.
  [[nodiscard]] const fleet::process_row& row() const noexcept { return row_; }
  // Returns the JSON of row().catalog, which is empty while that is 0. It is never null.
  [[nodiscard]] const std::shared_ptr<const std::string>& catalog() const noexcept { return catalog_; }
  // Returns whether a rollout may still name this process, to test a start with its values.
  [[nodiscard]] bool may_test_start() const noexcept {
    return row_.first_revision == 0 || canary_.may_be_named();
  }

 private:
  struct group {
    settings_binding* binding = nullptr;
    settings_report report{};
  };

  // Reads the reports of all groups. Returns whether another group has begun to follow the map.
  CONFMAN_DECL bool gather();
  CONFMAN_DECL void update_catalog(fleet::instant now, fleet::process_row& next, outcome& out);
  CONFMAN_DECL void update_candidates(const situation& at, const map_view& view,
                                      const fleet::process_row& next, bool has_new_group, outcome& out);
  // Returns whether a setting refuses its key, and the last known good records have changed. A reader may get
  // them later than the key, such as when it leaves a source of release 0.2.0.
  [[nodiscard]] CONFMAN_DECL bool must_look_back(const map_view& view);
  // Returns why a group would refuse `candidate`, or "".
  [[nodiscard]] CONFMAN_DECL std::string check(const setting_candidate& candidate, bool is_trial) const;
  // Returns nothing if `rollout` is simply in use, "" if it waits for callbacks, and else why it has failed.
  [[nodiscard]] CONFMAN_DECL std::optional<std::string> obstacle_to(std::uint64_t rollout) const;
  CONFMAN_DECL void update_progress(fleet::process_row& next) const;
  CONFMAN_DECL void plan_next_step(const situation& at);

  CONFMAN_DECL void check_values_again();

  const process_options options_;
  const fleet::instant started_;
  const std::shared_ptr<exposure_record> exposure_;
  const map_reader& map_;
  std::vector<group> groups_;
  fleet::process_row row_;
  std::string broken_rule_;
  fleet::instant now_{}, next_time_{};

  std::shared_ptr<const std::string> catalog_ = std::make_shared<const std::string>();
  bool catalog_has_settings_ = false;
  std::uint64_t declarations_ = 0;  // the sum of the groups' counters at the last step
  std::optional<fleet::instant> catalog_due_ = fleet::instant::min();

  rollout::canary canary_;
  std::vector<setting_candidate> used_;
  std::uint64_t last_good_hash_ = 0;  // Refused keys have searched the records with this hash.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/process/impl/process_reporter.ipp"
#endif
