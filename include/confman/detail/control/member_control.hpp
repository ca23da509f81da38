// member_control keeps a member's view of the fleet, stores catalogs, drives rollouts and answers requests.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/control/control_owner.hpp"
#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/control/rights.hpp"
#include "confman/detail/fleet/link.hpp"
#include "confman/detail/fleet/table.hpp"
#include "confman/detail/rollout/controller.hpp"

namespace confman::detail::control {

// The metrics show these figures. All but the last describe the whole cluster.
struct figures {
  std::uint64_t live = 0, lost = 0, unknown = 0, unhealthy = 0;  // They count processes.
  std::uint64_t refusing = 0;                                    // These live processes refuse a value.
  std::uint64_t split_keys = 0;
  std::uint64_t catalogs = 0;
  std::uint64_t running_rollouts = 0, holding_rollouts = 0;
  std::uint64_t rollbacks = 0;  // This member has seen so many rollouts being rolled back since its start.
};

// A member_control has no I/O, and only one thread may use it. Any call may move next_time().
class member_control {
 public:
  using handler = std::function<void(result<answer>)>;

  // `owner` must outlive this object. `seed` differs between processes.
  CONFMAN_DECL member_control(control_owner& owner, node_id self, std::uint64_t seed);
  member_control(const member_control&) = delete;
  member_control& operator=(const member_control&) = delete;

  // The member's feed puts its readers' rows into this table. Call on_change() afterwards.
  [[nodiscard]] fleet::table& rows() noexcept { return rows_; }

  // Takes the member's own row, with the JSON of its catalog. A row with `left` goes to the peers at once.
  CONFMAN_DECL void on_own_row(fleet::process_row row, std::shared_ptr<const std::string> catalog);
  // Returns whether the catalog of the member's own row is stored, or cannot be stored.
  [[nodiscard]] CONFMAN_DECL bool own_catalog_settled() const;
  // Returns whether all peers have acknowledged this member's rows.
  [[nodiscard]] CONFMAN_DECL bool flushed() const;
  // Takes what a peer's member_control has sent. Malformed bytes are ignored.
  CONFMAN_DECL void on_peer(node_id from, std::string_view bytes);
  // Call this when the table, the format, the leader or a system key may have changed. It is cheap, and only
  // brings next_time() forward.
  CONFMAN_DECL void on_change();
  CONFMAN_DECL void on_time();
  // Returns instant::max() while the cluster's format cannot store system keys.
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  // Calls `done` once, possibly before it returns, unless this object is destroyed first.
  CONFMAN_DECL void handle(request asked, rights who, handler done);

  [[nodiscard]] CONFMAN_DECL figures measure();
  // Call this about once a second, so that summarize_fleet reports the catalogs that stay unstored.
  void note_missing_catalogs() { missing_.update(rows_, *store_.refresh(owner_.snapshot()), owner_.now()); }

 private:
  class call;

  // A moment has all that one decision reads.
  struct moment {
    CONFMAN_DECL explicit moment(member_control& of);
    moment(const moment&) = delete;
    moment& operator=(const moment&) = delete;

    const map_snapshot map;
    const std::shared_ptr<const catalog::catalog_set> catalogs;
    const bool upgraded;
    rollout::cluster_facts cluster;
    const rollout::surroundings at;
  };
  // A catalog could not be stored.
  struct rejection {
    std::string why;
    instant at{0};
  };

  // Returns a completion that does nothing once this object is gone.
  [[nodiscard]] CONFMAN_DECL control_owner::completion guarded(control_owner::completion done);
  CONFMAN_DECL void follow_members(instant now);
  CONFMAN_DECL void collect_catalogs(const moment& m);
  CONFMAN_DECL void queue_catalog(const fleet::catalog_body& body);
  CONFMAN_DECL void reject_catalog(fleet::catalog_hash hash, const failure& why);
  CONFMAN_DECL void write_catalogs(const moment& m);
  CONFMAN_DECL void drive_rollouts(const moment& m);
  CONFMAN_DECL void count_rollouts(const moment& m);
  CONFMAN_DECL void resume_calls();

  control_owner& owner_;
  const node_id self_;
  fleet::table rows_;
  fleet::peer_links links_;
  std::map<node_id, instant> heard_;  // It has each peer, with the time of its last message.
  std::uint64_t led_term_ = 0;

  catalog::store store_;
  fleet::catalog_hash own_catalog_ = 0;
  std::deque<catalog::entry> unstored_;
  std::map<fleet::catalog_hash, rejection> rejected_;
  bool writing_catalog_ = false;
  instant next_catalog_write_ = instant::min(), next_expiry_ = instant::min();

  rollout::controller controller_;
  figures figures_;
  std::optional<std::uint64_t> measured_rows_;  // figures_ describes the table after this many changes.
  std::optional<std::uint64_t> counted_until_;  // figures_ counts the rollbacks up to this revision.

  instant last_work_ = instant::min(), next_work_ = instant::max();
  const std::shared_ptr<const bool> alive_ = std::make_shared<const bool>();
  missing_catalogs missing_;
  silence_log silences_;
  std::vector<std::shared_ptr<call>> waiting_;  // These calls wait for a trial.
  bool starts_trial_ = false;                   // One of them is committing the start of its trial.
};

}  // namespace confman::detail::control

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/control/impl/member_control.ipp"
#include "confman/detail/control/impl/requests.ipp"
#endif
