// These handlers acquire and renew the locks that a member holds for its clients.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "confman/detail/group/keep_alive.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// The client believes in the lock for a lease from when it has sent its renewal. A lease is shorter than the
// member's own certainty, and the member doesn't release the lock before it is over, unless the client says
// so. So there are never two believers, whatever becomes of connection and member.
class lock_task final : public task {
 public:
  explicit lock_task(const request_context& o) : task(o.client, o.id) {}
  ~lock_task() override {
    if (request_) request_->cancel();
  }

  void ask(protocol::lock&& r) {
    request_ = std::make_shared<lock_request>();
    request_->key = std::move(r.key);
    request_->time_to_live = to_time(r.time_to_live_ms);
    if (r.wait_ms) request_->wait = to_time(*r.wait_ms);
    // The certificate's name comes first, so that no client can pass for another.
    const std::string& actor = client_.who().actor;
    request_->who = actor + (actor.empty() || r.who.empty() ? "" : ": ") + r.who;
    request_->done = [loop = &client_.home.loop, self = weak_from_this()](const failure& error,
                                                                          std::shared_ptr<client_lock> got) {
      try_post(*loop, [self, error, lock = std::move(got)] {
        const auto waiting = std::static_pointer_cast<lock_task>(self.lock());
        if (waiting) waiting->client_.guard([&] { waiting->answered(error, lock); });
      });
    };
    client_.home.map().lock(request_);
  }

  // Nothing: the lock is lost, or not had yet.
  [[nodiscard]] std::chrono::milliseconds renew() {
    // A member that stops would promise a lease for which the others then wait in vain.
    const std::chrono::nanoseconds left =
        lock_ && !client_.home.ended() ? lock_->left() : std::chrono::nanoseconds();
    leased_until_ = std::max(leased_until_, client_.home.loop.now() + left);
    return detail::client_lease_within(left);
  }

  [[nodiscard]] bool take_allowance() {
    return lock_ && renewals_.take(client_.home.loop.now(), lock_->time_to_live());
  }

  // A client of release 0.2.0 cancels a lock whose renewal was refused, although its holder may rely on the
  // last lease. Removing the task first makes that cancellation a no-op.
  void expire() {
    if (!lock_) return;
    abandon();
    client_.remove(id);
  }

  void look(loop_time now) override {
    if (lock_ && now > std::max(leased_until_, first_renewal_by_)) client_.remove(id);
  }

  void abandon() noexcept override {
    if (!lock_ || leased_until_ <= client_.home.loop.now()) return;
    try {
      client_.home.keep_until(lock_, leased_until_);
    } catch (const std::bad_alloc&) {
      self_ = shared_from_this();  // better a lock that stays until the member ends than two believers
    }
  }

 private:
  void answered(const failure& error, std::shared_ptr<client_lock> lock) {
    request_.reset();
    if (error) return answer({}, true, error);
    lock_ = std::move(lock);
    first_renewal_by_ = client_.home.loop.now() + lock_->time_to_live();
    const auto time_to_live = std::chrono::duration_cast<std::chrono::milliseconds>(lock_->time_to_live());
    client_.send({id,
                  true,
                  {},
                  protocol::lock_answer{lock_->fence(), std::string(lock_->place()), lock_->revision(),
                                        static_cast<std::uint64_t>(time_to_live.count())}});
  }

  const quota_guard count_ = client_.take(resource::locks, 1);
  std::shared_ptr<lock_request> request_;  // while it waits
  std::shared_ptr<client_lock> lock_;
  std::shared_ptr<task> self_;  // see abandon()
  loop_time first_renewal_by_;
  loop_time leased_until_;
  allowance renewals_;
};

CONFMAN_DECL void handle(const request_context& o, protocol::lock&& r) {
  constexpr std::size_t max_who_bytes = 4096;
  server& home = o.client.home;
  if (home.ended()) return o.refuse(failure(errc::stopped));
  if (r.who.size() > max_who_bytes)
    return o.refuse({errc::value_too_large, "the lock holder's name (`who`) has " +
                                                std::to_string(r.who.size()) + " bytes, but the limit is " +
                                                std::to_string(max_who_bytes)});
  if (failure full = o.client.lacks(resource::locks)) return o.refuse(std::move(full));
  // The lock's thread writes up to four entries for it. Those entries are no requests of the connection, so
  // only their pace keeps them from filling the map's queues.
  const auto others = std::min<std::int64_t>(static_cast<std::int64_t>(home.used[resource::locks]), 1000);
  home.share.charge_always(std::chrono::microseconds(200 + others / 4));
  const auto lock = std::make_shared<lock_task>(o);
  o.client.add(lock);
  lock->ask(std::move(r));
}

CONFMAN_DECL bool allows_lock_renewal(connection& client, std::uint64_t lock_id) {
  const auto lock = std::dynamic_pointer_cast<lock_task>(client.find(lock_id));
  return lock && lock->take_allowance();
}

CONFMAN_DECL void handle(const request_context& o, protocol::renew_lock&& r) {
  const auto lock = std::dynamic_pointer_cast<lock_task>(o.client.find(r.lock_id));
  const std::chrono::milliseconds lease = lock ? lock->renew() : std::chrono::milliseconds();
  if (lease.count() > 0) return o.answer(protocol::lease_answer{static_cast<std::uint64_t>(lease.count())});
  if (lock) lock->expire();
  o.refuse({errc::session_expired,
            "this connection doesn't hold that lock: its lease was not renewed in time, or the member lost "
            "contact with the cluster; acquire the lock again"});
}

}  // namespace confman::detail::service
