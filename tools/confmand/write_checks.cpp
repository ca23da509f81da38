#include "write_checks.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "http_api.hpp"

namespace confmand {

namespace {

const char* name_of(catalog::finding_kind kind) {
  switch (kind) {
    case catalog::finding_kind::bad_value:
      return "bad_value";
    case catalog::finding_kind::unknown_field:
      return "unknown_field";
    case catalog::finding_kind::hidden_field:
      return "hidden_field";
    case catalog::finding_kind::unknown_key:
      return "unknown_key";
    case catalog::finding_kind::staged:
      return "staged";
    case catalog::finding_kind::too_large:
      return "too_large";
  }
  return "bad_value";
}

std::string findings_json(const std::vector<catalog::finding>& all) {
  json_writer list('[');
  for (const catalog::finding& one : all) {
    json_writer json;
    if (!one.key.empty()) json.bytes("key", one.key);
    list.raw({}, json.string("kind", name_of(one.kind)).string("text", one.message).finish());
  }
  return list.finish();
}

catalog::verdict accepted(catalog::verdict found) {
  if (found.refusals.empty()) return found;
  const bool only_staged = std::all_of(found.refusals.begin(), found.refusals.end(), [](const auto& one) {
    return one.kind == catalog::finding_kind::staged;
  });
  problem p = problem_of(confman::errc::bad_value);
  p.detail = found.as_failure().what + ". Nothing was written: " +
             (only_staged ? "start a rollout with POST /v1/rollouts, or add now=1"
                          : "correct the request, or add force=1 to skip the checks");
  p.refusals = findings_json(found.refusals);
  throw problem(std::move(p));
}

catalog::check_options options_for(const check_wishes& wishes) {
  return {.allow_staged = wishes.now, .warnings = wishes.dry_run};
}

problem trial_unanswered(const std::string& why) {
  return own_problem(503, "trial_unanswered", "No process has checked the value",
                     why + ". Nothing was written: retry, or add force=1 to skip the checks");
}

}  // namespace

catalog::verdict write_checks::check(const catalog::catalog_set& all, const catalog::change& one,
                                     const check_wishes& wishes) {
  catalog::check_options options = options_for(wishes);
  options.warnings = true;                                     // The response to a real write has them too.
  if (const confman::config_map* const map = store_.member())  // This avoids a copy of a large value.
    return accepted(catalog::check_changes(all, {&one, 1}, map->read(), options));
  confman::transaction t;
  return accepted(store_.check(one.value ? t.put(one.key, *one.value) : t.erase(one.key), options));
}

catalog::verdict write_checks::check(const confman::transaction& t, const check_wishes& wishes) {
  if (const confman::failure wrong = t.problem()) throw problem_with_text(wrong);
  if (wishes.force) return {};
  return accepted(store_.check(t, options_for(wishes)));
}

void write_checks::trial(const call& c, const confman::transaction& t, catalog::verdict found,
                         continuation next) {
  if (const confman::failure wrong = t.problem()) throw problem_with_text(wrong);
  using answer = confman::result<control::verdict>;
  const auto finish = [before = std::move(found), then = std::move(next)](const answer& got) {
    if (got.error().code == confman::errc::bad_option)
      throw problem_with_text({got.error().code, got.error().what + "; or skip the checks with force=1"});
    if (got.error().code == confman::errc::timed_out)
      throw trial_unanswered("the cluster did not start the trial in time");
    if (!got) throw problem_with_text(got.error());
    if (got->needs_trial) throw trial_unanswered(got->warnings.at(0).message);
    catalog::verdict all = before;
    all.needs_trial = false;
    for (const control::finding& one : got->refusals)
      all.refusals.push_back({catalog::finding_kind::bad_value, one.key, one.message});
    for (const control::finding& one : got->warnings)
      all.warnings.push_back({catalog::finding_kind::bad_value, one.key, one.message});
    then(accepted(std::move(all)));
  };
  ask_store(store_, control::try_change{t.encoded()}, {}, guarded<const answer&>(c, finish));
}

control::skipped_checks skipped_by(const check_wishes& wishes) {
  using control::skipped_checks;
  return wishes.force ? skipped_checks::all : wishes.now ? skipped_checks::staging : skipped_checks::none;
}

void send_dry_run(const call& c, const catalog::verdict& found) {
  json_writer keys('['), json;
  for (const std::string& key : found.declared) keys.string({}, key);
  json.boolean("dry_run", true).raw("settings", keys.finish()).boolean("needs_trial", found.needs_trial);
  send_json(c, warnings_in_json(json, found));
}

json_writer& warnings_in_json(json_writer& json, const catalog::verdict& found) {
  return found.warnings.empty() ? json : json.raw("warnings", findings_json(found.warnings));
}

}  // namespace confmand
