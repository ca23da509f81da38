#pragma once

#include "confman/check/detail/impl/witness_class.ipp"

namespace confman::check {
namespace detail {

CONFMAN_DECL std::uint64_t witness::position(const operation& op) noexcept {
  if (op.is_write()) return op.failed ? op.version.index : op.revision;
  if (op.kind != operation_kind::watch) return op.version.index;
  const std::uint64_t last = op.events.empty() ? 0 : op.events.back().revision;
  return op.compacted ? last : std::max(last, op.until);
}

CONFMAN_DECL void witness::check_log() {
  std::vector<std::pair<place, std::size_t>> places;
  for (std::size_t at = 0; at < all_.size(); ++at) {
    const operation& op = all_[at];
    if (op.end != outcome::answered || op.kind == operation_kind::watch) continue;
    if (op.is_write() && !op.failed && op.version.index != op.revision)
      find("log",
           "a write returned a revision and a version (term:index) that disagree: the revision must equal "
           "the index",
           {at});
    places.emplace_back(op.version, at);
  }
  std::sort(places.begin(), places.end(), [](const auto& a, const auto& b) {
    return std::tie(a.first.index, a.first.term, a.second) < std::tie(b.first.index, b.first.term, b.second);
  });
  for (std::size_t i = 1; i < places.size(); ++i) {
    const auto& [a, first] = places[i - 1];
    const auto& [b, second] = places[i];
    if (a.index == b.index && a.term != b.term)
      find("log",
           fmt::format("log index {} was reported with two different terms, {} and {}", a.index, a.term,
                       b.term),
           {first, second});
    else if (a.term > b.term)
      find(
          "log",
          fmt::format("log index {} was reported with term {}, but the later index {} with the lower term {}",
                      a.index, a.term, b.index, b.term),
          {first, second});
  }
}

CONFMAN_DECL void witness::check_call(const moment& m, std::uint64_t floor, std::size_t by) {
  const operation& op = all_[m.operation];
  if (m.write != 0) {
    floors_[m.write - 1] = floor;
    if (op.end == outcome::answered && position(op) <= floor)
      find("real_time",
           fmt::format(
               "a write got revision {}, although it began after another operation had returned revision {}",
               position(op), floor),
           {by, m.operation});
    return;
  }
  if (op.kind == operation_kind::watch || op.end != outcome::answered) return;
  if (op.mode == read_mode::at_least && position(op) < op.at_least && !is_final(m.operation)) {
    find("stale_read",
         fmt::format("a read asked for at least revision {}, but got an older state", op.at_least),
         {m.operation});
  } else if (op.mode == read_mode::linearizable && position(op) < floor) {
    find("stale_read",
         fmt::format("a linearizable read saw revision {}, although it began after another operation had "
                     "returned revision {}",
                     position(op), floor),
         {by, m.operation});
  }
}

// Checks that each operation is ordered after all operations that returned before its call.
CONFMAN_DECL void witness::check_times() {
  std::vector<moment> moments;
  floors_.resize(writes_.size());
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    const logical_write& w = writes_[i];
    if (w.end == outcome::refused) continue;
    moments.push_back({w.called, false, w.operation, i + 1});
    if (w.end == outcome::answered) moments.push_back({w.returned, true, w.operation, i + 1});
  }
  for (std::size_t at = 0; at < first_final_; ++at) {
    const operation& op = all_[at];
    if (op.is_write() || op.end != outcome::answered) continue;
    moments.push_back({op.called, false, at, 0});
    moments.push_back({op.returned, true, at, 0});
  }
  std::stable_sort(moments.begin(), moments.end());
  std::uint64_t floor = 0;
  std::size_t by = 0;
  for (const moment& m : moments) {
    if (!m.end) {
      check_call(m, floor, by);
    } else if (position(all_[m.operation]) > floor) {
      floor = position(all_[m.operation]);
      by = m.operation;
    }
  }
}

CONFMAN_DECL void witness::check_clients() {
  std::map<std::uint64_t, std::vector<moment>> clients;
  for (std::size_t at = 0; at < first_final_; ++at) {
    const operation& op = all_[at];
    if (op.end != outcome::answered || op.kind == operation_kind::watch || op.session != 0) continue;
    clients[op.client].push_back({op.called, false, at, 0});
    clients[op.client].push_back({op.returned, true, at, 0});
  }
  for (auto& [client, moments] : clients) {
    std::stable_sort(moments.begin(), moments.end());
    std::uint64_t floor = 0;
    std::size_t by = 0;
    for (const moment& m : moments) {
      const std::uint64_t at = position(all_[m.operation]);
      if (!m.end && at < floor) {
        find("monotonic",
             fmt::format("client {} saw revision {}, and later the older revision {}", client, floor, at),
             {by, m.operation});
      } else if (m.end && at > floor) {
        floor = at;
        by = m.operation;
      }
    }
  }
}

// Merges the claims about one revision. The writer's claim comes first.
CONFMAN_DECL void witness::merge(claim* first, claim* last) {
  const bool together = std::any_of(first, last, [this](const claim& c) {
    return c.wrote && all_[c.by].kind == operation_kind::transaction;
  });
  const bool several = !first->wrote && !unknown_.empty();
  if (together || several)
    merge_keys(first, last);
  else
    merge_one(first, last);
}

CONFMAN_DECL void witness::merge_one(const claim* first, const claim* last) {
  const claim* best = first;
  for (const claim* c = first + 1; c != last; ++c) {
    if (c->wrote && first->wrote) {
      find("revision", fmt::format("two writes have revision {}", c->revision), {first->by, c->by});
    } else if (c->kind != first->kind || *c->key != *first->key ||
               (c->value && best->value && *c->value != *best->value)) {
      find("revision", fmt::format("two operations report different changes for revision {}", c->revision),
           {best->by, c->by});
    }
    if (!best->value && c->value) best = c;
  }
  key_log& log = keys_[*first->key];
  if (first->kind == claimed::nothing) return;
  effect e;
  e.revision = first->revision;
  e.erased = first->kind == claimed::erase;
  e.value = best->value;
  e.by = first->by;
  e.wrote = first->wrote;
  log.effects.push_back(e);
}

CONFMAN_DECL void witness::claims_of(const operation& op, std::size_t at, std::vector<claim>& claims) {
  if (op.kind == operation_kind::transaction) {
    claims_of_transaction(op, at, claims);
  } else if (op.kind == operation_kind::list) {
    for (const listed& e : op.entries) claims.push_back({e.revision, &e.key, claimed::put, &e.value, at});
  } else if (op.kind == operation_kind::watch) {
    for (const watched& e : op.events) {
      const auto kind = e.erased ? claimed::erase : claimed::put;
      claims.push_back({e.revision, &e.key, kind, e.erased ? nullptr : &e.value, at});
    }
  } else if (op.kind == operation_kind::get) {
    if (op.revision != 0) claims.push_back({op.revision, &op.key, claimed::put, &op.found, at});
  } else if (op.failed) {
    claims.push_back({op.version.index, &op.key, claimed::nothing, nullptr, at, true});
    if (op.revision != 0) claims.push_back({op.revision, &op.key, claimed::put, nullptr, at});
  } else {
    const bool erased = op.kind == operation_kind::erase;
    const auto kind = !erased ? claimed::put : op.previous_revision == 0 ? claimed::nothing : claimed::erase;
    claims.push_back({op.revision, &op.key, kind, erased ? nullptr : &op.value, at, true});
    if (op.previous_revision != 0)
      claims.push_back({op.previous_revision, &op.key, claimed::put, nullptr, at});
  }
}

// Collects all claims and merges them by revision.
CONFMAN_DECL void witness::gather() {
  std::vector<claim> claims;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    const operation& op = all_[writes_[i].operation];
    if (op.end == outcome::answered) claims_of(op, writes_[i].operation, claims);
    if (op.end != outcome::unknown) continue;
    if (op.kind != operation_kind::transaction) {
      keys_[op.key].unknown.push_back({writes_[i].operation, floors_[i]});
      continue;
    }
    unknown_.emplace_back();
    for (const transaction_branch& b : op.branches)
      unknown_.back().push_back({0, writes_[i].operation, edited_keys(b), floors_[i]});
  }
  for (std::size_t at = 0; at < all_.size(); ++at) {
    const operation& op = all_[at];
    if (!op.is_write() && op.end == outcome::answered) claims_of(op, at, claims);
  }
  std::stable_sort(claims.begin(), claims.end(), [](const claim& a, const claim& b) {
    return a.revision != b.revision ? a.revision < b.revision : a.wrote && !b.wrote;
  });
  for (std::size_t from = 0, to = 0; from < claims.size(); from = to) {
    while (to < claims.size() && claims[to].revision == claims[from].revision) ++to;
    merge(claims.data() + from, claims.data() + to);
  }
}

