// This file declares the calls of a partitioned_map and the node's interface. A user's source file compiles
// nothing else of the node.
#pragma once

#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "confman/api/partition/partitioned_backup_result.hpp"
#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/api/partition/partitioned_results.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/detail/node/host/host_requests.hpp"
#include "confman/detail/node/initiate.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"

namespace confman::detail {

// A call owns itself until complete() or abandon() is called.
class partitioned_call : public route_operation, public node_request {
 public:
  std::unique_ptr<shard_change> change;  // If this is set, `request` is unused.
  bool until_done = true;                // See partitioned_request.

  void take(partitioned_request&& what) {
    if (what.change) {
      change = std::make_unique<shard_change>(*std::move(what.change));
      until_done = what.until_done;
      return;
    }
    bytes_ = std::move(what.bytes);
    request = std::move(what.route);
    request.key = std::string_view(bytes_).substr(0, what.key_bytes);
    (request.kind == route_kind::list ? request.start_after : request.value) =
        std::string_view(bytes_).substr(what.key_bytes);
  }
  [[nodiscard]] bool writes() const noexcept { return !change && request.writes(); }
  [[nodiscard]] bool may_wait() const noexcept final { return writes() && bytes_.size() < small_write_bytes; }
  void deliver(request_receiver& to) final { to.accept_call(*this); }
  void discard() noexcept final { abandon(); }
  // A change of the shard map ends with this function instead of complete().
  virtual void complete_change(const failure& error, host_recovery_report&&) { fail(error); }
  void fail(failure why) {
    route_answer answer;
    answer.error = std::move(why);
    complete(std::move(answer));
  }

 protected:
  ~partitioned_call() = default;

  // Counts the call in the metrics. Call it in complete(), before the user is notified.
  void count(std::error_code code) const noexcept {
    if (writes())
      count_write(code);
    else if (request.freshness == route_freshness::read_index)
      count_linearizable_read(code);
  }

 private:
  std::string bytes_;
};

// A backup's call owns itself until it is finished.
class backup_call : public completion<partitioned_backup_result> {
 public:
  std::uint64_t id = 0;

 protected:
  ~backup_call() = default;
};

class host_backups;
class partitioned_watcher;
class replica_table;
class watch_service;

// This interface hides the host and the router from a user's source file. Its base class, including ready()
// and status(), is the config space. Any thread may call it.
class any_host_node : public any_node {
 public:
  // Completes the call on the queue, or at once if it is refused or can be answered from memory.
  virtual void submit(partitioned_call& call, partitioned_request&& what) = 0;
  // Writes a backup to a new file, and finishes the call on any thread.
  virtual void submit(backup_call& call, std::string path) = 0;
  virtual void cancel(std::uint64_t operation) = 0;

  // These three are to partitioned_map::ready() what ready(), when_ready() and stop_waiting() are to
  // config().
  [[nodiscard]] bool all_ready() const noexcept { return all_ready_.ready() && !forked(); }
  void when_all_ready(read_operation& who) {
    if (state_ == state::idle) return who.complete(errc::stopped);
    forked() ? who.complete(errc::process_forked) : all_ready_.wait(who);
  }
  void stop_waiting_for_all(std::uint64_t operation, std::error_code why) {
    if (!forked()) all_ready_.cancel(operation, why);
  }

  [[nodiscard]] virtual partitioned_status host_status() const = 0;
  // Returns the text of the last refusal between this host and another, or an empty string.
  [[nodiscard]] virtual std::string last_refusal() const = 0;
  [[nodiscard]] virtual const replica_table& replicas() const noexcept = 0;
  [[nodiscard]] virtual std::shared_ptr<watch_service> watches() const noexcept = 0;
  [[nodiscard]] virtual std::shared_ptr<host_backups> backups() const noexcept = 0;

 protected:
  using any_node::any_node;

  readiness all_ready_;
};

// These functions convert the router's answer to the result that the user receives.
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_write_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_commit_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, std::optional<map_entry>& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_values& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_list& out);
inline void make_result(route_answer&&, no_result&) {}
inline void make_result(route_answer&&, host_recovery_report&) {}
inline void make_result(route_answer&& answer, route_answer& out) {
  out = std::move(answer);
}

// A call and its completion are one object, so that they need one allocation.
template <class Result>
class partitioned_completion : public partitioned_call, public completion<Result> {
 public:
  void complete(route_answer&& answer) override {
    const std::error_code code = answer.error.code;
    count(code);
    Result out;
    make_result(std::move(answer), out);
    this->finish({code, {}}, std::move(out));
  }
  void complete_change(const failure& error, [[maybe_unused]] host_recovery_report&& report) override {
    if constexpr (std::is_same_v<Result, host_recovery_report>)
      this->finish(error, std::move(report));
    else
      partitioned_call::complete_change(error, {});
  }
  void abandon() noexcept override {
    this->drop(change || writes() ? errc::outcome_unknown : errc::timed_out);
  }

 protected:
  ~partitioned_completion() = default;
};

template <class Result>
class initiate_partitioned : public initiation<any_host_node> {
 public:
  using initiation<any_host_node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, partitioned_request what) const {
    using operation = handler_completion<partitioned_completion<Result>, std::decay_t<Handler>>;
    const auto supported = what.change || what.route.writes() ? with_effects : without_effects;
    node_->submit(*make<operation, cancel_call>(supported, std::forward<Handler>(handler)), std::move(what));
  }
};

class initiate_host_backup : public initiation<any_host_node> {
 public:
  using initiation<any_host_node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, std::string path) const {
    using operation = handler_completion<backup_call, std::decay_t<Handler>>;
    node_->submit(*make<operation, cancel_call>(with_effects, std::forward<Handler>(handler)),
                  std::move(path));
  }
};

struct cancel_all_ready {
  std::uint64_t operation;
  void operator()(any_host_node& node) const {
    node.stop_waiting_for_all(operation, asio::error::operation_aborted);
  }
};

class initiate_all_ready : public initiation<any_host_node> {
 public:
  using initiation<any_host_node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, Finish finish) const {
    node_->when_all_ready(*make_read<cancel_all_ready>(std::forward<Handler>(handler), std::move(finish)));
  }
};

}  // namespace confman::detail
