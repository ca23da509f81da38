// These functions make up a connection's turn: they read, serve and write as far as the scheduler allows.
#pragma once

#include <algorithm>
#include <new>
#include <utility>
#include <variant>

#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// While answer memory is full, a connection with this many pending requests starts no more: each may be held.
inline constexpr std::size_t few_requests = 8;
// A client must transfer this much, or all that is pending, within options.clients.stall_timeout.
inline constexpr std::size_t progress_bytes = std::size_t{256} << 10;

// It throws instead of closing the connection, because its callers may be tasks that closing would destroy.
CONFMAN_DECL void connection::wake() {
  if (posted_ || in_turn_) return;
  posted_ = home.loop.post([self = shared_from_this()] {
    self->posted_ = false;
    self->guard([&] { self->take_turn({}); });
  });
  if (!posted_) throw std::bad_alloc();
}

CONFMAN_DECL void connection::take_turn(std::optional<work_class> granted) {
  in_turn_ = true;
  granted_ = granted;
  turn_at_ = home.loop.now();
  if (state_ == state::open && home.share.current() == work_class::handshake)
    home.share.enter(work_class::urgent);
  bool more = true;
  for (int steps = 0; more && steps < 256 && serves(); ++steps) {
    more = release_answer();
    more = read() || more;
    more = serve_task() || more;
    more = serve_backlog() || more;
    more = serve_arrival() || more;
    if (more && home.loop.now() - turn_at_ >= std::chrono::microseconds(200)) break;
  }
  count_unsent();
  const std::size_t unsent = unsent_.amount();
  const bool lacked_room = !has_room();
  write();
  in_turn_ = false;
  granted_.reset();
  if (state_ == state::closed) return;
  const bool may_write =
      !writing_ && unsent_.amount() != 0 && !(paces_writes() && waits_for(work_class::bulk));
  if (may_write || (serves() && (more || (lacked_room && unsent_.amount() < unsent)))) return wake();
  if (serves()) return wait_for_bytes();
  if (!writing_ && !waits_for_bytes_ && !std::exchange(finishing_, true))
    stream_->async_finish([self = shared_from_this()](std::error_code) { self->close(); });
}

// --- the share of CPU time

CONFMAN_DECL bool connection::may_do(work_class kind) const noexcept {
  return granted_ == kind || home.share.allows(kind);
}

// Begins a step of this class, or returns false and waits for the class's share.
CONFMAN_DECL bool connection::enter(work_class kind) {
  if (!may_do(kind)) return wait_for_share(kind), false;
  home.share.enter(kind);
  return true;
}

CONFMAN_DECL void connection::wait_for_share(work_class kind) {
  if (std::exchange(waits_for_share_[static_cast<std::size_t>(kind)], true)) return;
  home.share.defer(kind, [self = shared_from_this(), kind] {
    self->waits_for_share_[static_cast<std::size_t>(kind)] = false;
    self->guard([&] {
      self->reads_ahead_ = free_reads_ahead;
      if (kind != work_class::urgent) {  // The wait does not count against the client's deadlines.
        self->heard_at_ = self->home.loop.now();
        if (!self->writing_) self->wrote_at_ = self->heard_at_;
      }
      self->take_turn(kind);
    });
  });
}

// --- reading

CONFMAN_DECL void connection::wait_for_bytes() {
  if (readable_ || input_ended_ || std::exchange(waits_for_bytes_, true)) return;
  stream_->async_wait_readable([self = shared_from_this()](std::error_code error) {
    self->waits_for_bytes_ = false;
    self->guard([&] {
      if (error) return self->close();
      self->readable_ = true;
      if (!self->posted_) self->take_turn({});
    });
  });
}

