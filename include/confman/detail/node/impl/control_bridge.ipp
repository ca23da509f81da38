#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/control_bridge.hpp"

namespace confman::detail {

CONFMAN_DECL std::chrono::milliseconds control_bridge::age() const noexcept {
  return std::chrono::duration_cast<std::chrono::milliseconds>(boot_now() - fresh_as_of());
}

CONFMAN_DECL bool control_bridge::is_old(node_id peer, format_number format) const {
  const std::lock_guard lock(mutex_);
  return std::any_of(formats_.begin(), formats_.end(),
                     [&](const member_format& each) { return each.id == peer && each.reads < format; });
}

CONFMAN_DECL void control_bridge::before_first_read() noexcept {
  fresh_at_ = boot_now().count();
}

CONFMAN_DECL void control_bridge::work(group& raft, const map_state& map, bool ready,
                                       std::chrono::milliseconds request_timeout) {
  if (ready) confirm_state(raft);
  if (!holds_writes_) return;
  if (ready && !hold_until_)
    hold_until_ = raft.now() + ticks(std::min(std::chrono::milliseconds(1000), request_timeout / 2));
  const bool stays_old = map.format() < system_keys_format && has_had_writes(map.read());
  holds_writes_ = !catalog_settled_ && !stays_old && !(hold_until_ && raft.now() >= *hold_until_);
  raft.hold_own_writes(holds_writes_);
}

// Heartbeats would prove less: they also reach a follower that gets no entries, or has a deposed leader.
CONFMAN_DECL void control_bridge::confirm_state(group& raft) {
  if (!confirms_ || asked_at_ || raft.now() < ask_at_ || !raft.core().leader()) return;
  asked_at_ = boot_now();
  ask_at_ = raft.now() + ticks(std::chrono::seconds(1));
  deadline = raft.now() + ticks(std::chrono::seconds(5));
  raft.submit(static_cast<read_operation&>(*this));
}

CONFMAN_DECL void control_bridge::complete(std::error_code code) {
  if (!code && asked_at_) fresh_at_ = asked_at_->count();
  asked_at_.reset();
}

CONFMAN_DECL failure control_bridge::publish(const group& raft, const map_state& map, bool ready) {
  const bool upgraded = map.format() >= system_keys_format;
  if (!reports_ && !upgraded) return {};
  const raft_core& core = raft.core();
  const read_guard view = map.read();
  const bool is_new = !upgraded && !has_had_writes(view);
  const std::uint64_t candidates = system_hash(view, key_tag::candidate);
  has_candidates_ = candidates != 0;
  const std::uint64_t stored = system_hash(view, key_tag::catalog) + system_hash(view, key_tag::declared) +
                               system_hash(view, key_tag::rollout) + candidates;
  const decltype(told_) now{map.format(), core.leader(), core.term(), core.members_at(),
                            stored,       ready,         is_new};
  if (std::exchange(told_, now) == now) return {};
  const bool awaits = ready && !upgraded && !is_new;
  const bool awaited = awaits_upgrade_.exchange(awaits);
  if (const auto listener = listener_.lock(); listener && ready) listener->on_change();
  if (!awaits || awaited) return {};
  return {
      errc::format_unsupported,
      worded(
          "[[options.process.program]] is set, but this cluster has data in a format that release 0.2.0 can "
          "read, so it has no catalogs, validation, fleet status, rollouts or durable history yet. Run "
          "`confman upgrade` when all members run 0.3 or later; they cannot be downgraded afterwards")};
}

CONFMAN_DECL void control_bridge::on_metadata(const cluster_metadata& known) {
  const std::lock_guard lock(mutex_);
  formats_ = known.formats;
}

CONFMAN_DECL void control_bridge::on_peer(node_id from, shared_bytes bytes) const {
  if (const auto listener = listener_.lock()) listener->on_peer(from, std::move(bytes));
}

// The wait is short, because a peer that is down never answers. It is longer during a rollout, which takes an
// unreported stop for a crash, because a large value can delay the report.
CONFMAN_DECL void control_bridge::begin_goodbye(group& raft, const map_state& map) {
  raft.hold_own_writes(false);
  const auto listener = listener_.lock();
  // A member without a row of its own may have the last rows of its readers.
  const bool has_rows = map.format() >= system_keys_format;
  if (!listener || (!reports_ && !has_rows)) return;
  const std::chrono::milliseconds wait(system_hash(map.read(), key_tag::candidate) != 0 ? 1000 : 200);
  if (has_rows) goodbye_until_ = raft.now() + ticks(wait);
  listener->on_leaving();
}

}  // namespace confman::detail
