#pragma once

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/rollout/cohorts.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/store.hpp"

namespace confman::detail::rollout {

[[nodiscard]] inline std::uint64_t started_with(const map_view& view, std::uint64_t token) {
  std::uint64_t id = 0;
  for (const std::string_view prefix : {running_prefix, outcome_prefix, trial_outcome_prefix})
    scan_system(view, prefix, [&](const record& found) {
      if (token != 0 && decode_record<std::uint64_t>(found.value()) == token) id = id_in(found.key());
      return id == 0;
    });
  return id;
}

class starter {
 public:
  starter(const surroundings& at, plan complete, std::uint64_t token) : at_(at) {
    const record* const counter = find_system(at.view, counter_key);
    // Every start writes the counter, so two starts cannot both take a key, an id or the last place.
    expect_system(write_, counter_key, counter ? counter->modify_revision() : 0);
    shown_.id = 1 + decode_record<std::uint64_t>(counter ? counter->value() : std::string_view()).value_or(0);
    put_system(write_, counter_key, encode_record(shown_.id));
    shown_.planned = std::move(complete);
    shown_.started_at = shown_.changed_at = at.wall_time;
    made_.stored.token = token;
    made_.stored.cluster = at.cluster.cluster;
    made_.stored.timeline = at.cluster.timeline;
  }

  result<start> run(std::string_view items) && {
    if (failure bad = read(items)) return bad;
    if (failure bad = check_sizes()) return bad;
    const bool trial = shown_.planned.trial_only;
    list_changes();
    if (payload_.candidates.empty() && trial) return finish(phase::accepted, "");
    if (failure bad = trial ? failure() : check_rivals()) return bad;
    if (payload_.candidates.empty() && payload_.undeclared.empty()) {
      add_expectations(write_, payload_);
      return finish(phase::promoted, "the keys have these values already");
    }
    if (failure bad = check_room()) return bad;
    if (trial && at_.cluster.complete) {
      const choice first = choose_cohort(at_, made_, 0, {});
      if (first.available + first.returning == 0) return finish(phase::accepted, unchecked_text);
    }
    if (failure bad = trial ? failure() : check_canaries()) return bad;
    if (trial) payload_.expectations = {};
    if (!trial) add_expectations(write_, payload_);
    // This expectation makes a full map refuse the start.
    const std::string first_key = candidate_key(shown_, payload_.candidates.front().key);
    if (!find_system(at_.view, first_key)) expect_system(write_, first_key, 0);
    add_candidates(write_, made_.stored, payload_);
    put_system(write_, record_key(running_prefix, shown_.id), encode_record(made_.stored));
    put_system(write_, record_key(payload_prefix, shown_.id), encode_record(payload_));
    return seal();
  }

 private:
  [[nodiscard]] static failure refusal(std::string text) { return {errc::bad_option, std::move(text)}; }
  [[nodiscard]] static std::string name(std::string_view key) { return detail::quoted(key, max_key_bytes); }

  result<start> finish(phase state, std::string_view reason) {
    shown_.state = state;
    shown_.reason = reason;
    add_outcome(write_, at_.view, made_.stored);
    return seal();
  }

  // A key may be left out only if it still has its new value when the start commits. These expectations come
  // last and take only the remaining room, so that unchanged keys never make a change too large.
  result<start> seal() {
    for (const stored_change& one : left_out_) {
      if (write_.size() >= max_transaction_items) break;
      if (write_.bytes() + 2 * max_key_bytes > max_transaction_bytes) break;
      write_.expect(one.key, one.base_revision);
    }
    if (failure bad = write_.problem()) return bad;
    return start{shown_.id, std::move(write_)};
  }

