// A request travels through the mailbox from a caller's thread to the node's thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <system_error>
#include <type_traits>

#include "confman/detail/group/lease_call.hpp"
#include "confman/detail/group/member_operations.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/monitor/request_meter.hpp"

namespace confman::detail {

// Below this size, a write's bytes cost less than the sync and the messages that it needs anyway.
inline constexpr std::size_t small_write_bytes = std::size_t{16} << 10;

template <class Operation>
[[nodiscard]] bool is_small_write([[maybe_unused]] const Operation& operation) noexcept {
  if constexpr (std::is_base_of_v<write_operation, Operation>)
    return operation.command.size() < small_write_bytes;
  else
    return false;
}

class node_request {
 public:
  node_request* next_item = nullptr;  // Only the mailbox uses this link.

  // Returns true if the request may wait briefly, to share a batch with others.
  [[nodiscard]] virtual bool may_wait() const noexcept { return false; }
  // Passes the request to the node, on the node's thread. It may destroy this object.
  virtual void deliver(class request_receiver& to) = 0;
  // Ends a request that will never be delivered, because the node is being destroyed or was forked.
  virtual void discard() noexcept = 0;

  // Starts the latency measurement. Call it before enqueuing, and again with null if that fails, because only
  // the node's thread may count results.
  void measure_by(request_meter* meter) noexcept {
    meter_ = meter;
    if (meter) sent_at_ = std::chrono::steady_clock::now();
  }

 protected:
  ~node_request() = default;

  // A user's operation calls one of these functions when it completes, before it notifies the user.
  void count_write(std::error_code code) const noexcept {
    if (meter_) meter_->answered_write(sent_at_, code);
  }
  void count_read(const read_operation& read, std::error_code code) const noexcept {
    if (read.mode == read_mode::read_index) count_linearizable_read(code);
  }
  void count_linearizable_read(std::error_code code) const noexcept {
    if (meter_ && !code) meter_->answered_linearizable_read(sent_at_);
  }

 private:
  request_meter* meter_ = nullptr;
  std::chrono::steady_clock::time_point sent_at_;
};

class partitioned_call;

// A node receives its requests through this interface.
class request_receiver {
 public:
  virtual void accept(write_operation& operation) = 0;
  virtual void accept(read_operation& operation) = 0;
  virtual void accept(cluster_operation& operation) = 0;
  virtual void accept_cancel(std::uint64_t operation) = 0;
  // This call follows accept_cancel(), because a large write may wait outside the group.
  virtual void cancel_upload(std::uint64_t /*operation*/) {}
  // Another thread has changed a lease.
  virtual void accept_wake() {}
  // Only a partition host gets these calls.
  virtual void accept_call(partitioned_call&) {}
  virtual void accept_control(node_id /*peer*/, const shared_bytes&) {}
  virtual void accept_lease_call(lease_call&&, lease_handler&& done) {
    done({failure(errc::not_a_member, "only a member serves clients' leases: connect to one")});
  }

 protected:
  ~request_receiver() = default;
};

// Runs a function on the node's thread.
class posted_task final : public node_request {
 public:
  explicit posted_task(std::function<void()> work) : work_(std::move(work)) {}
  void deliver(request_receiver&) override { std::unique_ptr<posted_task>(this)->work_(); }
  void discard() noexcept override { delete this; }

 private:
  std::function<void()> work_;
};

}  // namespace confman::detail
