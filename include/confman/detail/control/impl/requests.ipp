// These handlers authorize and answer the requests of messages.hpp. A client may repeat any of them.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/forced_note.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/rollout/store.hpp"

namespace confman::detail::control {

// A call runs its handler on a fresh moment until that returns an answer. A handler that returns a
// transaction runs again after the commit, so it decides from the map alone whether its work is done.
class member_control::call : public std::enable_shared_from_this<call> {
 public:
  call(member_control& home, request asked, rights who, handler done)
      : home_(home), asked_(std::move(asked)), who_(std::move(who)), done_(std::move(done)) {}

  void start() {
    // These work without a leader, because they are needed most when the cluster is in trouble.
    const auto* const summary = std::get_if<summarize_fleet>(&asked_);
    if (is<list_catalogs>() || is<get_catalog>() || is<list_secrets>() || is<list_processes>() ||
        (summary != nullptr && summary->revision == 0))
      return run();
    home_.owner_.barrier(summary != nullptr ? summary->revision : 0,
                         home_.guarded([self = shared_from_this()](const failure& failed, std::uint64_t) {
                           failed ? self->done_(failed) : self->run();
                         }));
  }

 private:
  friend member_control;
  struct pending {};  // The handler runs again after the next change, or after rollout::step_interval.
  using outcome = std::variant<failure, answer, transaction, pending>;
  // The leader ends an unanswered trial sooner. This limit applies if there is no leader.
  static constexpr std::chrono::seconds longest_trial{15};
  static constexpr int max_conflicts = 16;

  template <class Request>
  [[nodiscard]] bool is() const noexcept {
    return std::holds_alternative<Request>(asked_);
  }

  void run() {
    outcome next = std::visit([this](const auto& r) { return handle(r, moment(home_)); }, asked_);
    if (auto* const failed = std::get_if<failure>(&next)) return fail(std::move(*failed));
    if (auto* const whole = std::get_if<answer>(&next)) return done_(std::move(*whole));
    if (std::holds_alternative<pending>(next)) {
      home_.next_work_ = std::min(home_.next_work_, home_.owner_.now() + rollout::step_interval);
      return home_.waiting_.push_back(shared_from_this());
    }
    auto then = home_.guarded([self = shared_from_this()](const failure& failed, std::uint64_t revision) {
      self->home_.on_change();
      if (!failed) self->written_ = revision;
      if (self->runs_trials()) {
        self->home_.starts_trial_ = false;
        // The trial's own outcome may be unknown, but no key has changed.
        if (failed && failed.code != errc::compare_failed)
          self->give_up_trials(failed.code == errc::outcome_unknown
                                   ? "the cluster did not start the trial in time"
                                   : failed.what);
        return self->run();
      }
      if (failed && failed.code != errc::compare_failed) return self->fail(failed);
      if (failed && ++self->conflicts_ > max_conflicts)
        return self->fail(failure(errc::busy, "other changes kept interfering with the request: try again"));
      self->run();
    });
    home_.owner_.commit(std::get<transaction>(next), std::move(then));
  }

  // Any error but outcome_unknown would say that nothing was changed.
  void fail(failure why) {
    if (raises_format_ && why.code == errc::format_unsupported)
      why.what = "a leader of an earlier release would skip the pause: " + why.what;
    if (written_ != 0) why = {errc::outcome_unknown, "only a part of the request may be done: " + why.what};
    done_(std::move(why));
  }

  [[nodiscard]] failure denied(const std::string& what, const std::string& permission) const {
    return denial(who_.role, what, permission);
  }
  [[nodiscard]] static failure not_upgraded() {
    return {
        errc::format_unsupported,
        "the cluster's format cannot store catalogs, rollouts or durable history yet: run `confman upgrade`"};
  }
  [[nodiscard]] static failure incomplete() {
    return {errc::busy, "this member has not heard from all processes yet: try again in a few seconds"};
  }
  [[nodiscard]] static bool knows_fleet(const moment& m) noexcept {
    return !m.upgraded || m.cluster.complete;
  }

  // --- Catalogs