// Returns whether bytes have arrived.
CONFMAN_DECL bool connection::read() {
  if (input_ended_ && !backlog_.in_request()) close();
  if (!readable_ || !serves()) return false;
  const std::optional<request_head> head = reader_.head();
  if (reader_.error() || (head && reader_.complete())) return false;
  if (state_ == state::greeting) {
    home.share.enter(work_class::handshake);
    return receive(small_request_bytes) != 0;
  }
  const std::size_t missing = head ? frame_header_bytes + head->bytes - reader_.buffered() : 0;
  if (head && is_large_request(head->bytes)) return read_large(missing, reader_.buffered());
  if (reader_.skipping() > protocol::bulk_bytes)
    return read_large(static_cast<std::size_t>(reader_.skipping()), 0);

  // Bytes that cannot be served must be buffered, so a read takes no more than the backlog could.
  const std::size_t room = backlog_room();
  const std::size_t most = std::clamp(room, small_request_bytes, protocol::bulk_bytes);
  if (!backlog_.in_request() && has_room() && may_do(class_)) {
    const bool arrived = receive(std::max(most, missing)) != 0;
    const std::optional<request_head> next = reader_.head();
    if (!next || !reader_.complete() || !may_be_urgent(next->kind)) home.share.enter(class_);
    reads_ahead_ = free_reads_ahead;
    return arrived;
  }
  if (room == 0) {
    if (has_room()) wait_for_share(class_);
    return false;
  }
  if (reads_ahead_ == 0) return wait_for_share(work_class::urgent), false;
  // Charging these reads could leave the class no time to serve what they bring.
  home.share.enter(work_class::urgent);
  const std::size_t size = receive(most);
  if (size < small_request_bytes) --reads_ahead_;
  return size != 0;
}

// `arrived` is 0 for a request that is being skipped.
CONFMAN_DECL bool connection::read_large(std::size_t missing, std::size_t arrived) {
  if (backlog_.in_request() || !has_room() || !enter(work_class::bulk)) return false;
  const std::size_t size = receive(std::clamp(missing, small_request_bytes, home.scratch().size()));
  // A value goes to the disks of all members. Paying as it arrives spreads the pauses. The discount keeps a
  // long upload several times faster than the mebibyte per second that its client's deadline allows.
  if (arrived != 0) home.share.charge(cost_of_bytes(size) / (arrived > (std::size_t{1} << 20) ? 4 : 1));
  return size != 0;
}

CONFMAN_DECL std::size_t connection::receive(std::size_t most) {
  readable_ = false;
  const std::span<char> into = home.scratch().first(most);
  std::error_code error;
  const std::size_t size = stream_->read_now(into, error);
  if (error) {
    if (error.category() == confman_category()) report_failure(stream_->explain(error));
    // A client may release a lock and close its connection at once.
    input_ended_ = true;
    if (!backlog_.in_request()) close();
    return 0;
  }
  if (size == 0) return 0;
  if (!reader_.in_request() || (since_progress_ += size) >= progress_bytes) {
    heard_at_ = turn_at_;
    since_progress_ = 0;
  }
  reader_.append({into.data(), size});
  count_unread();
  return size;
}

CONFMAN_DECL std::size_t connection::backlog_room() const noexcept {
  const bool scarce = home.full(resource::backlog_bytes) || home.full(resource::request_bytes);
  const std::size_t most =
      scarce ? small_request_bytes : home.settings.clients.max_request_bytes_per_connection;
  return most - std::min(most, backlog_.buffered() + reader_.buffered());
}

CONFMAN_DECL void connection::count_unread() {
  const std::optional<request_head> head = reader_.head();
  const bool large = head && is_large_request(head->bytes);
  unread_.set(large ? 0 : reader_.buffered());
  large_unread_.set(large ? reader_.buffered() : 0);
  backlog_bytes_.set(backlog_.buffered());
}

// --- serving; each function returns whether it has done something

CONFMAN_DECL void connection::schedule(task& what) {
  if (what.queued) return;
  scheduled_.push_back(what.weak_from_this());
  what.queued = true;
  wake();
}

