#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/client/lock_call.hpp"
#include "confman/detail/client/lock_router.hpp"
#include "confman/detail/locks/lock_errors.hpp"

namespace confman::detail {

CONFMAN_DECL std::shared_ptr<lock_router> lock_router::make(const std::shared_ptr<client_core>& core,
                                                            std::function<void(const failure&)> report) {
  const std::shared_ptr<lock_router> made(new lock_router());
  const std::weak_ptr<lock_router> weak = made;
  made->core_ = core;
  made->port_ = std::make_shared<lease_port>(core, [weak] {
    if (const std::shared_ptr<lock_router> self = weak.lock()) self->leased_->examine_leases();
  });
  made->leased_ = std::make_shared<lock_core>(core->loop(), *made->port_, std::move(report),
                                              core->options().silence_timeout);
  // A restore may revive a place that this client has released, so no lease may continue.
  core->on_new_timeline([weak](const failure&) {
    if (const std::shared_ptr<lock_router> self = weak.lock()) self->port_->abandon_leases();
  });
  return made;
}

CONFMAN_DECL void lock_router::lock(std::uint64_t number, wanted_lock asked) {
  const auto refuse = [&asked](const failure& why) { asked.done(of_call("lock", asked.key, why), {}); };
  if (stopped_) return refuse(client_has_ended());
  if (const failure wrong = validate(core_->options())) return asked.done(wrong, {});
  if (constexpr std::size_t most = protocol::request_overhead_bytes / 2; asked.how.who.size() > most)
    return refuse({errc::value_too_large, "lock_options::who has " + std::to_string(asked.how.who.size()) +
                                              " bytes: at most " + std::to_string(most) + " are allowed"});
  if (requests_.size() >= core_->options().max_pending_requests)
    return refuse({errc::busy, "this client already holds or waits for " + std::to_string(requests_.size()) +
                                   " locks: release some, or raise client_options.max_pending_requests"});
  if (asked.how.wait && *asked.how.wait > longest_wait) asked.how.wait.reset();
  if (asked.how.wait) asked.how.wait = std::max(*asked.how.wait, std::chrono::milliseconds(0));
  const bool plain = asked.use == lock_use::plain;
  if (plain) asked.use = lock_use::client;
  requests_.emplace(number, request{std::move(asked), core_->loop().now()});
  plain ? ask_member(number, true) : ask_with_lease(number);
}

CONFMAN_DECL void lock_router::cancel(std::uint64_t number, const failure& why) {
  const auto found = requests_.find(number);
  if (found == requests_.end()) return;
  found->second.call != 0 ? core_->cancel_now(found->second.call, why.code) : leased_->cancel(number, why);
}

CONFMAN_DECL void lock_router::release(std::uint64_t number) {
  const auto found = requests_.find(number);
  if (found == requests_.end() || found->second.asked.done) return;
  const auto node = requests_.extract(found);
  if (node.mapped().call == 0) return leased_->release(number);
  core_->visit(node.mapped().call,
               [](client_core& core, client_call& call) { static_cast<lock_call&>(call).release(core); });
}

CONFMAN_DECL void lock_router::stop() {
  if (std::exchange(stopped_, true)) return;
  leased_->stop();
  port_->abandon_leases();
  // client_core::close() ends the calls of the locks that members hold.
  for (const auto& [number, r] : std::exchange(requests_, {}))
    if (r.asked.done) r.asked.done(of_call("lock", r.asked.key, client_has_ended()), {});
}

CONFMAN_DECL wanted_lock lock_router::attempt(std::uint64_t number) {
  const request& r = requests_.at(number);
  wanted_lock next = r.asked;
  if (next.how.wait) {
    const auto spent = std::chrono::floor<std::chrono::milliseconds>(core_->loop().now() - r.began);
    *next.how.wait -= std::min(spent, *next.how.wait);
  }
  next.done = [weak = weak_from_this(), number](const failure& why, lock_grant granted) {
    if (const std::shared_ptr<lock_router> self = weak.lock())
      self->answered(number, why, std::move(granted));
  };
  return next;
}

// The call finds a member as any other call does, and fails in the same ways if there is none.
CONFMAN_DECL void lock_router::ask_member(std::uint64_t number, bool tries_lease) {
  const auto use_lease = [weak = weak_from_this(), number] {
    const std::shared_ptr<lock_router> self = weak.lock();
    if (self && !self->stopped_) self->ask_with_lease(number);
  };
  const auto call = std::make_shared<lock_call>(attempt(number), use_lease, tries_lease);
  call->number = requests_.at(number).call = core_->next_number();
  core_->admit(call);
}

CONFMAN_DECL void lock_router::ask_with_lease(std::uint64_t number) {
  requests_.at(number).call = 0;
  leased_->lock(number, attempt(number));
}

CONFMAN_DECL void lock_router::answered(std::uint64_t number, failure why, lock_grant granted) {
  if (stopped_) return;
  request& r = requests_.at(number);
  if (!why) return std::exchange(r.asked.done, nullptr)({}, std::move(granted));
  if (r.asked.use == lock_use::client) {
    if (r.call == 0 && why.code == errc::format_unsupported) return ask_member(number, false);
    // A caller that does not wait for the lock still has request_timeout to get through a failover.
    if (why.code == errc::outcome_unknown || why.code == errc::session_expired) {
      if (core_->loop().now() < r.began + core_->options().request_timeout) return ask_member(number, true);
      why.code = errc::timed_out;
    }
  }
  const auto node = requests_.extract(number);
  node.mapped().asked.done(why, {});
}

}  // namespace confman::detail
