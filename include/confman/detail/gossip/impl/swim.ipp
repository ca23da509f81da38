#pragma once

#include <algorithm>
#include <bit>

#include "confman/detail/gossip/swim.hpp"

namespace confman::detail::gossip {

namespace detail {

inline constexpr std::size_t helpers = 3;  // asked when a probe gets no answer
inline constexpr std::size_t news_per_message = 12;
inline constexpr std::size_t max_indirect_probes = 64;
inline constexpr std::size_t last_probes_per_period = 8;
inline constexpr std::size_t farewells = 4;
inline constexpr std::size_t table_bytes = max_message_bytes - 2048;  // the rest is for the head

// In periods.
inline constexpr int longest_round_trip = 3;
inline constexpr int late_ack_counts_for = 8;
inline constexpr int exchange_every = 10;
inline constexpr int member_is_asked_every = 5;
inline constexpr int dead_is_called_every = 5;
// A member forgets sooner than a relay, so that it can't bring back a dead relay whose tombstones are gone.
inline constexpr int member_remembers = 60;
inline constexpr int tombstone_lasts = 120;

}  // namespace detail

CONFMAN_DECL swim::swim(cluster_id cluster, std::string address, std::uint64_t seed, instant now,
                        const swim_options& options)
    : cluster_(cluster),
      options_(options),
      random_(seed),
      self_{{std::move(address), {}, 0, 0}, 1, health::alive},
      offer_(self_.who),
      table_(options.max_sources),
      round_trips_({.expected = options.period / 10,
                    .least_deviation = options.period / 20,
                    .shortest = options.period / 4,
                    .longest = options.period * detail::longest_round_trip}),
      refutations_({.expected = options.period * 3,
                    .least_deviation = options.period / 2,
                    .shortest = options.period * 4,
                    .longest = options.period * 30}),
      sequence_(random_.next() >> 1),  // so that no ack for an earlier process fits
      now_(now),
      next_period_(now + duration(random_.below(options.period.count()))) {
  CONFMAN_ASSERT(options.period >= std::chrono::milliseconds(1), "the owner checks the options");
}

CONFMAN_DECL void swim::describe(std::string_view prefix, std::uint32_t depth, std::uint32_t room) {
  // No key is longer, so nothing is promised that the whole prefix wouldn't promise.
  offer_.prefix = prefix.substr(0, max_prefix_bytes);
  offer_.depth = depth;
  offer_.room = room;
}

CONFMAN_DECL void swim::announce() {
  const std::uint64_t said = self_.who.room, room = offer_.room;
  const bool room_differs = room != said && (2 * room <= said || room >= 2 * said);
  if (offer_.prefix == self_.who.prefix && offer_.depth == self_.who.depth && !room_differs) return;
  self_.who = offer_;
  self_.incarnation = std::min(self_.incarnation + 1, max_incarnation);
}

CONFMAN_DECL void swim::set_members(std::vector<std::string> addresses) {
  members_ = std::move(addresses);
}

CONFMAN_DECL void swim::meet(std::string address) {
  if (!passive() && address != self_.who.address) to_meet_ = std::move(address);
}

CONFMAN_DECL void swim::leave() {
  if (self_.state == health::left) return;
  self_.state = health::left;
  if (passive()) return;
  const std::vector<std::string>& others = table_.living();
  const std::size_t first = random_.below(others.size());
  for (std::size_t i = 0; i < std::min(detail::farewells, others.size()); ++i)
    send(others[(first + i) % others.size()], message_kind::tell);
  if (others.empty() && !members_.empty()) send(members_[random_.below(members_.size())], message_kind::tell);
}

// --- what is said

CONFMAN_DECL message swim::compose(message_kind kind, std::string_view to, std::uint64_t sequence,
                                   std::string_view subject) {
  message m{kind, cluster_, self_.who.address, sequence, std::string(subject), {}};
  if (!passive()) m.rumours.push_back(self_);
  // The receiver hears at once what is said about it, and can refute that in its answer.
  if (auto known = table_.find(to)) m.rumours.push_back(std::move(*known));
  if (auto known = subject != to ? table_.find(subject) : std::nullopt)
    m.rumours.push_back(std::move(*known));
  const auto times = 3 * static_cast<std::uint32_t>(std::bit_width(table_.living().size()));
  for (rumour& news : table_.take_news(detail::news_per_message, times)) m.rumours.push_back(std::move(news));
  return m;
}

CONFMAN_DECL void swim::send(const std::string& to, message_kind kind, std::uint64_t sequence,
                             std::string_view subject) {
  outgoing_.push_back({to, compose(kind, to, sequence, subject)});
}

CONFMAN_DECL message swim::compose_table(message_kind kind, const message* theirs) {
  message m{kind, cluster_, self_.who.address, 0, {}, {}};
  if (!passive()) m.rumours.push_back(self_);
  std::map<std::string_view, const rumour*> known;
  if (theirs != nullptr)
    for (const rumour& one : theirs->rumours) known.emplace(one.who.address, &one);
  std::vector<rumour> all = table_.all();
  // A table that is too large for one message gets across in several exchanges, each from another start.
  const std::size_t first = random_.below(all.size());
  std::size_t bytes = encoded_bytes(self_);
  for (std::size_t i = 0; i < all.size(); ++i) {
    rumour& mine = all[(first + i) % all.size()];
    if (theirs != nullptr) {
      const auto at = known.find(mine.who.address);
      if (at == known.end() ? mine.state > health::suspect : !source_table::beats(mine, *at->second))
        continue;
    }
    bytes += encoded_bytes(mine);
    if (bytes > detail::table_bytes) break;
    m.rumours.push_back(std::move(mine));
  }
  return m;
}

// --- what is heard

CONFMAN_DECL std::optional<message> swim::receive(const message& m, instant now) {
  if (m.cluster != cluster_ || self_.state == health::left) return std::nullopt;
  if (!passive() && m.from == self_.who.address) return std::nullopt;  // it has dialled itself
  now_ = now;
  if (passive()) tick(now);
  for (const rumour& heard : m.rumours) learn(heard, m, now);
  if (m.kind == message_kind::push) return compose_table(message_kind::pull, &m);
  if (passive()) return std::nullopt;
  // An address that has passed to another process, or is spelt in another way, is not the relay that was
  // meant.
  if (m.kind == message_kind::probe && m.subject == self_.who.address)
    return compose(message_kind::ack, m.from, m.sequence, m.subject);
  if (m.kind == message_kind::ack) on_ack(m, now);
  if (m.kind == message_kind::probe_for) on_probe_for(m, now);
  return std::nullopt;
}

CONFMAN_DECL void swim::learn(const rumour& heard, const message& in, instant now) {
  const std::string& address = heard.who.address;
  if (address == self_.who.address) return refute(heard);
  const std::optional<rumour> known = table_.find(address);
  if (passive()) {
    // A member can't probe, so it believes relays, and keeps what they still tell.
    if (table_.merge(heard, now) || heard.state > health::suspect) return;
    if (known && known->state <= health::suspect) table_.renew(address, now);
    return;
  }
  if (known == heard) return;
  // The sender may have been cut off itself. So a death that is only heard of is a suspicion here.
  const bool hearsay = heard.state == health::dead && known && known->state <= health::suspect;
  const duration suspected_for = known ? now - table_.since(address) : duration(0);
  if (!table_.merge(hearsay ? rumour{known->who, heard.incarnation, health::suspect} : heard, now)) return;
  if (known && known->state == health::suspect && heard.state == health::alive)
    refutations_.observe(suspected_for);
  // A newcomer is handed a whole table, which is news to nobody else.
  const bool handed =
      !known && address != in.from && (in.kind == message_kind::push || in.kind == message_kind::pull);
  learning_ |= handed;
  if (!handed) table_.spread(address);
}

CONFMAN_DECL void swim::refute(const rumour& heard) {
  // This also lifts a relay that has restarted above all that is remembered of its earlier life.
  if (source_table::beats(heard, self_)) self_.incarnation = std::min(heard.incarnation + 1, max_incarnation);
}

CONFMAN_DECL void swim::on_ack(const message& m, instant now) {
  if (const auto at = probes_.find(m.sequence); at != probes_.end() && at->second.target == m.subject) {
    if (m.from == m.subject) round_trips_.observe(now - at->second.began);
    // It lives, but its refutation has not come along: it gets its whole time again.
    if (at->second.last) table_.renew(m.subject, now);
    probes_.erase(at);
  }
  if (const auto at = indirect_probes_.find(m.sequence);
      at != indirect_probes_.end() && at->second.target == m.subject) {
    send(at->second.asker, message_kind::ack, at->second.sequence, m.subject);
    indirect_probes_.erase(at);
  }
}

CONFMAN_DECL void swim::on_probe_for(const message& m, instant now) {
  if (m.from.empty() || !table_.health_of(m.subject) ||
      indirect_probes_.size() >= detail::max_indirect_probes)
    return;
  indirect_probes_[++sequence_] = {m.subject, m.from, m.sequence,
                                   now + options_.period * detail::longest_round_trip};
  send(m.subject, message_kind::probe, sequence_, m.subject);
}

// --- what is due

CONFMAN_DECL instant swim::next_tick() const noexcept {
  if (self_.state == health::left) return instant::max();
  if (!to_meet_.empty()) return now_;
  instant next = next_period_;
  for (const auto& [sequence, p] : probes_)
    if (p.at != probe::stage::failed) next = std::min(next, p.due);
  return next;
}

CONFMAN_DECL void swim::tick(instant now) {
  if (self_.state == health::left) return;
  now_ = now;
  if (!to_meet_.empty()) {
    if (self_.incarnation == 1) announce();  // a newcomer's first word isn't an empty offer
    outgoing_.push_back({std::exchange(to_meet_, {}), compose_table(message_kind::push, nullptr)});
  }
  for (auto& [sequence, p] : probes_)
    if (p.at != probe::stage::failed && now >= p.due) advance(sequence, p, now);
  if (now < next_period_) return;
  next_period_ = now + options_.period;
  table_.forget(now - options_.period * (passive() ? detail::member_remembers : detail::tombstone_lasts),
                passive());
  if (!passive()) begin_period(now);
}

CONFMAN_DECL void swim::begin_period(instant now) {
  std::erase_if(probes_, [&](const auto& one) {
    return one.second.at == probe::stage::failed && now >= one.second.due;
  });
  std::erase_if(indirect_probes_, [&](const auto& one) { return now >= one.second.until; });
  announce();
  exchange_tables();
  judge_suspects(now);

  // Each is probed once in a round, so that no death stays unseen by bad luck.
  while (!round_.empty() && table_.health_of(round_.back()).value_or(health::dead) > health::suspect)
    round_.pop_back();
  if (round_.empty()) {
    round_ = table_.living();
    for (std::size_t left = round_.size(); left > 1; --left)
      std::swap(round_[left - 1], round_[random_.below(left)]);
  }
  if (!round_.empty()) {
    begin_probe(round_.back(), false, now);
    round_.pop_back();
  }

  // The dead may be the other side of a partition that has healed.
  if (table_.size() == table_.living().size() || random_.below(detail::dead_is_called_every) != 0) return;
  const std::vector<std::string> dead = table_.those(health::dead);
  if (dead.empty()) return;
  const std::string& called = dead[random_.below(dead.size())];
  send(called, message_kind::probe, 0, called);
}

CONFMAN_DECL void swim::exchange_tables() {
  const std::vector<std::string>& others = table_.living();
  if (!others.empty() && (std::exchange(learning_, false) || random_.below(detail::exchange_every) == 0))
    outgoing_.push_back({others[random_.below(others.size())], compose_table(message_kind::push, nullptr)});
  // The more relays there are, the more rarely each asks: a member's work doesn't grow with their number.
  if (random_.below(detail::member_is_asked_every * (others.size() + 1)) < members_.size())
    outgoing_.push_back(
        {members_[random_.below(members_.size())], compose_table(message_kind::push, nullptr)});
}

CONFMAN_DECL void swim::judge_suspects(instant now) {
  const std::vector<std::string> suspects = table_.those(health::suspect);
  const std::size_t first = random_.below(suspects.size());
  std::size_t begun = 0;
  for (std::size_t i = 0; i < suspects.size() && begun < detail::last_probes_per_period; ++i) {
    const std::string& suspect = suspects[(first + i) % suspects.size()];
    if (now - table_.since(suspect) < refutations_.limit()) continue;
    const auto its_last = [&](const auto& one) {
      return one.second.last && one.second.at != probe::stage::failed && one.second.target == suspect;
    };
    if (std::any_of(probes_.begin(), probes_.end(), its_last)) continue;
    begin_probe(suspect, true, now);
    ++begun;
  }
}

CONFMAN_DECL void swim::begin_probe(const std::string& target, bool last, instant now) {
  probe& p = probes_[++sequence_];
  p.target = target;
  p.incarnation = table_.find(target)->incarnation;
  p.began = now;
  p.due = now + round_trips_.limit();
  p.last = last;
  send(target, message_kind::probe, sequence_, target);
}

CONFMAN_DECL void swim::advance(std::uint64_t sequence, probe& p, instant now) {
  if (p.at == probe::stage::direct) {
    p.at = probe::stage::indirect;
    p.due = now + 2 * (p.last ? std::max(round_trips_.limit(), 2 * options_.period) : round_trips_.limit());
    const std::vector<std::string>& others = table_.living();
    const std::size_t first = random_.below(others.size());
    for (std::size_t i = 0, asked = 0; i < others.size() && asked < detail::helpers; ++i) {
      const std::string& helper = others[(first + i) % others.size()];
      if (helper == p.target || table_.health_of(helper) != health::alive) continue;
      send(helper, message_kind::probe_for, sequence, p.target);
      ++asked;
    }
    return;
  }
  // A tick so late means that this process stood still: the ack may be waiting to be read.
  if (now - p.due > options_.period / 4 && !std::exchange(p.excused, true)) {
    p.due = now + round_trips_.limit();
    return;
  }
  p.at = probe::stage::failed;  // kept for a while, since a late ack teaches how slow peers can be
  p.due = now + options_.period * detail::late_ack_counts_for;
  std::optional<rumour> verdict = table_.find(p.target);
  if (!verdict || verdict->incarnation != p.incarnation) return;
  verdict->state = p.last ? health::dead : health::suspect;
  if (!table_.merge(*verdict, now) || p.last) return;
  table_.spread(p.target);
  send(p.target, message_kind::probe, 0, p.target);  // carries the suspicion; its ack, the refutation
}

}  // namespace confman::detail::gossip