// A final state that precedes an acknowledged write is not a stale read: it means that the write is lost.
CONFMAN_DECL bool witness::misses_acknowledged(const key_log& log, const std::string& key,
                                               std::uint64_t place, std::size_t by) {
  const auto last =
      std::find_if(log.effects.rbegin(), log.effects.rend(), [](const effect& e) { return e.wrote; });
  if (last == log.effects.rend() || last->revision <= place) return false;
  find("lost_write",
       fmt::format("a write of {} was acknowledged at revision {}, but the final state ends at revision {}",
                   key, last->revision, place),
       {last->by, by});
  return true;
}

// Checks that the key is at `revision` (0 for missing) in the state after log index `place`.
CONFMAN_DECL void witness::expect_state(key_log& log, const std::string& key, std::uint64_t place,
                                        std::uint64_t revision, std::size_t by) {
  if (is_final(by) && misses_acknowledged(log, key, place, by)) return;
  effect* const last = last_until(log, place);
  const bool there = last && !last->erased;
  if (revision != 0) {
    if (!there || last->revision != revision) {
      find(state_rule(by),
           fmt::format("an operation reports that {} was last written at revision {}, but as of revision {} "
                       "the key was {}",
                       key, revision, place,
                       !last          ? std::string("not written yet")
                       : last->erased ? fmt::format("erased (at revision {})", last->revision)
                                      : fmt::format("last written at revision {}", last->revision)),
           both(last, by));
    } else if (place >= last->seen_until) {
      last->seen_until = place;
      last->seen_by = by;
    }
    return;
  }
  if (!there) return;
  const bool erasable = std::any_of(log.unknown.begin(), log.unknown.end(),
                                    [this](const candidate& c) { return may_erase(all_[c.operation]); });
  if (!erasable) {
    find(state_rule(by),
         fmt::format(
             "an operation reports {} as absent at revision {}, but the key has existed since revision {}",
             key, place, last->revision),
         both(last, by));
  } else if (last->gone_by == 0 || place < last->gone_by) {
    last->gone_by = place;
    last->gone_seen_by = by;
  }
}

