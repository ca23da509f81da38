// Observes the messages that members send and receive, and records violations of the transport contract.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "confman/api/core/message.hpp"
#include "confman/conformance/finding.hpp"
#include "confman/transport/lane.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::conformance::detail {

[[nodiscard]] inline bool same(const message& arrived, const message& sent) {
  gather_buffer arrived_bytes, sent_bytes;
  encode_message(arrived, arrived_bytes);
  encode_message(sent, sent_bytes);
  const std::string bytes = sent_bytes.str();
  if (arrived_bytes.str() != bytes) return false;
  // A transport that passes no format to the codec delivers the format that the bytes show.
  return arrived.reads == sent.reads || arrived.reads == decode_message(bytes)->reads;
}

// Messages are numbered per sender, receiver and lane, and the number determines the content. Each message
// can therefore be checked on its own, even after a restart. The class is thread-safe.
class transport_witness {
 public:
  static constexpr cluster_id cluster{7};
  [[nodiscard]] static incarnation_id incarnation_of(node_id member) {
    return incarnation_id(1000 + member.value());
  }

  // Returns the next message of a stream.
  [[nodiscard]] message next(node_id from, node_id to, lane l) {
    const std::lock_guard lock(mutex_);
    return numbered(from, to, l, ++streams_[{from, to, l}].sent);
  }
  // Returns an unnumbered message, for the bodies from samples().
  [[nodiscard]] static message sample(node_id from, node_id to, message_body body) {
    return {cluster, group_id(1), from, to, incarnation_of(from), sample_term, std::move(body)};
  }

  void received(node_id self, const message& m) {
    const std::lock_guard lock(mutex_);
    ++since_batch_end_[self];
    if (m.term == sample_term)
      samples_.push_back(m);
    else
      judge(self, m);
    changed_.notify_all();
  }
  void batch_ended(node_id self) {
    const std::lock_guard lock(mutex_);
    since_batch_end_[self] = 0;
    changed_.notify_all();
  }
  void unreachable(node_id self, node_id peer) {
    const std::lock_guard lock(mutex_);
    ++unreachable_[{self, peer}];
    changed_.notify_all();
  }
  void misused(const std::string& what) {
    const std::lock_guard lock(mutex_);
    if (!misuse_)
      misuse_ = deviation{
          "handlers are called on the executor, never inside send(), and never after "
          "stop() has returned",
          what};
  }

  // Waits at most `timeout` for ready(*this) to be true, and returns whether it is.
  template <class Ready>
  [[nodiscard]] bool wait(std::chrono::milliseconds timeout, Ready ready) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, timeout, [&] { return ready(*this); });
  }

  // Returns look(*this), evaluated under the lock.
  template <class Look>
  auto now(Look look) {
    const std::lock_guard lock(mutex_);
    return look(*this);
  }

  // The accessors below need the lock, so call them only inside wait() or now().
  [[nodiscard]] std::uint64_t count(node_id from, node_id to, lane l) {
    return streams_[{from, to, l}].count;
  }
  // Returns the numbers of the stream's last message that was sent, and of the last one that arrived intact.
  [[nodiscard]] std::uint64_t last_sent(node_id from, node_id to, lane l) {
    return streams_[{from, to, l}].sent;
  }
  [[nodiscard]] std::uint64_t last_arrived(node_id from, node_id to, lane l) {
    return streams_[{from, to, l}].last;
  }
  [[nodiscard]] std::uint64_t times_unreachable(node_id self, node_id peer) {
    return unreachable_[{self, peer}];
  }
  [[nodiscard]] const std::vector<message>& samples() const { return samples_; }
  [[nodiscard]] bool batches_ended() const {
    for (const auto& [self, messages] : since_batch_end_)
      if (messages != 0) return false;
    return true;
  }

  // Returns the first violation that was observed, if any.
  [[nodiscard]] std::optional<deviation> wrong_message() {
    const std::lock_guard lock(mutex_);
    return wrong_message_;
  }
  [[nodiscard]] std::optional<deviation> misuse() {
    const std::lock_guard lock(mutex_);
    return misuse_;
  }

 private:
  static constexpr term_t numbered_term{1}, sample_term{2};
  struct stream {
    std::uint64_t sent = 0;   // the last number
    std::uint64_t last = 0;   // that arrived
    std::uint64_t count = 0;  // of all that arrived
  };

  [[nodiscard]] static message numbered(node_id from, node_id to, lane l, std::uint64_t number) {
    static const shared_bytes block = shared_bytes::copy(std::string(2048, 'b'));
    const shared_bytes payload = block.slice(0, (number * 37) % block.size());
    message m{cluster, group_id(1), from, to, incarnation_of(from), numbered_term, {}};
    if (l == lane::urgent) m.body = heartbeat{log_index(1), number};
    if (l == lane::ordinary) m.body = forward_request{number, payload};
    if (l == lane::bulk) m.body = snapshot_piece{{}, 1, ~std::uint64_t{0}, number, payload};
    return m;
  }
  [[nodiscard]] static std::uint64_t number_of(const message& m) {
    if (const auto* h = std::get_if<heartbeat>(&m.body)) return h->round;
    if (const auto* f = std::get_if<forward_request>(&m.body)) return f->request;
    if (const auto* p = std::get_if<snapshot_piece>(&m.body)) return p->offset;
    return 0;
  }

  // The caller must hold the lock.
  void judge(node_id self, const message& m) {
    const lane l = lane_of(m.body);
    const std::uint64_t number = number_of(m);
    stream& s = streams_[{m.from, m.to, l}];
    const auto wrong = [&](const char* what) {
      if (wrong_message_) return;
      wrong_message_ = deviation{
          "each message arrives unchanged and at most once, and messages with the same sender and lane "
          "arrive in order",
          "message " + std::to_string(number) + " of lane " + std::to_string(confman::number(l)) +
              " from member " + std::to_string(m.from.value()) + " to " + std::to_string(m.to.value()) +
              what};
    };
    ++s.count;
    if (m.to != self) return wrong(" arrived at the wrong member");
    if (number == 0 || number > s.sent) return wrong(" arrived, but was never sent");
    if (!same(m, numbered(m.from, m.to, l, number))) return wrong(" was changed in transit");
    if (number == s.last) return wrong(" arrived twice");
    if (number < s.last) return wrong(" arrived after a later one, or for a second time");
    s.last = number;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::tuple<node_id, node_id, lane>, stream> streams_;
  std::map<node_id, std::size_t> since_batch_end_;
  std::map<std::pair<node_id, node_id>, std::uint64_t> unreachable_;
  std::vector<message> samples_;
  std::optional<deviation> wrong_message_, misuse_;
};

}  // namespace confman::conformance::detail
