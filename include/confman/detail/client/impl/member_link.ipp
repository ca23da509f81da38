#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/async/latch.hpp"
#include "confman/detail/client/member_link.hpp"
#include "confman/detail/client/retry_rules.hpp"
#include "confman/detail/transport/certified_member.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

inline constexpr std::size_t link_buffer_bytes = std::size_t{32} << 10;
inline constexpr std::size_t max_welcome_bytes = std::size_t{1} << 20;

CONFMAN_DECL member_link::member_link(event_loop& on, std::shared_ptr<listener> to, known_member& whom)
    : member(whom),
      listener_(std::move(to)),
      loop_(on),
      stream_(on.make_stream()),
      reader_(max_welcome_bytes, link_buffer_bytes) {}

CONFMAN_DECL void member_link::dial(std::shared_ptr<security> tls, const protocol::hello& greeting,
                                    std::size_t turn) {
  tell(0, greeting);
  connect(*parse_address(member.address), turn, std::move(tls));
}

CONFMAN_DECL void member_link::dial_beside(member_link& other, std::shared_ptr<security> tls,
                                           const protocol::hello& greeting) {
  tell(0, greeting);
  const host_port reached = other.stream_->remote();
  connect(reached.host.empty() ? *parse_address(member.address) : reached, 0, std::move(tls));
}

CONFMAN_DECL void member_link::connect(const host_port& to, std::size_t turn, std::shared_ptr<security> tls) {
  stream_->async_connect(to, turn, std::move(tls), [this, self = shared_from_this()](const failure& refused) {
    if (!listener_) return;
    if (refused.code == errc::unreachable) return lose(refused);
    open_ = true;
    if (refused) return broken(refused);
    flush();
    read();
  });
}

CONFMAN_DECL void member_link::close() noexcept {
  stream_->close();
  listener_.reset();
}

CONFMAN_DECL void member_link::lose(failure why) {
  const std::shared_ptr<listener> owner = listener_;
  close();
  owner->on_lost(*this, std::move(why));
}

CONFMAN_DECL void member_link::broken(failure why) {
  // The next connection may do better, with a certificate that was renewed.
  if (welcomed_) return lose({errc::unreachable, "the connection was lost: " + why.what});
  if (why.code == errc::bad_frame)
    why.what = worded(
                   "the server at this address is not a confman member: use the port from "
                   "[[options.members]], not an HTTP port. Details: ") +
               why.what;
  if (needs_operator(why.code) || why.code == errc::busy) return lose(std::move(why));
  if (heard_ || member.met) return lose({errc::unreachable, why.what});
  // Once, that may be a member that is stopping.
  const std::string mute =
      "the server closed the connection without responding: it may have stopped or crashed. If it is "
      "running, check that it has confman 0.2.0 or later (0.1.0 serves no clients)";
  lose({member.why.what == mute && !may_be_starting ? errc::protocol_mismatch : errc::unreachable, mute});
}

CONFMAN_DECL void member_link::read() {
  stream_->async_read_some(reader_.prepare(),
                           [this, self = shared_from_this()](std::error_code error, std::size_t size) {
                             if (!listener_) return;
                             if (error) return broken(stream_->explain(error));
                             on_read(size);
                           });
}

CONFMAN_DECL void member_link::on_read(std::size_t size) {
  heard_ = true;
  alive_at_ = loop_.now();
  arriving_ += size;
  reader_.commit(size);
  {
    const wake_batch blocked_callers;  // This guard wakes the callers of all these answers together.
    for (frame f; listener_ && reader_.next(f);) on_frame(f);
  }
  if (!listener_) return;
  if (reader_.error()) return broken(reader_.error());
  read();
}

CONFMAN_DECL void member_link::on_frame(const frame& f) {
  arriving_ = 0;
  result<protocol::answer> answer = protocol::decode_answer(f);
  if (!answer) return broken(answer.error());
  if (answer->id == 0 && answer->error) return broken(answer->error);
  const auto* const greeting = std::get_if<protocol::welcome>(&answer->body);
  if ((greeting != nullptr) == welcomed_ || (answer->id != 0) != welcomed_)
    return broken({errc::bad_frame, "the server sent an unexpected response (check its confman version)"});
  if (greeting) {
    if (greeting->version < protocol::oldest_version || greeting->version > protocol::newest_version)
      return broken(
          {errc::protocol_mismatch, "it speaks version " + std::to_string(greeting->version) +
                                        " of the client protocol, which this client doesn't support: upgrade "
                                        "the member or the client, whichever is older"});
    if (const tls_identity* const proven = stream_->peer();
        proven &&
        (greeting->member ? !serves_member(*proven, greeting->member, {}) : proven->member != node_id()))
      return broken({errc::bad_certificate, "it is node " + std::to_string(greeting->member.value()) +
                                                ", but presents the certificate of " + to_string(*proven) +
                                                ": give each member its own certificate"});
    if (!greeting->member && !takes_relays)
      return lose({errc::unreachable,
                   "it is a relay, not a member, and only a confman::reader can use a relay: add a member's "
                   "address"});
    welcome_ = *greeting;
    welcomed_ = true;
    pinged_at_ = alive_at_;
    reader_.resize(protocol::max_answer_bytes, link_buffer_bytes);
  }
  if (answer->id == pinging_) pinging_ = 0;
  const std::shared_ptr<listener> owner = listener_;
  owner->on_answer(*this, *std::move(answer));
}

