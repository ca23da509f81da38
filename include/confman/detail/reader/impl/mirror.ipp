#pragma once

#include <algorithm>
#include <chrono>
#include <new>
#include <unordered_set>
#include <utility>

#include "confman/api/map/difference.hpp"
#include "confman/detail/reader/mirror.hpp"

namespace confman::detail::readers {

CONFMAN_DECL void state_builder::add(const record& r) {
  state_->add(&r);
  r.acquire();
}

// A diff skips subtrees whose records have the same revisions and times. That can be wrong if a restore has
// kept the revisions.
CONFMAN_DECL bool state_builder::diff_is_exact(const map_snapshot& old, std::uint64_t revision) const {
  std::uint64_t sum = old.state_hash();
  detail::difference_walk walk(root_of(old), state_->tree.root(), "",
                               restore_may_lie_between(old.revision(), revision));
  while (const detail::difference_walk::found next = walk.next())
    sum += (next.after ? next.after->content_hash() : 0) - (next.before ? next.before->content_hash() : 0);
  return sum == state_->hash;
}

CONFMAN_DECL void state_builder::set_erasures(erasure_bounds erased, const map_snapshot& old,
                                              std::uint64_t revision) {
  if (old.size() != 0) {
    constexpr bool across_restore = true;
    detail::difference_walk walk(root_of(old), state_->tree.root(), "", across_restore);
    while (const detail::difference_walk::found next = walk.next())
      if (!next.after && erased.newest({std::string(next.before->key()), true}) <= old.revision())
        erased.add(next.before->key(), revision);
  }
  state_->erasures = std::move(erased);
}

CONFMAN_DECL loaded_map state_builder::finish(version at) {
  state_->at = at;
  return loaded_map(std::move(state_));
}

namespace refusals {

[[nodiscard]] inline failure other_past(std::uint64_t revision) {
  return {errc::history_lost,
          "at revision " + std::to_string(revision) + " the source's keys differ from this reader's"};
}

[[nodiscard]] inline failure reused_revisions() {
  return {errc::history_lost,
          "the restored cluster uses revisions that this reader has already seen for other changes"};
}

}  // namespace refusals

struct mirror::delivery {
  feed_page next;  // without items
  std::size_t budget = 0;
  page_reader items;
  std::vector<change> changes;  // all of them; of a state, those of one page
  // Unless it is of changes: the new state up to last_key, and the one that it will replace.
  std::optional<state_builder> built;
  std::optional<map_snapshot> old;
  std::string last_key;
  std::unique_ptr<system_update> system;
};

CONFMAN_DECL mirror::mirror(std::string prefix, history_limits history, std::size_t max_bytes)
    : state_(history), prefix_(std::move(prefix)), max_bytes_(max_bytes) {}

CONFMAN_DECL mirror::~mirror() = default;

CONFMAN_DECL std::uint32_t mirror::next_page() const noexcept {
  return delivery_ ? delivery_->next.number : 0;
}

CONFMAN_DECL void mirror::abandon() noexcept {
  delivery_.reset();
}

CONFMAN_DECL failure mirror::take(const feed_page& page, timeline_id timeline) try {
  if (page.number == 0) abandon();
  is_changing_ = false;
  failure failed = take_items(page, timeline);
  if (failed || page.last) abandon();
  return failed;
} catch (const std::bad_alloc&) {
  if (is_changing_) throw;
  abandon();
  return {std::make_error_code(std::errc::not_enough_memory),
          "this process has no memory left for the new values. It keeps the current ones, and retries; raise "
          "its memory limit, or erase large keys"};
}

CONFMAN_DECL void mirror::begin(const feed_page& page) {
  const bool one_by_one = page.kind == delivery_kind::changes;
  delivery_ = std::make_unique<delivery>();
  unshared_after_.emplace();
  delivery_->next = {page.kind, page.after, page.through, page.hash, 0, false, {}, {}};
  // The changes that a reader has missed may be many times its state: as much as a source remembers.
  delivery_->budget = one_by_one ? std::max(max_bytes_, std::size_t{256} << 20) : max_bytes_;
  delivery_->system =
      std::make_unique<system_update>(!page.system || page.system->replaces, max_system_bytes(max_bytes_));
  if (!one_by_one) {
    delivery_->built.emplace();
    delivery_->old = state_.snapshot();
  }
}

CONFMAN_DECL failure mirror::take_items(const feed_page& page, timeline_id timeline) {
  const std::uint64_t through = page.through.index.value();
  const bool one_by_one = page.kind == delivery_kind::changes;
  if (page.kind == delivery_kind::none || page.after != resumes_after() ||
      page.through.index > highest_index || (replaced_ && page.kind != delivery_kind::everything) ||
      through < page.after + (one_by_one ? 0 : 1))
    return bad_page("it doesn't start at this reader's current revision");
  if (replaced_ && through <= revision()) return refusals::reused_revisions();
  const std::string_view system_items =
      page.system ? std::string_view(page.system->items) : std::string_view();
  const std::uint64_t system_sum = page.system ? page.system->hash : 0;
  // This applies to nearly every heartbeat.
  if (page.number == 0 && page.last && one_by_one && page.items.empty() && system_sum == system_hash_) {
    if (page.hash != hash_) return refusals::other_past(page.after);
    has_system_keys_ = page.system.has_value();
    is_changing_ = true;
    state_.reach(page.through);
    state_.publish();
    return {};
  }
  if (page.number == 0) begin(page);
  if (!delivery_ || page.number != delivery_->next.number || page.kind != delivery_->next.kind ||
      page.through != delivery_->next.through || page.hash != delivery_->next.hash)
    return bad_page("it doesn't continue the previous page");
  if (page.items.empty() && system_items.empty() && !page.last) return bad_page("it is empty");
  delivery& d = *delivery_;
  ++d.next.number;
  const std::size_t first = d.changes.size();
  if (failure failed = d.items.read(page.items, d.budget, d.changes)) return failed;
  for (std::size_t i = first; i < d.changes.size(); ++i) {
    const change& c = d.changes[i];
    if (!c.key().starts_with(prefix_)) return bad_page("a key is outside the reader's prefix");
    if (c.revision() > through) return bad_page("a change is newer than the page's revision");
    if (!one_by_one) {
      if (failure failed = merge(d, c)) return failed;
    } else if (c.revision() <= page.after || (i != 0 && c.revision() < d.changes[i - 1].revision())) {
      return bad_page("the changes are out of order");
    }
  }
  if (!one_by_one) d.changes.clear();
  if (failure failed = d.system->read(system_items, prefix_, through)) return failed;
  if (!page.last) return {};
  if (d.items.unfinished()) return bad_page("the last value is truncated");
  result<std::vector<change>> system = d.system->finish(state_.snapshot(), system_sum, page.through);
  if (!system) return system.error();
  failure failed = one_by_one ? finish_changes(d.changes, d.next, *std::move(system))
                              : finish_state(d, *system, page.erasures, timeline);
  if (!failed) note_system_keys(page.system.has_value());
  return failed;
}

CONFMAN_DECL void mirror::note_system_keys(bool has_them) {
  const read_guard now = state_.read();
  system_hash_ = fed_hash(now);
  last_good_hash_ = detail::system_hash(now, key_tag::last_good);
  has_system_keys_ = has_them;
}

// The keys between two items of a difference are as they were.
CONFMAN_DECL void mirror::keep_until(delivery& d, std::optional<std::string_view> key) {
  if (d.next.kind != delivery_kind::difference) return;
  d.old->for_each_prefix("", d.last_key, [&](const record& r) {
    if (key && r.key() >= *key) return false;
    d.built->add(r);
    return true;
  });
}

CONFMAN_DECL failure mirror::merge(delivery& d, const change& c) {
  if (c.key() <= d.last_key) return bad_page("the keys are out of order");
  keep_until(d, c.key());
  d.last_key = c.key();
  if (c.kind == change_kind::erase) return {};
  if (c.revision() > d.next.after) {
    d.built->add(*c.entry);
    return {};
  }
  // A record that old is here already, unless the source has another past. Both states share it.
  const record* const had = d.old->find(c.key());
  if (had == nullptr || had->content_hash() != c.entry->content_hash())
    return refusals::other_past(d.next.after);
  d.built->add(*had);
  return {};
}

CONFMAN_DECL failure mirror::finish_state(delivery& d, const std::vector<change>& system,
                                          std::string_view erasures, timeline_id timeline) {
  keep_until(d, std::nullopt);
  if (d.built->hash() != d.next.hash)
    return d.next.kind == delivery_kind::difference ? refusals::other_past(d.next.after)
                                                    : bad_page("the keys don't match their hash");
  if (d.built->bytes() > max_bytes_) return too_many_keys();
  if (replaced_ && !d.built->diff_is_exact(*d.old, d.next.through.index.value()))
    return refusals::reused_revisions();
  if (auto erased = erasure_bounds::decode(erasures, as_snapshot(d.next.through, d.next.hash)))
    d.built->set_erasures(*std::move(erased), *d.old, d.next.through.index.value());
  scan_system(*d.old, "", [&](const record& r) {
    const auto next = std::partition_point(system.begin(), system.end(),
                                           [&](const change& c) { return c.key() < r.key(); });
    if (next == system.end() || next->key() != r.key()) d.built->add(r);
    return true;
  });
  for (const change& c : system)
    if (c.kind == change_kind::put) d.built->add(*c.entry);
  is_changing_ = true;
  replaced_ = false;
  hash_ = d.next.hash;
  bytes_ = d.built->bytes();
  state_.set_timeline(timeline);
  state_.adopt(d.built->finish(d.next.through));
  return {};
}

// A map can't take a change back, so the hash is worked out before the first one is made.
CONFMAN_DECL failure mirror::finish_changes(std::vector<change>& changes, const feed_page& head,
                                            std::vector<change> system) {
  std::uint64_t hash = hash_, bytes = bytes_;
  {
    const read_guard old = state_.read();
    std::unordered_set<std::string_view> seen;
    for (auto c = changes.rbegin(); c != changes.rend(); ++c) {
      if (changes.size() > 1 && !seen.insert(c->key()).second) continue;
      if (const record* const had = old.find(c->key())) {
        hash -= had->content_hash();
        bytes -= had->heap_bytes();
      }
      if (c->kind == change_kind::put) {
        hash += c->entry->content_hash();
        bytes += c->entry->heap_bytes();
      }
    }
  }
  if (hash != head.hash) return refusals::other_past(head.after);
  if (bytes > max_bytes_) return too_many_keys();
  is_changing_ = true;
  for (change& c : system) state_.take(std::move(c));
  for (change& c : changes) state_.take(std::move(c));
  state_.reach(head.through);
  hash_ = hash;
  bytes_ = bytes;
  state_.publish();
  return {};
}

CONFMAN_DECL void mirror::adopt(loaded_map&& state) {
  abandon();
  state_.adopt(std::move(state));
  unshared_after_.emplace();
  note_system_keys(true);
  const read_guard now = state_.read();
  hash_ = now.state_hash();
  bytes_ = 0;
  now.for_each_prefix("", [this](const record& r) { return bytes_ += r.heap_bytes(), true; });
}

CONFMAN_DECL std::optional<duration> mirror::collect() {
  constexpr std::size_t portion = 4096;
  const std::size_t done = state_.collect(portion);
  (void)state_.take_discarded();
  if (done >= portion / 4) return std::chrono::milliseconds(1);
  if (state_.memory().backlog != 0) return std::chrono::seconds(1);  // snapshots hold it
  return std::nullopt;
}

}  // namespace confman::detail::readers
