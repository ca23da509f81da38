// Each call of a client as a plan: its asynchronous and its blocking form both begin here.
#pragma once

#include <asio/compose.hpp>
#include <asio/error.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/client/arguments.hpp"
#include "confman/client/handles.hpp"
#include "confman/client/plan.hpp"
#include "confman/config.hpp"
#include "confman/core/joint_change.hpp"
#include "confman/edit.hpp"
#include "confman/map/change.hpp"
#include "confman/map/difference.hpp"
#include "confman/runtime/lock_options.hpp"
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
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<map_entry>> plan_entries(std::string_view prefix);
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<change>> plan_history(std::string_view key);
[[nodiscard]] CONFMAN_DECL client_plan<std::vector<difference>> plan_diff(std::uint64_t from,
                                                                          std::optional<std::uint64_t> to,
                                                                          std::string_view prefix);
[[nodiscard]] CONFMAN_DECL client_plan<transaction> plan_revert(std::string_view what, std::uint64_t to);
[[nodiscard]] CONFMAN_DECL client_plan<client_lock> plan_lock(std::string_view key, const lock_options& how);
[[nodiscard]] CONFMAN_DECL entry_plan plan_holder(std::string_view key);
[[nodiscard]] CONFMAN_DECL client_plan<member_status> plan_status(which_member of,
                                                                  std::optional<std::uint64_t> hash_at);
// The command line also needs what member_status has no field for.
struct full_status : member_status {
  std::optional<bool> plain_beyond_loopback;  // as in protocol::status_answer
};
[[nodiscard]] CONFMAN_DECL client_plan<full_status> plan_full_status(which_member of,
                                                                     std::optional<std::uint64_t> hash_at);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_change(std::vector<member_change> changes, bool force);
[[nodiscard]] CONFMAN_DECL client_plan<no_result> plan_transfer(std::uint64_t to);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_snapshot(which_member of);
[[nodiscard]] CONFMAN_DECL client_plan<version> plan_backup(std::string path);

// The write that a change makes of an entry. Nothing: the key is to stay as it is.
template <class Change>
[[nodiscard]] std::optional<client_plan<apply_result>> plan_edit(std::string_view key,
                                                                 const std::optional<map_entry>& now,
                                                                 Change& change) {
  const edit wanted = std::invoke(change, now ? std::optional<std::string_view>(now->value()) : std::nullopt);
  if (wanted.what() == edit::action::keep) return std::nullopt;
  return plan_write(
      wanted.what() == edit::action::put ? command_kind::compare_exchange : command_kind::compare_erase, key,
      wanted.value(), now ? now->modify_revision() : 0);
}

[[nodiscard]] inline apply_result kept_as_it_is(const std::optional<map_entry>& now) noexcept {
  apply_result result;
  result.previous_revision = now ? now->modify_revision() : 0;
  result.existed = now.has_value();
  return result;
}

// The steps of an asynchronous update, as asio::async_compose() takes them.
template <class Change>
struct client_update {
  initiate_call where;
  std::string key;
  Change change;
  std::chrono::milliseconds limit;
  std::chrono::steady_clock::time_point deadline{};

  template <class Self>
  void operator()(Self& self) {
    self.reset_cancellation_state(asio::enable_partial_cancellation());
    deadline = std::chrono::steady_clock::now() + limit;
    go_on(self, plan_get(key, linearizable));
  }
  template <class Self>
  void operator()(Self& self, std::error_code code, const std::optional<map_entry>& now) {
    if (!code && cancelled(self)) code = asio::error::operation_aborted;
    if (code) return self.complete(code, {});
    std::optional<client_plan<apply_result>> write = plan_edit(key, now, change);
    if (!write) return self.complete({}, kept_as_it_is(now));
    go_on(self, *std::move(write));
  }
  template <class Self>
  void operator()(Self& self, std::error_code code, const apply_result& outcome) {
    if (code != errc::compare_failed || std::chrono::steady_clock::now() > deadline)
      return self.complete(code, outcome);
    if (cancelled(self)) return self.complete(asio::error::operation_aborted, {});
    go_on(self, plan_get(key, linearizable));
  }

  template <class Self>
  static bool cancelled(Self& self) {
    return self.get_cancellation_state().cancelled() != asio::cancellation_type::none;
  }
  template <class Self, class Result>
  void go_on(Self& self, client_plan<Result> plan) {
    const initiate_call next = where;  // this object moves with `self`
    next(std::move(self), std::move(plan));
  }
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/client/impl/plans.ipp"
#endif
