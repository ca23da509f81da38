// The part of a host's node that takes calls from other threads, and hands them to router and host in
// batches.
#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <chrono>
#include <deque>
#include <memory>
#include <utility>

#include "confman/impl/partitioned_map_calls.hpp"
#include "confman/partition/host_options.hpp"
#include "confman/runtime/paced_intake.hpp"

namespace confman::detail {

// Thread safety: send() and cancel() may be called from any thread, the others on the node's queue.
template <class Node>
class host_intake {
 public:
  host_intake(Node& node, std::size_t capacity) noexcept
      : node_(node), capacity_(capacity), calls_(*this, capacity) {}

  // False: it is full.
  [[nodiscard]] bool send(partitioned_call& call) { return calls_.send(call); }
  void cancel(std::uint64_t operation) { calls_.send_always(*new cancelling(operation)); }

  // Takes the calls and lets the node work on them, unless they should wait for more.
  void drain() {
    if (node_.state_ == Node::state::opening || calls_.waits()) return;
    take();
    node_.pump();
  }
  // Takes them now. Returns how many there were.
  std::size_t take() {
    node_.count_time();
    release();
    return calls_.take([this](partitioned_call& call) { accept(call); });
  }
  // The node is destroyed.
  void discard() noexcept {
    for (const held& each : std::exchange(held_, {})) each.call->abandon();
    calls_.discard([](partitioned_call& call) { call.abandon(); });
  }

  // The node calls this before and after it works.
  void follow_answers() { calls_.follow_answers(); }

  // Writes wait for the watches that were made before them, see watch_service::oldest_beginning().
  [[nodiscard]] bool holds_writes() const noexcept { return !held_.empty(); }
  void release() {
    while (!held_.empty()) {
      const held first = held_.front();
      // A partition that no host serves must not stop the writes to the others for good.
      if (running() && node_.host_->now() >= first.until) node_.watches_->stop_waiting(first.newest_watch);
      const std::uint64_t beginning = node_.watches_->oldest_beginning();
      if (running() && beginning != 0 && beginning <= first.newest_watch) return;
      held_.pop_front();
      running() ? node_.router_->submit(*first.call) : first.call->fail(failure(errc::stopped));
    }
  }

 private:
  friend paced_intake<partitioned_call, host_intake>;

  struct cancelling final : partitioned_call {
    explicit cancelling(std::uint64_t operation) {
      id = operation;
      is = purpose::cancel;
    }
    void complete(route_answer&&) override { delete this; }
    void abandon() noexcept override { delete this; }
  };
  struct changing final : shard_operation {
    explicit changing(partitioned_call& of) : call(of) {}
    void complete(const failure& error) override {
      const std::unique_ptr<changing> own(this);
      call.fail(error);
    }
    void abandon() noexcept override {
      call.abandon();
      delete this;
    }
    partitioned_call& call;
  };
  struct held {
    partitioned_call* call;
    std::uint64_t newest_watch;
    tick_count until;
  };

  [[nodiscard]] bool running() const noexcept { return node_.state_ == Node::state::running; }
  [[nodiscard]] auto queue() const noexcept { return node_.queue_.get_executor(); }
  [[nodiscard]] std::size_t waiting_writes() const noexcept { return node_.router_->waiting_writes(); }

  void accept(partitioned_call& call) {
    if (call.is == partitioned_call::purpose::cancel) {
      const std::uint64_t id = call.id;
      call.abandon();
      return end_wait(id);
    }
    if (!running()) return call.fail(failure(errc::stopped));
    const tick_count now = node_.host_->now();
    if (call.is == partitioned_call::purpose::change) {
      auto* const operation = new changing(call);
      operation->id = call.id;
      operation->change = call.change;
      operation->deadline = now + ticks(node_.options_.change_timeout);
      return node_.host_->submit(*operation);
    }
    const tick_count limit = ticks(node_.options_.node.request_timeout);
    call.deadline = now + limit;
    if (!call.writes() || node_.watches_->oldest_beginning() == 0) return node_.router_->submit(call);
    if (held_.size() >= capacity_) return call.fail(failure(errc::busy));
    held_.push_back({&call, node_.watches_->newest(), now + limit / 2});
  }
  void end_wait(std::uint64_t id) {
    if (!node_.router_) return;
    const std::error_code aborted = asio::error::operation_aborted;
    const auto at =
        std::find_if(held_.begin(), held_.end(), [id](const held& h) { return h.call->id == id; });
    if (at != held_.end()) {
      partitioned_call& call = *at->call;
      held_.erase(at);
      return call.fail({aborted, aborted.message()});
    }
    node_.router_->cancel(id, aborted);
    node_.host_->cancel(id, aborted);
  }
  [[nodiscard]] tick_count ticks(std::chrono::milliseconds time) const {
    return static_cast<tick_count>(time / node_.options_.node.tick) + 1;
  }

  Node& node_;
  const std::size_t capacity_;
  paced_intake<partitioned_call, host_intake> calls_;
  std::deque<held> held_;
};

}  // namespace confman::detail