  [[nodiscard]] std::map<fleet::catalog_hash, std::uint32_t> live_processes() const {
    std::map<fleet::catalog_hash, std::uint32_t> counts;
    home_.rows_.for_each([&counts](const fleet::known_process& process) {
      if (process.state == fleet::presence::live) ++counts[process.row->catalog];
      return true;
    });
    return counts;
  }

  [[nodiscard]] failure may_declare(const program_catalog& content) const {
    if (who_.administer) return {};
    if (!who_.declare) return denied("add or forget catalogs", "declare");
    if (!lies_under(content, who_.declare_below))
      return denied("declare keys outside " + detail::quoted(who_.declare_below), "declare_below");
    for (const setting_declaration& one : content.settings)
      if (!who_.may_read(one.key))
        return denied("declare " + detail::quoted(one.key) + ", which it may not read", "read");
    for (const std::string& directory : content.closed)
      if (!who_.may_read(directory))
        return denied("close " + detail::quoted(directory) + ", which it may not read", "read");
    return {};
  }

  outcome handle(const list_catalogs&, const moment& m) const {
    catalog_list list{.upgraded = m.upgraded, .complete = knows_fleet(m)};
    std::map<fleet::catalog_hash, std::uint32_t> counts = live_processes();
    for (const catalog::entry& one : m.catalogs->entries())
      list.catalogs.push_back(
          {one.hash, one.content->program, one.content->version, one.pinned, one.binding, counts[one.hash]});
    return answer(std::move(list));
  }

  outcome handle(const get_catalog& r, const moment& m) const {
    const catalog::entry* const stored = m.catalogs->find(r.hash);
    if (stored == nullptr)
      return failure(errc::bad_option, "the catalog is no longer stored: list them again");
    program_catalog shown = *stored->content;
    std::erase_if(shown.settings, [this](const setting_declaration& one) { return !who_.may_read(one.key); });
    std::erase_if(shown.closed, [this](const std::string& directory) { return !who_.may_read(directory); });
    // Another version of the program may have declared the key as a secret.
    for (setting_declaration& one : shown.settings) one.secret = one.secret || m.catalogs->is_secret(one.key);
    return answer(catalog_text{catalog_json(shown)});
  }

  outcome handle(const list_secrets& r, const moment& m) const {
    key_names names;
    const auto add = [&](std::string_view key) {
      const bool above = r.prefix.starts_with(key) && r.prefix[key.size()] == '/';
      if (above || (key.starts_with(r.prefix) && who_.may_read(key))) names.keys.emplace_back(key);
    };
    const auto& declared = m.catalogs->keys();
    const auto add_declared = [&](const auto& one) {
      if (one.second.secret) add(one.first);
      if (one.second.strict && !names.keys.empty() && names.keys.back() == one.first)
        names.strict.emplace_back(one.first);
    };
    // A password does not become public because its program has been retired.
    const auto add_retired = [&](const record& mark) {
      if (mark.value() != declared_secret) return true;
      if (const std::string key = plain_key(mark.key()); !declared.contains(key)) add(key);
      return true;
    };
    const std::string prefix = r.prefix.empty() ? "/" : r.prefix;
    if (!is_valid_key(prefix)) return answer(std::move(names));
    for (std::size_t slash = prefix.find('/', 1); slash != prefix.npos; slash = prefix.find('/', slash + 1)) {
      const std::string above = prefix.substr(0, slash);
      if (const auto found = declared.find(above); found != declared.end()) add_declared(*found);
      if (const record* const mark = find_system(m.map, system_key(key_tag::declared, above)))
        add_retired(*mark);
    }
    for (auto at = declared.lower_bound(prefix); at != declared.end() && at->first.starts_with(prefix); ++at)
      add_declared(*at);
    scan_system(m.map, system_key(key_tag::declared, prefix), add_retired);
    return answer(std::move(names));
  }

  outcome handle(const list_erased& r, const moment& m) const {
    if (failure wrong = validate_key(r.directory)) return wrong;
    std::set<std::string> erased;
    for (const key_tag tag : {key_tag::history, key_tag::last_good})
      scan_system(m.map, system_key(tag, r.directory), [&](const record& version) {
        if (std::string key = plain_key(version.key()); m.map.find(key) == nullptr && who_.may_read(key))
          erased.insert(std::move(key));
        return erased.size() <= max_transaction_keys;
      });
    if (erased.size() > max_transaction_keys)
      return failure(errc::value_too_large, "too many keys have been erased below " +
                                                detail::quoted(r.directory) + ": name a smaller directory");
    return answer(key_names{{erased.begin(), erased.end()}});
  }

