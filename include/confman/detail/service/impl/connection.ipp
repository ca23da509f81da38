#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <utility>

#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail::service {

// Smaller requests and answers ignore the shared limits, so a client with large ones cannot lock others out.
inline constexpr std::size_t small_request_bytes = 4096;
inline constexpr std::size_t small_answer_bytes = 16384;
// While answer memory is full, a connection with this many pending requests is not read: each may be held.
inline constexpr std::size_t few_requests = 8;
// A client must transfer this much, or all that is pending, within options.clients.stall_timeout.
inline constexpr std::size_t progress_bytes = std::size_t{256} << 10;
// This replaces stall_timeout while other clients need the memory that the connection holds.
inline constexpr std::chrono::seconds timeout_when_full{1};

[[nodiscard]] inline std::string describe_timeout(const char* option, std::chrono::milliseconds time) {
  return std::to_string(time.count()) + " ms (options.clients." + option + ")";
}

[[nodiscard]] inline failure not_a_hello() {
  return {errc::bad_frame,
          "the first request is not a protocol handshake (hello): check which program sends it"};
}

CONFMAN_DECL task::task(connection& of, std::uint64_t request)
    : id(request), client_(of), kept_(of.shared_from_this()) {}

CONFMAN_DECL void task::allow(std::uint32_t answers) {
  allowed_ = std::min<std::uint64_t>(allowed_ + answers, ~std::uint32_t{0});
  client_.schedule(*this);
}

CONFMAN_DECL void task::answer(protocol::answer_body body, bool last, failure error) {
  if (allowed_ != 0) --allowed_;
  answered_at_ = clock::now();
  client_.send({id, last, std::move(error), std::move(body)});
  if (last) client_.remove(id);
}

// --- opening

CONFMAN_DECL connection::connection(server& at, connection_limiter::ticket ticket)
    : home(at), ticket_(std::move(ticket)), stream_(at.executor) {}

CONFMAN_DECL void connection::begin(native_socket descriptor) {
  guard([&] {
    if (stream_.adopt(descriptor)) return close();
    std::error_code gone;
    peer_ = stream_.socket().remote_endpoint(gone);
    if (gone) return close();
    // This class enforces the deadlines, so the kernel's timeout is set to expire later.
    const client_access& bounds = home.settings.clients;
    detail::tune_socket(stream_.socket(), 2 * std::max(bounds.idle_timeout, bounds.stall_timeout));
    // A silent client must not occupy a handshake slot.
    stream_.async_wait_readable([self = shared_from_this()](std::error_code error) {
      self->guard([&] {
        if (error) return self->close();
        self->home.settings.tls ? self->home.queue_handshake(self) : self->shake_hands();
      });
    });
  });
}

CONFMAN_DECL void connection::shake_hands() {
  state_ = state::shaking_hands;
  handshake_at_ = home.unpaused_time();
  guard([this] {
    stream_.async_accept(home.settings.tls, [self = shared_from_this()](const failure& error) {
      self->guard([&] { self->opened(error); });
    });
  });
}

CONFMAN_DECL void connection::opened(const failure& error) {
  state_ = state::greeting;
  if (home.settings.tls) home.end_handshake();
  if (error) return error.code.category() == confman_category() ? dismiss(error) : close();
  if (ticket_.refusal) return dismiss(ticket_.refusal);
  readable_ = true;
  wake();
}

CONFMAN_DECL void connection::greet(const protocol::request& asked) {
  const auto* const hello = std::get_if<protocol::hello>(&asked.body);
  if (hello == nullptr || asked.id != 0) return dismiss(not_a_hello());
  result<caller> known = identify(home.settings.clients, stream_.peer());
  if (!known) return dismiss(known.error());
  who_ = *std::move(known);
  result<protocol::welcome> welcome = make_welcome(home, who_, *hello);
  if (!welcome) return dismiss(welcome.error());
  state_ = state::open;
  send({0, true, {}, *std::move(welcome)});
}

