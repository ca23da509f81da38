// A reader searches for a source in rounds of a few requests, with growing pauses between them. It keeps its
// current source until a better one has answered.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

// Two levels of relays feed 2,000 relays, so one on the third has probably missed a better place.
CONFMAN_DECL bool reader_core::is_deep() const noexcept {
  return relay_ && news_.path.size() >= 2;
}

CONFMAN_DECL reader_core::reason reader_core::why_search(instant now) const noexcept {
  if (relies_on_member(now)) return reason::none;
  if (!source_ || silent_) return reason::lost;
  if (news_.stale) return reason::stale;
  if (news_.crowded) return reason::crowded;
  if (news_.old && rows_.size() != 0) return reason::old;
  return is_deep() && now >= next_climb_ ? reason::deep : reason::none;
}

CONFMAN_DECL std::size_t reader_core::asks_in_a_round() const noexcept {
  return search_.why == reason::lost ? 8 : search_.why == reason::stale ? 4 : 2;
}

// Late answers mean that sources are overloaded, and searches would only add to their load: so a search is
// slower by this factor.
CONFMAN_DECL int reader_core::slowness() const noexcept {
  return static_cast<int>(std::clamp<duration::rep>(silence_.limit() / (options_.heartbeat * 5 / 2), 1, 4));
}

CONFMAN_DECL void reader_core::run_search(instant now) {
  if (const reason why = why_search(now); why != search_.why) {
    search_ = {why, 0, 0, now};
    // All readers of a source see these at the same time, and a stale relay is itself looking.
    if (why == reason::old || why == reason::crowded || (why == reason::stale && !news_.path.empty()))
      search_.resumes += jittered(5 * options_.heartbeat);
    if (why == reason::none) dismiss_candidates(now);
  }
  if (search_.why == reason::none) return;
  search_.resumes = std::max(search_.resumes, next_search_);
  age_candidates(now);
  if (now < search_.resumes) return;
  if (search_.asked == 0 && relays() != nullptr)
    for (const gossip::source& other : relay_->swim->sample(options_.prefix, source_list::max_relays / 2))
      known_sources_.learn(other);
  // The next source is dead, too, as often as any, and nobody knows it yet: so ask two. But not at the very
  // first, when thousands of readers that start together know only the members.
  const bool begins = !ever_fed_ && search_.rounds == 0 && search_.asked == 0;
  const std::size_t at_once = search_.why >= reason::stale && !begins ? 2 : 1;
  auto pending = static_cast<std::size_t>(
      std::count_if(candidates_.begin(), candidates_.end(), [](const link& c) { return !c.overdue; }));
  while (pending < at_once && search_.asked < asks_in_a_round() && ask_another(pending == 0, now)) ++pending;
  if (pending == 0) end_round(now);
}

CONFMAN_DECL void reader_core::age_candidates(instant now) {
  for (auto c = candidates_.begin(); c != candidates_.end();) {
    // An overdue one may still win: connections to a distant source take longer than that.
    c->overdue = now >= c->expected;
    if (now < c->given_up) {
      ++c;
      continue;
    }
    note({errc::timed_out,
          "the source " + c->address + " doesn't answer: check that it runs and can be reached"});
    // If the source's queueing delay exceeds the timeout, the readers' retries would keep it so forever.
    timeout_factor_ = std::max(timeout_factor_, std::min(2 * c->timeout_factor, 4));
    known_sources_.failed(c->address, now);
    owner_.close(c->id);
    c = candidates_.erase(c);
  }
}

