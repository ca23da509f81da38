// Starts an asynchronous commit. It is a write whose answer is expanded into a commit_result.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "confman/detail/node/initiate.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// A validated and encoded transaction.
struct prepared_commit {
  prepared_write write;
  shared_bytes items;  // used to name the expectation that failed
};

template <class Handler>
class handler_commit final : public handler_operation<handler_commit<Handler>, write_operation, Handler> {
  using base = handler_operation<handler_commit, write_operation, Handler>;

 public:
  handler_commit(Handler&& handler, const asio::any_io_executor& executor, shared_bytes items,
                 const map_reader* map)
      : base(std::move(handler), executor), items_(std::move(items)), map_(map) {}
  void complete(std::error_code code, const apply_result& outcome) override {
    this->count_write(code);
    commit_result result = explain_commit(items_.view(), code, outcome, std::move(this->why), map_);
    base::bound::post(this->take(), code, std::move(result));
  }

 private:
  shared_bytes items_;
  const map_reader* map_;  // read only when the node's group answers, so the map still exists
};

template <class Node>
class initiate_commit : public initiation<Node> {
 public:
  using initiation<Node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, result<prepared_commit> commit) const {
    auto* operation = this->template make<handler_commit<std::decay_t<Handler>>, cancel_wait>(
        with_effects, std::forward<Handler>(handler), commit ? commit->items : shared_bytes(),
        &this->node_->map());
    if (!commit) {
      operation->why = commit.error().what;
      return this->refuse(*operation, commit.error().code);
    }
    if (const std::error_code refused = send_write(this->node_, *operation, std::move(commit->write)))
      operation->complete(refused, {});
  }
};

}  // namespace confman::detail