CONFMAN_DECL std::string connection::name() const {
  return "client " + detail::endpoint_text(peer_) + (who_.actor.empty() ? "" : " (" + who_.actor + ")");
}

// --- turns

CONFMAN_DECL void connection::wake() {
  if (awake_) return;
  asio::post(home.executor, [self = shared_from_this()] { self->guard([&] { self->take_turn(); }); });
  awake_ = true;
}

CONFMAN_DECL void connection::take_turn() {
  awake_ = true;
  for (; !held_.empty() && fits(protocol::answer_bytes(held_.front())); held_.pop_front()) {
    protocol::append_answer(next_, held_.front());
    count_unsent();
  }
  if (serves() && readable_ && has_room()) read();
  const clock::time_point until = clock::now() + std::chrono::microseconds(200);
  bool more = true;
  while (more && serves() && has_room()) {
    const bool went_on = serve_task();
    more = (serves() && has_room() && serve_request()) || went_on;
    if (clock::now() >= until) break;
  }
  unread_.set(reader_.buffered());
  count_unsent();
  write();
  awake_ = false;
  if (state_ == state::closed) return;
  const bool may_write = !writing_ && (!sending_.empty() || !next_.empty());
  const bool may_release = !held_.empty() && fits(protocol::answer_bytes(held_.front()));
  if (may_write || may_release || (more && serves() && has_room())) return wake();
  if (serves() && has_room()) return wait_for_bytes();
  if (state_ == state::leaving && !writing_ && !std::exchange(finishing_, true))
    stream_.async_finish([self = shared_from_this()](std::error_code) { self->close(); });
}

CONFMAN_DECL void connection::schedule(task& what) {
  if (what.queued) return;
  scheduled_.push_back(what.weak_from_this());
  what.queued = true;
  wake();
}

CONFMAN_DECL bool connection::serve_task() {
  if (scheduled_.empty()) return false;
  const std::shared_ptr<task> next = scheduled_.front().lock();
  scheduled_.pop_front();
  if (next) {
    next->queued = false;
    next->resume();
  }
  return true;
}

CONFMAN_DECL std::shared_ptr<task> connection::find(std::uint64_t id) const {
  const auto found = tasks_.find(id);
  return found == tasks_.end() ? nullptr : found->second;
}

// --- requests

CONFMAN_DECL void connection::wait_for_bytes() {
  if (std::exchange(waits_for_bytes_, true)) return;
  stream_.async_wait_readable([self = shared_from_this()](std::error_code error) {
    self->waits_for_bytes_ = false;
    self->guard([&] {
      if (error) return self->close();
      self->readable_ = true;
      if (!self->awake_ && self->serves()) self->take_turn();
    });
  });
}

CONFMAN_DECL void connection::read() {
  const auto head = reader_.head();
  if (head && reader_.complete()) return;
  readable_ = false;
  // Reads are small, because unserved bytes must be buffered. Only a large request is read in full.
  const std::size_t missing = head ? frame_header_bytes + head->bytes - reader_.buffered() : 0;
  const std::span<char> into = home.scratch();
  const std::size_t most = std::clamp(missing, small_request_bytes, into.size());
  std::error_code error;
  const std::size_t size = stream_.read_now({asio::buffer(into.data(), most), {}}, error);
  if (error == asio::error::would_block) return;
  if (error) {
    if (error.category() == confman_category()) report_failure(stream_.explain(error));
    return close();
  }
  if (!reader_.in_request() || (since_progress_ += size) >= progress_bytes) {
    heard_at_ = clock::now();
    since_progress_ = 0;
  }
  reader_.append({into.data(), size});
  unread_.set(reader_.buffered());
  // A large value goes to the disks of all members. Paying as it arrives spreads the pauses.
  if (head && head->bytes > small_request_bytes) home.share.charge(cost_of_bytes(size));
}

