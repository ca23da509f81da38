#include "sim/partitions/judge.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace confman::sim::detail::partitions {

const char* name_of(promise which) noexcept {
  constexpr const char* names[] = {
      "harness",     "one_leader",  "same_state",   "one_effect",   "true_refusal", "no_lost_write",
      "atomic",      "true_answer", "constant_sum", "fresh",        "time_order",   "undisturbed",
      "led",         "placed",      "spread",       "no_leftovers", "rest",         "served",
      "watch_order", "watch_gap",   "watch_state",  "watch_live",   "exclusive",    "progress",
      "guarded",     "true_health", "backed_up",    "recovered"};
  return names[static_cast<std::size_t>(which)];
}

std::string value_of(std::uint64_t call_id, std::size_t branch, std::int64_t number, std::size_t padding) {
  return fmt::format("{}.{}={}", call_id, branch, number).append(padding, ' ');
}

std::uint64_t call_in(const std::string& value) {
  return std::strtoull(value.c_str(), nullptr, 10);
}

bool call::in_config() const {
  return (writes() ? branches[0].edits[0].key : keys[0]).starts_with(config_prefix);
}

std::int64_t number_in(const std::string& value) {
  return value.empty() ? 0 : std::strtoll(value.c_str() + value.find('=') + 1, nullptr, 10);
}

static std::string text_of(const seen_key& seen) {
  if (seen.revision == 0) return seen.key + " missing";
  return fmt::format("{} {} @{}", seen.key, seen.value.substr(0, seen.value.find(' ')), seen.revision);
}

std::string describe(const call& c) {
  constexpr const char* kinds[] = {"put",          "erase",         "compare_exchange", "compare_erase",
                                   "open_session", "close_session", "commit",           "get",
                                   "get_many",     "list",          "barrier"};
  constexpr const char* modes[] = {"local", "linearizable", "at_least"};
  std::string text = fmt::format("call {} on host {} at {:.6f}: {}", c.id, c.host.value(),
                                 static_cast<double>(c.called) / 1e6, kinds[static_cast<int>(c.kind)]);
  for (const call_branch& b : c.branches) {
    text += " [";
    for (const seen_key& e : b.expected) text += " if " + text_of(e) + ",";
    for (const key_edit& e : b.edits) text += (e.value ? " put " : " erase ") + e.key;
    text += " ]";
  }
  for (const std::string& key : c.keys) text += " " + key;
  if (!c.writes()) text += fmt::format(" ({} {})", modes[static_cast<int>(c.freshness)], to_text(c.at_least));
  if (c.error) return text + " -> " + c.error.what;
  if (c.end == call::outcome::unknown) return text;
  text += fmt::format(" -> branch {}, versions {}, time {}", c.branch, to_text(c.versions), c.time);
  for (const seen_key& seen : c.found) text += ", " + text_of(seen);
  return text;
}

judge::judge(std::uint32_t partitions) : partitions_(partitions), samples_(partitions) {
  for (partition_id space = 0; space <= partitions; ++space) groups_[group_at(space)].emplace_back();
  for (std::uint32_t i = 0, missing = partitions; missing != 0; ++i) {
    std::string key = "/sample/" + std::to_string(i);
    if (std::string& sample = samples_[partition_of(key, partitions)]; sample.empty()) {
      sample = std::move(key);
      --missing;
    }
  }
}

// --- groups

std::size_t judge::record_number(group_id group, std::uint64_t index) const {
  const std::deque<group_record>& records = groups_.at(group);
  std::size_t number = records.size() - 1;
  while (number != 0 && records[number].base > index) --number;
  return number;
}

void judge::on_leader(group_id group, term_t term, node_id host, std::uint32_t generation) {
  std::deque<group_record>& records = groups_.at(group);
  const auto own = std::find_if(records.rbegin(), records.rend(),
                                [&](const group_record& r) { return r.generation <= generation; });
  const node_id first = own->leaders.try_emplace(term, host).first->second;
  if (first != host)
    throw invariant_violation(promise::one_leader,
                              fmt::format("hosts {} and {} lead group {} in term {}", first.value(),
                                          host.value(), group.value(), term.value()));
}

