#pragma once

#include <algorithm>
#include <utility>
#include <variant>

#include "confman/detail/client/lease_port.hpp"
#include "confman/detail/locks/lock_errors.hpp"

namespace confman::detail {

[[nodiscard]] inline failure lease_was_abandoned() {
  return {errc::session_expired,
          "the lease has ended, because the cluster was restored or bootstrapped again"};
}

// A request about a lease that is open. It has one answer.
class lease_port::lease_call final : public client_call {
 public:
  lease_call(call_kind kind, protocol::request_body body, client_core::done_function then)
      : client_call(kind, std::move(body), "the lease's request"), done(std::move(then)) {
    urgent = true;
  }

  void admitted(client_core&) override {
    const auto* const turn = std::get_if<protocol::await_turn>(&request);
    if (turn && turn->wait) deadline = waits_until = client_time::max();
  }
  void take(client_core& core, protocol::answer&& answer, client_time) override {
    core.finish(*this);
    tell(std::move(answer));
  }
  void fail(client_core&, failure why) override { tell({.error = std::move(why)}); }
  void timeline_changed(client_core& core) override { core.fail(*this, lease_was_abandoned()); }

  client_core::done_function done;  // It is empty if nobody waits.

 private:
  void tell(protocol::answer&& answer) {
    if (const client_core::done_function then = std::exchange(done, nullptr)) then(std::move(answer));
  }
};

class lease_port::opening_call final : public client_call {
 public:
  opening_call(std::weak_ptr<lease_port> port, std::chrono::milliseconds time_to_live, open_handler done)
      : client_call(call_kind::lease, protocol::open_lease{}, "opening a lease"),
        port_(std::move(port)),
        wanted_(time_to_live),
        done_(std::move(done)) {
    urgent = true;
  }

  // Each attempt opens another lease. One whose answer is lost has no keys, and expires.
  void prepare(client_core& core, const client_link& to, client_time) override {
    const std::chrono::milliseconds election_timeout(
        static_cast<std::int64_t>(std::min(to.welcome().election_timeout_ms, max_live_ttl_ms)));
    const std::chrono::milliseconds time_to_live = settle_time_to_live(wanted_, election_timeout);
    if (const failure wrong = check_time_to_live(time_to_live, election_timeout))
      return core.fail(*this, wrong);
    event_loop& loop = core.loop();
    request = protocol::open_lease{{loop.random(), loop.random()},
                                   static_cast<std::uint64_t>(time_to_live.count())};
    state_ = std::make_shared<lease_state>(time_to_live, lease_holder::client);
    sent_ = loop.boot_now();
  }
  void take(client_core& core, protocol::answer&& answer, client_time) override {
    core.finish(*this);
    if (answer.error) return done_(answer.error, nullptr);
    const std::shared_ptr<lease_port> port = port_.lock();
    if (!port) return;
    const auto& told = std::get<protocol::lease_opened>(answer.body);
    state_->sent(sent_);
    state_->opened(told.id, told.fence_base);
    port->opened(std::get<protocol::open_lease>(request).secret, state_, sent_);
    done_({}, state_);
  }
  void fail(client_core&, failure why) override { done_(why, nullptr); }

