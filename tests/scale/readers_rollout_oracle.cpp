#include "scale/readers_rollout_oracle.hpp"

#include <charconv>

#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/slots.hpp"
#include "scale/readers_rollout_hosts.hpp"

namespace readers_sim {

namespace {

using rollout::phase;

[[noreturn]] void violate(const char* invariant, const intended_change& one, const std::string& how) {
  throw broken(invariant, fmt::format("rollout {} of value {} {}", one.id, one.value(), how));
}

// A clock may run this much faster than the world's.
micros shortest_bake(const intended_change& one) {
  return one.planned.bake_ms * ms * 99 / 100;
}

const stage_attempt* attempt_at(const intended_change& one, std::uint64_t revision) {
  for (auto at = one.attempts.rbegin(); at != one.attempts.rend(); ++at)
    if (at->revision <= revision) return &*at;
  return nullptr;
}

bool follows_a_key(const process_life& life, const intended_change& one) {
  return one.keys.contains(key_of(life.runs, 0)) ||
         (!life.overrides && one.keys.contains(key_of(life.runs, 1)));
}

// A stage that is repeated for a starting process keeps its cohort, which includes those that have left.
std::size_t size_of(const rollout::cohort_group& group) {
  return group.processes.size() + group.left;
}

// Returns whether the last attempt counts only processes that have left the previous attempt's groups.
bool has_true_departures(const intended_change& one, const std::map<fleet::process_id, process_life>& lives) {
  const auto has_left = [&lives](fleet::process_id id) { return lives.at(id).left; };
  const std::vector<rollout::cohort_group>& groups = one.attempts.back().chosen.groups;
  return std::all_of(groups.begin(), groups.end(), [&](const rollout::cohort_group& group) {
    if (group.left == 0 || one.attempts.size() < 2) return group.left == 0;
    const std::vector<rollout::cohort_group>& before = std::prev(one.attempts.end(), 2)->chosen.groups;
    return std::any_of(before.begin(), before.end(), [&](const rollout::cohort_group& old) {
      const auto since = std::count_if(old.processes.begin(), old.processes.end(), has_left);
      return old.catalog == group.catalog && size_of(group) <= size_of(old) && group.left <= old.left + since;
    });
  });
}

bool lists(const stage_attempt& attempt, fleet::process_id id) {
  return std::any_of(attempt.chosen.groups.begin(), attempt.chosen.groups.end(), [id](const auto& group) {
    return std::binary_search(group.processes.begin(), group.processes.end(), id);
  });
}

// This is what one process has contributed to an attempt.
enum class testimony : std::uint8_t { witness, excused, against };

testimony testimony_of(const process_life& life, const intended_change& one, micros now) {
  const stage_attempt& attempt = one.attempts.back();
  std::optional<micros> exposed;
  for (const episode& e : life.episodes) {
    if (e.serial != one.serial || e.until.value_or(now) < attempt.began) continue;
    const micros from = std::max(e.from, attempt.began);
    if (life.revision >= attempt.revision && !e.harmed && e.until.value_or(now) - from >= shortest_bake(one))
      return testimony::witness;
    if (e.from < attempt.began) continue;
    if (e.unhealthy) return testimony::against;
    exposed = exposed.value_or(from);
  }
  if (life.left) return testimony::excused;
  const bool survived = !exposed || life.ended.value_or(now) - *exposed >= shortest_bake(one);
  return life.revision >= attempt.revision && survived ? testimony::excused : testimony::against;
}

// Returns whether a reader has left within 10 s of its start, as two earlier ones of its build did without a
// value.
bool is_job(const rollout_oracle& truth, const process_life& life) {
  const auto is_short = [&life](const process_life& one) {
    return one.runs == life.runs && !one.is_member && one.left &&
           one.ended.value_or(0) - one.started < 10 * second;
  };
  return is_short(life) && std::count_if(truth.lives.begin(), truth.lives.end(), [&](const auto& other) {
                             return other.first != life.id && is_short(other.second) &&
                                    other.second.episodes.empty();
                           }) >= 2;
}

// A reader takes a candidate by its label or share, and may die of it before its first row has reached any
// member. If the value spares the other builds, the stage then passes, because nothing shows the death.
// Returns whether this describes all earlier deaths of the process.
bool has_died_unseen(const rollout_world& w, const process_life& life, const intended_change& by) {
  if ((!by.only && !by.only_on) || by.does == effect::crashes_check) return false;
  for (const auto& [id, earlier] : w.oracle.lives) {
    const auto fatal = [&by](const episode& e) { return e.serial == by.serial && e.harmed; };
    if (earlier.of != life.of || id == life.id ||
        std::none_of(earlier.episodes.begin(), earlier.episodes.end(), fatal))
      continue;
    const stage_attempt* const attempt = attempt_at(by, earlier.revision);
    if (lists(*attempt, id) || attempt == attempt_at(by, life.revision)) return false;
    for (const hosting_member* const m : w.voters)
      if (m->logic && m->logic->rows().find(id) != nullptr) return false;
  }
  return true;
}

}  // namespace

rollout_oracle::rollout_oracle(world& w) : w_(w) {
  for (std::uint64_t revision = 1; revision <= w.cluster.revision(); ++revision)
    (void)twin_.apply(w.cluster.at(revision));
  twin_.publish();
}

intended_change& rollout_oracle::add_change() {
  intended_change& made = changes.emplace_back();
  made.serial = static_cast<int>(changes.size());
  return made;
}

std::uint64_t rollout_oracle::revision_of(const std::string& key, std::uint64_t at) const {
  const std::span<const truth::effect> past = w_.cluster.past_of(key, at);
  return past.empty() || !past.back().value ? 0 : past.back().revision;
}

// --- entries

void rollout_oracle::apply_to_twin(std::string_view items) {
  std::string plain;
  bool writes = false, by_writer = false;
  transaction_item item;
  for (transaction_reader in(items); in.next(item);) {
    if (item.kind == item_kind::note) by_writer = item.key == "writer";
    if (item.expects() || (!item.describes() && is_system_key(item.key))) continue;
    writes = writes || !item.describes();
    append_item(plain, item);
  }
  if (writes && !by_writer && promoted_at_ != w_.cluster.revision())
    throw broken("atomic", "a key has changed without a write or a promotion");
  entry same = w_.cluster.at(w_.cluster.revision());
  same.type = writes ? entry_type::command : entry_type::noop;
  same.payload = writes ? truth::payload_of(plain, w_.now()) : shared_bytes();
  (void)twin_.apply(same);
  twin_.publish();
}

void rollout_oracle::check_public_view(const std::string& who, const map_view& view) const {
  const map_snapshot plain = twin_.snapshot();
  std::size_t listed = 0;
  view.for_each_prefix("", [&listed](const record&) { return ++listed != 0; });
  if (view.state_hash() != plain.state_hash() || view.size() != plain.size() || listed != plain.size())
    throw broken("public view", who + " differs from a map that never had a catalog or a rollout");
}

void rollout_oracle::on_entry(std::string_view items, const std::optional<proposer>& by) {
  const map_snapshot view = w_.cluster.replica().snapshot();
  for (const char* const key : {"/a/x", "/a/y", "/c/z"})
    if (find_system(view, system_key(key_tag::declared, key))) declared_.try_emplace(key, view.revision());
  std::set<std::uint64_t> running;
  for (const rollout::running_rollout& now : rollout::load_all_running(view)) {
    if (now.damaged) throw broken("atomic", "the records of a rollout are incomplete");
    running.insert(now.stored.shown.id);
    // Such a trial precedes a promotion by hand, and may lose one more process to a `check` function.
    if (now.stored.token == 0 && now.stored.shown.planned.trial_only) {
      for (const fleet::process_id id : now.stored.current.rule.named)
        for (const auto& tried : now.payload.candidates) tried_by_hand_.emplace(id, tried.value.value_or(""));
      continue;
    }
    intended_change& one = change_of(static_cast<int>(now.stored.token));
    if (one.id != now.stored.shown.id) on_start(one, now.stored.shown.id);
    if (std::exchange(one.record_revision, now.revision) != now.revision) on_record(one, now, by);
  }
  for (intended_change& one : changes)
    if (one.is_running() && !running.contains(one.id)) on_end(one, by);
  scan_system(view, "S", [&running](const record& found) {
    if (!running.contains(rollout::decode_record<std::uint64_t>(found.value()).value_or(0)))
      throw broken("atomic", "a candidate has outlived its rollout");
    return true;
  });
  apply_to_twin(items);
  check_public_view("the cluster's map", view);
}

void rollout_oracle::on_start(intended_change& one, std::uint64_t id) {
  if (std::exchange(one.id, id) != 0) violate("atomic", one, "has started twice");
  const std::uint64_t now = w_.cluster.revision();
  std::erase_if(one.keys, [&](const auto& key) { return !key.second && revision_of(key.first, now) == 0; });
  for (const auto& [key, value] : one.keys) {
    one.bases[key] = revision_of(key, now);
    for (const intended_change& other : changes) {
      if (&other == &one || !other.is_running() || other.planned.trial_only || one.planned.trial_only)
        continue;
      if (other.keys.contains(key)) violate("atomic", one, "shares a key with another");
      ++w_.met["rollouts side by side"];
    }
  }
}

void rollout_oracle::on_record(intended_change& one, const rollout::running_rollout& now,
                               const std::optional<proposer>& by) {
  const rollout::status& shown = now.stored.shown;
  one.holding_since =
      shown.state == phase::holding ? std::optional(one.holding_since.value_or(w_.now())) : std::nullopt;
  if (one.holding_since) ++w_.met["rollout holds"];
  if (w_.tracing)
    fmt::print("{:>9} rollout {} is {} with {} slots: {}\n", w_.now(), one.id, rollout::state_name(shown),
               now.stored.gathered.slots.size(), shown.reason);
  if (!by) return;
  const bool begins = now.stage_revision == w_.cluster.revision();
  const bool passes = begins && !one.attempts.empty() && shown.stage_index > one.attempts.back().index;
  // A stage that is repeated may give way to a later one, if it is a trial without a canary.
  const bool abandoned =
      passes && one.attempts.back().index == 0 &&
      std::all_of(
          one.attempts.back().chosen.groups.begin(), one.attempts.back().chosen.groups.end(),
          [this](const rollout::cohort_group& group) { return lives.at(group.processes.front()).left; });
  check_fence(one, *by, passes);
  if (passes && !abandoned) one.attempts.back().index == 0 ? check_trial(one) : check_bake(one, *by);
  if (!begins) return;
  for (std::uint32_t i = one.attempts.empty() ? 1 : one.attempts.back().index + 1; i < shown.stage_index; ++i)
    if (one.pauses_at(i)) violate("evidence", one, "has skipped a pause");
  if (!passes && !one.attempts.empty()) ++w_.met["stage repeated"];
  one.attempts.push_back({now.stage_revision, w_.now(), shown.stage_index, now.stored.current});
  check_cohort(one, *by);
}

void rollout_oracle::on_end(intended_change& one, const std::optional<proposer>& by) {
  const map_snapshot view = w_.cluster.replica().snapshot();
  const auto prefix = one.planned.trial_only ? rollout::trial_outcome_prefix : rollout::outcome_prefix;
  const record* const found = find_system(view, rollout::record_key(prefix, one.id));
  const auto stored = rollout::decode_record<rollout::rollout_record>(found ? found->value() : "");
  if (!stored) violate("atomic", one, "has vanished without an outcome");
  one.ended_revision = view.revision();
  one.ended = w_.now();
  one.outcome = stored->shown.state;
  ++w_.met[fmt::format("{} by {}", rollout::phase_name(one.outcome), by ? "the controller" : "an operator")];
  if (one.outcome == phase::rolled_back)
    ++w_.met[fmt::format("effect {} rolled back", static_cast<int>(one.does))];
  if (stored->shown.reason.starts_with("it was on hold")) ++w_.met["hold ends"];
  if (w_.tracing) fmt::print("{:>9} rollout {} ends: {}\n", w_.now(), one.id, stored->shown.reason);
  const bool passes = one.outcome == phase::promoted || one.outcome == phase::accepted;
  if (one.outcome == phase::promoted) {
    promoted_at_ = view.revision();
    check_promotion(one);
  }
  if (gentle && !passes && one.does == effect::none)
    violate("gentle", one, "has failed without a fault: " + stored->shown.reason);
  if (!by) return;
  const bool unchecked = one.outcome == phase::accepted && !stored->shown.reason.empty();
  check_fence(one, *by, passes && !unchecked);
  if (!passes || unchecked) return;
  if (one.attempts.empty() || (one.attempts.back().index == 0) != one.planned.trial_only)
    violate("evidence", one, "has passed without a stage");
  if (one.planned.trial_only) return check_trial(one);
  // A supervisor restarts each victim, so its machine has failed every try.
  if (calm && one.planned.tolerance == 0 && !one.victims.empty())
    violate("evidence", one, "was promoted although it has ended a process");
  check_bake(one, *by);
  check_coverage(one, true);
}

// --- invariant 4

void rollout_oracle::check_promotion(const intended_change& one) const {
  const std::uint64_t now = w_.cluster.revision();
  if (one.planned.trial_only) violate("atomic", one, "was only a trial");
  const truth::effects made = w_.cluster.between(now - 1, now, "/");
  if (made.size() != one.keys.size()) violate("atomic", one, "has not changed exactly its keys");
  for (const auto& [key, value] : one.keys) {
    const auto written = made.find({now, key});
    if (written == made.end() || written->second.value != value)
      violate("atomic", one, "has not written " + key);
    if (revision_of(key, now - 1) != one.bases.at(key))
      violate("atomic", one, "has replaced a later write of " + key);
  }
  if (w_.cluster.comment_of(now) != fmt::format("change {}", one.serial) && !one.planned.forced)
    violate("atomic", one, "lacks its starter's note");
  if (one.keys.size() > 1) ++w_.met["several keys promoted"];
}

void rollout_oracle::check_fence(intended_change& one, const proposer& by, bool passes) {
  if (by.term < one.term) violate("fence", one, "has obeyed a deposed leader");
  if (passes && by.term != one.term)
    violate("fence", one, "has advanced before its leader fenced the last one");
  if (one.term != 0 && by.term != one.term) ++w_.met["new leader continues"];
  one.term = by.term;
}

// --- invariants 5 and 6

void rollout_oracle::check_trial(const intended_change& one) const {
  const stage_attempt& attempt = one.attempts.back();
  for (const rollout::cohort_group& group : attempt.chosen.groups)
    for (const fleet::process_id id : group.processes) {
      const process_life& life = lives.at(id);
      const bool fatal = one.does == effect::crashes_check && one.only.value_or(life.runs) == life.runs;
      if (life.revision < attempt.revision ||
          (follows_a_key(life, one) && (fatal || refuses(life.runs, one.does))))
        violate("evidence", one, "has passed a trial that " + life.of->address + " did not accept");
    }
}

void rollout_oracle::check_bake(const intended_change& one, const proposer& by) const {
  const stage_attempt& attempt = one.attempts.back();
  if (one.pauses_at(attempt.index)) {
    if (!one.continued.contains(attempt.index)) violate("evidence", one, "has passed a pause by itself");
    return void(++w_.met["pause ends"]);
  }
  if (w_.now() - std::max(attempt.began, by.elected) < shortest_bake(one))
    violate("evidence", one, "has passed a stage that its leader has not watched for a whole bake");
  std::size_t size = 0, vouching = 0;
  for (const rollout::cohort_group& group : attempt.chosen.groups) {
    const std::size_t tolerated = size_of(group) * one.planned.tolerance / rollout::whole_fleet;
    std::size_t witnesses = 0, against = 0;
    for (const fleet::process_id id : group.processes) {
      const process_life& life = lives.at(id);
      const testimony said = testimony_of(life, one, w_.now());
      witnesses += said == testimony::witness ? 1 : 0;
      against += said == testimony::against ? 1 : 0;
      if (against > tolerated)
        violate("evidence", one, "has passed a stage although " + life.of->address + " was silent or harmed");
    }
    if (witnesses == 0)
      violate("evidence", one, "has passed a stage that no process of a catalog came through");
    if (against != 0) ++w_.met["failure tolerated"];
    size += size_of(group);
    // A job holds no place in a stage.
    for (const fleet::process_id id : group.processes)
      if (testimony_of(lives.at(id), one, w_.now()) == testimony::excused && is_job(*this, lives.at(id)))
        --size;
    vouching += witnesses + tolerated;
  }
  if (2 * vouching <= size) violate("evidence", one, "has passed a stage that half of its cohort had left");
}

void rollout_oracle::check_cohort(const intended_change& one, const proposer& by) const {
  const stage_attempt& attempt = one.attempts.back();
  if (w_.tracing)
    fmt::print("{:>9} rollout {} begins stage {} at revision {}\n", w_.now(), one.id, attempt.index,
               attempt.revision);
  if (!has_true_departures(one, lives))
    violate("evidence", one, "counts departures that its cohort never had");
  check_coverage(one, attempt.chosen.rule.share == rollout::whole_fleet);
  if (one.planned.trial_only || attempt.chosen.rule.share == rollout::whole_fleet) return;
  std::set<const process*> voters;
  for (const intended_change& other : changes) {
    if (!other.is_running() || other.planned.trial_only || other.attempts.empty()) continue;
    const rollout::cohort_rule& rule = other.attempts.back().chosen.rule;
    for (const fleet::process_id id : rule.named) {
      const process_life& life = lives.at(id);
      if (!life.is_member || life.left || rule.share == rollout::whole_fleet) continue;
      if (&other == &one && life.of == by.leader) violate("majority", one, "has made the leader a canary");
      if (&other == &one) ++w_.met["member is a canary"];
      voters.insert(life.of);
    }
  }
  if (voters.size() > (w_.members.size() - 1) / 2)
    violate("majority", one, "exposes a voter that the majority needs");
}

// In a gentle world the leader knows each reader that has run for a while. Its catalog must have a canary in
// each stage but that of a label, and the reader itself must be in the last one.
void rollout_oracle::check_coverage(const intended_change& one, bool whole_fleet) const {
  const stage_attempt& attempt = one.attempts.back();
  const auto has_label = [](const rollout::stage& s) { return !s.label.empty(); };
  const std::vector<rollout::stage>& stages = one.planned.stages;
  const auto reached = stages.begin() + std::min<std::ptrdiff_t>(attempt.index, std::ssize(stages));
  if (!gentle || (!whole_fleet && std::any_of(stages.begin(), reached, has_label))) return;
  std::set<build> covered;
  for (const rollout::cohort_group& group : attempt.chosen.groups)
    if (!group.processes.empty()) covered.insert(lives.at(group.processes.front()).runs);
  for (const auto& [id, life] : lives) {
    if (life.is_member || life.ended || !follows_a_key(life, one)) continue;
    if (life.fresh_since.value_or(attempt.began) + 6 * second > attempt.began) continue;
    if (whole_fleet ? !lists(attempt, id) : !covered.contains(life.runs))
      violate("coverage", one, "has left out " + life.of->address);
  }
}

void rollout_oracle::on_death(const process_life& life, intended_change& by) {
  const bool is_first = by.victims.insert(life.of).second;
  if (by.does == effect::crashes_check && tried_by_hand_.contains({life.id, std::to_string(by.value())}))
    return;
  const stage_attempt* const attempt = attempt_at(by, life.revision);
  if (attempt == nullptr) violate("containment", by, "has killed a process before its trial");
  const bool is_orderly = ends_in_order(by.does);
  // An operator who tolerates the loss of one machine lets the value reach that machine again.
  const bool is_tolerated =
      by.only_on != nullptr &&
      by.planned.tolerance * std::size(static_cast<rollout_world&>(w_).hosts) >= rollout::whole_fleet;
  if (is_orderly && !is_tolerated && ++by.deaths[{life.of, attempt->index}] > rollout::max_tries)
    violate("containment", by, "has ended " + life.of->address + " four times in one stage");
  if (!is_orderly && !is_first && !is_tolerated &&
      !has_died_unseen(static_cast<rollout_world&>(w_), life, by))
    violate("containment", by, "has killed " + life.of->address + " twice");
  ++w_.met[life.is_member ? "value kills a member" : "value kills a reader"];
  if (by.only || by.only_on) return;
  const auto tries_it = [&](const stage_attempt& a) {
    return a.index != 0 || by.does == effect::crashes_check;
  };
  const std::uint32_t index = std::find_if(by.attempts.begin(), by.attempts.end(), tries_it)->index;
  if (attempt->index != index) violate("containment", by, "has killed beyond its first stage");
  // A count may be exceeded only to give each of the three catalogs a canary.
  const rollout::stage asked = index == 0 ? rollout::stage{rollout::stage_kind::count, 1}
                               : index <= by.planned.stages.size() ? by.planned.stages[index - 1]
                                                                   : rollout::stage{};
  if (asked.kind == rollout::stage_kind::count &&
      by.victims.size() > (asked.amount + 2) * (is_orderly ? rollout::max_tries : 1))
    violate("containment", by, "has killed more processes than its first stage has");
}

void rollout_oracle::check_leases() const {
  for (const auto& [id, life] : lives)
    for (const episode& e : life.episodes) {
      const intended_change& one = changes.at(static_cast<std::size_t>(e.serial) - 1);
      if (e.until || one.is_running() || one.outcome == phase::promoted) continue;
      if (w_.now() > std::max(one.ended + 30 * second, life.of->frozen_until + ms))
        violate("lease", one, "is still used by " + life.of->address + " 30 s after its end");
    }
}

// --- invariant 3

bool rollout_oracle::is_candidate(int value, const process_life& life) {
  if (value < 100) return false;
  const intended_change& one = change_of(value / 100);
  return one.id != 0 && (one.outcome != phase::promoted || life.revision < one.ended_revision);
}

std::optional<int> rollout_oracle::expected(build of, const std::string& key, std::uint64_t revision) const {
  const std::span<const truth::effect> past = w_.cluster.past_of(key, revision);
  const auto declared = declared_.find(key);
  for (std::size_t back = 0; back <= 4; ++back) {
    if (back == past.size()) return 0;
    const truth::effect& then = past[past.size() - 1 - back];
    if (!then.value) return 0;
    int value = 0;
    const char* const end = then.value->data() + then.value->size();
    if (std::from_chars(then.value->data(), end, value).ptr == end && value >= 0 &&
        !refuses(of, effect_in(value)))
      return value;
    if (declared == declared_.end() || declared->second > then.revision) break;
  }
  return std::nullopt;
}

void rollout_oracle::check_candidate(const process_life& life, const intended_change& one) const {
  const auto wrong = [&](const char* invariant, const char* how) {
    violate(invariant, one,
            fmt::format("is used by {} at revision {}, {}", life.of->address, life.revision, how));
  };
  const stage_attempt* const attempt = attempt_at(one, life.revision);
  if (attempt == nullptr || attempt->index == 0) return wrong("containment", "before its first stage");
  if (!one.is_running() && life.revision >= one.ended_revision) wrong("lease", "after its end");
  if (life.started > attempt->began) wrong("containment", "which has started within the stage");
  const rollout::cohort_rule& rule = attempt->chosen.rule;
  const bool by_rule = !life.is_member || rule.share == rollout::whole_fleet;
  if (!rule.names(life.id) && !(by_rule && rule.matches(one.id, life.id, life.labels)))
    wrong(life.is_member ? "majority" : "containment", "which is not in the cohort");
  for (const auto& [key, base] : one.bases)
    if ((key == key_of(life.runs, 0) || key == key_of(life.runs, 1)) &&
        revision_of(key, life.revision) != base)
      wrong("agreement", "although a key has changed");
}

void rollout_oracle::check_values(const process_life& life, bool fresh) {
  for (std::size_t slot = 0; slot < slots; ++slot) {
    const std::string key = key_of(life.runs, slot);
    std::optional<int> wanted = fresh ? expected(life.runs, key, life.revision) : std::nullopt;
    const std::span<const truth::effect> past = w_.cluster.past_of(key, life.revision);
    if (wanted && !past.empty() && past.back().value.value_or("0") != std::to_string(*wanted))
      ++w_.met[life.started > w_.cluster.committed(past.back().revision) ? "last known good after a start"
                                                                         : "last known good"];
    for (const episode& e : life.episodes) {
      if (e.until) continue;
      const intended_change& one = change_of(e.serial);
      if (slot == 0) check_candidate(life, one);
      if (const auto own = one.keys.find(key); own != one.keys.end()) wanted = own->second ? one.value() : 0;
    }
    if (slot == 1 && life.overrides) wanted = overriding_value;
    if (wanted.value_or(life.values[slot]) != life.values[slot])
      throw broken("agreement", fmt::format("{} has {} for {} at revision {}, not {}", life.of->address,
                                            life.values[slot], key, life.revision, wanted.value_or(0)));
  }
}

// --- invariant 7

void rollout_oracle::check_table(const std::string& member, const fleet::table& rows) const {
  rows.for_each([&](const fleet::known_process& known) {
    const fleet::process_row& row = *known.row;
    const auto life = lives.find(row.id);
    if (life == lives.end() || row.sequence > life->second.rows.size() ||
        row != life->second.rows[row.sequence - 1] || (known.state == fleet::presence::left) != row.left)
      throw broken("rows", fmt::format("{} has a row that {} never had", member, row.name));
    return true;
  });
}

std::string rollout_oracle::difference_of(const fleet::table& rows) const {
  for (const auto& [id, life] : lives) {
    const fleet::known_process* const known = rows.find(id);
    const bool live = known != nullptr && known->state == fleet::presence::live;
    if (life.ended ? live : !live || known->silent || *known->row != life.rows.back())
      return fmt::format("is wrong about {}, which has {}", life.of->address,
                         life.ended ? "ended" : "not ended");
  }
  return "";
}

}  // namespace readers_sim
