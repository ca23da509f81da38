#pragma once

#include <algorithm>
#include <string_view>
#include <utility>

#include "confman/detail/core/request_numbers.hpp"
#include "confman/detail/group/keep_alive.hpp"

namespace confman::detail {

CONFMAN_DECL keep_alive::keep_alive(const raft_core& core, const group_owner& owner, const map_state& map,
                                    const live_options& options)
    : core_(core),
      owner_(owner),
      map_(map),
      options_(options),
      recovered_(core.log().last_index()),
      number_(first_request(core.options().boot, core.options().incarnation)) {}

CONFMAN_DECL void keep_alive::add(std::shared_ptr<detail::lease_state> lease) {
  lease->tells(news_);
  opening_.push_back({std::move(lease), map_.applied().index.value()});
}

CONFMAN_DECL bool keep_alive::give_up_all() {
  stopping_ = true;
  settle();
  for (const begun& b : opening_) b.lease->give_up_unless_working();
  bool in_use = false;
  for (const auto& [id, lease] : open_)
    if (!lease->give_up_unless_working() && lease->is_of_application()) in_use = true;
  settle();
  (void)news_->exchange(true, std::memory_order_release);
  return in_use;
}

CONFMAN_DECL bool keep_alive::any_given_up() const {
  const auto& all = map_.live().of_members();
  return std::any_of(all.begin(), all.end(), [this](std::uint64_t id) {
    const detail::live_session_row& s = *map_.live().find(id);
    if (s.incarnation != core_.options().incarnation) return false;
    return (!open_.contains(s.id) && !is_relied_on(s)) || needs_revocation_at_stop(s);
  });
}

CONFMAN_DECL void keep_alive::stop() {
  give_up_all();
  if (!options_.relied_on_until) return;
  detail::boot_time last{};
  for (const auto& [id, until] : lost_) last = std::max(last, until);
  for (const auto& [id, lease] : open_)
    if (detail::is_marked_for_application(lease->marked_ms())) last = std::max(last, lease->until());
  for (std::int64_t known = *options_.relied_on_until; known < last.count();)
    if (options_.relied_on_until->compare_exchange_weak(known, last.count())) return;
}

// No promise of an earlier run lasts longer than the time to live, counted from the start of this run.
CONFMAN_DECL bool keep_alive::is_relied_on(const detail::live_session_row& s) const {
  const detail::boot_time now = owner_.boot_time();
  if (const auto lost = lost_.find(s.id); lost != lost_.end()) return now < lost->second;
  if (now - started_.value_or(now) >= std::chrono::milliseconds(s.time_to_live_ms)) return false;
  return s.revoked || may_be_a_clients(s) ||
         (options_.relied_on_until && now.count() < *options_.relied_on_until);
}

// A client's session owns only places in the queue of one lock, which share a parent key. That test
// recognizes many unmarked sessions that an application of release 0.2.0 has left.
CONFMAN_DECL bool keep_alive::may_be_a_clients(const detail::live_session_row& s) const {
  if (detail::is_marked_for_application(s.time_to_live_ms)) return false;
  const auto parent_key_of = [](std::string_view key) { return key.substr(0, key.rfind('/')); };
  const detail::live_table::keys& keys = map_.live().keys_of(s.id);
  return keys.empty() || parent_key_of(*keys.begin()) == parent_key_of(*keys.rbegin());
}

// This process may continue to work after another one has opened the data directory. The revocation tells
// that process not to end the session at once.
CONFMAN_DECL bool keep_alive::needs_revocation_at_stop(const detail::live_session_row& s) const noexcept {
  return stopping_ && !s.revoked && detail::is_marked_for_application(s.time_to_live_ms);
}

// Moves leases whose opening has ended to `open_`, and drops those that are lost or have no handle left.
CONFMAN_DECL tick_count keep_alive::settle() {
  detail::boot_time slowest{};
  std::erase_if(opening_, [&](const begun& b) {
    const std::shared_ptr<detail::lease_state>& lease = b.lease;
    const detail::boot_time until = lease->until();
    if (until.count() == 0 && lease.use_count() > 1) return false;
    if (until.count() < 0 && lease->id() != 0) lost_.emplace(lease->id(), lease->relied_on_until());
    if (until.count() > 0) {
      open_.emplace(lease->id(), lease);
      slowest = std::max(slowest, owner_.boot_time() - (until - lease->time_to_live()));
      for (auto& asked : asked_) asked.second.for_all = false;
    }
    (void)news_->exchange(true, std::memory_order_release);
    return true;
  });
  std::erase_if(open_, [this](const auto& known) {
    const auto& [id, lease] = known;
    if (lease->until().count() >= 0 && lease.use_count() > 1) return false;
    lost_.emplace(id, lease->relied_on_until());
    return true;
  });
  return static_cast<tick_count>(slowest / options_.tick);
}

// The map may have the row of a session that is being opened before this process knows its id.
CONFMAN_DECL bool keep_alive::find_unwanted(tick_count now) {
  seen_ = map_.live().changes_of_members();
  if (!started_) started_ = owner_.boot_time();
  std::erase_if(lost_, [this](const auto& session) { return !map_.live().find(session.first); });
  check_again_ = never;
  const tick_count soon = now + std::max<tick_count>(core_.options().election_ticks / 4, 1);
  // An entry that is not applied yet may revoke a session of an earlier run.
  const bool replays = map_.applied().index < std::min(recovered_, core_.log().last_index());
  // A keep-alive renews all sessions of the data directory. Without a revocation, a member that restarts
  // repeatedly would keep a client's lock for ever.
  const bool renews = !open_.empty() || !opening_.empty();
  const std::vector<std::uint64_t> before = std::exchange(unwanted_, {});
  std::uint64_t known = ~std::uint64_t{0};
  for (const begun& b : opening_) known = std::min(known, b.after);
  for (const std::uint64_t id : map_.live().of_members()) {
    const detail::live_session_row& s = *map_.live().find(id);
    if (s.incarnation != core_.options().incarnation || s.id > known) continue;
    if (open_.contains(s.id)) {
      if (needs_revocation_at_stop(s)) to_revoke_.push_back(s.id);
    } else if (replays) {
      check_again_ = soon;
    } else if (is_relied_on(s)) {
      if ((renews && !s.revoked) || needs_revocation_at_stop(s)) to_revoke_.push_back(s.id);
      check_again_ = soon;
    } else {
      unwanted_.push_back(s.id);
    }
  }
  return !unwanted_.empty() && unwanted_ != before;
}

// With jitter, so that the processes of a cluster don't speak all at once for ever.
CONFMAN_DECL tick_count keep_alive::period() const noexcept {
  detail::boot_time shortest = std::chrono::milliseconds(max_live_ttl_ms);
  for (const auto& [id, lease] : open_) shortest = std::min(shortest, lease->time_to_live());
  const auto fifth = static_cast<tick_count>(std::max<std::int64_t>(shortest / options_.tick / 5, 2));
  return fifth - detail::hash_numbers(0, number_) % (fifth / 4 + 1);
}

// No tick takes longer by the other clock, unless the process stands still.
inline detail::boot_time keep_alive::longest_tick() const noexcept {
  return options_.longest(detail::boot_time(options_.tick));
}

inline void keep_alive::schedule_in(tick_count ticks, tick_count now) noexcept {
  next_ = now + ticks;
  renew_by_ = owner_.boot_time() + static_cast<std::int64_t>(ticks + 2) * longest_tick();
}

CONFMAN_DECL tick_count keep_alive::next_in(tick_count now) const noexcept {
  // A holder's reliance ends by the other clock, so any tick may find a session that can end.
  if (now >= next_ || check_again_ != never) return 1;
  if (open_.empty()) return next_ - now;
  const std::int64_t left = (renew_by_ - owner_.boot_time()) / longest_tick();
  return std::min(next_ - now, static_cast<tick_count>(std::max<std::int64_t>(left, 1)));
}

// Looks once in a tick.
CONFMAN_DECL void keep_alive::hurry_after_pause(tick_count now) {
  if (open_.empty() || std::exchange(looked_at_, now) == now || owner_.boot_time() < renew_by_) return;
  next_ = std::min(next_, now);
}

CONFMAN_DECL std::optional<live_request> keep_alive::next(tick_count now) {
  hurry_after_pause(now);
  const bool news = seen_ != map_.live().changes_of_members() ||
                    (news_->load(std::memory_order_acquire) && news_->exchange(false));
  if (!news && now < std::min(next_, check_again_) && opening_.empty()) return std::nullopt;
  const tick_count spent = settle();
  const bool urgent = find_unwanted(now);
  if (open_.empty() && unwanted_.empty()) {
    next_ = never;
    return std::nullopt;
  }
  // An opening counts as a keep-alive, and as with those its time runs from when it was sent.
  if (const tick_count later = std::max(period(), spent) - spent; now + later < next_)
    schedule_in(later, now);
  if (now < next_ && !urgent) return std::nullopt;
  const tick_count again = std::max<tick_count>(core_.options().election_ticks / 2, 1);
  schedule_in(again, now);  // unless an answer comes
  if (!core_.leader()) return std::nullopt;
  asked_.emplace(++number_, question{owner_.boot_time(), now});
  if (asked_.size() > most_questions) asked_.erase(asked_.begin());
  return live_request{number_, unwanted_};
}

CONFMAN_DECL void keep_alive::answered(const live_response& answer, tick_count now) {
  const auto asked = asked_.find(answer.number);
  if (asked == asked_.end()) return;
  for (const std::uint64_t id : answer.alive)
    if (const auto known = open_.find(id); known != open_.end()) known->second->confirmed(asked->second.sent);
  // The answer to an older question must not put off the first keep-alive of a new session.
  if (unwanted_.empty() && asked->second.for_all)
    schedule_in(std::max(asked->second.at + period(), now + 1) - now, now);
  asked_.erase(asked_.begin(), std::next(asked));
}

}  // namespace confman::detail
