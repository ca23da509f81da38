// These functions open a connection, check its deadlines, and close it.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/detail/service/served_partitions.hpp"

namespace confman::detail::service {

[[nodiscard]] inline std::string describe_timeout(const char* option, std::chrono::milliseconds time) {
  return std::to_string(time.count()) + " ms (options.clients." + option + ")";
}

CONFMAN_DECL task::task(connection& of, std::uint64_t request)
    : id(request), client_(of), answered_at_(of.home.loop.now()), kept_(of.shared_from_this()) {}

CONFMAN_DECL void task::allow(std::uint32_t answers) {
  allowed_ = std::min<std::uint64_t>(allowed_ + answers, ~std::uint32_t{0});
  client_.schedule(*this);
}

CONFMAN_DECL void task::answer(protocol::answer_body body, bool last, failure error) {
  if (allowed_ != 0) --allowed_;
  answered_at_ = client_.home.loop.now();
  client_.send({id, last, std::move(error), std::move(body)});
  if (last) client_.remove(id);
}

CONFMAN_DECL void task::fail(failure why) {
  client_.refuse(id, std::move(why));
  client_.remove(id);
}

// --- opening

CONFMAN_DECL connection::connection(server& at, std::uint64_t number, std::unique_ptr<byte_stream> stream,
                                    connection_ticket ticket)
    : home(at),
      number_(number),
      ticket_(std::move(ticket)),
      stream_(std::move(stream)),
      peer_(stream_->remote()),
      since_(at.loop.now()) {}

// A silent client must not occupy a handshake slot.
CONFMAN_DECL void connection::begin() {
  guard([this] {
    stream_->async_wait_readable([self = shared_from_this()](std::error_code error) {
      self->guard([&] {
        self->home.share.enter(work_class::handshake);
        if (error) return self->close();
        self->home.settings.tls ? self->home.queue_handshake(self) : self->shake_hands();
      });
    });
  });
}

CONFMAN_DECL void connection::shake_hands() {
  state_ = state::shaking_hands;
  turn_at_ = home.loop.now();
  guard([this] {
    stream_->async_accept(home.settings.tls, [self = shared_from_this()](const failure& error) {
      self->guard([&] { self->opened(error); });
    });
  });
}

CONFMAN_DECL void connection::opened(const failure& error) {
  home.share.enter(work_class::handshake);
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
  result<caller> known = identify(home.settings.clients, stream_->peer(), home.settings.auto_join);
  if (!known) return dismiss(known.error());
  who_ = *std::move(known);
  result<protocol::welcome> welcome = make_welcome(home, who_, *hello);
  if (!welcome) return dismiss(welcome.error());
  version_ = welcome->version;
  rights_ = rights_of(who_);
  if (version_ >= 2) skipped_ = hello->skipped;
  if (version_ >= 2 && hello->bulk) class_ = work_class::bulk;
  // Nobody can tell a holder from another client before its handshake. So all handshakes are favored while
  // holders keep arriving, or the others' handshakes would delay theirs.
  if (version_ >= 2 && hello->holds_leases && !who_.rights->write.empty() && !home.is_relay() &&
      home.map().client_leases() != 0)
    home.share.favor_handshakes();
  state_ = state::open;
  const bool can_write = version_ >= 2 && !home.is_relay() && welcome->ready && welcome->leader;
  const bool same_timeline = !hello->session.timeline || hello->session.timeline == welcome->timeline;
  send({0, true, {}, *std::move(welcome)});
  if (hello->session.time_to_live_ms != 0 && can_write && same_timeline) open_early_session(hello->session);
}

// --- the session that a hello announces. Raft commits it during the round trip of the welcome.

CONFMAN_DECL void connection::open_early_session(const protocol::session_hint& hint) {
  protocol::open_session request{hint.time_to_live_ms};
  if (home.partitions && !hint.config_space) {
    if (!hint.key_hash) return;
    request.partition = partition_of_hash(*hint.key_hash, home.partitions->count());
  }
  // The hint is only an optimization. The client's own request will be refused, or will wait for CPU time.
  if (authorize(who_, request) || !may_do(class_)) return;
  home.share.enter(class_);
  early_session_ = early_session{request, home.loop.now()};
  handle(request_context{*this, 0, 0}, protocol::open_session(request));
}

// Returns true if the outcome has become the answer to the client's request.
CONFMAN_DECL bool connection::settle_early_session(protocol::answer& outcome) {
  outcome.id = early_session_->claimed_by;
  if (outcome.id == 0 && !outcome.error)
    early_session_->opened = std::get<protocol::session_answer>(outcome.body);
  else
    early_session_.reset();
  return outcome.id != 0;
}

CONFMAN_DECL bool connection::claim_early_session(std::uint64_t id, const protocol::open_session& asked) {
  if (id == 0 || !early_session_ || early_session_->claimed_by != 0) return false;
  early_session& early = *early_session_;
  // The client assumes that most of the session's time to live remains.
  const bool is_recent = home.loop.now() - early.began <= to_time(asked.time_to_live_ms) / 8;
  if (!is_recent || asked.time_to_live_ms != early.request.time_to_live_ms ||
      asked.partition != early.request.partition)
    return false;
  early.claimed_by = id;
  if (early.opened) send({0, true, {}, *early.opened});
  return true;
}

// --- for requests and tasks

CONFMAN_DECL std::string connection::name() const {
  return "client " + to_string(peer_) + (who_.actor.empty() ? "" : " (" + who_.actor + ")");
}

CONFMAN_DECL std::shared_ptr<task> connection::find(std::uint64_t id) const {
  const auto found = tasks_.find(id);
  return found == tasks_.end() ? nullptr : found->second;
}

CONFMAN_DECL failure connection::lacks(resource what, std::size_t amount) const {
  const bound most = bound_of(home.settings, what);
  if (used_[what] + amount > most.per_connection) return most.refusal(true);
  if (home.used[what] + amount > most.in_all) return most.refusal(false);
  return {};
}

CONFMAN_DECL void connection::refuse(std::uint64_t id, failure why) {
  if (why.code == errc::not_allowed || why.code == errc::busy)
    home.report(severity::warning, why.code == errc::busy ? event_kind::bound : event_kind::security,
                why.code, name() + " was refused a request: " + why.what);
  send({id, true, std::move(why), {}});
}

// --- deadlines, and the end

// Bytes that wait in the kernel show that this member is the slow one.
CONFMAN_DECL bool connection::holds_up_requests(loop_time now) {
  if (now >= home.room_wanted_until || now - heard_at_ <= timeout_when_full) return false;
  const std::optional<request_head> head = reader_.head();
  return head && !reader_.complete() && home.full(resource_for_request(head->bytes)) &&
         !stream_->has_unread_bytes();
}

CONFMAN_DECL failure connection::overdue(loop_time now) const {
  const client_access& bounds = home.settings.clients;
  if (state_ != state::open) {
    if (now - since_ > bounds.hello_timeout)
      return {errc::timed_out, "it has not completed the handshake within " +
                                   describe_timeout("hello_timeout", bounds.hello_timeout)};
    if (state_ == state::shaking_hands && home.handshakes_wait() && now - turn_at_ > bounds.hello_timeout / 4)
      return {
          errc::timed_out,
          "its TLS handshake is slow, and other connections are waiting (options.clients.max_handshakes)"};
    return {};
  }
  // While the connection waits for its share of CPU time, the member is the slow side.
  if (!writing_ && (waits_for(work_class::ordinary) || waits_for(work_class::bulk))) return {};
  if (unsent_.amount() != 0 || !held_.empty()) {
    if (now - wrote_at_ > bounds.stall_timeout)
      return {errc::timed_out,
              "it has not read its responses for " + describe_timeout("stall_timeout", bounds.stall_timeout)};
    const bool is_in_the_way = home.full(resource::answer_bytes) ||
                               (used_[resource::fetched_bytes] != 0 && home.full(resource::fetched_bytes));
    if (writing_ && is_in_the_way && now - wrote_at_ > timeout_when_full)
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

CONFMAN_DECL void connection::look(loop_time now, bool running) noexcept {
  try {
    check_deadlines(now, running);
  } catch (const std::exception&) {
    close();
  }
}

CONFMAN_DECL void connection::check_deadlines(loop_time now, bool running) {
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
    stream_->abort();  // This frees the kernel's buffers.
    return close();
  }
  // Other connections may have made room for answers or for the backlog.
  const bool has_work =
      !held_.empty() || !scheduled_.empty() || backlog_.in_request() || reader_.in_request();
  const bool will_wake = writing_ || waits_for(work_class::ordinary) || waits_for(work_class::bulk);
  if (state_ == state::open && (readable_ || (has_work && !will_wake))) wake();
  for (auto next = tasks_.begin(); state_ == state::open && next != tasks_.end();) {
    const std::shared_ptr<task> each = (next++)->second;  // It may remove itself.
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
  since_ = home.loop.now();
  // The messages of the stream and of the deadlines call the client "it".
  const std::string subject = why.what.starts_with("it") ? "the member disconnected this client: " : "";
  if (stream_->writable()) protocol::append_answer(next_, {0, true, {why.code, subject + why.what}, {}});
  drop_work();  // This comes last, because `why` may be a reader's error.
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

CONFMAN_DECL void connection::drop_work() noexcept {
  for (const auto& each : tasks_) each.second->abandon();
  tasks_.clear();
  scheduled_.clear();
  held_.clear();
  // An assignment of an empty reader would keep the memory.
  for (request_reader* const each : {&reader_, &backlog_}) (void)std::exchange(*each, {});
  for (quota_guard* const each : {&unread_, &large_unread_, &backlog_bytes_}) each->set(0);
}

CONFMAN_DECL void connection::close() noexcept {
  if (state_ == state::closed) return;
  const std::shared_ptr<connection> self = shared_from_this();
  const bool had_place = std::exchange(state_, state::closed) == state::shaking_hands && home.settings.tls;
  stream_->close();
  ticket_.place.reset();
  drop_work();
  std::string().swap(next_);
  if (!writing_) std::string().swap(sending_);
  count_unsent();
  home.forget(number_);
  if (had_place) home.end_handshake();
}

}  // namespace confman::detail::service
