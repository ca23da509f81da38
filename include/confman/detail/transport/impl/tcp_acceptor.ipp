#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <cstdint>
#include <utility>

#include "confman/detail/transport/tcp_acceptor.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

inline constexpr std::size_t max_waiting_for_turn = 64;
// This many plain-text connections cost as much as one TLS handshake.
inline constexpr int plain_turns_per_handshake = 10;

inline std::chrono::steady_clock::duration share_of_second(std::size_t parts) {
  return std::chrono::steady_clock::duration(std::chrono::seconds(1)) / static_cast<std::int64_t>(parts);
}

// Limits silent connections, so that the member always has descriptors left for its log.
inline std::size_t room_for_silent(const tcp_options& options) {
  std::size_t room = options.on_client ? options.max_silent : options.max_incoming;
  if (const auto files = descriptor_limit())
    room = static_cast<std::size_t>(std::min<std::uint64_t>(room, *files / 4));
  return std::max<std::size_t>(room, 1);
}

CONFMAN_DECL tcp_acceptor::tcp_acceptor(asio::any_io_executor executor, std::shared_ptr<tcp_context> context)
    : executor_(std::move(executor)),
      context_(std::move(context)),
      max_silent_(room_for_silent(context_->options)),
      turn_timer_(executor_),
      deadline_timer_(executor_),
      pause_timer_(executor_) {}

CONFMAN_DECL void tcp_acceptor::gate::close() noexcept {
  if (acceptor.is_open()) end_for_children(acceptor.native_handle());
  std::error_code ignored;
  acceptor.close(ignored);
}

CONFMAN_DECL void tcp_acceptor::accept_at(std::list<gate> gates) {
  gates_.splice(gates_.end(), gates);
  resume();
}

CONFMAN_DECL void tcp_acceptor::resume() {
  for (gate& one : gates_)
    if (!one.armed) await_connection(one);
  watch_deadlines();
  if (!turn_armed_) give_turns();
}

CONFMAN_DECL void tcp_acceptor::stop() {
  stopped_ = true;
  for (gate& one : gates_) one.close();
  while (!all_.empty()) drop(arrival_ptr(all_.front()));
  turn_timer_.cancel();
  deadline_timer_.cancel();
  pause_timer_.cancel();
}

// --- until the first bytes ---

CONFMAN_DECL void tcp_acceptor::await_connection(gate& at) {
  at.acceptor.async_wait(asio::socket_base::wait_read, [self = shared_from_this(), &at](std::error_code) {
    at.armed = false;
    if (!self->stopped_) self->accept(at);
  });
  at.armed = true;
}

CONFMAN_DECL void tcp_acceptor::accept(gate& at) {
  loose_socket socket(executor_);
  const std::error_code error = accept_into(socket, at.acceptor, at.protocol);
  if (error == asio::error::would_block) return await_connection(at);
  if (error) {
    accept_after(at, std::chrono::milliseconds(100));  // retrying at once would spin without descriptors
    return report(
        {error, "can't accept a connection: " + with_advice(error) + ". The member keeps retrying"});
  }
  if (may_continue_accepting())
    await_connection(at);
  else
    accept_after(at, std::chrono::milliseconds(10));
  arrive(std::move(socket));
}

// Limits the accept rate, because a connection storm would take a whole core. A peer in the kernel's queue
// cannot be told from the storm, so the limit is lifted while a member is disconnected.
CONFMAN_DECL bool tcp_acceptor::may_continue_accepting() {
  const tcp_options& options = context_->options;
  const clock::time_point now = clock::now();
  const clock::duration pause = share_of_second(options.accepts_per_second);
  const clock::time_point limit = now + pause * static_cast<std::int64_t>(options.accepts_at_once);
  accepted_until_ = std::min(std::max(accepted_until_, now) + pause, limit);
  return accepted_until_ < limit || context_->counters->members < 2 * context_->peer_count;
}

// All gates share the pause.
CONFMAN_DECL void tcp_acceptor::accept_after(gate& at, clock::duration pause) {
  if (pause_timer_.expiry() <= clock::now()) pause_timer_.expires_after(pause);
  pause_timer_.async_wait([self = shared_from_this(), &at](std::error_code) {
    at.armed = false;
    if (!self->stopped_) self->await_connection(at);
  });
  at.armed = true;
}

