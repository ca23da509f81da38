#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/partition/backup/backup_coordinator.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

[[nodiscard]] inline std::string name_of_section(std::uint32_t section) {
  return section == 0 ? "the directory group" : "partition " + std::to_string(section - 1);
}

CONFMAN_DECL backup_coordinator::backup_coordinator(backup_links& links, std::uint64_t seed,
                                                    capture_timeout timeout)
    : links_(links),
      id_(seed),
      lead_(links.ticks(std::chrono::milliseconds(100)) + 2),
      deadline_(links.below.now() + links.progress_timeout()) {
  // Without the time for one attempt, the error would blame partitions that are healthy.
  if (timeout)
    deadline_ = std::min(deadline_, links.below.now() + std::max(links.ticks(*timeout), 3 * lead_));
}

inline std::vector<node_id> backup_coordinator::hosts_of(std::uint32_t section) const {
  if (section == 0) return {links_.below.self()};
  std::vector<node_id> hosts;
  for (const shard_replica& r : links_.below.shards().shards[section - 1].replicas) hosts.push_back(r.host);
  return hosts;
}

inline bool backup_coordinator::is_too_old(node_id id) const {
  return links_.below.reads(id) < system_keys_format && id != links_.below.self();
}

CONFMAN_DECL void backup_coordinator::release() {
  for (const node_id to : std::exchange(asked_, {}))
    links_.send(to, {backup_step::keep, id_, backup_message::no_section});
}

inline void backup_coordinator::fail(errc code, const std::string& why) {
  release();
  ended_ = true;
  ready_.emplace(failure(code, "the backup was not written: " + why));
}

// --- capturing

inline void backup_coordinator::ask(std::uint32_t section) {
  for (const node_id to : hosts_of(section)) {
    asked_.insert(to);
    links_.send(to, {backup_step::capture, id_, section, lead_, manifest_.time.micros()});
  }
}

inline void backup_coordinator::begin_attempt() {
  release();
  const host& below = links_.below;
  const std::size_t sections = std::size_t{below.partitions()} + 1;
  id_ = hash_numbers(id_, below.now());
  const std::int64_t lead = links_.options.tick.count() * static_cast<std::int64_t>(lead_);
  manifest_ = {below.options().group.raft.cluster, hybrid_time(links_.clock.now().micros() + lead),
               below.shards().replicas, std::vector<backup_section>(sections)};
  sources_.assign(sections, {});
  uncaptured_ = sections;
  estimate_ = 0;
  resend_at_ = 0;
  retry_at_.reset();
}

// The config space comes last, so that it knows every lock whose fencing token a partition has stored.
inline void backup_coordinator::captured(node_id from, const backup_message& answer) {
  std::vector<node_id>& holders = sources_[answer.section].holders;
  backup_section& state = manifest_.sections[answer.section];
  const bool first = holders.empty() && !streaming_;
  if (first) state = answer.state;
  if (state != answer.state || std::find(holders.begin(), holders.end(), from) != holders.end()) return;
  const bool preferred = from == links_.below.self() && !(waits_ && answer.section == section_);
  holders.insert(preferred ? holders.begin() : holders.end(), from);
  if (!first) return;
  estimate_ += answer.number;
  if (--uncaptured_ == 1) ask(0);
  if (uncaptured_ != 0) return;
  streaming_ = true;
  emit(encoder_.begin(manifest_), false);
}

// Another replica may still be in time, but a slow or dead one must not delay the next attempt for long.
inline void backup_coordinator::late(node_id from, const backup_message& answer) {
  source& s = sources_[answer.section];
  if (streaming_ || !s.holders.empty()) return;
  links_.clock.start_after(hybrid_time(answer.time));
  s.late.insert(from);
  const std::vector<node_id> hosts = hosts_of(answer.section);
  const bool hopeless = std::all_of(hosts.begin(), hosts.end(), [&](node_id id) {
    return s.late.contains(id) || links_.below.silent(id) || is_too_old(id);
  });
  const tick_count at = links_.below.now() + (hopeless ? 0 : lead_ + links_.election() / 2);
  retry_at_ = std::min(retry_at_.value_or(at), at);
}