CONFMAN_DECL bool reader_core::ask_another(bool nobody_pending, instant now) {
  const bool lost = search_.why == reason::lost;
  const bool needy = search_.why >= reason::stale;
  // Nobody else will find a source for this reader: it has none, is fed by a member, or has waited for its
  // relay for three rounds.
  const bool on_its_own = lost || (needy && (news_.path.empty() || search_.rounds >= 3));
  // A reader that has lost its source has no time for refusals, and moves on later if it was one too many.
  // Readers that start give the relays that start with them some time first.
  const urgency most = !needy                             ? urgency::if_room
                       : ever_fed_ || search_.rounds >= 2 ? urgency::last_resort
                       : search_.rounds == 1              ? urgency::insisting
                                                          : urgency::if_room;
  source_list::criteria wanted;
  if ((lost && ever_fed_) || (on_its_own && search_.rounds != 0)) wanted.need = urgency::insisting;
  if (on_its_own && search_.rounds >= 2 && search_.asked + 1 == asks_in_a_round()) wanted.need = most;
  wanted.for_relay = relay_ != nullptr;
  wanted.members_first = needy && 2 * search_.asked >= asks_in_a_round();
  wanted.needs_room = !needy;
  if (search_.why == reason::deep) wanted.deepest = static_cast<std::uint32_t>(news_.path.size() - 1);
  // The only configured address may be a load balancer's, and lead to a better source next time.
  const bool asks_again = source_ && search_.why == reason::stale && search_.rounds != 0 &&
                          options_.sources.size() == 1 && options_.sources.front() == source_->address;
  if (source_ && !asks_again) wanted.but.push_back(source_->address);
  if (relay_) wanted.but.push_back(options_.address);
  for (const link& c : candidates_) wanted.but.push_back(c.address);

  std::optional<std::string> address = known_sources_.pick(wanted, now);
  while (!address && nobody_pending && wanted.need < most) {
    wanted.need = wanted.need == urgency::if_room ? urgency::insisting : urgency::last_resort;
    address = known_sources_.pick(wanted, now);
  }
  if (!address) return false;
  ++search_.asked;
  // The more of them don't answer, the less likely it is that they are dead.
  const int doubled = 1 << std::min<std::size_t>(candidates_.size() / 2, 3);
  link& to = candidates_.emplace_back();
  to.expected = now + std::min(options_.heartbeat * 3 / 4 * doubled * slowness(), options_.timeout);
  to.timeout_factor = timeout_factor_;
  to.given_up = now + options_.timeout * timeout_factor_ +
                (timeout_factor_ == 1 ? duration(0) : jittered(options_.timeout) - options_.timeout);
  to.id = ++last_number_;
  to.address = *std::move(address);
  to.need = wanted.need;
  owner_.dial(to.id, to.address);
  ask(to, true, now);
  return true;
}

CONFMAN_DECL void reader_core::end_round(instant now) {
  const duration heartbeat = options_.heartbeat;
  const int doubled = 1 << std::min(search_.rounds++, 8u);
  search_.asked = 0;
  search_.resumes =
      now + slowness() * jittered(search_.why == reason::lost    ? heartbeat * std::min(doubled, 20) / 2
                                  : search_.why == reason::stale ? heartbeat * std::min(5 * doubled, 25)
                                                                 : heartbeat * std::min(5 * doubled, 300));
  if (search_.why == reason::deep) {
    next_climb_ = now + jittered(25 * heartbeat);
    search_ = {};
    dismiss_candidates(now);
  }
  if (search_.why < reason::stale) return;
  if (problem_.code == errc::history_lost || problem_.code == errc::wrong_cluster) {
    report_other_history(now);
  } else if (search_.why == reason::stale) {
    if (search_.rounds >= 2 && !std::exchange(told_stale_, true))
      owner_.report(
          reader_event::stale, severity::warning,
          {errc::no_leader,
           "this reader's state is becoming stale, because it finds no up-to-date source: " + problem_.what});
  } else if (search_.rounds >= 4 && !std::exchange(told_no_source_, true)) {
    if (!problem_) problem_ = {errc::unreachable, "none has answered yet"};
    owner_.report(reader_event::no_source, severity::warning,
                  {problem_.code,
                   "this reader finds no member or relay to read from, and keeps looking: " + problem_.what});
  }
}

CONFMAN_DECL void reader_core::dismiss_candidates(instant now) {
  for (const link& c : std::exchange(candidates_, {})) {
    if (c.overdue) known_sources_.failed(c.address, now);
    owner_.close(c.id);
  }
}

CONFMAN_DECL instant reader_core::search_due(instant now) const noexcept {
  if (search_.why == reason::none) return is_deep() ? next_climb_ : instant::max();
  instant due = search_.resumes > now ? search_.resumes : instant::max();
  for (const link& c : candidates_) due = std::min(due, c.overdue ? c.given_up : c.expected);
  return due;
}

