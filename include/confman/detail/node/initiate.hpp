// These function objects initiate the map's asynchronous operations. They are classes, not lambdas, because
// some completion tokens ask them for their executor.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/cancellation_type.hpp>
#include <asio/error.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/handler_operation.hpp"
#include "confman/detail/node/large_write.hpp"

namespace confman::detail {

// This function object cancels a pending operation of a map.
struct cancel_wait {
  std::uint64_t operation;
  template <class Node>
  void operator()(Node& node) const {
    node.send_always(*new cancel_request(operation));
  }
};

template <class Node>
class initiation {
 public:
  using executor_type = asio::any_io_executor;
  explicit initiation(std::shared_ptr<Node> node) : node_(std::move(node)) {}
  [[nodiscard]] executor_type get_executor() const noexcept { return node_->executor(); }

 protected:
  // Creates an operation with a new id. The handler's cancellation slot calls Cancel{id}.
  template <class Operation, class Cancel, class Handler, class... Arguments>
  [[nodiscard]] Operation* make(asio::cancellation_type supported, Handler&& handler,
                                Arguments&&... arguments) const {
    const std::uint64_t id = node_->next_operation();
    auto& operation =
        make_cancellable<Operation>(node_, supported, Cancel{id}, std::forward<Handler>(handler),
                                    node_->executor(), std::forward<Arguments>(arguments)...);
    operation.id = id;
    return &operation;
  }
  template <class Cancel, class Handler, class Finish>
  [[nodiscard]] auto* make_read(Handler&& handler, Finish&& finish) const {
    return make<handler_read<std::decay_t<Handler>, Finish>, Cancel>(
        without_effects, std::forward<Handler>(handler), std::forward<Finish>(finish));
  }
  // Enqueues the operation. If the node refuses it, the handler is posted with the error.
  template <class Operation>
  void submit(Operation* operation) const {
    if (const std::error_code refused = node_->send(*operation)) refuse(*operation, refused);
  }
  void refuse(write_operation& operation, std::error_code why) const {
    node_->count_refused_write(why);
    operation.complete(why, {});
  }
  static void refuse(read_operation& operation, std::error_code why) { operation.complete(why); }
  static void refuse(cluster_operation& operation, std::error_code why) {
    operation.complete({why, why.message()}, {});
  }

  std::shared_ptr<Node> node_;
};

// Enqueues a write, as one entry or in pieces. `operation` and `posted` are the same object. If the node
// refuses the write, this function counts the refusal and returns it, and does not complete the operation.
[[nodiscard]] CONFMAN_DECL std::error_code send_write(const std::shared_ptr<any_node>& node,
                                                      write_operation& operation, node_request& posted,
                                                      prepared_write&& write);
template <class Operation>
[[nodiscard]] std::error_code send_write(const std::shared_ptr<any_node>& node, Operation& operation,
                                         prepared_write&& write) {
  return send_write(node, operation, operation, std::move(write));
}

template <class Node>
class initiate_write : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, result<prepared_write> write) const {
    auto* operation = this->template make<handler_write<std::decay_t<Handler>>, cancel_wait>(
        with_effects, std::forward<Handler>(handler));
    if (!write) return this->refuse(*operation, write.error().code);
    if (const std::error_code refused = send_write(this->node_, *operation, *std::move(write)))
      operation->complete(refused, {});
  }
};

// The handler receives the error and the log position.
struct finish_at {
  template <class Bound>
  void operator()(Bound bound, const failure& error, version at) const {
    Bound::post(std::move(bound), error.code, at);
  }
};
struct finish_without_place {
  template <class Bound>
  void operator()(Bound bound, const failure& error, version) const {
    Bound::post(std::move(bound), error.code);
  }
};
// This step copies a finished snapshot to a file.
template <class Node>
struct finish_backup {
  Node* node;  // The node is alive, because it completes the operation.
  std::string path;

  template <class Bound>
  void operator()(Bound bound, const failure& error, version at) {
    if (error) return Bound::post(std::move(bound), error.code, at);
    node->copy_snapshot(at, path, [bound = std::move(bound), at](result<version> copied) mutable {
      if (copied) return Bound::post(std::move(bound), std::error_code(), *copied);
      Bound::post(std::move(bound), copied.error().code, at);
    });
  }
};

struct cluster_request {
  cluster_operation::action what = cluster_operation::action::snapshot;
  std::vector<member_change> changes;
  node_id target;
  bool forced = false;
  failure refused{};  // With this error, the operation fails without being sent.

  void fill(cluster_operation& operation) && {
    operation.what = what;
    operation.changes = std::move(changes);
    operation.target = target;
    operation.forced = forced;
  }
};

template <class Node>
class initiate_cluster : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, cluster_request&& request, Finish finish) const {
    auto* operation = this->template make<handler_cluster<std::decay_t<Handler>, Finish>, cancel_wait>(
        with_effects, std::forward<Handler>(handler), std::move(finish));
    if (request.refused) return operation->complete(request.refused, {});
    std::move(request).fill(*operation);
    this->submit(operation);
  }
};

// This initiation waits until the local state is fresh enough, and then calls finish(bound handler, code).
template <class Node>
class initiate_read : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, std::optional<read_mode> mode, version token, Finish finish) const {
    auto* operation =
        this->template make_read<cancel_wait>(std::forward<Handler>(handler), std::move(finish));
    if (!mode) return operation->complete({});  // A local read does not wait.
    operation->mode = *mode;
    operation->token = token;
    this->submit(operation);
  }
};

struct cancel_ready {
  std::uint64_t operation;
  template <class Node>
  void operator()(Node& node) const {
    node.stop_waiting(operation, asio::error::operation_aborted);
  }
};

// This initiation waits until the node is ready.
template <class Node>
class initiate_ready : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, Finish finish) const {
    this->node_->when_ready_for_callers(
        *this->template make_read<cancel_ready>(std::forward<Handler>(handler), std::move(finish)));
  }
};

struct stop_node {
  template <class Node>
  void operator()(Node& node) const {
    node.stop();
  }
};

template <class Node>
class initiate_run : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, Finish finish) const {
    this->node_->run(make_cancellable<handler_read<std::decay_t<Handler>, Finish>>(
        this->node_, with_effects, stop_node{}, std::forward<Handler>(handler), this->node_->executor(),
        std::move(finish)));
  }
};

// The handler receives only the error.
struct finish_plain {
  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    Bound::post(std::move(bound), code);
  }
};

// The handler receives the error and the current entry. The map is alive, because its node completes the
// operation. A shared pointer to the node would form a cycle.
struct finish_get {
  const map_reader* map;
  std::string key;
  std::error_code refused;  // The key is invalid. This error takes precedence.

  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    if (refused) code = refused;
    std::optional<map_entry> found;
    if (!code) found = map->get(key);
    Bound::post(std::move(bound), code, std::move(found));
  }
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/initiate.ipp"
#endif