void judge::on_applied(node_id host, group_id group, const entry& e) {
  const std::uint64_t index = e.index.value();
  group_record& record = groups_.at(group)[record_number(group, index)];
  if (index > record.base && index <= record.end() && record.at(index).entry == e.hash) return;
  if (index != record.end() + 1)
    throw invariant_violation(
        promise::same_state,
        fmt::format("host {} executes an entry {} of group {} that doesn't continue the others'",
                    host.value(), index, group.value()));
  record.map.apply(e);
  record.map.publish();
  record.calls = calls_.size();
  record.entries.push_back({e.hash, record.map.read().replica_hash(), e.term});
  note_changes(record, group == meta_group ? partitions_ : partition_of(group), index);
}

void judge::on_state(node_id host, group_id group, const map_view& state) const {
  const std::uint64_t index = state.revision();
  if (index == 0) return;
  const group_record& record = record_at(group, index);
  if (index < record.base || index > record.end() ||
      state.replica_hash() != (index == record.base ? record.seed_hash : record.at(index).state))
    throw invariant_violation(promise::same_state,
                              fmt::format("host {} has a state of its own at entry {} of group {}",
                                          host.value(), index, group.value()));
}

std::uint64_t judge::executed(group_id group) const {
  return groups_.at(group).back().end();
}

void judge::note_change(key_change change) {
  std::vector<key_change>& all = changes_[change.to.key];
  auto place = all.end();
  while (place != all.begin() && std::prev(place)->index > change.index) --place;
  all.insert(place, std::move(change));
}

void judge::note_changes(group_record& record, partition_id partition, std::uint64_t index) {
  const read_guard state = record.map.read();
  std::erase_if(record.keys, [&](const auto& known) {
    if (state.find(known.first)) return false;
    note_change({index, {known.first}});
    return true;
  });
  const std::int64_t before = record.stamp;
  const bool config = partition == partitions_;
  state.for_each_prefix(config ? config_prefix : "", [&](const confman::record& r) {
    if (r.modify_revision() != index || is_reserved_key(r.key())) return true;
    const seen_key put{std::string(r.key()), index, std::string(r.value()), r.timestamp()};
    if (space_of(put.key) != partition)
      throw invariant_violation(promise::placed, fmt::format("{} is in partition {}", put.key, partition));
    if (!config && put.stamp <= before)
      throw invariant_violation(promise::time_order, text_of(put) + " isn't later than the change before it");
    record.stamp = put.stamp;
    if (!is_replaced(partition, index)) note_effect(put);
    record.keys[put.key] = index;
    note_change({index, put});
    return true;
  });
}

// --- calls

static std::size_t branch_in(const std::string& value) {
  return std::strtoull(value.c_str() + value.find('.') + 1, nullptr, 10);
}

bool judge::is_asked_for(const seen_key& put) const {
  const std::uint64_t id = call_in(put.value);
  if (id == 0 || id > calls_.size() || branch_in(put.value) >= calls_[id - 1].branches.size()) return false;
  const std::vector<key_edit>& edits = calls_[id - 1].branches[branch_in(put.value)].edits;
  return std::any_of(edits.begin(), edits.end(),
                     [&](const key_edit& e) { return e.key == put.key && e.value == put.value; });
}

void judge::note_effect(const seen_key& put) {
  if (!is_asked_for(put))
    throw invariant_violation(promise::one_effect, "nobody has asked for " + text_of(put));
  const std::uint64_t id = call_in(put.value);
  const std::size_t branch = branch_in(put.value);
  const call& c = calls_[id - 1];
  if (is_doubtful(c)) return;
  call_record& record = records_[id - 1];
  const auto fail = [&](promise which, const char* what) {
    throw invariant_violation(which, text_of(put) + what + describe(c));
  };
  if (c.end == call::outcome::refused || c.end == call::outcome::unmet)
    fail(promise::true_refusal, " was written after the end of ");
  if (!record.effects.empty() && record.branch != branch) fail(promise::atomic, " is of a second branch of ");
  if (!record.effects.emplace(put.key, put.revision).second)
    fail(promise::one_effect, " is a second effect of ");
  record.branch = branch;
  if (!c.in_config() && put.stamp <= c.after) fail(promise::time_order, " has a time from before ");
  if (is_replaced(space_of(put.key), put.revision)) return;
  for (const seen_key& e : c.branches[branch].expected)
    if (e.key == put.key && state_at(e.key, put.revision).to.revision != e.revision)
      fail(promise::true_answer, " has replaced what wasn't expected by ");
}

