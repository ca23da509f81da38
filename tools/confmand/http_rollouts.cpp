// Staged rollouts: listing, starting, aborting and promoting them.
#include <chrono>
#include <utility>

#include "change_list.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/settings/value_text.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

using rollout_answer = confman::result<control::rollout_list>;

template <class T>
T parsed_parameter(const char* name, confman::result<T> parsed) {
  if (!parsed) throw bad_request(std::string(name) + "=: " + parsed.error().what);
  return *std::move(parsed);
}

rollout::plan wanted_plan(const request& req) {
  rollout::plan planned;
  if (const auto stages = parameter(req, "stages"))
    planned.stages = parsed_parameter("stages", rollout::parse_stages(*stages));
  if (const auto share = parameter(req, "tolerate"))
    planned.tolerance = parsed_parameter("tolerate", rollout::parse_share(*share));
  if (const auto text = parameter(req, "bake")) {
    std::chrono::milliseconds bake{};
    std::string why = "it is negative";
    if (!confman::detail::read_text(*text, bake, why) || bake.count() < 0)
      throw bad_request("bake='" + *text + "': " + why);
    planned.bake_ms = static_cast<std::uint64_t>(bake.count());
  }
  planned.forced = flag_parameter(req, "force");
  if (const auto complete = rollout::complete_plan(planned); !complete)
    throw bad_request(complete.error().what);
  return planned;
}

std::string cohort_json(const rollout::cohort_counts& cohort) {
  json_writer json;
  for (const auto& [name, count] :
       {std::pair("size", cohort.size), std::pair("in_use", cohort.in_use),
        std::pair("pending", cohort.pending), std::pair("unhealthy", cohort.unhealthy),
        std::pair("lost", cohort.lost), std::pair("unknown", cohort.unknown), std::pair("left", cohort.left)})
    json.number(name, std::uint64_t{count});
  return json.finish();
}

json_writer& rollout_in_json(json_writer& json, const rollout::status& one) {
  json_writer stages('['), changes('[');
  for (const rollout::stage& stage : one.planned.stages) stages.string({}, rollout::stage_text(stage));
  for (const rollout::key_change& change : one.changes) {
    json_writer item;
    item.bytes("key", change.key).number("base_revision", change.base_revision);
    changes.raw({},
                (change.value ? item.bytes("value", *change.value) : item.boolean("erase", true)).finish());
  }
  return json.number("id", one.id)
      .string("state", rollout::state_name(one))
      .boolean("ended", has_ended(one.state))
      .string("reason", one.reason)
      .string("actor", one.actor)
      .string("comment", one.comment)
      .raw("changes", changes.finish())
      .number("more_changes", std::uint64_t{one.more_changes})
      .raw("stages", stages.finish())
      .number("stage", std::uint64_t{one.stage_index})
      .number("bake_ms", one.planned.bake_ms)
      .string("tolerate", rollout::share_text(one.planned.tolerance))
      .boolean("forced", one.planned.forced)
      .number("revision", one.state == rollout::phase::promoted ? one.revision : 0)
      .number("started_us", one.started_at)
      .number("changed_us", one.changed_at)
      .raw("cohort", cohort_json(one.cohort));
}

void send_rollout(const call& c, const rollout::status& one) {
  json_writer json;
  send_json(c, rollout_in_json(json, one));
}

std::int64_t cluster_time(store& in) {
  if (confman::config_map* const map = in.member()) return map->clock().now().micros();
  using namespace std::chrono;
  return duration_cast<microseconds>(system_clock::now().time_since_epoch()).count();
}

problem no_such_rollout(std::uint64_t id) {
  return problem_of_status(404, "there is no rollout " + std::to_string(id) +
                                    ": GET /v1/rollouts lists the running and recent ones");
}

// The request is well-formed by now, so bad_option means that the fleet or another rollout prevents the
// start.
problem not_started(const confman::failure& error) {
  problem p = problem_of_control(error);
  if (error.code != confman::errc::bad_option) return p;
  return own_problem(409, "rollout_not_started", "The rollout cannot start", std::move(p.detail));
}

}  // namespace

