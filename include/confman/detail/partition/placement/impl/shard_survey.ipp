#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/host/host_groups.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

namespace surveys {

inline constexpr std::uint8_t question_tag = 1, answer_tag = 2, stall_tag = 3;
inline constexpr std::size_t max_transaction_list_bytes = 256 << 10;

inline void write_answer(bounded_writer& out, const survey_answer& answer) {
  out(static_cast<std::uint32_t>(answer.heard.size()));
  for (const auto& [id, age] : answer.heard) out(id, age);
  out(static_cast<std::uint32_t>(answer.replicas.size()));
  for (const auto& [partition, r] : answer.replicas)
    out(partition, r.incarnation, r.leads, r.last, r.commit, r.keys, encode_configuration(r.members));
  out(answer.transactions);
}

[[nodiscard]] inline std::optional<survey_answer> read_answer(bounded_reader& in) {
  survey_answer answer;
  for (std::size_t left = in.take_count(16); left != 0; --left) {
    node_id id;
    in(id);
    in(answer.heard[id]);
  }
  for (std::size_t left = in.take_count(49); left != 0; --left) {
    partition_id partition = 0;
    std::string_view encoded;
    in(partition);
    surveyed_replica& r = answer.replicas[partition];
    in(r.incarnation, r.leads, r.last, r.commit, r.keys, encoded);
    // A replica that has received nothing yet has an empty configuration, which is not valid in a log.
    if (result<configuration> members = decode_configuration(encoded)) r.members = *std::move(members);
  }
  in(answer.transactions);
  if (!in.complete()) return std::nullopt;
  return answer;
}

// Adds the transactions while `room` lasts.
inline void add_transactions(std::vector<open_transaction>&& found, std::size_t& room,
                             survey_answer& answer) {
  for (open_transaction& t : found) {
    t.keys.resize(std::min(t.keys.size(), most_reported_keys));
    byte_counter size;
    basic_writer<byte_counter> measure(size);
    measure(t);
    if (size.size() > room) continue;
    room -= size.size();
    answer.transactions.push_back(std::move(t));
  }
}

}  // namespace surveys

CONFMAN_DECL std::uint64_t host_survey::ask() {
  if (wanted_ <= begun_) groups_.news = true;
  return wanted_ = begun_ + 1;
}

CONFMAN_DECL const survey_result* host_survey::recent(std::uint64_t number) {
  if (ended_ != 0 && ended_ >= number &&
      groups_.now() - ended_at_ <= 2 * tick_count{groups_.raft().election_ticks})
    return &result_;
  if (!running_ && wanted_ <= begun_) (void)ask();
  return nullptr;
}

CONFMAN_DECL std::vector<node_id> host_survey::silent_hosts(const shard_map& map) const {
  std::vector<node_id> silent;
  for (const shard_host& h : map.hosts) {
    const host_peer* const p = groups_.peer(h.id);
    if (h.id != groups_.raft().self && (!p || p->silent)) silent.push_back(h.id);
  }
  return silent;
}

// A host of release 0.2.0 does not answer, so its next beat stands in for the answer.
CONFMAN_DECL bool host_survey::awaits(const survey_result& running, node_id id) const {
  const host_peer* const p = groups_.peer(id);
  if (!p || p->silent || running.answers.count(id) != 0) return false;
  return p->reads >= survey_format || p->heard_at <= begun_at_;
}

CONFMAN_DECL survey_answer host_survey::own_answer(bool details) const {
  survey_answer answer;
  for (const node_id id : groups_.find(meta_group)->core().members().ids())
    if (id != groups_.raft().self && groups_.alive(id))
      answer.heard[id] = groups_.now() - groups_.peer(id)->heard_at;
  if (!details) return answer;
  std::size_t room = surveys::max_transaction_list_bytes;
  groups_.for_each([&](const hosted_replica& r) {
    if (r.is_meta_group()) return;
    const partition_id partition = partition_of(r.id.group);
    const raft_core& core = r.core();
    const read_guard view = r.map->read();
    surveys::add_transactions(list_transactions(view, partition), room, answer);
    answer.replicas[partition] = {
        core.options().incarnation,   r.leads(),     core.log().last(), core.commit(),
        count_partitioned_keys(view), core.members()};
  });
  return answer;
}

CONFMAN_DECL tick_count host_survey::write_age() noexcept {
  if (std::exchange(seen_write_, groups_.writes) != groups_.writes) seen_at_ = groups_.now();
  return groups_.write_in_flight() ? groups_.now() - seen_at_ : 0;
}

CONFMAN_DECL std::vector<node_id> host_survey::stalled_for(const shard_map& map, tick_count time) const {
  std::vector<node_id> stalled;
  for (const auto& [id, known] : stalls_)
    if (known.age >= time && map.find(id) && groups_.alive(id)) stalled.push_back(id);
  return stalled;
}