CONFMAN_DECL bool connection::serve_task() {
  if (scheduled_.empty() || !has_room() || !enter(class_)) return false;
  const std::shared_ptr<task> next = scheduled_.front().lock();
  scheduled_.pop_front();
  if (next) {
    next->queued = false;
    next->resume();
  }
  return true;
}

CONFMAN_DECL bool connection::serve_backlog() {
  return backlog_.in_request() && has_room() && enter(class_) && serve_next(backlog_);
}

CONFMAN_DECL bool connection::serve_arrival() {
  const std::optional<request_head> head = reader_.head();
  const bool is_next = !backlog_.in_request();
  if (!head) {
    if (reader_.error() && is_next) dismiss(reader_.error());
    return false;
  }
  if (state_ == state::greeting) return serve_next(reader_);
  const bool complete = reader_.complete();
  if (is_large_request(head->bytes))
    return is_next && has_room() && (!complete || enter(work_class::bulk)) && serve_next(reader_);
  if (complete && may_be_urgent(head->kind) && serve_urgent(*head)) return true;
  if (is_next && has_room() && enter(class_)) return serve_next(reader_);
  if (!complete) return false;
  reader_.move_to(backlog_);
  count_unread();
  return true;
}

CONFMAN_DECL bool connection::serve_urgent(const request_head& head) {
  std::optional<protocol::request> asked = reader_.peek();
  if (!asked) return true;  // The next step finds the reader's error.
  if (!take_allowance(*this, asked->body)) return false;
  home.share.enter(work_class::urgent);
  reader_.skip();
  count_unread();
  heard_at_ = turn_at_;
  reads_ahead_ = free_reads_ahead;
  serve(*this, std::move(*asked), head.bytes, true);
  return true;
}

// Precondition: `from` has a head.
CONFMAN_DECL bool connection::serve_next(request_reader& from) {
  const request_head head = from.head().value_or(request_head());
  if (failure refused = admit(head)) {
    from.skip();
    count_unread();
    state_ == state::open&& head.id != 0 ? refuse(head.id, std::move(refused)) : dismiss(refused);
    return true;
  }
  if (!from.complete()) return false;
  std::optional<protocol::request> asked = from.take();
  count_unread();
  heard_at_ = turn_at_;
  if (!asked)
    dismiss(from.error());
  else if (state_ == state::greeting)
    greet(*asked);
  else
    serve(*this, std::move(*asked), head.bytes, false);
  return true;
}

// This runs repeatedly as a request arrives. Only received bytes count, so a large header reserves nothing.
CONFMAN_DECL failure connection::admit(const request_head& head) {
  if (head.bytes <= small_request_bytes) return {};
  if (state_ == state::greeting) return not_a_hello();
  if (failure never = check_size(home.settings, who_, head.kind, head.bytes)) return never;
  const resource pool = resource_for_request(head.bytes);
  const std::size_t own = (pool == resource::request_bytes ? unread_ : large_unread_).amount();
  const bound most = bound_of(home.settings, pool);
  const std::size_t here = used_[pool] - own;
  if (here != 0 && here + head.bytes > most.per_connection) return most.refusal(true);
  const std::size_t of_others = home.used[pool] - own;
  if (of_others >= most.in_all) {
    home.room_wanted_until = turn_at_ + 2 * timeout_when_full;
    return most.refusal(false);
  }
  if (who_.rights->write.empty() && of_others >= most.in_all / 2)
    return {errc::busy,
            "the member is too busy for read-only clients: nothing was done. Requests already use half of "
            "options.clients.max_request_bytes, and the other half is reserved for clients that may write. "
            "Retry later or use another member"};
  return {};
}

// --- answers

CONFMAN_DECL bool connection::has_room() const noexcept {
  if (home.full(resource::answer_bytes) && used_[resource::requests] >= few_requests) return false;
  return held_.empty() && fits(0);
}

