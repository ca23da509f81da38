// These functions let the partitions of a host share their Raft rounds.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>
#include <variant>

#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

// Only a beat shows the peer's format. After a broken link, another release may be running there.
CONFMAN_DECL void host_groups::send_in_round(message&& m) {
  const auto found = peers_.find(m.to);
  if (found == peers_.end()) return owner_.send(std::move(m));
  host_peer& p = found->second;
  // An acknowledgement sent outside a round takes the urgent lane, so it does not wait behind large values.
  if (now_ < p.backlog_until && std::holds_alternative<append_ok>(m.body)) return owner_.send(std::move(m));
  const bool begins = p.round.empty();
  if (p.speaks && !p.broken && std::min(p.reads, options_.format) >= round_format && p.round.add(m)) {
    if (begins) open_rounds_.push_back(m.to);
    if (p.round.full()) send(m.to, round_service_number, p.round.take());
    return;
  }
  // An append that overtook an earlier one would be rejected.
  if (!begins) send(m.to, round_service_number, p.round.take());
  if (const auto* const append = std::get_if<append_request>(&m.body)) {
    std::size_t bytes = 0;
    for (const entry& e : append->entries) bytes += e.payload.size();
    note_backlog(m.to, bytes);
  }
  owner_.send(std::move(m));
}

CONFMAN_DECL void host_groups::note_backlog(node_id to, std::size_t bytes) {
  constexpr std::size_t large = std::size_t{128} << 10;  // A round is always smaller.
  if (bytes < large) return;
  if (const auto found = peers_.find(to); found != peers_.end())
    found->second.backlog_until = now_ + raft().election_ticks;
}

CONFMAN_DECL void host_groups::send_rounds() {
  for (const node_id id : open_rounds_)
    if (const auto found = peers_.find(id); found != peers_.end() && !found->second.round.empty())
      send(id, round_service_number, found->second.round.take());
  open_rounds_.clear();
}

CONFMAN_DECL bool host_groups::commits_early(hosted_replica& r, const shared_bytes& command) {
  const raft_core& core = r.core();
  const auto leader = peers_.find(core.leader());
  if (leader == peers_.end() || core.members().incoming.size() != 3 || core.change_under_way()) return false;
  host_peer& p = leader->second;
  if (std::min(p.reads, options_.format) < round_format) return false;
  if (std::exchange(p.measured_boot, p.boot) != p.boot || !p.round_trip)
    p.round_trip.emplace(options_.group.early_commit_round_trip);
  if (p.round_trip->wants(command)) p.round_trip->forwarded(command, owner_.boot_time());
  r.raft.set_leader_distant(p.round_trip->is_long());
  return p.round_trip->is_long();
}

CONFMAN_DECL void host_groups::measure(const message& m) {
  const auto* const append = std::get_if<append_request>(&m.body);
  if (!append) return;
  const auto sender = peers_.find(m.from);
  if (sender == peers_.end()) return;
  std::optional<round_trip_meter>& meter = sender->second.round_trip;
  if (meter && meter->is_ended_by(*append, m.term)) meter->end_sample(owner_.boot_time());
}

// A group that refuses its message does not affect the others. The owner reports only two_leaders.
CONFMAN_DECL std::error_code host_groups::receive_round(const message& m, std::string_view bytes) {
  round_reader round(bytes);
  message one{m.cluster, {}, m.from, m.to, {}, {}, {}, m.reads};
  std::error_code refused;
  bool appended = false;
  while (const std::optional<group_id> route = round.next_route()) {
    hosted_replica* const r = find(replica_route::unpack(*route).group);
    // NOLINTBEGIN(bugprone-use-after-move): read() replaces the body, and reuses what is left of it
    if (!round.read(one, r ? &r->received : nullptr)) break;
    one.incarnation = m.incarnation;
    const bool appends = std::holds_alternative<append_request>(one.body);
    measure(one);
    const std::error_code error = deliver(std::move(one), true);
    // NOLINTEND(bugprone-use-after-move)
    appended = appended || (appends && !error);
    if (error && refused != errc::two_leaders) refused = error;
  }
  if (appended && peer(m.from)) gathering_.appended(m.from);
  return round.complete() ? refused : errc::bad_frame;
}

CONFMAN_DECL bool host_groups::awaits_appends() {
  if (!gathering_.expects_more(steps_.size())) return false;
  std::size_t entries = 0;
  for (const replica_write& step : steps_) entries += step.batch.entries.size();
  const std::chrono::microseconds left = gathering_.wait_left(since_boot(), entries);
  return left.count() != 0 && owner_.pump_within(left);
}

// Each partition applies only a few entries in a round, and its state has left the processor's cache since
// the last one. The entries of several partitions therefore wait for memory together.
CONFMAN_DECL std::size_t host_groups::prepare_entries(std::size_t first) {
  std::array<map_state::coming_entry, map_state::prepared_together> coming{};
  std::size_t count = 0, end = first;
  const auto prepare = [&] { map_state::prepare_cold({coming.data(), std::exchange(count, 0)}); };
  for (std::size_t entries = 0; end < pumped_.size() && entries < coming.size(); ++end) {
    const hosted_replica& r = *pumped_[end];
    const raft_core& core = r.core();
    const log_index last = std::min(core.commit(), core.applied() + raft().max_apply_entries);
    for (log_index i = core.applied() + 1; i <= last; ++i, ++entries) {
      coming[count++] = {r.map.get(), &core.log().at(i)};
      if (count == coming.size()) prepare();
    }
  }
  if (count > 1) prepare();
  return end;
}

}  // namespace confman::detail