CONFMAN_DECL void witness::replay_write(std::size_t at) {
  const operation& op = all_[at];
  if (op.kind == operation_kind::transaction) return replay_transaction(at);
  if (op.failed) {
    if (op.revision == op.expect)
      find("cas", "a compare-and-swap failed, although the key had the expected revision", {at});
    expect_state(keys_[op.key], op.key, op.version.index, op.revision, at);
    return;
  }
  if (op.kind == operation_kind::cas && op.previous_revision != op.expect)
    find("cas", "a compare-and-swap succeeded, although the key did not have the expected revision", {at});
  if (op.revision == 0) return find("revision", "a write has revision 0, but revisions start at 1", {at});
  expect_state(keys_[op.key], op.key, op.revision - 1, op.previous_revision, at);
}

CONFMAN_DECL void witness::replay_list(std::size_t at) {
  const operation& op = all_[at];
  std::map<std::string_view, std::uint64_t> listed_at;
  for (const listed& e : op.entries) {
    const bool added = listed_at.emplace(e.key, e.revision).second;
    if (!added || e.revision == 0 || e.key.compare(0, op.key.size(), op.key) != 0)
      find("list",
           "a list returned " + e.key +
               ", which is a duplicate, has revision 0, or is outside the requested prefix",
           {at});
  }
  for (auto k = keys_.lower_bound(op.key); k != keys_.end() && k->first.starts_with(op.key); ++k) {
    const auto found = listed_at.find(k->first);
    expect_state(k->second, k->first, op.version.index, found == listed_at.end() ? 0 : found->second, at);
  }
}

CONFMAN_DECL void witness::replay_watch(std::size_t at) {
  const operation& op = all_[at];
  // The changes of one transaction arrive in key order.
  std::vector<std::pair<std::uint64_t, std::string_view>> seen;
  for (const watched& e : op.events) {
    const std::pair<std::uint64_t, std::string_view> next(e.revision, e.key);
    if (e.revision <= op.after || (!seen.empty() && next <= seen.back()) || !e.key.starts_with(op.key)) {
      find("watch",
           fmt::format("a watch delivered {} at revision {} after revision {}: the change is a duplicate, "
                       "out of order, or outside the watched prefix",
                       e.key, e.revision, seen.empty() ? op.after : seen.back().first),
           {at});
      return;
    }
    seen.push_back(next);
  }
  if (op.compacted) return;
  watches_.push_back(at);
  for (auto k = keys_.lower_bound(op.key); k != keys_.end() && k->first.starts_with(op.key); ++k) {
    const auto& effects = k->second.effects;
    auto e = std::upper_bound(effects.begin(), effects.end(), op.after,
                              [](std::uint64_t place, const effect& x) { return place < x.revision; });
    for (; e != effects.end() && e->revision <= op.until; ++e) {
      if (!e->doubtful &&
          !std::binary_search(seen.begin(), seen.end(), std::pair(e->revision, std::string_view(k->first))))
        find("watch_gap", fmt::format("a watch missed revision {} of {}", e->revision, k->first),
             {e->by, at});
    }
  }
}

CONFMAN_DECL void witness::replay() {
  for (const logical_write& w : writes_)
    if (w.end == outcome::answered) replay_write(w.operation);
  for (std::size_t at = 0; at < all_.size(); ++at) {
    const operation& op = all_[at];
    if (op.end != outcome::answered) continue;
    if (op.kind == operation_kind::get)
      expect_state(keys_[op.key], op.key, op.version.index, op.revision, at);
    if (op.kind == operation_kind::list) replay_list(at);
    if (op.kind == operation_kind::watch) replay_watch(at);
  }
}

}  // namespace detail
}  // namespace confman::check