// A notice counts for one election timeout, and is repeated four times as often.
CONFMAN_DECL void host_survey::track_stalls(const shard_map& map) {
  const tick_count now = groups_.now(), election = groups_.raft().election_ticks, age = write_age();
  const node_id self = groups_.raft().self;
  std::erase_if(stalls_, [&](const auto& each) { return now - each.second.told_at > election; });
  if (age < stall_timeouts * election || (is_stalled(self) && now - stalls_[self].told_at < election / 4))
    return;
  stalls_[self] = {age, now};
  std::string bytes;
  bounded_writer out(bytes);
  out(surveys::stall_tag, groups_.raft().boot, std::uint64_t{age});
  const shared_bytes notice = shared_bytes::copy(bytes);
  for (const shard_host& h : map.hosts)
    if (h.id != self) groups_.send(h.id, survey_service_number, notice);
}

CONFMAN_DECL bool host_survey::proceed(const shard_map& map, std::uint64_t revision) {
  track_stalls(map);
  return advance(map, revision) || !stalls_.empty();
}

// When a host falls silent or returns, the last result is invalid and a running survey begins again. The
// answers may still report a dead host as alive, or miss one that is back.
CONFMAN_DECL bool host_survey::advance(const shard_map& map, std::uint64_t revision) {
  std::vector<node_id> silent = silent_hosts(map);
  if (silent != silent_) ended_ = 0;
  if (map.shards.empty() || (!running_ && wanted_ <= begun_)) return false;
  const tick_count now = groups_.now(), election = groups_.raft().election_ticks;
  const bool details = !silent.empty() || !stalls_.empty();
  if (!running_ || silent != silent_) {
    silent_ = std::move(silent);
    ++begun_;
    begun_at_ = repeat_at_ = now;
    running_ = survey_result{map, revision, {}, {}, {{groups_.raft().self, own_answer(details)}}};
  }
  survey_result& running = *running_;
  std::vector<node_id> awaited;
  for (const shard_host& h : running.map.hosts)
    if (awaits(running, h.id)) awaited.push_back(h.id);
  if (awaited.empty() || now - begun_at_ >= 2 * election) {
    conclude(std::move(running));
    running_.reset();
    groups_.news = groups_.news || wanted_ > begun_;
    return false;
  }
  if (now < repeat_at_) return true;
  repeat_at_ = now + election / 4 + 1;
  std::string bytes;
  bounded_writer out(bytes);
  out(surveys::question_tag, groups_.raft().boot, begun_, running.revision, details);
  const shared_bytes question = shared_bytes::copy(bytes);
  for (const node_id id : awaited) groups_.send(id, survey_service_number, question);
  return true;
}

// The last beats of a dead host reach its peers at most half an election timeout apart. So a host is alive if
// another one has heard it within half of the time for which it has been silent here.
CONFMAN_DECL void host_survey::conclude(survey_result&& running) {
  result_ = std::move(running);
  ended_ = begun_;
  ended_at_ = groups_.now();
  for (const shard_host& h : result_.map.hosts) {
    if (result_.answers.count(h.id) != 0) continue;
    const host_peer* const p = groups_.peer(h.id);
    if (!p || !p->speaks || p->reads < survey_format) result_.outdated.push_back(h.id);
    const auto vouches = [&](const auto& answer) {
      const auto age = answer.second.heard.find(h.id);
      return p && age != answer.second.heard.end() &&
             age->second < (begun_at_ - std::min(p->heard_at, begun_at_)) / 2;
    };
    if (std::binary_search(silent_.begin(), silent_.end(), h.id) &&
        std::none_of(result_.answers.begin(), result_.answers.end(), vouches))
      result_.facts.down.push_back(h.id);
  }
  result_.facts.stalled = stalled_for(result_.map, 0);
  result_.facts.all_upgraded = result_.outdated.empty();
}

// A host with an older map may still have replicas that the map has dropped, so it answers only later.
CONFMAN_DECL void host_survey::receive(node_id from, std::string_view bytes, std::uint64_t revision) {
  bounded_reader in(bytes);
  std::uint8_t tag = 0;
  std::uint64_t boot = 0, number = 0;
  in(tag, boot, number);
  if (tag == surveys::stall_tag && in.complete()) {
    stalls_[from] = {number, groups_.now()};
    groups_.news = true;
    return;
  }
  if (tag == surveys::answer_tag) {
    std::optional<survey_answer> answer = surveys::read_answer(in);
    if (!answer || !running_ || boot != groups_.raft().boot || number != begun_) return;
    running_->answers.emplace(from, *std::move(answer));
    groups_.news = true;
    return;
  }
  std::uint64_t least_revision = 0;
  bool details = false;
  in(least_revision, details);
  if (tag != surveys::question_tag || !in.complete() || revision < least_revision) return;
  std::string answer;
  bounded_writer out(answer);
  out(surveys::answer_tag, boot, number);
  surveys::write_answer(out, own_answer(details));
  groups_.send(from, survey_service_number, shared_bytes::copy(answer));
}

}  // namespace confman::detail
