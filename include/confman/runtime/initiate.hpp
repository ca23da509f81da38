// What an asynchronous operation does when its token says go. Named objects, so that tokens find their
// executor.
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
#include "confman/map/map_reader.hpp"
#include "confman/runtime/any_node.hpp"
#include "confman/runtime/handler_operation.hpp"
#include "confman/runtime/large_write.hpp"

namespace confman::detail {

// An operation that may leave an effect behind can't be cancelled as if it had never been, which is what
// asio::cancellation_type::total asks for.
inline constexpr asio::cancellation_type with_effects =
    asio::cancellation_type::terminal | asio::cancellation_type::partial;

// Calls cancel(node) when a slot is told to cancel in one of the ways `supported`.
template <class Node, class Cancel>
class cancellation {
 public:
  cancellation(std::weak_ptr<Node> node, asio::cancellation_type supported, Cancel cancel)
      : node_(std::move(node)), supported_(supported), cancel_(cancel) {}
  void operator()(asio::cancellation_type how) const {
    if ((how & supported_) == asio::cancellation_type::none) return;
    if (const std::shared_ptr<Node> node = node_.lock()) cancel_(*node);
  }

 private:
  std::weak_ptr<Node> node_;
  asio::cancellation_type supported_;
  Cancel cancel_;
};

template <class Node, class Handler, class Cancel>
void connect_cancellation(const std::shared_ptr<Node>& node, Handler& handler,
                          asio::cancellation_type supported, Cancel cancel) {
  auto slot = asio::get_associated_cancellation_slot(handler);
  if (slot.is_connected()) slot.assign(cancellation<Node, Cancel>(node, supported, cancel));
}

// Ends the wait of one operation.
struct cancel_wait {
  std::uint64_t operation;
  template <class Node>
  void operator()(Node& node) const {
    node.send_always(*new cancel_letter(operation));
  }
};

template <class Node>
class initiation {
 public:
  using executor_type = asio::any_io_executor;
  explicit initiation(std::shared_ptr<Node> node) : node_(std::move(node)) {}
  [[nodiscard]] executor_type get_executor() const noexcept { return node_->executor(); }

 protected:
  // A new operation; `Cancel`, made of its id, ends it when the handler's slot says so in one of the ways
  // `supported`.
  template <class Operation, class Cancel, class Handler, class... Arguments>
  [[nodiscard]] Operation* make(asio::cancellation_type supported, Handler&& handler,
                                Arguments&&... arguments) const {
    std::decay_t<Handler> own(std::forward<Handler>(handler));
    const std::uint64_t id = node_->next_operation();
    connect_cancellation(node_, own, supported, Cancel{id});
    auto* operation = make_operation<Operation>(own, std::move(own), node_->executor(),
                                                std::forward<Arguments>(arguments)...);
    operation->id = id;
    return operation;
  }
  template <class Cancel, class Handler, class Finish>
  [[nodiscard]] auto* make_read(Handler&& handler, Finish&& finish) const {
    using operation_type = handler_read<std::decay_t<Handler>, executor_type, Finish>;
    return make<operation_type, Cancel>(asio::cancellation_type::all, std::forward<Handler>(handler),
                                        std::forward<Finish>(finish));
  }
  // Hands a new operation to the queue, or completes it at once (posted, as always) if it isn't taken.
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

// Hands a write to the queue, in one entry or in pieces. An error: it wasn't taken, which is counted, and
// the operation is untouched. `letter`: the same operation.
[[nodiscard]] CONFMAN_DECL std::error_code send_write(const std::shared_ptr<any_node>& node,
                                                      write_operation& operation, mail& letter,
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
    using operation_type = handler_write<std::decay_t<Handler>, asio::any_io_executor>;
    auto* operation =
        this->template make<operation_type, cancel_wait>(with_effects, std::forward<Handler>(handler));
    if (!write) return this->refuse(*operation, write.error().code);
    if (const std::error_code refused = send_write(this->node_, *operation, *std::move(write)))
      operation->complete(refused, {});
  }
};

// The handler takes the error and where in the log it happened.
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
// After a snapshot, copies it to a file.
template <class Node>
struct finish_backup {
  Node* node;  // completes the operation, so it is there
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
    using operation_type = handler_cluster<std::decay_t<Handler>, asio::any_io_executor, Finish>;
    auto* operation = this->template make<operation_type, cancel_wait>(
        with_effects, std::forward<Handler>(handler), std::move(finish));
    std::move(request).fill(*operation);
    this->submit(operation);
  }
};

// What a read does once it is allowed: `Finish` is called with the bound handler and the error.
template <class Node>
class initiate_read : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, std::optional<read_mode> mode, version token, Finish finish) const {
    auto* operation =
        this->template make_read<cancel_wait>(std::forward<Handler>(handler), std::move(finish));
    if (!mode) return operation->complete({});  // local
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

// Waits until this member is ready.
template <class Node>
class initiate_ready : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler, class Finish>
  void operator()(Handler&& handler, Finish finish) const {
    this->node_->when_ready(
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
    using handler_type = std::decay_t<Handler>;
    using operation_type = handler_read<handler_type, asio::any_io_executor, Finish>;
    handler_type own(std::forward<Handler>(handler));
    connect_cancellation(this->node_, own, with_effects, stop_node{});
    this->node_->run(
        *make_operation<operation_type>(own, std::move(own), this->node_->executor(), std::move(finish)));
  }
};

// The handler takes the error alone.
struct finish_plain {
  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    Bound::post(std::move(bound), code);
  }
};

// The handler takes the error, `refused` before any other, and the entry as it is now. The node completes the
// operation, so the map is there; owning the node from an operation that it owns would keep both for ever.
struct finish_get {
  const map_reader* map;
  std::string key;
  std::error_code refused;  // why there can't be such a key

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
#include "confman/runtime/impl/initiate.ipp"
#endif
