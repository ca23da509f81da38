#pragma once

#include <algorithm>
#include <iterator>

#include "confman/detail/partition/backup/backup_captures.hpp"

namespace confman::detail {

struct backup_captures::confirming_read final : read_operation {
  void complete(std::error_code code) override {
    *ended = code;
    delete this;
  }
  void abandon() noexcept override { delete this; }
  outcome ended = std::make_shared<outcome::element_type>();
};

struct backup_captures::closing_write final : write_operation {
  void complete(std::error_code code, const apply_result&) override {
    *ended = code;
    delete this;
  }
  void abandon() noexcept override { delete this; }
  outcome ended = std::make_shared<outcome::element_type>();
};

inline void backup_captures::report(const name& of, std::uint32_t section, const map_capture& state) {
  links_.send(of.first, {backup_step::captured,
                         of.second,
                         section,
                         state.keys().approximate_bytes(),
                         0,
                         {state.at(), state.replica_hash()}});
}

// The linearizable read proves that the capture will contain every write that was acknowledged before.
inline void backup_captures::capture(const name& of, const backup_message& request) {
  host& below = links_.below;
  const std::uint32_t section = request.section;
  if (section > below.partitions() || (section != 0 && !below.serves(section - 1))) return;
  if (!backups_.contains(of) && backups_.size() >= links_.options.max_pinned)
    return links_.send(of.first, {backup_step::refused, of.second, section});
  const auto [backup, is_new] = backups_.try_emplace(of);
  if (is_new) backup->second.time = request.time;
  backup->second.heard_at = below.now();
  pin& p = backup->second.pins[section];
  if (p.reported && p.capture->state) return report(of, section, *p.capture->state);
  if (p.capture || p.waiting) return;
  p.close_at = below.now() + std::min(request.number, links_.progress_timeout());
  auto* const fresh = new confirming_read;
  fresh->deadline = below.now() + 3 * links_.election();
  p.waiting = fresh->ended;
  links_.used_host = true;
  section == 0 ? below.wake_directory().submit(*fresh) : below.submit(section - 1, *fresh);
}

// An entry after the time proves that no further entry will be at or before it.
inline void backup_captures::close(partition_id partition, std::int64_t time, pin& p) {
  host& below = links_.below;
  command_view command;
  command.kind = command_kind::time;
  command.author = below.self();
  command.timestamp = time + 1;
  auto* const write = new closing_write;
  write->command = encode(command);
  write->repeatable = true;
  write->deadline = below.now() + 3 * links_.election();
  p.waiting = write->ended;
  links_.used_host = true;
  below.submit(partition, *write);
}

inline bool backup_captures::advance(const name& of, std::int64_t time, std::uint32_t section, pin& p) {
  map_state* const state = links_.below.state(section == 0 ? meta_group : group_of(section - 1));
  if (!p.capture) {
    const std::optional<std::error_code> confirmed = *p.waiting;
    if (!confirmed) return true;
    if (*confirmed || !state) return false;
    p.capture = std::make_shared<timed_capture>();
    p.capture->time = time;
    p.capture->before_publish = [&clock = links_.clock](std::int64_t stamp) {
      clock.start_after(hybrid_time(stamp));
    };
    p.capture->ended = section == 0;
    section == 0 ? void(p.capture->state = state->capture()) : state->capture_at(p.capture);
  }
  if (p.capture->ended && p.capture->state) {
    report(of, section, *p.capture->state);
    return p.reported = true;
  }
  if (!state) return false;
  if (state->last_stamp() > time) {
    links_.send(of.first, {backup_step::late, of.second, section, 0, state->last_stamp()});
    return false;
  }
  const bool due = links_.below.now() >= p.close_at || links_.clock.now().micros() > time;
  if (due && p.waiting->has_value()) close(section - 1, time, p);
  return true;
}

inline void backup_captures::read(const name& of, pinned_backup* backup, const backup_message& request) {
  const std::optional<map_capture>* state = nullptr;
  if (backup)
    if (const auto p = backup->pins.find(request.section); p != backup->pins.end() && p->second.reported)
      state = &p->second.capture->state;
  if (!state || !state->has_value())
    return links_.send(of.first, {backup_step::refused, of.second, request.section});
  std::unique_ptr<reader>& r = backup->reading;
  if (!r || r->section != request.section || request.number + 1 < r->encoded)
    r = std::make_unique<reader>(request.section, state->value());
  r->wanted = request.number;
}

CONFMAN_DECL void backup_captures::receive(node_id from, const backup_message& request) {
  const name of{from, request.backup};
  constexpr std::int64_t latest_time = std::int64_t{1} << 59;  // The stamps of a log can't pass a later one.
  if (request.step == backup_step::capture) return request.time < latest_time ? capture(of, request) : void();
  const auto found = backups_.find(of);
  pinned_backup* const backup = found == backups_.end() ? nullptr : &found->second;
  if (backup) backup->heard_at = links_.below.now();
  if (request.step == backup_step::read) return read(of, backup, request);
  if (!backup) return;
  backup->pins.erase(backup->pins.begin(), backup->pins.lower_bound(request.section));
  if (backup->reading && backup->reading->section < request.section) backup->reading.reset();
  if (backup->pins.empty()) backups_.erase(found);
}

CONFMAN_DECL void backup_captures::tick() {
  for (auto b = backups_.begin(); b != backups_.end();) {
    pinned_backup& backup = b->second;
    for (auto p = backup.pins.begin(); p != backup.pins.end();) {
      const bool stays = p->second.reported || advance(b->first, backup.time, p->first, p->second);
      p = stays ? std::next(p) : backup.pins.erase(p);
    }
    const bool over = backup.pins.empty() || links_.below.now() - backup.heard_at > links_.progress_timeout();
    b = over ? backups_.erase(b) : std::next(b);
  }
}

CONFMAN_DECL bool backup_captures::encode_block() {
  for (auto& [of, backup] : backups_) {
    reader* const r = backup.reading.get();
    if (!r || !r->wanted) continue;
    const std::uint64_t wanted = *r->wanted;
    if (r->encoded <= wanted && !r->encoder.next(r->block)) {
      links_.send(of.first, {backup_step::refused, of.second, r->section});
      backup.reading.reset();
      return true;
    }
    if (r->encoded <= wanted) ++r->encoded;
    if (r->encoded <= wanted) return true;
    r->wanted.reset();
    links_.send(of.first, {backup_step::block,
                           of.second,
                           r->section,
                           wanted,
                           0,
                           {},
                           r->encoder.done(),
                           shared_bytes::copy(r->block)});
    return true;
  }
  return false;
}

CONFMAN_DECL std::size_t backup_captures::pinned() const noexcept {
  std::size_t count = 0;
  for (const auto& each : backups_) count += each.second.pins.size();
  return count;
}

}  // namespace confman::detail
