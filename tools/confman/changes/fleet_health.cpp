#include "changes/fleet_health.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "changes/fleet_views.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using control::value_source;

class fleet_examination {
 public:
  explicit fleet_examination(const survey& all)
      : all_(all), report_(all.fleet.get()), figures_(all.best().figures) {}

  std::vector<finding> run() {
    check("values", &fleet_examination::values, "no process refuses a value");
    check("splits", &fleet_examination::splits, "the processes use the same revision of each setting");
    check("strays", &fleet_examination::strays, "no stray key or field is stored");
    check("rollouts", &fleet_examination::rollouts, "no rollout is holding");
    check("limits", &fleet_examination::limits, "catalogs and processes are within their limits");
    check("processes", &fleet_examination::processes, "all processes are healthy, reachable and guarded");
    return std::move(found_);
  }

 private:
  static constexpr std::size_t most_problems = 20;  // of one check

  void check(std::string_view name, void (fleet_examination::*function)(), std::string_view good) {
    problems_.clear();
    skipped_.clear();
    remarks_.clear();
    if (all_.members().ids().empty())
      skipped_ = "there is no cluster to check";
    else if (name != "values" && !is_upgraded(all_))
      skipped_ = "the cluster is not upgraded, so it has no catalogs";
    else
      (this->*function)();
    if (problems_.size() > most_problems + 1) {
      problems_[most_problems] = "and " + counted(problems_.size() - most_problems, "more", "more");
      problems_.resize(most_problems + 1);
    }
    for (const std::string& text : problems_) found_.push_back({name, finding::result::problem, text});
    for (const std::string& text : remarks_) found_.push_back({name, finding::result::ok, text});
    if (!problems_.empty() || (!remarks_.empty() && skipped_.empty())) return;
    found_.push_back(skipped_.empty() ? finding{name, finding::result::ok, std::string(good)}
                                      : finding{name, finding::result::skipped, skipped_});
  }

  // Returns null, and skips the check, if that part of the report is missing.
  template <class T>
  const T* part(result<T> fleet_report::*which) {
    if (report_ && report_->*which) return &*(report_->*which);
    skipped_ = report_ ? (report_->*which).error().what : "this check needs a leader";
    return nullptr;
  }

  // The report omits the keys that the role may not read, but the members' counts include them.
  [[nodiscard]] bool hides_keys() const { return all_.best().hides_hash; }
  [[nodiscard]] bool counts_decide(const void* reported) const {
    return reported == nullptr || (hides_keys() && problems_.empty());
  }
  void skip_if_keys_are_hidden() {
    if (hides_keys())
      skipped_ = "nothing is wrong with the keys that this role may read, but it may not read all";
  }

  void values() {
    std::set<std::string> named;
    const control::fleet_summary* const fleet = is_upgraded(all_) ? part(&fleet_report::fleet) : nullptr;
    if (fleet)
      for (const control::key_usage& usage : fleet->keys)
        for (const control::process_group& group : usage.groups)
          if (add_refusal(usage.key, group)) named.insert(usage.key);
    // A process that is missing from the answer may be the one that refuses.
    if (fleet && !fleet->complete) problems_.emplace_back(incomplete_fleet);
    if (counts_decide(fleet) && figures_.refusing_processes != 0)
      problems_.push_back(counted(figures_.refusing_processes, "process has", "processes have") +
                          " refused a value: see `confman fleet`");
    if (report_ && report_->stored)
      for (const detail::catalog::finding& f : report_->stored->refusals)
        if (!named.contains(f.key)) problems_.push_back("a stored value is refused: " + f.message);
    if ((!fleet || hides_keys()) && !problems_.empty()) return;
    if (fleet) skip_if_keys_are_hidden();
    // A member counts its refusals even if it does not name its program.
    for (const member_report* r : all_.holders())
      if (r->figures.refused_settings > named.size())
        problems_.push_back(fmt::format(
            "node {} has refused the stored value of {}, and uses an earlier value or the default: "
            "its log names the key and the reason",
            r->node.id.value(), counted(r->figures.refused_settings, "setting")));
    if (problems_.empty() && !members_too_old(all_).empty())
      skipped_ = "members of release 0.2.0 do not report the values that they refuse";
  }

