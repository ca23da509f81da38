#include "fleet/users.hpp"

#include <utility>

namespace fleet_sim {

// --- locks

lock_user::lock_user(world& in, loop& on, lock_backend& locks, bool in_member)
    : w_(in), thread_(on), locks_(locks), in_member_(in_member), own_key_("/at/" + on.host.address) {
  for (worker& each : workers_)
    if (w_.random.chance(600)) ask_later(each);
  if (w_.random.coin()) announce_later();
}

void lock_user::ask_later(worker& me) {
  me.who.clear();
  thread_.later(w_.random.skewed(ms, 8 * second), [this, &me] {
    if (!w_.healing && !stopped_) ask(me);
  });
}

void lock_user::ask(worker& me) {
  const std::string key = me.keeps ? "/locks" + own_key_ : shared_locks[w_.random.below(shared_locks.size())];
  lock_options how{.time_to_live = in_ms(w_.time_to_live), .who = me.who = w_.tag("lock")};
  if (w_.random.chance(300)) how.wait = in_ms(w_.random.skewed(0, second));
  w_.net.trace(thread_.host, "{} asks for {}", me.who, key);
  const auto done = [this, &me, key, must_succeed = w_.only_renewals && !how.wait](const failure& why,
                                                                                   const lock_grant& got) {
    if (thread_.ended() || stopped_) return;
    if (!why) return granted(me, key, got);
    w_.net.trace(thread_.host, "{} fails: {}", me.who, why.what);
    if (must_succeed && why.code != std::errc::operation_canceled)
      w_.judge.fail(invariant::renewal, me.who + " has failed: " + why.what);
    ask_later(me);
  };
  me.number = w_.next_number();
  locks_.lock(me.number, {key, std::move(how), lock_use::plain, 0, done});
  if (!w_.random.chance(200)) return;
  thread_.later(w_.random.skewed(0, w_.random.coin() ? 20 * ms : 2 * second), [this, &me, who = me.who] {
    if (me.who != who || me.held) return;
    w_.judge.count("cancelled waits for a lock");
    locks_.cancel(me.number, {std::make_error_code(std::errc::operation_canceled), "cancelled"});
  });
}

void lock_user::granted(worker& me, const std::string& key, const lock_grant& got) {
  const bool owns_lease = got.lease->id() != 0;
  w_.judge.count(in_member_   ? "locks of members"
                 : owns_lease ? "locks under clients' leases"
                              : "locks that members hold for clients");
  const auto believes = [this, lease = got.lease] { return lease->holds(thread_.boot_now()); };
  me.held = std::make_shared<holder>(holder{&thread_.host, key, me.who, got.place, got.revision,
                                            got.lease->fence_base() + got.revision, w_.time_to_live, believes,
                                            owns_lease});
  me.lease = got.lease;
  w_.judge.granted(me.held);
  hold(me, w_.net.now() + w_.random.skewed(0, 4 * w_.time_to_live));
}

void lock_user::hold(worker& me, micros until) {
  thread_.later(w_.random.between(ms, 400 * ms), [this, &me, until] {
    if (thread_.ended() || stopped_) return;
    w_.judge.check_holders();
    const micros margin = w_.time_to_live / 3;
    if (asks_for_margins_ && me.promise.holds(*me.lease, thread_.boot_now(), in_ms(margin)))
      me.held->promised_until = w_.net.now() + margin * 9 / 10;  // The clock may be fast.
    if (me.held->believes() && (me.keeps || (w_.net.now() < until && !w_.healing))) return hold(me, until);
    release(me);
    ask_later(me);
  });
}

void lock_user::release(worker& me) {
  w_.net.trace(thread_.host, "{} releases", me.who);
  me.held.reset();
  me.promise.end(*me.lease);
  locks_.release(me.number);
}

void lock_user::announce_later() {
  thread_.later(w_.random.skewed(ms, 10 * second), [this] {
    if (w_.healing || stopped_) return;
    announced_ = w_.random.chance(700) ? w_.tag("service") : std::string();
    w_.net.trace(thread_.host, "announces '{}'", announced_);
    w_.judge.count("announcements");
    announced_.empty() ? locks_.withdraw(own_key_)
                       : locks_.announce(own_key_, announced_, in_ms(w_.time_to_live));
    announce_later();
  });
}

void lock_user::stop() {
  stopped_ = true;
  for (worker& each : workers_) {
    if (!each.held) continue;
    each.held->owns_lease = false;
    each.held->promised_until > w_.net.now() ? w_.judge.count("stops within a promised margin")
                                             : release(each);
  }
}

void lock_user::add_wanted(tags& all) const {
  for (const worker& each : workers_) all.insert(each.who);
  all.insert(announced_);
}

shortfall lock_user::lacks() const {
  for (const worker& each : workers_)
    if (!each.who.empty() && !(each.keeps && each.held))
      return {invariant::nothing_left, each.who + " still waits for its lock"};
  const std::optional<map_entry> shown = w_.current->state.get(own_key_);
  const bool can_announce = in_member_ || !(thread_.host.old || w_.has_old_member());
  if (can_announce && !announced_.empty() && (!shown || shown->value() != announced_))
    return {invariant::progress, "the announcement " + announced_ + " is missing"};
  return {};
}

// --- watches

watch_options watched_copy::resume(world& w) {
  keys_ = stored_;
  // A watch of one key is often quiet, and may miss nothing but an erase.
  if (through_ == 0) prefix_ = std::string(watched_prefix) + (w.random.chance(300) ? "3" : "");
  // After its error, a watch of every change continues as an ordinary one.
  every_change_ = !every_change_ && through_ != 0 && w.random.chance(300);
  // A program of release 0.2.0 stores only the revision.
  return {{}, {prefix_}, through_, every_change_, w.old_clients ? timeline_id() : timeline_};
}

void watched_copy::start(const map_view& read) {
  keys_ = copy_of(read, prefix_);
}

void watched_copy::apply(world& w, const machine& on, const watch_batch& batch) {
  w.net.trace(on, "watch: {} changes through {}{}{}{} {}", batch.changes.size(), batch.through,
              batch.anew ? ", anew" : "", batch.from_snapshot ? ", a diff" : "", batch.more ? ", more" : "",
              batch.error.what);
  if (!every_change_) w.judge.check_resumable_watch(batch);
  if (batch.anew) keys_.clear();
  if (batch.anew && through_ != 0) w.judge.count("watches that began anew");
  if (batch.from_snapshot && !batch.anew) w.judge.count("watches that got a diff");
  if (every_change_ && (batch.anew || batch.from_snapshot))
    w.judge.fail(invariant::watch_copy, "a watch of every change has skipped some");
  for (const change& c : batch.changes)
    if (c.kind == change_kind::put)
      keys_[std::string(c.key())] = {c.entry.modify_revision(), std::string(tag_of(c.entry.value()))};
    else
      keys_.erase(std::string(c.key()));
  if (batch.error) return w.judge.count("watches that ended with an error");
  if (batch.through == 0 || (batch.from_snapshot && batch.more)) return;
  w.judge.check_watch(on, batch.timeline, batch.through, prefix_, keys_);
  stored_ = keys_;
  through_ = batch.through;
  timeline_ = batch.timeline;
}

shortfall watched_copy::lacks(const world& w) const {
  if (keys_ == copy_of(w.current->versions.rbegin()->second, prefix_)) return {};
  return {invariant::watch_copy, fmt::format("the watch is silent at revision {}", through_)};
}

}  // namespace fleet_sim