CONFMAN_DECL bool connection::serve_request() {
  const auto head = reader_.head();
  if (!head) {
    if (reader_.error()) dismiss(reader_.error());
    return false;
  }
  if (failure refused = admit(*head)) {
    reader_.skip();
    unread_.set(reader_.buffered());
    state_ == state::open && head->id != 0 ? refuse(head->id, std::move(refused)) : dismiss(refused);
    return true;
  }
  if (!reader_.complete()) return false;
  std::optional<protocol::request> asked = reader_.take();
  unread_.set(reader_.buffered());
  heard_at_ = clock::now();
  if (!asked)
    dismiss(reader_.error());
  else if (state_ == state::greeting)
    greet(*asked);
  else
    serve(*this, std::move(*asked), head->bytes);
  return true;
}

// This runs repeatedly as a request arrives. Only received bytes count, so a large header reserves nothing.
CONFMAN_DECL failure connection::admit(const request_reader::request_head& head) {
  if (head.bytes <= small_request_bytes) return {};
  if (state_ == state::greeting) return not_a_hello();
  if (failure never = check_size(home.settings, who_, head.kind, head.bytes)) return never;
  const bound most = bound_of(home.settings, resource::request_bytes);
  const std::size_t here = used_[resource::request_bytes] - unread_.amount();
  if (here != 0 && here + head.bytes > most.per_connection) return most.refusal(true);
  const std::size_t of_others = home.used[resource::request_bytes] - unread_.amount();
  if (of_others >= most.in_all) {
    home.room_wanted_until = clock::now() + 2 * timeout_when_full;
    return most.refusal(false);
  }
  if (who_.rights->write.empty() && of_others >= most.in_all / 2)
    return {errc::busy,
            "the member is too busy for read-only clients: nothing was done. Requests already use half of "
            "options.clients.max_request_bytes, and the other half is reserved for clients that may write. "
            "Retry later or use another member"};
  return {};
}

// Bytes that wait in the kernel show that this member is the slow one.
CONFMAN_DECL bool connection::holds_up_requests(clock::time_point now) {
  std::error_code ignored;
  return now < home.room_wanted_until && home.full(resource::request_bytes) && unread_.amount() != 0 &&
         now - heard_at_ > timeout_when_full && reader_.head() && !reader_.complete() &&
         stream_.socket().available(ignored) == 0;
}

CONFMAN_DECL failure connection::lacks(resource what, std::size_t amount) const {
  const bound most = bound_of(home.settings, what);
  if (used_[what] + amount > most.per_connection) return most.refusal(true);
  if (home.used[what] + amount > most.in_all) return most.refusal(false);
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
  return home.full(resource::answer_bytes) ? small_answer_bytes / 2 : std::size_t{256} << 10;
}

// Held answers don't count: they would take the room that they wait for.
CONFMAN_DECL void connection::count_unsent() noexcept {
  unsent_.set(sending_.size() + next_.size());
}

CONFMAN_DECL void connection::send(protocol::answer what) {
  if (state_ != state::open) return;
  if (unsent_.amount() == 0 && held_.empty()) wrote_at_ = clock::now();
  if (held_.empty() && fits(home.full(resource::answer_bytes) ? protocol::answer_bytes(what) : 0))
    protocol::append_answer(next_, what);
  else
    held_.push_back(std::move(what));
  count_unsent();
  wake();
}

CONFMAN_DECL void connection::refuse(std::uint64_t id, failure why) {
  if (why.code == errc::not_allowed || why.code == errc::busy)
    home.report(severity::warning, why.code == errc::busy ? event_kind::bound : event_kind::security,
                why.code, name() + " was refused a request: " + why.what);
  send({id, true, std::move(why), {}});
}

