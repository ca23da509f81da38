#pragma once

#include <algorithm>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/base/error_text.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/fleet/table.hpp"

namespace confman::detail::fleet {

namespace table_rules {

inline constexpr origin_id own_origin = 1;

// Returns whether the reason that `a` gives for a process's absence supersedes that of `b`. With equal
// attachments both concern one source, and only that source can have declared the process lost.
[[nodiscard]] inline bool knows_better(const known_process& a, const known_process& b) noexcept {
  return std::tuple(a.attachment, a.state == presence::lost, a.absent_since) >
         std::tuple(b.attachment, b.state == presence::lost, b.absent_since);
}

// Adds what another path with the same `binding` knows.
inline void combine(known_process& into, const known_process& other) {
  const bool was_live = into.state == presence::live, is_live = other.state == presence::live;
  const bool replaces = into.state == presence::left || other.state == presence::left
                            ? into.state != presence::left
                        : was_live || is_live ? is_live && (!was_live || !other.silent)
                                              : knows_better(other, into);
  if (replaces) {
    into.state = other.state;
    into.silent = other.silent;
    into.absent_since = other.absent_since;
  }
  if (other.row->sequence > into.row->sequence) {
    into.row = other.row;
    into.prefix = other.prefix;
  }
  into.attachment = std::max(into.attachment, other.attachment);
}

[[nodiscard]] inline bool same(const known_process& a, const known_process& b) noexcept {
  return a.row->sequence == b.row->sequence && a.state == b.state && a.silent == b.silent &&
         a.absent_since == b.absent_since && a.binding == b.binding && a.prefix == b.prefix &&
         a.token == b.token && a.attachment == b.attachment;
}

[[nodiscard]] inline bool same(const std::optional<known_process>& a,
                               const std::optional<known_process>& b) noexcept {
  return a && b ? same(*a, *b) : a.has_value() == b.has_value();
}

template <class Sequence>
void truncate(Sequence& items, std::size_t limit) {
  if (items.size() <= limit) return;
  items.resize(limit);
  items.shrink_to_fit();
}

}  // namespace table_rules

CONFMAN_DECL process_status known_process::status(instant now) const {
  const duration absent = state == presence::live ? duration(0) : std::max(now - absent_since, duration(0));
  return {*row, state, static_cast<std::uint64_t>(absent / std::chrono::milliseconds(1)), binding};
}

CONFMAN_DECL void fit(process_row& row, std::string_view prefix) {
  const auto fit_text = [](std::string& text, std::size_t limit) {
    text = one_line(std::move(text), limit);
    text.shrink_to_fit();
  };
  fit_text(row.name, max_name_bytes);
  fit_text(row.unhealthy, max_reason_bytes);
  table_rules::truncate(row.labels, max_labels);
  for (label& each : row.labels) {
    table_rules::truncate(each.name, max_name_bytes);
    table_rules::truncate(each.value, max_name_bytes);
  }
  std::erase_if(row.exceptions, [&](const setting_exception& e) {
    return !is_valid_key(e.key) || !e.key.starts_with(prefix);
  });
  const std::size_t unlisted = row.exceptions.size() - std::min(row.exceptions.size(), max_exceptions);
  row.more_exceptions = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(std::uint64_t{row.more_exceptions} + unlisted, 1U << 30));
  table_rules::truncate(row.exceptions, max_exceptions);
  row.exceptions.shrink_to_fit();
  for (setting_exception& each : row.exceptions) fit_text(each.reason, max_reason_bytes);
  table_rules::truncate(row.candidates, max_candidate_reports);
  for (candidate_report& each : row.candidates) fit_text(each.reason, max_reason_bytes);
}

CONFMAN_DECL table::table(std::uint64_t seed, std::size_t capacity)
    : capacity_(capacity), token_(random_source(seed).next()) {}

// --- merging