CONFMAN_DECL bool connection::fits(std::size_t answer_bytes) const noexcept {
  const std::size_t unsent = sending_.size() + next_.size();
  if (home.full(resource::answer_bytes)) return unsent == 0 && answer_bytes <= small_answer_bytes;
  return unsent < home.settings.clients.max_answer_bytes_per_connection;
}

CONFMAN_DECL std::size_t connection::page_bytes() const noexcept {
  if (home.full(resource::answer_bytes)) return small_answer_bytes / 2;
  return redirects() ? ordinary_page_bytes : std::size_t{256} << 10;
}

// Held answers don't count: they would take the room that they wait for.
CONFMAN_DECL void connection::count_unsent() noexcept {
  unsent_.set(sending_.size() + next_.size());
}

template <class... Kinds>
[[nodiscard]] bool is_one_of(const protocol::answer_body& body) noexcept {
  return (std::holds_alternative<Kinds>(body) || ...);
}

CONFMAN_DECL void connection::send(protocol::answer what) {
  if (state_ != state::open) return;
  if (what.id == 0 && early_session_ && !settle_early_session(what)) return;
  // The map's own words for a stop advise its program, which the client is not.
  if (what.error.code == errc::stopped && !home.is_relay() && home.map().cluster())
    what.error = has_stopped(home);
  std::size_t bytes = protocol::answer_bytes(what);
  // Streams make this decision themselves, because they must know where the client can continue.
  if (bytes > protocol::bulk_bytes && redirects() &&
      is_one_of<protocol::value_answer, protocol::revert_answer, protocol::lease_page,
                protocol::control_answer, protocol::many_values>(what.body)) {
    what.body = protocol::use_bulk{};
    bytes = 0;
  }
  if (unsent_.amount() == 0 && held_.empty()) wrote_at_ = home.loop.now();
  const bool renews = is_one_of<protocol::lease_answer, protocol::leases_renewed>(what.body);
  if (renews || is_one_of<protocol::pong>(what.body) ||
      (held_.empty() && bytes <= protocol::bulk_bytes && fits(bytes)))
    protocol::append_answer(next_, what);
  else
    held_.push_back({std::move(what), bytes});
  renewal_unsent_ = renewal_unsent_ || renews;
  count_unsent();
  wake();
}

CONFMAN_DECL bool connection::release_answer() {
  if (held_.empty() || !fits(held_.front().bytes)) return false;
  if (held_.front().bytes > protocol::bulk_bytes) {
    if (!enter(work_class::bulk)) return false;
    large_unsent_ = true;
  }
  protocol::append_answer(next_, held_.front().what);
  held_.pop_front();
  count_unsent();
  return true;
}

// Writes one chunk per turn. Each chunk that the kernel accepts counts as progress.
CONFMAN_DECL void connection::write() {
  if (writing_ || state_ == state::closed) return;
  if (sending_.empty()) sending_.swap(next_);
  if (sending_.empty() || (paces_writes() && !enter(work_class::bulk))) return;
  if (large_unsent_) home.share.enter(work_class::bulk);
  std::string_view rest = std::string_view(sending_).substr(sent_, progress_bytes);
  const std::size_t size = rest.size();
  std::error_code error;
  if (stream_->write_now(rest, error)) return wrote(size);
  if (error) return close();
  stream_->async_write(rest, [self = shared_from_this(), size](std::error_code failed) {
    self->writing_ = false;
    self->guard([&] {
      if (failed) return self->close();
      self->wrote(size);
      self->heard_at_ = self->wrote_at_;  // Reading may have been paused.
      self->wake();
    });
  });
  writing_ = true;
}

CONFMAN_DECL void connection::wrote(std::size_t bytes) noexcept {
  wrote_at_ = home.loop.now();
  if ((sent_ += bytes) != sending_.size()) return;
  std::string().swap(sending_);
  sent_ = 0;
  if (next_.empty()) large_unsent_ = renewal_unsent_ = false;
  count_unsent();
}

}  // namespace confman::detail::service