  failure read(std::string_view items) {
    if (const result<transaction> checked = transaction::decoded(items); !checked) return checked.error();
    transaction_item item;
    for (transaction_reader reader(items); reader.next(item);) {
      if (item.kind == item_kind::otherwise || item.kind == item_kind::owner)
        return refusal(
            "a rollout cannot have a second branch or ephemeral keys. Commit the transaction instead");
      if (item.expects()) append_item(expectations_, item);
    }
    payload_.expectations = expectations_;
    if (const auto key = changed_key(at_.view, payload_))
      return {errc::compare_failed,
              "the expectation about " + name(*key) + " does not hold. Read the key again, and retry"};
    const transaction_plan planned = plan_transaction(items, root_of(at_.view));
    if (planned.what != transaction_plan::verdict::applies)
      return refusal("the change has more than " + std::to_string(max_transaction_keys) + " keys. Split it");
    shown_.actor = planned.actor;
    shown_.comment = planned.comment;
    for (const auto& [key, value] : planned.changes) {
      const record* const found = at_.view.find(key);
      const stored_change next{key, value, found ? found->modify_revision() : 0};
      if (found ? value == found->value() : !value) {
        if (!shown_.planned.trial_only) left_out_.push_back(next);
        continue;
      }
      if (found && found->owner() != 0)
        return {errc::key_owned,
                name(key) +
                    " belongs to a lease, so a rollout cannot change it. Leave that key out of the change"};
      if (!at_.catalogs.settings_over(key).empty())
        payload_.candidates.push_back(next);
      else if (!shown_.planned.trial_only)
        payload_.undeclared.push_back(next);
    }
    drop_implied_expectations();
    return {};
  }

  [[nodiscard]] std::set<std::string_view> changing_keys() const {
    std::set<std::string_view> keys;
    for (const auto* const changes : {&payload_.candidates, &payload_.undeclared})
      for (const stored_change& one : *changes) keys.insert(one.key);
    return keys;
  }

  // A key's base revision implies every expectation about it that holds now.
  void drop_implied_expectations() {
    const std::set<std::string_view> keys = changing_keys();
    const std::string all = std::exchange(expectations_, {});
    transaction_item item;
    for (transaction_reader reader(all); reader.next(item);) {
      if (keys.contains(item.key)) continue;
      append_item(expectations_, item);
      ++expectation_count_;
    }
    payload_.expectations = expectations_;
  }

  [[nodiscard]] failure check_size(const std::vector<stored_change>& changes, change_limit used,
                                   change_limit limit, std::string_view what) const {
    used.keys += changes.size();
    for (const stored_change& one : changes) used.bytes += one.key.size() + one.value.value_or("").size();
    if (used.keys <= limit.keys && used.bytes <= limit.bytes) return {};
    const std::string count = used.keys == 1 ? "1 key" : std::to_string(used.keys) + " " + std::string(what);
    return refusal("the change has " + count + " with " + std::to_string(used.bytes) +
                   " bytes, but the limit is " + std::to_string(limit.keys) + " with " +
                   std::to_string(limit.bytes >> 10) + " KiB. Split it");
  }

  [[nodiscard]] failure check_sizes() const {
    if (shown_.planned.trial_only)
      return check_size(payload_.candidates, {}, trial_limit, "settings to check");
    if (failure bad = check_size(payload_.candidates, {}, candidate_limit, "settings to roll out"))
      return bad;
    const change_limit used{expectation_count_, expectations_.size()};
    return check_size(payload_.undeclared, used, undeclared_limit, "undeclared keys and expectations");
  }

  void list_changes() {
    constexpr std::size_t shown_bytes = 128;
    for (const auto* const changes : {&payload_.candidates, &payload_.undeclared})
      for (const stored_change& one : *changes) {
        if (shown_.changes.size() == candidate_limit.keys) {
          ++shown_.more_changes;
          continue;
        }
        key_change& listed =
            shown_.changes.emplace_back(key_change{std::string(one.key), {}, one.base_revision});
        if (!one.value) continue;
        if (at_.catalogs.is_secret(one.key))
          listed.value = secret_text;
        else if (changes == &payload_.undeclared)  // Nobody has said whether it is a secret.
          listed.value = "(not shown)";
        else
          listed.value = one_line(std::string(*one.value), shown_bytes);
      }
  }

  // The keys that are left out count too, because the other rollout would take their wanted values away.
  [[nodiscard]] failure check_rivals() const {
    std::set<std::string_view> keys = changing_keys();
    for (const stored_change& one : left_out_) keys.insert(one.key);
    for (const running_rollout& other : load_all_running(at_.view)) {
      if (other.stored.shown.planned.trial_only) continue;
      const std::string id = std::to_string(other.stored.shown.id);
      for (const auto* const changes : {&other.payload.candidates, &other.payload.undeclared})
        for (const stored_change& one : *changes)
          if (keys.contains(one.key))
            return refusal(name(one.key) + " is in rollout " + id +
                           ". Wait for its end, or run: confman rollout abort " + id);
    }
    return {};
  }