// A path that does not bind never changes a binding row. It only shows that the process has moved there, and
// is therefore not lost.
CONFMAN_DECL std::optional<known_process> table::merge(const std::vector<claim>& claims, bool with_peers) {
  std::optional<known_process> bound, unbound;
  for (const claim& c : claims) {
    if (c.peer && !with_peers) continue;
    known_process seen = static_cast<const known_process&>(c);
    seen.silent = seen.state == presence::live && (c.silent || c.quiet);
    if (std::optional<known_process>& into = c.binding ? bound : unbound)
      table_rules::combine(*into, seen);
    else
      into = std::move(seen);
  }
  if (!bound) return unbound;
  if (unbound && bound->state == presence::lost && unbound->attachment > bound->attachment)
    bound->state = presence::unknown;
  return bound;
}

template <class Change>
void table::update(entry_map::iterator at, Change&& change) {
  entry& e = at->second;
  const std::optional<known_process> was_below = merge(e.claims, false);
  change(e.claims);
  if (const std::optional<known_process> below = merge(e.claims, false);
      !table_rules::same(below, was_below)) {
    by_stamp_.erase(e.stamp);
    e.stamp = below ? ++stamp_ : 0;
    if (below) by_stamp_.emplace_hint(by_stamp_.end(), e.stamp, at->first);
  }

  instant expires = instant::max();
  for (const claim& c : e.claims)
    if (c.state != presence::live) expires = std::min(expires, c.absent_since + absent_rows_stay);
  if (expires != e.expires) {
    by_expiry_.erase({std::exchange(e.expires, expires), at->first});
    if (expires != instant::max()) by_expiry_.emplace(expires, at->first);
  }

  std::optional<known_process> merged = merge(e.claims, true);
  if (merged && e.merged.row && table_rules::same(*merged, e.merged)) return;
  ++changes_;
  // Adding comes first, so that the only user of a catalog does not reset the attempts to fetch it.
  if (merged) index(*merged, true);
  if (e.merged.row) index(e.merged, false);
  if (merged)
    e.merged = *std::move(merged);
  else
    entries_.erase(at);
}

CONFMAN_DECL void table::index(const known_process& process, bool enters) {
  if (!process.binding) enters ? ++unbound_ : --unbound_;
  if (process.state != presence::live || process.row->catalog == 0) return;
  const auto at = catalogs_.try_emplace({process.row->catalog, process.binding, process.prefix}).first;
  std::multiset<process_id>& live = at->second.live;
  if (enters)
    live.insert(process.row->id);
  else
    live.erase(live.find(process.row->id));
  if (live.empty()) catalogs_.erase(at);
}

CONFMAN_DECL bool table::add(claim made) {
  const process_id id = made.row->id;
  if (made.row->left) made.state = presence::left;
  if (made.state == presence::live) made.absent_since = instant(0);
  auto at = entries_.find(id);
  bool displaces = false;
  if (at == entries_.end()) {
    const bool full = entries_.size() >= capacity_ || (!made.binding && unbound_ >= capacity_ / 2);
    if (full && made.from != table_rules::own_origin) return false;
    at = entries_.try_emplace(id).first;
  } else if (const known_process& known = at->second.merged; known.token != made.token) {
    // Two processes use one id. The first keeps it, unless only the second binds.
    displaces = made.from == table_rules::own_origin || (made.binding && !known.binding);
    if (!displaces) return true;
  }
  // receiver::dismiss() has marked a removed peer as left, but it may be added again before it notices.
  const auto is_refuted = [&made](const claim& c) {
    return made.peer && made.own && made.state == presence::live && c.peer && c.own &&
           c.state == presence::left && c.row->sequence <= made.row->sequence + 1;
  };
  update(at, [&](std::vector<claim>& claims) {
    std::erase_if(claims, [&](const claim& c) { return displaces || c.from == made.from || is_refuted(c); });
    claims.push_back(std::move(made));
    // A process may leave through another member, which forgets that when it restarts. What this table
    // passes on must therefore say so too, or a member that starts later would take the process for dead.
    for (const claim& departure : claims) {
      if (!departure.peer || departure.state != presence::left) continue;
      for (claim& c : claims)
        if (!c.peer && c.from != table_rules::own_origin && c.binding == departure.binding &&
            c.state != presence::left)
          table_rules::combine(c, departure);
    }
  });
  return true;
}

