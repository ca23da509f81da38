// The part of a host's node that takes calls from other threads, and hands them to router and host in
// batches.
#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "confman/impl/partitioned_map_calls.hpp"
#include "confman/partition/host_options.hpp"
#include "confman/partition/transaction_records.hpp"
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
    for (std::deque<held>* const list : {&held_, &overdue_})
      for (const held& each : std::exchange(*list, {})) each.call->abandon();
    calls_.discard([](partitioned_call& call) { call.abandon(); });
  }

  // The node calls this before and after it works.
  void follow_answers() { calls_.follow_answers(); }

  // Writes wait for the watches that were made before them, see watch_service::oldest_beginning().
  [[nodiscard]] bool holds_writes() const noexcept { return !held_.empty() || !overdue_.empty(); }
  void release() {
    if (!overdue_.empty() &&
        (!running() || std::exchange(retried_at_, node_.host_->now()) != node_.host_->now()))
      for (held& each : std::exchange(overdue_, {})) pass_on(std::move(each));
    while (!held_.empty()) {
      const held first = held_.front();
      // A partition that no host serves must not stop the writes to the others for good.
      if (running() && node_.host_->now() >= first.until) node_.watches_->stop_waiting(first.newest_watch);
      const std::uint64_t beginning = node_.watches_->oldest_beginning();
      if (running() && beginning != 0 && beginning <= first.newest_watch) return;
      held_.pop_front();
      pass_on(first);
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
    std::optional<std::vector<partition_id>> partitions{};  // that it writes to; found when they are needed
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
    if (!call.writes() || !node_.watches_->any_unheard()) return node_.router_->submit(call);
    if (held_.size() + overdue_.size() >= capacity_) return call.fail(failure(errc::busy));
    held_.push_back({&call, node_.watches_->newest(), now + limit / 2});
  }
  // Submits the write, unless an earlier watch would miss it. Then it waits until its deadline.
  void pass_on(held write) {
    partitioned_call& call = *write.call;
    if (!running()) return call.fail(failure(errc::stopped));
    if (!node_.watches_->any_unheard()) return node_.router_->submit(call);
    if (!write.partitions) write.partitions = partitions_of(call.request);
    if (write.partitions && !node_.watches_->would_miss(write.newest_watch, *write.partitions))
      return node_.router_->submit(call);
    if (node_.host_->now() < call.deadline) return overdue_.push_back(std::move(write));
    call.fail({errc::no_leader,
               "the write was not made: a watch on this host is still connecting to the key's partition, and "
               "would miss the write. Retry, and check that the other hosts are running and reachable"});
  }
  // Returns nothing while the shard map is unknown, and no partition for a commit that the router will
  // refuse.
  [[nodiscard]] std::optional<std::vector<partition_id>> partitions_of(const route_request& write) const {
    const std::uint32_t count = node_.host_->partitions();
    if (count == 0) return std::nullopt;
    std::vector<partition_id> all;
    if (write.kind != route_kind::commit)
      all.push_back(partition_of(write.key, count));
    else if (const result<std::vector<transaction_part>> parts = split_transaction(write.value, count))
      for (const transaction_part& part : *parts) all.push_back(part.partition);
    return all;
  }
  void end_wait(std::uint64_t id) {
    if (!node_.router_) return;
    const std::error_code aborted = asio::error::operation_aborted;
    for (std::deque<held>* const list : {&held_, &overdue_}) {
      const auto at =
          std::find_if(list->begin(), list->end(), [id](const held& h) { return h.call->id == id; });
      if (at == list->end()) continue;
      partitioned_call& call = *at->call;
      list->erase(at);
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
  std::deque<held> overdue_;  // these wait only for their own partitions
  tick_count retried_at_ = 0;
};

}  // namespace confman::detail
