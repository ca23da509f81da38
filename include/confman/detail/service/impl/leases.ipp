// These handlers serve the leases that belong to clients, and the queues of their locks.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

[[nodiscard]] inline lease_key key_of(const connection& client, const protocol::lease_name& lease) {
  return {lease.id, lease_verifier(lease.secret, client.who().role)};
}

CONFMAN_DECL void verify_lease(const request_context& o, const protocol::lease_name& lease,
                               std::uint64_t revision, std::function<void(const failure&, bool)> then) {
  // A lease's id is the revision that opened it. Before that revision, a missing row means nothing.
  const version opened{term_t(), log_index(std::max(revision, lease.id))};
  o.when_fresh({protocol::freshness::level::at_least, opened}, [o, lease,
                                                                then = std::move(then)](const failure& late) {
    if (late.code == errc::timed_out) return then({errc::busy, "nothing was done: " + late.what}, false);
    if (late) return then(late, false);
    const result<lease_row> row = o.client.home.map().find_lease(lease.id);
    if (!row) return then(row.error().code == errc::session_expired ? failure() : row.error(), false);
    if (row->verifier == key_of(o.client, lease).verifier) return then({}, true);
    const failure foreign{errc::session_expired,
                          "lease " + std::to_string(lease.id) +
                              " can't be used: its secret is wrong, or it belongs to another role or "
                              "cluster. Open a new lease"};
    o.client.home.report(severity::warning, event_kind::security, foreign.code,
                         o.client.name() + " was refused a request: " + foreign.what);
    then(foreign, false);
  });
}

CONFMAN_DECL bool take_allowance(connection& client, const protocol::request_body& asked) {
  // A few leases may be unknown here, because they have ended or this member lags.
  constexpr std::size_t most_unknown = 16;
  constexpr std::chrono::seconds ping_period{2};
  server& home = client.home;
  if (const auto* const lock = std::get_if<protocol::renew_lock>(&asked)) {
    if (allows_lock_renewal(client, lock->lock_id)) return true;
  } else if (const auto* const renewal = std::get_if<protocol::renew_leases>(&asked)) {
    if (!home.leases) return false;
    std::size_t unknown = 0;
    for (const protocol::lease_name& lease : renewal->leases)
      if (!home.leases->allow(key_of(client, lease)) && ++unknown > most_unknown) return false;
    if (unknown == 0 && !renewal->leases.empty()) return true;
  }
  return client.pings.take(home.loop.now(), ping_period);
}

// --- opening, renewing and closing

[[nodiscard]] inline failure check_opening(const server& home, std::chrono::milliseconds time_to_live) {
  if (failure wrong = home.map().check_time_to_live(time_to_live)) return wrong;
  if (!home.map().offers_leases())
    return {errc::format_unsupported,
            "no lease was opened, because a member is too old for clients' leases: upgrade all members"};
  // The leader enforces the limit exactly. This check spares it the requests that would certainly fail.
  const std::size_t most = home.settings.clients.max_leases;
  if (home.map().client_leases() < most) return {};
  return {errc::busy, "the clients of this cluster have reached options.clients.max_leases (" +
                          std::to_string(most) + "): no lease was opened; retry later, or raise the limit"};
}

CONFMAN_DECL void handle(const request_context& o, protocol::open_lease&& r) {
  server& home = o.client.home;
  const std::chrono::milliseconds time_to_live = to_time(r.time_to_live_ms);
  if (failure wrong = check_opening(home, time_to_live)) return o.refuse(std::move(wrong));
  const result<call_pointer> waits = o.begin_call();
  if (!waits) return o.refuse(waits.error());
  home.map().open_lease(
      lease_verifier(r.secret, o.client.who().role), time_to_live,
      [waiting = *waits](std::error_code code, const apply_result& done) {
        waiting->finish([&] {
          if (code) return waiting->answer({code, "no lease was opened: " + code.message()}, {});
          waiting->answer({}, protocol::lease_opened{done.revision, done.previous_revision, done.at});
        });
      });
}

CONFMAN_DECL void handle(const request_context& o, protocol::renew_leases&& r) {
  server& home = o.client.home;
  if (home.ended()) return o.refuse(failure(errc::stopped));
  if (r.leases.empty()) return o.answer(protocol::leases_renewed{});
  // Other requests must not use up a quota that urgent renewals need. Their rate bounds them instead.
  const result<call_pointer> waits = o.urgent ? result<call_pointer>(o.uncounted_call()) : o.begin_call();
  if (!waits) return o.refuse(waits.error());
  std::vector<lease_key> keys;
  keys.reserve(r.leases.size());
  for (const protocol::lease_name& lease : r.leases) keys.push_back(key_of(o.client, lease));
  home.leases->renew(std::move(keys), [waiting = *waits](std::error_code code,
                                                         std::vector<std::uint64_t> alive) {
    waiting->finish([&] {
      connection& client = *waiting->client;
      for (const std::uint64_t id : alive)
        client.holds_until = std::max(client.holds_until, client.home.leases->kept_until(id));
      waiting->answer(code ? failure(code, "the renewal was not confirmed: " + code.message()) : failure(),
                      protocol::leases_renewed{std::move(alive)});
    });
  });
}

CONFMAN_DECL void handle(const request_context& o, protocol::close_lease&& r) {
  verify_lease(o, r.lease, 0, [o, id = r.lease.id](const failure& refused, bool exists) {
    if (refused) return o.refuse(refused);
    if (!exists) return o.answer(protocol::write_answer{});
    const result<call_pointer> waits = o.begin_call();
    if (!waits) return o.refuse(waits.error());
    o.client.home.leases->forget(id);
    o.client.home.map().close_lease(
        id, [waiting = *waits, id](std::error_code code, const apply_result& done) {
          waiting->finish([&] { waiting->answer(code, "lease " + std::to_string(id), done); });
        });
  });
}