CONFMAN_DECL const known_process* table::find(process_id id) const noexcept {
  const auto at = entries_.find(id);
  return at == entries_.end() ? nullptr : &at->second.merged;
}

CONFMAN_DECL std::optional<std::pair<std::uint64_t, known_process>> table::next_change(
    std::uint64_t after) const {
  const auto next = by_stamp_.upper_bound(after);
  if (next == by_stamp_.end()) return std::nullopt;
  std::optional<known_process> below = merge(entries_.at(next->second).claims, false);
  if (!below) return std::nullopt;
  return std::pair(next->first, *std::move(below));
}

// --- the own process

CONFMAN_DECL void table::set_own(process_row row, std::shared_ptr<const std::string> catalog, instant now) {
  if (row.id == 0 || (own_.row && (row.id != own_id() || row.sequence <= own_.row->sequence))) return;
  fit(row, "/");
  const bool sendable = catalog && !catalog->empty() && catalog->size() <= max_catalog_bytes;
  own_catalog_ = {row.catalog, sendable ? std::move(catalog) : nullptr};
  own_.token = row.token != 0 ? row.token : token_;
  own_.row = std::make_shared<const process_row>(std::move(row));
  own_.absent_since = now;
  own_.from = table_rules::own_origin;
  add(own_);
}

CONFMAN_DECL void table::set_own_left(instant now) {
  if (!own_.row || own_.row->left) return;
  process_row last = *own_.row;
  ++last.sequence;
  last.left = true;
  set_own(std::move(last), own_catalog_.bytes, now);
}

CONFMAN_DECL void table::attach() {
  ++own_.attachment;
  if (own_.row) add(own_);
}

// --- origins

CONFMAN_DECL origin_id table::open(bool peer, instant now) {
  origins_.emplace(++last_origin_, origin{.peer = peer, .heard = now});
  next_check_ = std::min(next_check_, now + silent_after);
  return last_origin_;
}

CONFMAN_DECL bool table::hear(origin_id from, instant now) {
  const auto at = origins_.find(from);
  if (at == origins_.end()) return false;
  at->second.heard = now;
  set_quiet(from, at->second, false);
  next_check_ = std::min(next_check_, now + silent_after);
  return true;
}

CONFMAN_DECL void table::disconnect(origin_id from) {
  const auto at = origins_.find(from);
  if (at == origins_.end()) return;
  if (!at->second.rows.empty()) return set_quiet(from, at->second, true);
  end(from, at->second);
  origins_.erase(at);
}

CONFMAN_DECL bool table::take(origin_id from, known_process seen, bool own) {
  const auto at = origins_.find(from);
  if (at == origins_.end()) return true;
  origin& of = at->second;
  const process_id id = seen.row->id;
  if (!add({std::move(seen), from, of.peer, own, of.quiet})) return false;
  const auto taken = entries_.find(id);
  if (taken->second.claims.back().from == from) of.rows.insert(id);
  return true;
}

CONFMAN_DECL void table::set_quiet(origin_id id, origin& of, bool quiet) {
  if (of.quiet == quiet) return;
  set_summary(of, of.below, quiet);
  for (const process_id process : of.rows)
    if (const auto at = entries_.find(process); at != entries_.end())
      update(at, [&](std::vector<claim>& claims) {
        for (claim& c : claims)
          if (c.from == id) c.quiet = quiet;
      });
}