judge::key_change judge::state_at(const std::string& key, std::uint64_t index) const {
  const std::uint64_t base = std::min(record_at(group_at(space_of(key)), index).base, index);
  if (const auto known = changes_.find(key); known != changes_.end())
    for (auto change = known->second.rbegin(); change != known->second.rend() && change->index >= base;
         ++change)
      if (change->index <= index) return *change;
  return {base, {key}};
}

partition_id judge::space_of(const std::string& key) const {
  return key.starts_with(config_prefix) ? partitions_ : partition_of(key, partitions_);
}

std::map<std::string, seen_key> judge::keys_at(partition_id space, std::uint64_t index) const {
  std::map<std::string, seen_key> all;
  for (const auto& each : changes_)
    if (space_of(each.first) == space)
      if (key_change last = state_at(each.first, index); last.to.revision != 0)
        all[each.first] = std::move(last.to);
  return all;
}

std::uint64_t judge::shown_on(node_id host, partition_id partition) const {
  const auto found = shown_on_.find(host);
  return found == shown_on_.end() || !found->second.contains(partition) ? 0 : found->second.at(partition);
}

void judge::on_shown(node_id host, partition_id partition, std::uint64_t revision) {
  std::uint64_t& shown = shown_on_[host][partition];
  shown = std::max(shown, revision);
}

std::string judge::config_value(std::string_view key) const {
  const std::optional<map_entry> found = groups_.at(meta_group).back().map.get(key);
  return found ? std::string(found->value()) : std::string();
}

std::uint64_t judge::place_of(const call& c, const std::string& key) const {
  const partition_id partition = space_of(key);
  const std::uint64_t index = c.versions.changes_of(partition);
  if (index > record_at(group_at(partition), index).end())
    throw invariant_violation(promise::true_answer, "no replica is at the version of " + describe(c));
  return index;
}

void judge::on_local_read(node_id host, partition_id partition, std::uint64_t revision) {
  const std::uint64_t before = std::exchange(shown_on_[host][partition], revision);
  if (revision < before)
    throw invariant_violation(
        promise::fresh, fmt::format("get(key) on host {} reads partition {} at {}, after {}", host.value(),
                                    partition, revision, before));
}

void judge::on_call(call begun) {
  call_record& record = records_.emplace_back();
  for (const std::string& key : begun.keys) {
    record.floor[key] = begun.freshness == route_freshness::read_index ? told_[key]
                        : begun.freshness == route_freshness::stale    ? told_on_[begun.host][key]
                                                                       : 0;
  }
  for (const std::string& key : begun.keys) {
    const partition_id partition = space_of(key);
    if (begun.freshness == route_freshness::stale)
      record.floor[key] = std::max(record.floor[key], shown_on_[begun.host][partition]);
    for (const std::uint64_t commit : owed_[key])
      if (begun.freshness == route_freshness::read_index ||
          begun.at_least.changes_of(partition) >= calls_[commit - 1].versions.changes_of(partition))
        record.awaited.emplace_back(key, commit);
  }
  calls_.push_back(std::move(begun));
}

void judge::on_answer(const call& ended) {
  const call& c = calls_[ended.id - 1] = ended;
  if (is_doubtful(c)) return;
  // An answer from the rest of a survivor's log names an entry that no record has, so only its effects count.
  const auto from_survivor = [&](const auto& each) {
    return is_replaced(each.first, c.versions.changes_of(each.first));
  };
  const bool recovered = c.writes() && std::any_of(restarts_.begin(), restarts_.end(), from_survivor);
  if (c.end == call::outcome::answered && recovered) return;
  if (c.end == call::outcome::answered) return c.writes() ? check_write(c) : check_read(c);
  if (c.end != call::outcome::unknown && !records_[c.id - 1].effects.empty())
    throw invariant_violation(promise::true_refusal,
                              records_[c.id - 1].effects.begin()->first + " was written by " + describe(c));
  if (c.end == call::outcome::unmet && c.kind != route_kind::commit && !recovered) check_unmet(c);
}

void judge::check_unmet(const call& c) const {
  const seen_key& e = c.branches[0].expected[0];
  if (state_at(e.key, place_of(c, e.key) - 1).to.revision == e.revision)
    throw invariant_violation(promise::true_answer, "the key was as expected by " + describe(c));
}

const key_edit* judge::missing_put(const call& c) const {
  const call_record& record = records_[c.id - 1];
  const std::size_t branch = c.end == call::outcome::answered ? c.branch : record.branch;
  for (const key_edit& e : c.branches[branch].edits)
    if (e.value && (record.branch != branch || !record.effects.contains(e.key))) return &e;
  return nullptr;
}