CONFMAN_DECL void tcp_acceptor::arrive(loose_socket socket) {
  std::error_code error;
  socket.non_blocking(true, error);
  if (error) return;
  const auto a = std::make_shared<arrival>(std::move(socket));
  a->from = remote_address(a->socket);
  a->place = all_.insert(all_.end(), a);
  read_first(a);
  if (all_.size() - waiting_.size() - handshaking_.size() > max_silent_) {
    const arrival_ptr oldest = *std::find_if(all_.begin(), all_.end(), [this](const arrival_ptr& one) {
      return std::count(waiting_.begin(), waiting_.end(), one) +
                 std::count(handshaking_.begin(), handshaking_.end(), one) ==
             0;
    });
    evict(oldest, std::to_string(max_silent_) + " open connections have not identified themselves");
  }
  watch_deadlines();
}

CONFMAN_DECL void tcp_acceptor::read_first(const arrival_ptr& a) {
  std::error_code error;
  while (!error && a->size < a->bytes.size())
    a->size += a->socket.read_some(asio::buffer(a->bytes) + a->size, error);
  if (!error) return sort(a);
  if (error != asio::error::would_block) return drop(a);  // a probe of the port
  a->socket.async_wait(tcp_socket::wait_read, [self = shared_from_this(), a](std::error_code ended) {
    if (a->gone) return;
    if (ended) return self->drop(a);
    self->read_first(a);
  });
}

CONFMAN_DECL void tcp_acceptor::sort(const arrival_ptr& a) {
  const tcp_options& options = context_->options;
  const bool client = a->first() == client_preamble;
  const bool served = client && options.on_client;
  // Allocate first: after release(), a bad_alloc would leak the descriptor.
  if (!served) a->wire = std::make_unique<stream>(executor_, context_->executor);
  std::error_code error;
  const native_socket descriptor = a->socket.release(error);
  if (error) return drop(a);
  if (served) {
    forget(a);
    return options.on_client(descriptor);
  }
  if (a->wire->adopt(descriptor, a->first())) return drop(a);
  if (client)
    return refuse(a, {errc::not_allowed,
                      worded("the member serves no clients: to open the port of a partitioned_map's host, "
                             "set [[options.clients.plain]] or, with TLS, [[options.clients.roles]]. A "
                             "config_map's port is closed only if options.clients.enabled is false, or if "
                             "its custom transport accepts no clients")});
  if (begins_tls(a->first())) return options.tls ? wait_for_turn(a) : open(a);
  if (options.tls && options.tls->stage() == tls_stage::only) return open(a);  // which refuses it
  if (load_integer<std::uint32_t>(a->bytes.data()) <= max_greeting_bytes) return wait_for_turn(a);
  context_->count_refusal(errc::bad_frame);
  report({errc::bad_frame, "a connection from " + a->from.to_string() +
                               " was closed: it sent no hello (handshake); check that the other side is a "
                               "confman member and uses the right address and port"});
  drop(a);
}

// --- turns ---

CONFMAN_DECL std::map<asio::ip::address, std::size_t> tcp_acceptor::count_by_address(
    const std::vector<arrival_ptr>& all) {
  std::map<asio::ip::address, std::size_t> count;
  for (const arrival_ptr& a : all) ++count[a->from];
  return count;
}

// Returns the newest connection of the address with the fewest. In a flood, older ones have been abandoned.
CONFMAN_DECL tcp_acceptor::arrival_ptr tcp_acceptor::next_to_admit(const std::vector<arrival_ptr>& among) {
  auto count = count_by_address(among);
  return *std::min_element(among.rbegin(), among.rend(), [&](const arrival_ptr& a, const arrival_ptr& b) {
    return count[a->from] < count[b->from];
  });
}

// Returns the oldest connection of the address with the most.
CONFMAN_DECL tcp_acceptor::arrival_ptr tcp_acceptor::next_to_evict(const std::vector<arrival_ptr>& among) {
  auto count = count_by_address(among);
  return *std::max_element(among.begin(), among.end(), [&](const arrival_ptr& a, const arrival_ptr& b) {
    return count[a->from] < count[b->from];
  });
}

CONFMAN_DECL void tcp_acceptor::wait_for_turn(const arrival_ptr& a) {
  waiting_.push_back(a);
  if (waiting_.size() > max_waiting_for_turn)
    evict(next_to_evict(waiting_), "new connections are arriving too fast");
  if (!turn_armed_) give_turns();
}