CONFMAN_DECL std::uint64_t member_link::ask(const protocol::request_body& request, asked note) {
  partition_load* const load = note.partition ? &loads_[*note.partition] : nullptr;
  tell(++last_id_, request);
  const auto added = asked_.emplace_hint(asked_.end(), last_id_, note);
  if (!note.lasts && requests_++ == 0) oldest_ = added;
  direct_ += note.direct ? 1 : 0;
  listings_ += note.listing ? 1 : 0;
  bytes_ += note.bytes;
  if (load) *load = {load->requests + 1, load->bytes + note.bytes};
  return last_id_;
}

CONFMAN_DECL void member_link::tell(std::uint64_t id, const protocol::request_body& about_it) {
  const bool is_being_written = outbox_.size() == 1 && (writing_ || front_written_ != 0);
  if (outbox_.empty() || is_being_written || outbox_.back().size() >= chunk_bytes) outbox_.emplace_back();
  const std::size_t before = outbox_.back().size();
  protocol::append_request(outbox_.back(), id, about_it);
  queued_ += outbox_.back().size() - before;
}

CONFMAN_DECL void member_link::ping(client_time now) {
  tell(++last_id_, protocol::ping{});
  pinging_ = last_id_;
  ping_ends_ = queued_;
  pinged_at_ = alive_at_ = now;
}

// In chunks, since each that the member takes is a sign of life.
CONFMAN_DECL void member_link::flush() {
  if (!open_ || writing_ || outbox_.empty() || !listener_) return;
  writing_ = true;
  const std::size_t size = std::min(chunk_bytes, outbox_.front().size() - front_written_);
  stream_->async_write(std::string_view(outbox_.front()).substr(front_written_, size),
                       [this, self = shared_from_this(), size](std::error_code error) {
                         // After an error the read ends, too, and may bring the member's reason first.
                         if (listener_ && !error) on_write(size);
                       });
}

CONFMAN_DECL void member_link::on_write(std::size_t size) {
  writing_ = false;
  // What follows the ping proves nothing: the kernel takes it for a member that is stopped, too.
  if (written_ < ping_ends_) alive_at_ = loop_.now();
  written_ += size;
  if ((front_written_ += size) == outbox_.front().size()) {
    outbox_.pop_front();
    front_written_ = 0;
  }
  flush();
}

CONFMAN_DECL member_link::asked* member_link::find(std::uint64_t id) {
  const auto found = asked_.find(id);
  return found == asked_.end() ? nullptr : &found->second;
}

CONFMAN_DECL void member_link::forget(std::uint64_t id) {
  const auto gone = asked_.find(id);
  if (gone == asked_.end()) return;
  const asked& note = gone->second;
  // The iterator only moves forward, so it passes each watch once.
  if (!note.lasts && --requests_ != 0 && oldest_ == gone) do
      ++oldest_;
    while (oldest_->second.lasts);
  direct_ -= note.direct ? 1 : 0;
  listings_ -= note.listing ? 1 : 0;
  bytes_ -= note.bytes;
  if (note.partition) {
    partition_load& load = loads_.at(*note.partition);
    load = {load.requests - 1, load.bytes - note.bytes};
  }
  asked_.erase(gone);
}

CONFMAN_DECL bool member_link::has_room(std::size_t bytes) const noexcept {
  if (requests_ == 0) return true;
  const std::uint64_t most = member.breaker.closed() ? welcome_.max_requests : 1;
  // The member counts keys and frames, too.
  return requests_ < most && bytes_ + bytes <= welcome_.max_request_bytes / 2;
}

CONFMAN_DECL bool member_link::has_room_in(std::uint32_t partition) const noexcept {
  const auto found = loads_.find(partition);
  if (found == loads_.end() || found->second.requests == 0) return true;
  return found->second.requests + requests_ < welcome_.max_requests &&
         found->second.bytes + bytes_ <= welcome_.max_request_bytes / 2;
}

}  // namespace confman::detail