  outcome handle(const add_catalog& r, const moment& m) const {
    result<catalog::entry> parsed = catalog::parse_entry(r.json);
    if (!parsed) return parsed.error();
    if (failure refused = may_declare(*parsed->content)) return refused;
    if (!m.upgraded) return not_upgraded();
    // The pin may end at once, if a process has this catalog.
    if (written_ != 0) return answer(control::done{written_});
    parsed->pinned = true;
    result<std::optional<transaction>> step = home_.store_.publish(m.map, *parsed);
    if (!step) return step.error();
    std::optional<transaction>& write = *step;
    if (write) return std::move(*write);
    return answer(control::done{m.map.revision()});
  }

  outcome handle(const forget_catalogs& r, const moment& m) const {
    if (!m.upgraded) return not_upgraded();
    const std::map<fleet::catalog_hash, std::uint32_t> counts = live_processes();
    fleet::catalog_hash next = 0;
    for (const catalog::entry& one : m.catalogs->entries()) {
      const bool is_meant =
          r.version.empty() || r.version == one.content->version || r.version == catalog::digits_of(one.hash);
      if (one.content->program != r.program || !is_meant) continue;
      if (failure refused = may_declare(*one.content)) return refused;
      if (counts.contains(one.hash))
        return failure(
            errc::bad_option,
            one.content->title() +
                " is still running, and would publish its catalog again: stop its "
                "processes first, or name another version or a hash from `confman settings catalogs`");
      next = one.hash;
    }
    if (next != 0 && !knows_fleet(m)) return incomplete();
    if (std::optional<transaction> write = home_.store_.erase(m.map, next)) return std::move(*write);
    return answer(control::done{written_});
  }

  // --- Validation

  // Returns the transaction with the caller as its actor, if the caller may commit it.
  [[nodiscard]] result<transaction> authorized(std::string_view items) const {
    result<transaction> decoded = transaction::decoded(items, who_.actor);
    transaction_item item;
    for (transaction_reader reader(items); decoded && reader.next(item);) {
      if (item.describes() || item.kind == item_kind::otherwise) continue;
      const std::string needed = item.expects() ? "read" : "write";
      if (item.expects() ? !who_.may_read(item.key) : !who_.may_write(item.key))
        return denied(needed + " " + detail::quoted(item.key), needed);
    }
    return decoded;
  }

  outcome handle(const check_change& r, const moment& m) const {
    if (const result<transaction> t = authorized(r.items); !t) return t.error();
    catalog::verdict found = check_for(who_, *m.catalogs, r.items, m.map,
                                       {.allow_staged = r.skipped != skipped_checks::none, .warnings = true});
    if (r.skipped == skipped_checks::all)
      if (failure refused = may_force(who_, *m.catalogs, found)) return refused;
    verdict whole{.declared = std::move(found.declared)};
    if (r.skipped == skipped_checks::all) return answer(std::move(whole));
    whole.needs_trial = found.needs_trial;
    fleet_summary guards;
    describe_unguarded(m.at, {}, guards);
    add_catalog_problems(m, guards.problems);
    for (auto* const texts : {&guards.violations, &guards.remarks, &guards.problems})
      for (std::string& text : *texts) whole.warnings.push_back({{}, std::move(text)});
    whole.unlisted = static_cast<std::uint32_t>(found.unlisted);
    for (catalog::finding& one : found.refusals)
      whole.refusals.push_back({std::move(one.key), std::move(one.message)});
    for (catalog::finding& one : found.warnings)
      whole.warnings.push_back({std::move(one.key), std::move(one.message)});
    return answer(std::move(whole));
  }

  void plan_trials(std::string_view items, const moment& m) {
    trial_ = {{}, m.at.now + longest_trial};
    const catalog::verdict found = check_for({}, *m.catalogs, items, m.map, {.allow_staged = true});
    const auto keys_below = [&m](const std::string& directory) {
      std::vector<std::string> keys;
      m.map.for_each_prefix(directory, [&keys](const record& one) {
        keys.emplace_back(one.key());
        return keys.size() <= max_transaction_lookups;
      });
      return keys;
    };
    if (!found.needs_trial || !m.upgraded) return;
    for (const branch_values& values : branches_of(items, keys_below))
      for (transaction& one : trials_of(values, found.declared)) trial_->waiting.push_back(std::move(one));
  }

