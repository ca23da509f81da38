// Asynchronous operations of users on their way: the node knows nothing of the handler's type.
#pragma once

#include <memory>
#include <utility>

#include "confman/runtime/bound_handler.hpp"
#include "confman/runtime/mail.hpp"

namespace confman::detail {

// Base of the operations below. It owns the user's handler, and itself until it is completed.
template <class Self, class Operation, class Handler, class Executor>
class handler_operation : public Operation, public mail {
 public:
  handler_operation(Handler&& handler, const Executor& executor) : bound_(std::move(handler), executor) {}

  [[nodiscard]] bool may_wait() const noexcept override { return is_small_write<Operation>(*this); }
  void deliver(mail_receiver& to) override { to.accept(*this); }
  void discard() noexcept override { (void)take(); }
  void abandon() noexcept override { (void)take(); }

 protected:
  using bound = bound_handler<Handler, Executor>;
  ~handler_operation() = default;
  [[nodiscard]] auto executor() const { return bound_.executor(); }
  // Gives the handler back and destroys this operation.
  bound take() {
    bound handler = std::move(bound_);
    destroy_operation(static_cast<Self*>(this), asio::get_associated_allocator(handler.handler()));
    return handler;
  }

 private:
  bound bound_;
};

// Takes its answer to the handler itself, so that a write needs no memory for that.
template <class Handler, class Executor>
class handler_write final
    : public handler_operation<handler_write<Handler, Executor>, write_operation, Handler, Executor>,
      private handler_call {
  using base = handler_operation<handler_write, write_operation, Handler, Executor>;

 public:
  using base::base;
  void complete(std::error_code code, const apply_result& outcome) override {
    this->count_write(code);
    code_ = code;
    outcome_ = outcome;
    const auto executor = this->executor();  // this may be destroyed before the call below returns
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

// Finish: how an allowed read makes its answer; finish(bound handler, code).
template <class Handler, class Executor, class Finish>
class handler_read final
    : public handler_operation<handler_read<Handler, Executor, Finish>, read_operation, Handler, Executor> {
  using base = handler_operation<handler_read, read_operation, Handler, Executor>;

 public:
  handler_read(Handler&& handler, const Executor& executor, Finish&& finish)
      : base(std::move(handler), executor), finish_(std::move(finish)) {}
  void complete(std::error_code code) override {
    this->count_read(*this, code);
    Finish finish = std::move(finish_);
    finish(this->take(), code);
  }

 private:
  Finish finish_;
};

// Finish: as above; finish(bound handler, failure, version).
template <class Handler, class Executor, class Finish>
class handler_cluster final : public handler_operation<handler_cluster<Handler, Executor, Finish>,
                                                       cluster_operation, Handler, Executor> {
  using base = handler_operation<handler_cluster, cluster_operation, Handler, Executor>;

 public:
  handler_cluster(Handler&& handler, const Executor& executor, Finish&& finish)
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

// Has the queue look at what other threads have changed.
class wake_letter final : public mail {
 public:
  void deliver(mail_receiver&) override { delete this; }
  void discard() noexcept override { delete this; }
};

// Asks the queue to end an operation that still waits.
class cancel_letter final : public mail {
 public:
  explicit cancel_letter(std::uint64_t operation) : operation_(operation) {}
  void deliver(mail_receiver& to) override {
    const std::unique_ptr<cancel_letter> self(this);
    to.accept_cancel(operation_);
  }
  void discard() noexcept override { delete this; }

 private:
  std::uint64_t operation_;
};

}  // namespace confman::detail
