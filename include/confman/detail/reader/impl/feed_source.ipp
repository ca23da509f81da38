#pragma once

#include <algorithm>
#include <iterator>
#include <utility>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/reader/feed_source.hpp"

namespace confman::detail::readers {

[[nodiscard]] inline std::optional<std::uint64_t> age_at(instant now, std::optional<instant> fresh) noexcept {
  if (!fresh) return std::nullopt;
  return static_cast<std::uint64_t>(std::max(now - *fresh, duration(0)).count());
}

CONFMAN_DECL feed_source::feed_source(map_reader& map, std::string prefix, const source_options& options,
                                      source_owner& owner, sampler others, std::uint64_t seed)
    : map_(map),
      prefix_(std::move(prefix)),
      options_(options),
      owner_(owner),
      others_(std::move(others)),
      random_(seed) {
  options_.max_readers = std::max(options_.max_readers, options_.fan_out);
  options_.page_bytes = std::clamp(options_.page_bytes, page_writer::least_page_bytes, max_page_bytes);
  options_.max_kept_revisions = std::max<std::size_t>(options_.max_kept_revisions, 1);
}

CONFMAN_DECL std::size_t feed_source::room() const noexcept {
  return welcome() - std::min(welcome(), readers_.size());
}

CONFMAN_DECL verdict feed_source::admit(const feed_request& request, instant now) {
  const std::vector<std::uint64_t>& path = standing_.path;
  const bool relay = request.relay != 0;
  if (request.cluster.contradicts(standing_.cluster)) return verdict::other_cluster;
  if (!request.prefix.starts_with(prefix_)) return verdict::too_narrow;
  if (relay && (path.size() >= max_depth || std::find(path.begin(), path.end(), request.relay) != path.end()))
    return verdict::descendant;
  if (standing_.leads && request.need != urgency::last_resort) return verdict::leads;
  // A relay takes the place of a plain reader, which it can feed in its turn: else the tree couldn't grow.
  if (request.need == urgency::if_room && (relay ? relays_ : readers_.size()) >= welcome())
    return verdict::full;
  if (readers_.size() < options_.max_readers) return verdict::feeding;
  if (!relay || relays_ == readers_.size()) return verdict::full;
  auto plain = std::prev(readers_.end());
  while (plain->second.request.relay != 0) --plain;
  evict(plain, verdict::full, now);
  return verdict::feeding;
}

CONFMAN_DECL feed_source::reader_map::iterator feed_source::evict(reader_map::iterator reader, verdict why,
                                                                  instant now) {
  const fed& r = reader->second;
  const bool with_others = why != verdict::other_cluster;
  if (r.waiting)
    owner_.answer(reader->first, compose(r.request, why, with_others, now - r.asked, map_.revision(), now));
  else
    owner_.hang_up(reader->first);
  return forget(reader);
}

CONFMAN_DECL void feed_source::refuse_all(instant now) {
  while (!readers_.empty()) evict(readers_.begin(), verdict::other_cluster, now);
}

CONFMAN_DECL void feed_source::announce_members() noexcept {
  for (auto& each : readers_) each.second.knows_members = false;
}

CONFMAN_DECL void feed_source::on_request(link_id link, feed_request request, instant now) {
  if (request.amends) return amend(link, request.demand, now);
  if (request.closing) return take_farewell(link, request, now);
  auto at = readers_.find(link);
  if (at != readers_.end() &&
      (at->second.request.prefix != request.prefix || at->second.request.relay != request.relay)) {
    forget(at);
    at = readers_.end();
  }
  if (at == readers_.end()) {
    if (const verdict said = admit(request, now); said != verdict::feeding) {
      // A reader of another cluster has no use for this one's sources.
      const bool with_others = said != verdict::other_cluster;
      return owner_.answer(link, compose(request, said, with_others, duration(0), map_.revision(), now));
    }
    at = readers_.try_emplace(link).first;
    ++topics_[request.prefix].readers;
    if (request.relay != 0) ++relays_;
    at->second.crowded = (request.relay != 0 ? relays_ : readers_.size()) > welcome();
  }
  fed& r = at->second;
  // A first request may come from a reader that only compares sources.
  if (r.welcomed) {
    take_rows(link, request, now);
    demands_.take(link, request.demand);
  }
  if (r.under_way && (request.page != r.under_way->next.number || request.revision != r.revision))
    end_delivery(r);
  if (request.revision != r.revision) r.known.reset();
  r.revision = request.revision;
  r.request = std::move(request);
  r.asked = now;
  r.waiting = true;
  const bool at_once = !r.welcomed || r.under_way || demands_.is_due(link, map_.revision());
  if (at_once || map_.revision() != r.revision) {
    if (!at_once && now < next_round_) {
      due_ = std::min(due_, next_round_);
    } else if (!serve(link, r, map_.snapshot(), false, now)) {
      forget(at);
      return;
    }
  }
  due_ = std::min(due_, deadline(r));
}

// An amendment may arrive after its request was answered. The demand then counts for the next request.
CONFMAN_DECL void feed_source::amend(link_id link, const feed_demand& demand, instant now) {
  const auto at = readers_.find(link);
  if (at == readers_.end() || !at->second.welcomed) return;
  demands_.take(link, demand);
  if (demands_.is_due(link, map_.revision())) serve_demands(now);
}

CONFMAN_DECL void feed_source::serve_demands(instant now) {
  for (const link_id link : demands_.all_due(map_.revision())) {
    fed& r = readers_.at(link);
    // Only a first answer can be a refusal.
    if (r.waiting) (void)serve(link, r, map_.snapshot(), false, now);
    due_ = std::min(due_, deadline(r));
  }
}

CONFMAN_DECL void feed_source::take_rows(link_id link, feed_request& request, instant now) {
  if (rows_ == nullptr) return;
  auto at = uplinks_.find(link);
  if (at == uplinks_.end()) {
    using kind = fleet::sender_rights::kind;
    fleet::sender_rights rights{request.relay != 0 ? kind::relay : kind::reader, request.declares,
                                request.declares_below.empty() ? request.prefix : request.declares_below};
    at = uplinks_.try_emplace(link, *rows_, std::move(rights), now).first;
  }
  at->second.hear(now);
  if (std::optional<fleet::report> report = std::exchange(request.rows, std::nullopt))
    at->second.take(*std::move(report), now);
}

// Any source of the cluster takes a farewell, even if it is full or leads.
CONFMAN_DECL void feed_source::take_farewell(link_id link, feed_request& request, instant now) {
  const verdict said = request.cluster.contradicts(standing_.cluster) ? verdict::other_cluster
                       : !request.prefix.starts_with(prefix_)         ? verdict::too_narrow
                                                                      : verdict::feeding;
  feed_answer answer = compose(request, said, false, duration(0), map_.revision(), now);
  if (said == verdict::feeding) {
    take_rows(link, request, now);
    answer.rows = receipt_for(link);
  }
  owner_.answer(link, std::move(answer));
}

CONFMAN_DECL std::optional<fleet::receipt> feed_source::receipt_for(link_id link) const {
  if (rows_ == nullptr) return std::nullopt;
  const auto at = uplinks_.find(link);
  if (at == uplinks_.end()) return fleet::receipt{};
  // This source may end before it has passed that row on, so the reader must also tell another one.
  if (at->second.has_late_end()) return std::nullopt;
  return at->second.confirm();
}

CONFMAN_DECL void feed_source::on_gone(link_id link) {
  uplinks_.erase(link);
  if (const auto at = readers_.find(link); at != readers_.end()) forget(at);
}

CONFMAN_DECL feed_source::reader_map::iterator feed_source::forget(reader_map::iterator reader) {
  const feed_request& request = reader->second.request;
  if (request.relay != 0) --relays_;
  uplinks_.erase(reader->first);
  demands_.forget(reader->first);
  end_delivery(reader->second);
  if (const auto t = topics_.find(request.prefix); --t->second.readers == 0) topics_.erase(t);
  return readers_.erase(reader);
}

CONFMAN_DECL void feed_source::on_change(instant now) {
  if (readers_.empty()) return;
  if (now < next_round_)
    due_ = std::min(due_, next_round_);
  else
    serve_all(now, false);
}

CONFMAN_DECL void feed_source::notify_all_readers(instant now) {
  if (!readers_.empty()) serve_all(now, true);
}

CONFMAN_DECL void feed_source::on_time(instant now) {
  if (rows_ != nullptr) rows_->on_time(now);
  if (now >= due_) serve_all(now, false);
}

CONFMAN_DECL instant feed_source::deadline(const fed& r) const noexcept {
  if (!r.waiting) return r.answered + options_.forget_after;
  return r.asked + std::min<duration>(options_.heartbeat, std::chrono::milliseconds(r.request.wait_ms));
}

CONFMAN_DECL void feed_source::serve_all(instant now, bool heartbeat) {
  const map_snapshot state = map_.snapshot();
  if (std::exchange(served_, state.revision()) != state.revision()) next_round_ = now + options_.gather;
  due_ = instant::max();
  std::size_t relay_place = 0, plain_place = relays_;
  for (auto at = readers_.begin(); at != readers_.end();) {
    fed& r = at->second;
    r.crowded = (r.request.relay != 0 ? relay_place : plain_place)++ >= welcome();
    const instant due = deadline(r);
    bool stays = true;
    if (r.waiting) {
      // Heartbeats that are nearly due go now, so that a few rounds serve any number of readers.
      stays = serve(at->first, r, state, heartbeat || now >= due - (due - r.asked) / 4, now);
    } else if (now >= due) {
      owner_.hang_up(at->first);
      stays = false;
    }
    if (stays) due_ = std::min(due_, deadline(r));
    at = stays ? std::next(at) : forget(at);
  }
}

CONFMAN_DECL bool feed_source::serve(link_id link, fed& r, const map_snapshot& state, bool heartbeat,
                                     instant now) {
  const bool newcomer = !r.welcomed;
  if (newcomer && standing_.proving && !heartbeat) return true;
  heartbeat = heartbeat || newcomer;
  const bool behind = state.revision() < std::max<std::uint64_t>(r.revision, 1) ||
                      (standing_.outlived && newcomer && r.revision == 0);
  feed_page page;
  if (!r.under_way && !behind) {
    const bool demanded = demands_.is_due(link, state.revision());
    begin_delivery(r, state, heartbeat || demanded, page, now);
    feed_page& head = r.under_way ? r.under_way->next : page;
    if (head.kind != delivery_kind::none)
      head.proved = demands_.satisfy(link, state.revision());
    else if (demanded && !r.blocked)  // The writer is about to record changes, which may trigger no watch.
      due_ = std::min(due_, now + std::chrono::milliseconds(1));
  }
  if (r.under_way) write_page(r, page, now);
  if (page.kind == delivery_kind::none && !heartbeat) return true;

  const verdict said = !newcomer   ? verdict::feeding
                       : behind    ? verdict::behind
                       : r.blocked ? verdict::full
                                   : verdict::feeding;
  const bool with_others = !std::exchange(r.knows_members, true) || r.request.wants_others;
  feed_answer answer = compose(r.request, said, with_others, now - r.asked, state.revision(), now);
  answer.crowded = r.crowded || r.blocked;
  answer.page = std::move(page);
  if (r.request.system_hash && said == verdict::feeding) answer.rows = receipt_for(link);
  r.waiting = false;
  r.welcomed = true;
  r.answered = now;
  owner_.answer(link, std::move(answer));
  return said == verdict::feeding;
}

// Where no key has changed, a heartbeat gets its whole delivery in `page`.
CONFMAN_DECL void feed_source::begin_delivery(fed& r, const map_snapshot& state, bool heartbeat,
                                              feed_page& page, instant now) {
  if (r.blocked && !keep(state.revision())) return;
  r.blocked = false;
  const std::string& prefix = r.request.prefix;
  const std::uint64_t checked = r.known ? r.known->revision() : r.revision;
  std::vector<change> changes;
  std::error_code gap;
  if (r.revision == 0)
    gap = errc::compacted;
  else if (checked != state.revision())
    gap = map_.watches().recall(prefix, checked, state.revision(), changes);
  if (gap && gap != errc::compacted) return;  // the writer is about to tell the watches
  if (gap && map_.watches().dispatched() < state.revision()) return;  // Its erasures would be incomplete.
  const auto [hash, system_hash] = hashes_of(prefix, state);
  const bool with_system = r.request.system_hash && standing_.has_system_keys;
  const bool system_differs = with_system && r.request.system_hash != system_hash;
  const bool nothing = !gap && changes.empty() && !system_differs;
  if (nothing && (!r.known || checked != state.revision() || r.known_system_hash != system_hash)) {
    r.known = state;
    r.known_system_hash = system_hash;
  }
  if (nothing && !heartbeat) return;

  feed_page head;
  head.kind = !gap ? delivery_kind::changes : r.known ? delivery_kind::difference : delivery_kind::everything;
  head.after = r.revision;
  head.through = state.at();
  head.hash = hash;
  // The hash shows which system keys the reader has, whatever sources it had before.
  const map_view* const base = r.known && r.request.system_hash == r.known_system_hash ? &*r.known : nullptr;
  if (with_system) head.system = {system_hash, system_differs && base == nullptr};
  if (nothing) {
    page = std::move(head);
    page.last = true;
    page.age_us = age_at(now, standing_.fresh_as_of);
    r.revision = state.revision();
    return;
  }
  std::vector<change> system;
  if (system_differs)
    for (const key_tag tag : fed_tags) system_difference(base, state, tag, prefix, system);
  const std::size_t count = changes.size() + system.size();
  shared_bytes erasures = gap ? erasures_of(prefix, head) : shared_bytes();
  r.under_way = std::make_unique<delivery>(delivery{
      gap ? page_writer(r.known, state, prefix) : page_writer(std::move(changes)), std::move(head), state,
      standing_.fresh_as_of, count, std::move(erasures), page_writer(std::move(system)), system_hash});
}

CONFMAN_DECL void feed_source::end_delivery(fed& r) noexcept {
  if (r.under_way && r.under_way->ticket) kept_changes_ -= r.under_way->changes;
  r.under_way.reset();
}

CONFMAN_DECL void feed_source::write_page(fed& r, feed_page& page, instant now) {
  delivery& d = *r.under_way;
  page = d.next;
  page.last = d.pages.write(page.items, options_.page_bytes);
  if (page.last && page.system && !d.system_pages.at_end()) {
    const std::size_t room = options_.page_bytes - page.items.size();
    page.last = room >= page_writer::least_page_bytes && d.system_pages.write(page.system->items, room);
  }
  ++d.next.number;
  if (page.last) {
    page.age_us = age_at(now, d.fresh_as_of);
    page.erasures = d.erasures.view();
    r.revision = d.target.revision();
    r.known = std::move(d.target);
    r.known_system_hash = d.system_hash;
    end_delivery(r);
  } else if (!d.ticket) {
    d.ticket = keep(d.target.revision());
    if (d.ticket) {
      kept_changes_ += d.changes;
      return;
    }
    r.blocked = true;
    end_delivery(r);
    page = {};
  }
}

CONFMAN_DECL std::shared_ptr<const void> feed_source::keep(std::uint64_t revision) {
  if (kept_changes_ >= options_.max_kept_changes) return nullptr;
  std::erase_if(kept_, [](const auto& one) { return one.second.expired(); });
  if (const auto same = kept_.find(revision); same != kept_.end()) return same->second.lock();
  if (kept_.size() >= options_.max_kept_revisions) return nullptr;
  std::shared_ptr<const void> ticket = std::make_shared<char>();
  kept_.emplace(revision, ticket);
  return ticket;
}

// A map knows only the hash of all its keys. That of a prefix is summed up once, and then follows the
// changes.
CONFMAN_DECL std::pair<std::uint64_t, std::uint64_t> feed_source::hashes_of(const std::string& prefix,
                                                                            const map_snapshot& state) {
  const std::uint64_t of_all = fed_hash(state);
  if (prefix == prefix_) return {state.state_hash(), of_all};
  std::optional<view>& latest = topics_.find(prefix)->second.latest;
  // A relay's system keys can change within one revision, when it takes another source.
  if (latest && latest->state.revision() == state.revision() && fed_hash(latest->state) == of_all)
    return {latest->hash, latest->system_hash};
  const auto growth = [](trie_ref before, trie_ref after, std::string_view below) {
    std::uint64_t sum = 0;
    detail::difference_walk walk(before, after, below);
    while (const detail::difference_walk::found next = walk.next())
      sum += (next.after ? next.after->content_hash() : 0) - (next.before ? next.before->content_hash() : 0);
    return sum;
  };
  view next{state, latest ? latest->hash : 0, latest ? latest->system_hash : 0};
  next.hash += growth(latest ? root_of(latest->state) : trie_ref{}, root_of(state), prefix);
  for (const key_tag tag : fed_tags)
    next.system_hash +=
        growth(latest ? system_root(latest->state) : trie_ref{}, system_root(state), system_key(tag, prefix));
  const view& kept = latest.emplace(std::move(next));
  return {kept.hash, kept.system_hash};
}

// Readers that start together share one pass over the history.
CONFMAN_DECL shared_bytes feed_source::erasures_of(const std::string& prefix, const feed_page& head) {
  topic& of = topics_.find(prefix)->second;
  if (of.erasures_at != head.through) {
    const erasure_bounds erased = map_.watches().erasures(prefix, head.through.index.value());
    of.erasures = shared_bytes::copy(erased.encode(as_snapshot(head.through, head.hash)));
    of.erasures_at = head.through;
  }
  return of.erasures;
}

// The relays that this source feeds come last, so that their own, newer word counts.
CONFMAN_DECL std::vector<gossip::source> feed_source::others_for(std::string_view prefix) {
  constexpr std::size_t of_own = 4;
  std::vector<gossip::source> all = others_(prefix);
  if (all.size() > max_others - of_own) all.resize(max_others - of_own);
  if (relays_ == 0) return all;
  std::vector<const gossip::source*> with_room, without;
  for (const auto& [link, r] : readers_)
    if (const auto& offer = r.request.offer; offer && offer->depth != 0 && offer->covers(prefix))
      (offer->room != 0 ? with_room : without).push_back(&*offer);
  std::vector<const gossip::source*>& best = with_room.empty() ? without : with_room;
  for (std::size_t i = 0; i < std::min(of_own, best.size()); ++i) {
    std::swap(best[i], best[i + random_.below(best.size() - i)]);
    all.push_back(*best[i]);
  }
  return all;
}

CONFMAN_DECL feed_answer feed_source::compose(const feed_request& request, verdict said, bool with_others,
                                              duration held, std::uint64_t revision, instant now) {
  feed_answer answer;
  answer.number = request.number;
  answer.said = said;
  answer.cluster = standing_.cluster;
  answer.held_us = static_cast<std::uint64_t>(held.count());
  answer.revision = revision;
  answer.age_us = age_at(now, standing_.fresh_as_of);
  answer.adrift = standing_.adrift;
  answer.path = standing_.path;
  answer.has_system_keys = request.system_hash && standing_.has_system_keys;
  answer.awaits_upgrade = request.system_hash && standing_.awaits_upgrade;
  if (request.held.list != 0) answer.list = standing_.list;
  answer.is_empty = answer.list != 0 && map_.read().size() == 0;
  if (with_others) answer.others = others_for(request.prefix);
  return answer;
}

}  // namespace confman::detail::readers