void http_api::list_rollouts(const call& c) {
  allow_parameters(c->req, {});
  require_ready();
  ask(c, control::list_rollouts{}, [this, c](const control::rollout_list& found) {
    answer_by_worker(c, [c, found, now = cluster_time(store_)] {
      json_writer list('['), json;
      for (const rollout::status& one : found.rollouts)
        if (json_writer item; !one.planned.trial_only) list.raw({}, rollout_in_json(item, one).finish());
      json.number("time_us", now).boolean("more", found.truncated);
      set_json(c->res, json.raw("rollouts", list.finish()));
    });
  });
}

void http_api::start_rollout(const call& c) {
  const request& req = c->req;
  allow_parameters(req, {"actor", "comment", "stages", "bake", "tolerate", "force", "dry_run", "skip_trial"});
  const std::optional<note> noted = note_of(req);
  if (!noted) throw bad_request("actor= is missing: the history must record who started the rollout");
  const rollout::plan planned = wanted_plan(req);
  check_wishes wishes = wanted_checks(req);
  wishes.now = true;
  wishes.skip_trial = wishes.skip_trial || !wishes.dry_run;  // A rollout begins with its own trial.
  require_condition(req, true);
  const auto make = [this, c, by = *noted] {
    confman::transaction t = parse_change_list(c->req.body);
    t.note(by.actor, by.comment);
    confman::detail::protocol::commit needed;
    needed.items = t.encoded();
    require(needed);
    return t;
  };
  const auto start = [this, c, planned, dry_run = wishes.dry_run](const shared_transaction& t,
                                                                  const catalog::verdict& found) {
    const auto started = [c, dry_run, found](const rollout_answer& got) {
      if (!got) throw not_started(got.error());
      if (dry_run) return send_dry_run(c, found);
      c->res.status = 201;
      c->res.headers["Location"] = "/v1/rollouts/" + std::to_string(got->rollouts.at(0).id);
      send_rollout(c, got->rollouts.at(0));
    };
    ask_store(store_, control::start_rollout{.items = t->encoded(), .planned = planned, .dry_run = dry_run},
              rights(), guarded<const rollout_answer&>(c, started));
  };
  validate(c, wishes, make, start);
}

void http_api::use_rollout(const route& r, const call& c) {
  const bool reads = c->req.reads(), promotes = r.what == resource::promote_rollout;
  reads ? allow_parameters(c->req, {}) : allow_parameters(c->req, {"actor"});
  if (r.id == 0) throw no_such_rollout(r.id);
  if (!reads) require_condition(c->req, false);
  const std::string actor = actor_of(parameter(c->req, "actor").value_or(""));
  if (const char* const wrong = actor.empty() ? nullptr : confman::detail::wrong_note(actor, ""))
    throw bad_request(wrong);
  require_ready();
  const auto end = [this, c, promotes, actor](std::uint64_t id) {
    ask(c, control::end_rollout{id, promotes, actor}, [c, promotes](const control::rollout_list& ended) {
      const rollout::status& one = ended.rollouts.at(0);
      if (one.state != (promotes ? rollout::phase::promoted : rollout::phase::aborted))
        throw own_problem(409, "rollout_ended", "The rollout has ended in another way",
                          "rollout " + std::to_string(one.id) + " has the state " +
                              std::string(rollout::phase_name(one.state)) +
                              (one.reason.empty() ? "" : ": " + one.reason));
      send_rollout(c, one);
    });
  };
  const auto resume = [this, c](const rollout::status& one) {
    if (has_ended(one.state) || !rollout::is_at_pause(one))
      throw own_problem(409, "rollout_not_paused", "The rollout is not at a pause",
                        "rollout " + std::to_string(one.id) + " has the state " +
                            std::string(rollout::state_name(one)) +
                            (one.reason.empty() ? "" : ": " + one.reason));
    ask(c, control::continue_rollout{one.id, one.stage_index},
        [c](const control::rollout_list& now) { send_rollout(c, now.rollouts.at(0)); });
  };
  const auto found = [c, reads, end, resume, what = r.what, id = r.id](const rollout_answer& got) {
    if (got.error().code == confman::errc::bad_option) throw no_such_rollout(id);
    if (!got) throw problem_of_control(got.error());
    if (what == resource::continue_rollout) return resume(got->rollouts.at(0));
    reads ? send_rollout(c, got->rollouts.at(0)) : end(id);
  };
  // Another member may have started the rollout a moment ago.
  when_fresh(c, {!reads, std::nullopt}, [this, c, found, id = r.id] {
    ask_store(store_, control::list_rollouts{id}, rights(), guarded<const rollout_answer&>(c, found));
  });
}

}  // namespace confmand