  void give_up_trials(std::string why) {
    trial_->found = {.warnings = {{{}, std::move(why)}}, .needs_trial = true};
    trial_->waiting.clear();
    written_ = 0;
  }

  // Runs the planned trials in turn. Returns nothing when trial_->found is final.
  std::optional<outcome> step_trials(const moment& m) {
    if (!trial_->waiting.empty() && written_ != 0) {
      std::optional<rollout::status> now = rollout::read_status(m.at, started_);
      if (now && !rollout::has_ended(now->state) && m.at.now < trial_->deadline) return pending();
      if (!now || !rollout::has_ended(now->state))
        return give_up_trials("the trial did not end in time"), std::nullopt;
      (void)redact(*now);
      finding said{now->changes.size() == 1 ? now->changes.front().key : std::string(),
                   std::move(now->reason)};
      trial_->waiting.pop_back();
      written_ = 0;
      if (now->state == rollout::phase::refused) {
        trial_->found = {.refusals = {std::move(said)}};
        trial_->waiting.clear();
      } else if (now->state != rollout::phase::accepted) {
        give_up_trials(std::move(said.message));
      } else if (!said.message.empty()) {
        trial_->found.warnings.push_back(std::move(said));
      }
    }
    if (trial_->waiting.empty()) return {};
    if (m.at.now >= trial_->deadline)
      return give_up_trials(m.cluster.complete ? "too many other trials were running" : incomplete().what),
             std::nullopt;
    // Each start expects the same counter, so concurrent ones would only conflict.
    if (home_.starts_trial_ || !m.cluster.complete) return pending();
    transaction next = trial_->waiting.back();
    if (!who_.actor.empty()) next.note(who_.actor, "");
    result<rollout::start> start = rollout::start_rollout(m.at, next.encoded(), {.trial_only = true}, 0);
    if (start.error().code == errc::busy) return pending();
    if (!start) return start.error();
    started_ = start->id;
    home_.starts_trial_ = true;
    return std::move(start->write).value_or(transaction());
  }
  [[nodiscard]] bool runs_trials() const noexcept { return trial_ && !trial_->waiting.empty(); }

  outcome handle(const try_change& r, const moment& m) {
    if (!trial_) {
      // A member's own transactions may have items that no client can send.
      if (who_.reads || who_.writes)
        if (const result<transaction> t = authorized(r.items); !t) return t.error();
      plan_trials(r.items, m);
    }
    if (std::optional<outcome> next = step_trials(m)) return *std::move(next);
    return answer(std::move(trial_->found));
  }

  // --- The fleet

  outcome handle(const summarize_fleet& r, const moment& m) const {
    // The caller waits for every process, so a missing row would pass for a success.
    if (r.revision != 0 && !knows_fleet(m)) return incomplete();
    fleet_summary summary{.upgraded = m.upgraded, .complete = knows_fleet(m)};
    count_processes(home_.rows_, *m.catalogs, summary);
    std::set<std::uint64_t> reporting;
    home_.rows_.for_each([&reporting](const fleet::known_process& process) {
      if (process.row->member != 0) reporting.insert(process.row->member);
      return true;
    });
    for (const node_id id : home_.owner_.status().members.ids())
      summary.unreported += reporting.contains(id.value()) ? 0u : 1u;
    const std::set<fleet::process_id> ended =
        r.absent_ms ? home_.silences_.ended_before(
                          m.at, std::chrono::milliseconds(std::min<std::uint64_t>(*r.absent_ms, 1ULL << 40)),
                          r.revision)
                    : std::set<fleet::process_id>();
    describe_keys(m.at, r, who_, summary, page_bytes, ended);
    describe_unguarded(m.at, r.keys, summary);
    describe_old_members(m, summary);
    if (r.only_problems) describe_unhealthy(m.at, summary);
    if (r.only_problems || r.absent_ms) describe_absent(m.at, ended, summary);
    if (home_.rows_.summary().exceeded)
      summary.problems.push_back("the fleet has more than " + std::to_string(fleet::max_rows) +
                                 " processes that report, so some are not counted");
    add_catalog_problems(m, summary.problems);
    return answer(std::move(summary));
  }

