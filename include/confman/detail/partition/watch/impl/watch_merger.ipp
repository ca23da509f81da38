#pragma once

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/watch/watch_merger.hpp"

namespace confman::detail {

// Returns the host after `last`, round-robin. Precondition: `hosts` is not empty.
[[nodiscard]] inline node_id host_after(const std::vector<node_id>& hosts, node_id last) {
  const auto at = std::find(hosts.begin(), hosts.end(), last);
  return at == hosts.end() || std::next(at) == hosts.end() ? hosts.front() : *std::next(at);
}

CONFMAN_DECL void watch_merger::add(std::uint64_t watch, partitioned_watch_options what,
                                    const version_vector& here, time now) {
  watched& w = watches_[watch];
  w.what = std::move(what);
  w.here = here;
  make_streams(watch, w, now);
}

CONFMAN_DECL void watch_merger::make_streams(std::uint64_t id, watched& w, time now) {
  const std::uint32_t count = replicas_.partitions();
  if (count == 0 || !w.streams.empty()) return;
  const timeline_id timeline = replicas_.timeline();
  // A resync of each partition would leave the keys of partitions that the new cluster lacks.
  if (w.what.after && w.what.timeline && w.what.timeline != timeline)
    return end(
        id,
        {errc::compacted,
         worded("the watch can't resume, because its versions belong to another timeline: the cluster was "
                "restored or bootstrapped again. Discard the watched keys, [[list_and_watch|call list(), and "
                "start a new watch from the versions in its result, with the map's timeline()]]")});
  w.what.timeline = timeline;
  for (const std::string& key : w.what.keys) w.streams[partition_of(key, count)];
  for (const std::string& prefix : w.what.prefixes) {
    if (hash_tag(prefix))  // All keys with this prefix have its tag.
      w.streams[partition_of(prefix, count)];
    else
      for (partition_id p = 0; p < count; ++p) w.streams[p];
  }
  for (auto& [partition, s] : w.streams) {
    if (w.what.after)
      s.after = w.what.after->changes_of(partition);
    else if (const std::uint64_t revision = w.here.changes_of(partition))
      s.after = revision;
    s.exists = replicas_.floors().revision(partition);
    ask({id, partition}, w, s, now);
  }
  notice_beginning(id, w);
}

CONFMAN_DECL void watch_merger::notice_beginning(std::uint64_t id, watched& w) {
  if (w.begun) return;
  std::vector<partition_id> unheard;
  for (const auto& [partition, s] : w.streams)
    if (!s.after) unheard.push_back(partition);
  w.begun = unheard.empty();
  if (w.begun) return to_.begun(id);
  if (std::exchange(w.unheard, unheard.size()) != unheard.size() && to_.unheard)
    to_.unheard(id, std::move(unheard));
}

CONFMAN_DECL version_vector watch_merger::reached(const watched& w) {
  if (w.streams.empty()) return w.what.after.value_or(w.here);
  version_vector all;
  for (const auto& [partition, s] : w.streams)
    if (s.after.value_or(0) != 0) all.raise(partition, *s.after);
  return all;
}

CONFMAN_DECL void watch_merger::remove(std::uint64_t watch) {
  const auto at = watches_.find(watch);
  if (at == watches_.end()) return;
  for (auto& [partition, s] : at->second.streams) give_up_stream(s, true);
  if (!at->second.begun) to_.begun(watch);
  watches_.erase(at);
}

CONFMAN_DECL void watch_merger::end(std::uint64_t id, failure why) {
  partitioned_batch last;
  last.through = reached(watches_.at(id));
  last.timeline = watches_.at(id).what.timeline;
  last.error = std::move(why);
  remove(id);
  to_.deliver(id, std::move(last));
}

CONFMAN_DECL void watch_merger::end_all(const failure& why) {
  while (!watches_.empty()) end(watches_.begin()->first, why);
}

CONFMAN_DECL void watch_merger::give_up_stream(partition_stream& s, bool tell) {
  if (s.stream_id == 0) return;
  if (tell) to_.ask(s.host, {s.stream_id, s.turn, true});
  by_stream_.erase(std::exchange(s.stream_id, 0));
  s.pages = {};
  s.held.reset();
  ++s.failures;
}

CONFMAN_DECL std::vector<node_id> watch_merger::hosts_of(partition_id partition) const {
  std::vector<node_id> hosts;
  if (replicas_.serves(partition)) hosts.push_back(self_);
  const std::shared_ptr<const shard_map> map = replicas_.shards();
  for (const shard_replica& r : map->shards[partition].replicas)
    if (r.host != self_) hosts.push_back(r.host);
  return hosts;
}

CONFMAN_DECL bool watch_merger::is_expelled(node_id host, partition_id partition) const {
  const std::shared_ptr<const shard_map> map = replicas_.shards();
  const shard_host* const listed = map->find(host);
  return !map->shards[partition].find(host) && (!listed || listed->state == host_state::leaving);
}

CONFMAN_DECL bool watch_merger::can_resume_here(partition_id partition, std::uint64_t after) const {
  const std::shared_ptr<map_reader> map = replicas_.share(partition);
  return after != 0 && map && map->watches().floor() <= after && after <= map->revision();
}

CONFMAN_DECL void watch_merger::ask(stream_name name, const watched& w, partition_stream& s, time now) {
  watch_question question{s.stream_id, ++s.turn};
  question.what.after = s.receipt;
  if (s.stream_id == 0) {
    const std::vector<node_id> hosts = hosts_of(name.partition);
    if (hosts.empty()) {
      s.is = step::paused;
      s.due = now + pause;
      timed_ = true;
      return;
    }
    s.host = s.next ? std::exchange(s.next, {}) : host_after(hosts, s.host);
    s.turn = 0;
    s.stream_id = ++last_stream_;
    by_stream_[s.stream_id] = name;
    question = {s.stream_id, 0, false, name.partition, {w.what.keys, w.what.prefixes, s.after, !s.lenient}};
  }
  s.is = step::asked;
  s.due = now + timeout_ + (s.turn == 0 ? time(0) : watch_answer_interval);
  timed_ = timed_ || s.host != self_;
  to_.ask(s.host, std::move(question));
}

CONFMAN_DECL void watch_merger::resume(stream_name name, time now) {
  watched& w = watches_.at(name.watch);
  partition_stream& s = w.streams.at(name.partition);
  if (s.next) {
    give_up_stream(s, true);
    s.failures = 0;
    return ask(name, w, s, now);
  }
  if (s.stream_id != 0 && s.host != self_ && can_resume_here(name.partition, s.after.value_or(0))) {
    give_up_stream(s, true);
    s.host = {};
    s.failures = 0;
  }
  if (s.stream_id != 0 || s.is == step::paused || s.failures < hosts_of(name.partition).size())
    return ask(name, w, s, now);
  // No replica has served the stream.
  s.failures = 0;
  if (std::exchange(s.compacted, false) && !s.lenient) {
    if (w.what.every_change)
      return end(name.watch,
                 {errc::compacted,
                  "watch after revision " + std::to_string(s.after.value_or(0)) + " of partition " +
                      std::to_string(name.partition) +
                      worded(": no replica still has the changes since that revision; [[list_and_watch|call "
                             "list() again, and start a new watch from the versions in its result]]")});
    s.lenient = true;
    return ask(name, w, s, now);
  }
  s.is = step::paused;
  s.due = now + pause;
  timed_ = true;
}

CONFMAN_DECL void watch_merger::answered(node_id from, watch_answer&& answer, time now) {
  const auto known = by_stream_.find(answer.stream_id);
  if (known == by_stream_.end()) return;
  const stream_name name = known->second;
  if (name.watch == 0) return take_check(checks_.at(name.partition), from, answer);
  partition_stream& s = watches_.at(name.watch).streams.at(name.partition);
  if (from != s.host || answer.turn != s.turn || s.is != step::asked || s.held) return;
  // Hosts that a recovery has replaced may still commit changes among themselves.
  if (from != self_ && is_expelled(from, name.partition)) {
    give_up_stream(s, true);
    return resume(name, now);
  }
  if (try_show(name.partition, s, answer.batch) || s.ahead || from == self_)
    return take_answer(name, std::move(answer), now);
  s.held = std::move(answer);
  s.due = now + timeout_;
}

CONFMAN_DECL bool watch_merger::try_show(partition_id partition, partition_stream& s,
                                         const watch_batch& page) const {
  std::uint64_t newest = page.anew ? page.through : 0;
  for (const change& c : page.changes) newest = std::max(newest, c.revision());
  if (newest == 0) return true;
  if (!replicas_.try_show(partition, newest)) return false;
  s.ahead = false;
  return true;
}

CONFMAN_DECL void watch_merger::release_held(time now) {
  std::vector<stream_name> released;
  for (auto& [id, w] : watches_)
    for (auto& [partition, s] : w.streams) {
      if (!s.held) continue;
      s.ahead = now >= s.due;
      if (try_show(partition, s, s.held->batch) || s.ahead) released.push_back({id, partition});
    }
  for (const stream_name name : released)
    if (const auto at = watches_.find(name.watch); at != watches_.end())
      take_answer(name, *std::exchange(at->second.streams.at(name.partition).held, std::nullopt), now);
}

CONFMAN_DECL void watch_merger::take_answer(stream_name name, watch_answer&& answer, time now) {
  watched& w = watches_.at(name.watch);
  partition_stream& s = w.streams.at(name.partition);
  watch_batch& page = answer.batch;
  s.receipt = receipt_for(page);
  s.idle = answer.taken && page.changes.empty() && !page.anew && !page.from_snapshot;
  if (s.idle && s.turn == 0 && page.through < s.exists && page.through <= s.after.value_or(page.through)) {
    // This replica is behind and has nothing to give. A watch from now on must not begin in its past.
    s.after = s.after.value_or(s.exists);
    notice_beginning(name.watch, w);
    give_up_stream(s, true);
    return resume(name, now);
  }
  // If the stream has ended in the middle of a batch, the next stream repeats the whole batch.
  if (!answer.taken) s.pages = {};
  std::move(page.changes.begin(), page.changes.end(), std::back_inserter(s.pages.changes));
  std::move(page.before.begin(), page.before.end(), std::back_inserter(s.pages.before));
  if (answer.fate == stream_fate::in_part) return ask(name, w, s, now);

  partitioned_batch batch;
  batch.partition = name.partition;
  batch.changes = std::exchange(s.pages.changes, {});
  batch.before = std::exchange(s.pages.before, {});
  batch.from_snapshot = page.from_snapshot;
  batch.anew = page.anew;
  if (answer.taken) {
    s.after = page.through;
    s.failures = 0;
    s.compacted = s.lenient = false;
    notice_beginning(name.watch, w);
  }
  if (answer.fate != stream_fate::goes_on) give_up_stream(s, false);
  if (answer.fate == stream_fate::compacted) s.compacted = true;
  if (batch.changes.empty() && !batch.anew) return resume(name, now);
  s.is = step::delivered;
  batch.through = reached(w);
  batch.timeline = w.what.timeline;
  to_.deliver(name.watch, std::move(batch));
}

CONFMAN_DECL void watch_merger::taken(std::uint64_t watch, partition_id partition, time now) {
  if (watches_.contains(watch)) resume({watch, partition}, now);
}

CONFMAN_DECL void watch_merger::report_position(std::uint64_t watch) {
  const auto at = watches_.find(watch);
  if (at == watches_.end()) return;
  for (const auto& [partition, s] : at->second.streams) {
    if (s.is != step::asked || s.host != self_ || s.turn == 0) continue;
    const std::shared_ptr<map_reader> map = replicas_.share(partition);
    if (map && map->revision() > s.after.value_or(0)) to_.ask(self_, {s.stream_id, s.turn});
  }
  partitioned_batch position;
  position.through = reached(at->second);
  position.timeline = at->second.what.timeline;
  to_.deliver(watch, std::move(position));
}

CONFMAN_DECL void watch_merger::restart_if(const std::function<bool(const partition_stream&)>& pick,
                                           time now) {
  std::vector<stream_name> picked;
  for (auto& [id, w] : watches_)
    for (auto& [partition, s] : w.streams)
      if (pick(s)) {
        give_up_stream(s, true);
        picked.push_back({id, partition});
      }
  for (const stream_name name : picked)
    if (watches_.contains(name.watch)) resume(name, now);
}

CONFMAN_DECL void watch_merger::unreachable(node_id peer, time now) {
  restart_if([peer](const partition_stream& s) { return s.is == step::asked && s.host == peer; }, now);
}

CONFMAN_DECL void watch_merger::look_again(time now) {
  restart_if([](const partition_stream& s) { return s.is == step::paused; }, now);
  for (auto next = watches_.begin(); next != watches_.end();) {
    auto& [id, w] = *next++;
    make_streams(id, w, now);
  }
}

CONFMAN_DECL void watch_merger::tick(time now) {
  timed_ = false;
  release_held(now);
  restart_if(
      [&](const partition_stream& s) {
        const bool waits = s.is == step::paused || (s.is == step::asked && s.host != self_);
        timed_ = timed_ || waits;
        return waits && now >= s.due;
      },
      now);
}

// --- replicas that fall behind ---

CONFMAN_DECL std::optional<std::uint64_t> watch_merger::waits_at(partition_id partition,
                                                                 const partition_stream& s) const {
  if (s.is == step::delivered || s.held) return std::nullopt;
  if (s.stream_id == 0 || s.turn == 0) return s.after.value_or(0);
  if (s.host != self_) return s.idle ? s.after : std::nullopt;
  const std::shared_ptr<map_reader> map =
      replicas_.quiesced(partition) ? nullptr : replicas_.share(partition);
  return map ? std::optional(map->revision()) : std::nullopt;
}

CONFMAN_DECL void watch_merger::check(time now) {
  std::map<partition_id, std::pair<std::uint64_t, node_id>> slowest;  // The position and its source.
  for (auto& [id, w] : watches_)
    for (auto& [partition, s] : w.streams) {
      const std::optional<std::uint64_t> position = waits_at(partition, s);
      if (std::exchange(s.checked, position) != position || !position) continue;
      partition_check& c = checks_[partition];
      const node_id source = s.stream_id != 0 && s.turn != 0 ? s.host : node_id();
      if (source) c.heard.insert(source);
      // Writes wait for a stream that has not begun, so it leaves a silent host when another answers.
      const bool may_change = source || (!s.after && s.is == step::asked);
      if (may_change && c.reached && *position < c.revision && c.asked != s.host) {
        s.exists = std::max(s.exists, c.revision);
        s.next = c.asked;
        s.ahead = s.ahead || source == self_;
        // A local stream must first report its position, or the next one would begin too early.
        source == self_ ? to_.ask(self_, {s.stream_id, s.turn}) : resume({id, partition}, now);
        continue;
      }
      const std::pair own(*position, source);
      auto& least = slowest.try_emplace(partition, own).first->second;
      if (source && (!least.second || own < least)) least = own;
    }
  std::vector<partition_id> silent;
  for (auto at = checks_.begin(); at != checks_.end();) {
    auto& [partition, c] = *at;
    by_stream_.erase(std::exchange(c.stream_id, 0));
    const auto waiting = slowest.find(partition);
    if (waiting == slowest.end()) {
      at = checks_.erase(at);
      continue;
    }
    if (turns_silent(partition, c)) silent.push_back(partition);
    ask_another(partition, c, waiting->second.second, waiting->second.first);
    ++at;
  }
  if (silent.empty() || !to_.warn) return;
  const std::string others = silent.size() == 1 ? "" : " and " + std::to_string(silent.size() - 1) + " more";
  to_.warn(
      {errc::timed_out, "watches may not be receiving the changes of partition " +
                            std::to_string(silent.front()) + others +
                            ", because this host can't reach a majority of the replicas. The watches resume "
                            "automatically; check that the other hosts are running and reachable"});
}

// A replica refuses a stream after a revision that it has not reached. Hosts of every release do so.
CONFMAN_DECL void watch_merger::ask_another(partition_id partition, partition_check& c, node_id source,
                                            std::uint64_t position) {
  std::vector<node_id> hosts = hosts_of(partition);
  std::erase(hosts, source);
  c.reached = false;
  if (hosts.empty()) return;
  c.asked = host_after(hosts, c.asked);
  c.revision = position + 1;
  c.stream_id = ++last_stream_;
  by_stream_[c.stream_id] = {0, partition};
  to_.ask(c.asked,
          {c.stream_id, 0, false, partition, {{std::string(reserved_prefix)}, {}, c.revision, true}});
}

CONFMAN_DECL void watch_merger::take_check(partition_check& c, node_id from, const watch_answer& answer) {
  if (from != c.asked) return;
  c.heard.insert(from);
  c.reached = answer.taken || answer.fate == stream_fate::compacted;
  if (answer.taken) {
    c.revision = std::max(c.revision, answer.batch.through);
    to_.ask(from, {c.stream_id, 0, true});
  }
  by_stream_.erase(std::exchange(c.stream_id, 0));
}

CONFMAN_DECL bool watch_merger::turns_silent(partition_id partition, partition_check& c) const {
  if (++c.rounds < rounds_to_warn) return false;
  const bool silent = 2 * c.heard.size() <= replicas_.shards()->shards[partition].replicas.size();
  c.rounds = 0;
  c.heard.clear();
  return !std::exchange(c.warned, silent) && silent;
}

}  // namespace confman::detail
