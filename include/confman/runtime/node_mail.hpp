// The part of a node that takes requests from other threads and hands them to the group, in batches.
#pragma once

#include <asio/error.hpp>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

#include "confman/group/group.hpp"
#include "confman/runtime/paced_intake.hpp"

namespace confman {

// Thread safety: send(), send_always() and size() may be called from any thread, the others on the node's
// queue.
template <class Node>
class node_mail final : private mail_receiver {
 public:
  node_mail(Node& node, std::size_t capacity) noexcept : node_(node), letters_(*this, capacity) {}

  // errc::busy: the letter was not taken.
  [[nodiscard]] std::error_code send(mail& letter) {
    letter.measure_by(&node_.requests_);
    if (letters_.send(letter)) {
      if (closed_) close();
      return {};
    }
    letter.measure_by(nullptr);
    node_.monitor_.mailbox_was_full();
    return errc::busy;
  }
  void send_always(mail& letter) { letters_.send_always(letter); }
  [[nodiscard]] std::size_t size() const noexcept { return letters_.size(); }

  // Takes the letters and lets the group work on them, unless they should wait for more.
  void drain() {
    if (node_.state_ == Node::state::opening || letters_.waits()) return;
    take();
    node_.pump();
  }
  // Takes them now. Returns how many there were.
  std::size_t take() {
    node_.count_time();
    send_notices();
    return letters_.take([this](mail& letter) { letter.deliver(*this); });
  }
  // The queue has ended: completes the letters that came too late for it. Their handlers would keep the
  // host's executor busy, and the map's destructor waits for that executor. Any thread.
  void close() {
    const std::lock_guard lock(closing_);
    closed_ = true;
    take();
  }
  // The node is destroyed.
  void discard() noexcept {
    letters_.discard([](mail& letter) { letter.discard(); });
  }

  // The node calls this before and after its group works.
  void follow_answers() { notices_wait_ = letters_.follow_answers() && waiting_writes() <= few_writes; }

  // Sends a message of the group. While the next writes are expected at once, a commit notice waits for their
  // append, which saves the follower a packet and a wake-up. Any other message takes it along.
  void send_to_peer(message&& m) {
    if (notices_wait_ && std::holds_alternative<commit_notice>(m.body)) {
      notices_.push_back(std::move(m));
      return letters_.drain_soon();
    }
    send_notices();
    node_.transport_->send(std::move(m));
  }

 private:
  friend detail::paced_intake<mail, node_mail>;
  // Notices wait only after rounds of at most so many writes: beside more, two packets cost little.
  static constexpr std::size_t few_writes = 16;

  [[nodiscard]] bool running() const noexcept { return node_.group_ && node_.state_ == Node::state::running; }
  [[nodiscard]] auto queue() const noexcept { return node_.queue_.get_executor(); }
  [[nodiscard]] std::size_t waiting_writes() const noexcept { return node_.group_->waiting_writes(); }

  void send_notices() {
    if (node_.takes_part())
      for (message& m : notices_) node_.transport_->send(std::move(m));
    notices_.clear();
  }

  void accept(write_operation& operation) override {
    if (!running()) return operation.complete(errc::stopped, {});
    if (node_.numbers_.was_cancelled(operation.id))
      return operation.complete(asio::error::operation_aborted, {});
    operation.deadline = deadline();
    node_.group_->submit(operation);
  }
  void accept(read_operation& operation) override {
    if (!running()) return operation.complete(errc::stopped);
    operation.deadline = deadline();
    node_.group_->submit(operation);
  }
  void accept(cluster_operation& operation) override {
    if (!running()) return operation.complete(failure(errc::stopped), {});
    // Nobody could dial a newcomer without an address.
    for (const member_change& c : operation.changes)
      if ((c.what == member_change::action::add_voter || c.what == member_change::action::add_learner) &&
          c.who.address.empty() && !node_.group_->core().members().contains(c.who.id))
        return operation.complete(check_member_address(c.who.id.value(), c.who.address), {});
    operation.deadline =
        operation.what == cluster_operation::action::snapshot ? Node::no_deadline : deadline();
    node_.group_->submit(operation);
  }
  void accept_cancel(std::uint64_t operation) override {
    node_.numbers_.cancelled(operation);
    if (node_.group_) node_.group_->cancel(operation, asio::error::operation_aborted);
  }
  [[nodiscard]] tick_count deadline() const {
    return node_.group_->now() +
           static_cast<tick_count>((node_.options_.request_timeout + node_.options_.tick) /
                                   node_.options_.tick);
  }

  Node& node_;
  detail::paced_intake<mail, node_mail> letters_;
  std::vector<message> notices_;
  bool notices_wait_ = false;
  std::atomic<bool> closed_{false};
  std::mutex closing_;
};

}  // namespace confman
