// The part of group_owner that needs the disk. The disk's threads do the work; a storage that doesn't block
// does it at once.
#pragma once

#include <asio/defer.hpp>
#include <cstddef>
#include <cstdint>
#include <new>
#include <thread>
#include <utility>
#include <vector>

#include "confman/group/group_owner.hpp"
#include "confman/runtime/mail.hpp"
#include "confman/runtime/node_opening.hpp"
#include "confman/runtime/stand_in.hpp"

namespace confman {

// `Node` derives from this. Calls and answers come on the node's queue.
template <class Node, class Storage>
class node_storage : protected group_owner {
 protected:
  using traits = storage_traits<Storage>;
  using worker = typename node_opening<Storage>::worker;
  ~node_storage() = default;

 private:
  [[nodiscard]] Node& self() noexcept { return static_cast<Node&>(*this); }

  void write(write_batch&& batch) override {
    Node& owner = self();
    if constexpr (Node::tidies_up) owner.upkeep_.wrote();
    if constexpr (traits::blocks) {
      if (better_here(batch)) return write_here(std::move(batch));
      owner.disk_.write(owner.queue_.get_executor(), std::move(batch),
                        [&node = owner](write_seq seq, const failure& error) { node.persisted(seq, error); });
    } else if (auto outcome = owner.disk_.write_now(batch)) {
      owner.write_failure_ = *std::move(outcome);
      owner.written_ = batch.seq;
    }
  }
  // To wait for a quick disk costs less than two hand-overs between threads, if nobody else needs the queue:
  // at most whoever waits for this very write.
  [[nodiscard]] bool better_here(const write_batch& batch) {
    const Node& owner = self();
    const std::size_t writer = owner.group_->core().role() == role::leader ? 1 : 0;
    if (!owner.disk_.quick() || owner.group_->waiting_writes() + owner.group_->waiting_reads() > writer)
      return false;
    std::uint64_t bytes = 0;
    for (const entry& e : batch.entries) bytes += cost(e);
    // A larger write goes to the disk's thread, so that the queue can apply the previous batch meanwhile.
    return bytes < small_write_bytes;
  }
  // After what runs now, so that this thread has nothing to come back to if another one takes its place.
  void write_here(write_batch&& batch) {
    asio::defer(self().queue_.get_executor(), [&owner = self(), batch = std::move(batch)]() mutable {
      failure error;
      if (owner.turns_.wait_for([&]() noexcept { error = owner.disk_.write_here(batch); }))
        return owner.persisted(batch.seq, error);
      tell_new_thread(owner, batch.seq, error);
      detail::stand_in::leave();
    });
  }
  // The queue can't even stop without this news, and this thread may no longer act for it.
  static void tell_new_thread(Node& owner, write_seq seq, const failure& error) {
    for (;;) {
      try {
        return owner.post([&owner, seq, error] {
          owner.persisted(seq, error);
          detail::stand_in::hand_back();
        });
      } catch (const std::bad_alloc&) {
        std::this_thread::sleep_for(owner.options_.tick);
      }
    }
  }

  void fetch(const entry_fetch& what) override {
    Node& owner = self();
    auto done = [&node = owner, what](result<std::vector<entry>> entries) {
      node.count_time();
      node.group_->fetched(what, std::move(entries));
      node.pump();
    };
    if constexpr (traits::blocks)
      owner.disk_.read(owner.queue_.get_executor(), what, std::move(done));
    else
      owner.post([done = std::move(done), entries = owner.disk_.read_now(what)]() mutable {
        done(std::move(entries));
      });
  }
  void take_snapshot(map_capture&& state, const snapshot_meta& meta) override {
    self().in_background(
        [state = std::move(state), meta](worker& w) mutable { return w.take(std::move(state), meta); },
        [](Node& n, const result<snapshot_file>& outcome) { n.group_->snapshot_taken(outcome); });
  }
  void read_snapshot(const piece_read& what) override {
    self().in_background([what](worker& w) { return w.read(what); },
                         [what](Node& n, result<shared_bytes> bytes) {
                           n.group_->snapshot_read_done(what, std::move(bytes));
                         });
  }
  void receive_snapshot(piece_write&& piece) override {
    const node_id from = piece.from;
    self().in_background([piece = std::move(piece)](worker& w) { return w.receive(piece); },
                         [from](Node& n, result<received_piece> outcome) {
                           n.group_->snapshot_received(from, std::move(outcome));
                         });
  }
  void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) override {
    self().in_background(
        [file, good, sent = std::move(sent)](worker& w) { return w.settle(file, good, sent); },
        [](Node& n, const failure& error) { n.group_->snapshot_settled(error); });
  }
  void destroy(loaded_map&& state) override { self().freeing_.destroy(std::move(state)); }
};

}  // namespace confman