CONFMAN_DECL void reader_core::hear_candidate(link from, const feed_answer& answer, instant now) {
  if (const failure foreign = check_list(from, answer, now)) {
    owner_.close(from.id);
    known_sources_.failed(from.address, now + 5 * options_.heartbeat);
    return note(foreign, remedy::none);
  }
  pin(from, answer);
  learn_from(from, answer, now);
  if (!from.overdue) timeout_factor_ = 1;
  if (from.overdue) observe(from, answer, now);  // else most of the time was that of connecting
  const failure refused = check_answer(from, answer, now);
  if (!refused && is_better(answer, now)) return take_source(std::move(from), answer, now);
  owner_.close(from.id);
  if (search_.why >= reason::stale) check_obsolete(answer, refused);
  if (refused && refused.code != errc::busy)
    known_sources_.failed(from.address, now + 5 * options_.heartbeat);
  else if (answer.said == verdict::full || answer.said == verdict::leads)
    known_sources_.was_full(from.address, from.need, answer.said == verdict::leads, now);
  else
    known_sources_.back_off(from.address, now + options_.heartbeat);
  // Where one member is full, the others are, too, and one of them leads. A plain reader spares them.
  if (answer.said == verdict::full && answer.path.empty() && !relay_ && known_sources_.relays() != 0)
    for (const std::string& member : known_sources_.members()) known_sources_.is_full(member, now);
  if (refused)
    note_refusal(from.address, refused, now, remedy_for(from, answer));
  else if (search_.why == reason::lost)
    note({errc::no_leader, "the source " + from.address +
                               " can't confirm that its map is up to date: it is disconnected from the "
                               "cluster, or the cluster has no leader"});
}

CONFMAN_DECL bool reader_core::is_better(const feed_answer& answer, instant now) const noexcept {
  if (answer.revision < mirror_.revision() && search_.why >= reason::stale) return false;
  const bool fresh = is_fresh(answer) && !answer.adrift;
  // An old state is better than an older one. But a reader can't give its first state back, and an old one
  // may be of a cluster that is gone: so at the start only a fresh source counts.
  const bool starts = mirror_.revision() == 0 && (saved_ || now < started_ + options_.first_timeout);
  // Without a majority, a node whose member is down still needs a source to report the cause.
  const bool reports = expects_member_ && !follows_member_ && !source_ && mirror_.revision() != 0;
  if (search_.why >= reason::stale)
    return fresh || reports || (!starts && answer.revision > mirror_.revision());
  if (!fresh || answer.crowded || mirror_.next_page() != 0) return false;
  // Below a source of release 0.2.0, a process can neither report its state nor take part in a rollout.
  if (!answer.has_system_keys && rows_.size() != 0 && (!news_.old || search_.why == reason::old))
    return false;
  return search_.why == reason::crowded || search_.why == reason::old ||
         answer.path.size() < news_.path.size();
}

CONFMAN_DECL void reader_core::take_source(link from, const feed_answer& answer, instant now) {
  if (source_ && silent_) {
    known_sources_.failed(source_->address, now);
    lose_source({errc::timed_out, "the source " + source_->address + " has stopped responding"}, true);
  } else if (source_) {
    known_sources_.back_off(source_->address, now + 5 * options_.heartbeat);
    owner_.close(source_->id);
  }
  dismiss_candidates(now);
  mirror_.abandon();
  source_ = std::move(from);
  uplink_.reset();
  next_climb_ = now + jittered(25 * options_.heartbeat);
  next_sample_ = now + jittered(5 * options_.heartbeat);
  if (relay_) relay_->moved = true;
  hear_source(answer, now);
  if (!source_) return;
  ever_fed_ = true;
  owner_.report(
      reader_event::source_taken, severity::info,
      {std::error_code(), "this reader gets its data from " + source_->address + ", a " +
                              (answer.path.empty() ? "member" : "relay") + ", at depth " +
                              std::to_string(answer.path.size() + 1) + " (the number of hops to a member)"});
}

}  // namespace confman::detail::readers
