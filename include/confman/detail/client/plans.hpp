// These functions make the plan for each call of a client. The asynchronous and blocking forms share it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "confman/api/client/arguments.hpp"
#include "confman/api/client/handles.hpp"
#include "confman/api/core/joint_change.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/node/lock_options.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/client/plan.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

using entry_plan = client_plan<std::optional<map_entry>>;

[[nodiscard]] CONFMAN_DECL client_plan<apply_result> plan_write(command_kind kind, std::string_view key,
                                                                std::string_view value,
                                                                std::uint64_t expected = 0);
[[nodiscard]] CONFMAN_DECL client_plan<commit_result> plan_commit(const transaction& t);
[[nodiscard]] CONFMAN_DECL entry_plan plan_get(std::string_view key, consistency freshness,
                                               std::optional<std::uint64_t> revision = {});
[[nodiscard]] CONFMAN_DECL client_plan<listing> plan_list(const list_options& what);
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<map_entry>> plan_entries(
    std::string_view prefix, consistency freshness = linearizable);
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<change>> plan_history(std::string_view key);
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<difference>> plan_diff(std::uint64_t from,
                                                                          std::optional<std::uint64_t> to,
                                                                          std::string_view prefix);
[[nodiscard]] CONFMAN_DECL client_plan<transaction> plan_revert(std::string_view what, std::uint64_t to,
                                                                std::optional<std::string> start_after = {});
// `blocked` names the thread that waits for the lock, and is empty for an asynchronous call.
[[nodiscard]] CONFMAN_DECL client_plan<client_lock, lock_manager> plan_lock(std::string_view key,
                                                                            const lock_options& how,
                                                                            std::thread::id blocked = {});
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<lease_info>> plan_leases(std::string_view prefix);
[[nodiscard]] CONFMAN_DECL client_plan<no_result> plan_revoke(std::string_view lock, std::uint64_t fence);
[[nodiscard]] CONFMAN_DECL entry_plan plan_holder(std::string_view key);
[[nodiscard]] CONFMAN_DECL client_plan<member_status> plan_status(which_member of,
                                                                  std::optional<std::uint64_t> hash_at);
// The command line also needs what member_status has no field for.
struct full_status : member_status {
  // protocol::status_answer describes these fields.
  std::optional<bool> plain_beyond_loopback{};
  timeline_id timeline{};
  std::uint64_t client_leases = 0;
  std::uint64_t renewed_here = 0;
  std::int64_t certificate_issued = 0;
  std::int64_t authority_issued = 0;
  std::uint64_t authority_id = 0;
  std::uint64_t holders_on_other_authority = 0;
  bool partitioned = false;      // The member is a host, so the other fields describe the config space.
  std::uint32_t partitions = 0;  // It is 0 until the host knows the shard map.
};
[[nodiscard]] CONFMAN_DECL client_plan<full_status> plan_full_status(which_member of,
                                                                     std::optional<std::uint64_t> hash_at);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_change(std::vector<member_change> changes, bool force);
[[nodiscard]] CONFMAN_DECL client_plan<no_result> plan_transfer(std::uint64_t to);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_snapshot(which_member of);
struct control_reply {
  std::string encoded;
  bool resent = false;  // An earlier attempt may have had an effect.
};
// Sends an encoded control::request. If the request `changes` the cluster and fails after an attempt
// that may have had its effect, the error is outcome_unknown. Without `needs_leader`, any member gets it.
[[nodiscard]] CONFMAN_DECL client_plan<control_reply> plan_control(std::string request, bool changes,
                                                                   bool needs_leader = true);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_backup(std::string path);

class client_engine;
// The function gets a page, and the versions of the whole list. These are empty outside the partitioned keys.
using page_function = std::function<bool(const listing&, const version_vector&)>;
[[nodiscard]] CONFMAN_DECL failure list_in_pages(std::shared_ptr<client_engine> engine,
                                                 const list_options& what, const page_function& on_page);

[[nodiscard]] inline client_plan<apply_result> plan_edit(std::string_view key, const planned_update& plan) {
  return plan_write(plan.kind(), key, plan.wanted.value(), plan.seen);
}

// This is a client's store for update_steps.
struct client_update_store {
  using target_type = client_dispatcher;
  using result_type = apply_result;
  static constexpr bool has_replica = false;

  initiate_call start;

  template <class Handler>
  void read(const std::shared_ptr<client_dispatcher>&, const std::string& key, Handler& handler) const {
    initiate_call{start}(std::move(handler), plan_get(key, linearizable));
  }
  template <class Handler>
  void write(const std::shared_ptr<client_dispatcher>&, const std::string& key, const planned_update& plan,
             Handler& handler) const {
    initiate_call{start}(std::move(handler), plan_edit(key, plan));
  }
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/plans.ipp"
#endif
