// This part of lock_core keeps announced keys in the map.
#pragma once

#include <set>
#include <string_view>
#include <utility>

#include "confman/detail/locks/lock_core.hpp"
#include "confman/detail/locks/lock_errors.hpp"

namespace confman::detail {

CONFMAN_DECL void lock_core::announce(const std::string& key, std::string value,
                                      std::chrono::milliseconds time_to_live) {
  if (stopped_) return;
  announcement& a = announcements_[key];
  a.value = std::move(value);
  a.time_to_live = time_to_live;
  a.known.sent = false;
  advance(key);
}

CONFMAN_DECL void lock_core::withdraw(const std::string& key) {
  announcement* const a = find_in(announcements_, key);
  if (!a) return;
  a->value.reset();
  advance(key);
}

// Moves a key one step towards its desired state. Each answer calls this again, because that state may have
// changed meanwhile.
CONFMAN_DECL void lock_core::advance(const std::string& key) {
  announcement* const a = find_in(announcements_, key);
  if (!a || a->known.busy) return;
  a->retry.timer.reset();
  lease* l = find_in(leases_, a->known.lease_number);
  if (l && (a->known.leaving || !a->value || l->kind.time_to_live != a->time_to_live)) {
    if (a->known.revision != 0 || a->known.doubted) return take_back(key, *a, *l);
    leave_lease(key, *a);
    l = nullptr;
  }
  if (!a->value) {
    port_.on_announcement(key, {announcement_news::step::withdrawn});
    return (void)announcements_.erase(key);
  }
  if (!l) {
    l = &lease_for({a->time_to_live});
    a->known.lease_number = l->number;
    l->announcements.insert(key);
  }
  if (l->state && (!a->known.sent || a->known.doubted)) publish(key, *a, *l);
}

// A put that changes the value expects the last known revision, so it can neither replace another writer's
// key nor undo a later put. A put in doubt is repeated with the same value, which tells the key's revision.
CONFMAN_DECL void lock_core::publish(const std::string& key, announcement& a, lease& l) {
  ephemeral_key& known = a.known;
  const std::string value = known.doubted ? *known.doubted : a.value.value_or(std::string());
  transaction t, applied;
  t.owned_by(l.state->id()).expect(key, known.revision).put(key, value);
  if (known.doubted)
    t.otherwise(applied.expect_value(key, value).put(key, value));
  else
    known.sent = true;
  known.busy = true;
  commit(l, t, [this, key, value, number = l.number](const failure& error, std::uint64_t revision) {
    announcement* const still = find_in(announcements_, key);
    if (still && still->known.lease_number == number) published(key, *still, value, error, revision);
  });
}

CONFMAN_DECL void lock_core::published(const std::string& key, announcement& a, const std::string& value,
                                       const failure& error, std::uint64_t revision) {
  ephemeral_key& known = a.known;
  known.busy = false;
  if (!error) {
    known.revision = revision;
    known.stored = value;
    known.doubted.reset();
    a.retry = {};
    a.told = false;
    a.excused_for = {};
    a.refused_since.reset();
    port_.on_announcement(key, {announcement_news::step::stored, revision});
    return advance(key);
  }
  if (error.code == errc::outcome_unknown) {
    known.doubted = value;
    known.troubled = true;
    if (known.revision == 0) known.late = value;
    return refused(key, a, error);
  }
  if (!known.doubted) known.sent = false;
  if (error.code != errc::compare_failed || known.revision == 0) return refused(key, a, error);
  // The key is ours, so a late repetition of the stored value has raised its revision. If that value is not
  // there either, somebody has misused the lease's id, and the key starts over under a new lease.
  known.leaving = known.doubted == known.stored;
  known.doubted = known.stored;
  known.troubled = true;
  known.sent = false;
  advance(key);
}

// owned_by() protects the keys of other leases, and the expectations protect ordinary keys.
CONFMAN_DECL void lock_core::take_back(const std::string& key, announcement& a, lease& l) {
  ephemeral_key& known = a.known;
  transaction t;
  t.owned_by(l.state->id()).expect(key, known.revision).erase(key);
  if (known.troubled) {
    retire(l);  // A late copy of this transaction must not erase the key when it is announced again.
    std::set<std::string_view> values;
    if (known.revision != 0) values.insert(known.stored);
    if (known.doubted) values.insert(*known.doubted);
    if (known.late) values.insert(*known.late);
    for (const std::string_view value : values) {
      transaction branch;
      t.otherwise(branch.expect_value(key, value).erase(key));
    }
  }
  known.busy = true;
  erase(l, std::move(t), known.late.has_value(), [this, key] {
    port_.on_announcement(key, {announcement_news::step::erased});
    leave_lease(key, announcements_.at(key));
    advance(key);
  });
}

CONFMAN_DECL void lock_core::leave_lease(const std::string& key, announcement& a) {
  if (lease* const l = find_in(leases_, std::exchange(a.known, {}).lease_number)) {
    l->announcements.erase(key);
    linger_if_unused(*l);
  }
}

CONFMAN_DECL void lock_core::refused(const std::string& key, announcement& a, const failure& why) {
  back_off(a.retry, [this, key] { advance(key); });
  const bool occupied = why.code == errc::compare_failed || why.code == errc::key_owned;
  using step = announcement_news::step;
  const step otherwise = is_transient(why.code) ? step::delayed : step::refused;
  port_.on_announcement(key, {occupied ? step::occupied : otherwise, 0, why});
  if (occupied && !a.refused_since) a.refused_since = loop_.now();
  if (occupied && loop_.now() - *a.refused_since < a.excused_for) return;
  // A member that stops ends its leases first, so the core tries to create the key again.
  if (why.code == errc::stopped) return;
  if (!a.value || is_transient(why.code) || std::exchange(a.told, true)) return;
  const std::string what = occupied ? "the key already exists, either as another process's ephemeral key or "
                                      "as an ordinary key; erase it, or wait until it is gone"
                                    : why.what;
  report_(of_call("announce", key, {why.code, what + ". confman keeps trying to create the key"}));
}

}  // namespace confman::detail