// --- locks

class turn_task final : public task {
 public:
  turn_task(const request_context& o, protocol::await_turn asked)
      : task(o.client, o.id), asked_(std::move(asked)) {}

  void begin(const request_context& o) {
    verify_lease(o, asked_.lease, asked_.revision, [self = weak()](const failure& refused, bool) {
      if (const std::shared_ptr<turn_task> waiting = self.lock())
        refused ? waiting->fail(refused) : waiting->wait();
    });
  }
  void look(loop_time) override {}

 private:
  using state = protocol::turn_answer::state;

  [[nodiscard]] std::weak_ptr<turn_task> weak() {
    return std::static_pointer_cast<turn_task>(shared_from_this());
  }

  // The client may read at another member, which must first have reached this position.
  void answer(protocol::turn_answer told, bool last) {
    told.at = client_.home.map().state().snapshot().at();
    task::answer(std::move(told), last);
  }

  void wait() {
    server& home = client_.home;
    const std::optional<map_entry> place = home.map().state().get(asked_.place);
    if (!place || place->owner() != asked_.lease.id) return answer(protocol::turn_answer{state::gone}, true);
    // A place that is the first already needs no quota.
    if (asked_.wait) no_quota_ = client_.lacks(resource::locks);
    const bool waits = asked_.wait && !no_quota_;
    count_.set(waits ? 1 : 0);
    wait_ = home.turns->await(asked_.lock, asked_.place, asked_.revision, waits,
                              [self = weak()](const lock_turns::answer& found) {
                                if (const std::shared_ptr<turn_task> waiting = self.lock())
                                  waiting->client_.guard([&] { waiting->tell(found); });
                              });
  }

  void tell(const lock_turns::answer& found) {
    constexpr std::size_t most_name_bytes = 8192;
    if (found.error) return fail(found.error);
    if (found.place != lock_turns::turn::waiting)
      return answer(
          protocol::turn_answer{found.place == lock_turns::turn::first ? state::first : state::gone}, true);
    if (no_quota_) return fail(no_quota_);
    const bool may_read = !authorize(client_.who(), protocol::list{asked_.lock + "/"});
    answer(protocol::turn_answer{state::waiting, found.holder.substr(0, may_read ? most_name_bytes : 0)},
           true);
  }

  const protocol::await_turn asked_;
  quota_guard count_ = client_.take(resource::locks, 0);
  failure no_quota_;
  std::shared_ptr<void> wait_;
};

CONFMAN_DECL void handle(const request_context& o, protocol::await_turn&& r) {
  if (failure wrong = validate_key(r.place)) return o.refuse(std::move(wrong));
  const auto turn = std::make_shared<turn_task>(o, std::move(r));
  o.client.add(turn);
  turn->begin(o);
}

// Returns the lease whose place holds the lock with this fencing token.
[[nodiscard]] inline result<std::uint64_t> find_holder(server& home, const protocol::revoke_lock& r) {
  const std::string refused = "the lock " + detail::quoted(r.lock) + " was not revoked, because ";
  const map_snapshot state = home.map().state().snapshot();
  const std::optional<map_entry> place = home.holders.of(state, r.lock);
  if (!place) return failure(errc::compare_failed, refused + "nobody holds it");
  const result<lease_row> row = home.map().find_lease(place->owner());
  if (!row && row.error().code != errc::session_expired) return row.error();
  if (row) {
    const std::uint64_t fence =
        known_fence(row->fence_base, place->owner(), place->create_revision(), state.revision());
    if (fence == r.fence) return place->owner();
    if (fence == 0)
      return failure(
          errc::compare_failed,
          refused +
              "it was taken before a restore, so its fencing token is unknown: wait until its lease expires");
  }
  return failure(errc::compare_failed, refused + "its holder does not have the fencing token " +
                                           std::to_string(r.fence) + ": look up the current holder");
}

CONFMAN_DECL void handle(const request_context& o, protocol::revoke_lock&& r) {
  if (failure wrong = validate_key(r.lock)) return o.refuse(std::move(wrong));
  report_administration(o.client, "revoke the lock " + detail::quoted(r.lock) + " with fencing token " +
                                      std::to_string(r.fence));
  // A stale state could show a former holder, whose lease may have other locks.
  o.when_fresh(
      {protocol::freshness::level::linearizable, {}}, [o, asked = std::move(r)](const failure& stale) {
        // A client repeats a revocation only if the error says that nothing was done.
        if (stale.code == errc::timed_out) return o.refuse({errc::busy, "nothing was done: " + stale.what});
        if (stale) return o.refuse(stale);
        const result<std::uint64_t> lease = find_holder(o.client.home, asked);
        if (!lease) return o.refuse(lease.error());
        const result<call_pointer> waits = o.begin_call();
        if (!waits) return o.refuse(waits.error());
        (*waits)->subject = "the lock " + detail::quoted(asked.lock);
        o.client.home.map().revoke_lease(
            *lease, [waiting = *waits](std::error_code code, const apply_result& done) {
              waiting->finish([&] {
                if (code != errc::session_expired) return waiting->answer(code, waiting->subject, done);
                waiting->answer({errc::compare_failed,
                                 waiting->subject + " was not revoked, because its holder's lease has ended"},
                                {});
              });
            });
      });
}

}  // namespace confman::detail::service