// The claims of ended origins are combined, so that a reader that often moves does not pile them up.
CONFMAN_DECL void table::end(origin_id id, origin& of) {
  set_summary(of, {}, true);
  const auto detach = [&](std::vector<claim>& claims) {
    const auto last =
        std::find_if(claims.begin(), claims.end(), [&](const claim& c) { return c.from == id; });
    if (last == claims.end()) return;
    if (last->state == presence::live) {
      last->state = last->own ? presence::lost : presence::unknown;
      last->silent = false;
      last->absent_since = of.heard;
    }
    const auto earlier = std::find_if(claims.begin(), claims.end(), [&](const claim& c) {
      return c.from == 0 && c.peer == last->peer && c.binding == last->binding;
    });
    last->from = 0;
    if (earlier == claims.end()) return;
    table_rules::combine(*earlier, *last);
    claims.erase(last);
  };
  for (const process_id process : of.rows)
    if (const auto at = entries_.find(process); at != entries_.end()) update(at, detach);
}

// --- summaries

CONFMAN_DECL void table::describe(origin_id from, subtree_summary below) {
  if (const auto at = origins_.find(from); at != origins_.end())
    set_summary(at->second, below, at->second.quiet);
}

// The readers behind a silent origin have probably moved, and are counted at their new source.
CONFMAN_DECL void table::set_summary(origin& of, subtree_summary below, bool quiet) {
  const subtree_summary whole = summary(), part = subtree();
  const auto count = [&of, &sum = of.peer ? of_peers_ : of_readers_](std::int64_t sign) {
    sum.unreported += of.quiet ? 0 : sign * of.below.unreported;
    sum.partial += of.below.partial ? sign : 0;
    sum.exceeded += of.below.exceeded ? sign : 0;
  };
  count(-1);
  of.below = below;
  of.quiet = quiet;
  count(1);
  if (whole != summary()) ++changes_;
  if (part != subtree()) ++stamp_;
}

CONFMAN_DECL subtree_summary table::totals::summary() const noexcept {
  return {static_cast<std::uint32_t>(std::min<std::int64_t>(unreported, 1 << 30)), partial != 0,
          exceeded != 0};
}

CONFMAN_DECL subtree_summary table::summary() const noexcept {
  return totals{of_readers_.unreported + of_peers_.unreported, of_readers_.partial + of_peers_.partial,
                of_readers_.exceeded + of_peers_.exceeded}
      .summary();
}

// --- time

CONFMAN_DECL void table::on_time(instant now) {
  while (!by_expiry_.empty() && by_expiry_.begin()->first <= now) expire(by_expiry_.begin()->second, now);
  if (now < next_check_) return;
  instant due = instant::max();
  for (auto at = origins_.begin(); at != origins_.end();) {
    origin& of = at->second;
    if (now >= of.heard + lost_after) {
      end(at->first, of);
      at = origins_.erase(at);
      continue;
    }
    if (now >= of.heard + silent_after) set_quiet(at->first, of, true);
    due = std::min(due, of.heard + (of.quiet ? lost_after : silent_after));
    ++at;
  }
  std::erase_if(transfers_, [now](const auto& each) { return each.second.expires <= now; });
  for (const auto& [process, each] : transfers_) due = std::min(due, each.expires);
  // Each check visits all origins, so those that end at about the same time share one.
  next_check_ = std::max(due, now + std::chrono::milliseconds(100));
}

CONFMAN_DECL void table::expire(process_id id, instant now) {
  const auto at = entries_.find(id);
  const auto is_old = [now](const known_process& p) {
    return p.state != presence::live && p.absent_since + absent_rows_stay <= now;
  };
  // Otherwise a process that has left could reappear as lost, on the word of a source that it had before.
  const bool all_absent = is_old(at->second.merged);
  const auto ends = [&](const claim& c) { return is_old(c) || (all_absent && c.state != presence::live); };
  for (const claim& c : at->second.claims)
    if (const auto of = origins_.find(c.from); of != origins_.end() && ends(c)) of->second.rows.erase(id);
  update(at, [&](std::vector<claim>& claims) { std::erase_if(claims, ends); });
}

CONFMAN_DECL instant table::next_time() const noexcept {
  return std::min(next_check_, by_expiry_.empty() ? instant::max() : by_expiry_.begin()->first);
}

}  // namespace confman::detail::fleet
