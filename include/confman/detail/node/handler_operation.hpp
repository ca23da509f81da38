// These classes are the map's asynchronous operations. They hide the handler's type from the node.
#pragma once

#include <memory>
#include <utility>

#include "confman/detail/async/completion.hpp"
#include "confman/detail/node/node_request.hpp"

namespace confman::detail {

// This base class owns the user's handler. An operation owns itself until it is completed.
template <class Self, class Operation, class Handler>
class handler_operation : public Operation, public node_request, public handler_owner<Self, Handler> {
 public:
  using handler_owner<Self, Handler>::handler_owner;

  [[nodiscard]] bool may_wait() const noexcept override { return is_small_write<Operation>(*this); }
  void deliver(request_receiver& to) override { to.accept(*this); }
  void discard() noexcept override { (void)this->take(); }
  void abandon() noexcept override { (void)this->take(); }

 protected:
  ~handler_operation() = default;
};

// A write posts itself to the handler's executor, so it needs only one allocation (ADR 22).
template <class Handler>
class handler_write final : public handler_operation<handler_write<Handler>, write_operation, Handler>,
                            private handler_call {
  using base = handler_operation<handler_write, write_operation, Handler>;

 public:
  using base::base;
  void complete(std::error_code code, const apply_result& outcome) override {
    this->count_write(code);
    code_ = code;
    outcome_ = outcome;
    const auto executor = this->bound_.executor();  // This object may be destroyed during post_call().
    post_call(executor, *this);
  }

 private:
  void run() override {
    const std::error_code code = code_;
    const apply_result outcome = outcome_;
    base::bound::run(this->take(), std::error_code(code), apply_result(outcome));
  }
  void drop() noexcept override { (void)this->take(); }

  std::error_code code_;
  apply_result outcome_;
};

// finish(bound handler, code) builds the read's result and posts the handler.
template <class Handler, class Finish>
class handler_read final : public handler_operation<handler_read<Handler, Finish>, read_operation, Handler> {
  using base = handler_operation<handler_read, read_operation, Handler>;

 public:
  handler_read(Handler&& handler, const asio::any_io_executor& executor, Finish&& finish)
      : base(std::move(handler), executor), finish_(std::move(finish)) {}
  void complete(std::error_code code) override {
    this->count_read(*this, code);
    Finish finish = std::move(finish_);
    finish(this->take(), code);
  }

 private:
  Finish finish_;
};

// finish(bound handler, failure, version) builds the result and posts the handler.
template <class Handler, class Finish>
class handler_cluster final
    : public handler_operation<handler_cluster<Handler, Finish>, cluster_operation, Handler> {
  using base = handler_operation<handler_cluster, cluster_operation, Handler>;

 public:
  handler_cluster(Handler&& handler, const asio::any_io_executor& executor, Finish&& finish)
      : base(std::move(handler), executor), finish_(std::move(finish)) {}
  void complete(const failure& error, version at) override {
    Finish finish = std::move(finish_);
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): take() may destroy what `error` is in
    const failure copy = error;
    finish(this->take(), copy, at);
  }

 private:
  Finish finish_;
};

// This request wakes the Raft thread, so that it sees what other threads have changed.
class wake_request final : public node_request {
 public:
  void deliver(request_receiver& to) override {
    delete this;
    to.accept_wake();
  }
  void discard() noexcept override { delete this; }
};

// This request cancels an operation that is still pending.
class cancel_request final : public node_request {
 public:
  explicit cancel_request(std::uint64_t operation) : operation_(operation) {}
  void deliver(request_receiver& to) override {
    const std::unique_ptr<cancel_request> self(this);
    to.accept_cancel(operation_);
    to.cancel_upload(operation_);
  }
  void discard() noexcept override { delete this; }

 private:
  std::uint64_t operation_;
};

}  // namespace confman::detail
