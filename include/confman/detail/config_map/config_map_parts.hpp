// Declares the internal types and functions that the declaration of any_config_map needs.
#pragma once

#include "confman/config.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/api/node/client_session.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/config_map/commit.hpp"
#include "confman/detail/node/large_write.hpp"
#include "confman/metrics.hpp"
#include "confman/options.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::service {
class lock_request;
}  // namespace confman::detail::service

namespace confman::detail {

// Validates and encodes a single-key write.
[[nodiscard]] CONFMAN_DECL result<prepared_write> prepare(const options& o, command_kind kind,
                                                          std::string_view key, std::string_view value,
                                                          std::uint64_t expected_revision, const once& token);
// Validates and encodes a transaction.
[[nodiscard]] CONFMAN_DECL result<prepared_commit> prepare_commit(const options& o, const transaction& t,
                                                                  const once& token);
// Validates and encodes a command that opens a session with `time_to_live`, or closes or renews `session`.
[[nodiscard]] CONFMAN_DECL result<prepared_write> prepare_session(const options& o, command_kind kind,
                                                                  std::uint64_t session,
                                                                  std::chrono::milliseconds time_to_live);

// This is a map's store for update_steps. It copies two options, because the update may outlive the map.
struct map_update_store {
  using target_type = any_node;
  using result_type = apply_result;
  static constexpr bool has_replica = true;

  std::uint64_t self;
  std::size_t max_value_bytes;

  [[nodiscard]] options limits() const {
    options o;
    o.self = self;
    o.max_value_bytes = max_value_bytes;
    return o;
  }
  template <class Handler>
  void read(const std::shared_ptr<any_node>& node, const std::string& key, Handler& handler) const {
    initiate_read<any_node>{node}(std::move(handler), read_mode::read_index, {},
                                  finish_get{&node->map(), key, {}});
  }
  template <class Handler>
  void write(const std::shared_ptr<any_node>& node, const std::string& key, const planned_update& plan,
             Handler& handler) const {
    initiate_write<any_node>{node}(std::move(handler),
                                   prepare(limits(), plan.kind(), key, plan.wanted.value(), plan.seen, {}));
  }
};

[[nodiscard]] CONFMAN_DECL std::vector<map_entry> list_entries(const map_view& view, std::string_view prefix);

[[noreturn]] CONFMAN_DECL void throw_failure(const failure& error);

// Runs call(failure&), and throws the failure that it reports.
template <class Call>
auto or_throw(Call call) {
  failure error;
  auto value = call(error);
  if (error) throw_failure(error);
  return value;
}

// Makes `path` absolute, so that a later change of the working directory does not affect it.
[[nodiscard]] CONFMAN_DECL std::string from_here(const std::string& path);

// A component that uses the map from its own thread: the lock manager or the client service.
class part_of_map {
 public:
  virtual ~part_of_map() = default;
  [[nodiscard]] virtual bool forked() const noexcept = 0;
  // Stops the component from sending further requests to the map.
  virtual void end() = 0;
  // Joins the component's thread. Call it after the map has answered all of its requests.
  virtual void finish() = 0;
};

// The client service also runs the member's control. Any thread may call this function.
class member_service : public part_of_map {
 public:
  // Adds the figures of validation and of the fleet.
  virtual void add_to(metrics& m) const = 0;
};

// Validates and encodes a command that revokes a lease.
[[nodiscard]] CONFMAN_DECL result<prepared_write> prepare_revocation(const options& o,
                                                                     std::uint64_t live_session_id);

class lock_manager;
class member_locks;
class client_service;
class reader_access;
class event_gate;
class blocking_read;

// Acquires a lock on behalf of a client. Throws std::system_error if the lock thread cannot be created.
CONFMAN_DECL void lock_for_client(const std::shared_ptr<lock_manager>& manager,
                                  const std::shared_ptr<service::lock_request>& request);

}  // namespace confman::detail