void judge::check_whole(const call& c, promise which) const {
  if (const key_edit* const e = missing_put(c))
    throw invariant_violation(which, e->key + " was not written by " + describe(c));
}

void judge::check_write(const call& c) {
  if (c.branch >= c.branches.size())
    throw invariant_violation(promise::true_answer, "no such branch: " + describe(c));
  if (!c.in_config() && c.time <= c.after)
    throw invariant_violation(promise::time_order, fmt::format("not after {}: {}", c.after, describe(c)));
  const told_keys& effects = records_[c.id - 1].effects;
  if (c.kind != route_kind::commit || c.versions.entries().size() < 2) check_whole(c, promise::no_lost_write);
  for (const key_edit& e : c.branches[c.branch].edits) {
    if (!e.value) continue;
    const auto effect = effects.find(e.key);
    if (c.kind == route_kind::commit && (effect == effects.end() || place_of(c, e.key) < effect->second)) {
      owed_[e.key].push_back(c.id);
      continue;
    }
    const std::uint64_t index = effect->second;
    if (c.kind != route_kind::commit && place_of(c, e.key) != index)
      throw invariant_violation(promise::true_answer,
                                fmt::format("{} was written at {} by {}", e.key, index, describe(c)));
    if (!c.in_config() && c.time < state_at(e.key, index).to.stamp)
      throw invariant_violation(promise::time_order, e.key + " has a later time than " + describe(c));
    tell(c, e.key, index);
  }
  if (c.kind != route_kind::erase && c.kind != route_kind::compare_erase) return;
  const std::string& key = c.branches[0].edits[0].key;
  const key_change left = state_at(key, place_of(c, key));
  if (left.to.revision != 0)
    throw invariant_violation(promise::no_lost_write, "the key has outlived " + describe(c));
  tell(c, key, left.index);
}

std::uint64_t judge::floor_of(const call& read, const std::string& key) const {
  const call_record& record = records_[read.id - 1];
  std::uint64_t floor = std::max(record.floor.at(key), read.at_least.changes_of(space_of(key)));
  for (const auto& [awaited, commit] : record.awaited) {
    if (awaited != key || is_doubtful(calls_[commit - 1])) continue;
    const told_keys& effects = records_[commit - 1].effects;
    floor = std::max(floor, effects.contains(key) ? effects.at(key) : highest_index.value());
  }
  return floor;
}

void judge::check_read(const call& c) {
  std::int64_t sum = 0;
  for (const seen_key& seen : c.found) {
    const std::uint64_t place = place_of(c, seen.key);
    const key_change truth = state_at(seen.key, place);
    if (seen != truth.to)
      throw invariant_violation(promise::true_answer,
                                text_of(truth.to) + " is what was there for " + describe(c));
    const std::uint64_t floor = floor_of(c, seen.key);
    if (place < floor)
      throw invariant_violation(promise::fresh,
                                fmt::format("{} is from before {} in {}", seen.key, floor, describe(c)));
    if (!c.in_config() && c.time < seen.stamp)
      throw invariant_violation(promise::time_order, seen.key + " is later than " + describe(c));
    tell(c, seen.key, truth.index);
    sum += number_in(seen.value);
  }
  // Transfers read their two accounts one by one, so whoever reads accounts together reads all.
  const auto lost_entries = [this](const std::string& key) {
    return restarts_.contains(space_of(key)) && restarts_.at(space_of(key)).lost_entries;
  };
  if (c.kind == route_kind::get_many && c.keys.front().starts_with(bank_prefix) && sum != 0 &&
      std::none_of(c.keys.begin(), c.keys.end(), lost_entries))
    throw invariant_violation(promise::constant_sum, fmt::format("{} in {}", sum, describe(c)));
}

void judge::tell(const call& c, const std::string& key, std::uint64_t index) {
  for (told_keys* told : {&told_, &told_on_[c.host]}) (*told)[key] = std::max((*told)[key], index);
  on_shown(c.host, space_of(key), index);
}

void judge::at_end() const {
  for (const call& c : calls_) {
    if (is_doubtful(c)) continue;
    if (c.writes() && c.end == call::outcome::answered) check_whole(c, promise::no_lost_write);
    if (!records_[c.id - 1].effects.empty()) check_whole(c, promise::atomic);
  }
}

}  // namespace confman::sim::detail::partitions
