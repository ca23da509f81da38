#pragma once

#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/partition/backup/backup_captures.hpp"
#include "confman/detail/partition/backup/backup_coordinator.hpp"
#include "confman/detail/partition/backup/backup_service.hpp"

namespace confman::detail {

struct backup_service::parts {
  struct stream {
    stream(backup_links& links, std::uint64_t seed, capture_timeout timeout)
        : coordinator(links, seed, timeout), pulled_at(links.below.now()) {}
    backup_coordinator coordinator;
    backup_handler waiting;
    tick_count pulled_at;
  };

  parts(const backup_options& options, host& below, hybrid_clock& clock) : links(options, below, clock) {}

  [[nodiscard]] static failure cancelled() {
    return {errc::stopped, "the backup was not written: it was cancelled, or the host is stopping"};
  }
  void end(std::map<std::uint64_t, stream>::iterator at) {
    at->second.coordinator.release();
    if (at->second.waiting) answers.emplace_back(std::move(at->second.waiting), cancelled());
    streams.erase(at);
  }
  void tick() {
    captures.tick();
    for (auto next = streams.begin(); next != streams.end();) {
      const auto at = next++;
      stream& s = at->second;
      if (s.waiting) s.pulled_at = ticked_at;
      ticked_at - s.pulled_at > links.ticks(std::chrono::minutes(1)) ? end(at) : s.coordinator.tick();
    }
  }
  void collect_chunks() {
    for (auto next = streams.begin(); next != streams.end();) {
      const auto at = next++;
      if (!at->second.waiting) continue;
      std::optional<result<backup_chunk>> chunk = at->second.coordinator.take();
      if (!chunk) continue;
      const bool last = !*chunk || (*chunk)->last;
      answers.emplace_back(std::exchange(at->second.waiting, nullptr), *std::move(chunk));
      at->second.pulled_at = links.below.now();
      if (last) end(at);
    }
  }
  void answer() {
    for (auto& [handler, outcome] : std::exchange(answers, {})) handler(std::move(outcome));
  }
  [[nodiscard]] bool idle() const noexcept {
    return streams.empty() && captures.idle() && links.inbox.empty() && answers.empty();
  }

  backup_links links;
  backup_captures captures{links};
  std::map<std::uint64_t, stream> streams;
  std::vector<std::pair<backup_handler, result<backup_chunk>>> answers;
  std::uint64_t opened = 0;
  tick_count ticked_at = 0;
  bool stopped = false;
};

CONFMAN_DECL backup_service::backup_service(const backup_options& options, host& below, hybrid_clock& clock)
    : parts_(std::make_unique<parts>(options, below, clock)) {}

CONFMAN_DECL backup_service::~backup_service() = default;

CONFMAN_DECL result<std::uint64_t> backup_service::open(capture_timeout timeout) {
  parts& p = *parts_;
  if (p.stopped) return parts::cancelled();
  if (p.streams.size() >= p.links.options.max_streams)
    return failure(errc::busy, "the backup was not written: this host is already taking " +
                                   std::to_string(p.streams.size()) +
                                   " backups; wait until one has finished, or use another host");
  const raft_options& raft = p.links.below.options().group.raft;
  const std::uint64_t id = ++p.opened;
  p.streams.try_emplace(id, p.links, hash_numbers(raft.incarnation.value(), raft.boot, id), timeout);
  return id;
}

CONFMAN_DECL void backup_service::pull(std::uint64_t stream, backup_handler done) {
  parts& p = *parts_;
  if (p.stopped) return done(parts::cancelled());
  if (const auto at = p.streams.find(stream); at != p.streams.end())
    return void(at->second.waiting = std::move(done));
  p.answers.emplace_back(std::move(done),
                         failure(errc::timed_out,
                                 "the backup was not written: its receiver has read nothing for a minute; "
                                 "check the receiver's disk and network, and take another backup"));
}

CONFMAN_DECL void backup_service::close(std::uint64_t stream) {
  if (const auto at = parts_->streams.find(stream); at != parts_->streams.end()) parts_->end(at);
}

CONFMAN_DECL void backup_service::receive(node_id from, shared_bytes&& bytes) {
  if (!parts_->stopped) parts_->links.receive(from, std::move(bytes));
}

CONFMAN_DECL bool backup_service::pump() {
  parts& p = *parts_;
  if (p.idle()) return std::exchange(p.links.used_host, false);
  for (const auto& [from, what] : std::exchange(p.links.inbox, {})) {
    if (what.step <= backup_step::keep)
      p.captures.receive(from, what);
    else
      for (auto& each : p.streams) each.second.coordinator.receive(from, what);
  }
  if (const tick_count now = p.links.below.now(); std::exchange(p.ticked_at, now) != now) p.tick();
  const bool encoded = p.captures.encode_block();
  p.collect_chunks();
  const bool answered = !p.answers.empty();
  p.answer();
  return std::exchange(p.links.used_host, false) || encoded || answered || !p.links.inbox.empty();
}

CONFMAN_DECL tick_count backup_service::quiet_ticks() const noexcept {
  return parts_->idle() ? std::numeric_limits<tick_count>::max() : 1;
}

CONFMAN_DECL void backup_service::stop() {
  parts& p = *parts_;
  p.stopped = true;
  while (!p.streams.empty()) p.end(p.streams.begin());
  p.captures.clear();
  p.links.inbox.clear();
  p.answer();
}

CONFMAN_DECL std::size_t backup_service::pinned() const noexcept {
  return parts_->captures.pinned();
}

}  // namespace confman::detail
