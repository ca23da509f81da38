// These classes write a value that is too large for one log entry in pieces.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/node/node_request.hpp"

namespace confman::detail {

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

// This operation sends each piece after the previous one is applied, and then the write that refers to them.
// Pieces and small writes thus alternate in the log, on the network and on disk, and a heartbeat waits for at
// most one piece. Applying a piece twice is harmless, so it is resent after a failover.
//
// `Node` provides send_always() and next_upload(). The operation owns itself until it has completed `user`.
template <class Node>
class large_write final : public write_operation, public node_request {
 public:
  // `upload` is a number that this node never uses twice.
  large_write(std::weak_ptr<Node> node, write_operation& user, prepared_write&& what, std::uint64_t upload)
      : node_(std::move(node)), user_(&user), what_(std::move(what)), upload_(upload) {
    id = user.id;
    client = what_.client;
    prepare();
  }

  void deliver(request_receiver& to) override { to.accept(static_cast<write_operation&>(*this)); }
  void discard() noexcept override { end(); }
  void abandon() noexcept override { end(); }

  void complete(std::error_code code, const apply_result& outcome) override {
    if (code == errc::upload_expired && may_restart()) return restart();
    if (last_) return finish(code, outcome);
    // Pieces change no key, so the write was not applied, whatever became of this piece.
    if (code) return finish(code == errc::outcome_unknown ? make_error_code(errc::no_leader) : code, {});
    sent_ += piece_bytes();
    send_next();
  }

 private:
  static constexpr int max_uploads_begun = 3;

  // An upload expires if its pieces were evicted or one arrived out of order. It may restart, unless its last
  // entry was sent in a session, which would only repeat the stored result.
  [[nodiscard]] bool may_restart() const noexcept {
    return begun_ < max_uploads_begun && !(last_ && repeatable);
  }
  void restart() {
    if (const std::shared_ptr<Node> node = node_.lock()) upload_ = node->next_upload();
    ++begun_;
    sent_ = 0;
    last_ = false;
    send_next();
  }
  void send_next() {
    const std::shared_ptr<Node> node = node_.lock();
    if (!node) return abandon();
    prepare();
    node->send_always(*this);  // The piece is queued, because the group is in the middle of its work.
  }

  [[nodiscard]] std::size_t piece_bytes() const noexcept {
    return std::min(max_piece_bytes, what_.value.size() - sent_);
  }

  void prepare() {
    command_view next = what_.last;
    if (sent_ < what_.value.size()) {
      next = {};
      next.kind = command_kind::upload_piece;
      next.author = what_.last.author;
      next.timestamp = what_.last.timestamp;
      next.total_bytes = what_.value.size();
      next.offset = sent_;
      next.value = what_.value.view().substr(sent_, piece_bytes());
      repeatable = true;
    } else {
      last_ = true;
      repeatable = what_.repeatable;
    }
    after = last_ ? what_.after : 0;
    next.key = what_.key;
    next.upload = upload_;
    in_doubt = false;
    command = encode(next);
  }

  void finish(std::error_code code, const apply_result& outcome) {
    write_operation* const user = user_;
    const apply_result copy = outcome;
    user->why = std::move(why);
    delete this;
    user->complete(code, copy);
  }
  void end() noexcept {
    write_operation* const user = user_;
    delete this;
    user->abandon();
  }

  std::weak_ptr<Node> node_;
  write_operation* user_;
  prepared_write what_;
  std::uint64_t upload_;
  std::size_t sent_ = 0;  // The number of bytes that have been applied.
  bool last_ = false;
  int begun_ = 1;  // The number of uploads begun.
};

}  // namespace confman::detail