inline void backup_coordinator::fail_to_capture() {
  if (sources_.empty())
    return fail(errc::no_leader, "this host does not know the shard map yet; wait until it is ready");
  // The config space is at fault only if no partition is.
  const auto missing = [](const source& s) { return s.holders.empty(); };
  const auto at = std::find_if(sources_.begin() + 1, sources_.end(), missing);
  const auto section = static_cast<std::uint32_t>(at == sources_.end() ? 0 : at - sources_.begin());
  const std::string name = name_of_section(section);
  if (const node_id full = sources_[section].full)
    return fail(errc::busy,
                host_name(full) + " can't capture " + name +
                    ", because it takes part in too many other backups; retry when they have finished");
  if (section == 0)
    return fail(errc::no_leader, name + " has no leader; check that a majority of its hosts are running");
  const std::vector<node_id> hosts = hosts_of(section);
  std::vector<node_id> old;
  std::copy_if(hosts.begin(), hosts.end(), std::back_inserter(old),
               [&](node_id id) { return is_too_old(id); });
  const auto useless = [&](node_id id) { return is_too_old(id) || links_.below.silent(id); };
  if (!old.empty() && std::all_of(hosts.begin(), hosts.end(), useless))
    return fail(errc::format_unsupported,
                name + " has reachable replicas only on " + name_hosts(old) +
                    " with release 0.2.0, which can't take part in a backup; upgrade at least one of them");
  const std::size_t others = uncaptured_ - 2;
  fail(errc::no_leader, name + " (on " + name_hosts(hosts) + ")" +
                            (others == 0 ? "" : " and " + std::to_string(others) + " more") +
                            " could not be captured in time; check that a majority of each partition's hosts "
                            "are running and reachable");
}

inline void backup_coordinator::tick_capturing(tick_count now) {
  if (now >= deadline_) return fail_to_capture();
  if (links_.below.partitions() == 0 || !links_.below.knows_time()) return;
  if (uncaptured_ > 1 && retry_at_ && now >= *retry_at_) {
    lead_ = std::min(3 * lead_, links_.progress_timeout() / 4);
    sources_.clear();
  }
  if (sources_.empty()) begin_attempt();
  if (now < resend_at_) return;
  resend_at_ = now + links_.election() / 2;
  if (uncaptured_ == 1) return ask(0);
  for (std::uint32_t section = 1; section < sources_.size(); ++section)
    if (sources_[section].holders.empty()) ask(section);
}

// --- streaming

inline void backup_coordinator::emit(std::string bytes, bool last) {
  const std::uint64_t offset = std::exchange(offset_, offset_ + bytes.size());
  ready_.emplace(backup_chunk{std::move(bytes), offset, last ? offset_ : std::max(estimate_, offset_ + 1),
                              last, manifest_.sections.front().at,
                              last ? manifest_.summary(offset_) : partitioned_backup_result()});
  ended_ = last;
}

inline void backup_coordinator::request_block() {
  std::vector<node_id>& holders = sources_[section_].holders;
  if (holders.empty())
    return fail(errc::no_leader, "the hosts that had captured " + name_of_section(section_) +
                                     " have restarted or were unreachable for too long; take another backup");
  const auto heard = [this](node_id id) { return !links_.below.silent(id); };
  std::rotate(holders.begin(), std::find_if(holders.begin(), holders.end(), heard), holders.end());
  waits_ = true;
  resend_at_ = links_.below.now() + 2 * links_.election();
  links_.send(holders.front(), {backup_step::read, id_, section_, block_});
}

inline void backup_coordinator::got_block(const backup_message& answer) {
  if (!waits_ || answer.section != section_ || answer.number != block_) return;
  if (answer.bytes.size() > max_state_block_bytes) return;
  waits_ = false;
  emit(encoder_.block(answer.bytes.view(), answer.last), false);
  block_ = answer.last ? 0 : block_ + 1;
  if (!answer.last) return;
  for (const node_id to : sources_[section_++].holders) links_.send(to, {backup_step::keep, id_, section_});
}

CONFMAN_DECL std::optional<result<backup_chunk>> backup_coordinator::take() {
  std::optional<result<backup_chunk>> next = std::exchange(ready_, std::nullopt);
  if (!next || ended_) return next;
  deadline_ = links_.below.now() + links_.progress_timeout();
  section_ == sources_.size() ? emit(encoder_.end(), true) : request_block();
  return next;
}

CONFMAN_DECL void backup_coordinator::receive(node_id from, const backup_message& answer) {
  if (ended_ || answer.backup != id_ || answer.section >= sources_.size()) return;
  if (answer.section == 0 && (from != links_.below.self() || uncaptured_ > 1)) return;
  if (answer.step == backup_step::captured) return captured(from, answer);
  if (answer.step == backup_step::late) return late(from, answer);
  if (answer.step == backup_step::block) return got_block(answer);
  source& s = sources_[answer.section];
  s.full = from;
  if (waits_ && answer.section == section_ && std::erase(s.holders, from) != 0) request_block();
}

CONFMAN_DECL void backup_coordinator::tick() {
  if (ended_) return;
  const tick_count now = links_.below.now();
  if (now >= keep_at_) {
    keep_at_ = now + links_.election();
    for (const node_id to : asked_) links_.send(to, {backup_step::keep, id_, section_});
  }
  if (!streaming_) return tick_capturing(now);
  if (!waits_ || now < resend_at_) return;
  std::vector<node_id>& holders = sources_[section_].holders;
  if (now >= deadline_)
    return fail(errc::no_leader, name_of_section(section_) + " could not be read from " +
                                     name_hosts(holders) + "; check the network and retry");
  std::rotate(holders.begin(), holders.begin() + 1, holders.end());
  request_block();
}

}  // namespace confman::detail
