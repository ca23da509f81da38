// The calls of a partitioned_map on their way to its queue, and the node as they see it: a user's file
// compiles nothing of the rest.
#pragma once

#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "confman/partition/partitioned_batch.hpp"
#include "confman/partition/partitioned_results.hpp"
#include "confman/partition/route_operation.hpp"
#include "confman/runtime/initiate.hpp"

namespace confman::detail {

// The request of a call, with its own copy of the arguments.
struct partitioned_request {
  failure refused;      // it ends with this, and isn't sent
  route_request route;  // without its views
  std::string bytes;    // the key, then the value or the key to start after
  std::size_t key_bytes = 0;
  std::optional<shard_change> change;  // instead of all that
};

// Owns itself until complete() or abandon().
class partitioned_call : public route_operation {
 public:
  enum class purpose : std::uint8_t { route, change, cancel };

  partitioned_call* next_item = nullptr;  // the mailbox's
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

// The function of a watch, whatever its type, and where it runs.
class partitioned_listener {
 public:
  explicit partitioned_listener(const asio::any_io_executor& where) : executor(where) {}
  partitioned_listener(const partitioned_listener&) = delete;
  partitioned_listener& operator=(const partitioned_listener&) = delete;
  virtual ~partitioned_listener() = default;
  virtual void call(const partitioned_batch& batch) = 0;

  const asio::any_io_executor executor;
};

template <class OnChange>
class partitioned_function final : public partitioned_listener {
 public:
  partitioned_function(OnChange&& on_change, const asio::any_io_executor& otherwise)
      : partitioned_listener(asio::get_associated_executor(on_change, otherwise)),
        on_change_(std::move(on_change)) {}
  void call(const partitioned_batch& batch) override { on_change_(batch); }

 private:
  OnChange on_change_;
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

// The result that a user gets of an answer.
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_write_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_commit_result& out);
CONFMAN_DECL void make_result(route_answer&& answer, std::optional<map_entry>& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_values& out);
CONFMAN_DECL void make_result(route_answer&& answer, partitioned_list& out);

// `Result`: the handler's argument beside the error, if it has one.
template <class Handler, class... Result>
class partitioned_handler_call final : public partitioned_call {
  using bound = bound_handler<Handler, asio::any_io_executor>;

 public:
  partitioned_handler_call(Handler&& handler, const asio::any_io_executor& executor)
      : bound_(std::move(handler), executor) {}

  void complete(route_answer&& answer) override {
    const std::error_code code = answer.error.code;
    bound::post(release(), code, made<Result>(std::move(answer))...);
  }
  void abandon() noexcept override { (void)release(); }

 private:
  template <class One>
  [[nodiscard]] static One made(route_answer&& answer) {
    One out;
    make_result(std::move(answer), out);
    return out;
  }
  // Gives the handler back and destroys this call.
  bound release() {
    bound handler = std::move(bound_);
    destroy_operation(this, asio::get_associated_allocator(handler.handler()));
    return handler;
  }

  bound bound_;
};

struct cancel_partitioned_call {
  std::uint64_t operation;
  void operator()(any_host_node& node) const { node.cancel(operation); }
};

template <class... Result>
class initiate_partitioned : public initiation<any_host_node> {
 public:
  using initiation<any_host_node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, partitioned_request what) const {
    const bool changes = what.change || what.route.writes();
    auto* const call =
        make<partitioned_handler_call<std::decay_t<Handler>, Result...>, cancel_partitioned_call>(
            changes ? with_effects : asio::cancellation_type::all, std::forward<Handler>(handler));
    node_->submit(*call, std::move(what));
  }
};

}  // namespace confman::detail