// Writes one chunk per turn. Each chunk that the kernel accepts counts as progress.
CONFMAN_DECL void connection::write() {
  if (writing_ || state_ == state::closed) return;
  if (sending_.empty()) sending_.swap(next_);
  if (sending_.empty()) return;
  const std::size_t size = std::min(sending_.size() - sent_, progress_bytes);
  std::vector<asio::const_buffer> rest{asio::buffer(sending_.data() + sent_, size)};
  const std::error_code error = stream_.write_now(rest);
  if (!error) return wrote(size);
  if (error != asio::error::would_block) return close();
  stream_.async_write(rest.empty() ? asio::const_buffer() : rest.front(),
                      [self = shared_from_this(), size](std::error_code failed) {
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
  wrote_at_ = clock::now();
  if ((sent_ += bytes) != sending_.size()) return;
  std::string().swap(sending_);
  sent_ = 0;
  count_unsent();
}

// --- deadlines, and the end

CONFMAN_DECL failure connection::overdue(clock::time_point now) const {
  const client_access& bounds = home.settings.clients;
  if (state_ != state::open) {
    if (now - since_ > bounds.hello_timeout)
      return {errc::timed_out, "it has not completed the handshake within " +
                                   describe_timeout("hello_timeout", bounds.hello_timeout)};
    if (state_ == state::shaking_hands && home.handshakes_wait() &&
        home.unpaused_time() - handshake_at_ > bounds.hello_timeout / 4)
      return {
          errc::timed_out,
          "its TLS handshake is slow, and other connections are waiting (options.clients.max_handshakes)"};
    return {};
  }
  if (unsent_.amount() != 0 || !held_.empty()) {
    if (now - wrote_at_ > bounds.stall_timeout)
      return {errc::timed_out,
              "it has not read its responses for " + describe_timeout("stall_timeout", bounds.stall_timeout)};
    if (writing_ && home.full(resource::answer_bytes) && now - wrote_at_ > timeout_when_full)
      return {errc::busy,
              "it is not reading its responses, and other clients need the buffer space "
              "(options.clients.max_answer_bytes)"};
    return {};
  }
  if (reader_.in_request() && now - heard_at_ > bounds.stall_timeout)
    return {errc::timed_out, "the rest of its request has not arrived within " +
                                 describe_timeout("stall_timeout", bounds.stall_timeout)};
  if (now - heard_at_ > bounds.idle_timeout)
    return {errc::timed_out,
            "it has sent nothing for " + describe_timeout("idle_timeout", bounds.idle_timeout)};
  return {};
}

[[nodiscard]] inline failure has_stopped(const server& home) {
  return {errc::stopped,
          home.is_relay() ? "this relay has stopped" : "this member has stopped: use another member"};
}

CONFMAN_DECL void connection::look(clock::time_point now, bool running) {
  if (state_ == state::leaving) {
    if (now - since_ > std::chrono::seconds(1)) close();
    return;
  }
  if (!running && used_[resource::requests] == 0) return dismiss(has_stopped(home));
  if (holds_up_requests(now))
    return dismiss({errc::busy,
                    "its request is arriving too slowly, and other clients need the buffer space "
                    "(options.clients.max_request_bytes)"});
  if (const failure late = overdue(now)) {
    if (!writing_) return dismiss(late);
    report_failure(late);
    std::error_code ignored;
    stream_.socket().set_option(asio::socket_base::linger(true, 0), ignored);  // frees the kernel's buffers
    return close();
  }
  const bool lacked_room = !held_.empty() || !scheduled_.empty() || !waits_for_bytes_;
  if (state_ == state::open && lacked_room && !writing_) wake();  // others may have made room
  for (auto next = tasks_.begin(); next != tasks_.end();) {
    const std::shared_ptr<task> each = (next++)->second;  // it may remove itself
    each->look(now);
  }
}

CONFMAN_DECL void connection::report_failure(const failure& why) {
  if (why.code == errc::stopped) return;
  const bool secure =
      why.code == errc::not_allowed || why.code == errc::bad_certificate || why.code == errc::tls_mismatch;
  const event_kind kind = secure                   ? event_kind::security
                          : why.code == errc::busy ? event_kind::bound
                                                   : event_kind::client;
  if (state_ != state::open) home.counters.count_refusal(why.code);
  home.report(severity::warning, kind, why.code,
              name() + (state_ == state::open ? " was disconnected: " : " was refused: ") + why.what);
}

CONFMAN_DECL void connection::dismiss(const failure& why) {
  if (state_ == state::leaving || state_ == state::closed) return;
  report_failure(why);
  if (!serves()) return close();
  state_ = state::leaving;
  since_ = clock::now();
  drop_tasks();
  held_.clear();
  // The messages of the stream and of the deadlines call the client "it".
  const std::string subject = why.what.starts_with("it") ? "the member disconnected this client: " : "";
  if (stream_.writable()) protocol::append_answer(next_, {0, true, {why.code, subject + why.what}, {}});
  reader_ = {};  // last: `why` may be its error
  unread_.set(0);
  wake();
}

CONFMAN_DECL void connection::finish() {
  guard([this] {
    dismiss(has_stopped(home));
    write();
    write();  // This sends next_, if sending_ was not empty.
  });
  close();
}

CONFMAN_DECL void connection::drop_tasks() noexcept {
  for (const auto& each : tasks_) each.second->abandon();
  tasks_.clear();
  scheduled_.clear();
}

CONFMAN_DECL void connection::close() noexcept {
  if (state_ == state::closed) return;
  const std::shared_ptr<connection> self = shared_from_this();
  const bool had_place = std::exchange(state_, state::closed) == state::shaking_hands && home.settings.tls;
  stream_.close();
  ticket_.place.reset();
  drop_tasks();
  held_.clear();
  reader_ = {};
  unread_.set(0);
  std::string().swap(next_);
  if (!writing_) std::string().swap(sending_);
  count_unsent();
  home.forget(*this);
  if (had_place) home.end_handshake();
}

CONFMAN_DECL void request_reader::append(std::string_view bytes) {
  const auto skipped = static_cast<std::size_t>(std::min<std::uint64_t>(skipping_, bytes.size()));
  skipping_ -= skipped;
  if (error_ || skipped == bytes.size()) return;
  bytes_.erase(0, std::exchange(at_, 0));
  bytes_ += bytes.substr(skipped);
}

CONFMAN_DECL std::size_t request_reader::body_bytes() const noexcept {
  return detail::load_integer<std::uint32_t>(bytes_.data() + at_);
}

CONFMAN_DECL std::optional<request_reader::request_head> request_reader::head() {
  if (error_ || buffered() < frame_header_bytes) return std::nullopt;
  const char* const first = bytes_.data() + at_;
  if (first[4] != static_cast<char>(frame_kind::message) ||
      body_bytes() < protocol::request_head_bytes - frame_header_bytes) {
    error_ = {errc::bad_frame,
              "the received data is not a confman client request: check which program sends it"};
    return std::nullopt;
  }
  if (buffered() < protocol::request_head_bytes) return std::nullopt;
  return request_head{detail::load_integer<std::uint64_t>(first + frame_header_bytes),
                      static_cast<unsigned char>(first[protocol::request_head_bytes - 1]), body_bytes()};
}

CONFMAN_DECL void request_reader::skip() {
  const std::uint64_t all = std::uint64_t{frame_header_bytes} + body_bytes();
  const auto here = static_cast<std::size_t>(std::min<std::uint64_t>(all, buffered()));
  skipping_ = all - here;
  drop(here);
}

CONFMAN_DECL std::optional<protocol::request> request_reader::take() {
  const char* const first = bytes_.data() + at_;
  const std::string_view body(first + frame_header_bytes, body_bytes());
  if (crc32c(body, crc32c(std::string_view(first, 5))) != detail::load_integer<std::uint32_t>(first + 5)) {
    error_ = {errc::bad_frame,
              "a request was corrupted in transit: its checksum doesn't match; if this repeats, suspect the "
              "network hardware or memory of either side"};
    return std::nullopt;
  }
  result<protocol::request> asked = protocol::decode_request({frame_kind::message, body, {}});
  drop(frame_header_bytes + body.size());
  if (asked) return *std::move(asked);
  error_ = asked.error();
  return std::nullopt;
}

// A few bytes of the next request must not keep the memory of a large one.
CONFMAN_DECL void request_reader::drop(std::size_t size) {
  at_ += size;
  if (buffered() > bytes_.capacity() / 8) return;
  std::string(bytes_, std::exchange(at_, 0)).swap(bytes_);
}

}  // namespace confman::detail::service