  bool add_refusal(const std::string& key, const control::process_group& group) {
    if (group.source != value_source::refused && group.source != value_source::failed) return false;
    const std::string who =
        fmt::format("{} ({})", counted(group.processes, "process", "processes"), names_in_words(group));
    problems_.push_back(
        group.source == value_source::refused
            ? fmt::format("{} refused the value of {}: {}. Correct it, or see `confman history {}`", who,
                          word(key), group.reason, shell_word(key))
            : fmt::format("a callback of {} has failed in {}: {}", word(key), who, group.reason));
    return group.source == value_source::refused;
  }

  void splits() {
    const control::fleet_summary* const fleet = part(&fleet_report::fleet);
    if (fleet) {
      if (!fleet->complete) skipped_ = incomplete_fleet;
      for (const control::key_usage& usage : fleet->keys)
        if (usage.split)
          problems_.push_back(fmt::format(
              "the fleet is split: processes use different revisions of {}. See `confman fleet {}`",
              word(usage.key), shell_word(usage.key)));
    }
    if (counts_decide(fleet) && figures_.split_keys != 0) {
      problems_.push_back(
          fmt::format("the fleet is split: processes use different revisions of {}. See `confman fleet`",
                      counted(figures_.split_keys, "key")));
    }
  }

  void strays() {
    skip_if_keys_are_hidden();
    if (report_ && !report_->unread.empty()) remarks_.push_back(unread_text(report_->unread));
    if (const detail::catalog::verdict* const stored = part(&fleet_report::stored))
      for (const detail::catalog::finding& f : stored->warnings)
        // The message about a hidden field has its own remedy.
        problems_.push_back(f.kind == detail::catalog::finding_kind::hidden_field
                                ? f.message
                                : f.message + ". Correct it, or erase it");
  }

  void rollouts() {
    const control::rollout_list* const list = part(&fleet_report::rollouts);
    if (list) {
      for (const detail::rollout::status& one : list->rollouts)
        if (one.state == detail::rollout::phase::holding)
          problems_.push_back(
              fmt::format("rollout {0} is holding: {1}. See `confman rollout {0}`", one.id, one.reason));
    }
    if (counts_decide(list) && figures_.holding_rollouts != 0) {
      problems_.push_back(counted(figures_.holding_rollouts, "rollout is", "rollouts are") +
                          " holding: see `confman rollout`");
    }
  }

  void limits() {
    if (const control::fleet_summary* const fleet = part(&fleet_report::fleet)) {
      if (!fleet->complete) skipped_ = incomplete_fleet;
      problems_ = fleet->problems;
    }
  }

  // Only a strict program fails this check.
  void processes() {
    if (const control::fleet_summary* const fleet = part(&fleet_report::fleet)) {
      if (!fleet->complete) skipped_ = incomplete_fleet;
      problems_ = fleet->violations;
      remarks_ = fleet->remarks;
      if (fleet->unhealthy != 0 && problems_.empty() && remarks_.empty())  // The member runs release 0.3.0.
        remarks_.push_back(counted(fleet->unhealthy, "process is", "processes are") + " unhealthy");
    }
  }

  const survey& all_;
  const fleet_report* const report_;
  const metrics& figures_;
  std::vector<std::string> problems_, remarks_;
  std::string skipped_;
  std::vector<finding> found_;
};

}  // namespace

std::vector<finding> examine_fleet(const survey& all) {
  return fleet_examination(all).run();
}

std::string unread_text(const std::vector<std::string>& keys) {
  constexpr std::size_t most = 5;
  std::vector<std::string> shown;
  for (std::size_t i = 0; i < std::min(most, keys.size()); ++i) shown.push_back(word(keys[i]));
  if (keys.size() > most) shown.push_back(counted(keys.size() - most, "more", "more"));
  return fmt::format(
      "no setting reads the stored {} of {}. If a setting was renamed, copy its value to the new key",
      keys.size() == 1 ? "value" : "values", listed(shown));
}

bool is_upgraded(const survey& all) {
  return all.best().figures.format >= detail::system_keys_format;
}

std::vector<std::string> members_too_old(const survey& all) {
  std::vector<std::string> names;
  for (const node_id id : all.members().ids())
    if (const member_report* const r = all.answer_of(id); r && r->figures.format == 0)
      names.push_back(fmt::format("node {}", id.value()));
  return names;
}

bool upgrade_is_due(const survey& all) {
  const std::vector<node_id> ids = all.members().ids();
  return !ids.empty() && !is_upgraded(all) && members_too_old(all).empty() &&
         std::ranges::all_of(ids, [&](node_id id) { return all.answer_of(id) || all.is_out_of_reach(id); });
}

}  // namespace confman::cli