  // This is no violation, because the check between the restarts of an upgrade must pass.
  void describe_old_members(const moment& m, fleet_summary& into) const {
    const auto is_strict = [](const catalog::entry& one) { return one.binding && one.content->strict; };
    if (std::none_of(m.catalogs->entries().begin(), m.catalogs->entries().end(), is_strict)) return;
    for (const node_id id : home_.owner_.status().members.ids())
      if (!home_.owner_.knows_strict(id))
        into.remarks.push_back(
            "node " + std::to_string(id.value()) +
            " runs a release that ignores `strict` and catalogs above 256 KiB: upgrade it");
  }

  // Only the leader tries to store the catalogs of other processes, so only it knows why that fails.
  void add_catalog_problems(const moment& m, std::vector<std::string>& problems) const {
    std::map<fleet::catalog_hash, std::string> missing;
    home_.rows_.for_each([&](const fleet::known_process& process) {
      const fleet::catalog_hash hash = process.row->catalog;
      const auto rejected = home_.rejected_.find(hash);
      std::string why = rejected != home_.rejected_.end() ? rejected->second.why
                                                          : home_.missing_.problem_of(hash, m.at.now);
      if (!why.empty() && process.state == fleet::presence::live && !m.catalogs->find(hash))
        missing.emplace(hash, std::move(why));
      return missing.size() < max_names;
    });
    for (auto& [hash, why] : missing) problems.push_back(std::move(why));
  }

  outcome handle(const list_processes& r, const moment& m) const {
    if (!r.key.empty() && !who_.may_read(r.key)) return denied("read " + detail::quoted(r.key), "read");
    process_page page = describe_processes(m.at, r, who_);
    page.complete = knows_fleet(m);
    return answer(std::move(page));
  }

  // --- Rollouts

  // Removes what the caller may not read. Returns false if the rollout does not concern the caller.
  [[nodiscard]] bool redact(rollout::status& one) const {
    bool reads_all = true;
    for (rollout::key_change& change : one.changes) {
      if (who_.may_read(change.key)) continue;
      if (!who_.may_write(change.key)) return false;
      reads_all = false;
      if (change.value) change.value = "(hidden)";
    }
    // The reason may quote a value, which its starter knows.
    if (!reads_all && !one.reason.empty() && (who_.actor.empty() || who_.actor != one.actor))
      one.reason = "(hidden)";
    return true;
  }

  [[nodiscard]] outcome one_rollout(const moment& m, std::uint64_t id) const {
    std::optional<rollout::status> found = rollout::read_status(m.at, id);
    if (!found)
      return failure(errc::bad_option, "there is no rollout " + std::to_string(id) +
                                           ": `confman rollout` lists the recent ones");
    if (!redact(*found)) return denied("read the keys of rollout " + std::to_string(id), "read");
    return answer(rollout_list{{std::move(*found)}});
  }

  outcome handle(const list_rollouts& r, const moment& m) const {
    if (r.id != 0) return one_rollout(m, r.id);
    rollout_list list;
    std::size_t bytes = 0;
    for (rollout::status& one : rollout::read_all(m.at)) {
      if (!redact(one)) continue;
      const bool omitted = bytes >= page_bytes && rollout::has_ended(one.state);
      list.truncated = list.truncated || omitted;
      if (omitted) continue;
      bytes += encoded_size(one);
      list.rollouts.push_back(std::move(one));
    }
    return answer(std::move(list));
  }