  [[nodiscard]] failure check_room() const {
    const bool trial = shown_.planned.trial_only;
    std::size_t running = 0;
    for (const running_rollout& other : load_all_running(at_.view))
      if (other.stored.shown.planned.trial_only == trial) ++running;
    if (running < max_running) return {};
    // A client would repeat a request that is `busy` until its deadline. Only trials end that soon.
    return {trial ? errc::busy : errc::bad_option,
            std::to_string(running) + (trial ? " trials" : " rollouts") +
                " are running, which is the limit. Try again when one has ended"};
  }

  // Voters that are absent or exposed only for now are no reason to refuse: the controller waits for them.
  [[nodiscard]] failure check_canaries() const {
    const std::string undeclared =
        "no running process follows a key that would change, so a rollout would test "
        "nothing. Write the change without stages";
    if (payload_.candidates.empty()) return refusal(undeclared);
    // Rows that do not bind never count, so it does not matter whether they had room.
    if (const fleet::subtree_summary rows = at_.rows.summary(); rows.exceeded && rows.partial)
      return refusal(
          "the fleet has more processes than a member can track, so a rollout cannot watch them. Write the "
          "change without stages (--now, or now=1 over HTTP)");
    if (!at_.cluster.complete) return {};
    const std::vector<stage>& stages = shown_.planned.stages;
    const choice first = choose_cohort(at_, made_, 1, {});
    if (first.available + first.returning == 0) return refusal(undeclared);
    if (shown_.planned.forced) return {};
    for (const stage& one : stages)
      if (one.kind == stage_kind::label && !one.is_pause() && !has_label({one.label, one.value}))
        return refusal("no running process of these settings has the label " + stage_text(one) +
                       ". `confman fleet --all` lists the labels");
    if (!first.chosen.groups.empty() || first.returning != 0 || awaits_a_voter()) return {};
    return refusal(
        "no canary is safe, because only the leader or voters that the majority needs have these settings. "
        "Add a reader or more members, or write the change without stages (--now, or now=1 over HTTP)");
  }

  template <class Test>
  [[nodiscard]] bool any_declarer(Test&& test) const {
    bool found = false;
    at_.rows.for_each([&](const fleet::known_process& p) {
      if (!test(p)) return true;
      for (const stored_change& one : payload_.candidates)
        found = found || (p.speaks_for(one.key) && at_.catalogs.declares(p.row->catalog, one.key));
      return !found;
    });
    return found;
  }

  [[nodiscard]] bool has_label(const fleet::label& wanted) const {
    return any_declarer([&wanted](const fleet::known_process& p) {
      if (p.state == fleet::presence::left || p.state == fleet::presence::lost) return false;
      return std::find(p.row->labels.begin(), p.row->labels.end(), wanted) != p.row->labels.end();
    });
  }

  // Returns whether a voter that could be a canary seems to be restarting.
  [[nodiscard]] bool awaits_a_voter() const {
    return spare_voters(at_.cluster) != 0 && any_declarer([this](const fleet::known_process& p) {
             if (p.row->member == 0 || p.row->member == at_.cluster.leader) return false;
             return p.state == fleet::presence::left && at_.now - p.absent_since < fleet::lost_after;
           });
  }

  const surroundings& at_;
  running_rollout made_;
  status& shown_ = made_.stored.shown;
  payload_record& payload_ = made_.payload;
  std::vector<stored_change> left_out_;  // These keys have their new values already.
  std::string expectations_;
  std::size_t expectation_count_ = 0;
  transaction write_;
};

CONFMAN_DECL result<start> start_rollout(const surroundings& at, std::string_view items, const plan& asked,
                                         std::uint64_t token) {
  if (const std::uint64_t id = started_with(at.view, token)) return start{id, {}};
  result<plan> complete = complete_plan(asked);
  if (!complete) return complete.error();
  return starter(at, std::move(*complete), token).run(items);
}

}  // namespace confman::detail::rollout
