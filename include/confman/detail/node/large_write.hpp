// These classes write values that are too large for one log entry in pieces (ADR 7).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/config.hpp"
#include "confman/detail/base/send_window.hpp"
#include "confman/detail/map/upload_progress.hpp"
#include "confman/detail/node/node_request.hpp"

namespace confman::detail {

struct group_options;

// This struct holds a caller's write after it has been validated and encoded.
struct prepared_write {
  shared_bytes command;     // The encoded write, or empty if it needs several entries.
  bool repeatable = false;  // The write has a session and a sequence number.
  // A large write has the command of its last entry, and the value that the earlier entries carry.
  command_view last;
  std::string key;
  shared_bytes value;
  // write_operation describes these two.
  bool client = false;
  std::uint64_t after = 0;
};

// An upload_queue uses its node through this interface.
class upload_port {
 public:
  virtual void send_always(node_request& request) = 0;
  [[nodiscard]] virtual bool accepts_entries() const = 0;
  // The queue calls the following functions only after accepts_entries() has returned true.
  virtual void submit_entry(write_operation& entry) = 0;
  [[nodiscard]] virtual tick_count group_ticks() = 0;
  [[nodiscard]] virtual std::chrono::microseconds steady_time() const = 0;

 protected:
  ~upload_port() = default;
};

class upload_queue;

// This request carries a large write to its queue, which then owns it and completes `user`.
class large_write final : public node_request {
 public:
  // `upload` is a number that this node never uses twice.
  large_write(upload_queue& queue, write_operation& user, prepared_write&& what, std::uint64_t upload)
      : queue_(queue), user_(user), what_(std::move(what)), progress_(what_.value.size()) {
    what_.last.key = what_.key;
    what_.last.upload = upload;
  }
  large_write(large_write&&) = delete;

  CONFMAN_DECL void deliver(request_receiver&) override;
  CONFMAN_DECL void discard() noexcept override;

 private:
  friend upload_queue;

  struct outcome {
    std::error_code code;
    apply_result applied;
    std::string why;
  };

  upload_queue& queue_;
  write_operation& user_;
  prepared_write what_;
  upload_progress progress_;
  tick_count queued_at_ = 0;
  std::uint64_t turn_ = 0;  // The write with the lowest turn sends next.
  std::size_t in_flight_ = 0;
  bool last_in_flight_ = false;
  int evictions_ = 0;
  outcome failed_;  // While this has a code, the write sends nothing.
};

// The queue sends the entries of all large writes of a node through one window. The window outlasts the
// writes, so each begins with what the earlier ones have learned about the link. A write fails if the queue
// makes no progress for the request timeout.
//
// The class does no I/O. Thread safety: it runs on the node's thread.
// Lifetime: it must outlive the group, and the requests that it has sent to the node.
class upload_queue final : private node_request {
 public:
  // A cluster has room for max_uploads, and more would evict each other. Each member therefore takes only a
  // share, and its further writes wait in order.
  static constexpr std::size_t max_active = max_uploads / 8;
  static constexpr std::uint64_t max_active_bytes = max_upload_bytes / 5;

  // `timeout` is the request timeout.
  CONFMAN_DECL upload_queue(upload_port& node, const group_options& options, tick_count timeout);
  upload_queue(upload_queue&&) = delete;
  CONFMAN_DECL ~upload_queue();

  [[nodiscard]] const send_window& window() const noexcept { return window_; }

  // Fails the write with busy if too many writes or bytes are waiting.
  CONFMAN_DECL void add(std::unique_ptr<large_write> write);
  // Ends the write of this id, if it still waits. Cancel the id in the group first.
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);

 private:
  struct sent_entry final : write_operation {
    void complete(std::error_code code, const apply_result& result) override {
      queue->completed(*this, code, result);
    }

    upload_queue* queue = nullptr;
    large_write* of = nullptr;  // It is null if the write has ended.
    std::size_t number = 0;
    send_window::ticket ticket;
  };

  // The queue posts itself to the node as a request, and submits one entry each time. The node thus handles
  // its other inputs in between, and the group is never called from one of its own completions.
  CONFMAN_DECL void deliver(request_receiver&) override;
  void discard() noexcept override {}
  CONFMAN_DECL void wake();

  [[nodiscard]] CONFMAN_DECL large_write* next_sender() const;
  CONFMAN_DECL void submit_next(large_write& write, tick_count deadline);
  CONFMAN_DECL void completed(sent_entry& sent, std::error_code code, const apply_result& result);
  CONFMAN_DECL void retry_or_fail(large_write& write);
  CONFMAN_DECL void finish(large_write& write, large_write::outcome with);
  [[nodiscard]] std::uint64_t now() const { return static_cast<std::uint64_t>(node_.steady_time().count()); }

  upload_port& node_;
  const tick_count timeout_;
  const std::size_t max_writes_;
  send_window window_;
  std::list<std::unique_ptr<large_write>> writes_;  // They are in the order of their arrival.
  std::list<sent_entry> entries_;                   // They are in the order of their submission.
  std::uint64_t bytes_ = 0;                         // The values of writes_ have this total size.
  std::uint64_t turns_ = 0;
  tick_count progress_at_ = 0;
  bool woken_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/large_write.ipp"
#endif