CONFMAN_DECL void tcp_acceptor::give_turns() {
  const tcp_options& options = context_->options;
  const clock::duration pause = share_of_second(options.handshakes_per_second);
  const clock::duration burst = pause * static_cast<std::int64_t>(options.max_handshakes - 1);
  while (!waiting_.empty()) {
    const clock::time_point now = clock::now();
    if (paid_until_ > now + burst) return give_turns_at(paid_until_ - burst);
    const arrival_ptr next = next_to_admit(waiting_);
    const bool tls = begins_tls(next->first());
    if (tls && handshaking_.size() >= options.max_handshakes) {
      const arrival_ptr slow = next_to_evict(handshaking_);
      if (now - slow->since < options.hello_timeout / 4) return give_turns_at(now + pause);
      evict(slow, std::to_string(handshaking_.size()) + " TLS handshakes are under way, which is the limit");
    }
    paid_until_ = std::max(paid_until_, now) + (tls ? pause : pause / plain_turns_per_handshake);
    if (!tls) {
      hand_over(next);
      continue;
    }
    std::erase(waiting_, next);
    handshaking_.push_back(next);
    open(next);
  }
}

CONFMAN_DECL void tcp_acceptor::give_turns_at(clock::time_point then) {
  turn_timer_.expires_at(then);
  turn_timer_.async_wait([self = shared_from_this()](std::error_code) {
    self->turn_armed_ = false;
    self->give_turns();
  });
  turn_armed_ = true;
}

CONFMAN_DECL void tcp_acceptor::open(const arrival_ptr& a) {
  tune_socket(a->wire->socket(), context_->options.dead_peer_timeout);
  a->wire->async_accept(context_->options.tls, [self = shared_from_this(), a](const failure& why) {
    if (a->gone) return;
    if (!why) return self->hand_over(a);
    if (why.code.category() != confman_category()) return self->drop(a);  // the peer has disconnected
    self->refuse(a, why);
  });
}

// --- leaving ---

CONFMAN_DECL void tcp_acceptor::hand_over(const arrival_ptr& a) {
  if (context_->handed_over >= context_->options.max_incoming)
    return evict(a, "too many earlier connections are still waiting to be handled");
  if (a->wire->move_on()) return drop(a);
  forget(a);
  ++context_->handed_over;
  try {
    asio::post(context_->executor,
               [context = context_, to = on_member_, wire = std::move(a->wire)]() mutable {
                 --context->handed_over;
                 to(std::move(wire));
               });
  } catch (...) {
    --context_->handed_over;
    throw;
  }
}

CONFMAN_DECL void tcp_acceptor::refuse(const arrival_ptr& a, const failure& why) {
  std::erase(handshaking_, a);
  context_->count_refusal(why.code);
  const failure told(why.code, "node " + std::to_string(context_->options.self.value()) +
                                   " refused a connection from " + a->from.to_string() + ": " + why.what);
  report(told);
  a->refused = true;
  if (a->wire->writable()) {  // otherwise TLS has already sent the reason
    gather_buffer frame;
    append_refusal_frame(why, frame);
    a->wire->set_final_bytes(frame.str());
  }
  a->wire->async_finish([self = shared_from_this(), a](std::error_code) { self->drop(a); });
}

CONFMAN_DECL void tcp_acceptor::evict(const arrival_ptr& a, const std::string& because) {
  context_->count_refusal(errc::busy);
  report({errc::busy, "closed a connection from " + a->from.to_string() + ": " + because +
                          "; is something other than a member or a client connecting?"});
  drop(a);
}

CONFMAN_DECL void tcp_acceptor::forget(const arrival_ptr& a) {
  a->gone = true;
  std::erase(waiting_, a);
  std::erase(handshaking_, a);
  all_.erase(a->place);
}

CONFMAN_DECL void tcp_acceptor::drop(const arrival_ptr& a) {
  if (a->gone) return;
  std::error_code ignored;
  if (a->socket.is_open()) end_for_children(a->socket.native_handle());
  a->socket.close(ignored);
  if (a->wire) a->wire->close();
  forget(a);
}

CONFMAN_DECL void tcp_acceptor::watch_deadlines() {
  if (all_.empty() || deadline_armed_) return;
  deadline_timer_.expires_at(all_.front()->since + context_->options.hello_timeout);
  deadline_timer_.async_wait([self = shared_from_this()](std::error_code) {
    self->deadline_armed_ = false;
    const clock::time_point too_old = clock::now() - self->context_->options.hello_timeout;
    while (!self->all_.empty() && self->all_.front()->since <= too_old) {
      const arrival_ptr late = self->all_.front();
      if (!late->refused) self->context_->count_refusal(errc::timed_out);
      self->drop(late);
    }
    self->watch_deadlines();
  });
  deadline_armed_ = true;
}

CONFMAN_DECL void tcp_acceptor::report(failure event) {
  if (!told_.passes(event.what)) return;
  asio::post(context_->executor,
             [context = context_, event = std::move(event)]() mutable { context->report(std::move(event)); });
}

}  // namespace confman::detail