 private:
  const std::weak_ptr<lease_port> port_;
  const std::chrono::milliseconds wanted_;
  const open_handler done_;
  std::shared_ptr<lease_state> state_;
  boot_time sent_{};
};

CONFMAN_DECL lease_port::lease_port(std::shared_ptr<client_core> core, std::function<void()> on_loss)
    : core_(std::move(core)), loop_(core_->loop()), on_loss_(std::move(on_loss)) {}

// --- for lock_core

CONFMAN_DECL void lease_port::open_lease(std::chrono::milliseconds time_to_live, lease_holder,
                                         open_handler done) {
  const auto call = std::make_shared<opening_call>(weak_from_this(), time_to_live, std::move(done));
  call->number = core_->next_number();
  latest_write_ = call;
  core_->admit(call);
}

CONFMAN_DECL void lease_port::close_lease(const lease_state& ended) {
  const lease* const known = find(ended);
  if (!known) return;
  // If work still relies on the lease, it is left to expire.
  if (ended.relied_on_until() <= loop_.boot_now())
    start(std::make_shared<lease_call>(call_kind::read, protocol::close_lease{known->name}, nullptr), known);
  leases_.erase(ended.id());
  leases_changed();
}

// The commit has no write session, because lock_core resolves an unknown outcome itself. An idle holder thus
// leaves no session to close, and session_expired can only mean the lease.
CONFMAN_DECL void lease_port::commit(const lease_state& owner, const transaction& changes,
                                     commit_handler done) {
  const lease* const known = find(owner);
  const auto call = std::make_shared<lease_call>(
      call_kind::lease,
      protocol::commit{.items = changes.encoded(), .lease = known ? known->name : protocol::lease_name{}},
      [done = std::move(done)](protocol::answer&& answer) {
        done(answer.error, answer.error ? 0 : std::get<protocol::commit_answer>(answer.body).result.revision);
      });
  latest_write_ = call;
  start(call, known);
}

CONFMAN_DECL std::shared_ptr<void> lease_port::await_turn(const lease_state& owner, const std::string& lock,
                                                          const std::string& place, std::uint64_t revision,
                                                          bool wait, turn_handler done) {
  const lease* const known = find(owner);
  const auto call = std::make_shared<lease_call>(
      call_kind::lock,
      protocol::await_turn{known ? known->name : protocol::lease_name{}, lock, place, revision, wait},
      [done = std::move(done)](protocol::answer&& answer) {
        if (answer.error) return done({std::move(answer.error)});
        using state = protocol::turn_answer::state;
        using turn = lock_turns::turn;
        auto& told = std::get<protocol::turn_answer>(answer.body);
        const turn otherwise = told.place == state::waiting ? turn::waiting : turn::gone;
        done({{}, told.place == state::first ? turn::first : otherwise, std::move(told.holder)});
      });
  start(call, known);
  return {call.get(), [call, core = std::weak_ptr(core_)](void*) {
            call->done = nullptr;
            const std::shared_ptr<client_core> alive = core.lock();
            if (alive && !call->ended) alive->cancel(call->number);
          }};
}

CONFMAN_DECL failure lease_port::explain_timeout(std::string_view, std::string_view,
                                                 std::chrono::milliseconds wait) {
  const std::shared_ptr<client_call> pending = latest_write_.lock();
  if (pending && !pending->ended && !pending->link) return core_->why_unserved(*pending, loop_.now());
  if (!core_->main_link()) return core_->why_no_member();
  return {
      errc::timed_out,
      "the cluster didn't answer" + wait_text(wait) +
          worded(": check that a majority of the voters is running, or wait longer ([[lock_options.wait]])")};
}

CONFMAN_DECL void lease_port::abandon_leases() {
  for (const auto& [id, known] : std::exchange(leases_, {})) known.state->give_up();
  leases_changed();
  on_loss_();
}

// --- the table of leases

// Another timeline may give out the same id again.
CONFMAN_DECL lease_port::lease* lease_port::find(const lease_state& state) {
  const auto found = leases_.find(state.id());
  return found != leases_.end() && found->second.state.get() == &state ? &found->second : nullptr;
}

CONFMAN_DECL void lease_port::start(const std::shared_ptr<lease_call>& call, const lease* owner) {
  call->number = core_->next_number();
  if (owner) return core_->admit(call);
  // Without memory for this, the caller hears nothing, and lock_core drops the lease by itself.
  loop_.post([core = core_, call] { call->fail(*core, lease_was_abandoned()); });
}

CONFMAN_DECL void lease_port::opened(const protocol::lease_secret& secret, std::shared_ptr<lease_state> state,
                                     boot_time sent) {
  const std::uint64_t id = state->id();
  const boot_time lives = state->time_to_live();
  leases_[id] = {{id, secret}, std::move(state), sent + lives / 8, sent + lives / 4};
  leases_changed();
}

CONFMAN_DECL void lease_port::leases_changed() {
  boot_time shortest = boot_time::max();
  for (const auto& [id, known] : leases_) shortest = std::min(shortest, known.state->time_to_live());
  core_->want_standby(!leases_.empty());
  core_->limit_pauses(std::chrono::duration_cast<std::chrono::microseconds>(shortest / 8));
  schedule();
}

// --- renewals

CONFMAN_DECL void lease_port::schedule() {
  boot_time next = boot_time::max();
  for (const auto& [id, known] : leases_) next = std::min(next, known.due);
  if (leases_.empty()) return timer_.reset();
  if (!timer_) timer_ = loop_.make_timer([this] { renew(); });
  if (next == boot_time::max()) return timer_->cancel();
  timer_->set(loop_.now() + std::chrono::ceil<loop_time::duration>(next - loop_.boot_now()));
}

// Sends one renewal for the leases that are due or nearly so. A lease that is not confirmed within a tenth of
// its time to live is due again, and the next renewal takes the other link.
CONFMAN_DECL void lease_port::renew() {
  const boot_time now = loop_.boot_now();
  bool lost = false;
  std::vector<lease*> round;
  for (auto& [id, known] : leases_) {
    if (now < known.earliest) continue;
    if (const bool holds = known.state->holds(now); !holds || !known.state->is_renewed()) {
      known.earliest = known.due = boot_time::max();
      lost = lost || !holds;
      continue;
    }
    if (const std::shared_ptr<member_link> late = std::exchange(known.asked, {}).lock())
      core_->probe(static_cast<client_link&>(*late),
                   std::chrono::ceil<client_time::duration>(known.state->time_to_live() / 4));
    round.push_back(&known);
  }
  client_link* const link = round.empty() ? nullptr : core_->renewal_link();
  lease_list states;
  for (lease* const known : round) {
    known->earliest = known->due = now + known->state->time_to_live() / (link ? 10 : 50);
    if (!link) continue;
    known->asked = link->weak_from_this();
    states.push_back(known->state);
    if (states.size() == protocol::max_renewals) send_renewal(*link, std::exchange(states, {}));
  }
  schedule();
  if (!states.empty()) send_renewal(*link, states);
  if (lost) on_loss_();
}

CONFMAN_DECL void lease_port::send_renewal(client_link& link, const lease_list& states) {
  protocol::renew_leases request;
  boot_time longest{};
  for (const std::shared_ptr<lease_state>& state : states) {
    request.leases.push_back(leases_.at(state->id()).name);
    longest = std::max(longest, state->time_to_live());
  }
  core_->send_on(link, std::move(request), std::chrono::ceil<std::chrono::milliseconds>(longest),
                 [weak = weak_from_this(), states, sent = loop_.boot_now()](protocol::answer&& answer) {
                   const std::shared_ptr<lease_port> self = weak.lock();
                   if (self && !answer.error)
                     self->renewed(states, std::get<protocol::leases_renewed>(answer.body).alive, sent);
                 });
}

CONFMAN_DECL void lease_port::renewed(const lease_list& states, std::vector<std::uint64_t>& alive,
                                      boot_time sent) {
  std::sort(alive.begin(), alive.end());
  bool lost = false;
  for (const std::shared_ptr<lease_state>& state : states) {
    lease* const known = find(*state);
    if (!known) continue;
    if (!std::binary_search(alive.begin(), alive.end(), state->id())) state->give_up();
    if (!state->holds(loop_.boot_now())) {
      lost = true;
      continue;
    }
    state->confirmed(sent);
    known->asked.reset();
    known->earliest = std::max(known->earliest, sent + state->time_to_live() / 8);
    known->due = std::max(known->due, sent + state->time_to_live() / 4);
  }
  schedule();
  if (lost) on_loss_();
}

}  // namespace confman::detail