  outcome handle(const start_rollout& r, const moment& m) {
    if (std::exchange(raises_format_, false)) written_ = 0;
    if (written_ != 0) return one_rollout(m, started_);
    result<transaction> change = authorized(r.items);
    if (change && r.planned.forced) change = with_forced_note(*change);
    if (!change) return change.error();
    if (!m.upgraded) return not_upgraded();
    const std::string items = change->encoded();
    result<rollout::start> start = rollout::start_rollout(m.at, items, r.planned, r.token);
    if (start && !start->write) return one_rollout(m, start->id);
    const catalog::verdict found = check_for(who_, *m.catalogs, items, m.map, {.allow_staged = true});
    if (failure refused = r.planned.forced ? may_force(who_, *m.catalogs, found) : found.as_failure())
      return refused;
    if (!m.cluster.complete) return incomplete();
    if (!start) return start.error();
    if (r.dry_run) return answer(rollout_list());
    const std::vector<rollout::stage>& stages = r.planned.stages;
    raises_format_ = written_format(m.map) < pause_format &&
                     std::find(stages.begin(), stages.end(), rollout::stage::pause()) != stages.end();
    if (raises_format_) return format_raise(pause_format);
    started_ = start->id;
    return std::move(start->write).value_or(transaction());
  }

  [[nodiscard]] failure may_steer(const moment& m, std::uint64_t id) const {
    for (const std::string& key : rollout::keys_of(m.map, id))
      if (!who_.may_write(key))
        return denied("write " + detail::quoted(key) + ", which the rollout changes", "write");
    return {};
  }

  outcome handle(const continue_rollout& r, const moment& m) const {
    if (failure refused = may_steer(m, r.id)) return refused;
    if (std::optional<transaction> write = rollout::continue_rollout(m.map, r.id, r.stage_index))
      return std::move(*write);
    return one_rollout(m, r.id);
  }

  outcome handle(const end_rollout& r, const moment& m) {
    if (failure refused = may_steer(m, r.id)) return refused;
    if (r.promote && !trial_) {
      const std::optional<std::string> items = rollout::untried_items(m.at, r.id);
      if (!items && m.cluster.leader == 0) return failure(errc::no_leader);
      if (!items) return pending();
      plan_trials(*items, m);
    }
    if (std::optional<outcome> next = r.promote ? step_trials(m) : std::nullopt) return *std::move(next);
    if (r.promote && !rollout::keys_of(m.map, r.id).empty())
      if (const failure refused = refusal_in(trial_->found))
        return failure(refused.code, "the rollout was not promoted: " + refused.what);
    const std::string& actor = who_.actor.empty() ? r.actor : who_.actor;
    std::optional<transaction> write =
        r.promote ? rollout::promote_rollout(m.at, r.id, actor) : rollout::abort_rollout(m.at, r.id, actor);
    if (write) return std::move(*write);
    return one_rollout(m, r.id);
  }

  // --- Administration

  outcome handle(const upgrade&, const moment& m) const {
    if (!who_.administer) return denied("upgrade the cluster", "administer");
    if (m.upgraded || written_ != 0)
      return answer(control::done{written_ != 0 ? written_ : m.map.revision()});
    return format_raise();
  }

  outcome handle(const control::purge_history& r, const moment& m) {
    if (!who_.administer) return denied("purge the history", "administer");
    if (!m.upgraded) return not_upgraded();
    if (before_purge_ && written_ != *before_purge_) return answer(control::done{written_});
    before_purge_.reset();
    transaction t;
    detail::purge_history(t, r.key);
    if (failure wrong = t.problem()) return wrong;
    if (std::optional<transaction> first = rollout::abort_superseded(m.at)) return std::move(*first);
    rollout::erase_outcomes(t, m.map, r.key);
    before_purge_ = written_;
    return t;
  }

  member_control& home_;
  const request asked_;
  const rights who_;
  const handler done_;
  std::uint64_t written_ = 0;                  // The last commit that succeeded has this revision.
  std::uint64_t started_ = 0;                  // The last transaction would start this rollout.
  std::optional<std::uint64_t> before_purge_;  // This was written_ when the purge was submitted.
  int conflicts_ = 0;
  bool raises_format_ = false;  // The last transaction only prepares the start of a rollout.
  struct trial_progress {
    std::vector<transaction> waiting;  // These remain to be tried, the last one first.
    instant deadline;
    verdict found{};
  };
  std::optional<trial_progress> trial_;
};

CONFMAN_DECL void member_control::resume_calls() {
  for (const std::shared_ptr<call>& one : std::exchange(waiting_, {})) one->run();
}

CONFMAN_DECL void member_control::handle(request asked, rights who, handler done) {
  std::make_shared<call>(*this, std::move(asked), std::move(who), std::move(done))->start();
}

}  // namespace confman::detail::control
