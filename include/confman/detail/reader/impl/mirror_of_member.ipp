// These functions let a mirror follow a member of its own process.
#pragma once

#include <utility>
#include <vector>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/reader/mirror.hpp"

namespace confman::detail::readers {

CONFMAN_DECL bool may_precede(const map_reader& earlier, map_reader& later) {
  const map_snapshot old = earlier.snapshot(), now = later.snapshot();
  const bool knows_erasures = later.watches().dispatched() >= now.revision();
  const erasure_bounds erased =
      knows_erasures ? later.watches().erasures({}, now.revision()) : erasure_bounds(now.revision());
  bool fits = true;
  old.for_each_prefix("", [&](const record& r) {
    const record* const found = now.find(r.key());
    if (!found)
      fits = erased.newest({std::string(r.key()), true}) > old.revision();
    else if (found->modify_revision() <= old.revision())
      fits = found->content_hash() == r.content_hash();
    else
      fits = found->create_revision() > old.revision() ||
             (found->create_revision() == r.create_revision() && found->key_version() > r.key_version());
    return fits;
  });
  if (fits)
    now.for_each_prefix("", [&](const record& r) {
      fits = r.create_revision() > old.revision() || old.find(r.key()) != nullptr;
      return fits;
    });
  return fits;
}

CONFMAN_DECL bool mirror::follow(map_state& member, std::uint64_t after,
                                 std::span<const kept_change> latest) {
  if (!catch_up(member, after, latest)) return false;
  for (const auto& [what, through] : member.watches().purges()) state_.purge(what, through);
  state_.publish();
  return true;
}

CONFMAN_DECL bool mirror::catch_up(map_state& member, std::uint64_t after,
                                   std::span<const kept_change> latest) {
  const read_guard now = member.read();
  const std::uint64_t had = revision();
  if (replaced_) return false;
  if (now.revision() == 0 || now.revision() < had) return true;

  std::vector<change> changes, system;
  const watch_hub& history = member.watches();
  // Below its floor, recall() waits until the latest version is dispatched, which is this thread's next step.
  const auto would_wait = [&] { return had < history.floor() && history.dispatched() < now.revision(); };
  // NOLINTNEXTLINE(readability-suspicious-call-argument): the missed changes end where `latest` begins
  if (had < after && (had == 0 || would_wait() || history.recall(prefix_, had, after, changes))) {
    copy(member);
    return true;
  }
  if (fed_hash(now) != system_hash_) {
    const read_guard own = state_.read();
    for (const key_tag tag : fed_tags) system_difference(&own, now, tag, prefix_, system);
  }
  const bool system_changes = !system.empty();
  if (had == after && had == followed_) {
    // Each write takes this path. It needs no hash, because the two states were equal.
    for (change& c : system) state_.take(std::move(c));
    for (const change& c : latest) state_.take(c);
    state_.reach(now.at());
    state_.publish();
    hash_ = now.state_hash();
    bytes_ = state_.record_bytes();
  } else {
    for (const change& c : latest)
      if (c.revision() > had) changes.push_back(c);
    feed_page head;
    head.through = now.at();
    head.hash = now.state_hash();
    if (finish_changes(changes, head, std::move(system))) return false;
  }
  if (system_changes || !has_system_keys_) note_system_keys(true);
  followed_ = now.revision();
  return true;
}

CONFMAN_DECL void mirror::copy(map_reader& member) {
  const map_snapshot now = member.snapshot();
  if (replaced_ || now.revision() <= revision()) return;
  state_builder built;
  const auto add = [&built](const record& r) {
    built.add(r);
    return true;
  };
  // The member's watches may not have seen the latest erasures yet.
  const bool knows_erasures = member.watches().dispatched() >= now.revision();
  now.for_each_prefix("", add);
  if (knows_erasures)
    built.set_erasures(member.watches().erasures({}, now.revision()), state_.snapshot(), now.revision());
  for (const key_tag tag : fed_tags) scan_system(now, system_key(tag, prefix_), add);
  abandon();
  hash_ = built.hash();
  bytes_ = built.bytes();
  state_.adopt(built.finish(now.at()));
  note_system_keys(true);
  followed_ = now.revision();
  unshared_after_.reset();
}

CONFMAN_DECL bool mirror::share_some(const map_reader& member) {
  if (!unshared_after_) return false;
  std::size_t left = 4096;  // The member's writes wait for this portion.
  std::string last;
  member.read().for_each_prefix("", *unshared_after_, [&](const record& twin) {
    state_.share(twin);
    if (--left == 0) last = twin.key();
    return left != 0;
  });
  state_.publish();
  bytes_ = state_.record_bytes();
  unshared_after_ = left == 0 ? std::optional(std::move(last)) : std::nullopt;
  return unshared_after_.has_value();
}

}  // namespace confman::detail::readers
