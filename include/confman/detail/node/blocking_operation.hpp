// These classes let a thread block until its call has completed.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "confman/detail/async/completion.hpp"
#include "confman/detail/async/latch.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/node_request.hpp"

namespace confman::detail {

// This completion wakes one blocked thread. `Call` is a completion<Result> or derives from one.
template <class Call>
class blocking_completion : public Call {
 public:
  using outcome = call_outcome<typename Call::result_type>;

  virtual ~blocking_completion() = default;

  // The object owns itself from keep() until it is finished, because the caller may time out earlier.
  void keep(std::shared_ptr<void> self) { self_ = std::move(self); }
  void finish(failure error, typename Call::result_type value) final {
    const std::shared_ptr<void> self = std::move(self_);
    outcome_ = {std::move(error), std::move(value)};
    finished_.open();
  }

  // These functions move the outcome out, so it can be taken once. After `limit`, the error is `late`.
  [[nodiscard]] outcome wait() {
    finished_.wait();
    return std::move(outcome_);
  }
  [[nodiscard]] outcome wait_for(std::chrono::milliseconds limit, errc late) {
    return finished_.wait_for(limit) ? std::move(outcome_) : outcome{{late, {}}};
  }

 private:
  std::shared_ptr<void> self_;
  outcome outcome_;
  latch finished_;
};

// Creates a blocking call that owns itself. The caller must start it or finish it.
template <class Blocking, class... Arguments>
[[nodiscard]] std::shared_ptr<Blocking> make_blocking(Arguments&&... arguments) {
  auto call = std::make_shared<Blocking>(std::forward<Arguments>(arguments)...);
  call->keep(call);
  return call;
}

// This base class makes a blocking completion an `Operation` of a map.
template <class Operation, class Result>
class blocking_operation : public Operation,
                           public node_request,
                           public blocking_completion<completion<Result>> {
 public:
  [[nodiscard]] bool may_wait() const noexcept override { return is_small_write<Operation>(*this); }
  void deliver(request_receiver& to) override { to.accept(*this); }
  void discard() noexcept override { this->drop(errc::stopped); }
  void abandon() noexcept override {
    this->drop(std::is_same_v<Operation, write_operation> ? errc::outcome_unknown : errc::stopped);
  }
};

class blocking_write final : public blocking_operation<write_operation, apply_result> {
 public:
  void complete(std::error_code code, const apply_result& applied) override {
    count_write(code);
    failure error;
    error.code = code;
    error.what = std::move(why);
    finish(std::move(error), applied);
  }
};

// With a node and a path, this operation also copies its snapshot to that file.
class blocking_cluster final : public blocking_operation<cluster_operation, version> {
 public:
  any_node* backup_node = nullptr;
  std::string backup_path;

  void complete(const failure& error, version at) override {
    if (error || backup_node == nullptr) return finish(error, at);
    backup_node->copy_snapshot(at, backup_path,
                               [this, at](const result<version>& copied) { finish(copied.error(), at); });
  }
};

// Any number of threads may wait for this operation, as they do for the end of a node.
class blocking_read final : public read_operation, public node_request {
 public:
  rendezvous<std::error_code> answer;

  // Call keep() before you enqueue the operation, and release() if the node refuses it.
  void keep(std::shared_ptr<void> self) { self_ = std::move(self); }
  void release() { self_.reset(); }

  void complete(std::error_code code) override {
    count_read(*this, code);
    const std::shared_ptr<void> self = std::move(self_);
    answer.set(code);
  }
  void deliver(request_receiver& to) override { to.accept(*this); }
  void discard() noexcept override { complete(errc::stopped); }
  void abandon() noexcept override { complete(errc::stopped); }

 private:
  std::shared_ptr<void> self_;
};

}  // namespace confman::detail
