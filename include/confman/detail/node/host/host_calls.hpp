// This file declares the calls of a partitioned_map and the node's interface. A user's source file compiles
// nothing else of the node.
#pragma once

#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/api/partition/partitioned_results.hpp"
#include "confman/detail/node/initiate.hpp"
#include "confman/detail/partition/route_operation.hpp"

namespace confman::detail {

// A request owns copies of the call's arguments.
struct partitioned_request {
  failure refused;      // With this error, the call fails without being sent.
  route_request route;  // Its views are still empty.
  std::string bytes;    // The key comes first. The value or the key to start after follows.
  std::size_t key_bytes = 0;
  std::optional<shard_change> change;  // If this is set, the other fields are unused.
};

// A call owns itself until complete() or abandon() is called.
class partitioned_call : public route_operation {
 public:
  enum class purpose : std::uint8_t { route, change, cancel };

  partitioned_call* next_item = nullptr;  // The mailbox uses this link.
  purpose is = purpose::route;
  shard_change change;

  void take(partitioned_request&& what) noexcept {
    if (what.change) {
      is = purpose::change;
      change = *what.change;
      return;
    }
    bytes_ = std::move(what.bytes);
    request = std::move(what.route);
    request.key = std::string_view(bytes_).substr(0, what.key_bytes);
    (request.kind == route_kind::list ? request.start_after : request.value) =
        std::string_view(bytes_).substr(what.key_bytes);
  }
  [[nodiscard]] bool writes() const noexcept { return is == purpose::route && request.writes(); }
  [[nodiscard]] bool may_wait() const noexcept { return writes() && bytes_.size() < small_write_bytes; }
  void fail(failure why) {
    route_answer answer;
    answer.error = std::move(why);
    complete(std::move(answer));
  }

 protected:
  ~partitioned_call() = default;

 private:
  std::string bytes_;
};

class partitioned_watcher;
class replica_table;
class watch_service;

// This interface hides the host and the router from a user's source file. Any thread may call it.
class any_host_node : public node_base {
 public:
  // Completes the call on the queue, or at once if it is refused or can be answered from memory.
  virtual void submit(partitioned_call& call, partitioned_request&& what) = 0;
  virtual void cancel(std::uint64_t operation) = 0;

  [[nodiscard]] virtual partitioned_status status() const = 0;
  // Returns the text of the last refusal between this host and another, or an empty string.
  [[nodiscard]] virtual std::string last_refusal() const = 0;
  [[nodiscard]] virtual hybrid_clock& clock() noexcept = 0;
  [[nodiscard]] virtual const replica_table& replicas() const noexcept = 0;
  [[nodiscard]] virtual std::shared_ptr<watch_service> watches() const noexcept = 0;

 protected:
  using node_base::node_base;
};

// These functions convert the router's answer to the result that the user receives.
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_write_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_commit_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, std::optional<map_entry>& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_values& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_list& out);
inline void make_result(route_answer&&, no_result&) {}
inline void make_result(route_answer&& answer, route_answer& out) {
  out = std::move(answer);
}

// A call and its completion are one object, so that they need one allocation.
template <class Result>
class partitioned_completion : public partitioned_call, public completion<Result> {
 public:
  void complete(route_answer&& answer) override {
    const std::error_code code = answer.error.code;
    Result out;
    make_result(std::move(answer), out);
    this->finish({code, {}}, std::move(out));
  }
  void abandon() noexcept override {
    this->drop(is == purpose::change || writes() ? errc::outcome_unknown : errc::timed_out);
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

}  // namespace confman::detail
