#pragma once

#include <algorithm>
#include <utility>

#include "confman/core/request_numbers.hpp"
#include "confman/group/keep_alive.hpp"

namespace confman {

CONFMAN_DECL keep_alive::keep_alive(const raft_core& core, const group_owner& owner, const map_state& map,
                                    const live_options& options)
    : core_(core),
      owner_(owner),
      map_(map),
      options_(options),
      number_(first_request(core.options().boot, core.options().incarnation)) {}

CONFMAN_DECL void keep_alive::add(std::shared_ptr<detail::live_claim> claim) {
  claim->tells(news_);
  opening_.push_back({std::move(claim), map_.applied().index.value()});
}

CONFMAN_DECL void keep_alive::give_up_all() {
  for (const begun& b : opening_) b.claim->give_up();
  for (const auto& [id, claim] : open_) claim->give_up_unless_working();
  settle();
  (void)news_->exchange(true, std::memory_order_release);
}

CONFMAN_DECL bool keep_alive::any_given_up() const {
  const auto& all = *map_.live().image();
  return std::any_of(all.begin(), all.end(), [this](const detail::live_session_row& s) {
    return s.directory == core_.options().incarnation && !open_.contains(s.id);
  });
}

// Moves claims whose opening has ended to `open_`, and drops those that are lost or have no handle left.
CONFMAN_DECL tick_count keep_alive::settle() {
  detail::boot_time slowest{};
  std::erase_if(opening_, [&](const begun& b) {
    const std::shared_ptr<detail::live_claim>& claim = b.claim;
    const detail::boot_time until = claim->until();
    if (until.count() == 0 && claim.use_count() > 1) return false;
    if (until.count() > 0) {
      open_.emplace(claim->id(), claim);
      slowest = std::max(slowest, owner_.boot_time() - (until - claim->time_to_live()));
      for (auto& asked : asked_) asked.second.for_all = false;
    }
    (void)news_->exchange(true, std::memory_order_release);
    return true;
  });
  std::erase_if(open_, [](const auto& known) {
    return known.second->until().count() < 0 || known.second.use_count() == 1;
  });
  return static_cast<tick_count>(slowest / options_.tick);
}

// The map may have the row of a session that is being opened before this process knows its id.
CONFMAN_DECL bool keep_alive::find_unwanted() {
  seen_ = map_.live().changes();
  const std::vector<std::uint64_t> before = std::exchange(unwanted_, {});
  std::uint64_t known = ~std::uint64_t{0};
  for (const begun& b : opening_) known = std::min(known, b.after);
  for (const detail::live_session_row& s : *map_.live().image())
    if (s.directory == core_.options().incarnation && s.id <= known && !open_.contains(s.id))
      unwanted_.push_back(s.id);
  return !unwanted_.empty() && unwanted_ != before;
}

// With jitter, so that the processes of a cluster don't speak all at once for ever.
CONFMAN_DECL tick_count keep_alive::period() const noexcept {
  detail::boot_time shortest = std::chrono::milliseconds(max_live_ttl_ms);
  for (const auto& [id, claim] : open_) shortest = std::min(shortest, claim->time_to_live());
  const auto fifth = static_cast<tick_count>(std::max<std::int64_t>(shortest / options_.tick / 5, 2));
  return fifth - detail::hash_numbers(0, number_) % (fifth / 4 + 1);
}

// No tick takes longer by the other clock, unless the process stands still.
inline detail::boot_time keep_alive::longest_tick() const noexcept {
  return options_.longest(detail::boot_time(options_.tick));
}

inline void keep_alive::speak_in(tick_count ticks, tick_count now) noexcept {
  next_ = now + ticks;
  renew_by_ = owner_.boot_time() + static_cast<std::int64_t>(ticks + 2) * longest_tick();
}

CONFMAN_DECL tick_count keep_alive::next_in(tick_count now) const noexcept {
  if (now >= next_) return 1;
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
  const bool news =
      seen_ != map_.live().changes() || (news_->load(std::memory_order_acquire) && news_->exchange(false));
  if (!news && now < next_ && opening_.empty()) return std::nullopt;
  const tick_count spent = settle();
  const bool urgent = find_unwanted();
  if (open_.empty() && unwanted_.empty()) {
    next_ = never;
    return std::nullopt;
  }
  // An opening counts as a keep-alive, and as with those its time runs from when it was sent.
  if (const tick_count later = std::max(period(), spent) - spent; now + later < next_) speak_in(later, now);
  if (now < next_ && !urgent) return std::nullopt;
  const tick_count again = std::max<tick_count>(core_.options().election_ticks / 2, 1);
  speak_in(again, now);  // unless an answer comes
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
    speak_in(std::max(asked->second.at + period(), now + 1) - now, now);
  asked_.erase(asked_.begin(), std::next(asked));
}

}  // namespace confman
