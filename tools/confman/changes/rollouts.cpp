// Starting and watching rollouts, and the command `rollout`.
#include "changes/rollouts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <thread>

#include "changes/catalogs.hpp"
#include "commands.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "keys/writer.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

result<rollout::status> only_rollout(result<control::rollout_list> answer) {
  if (!answer) return answer.error();
  if (answer->rollouts.empty())
    return failure(errc::bad_option, "the member does not know that rollout: see `confman rollout`");
  return std::move(answer->rollouts.front());
}

// A member that has just replaced another may not know the rollout yet.
bool may_pass(const failure& why) {
  return why.code == errc::bad_option || exit_code_of(why.code) == exit_code::not_done;
}

// Polling may also miss a stage with a very short bake.
void tell_skipped(const rollout::status& before, const rollout::status& now) {
  const std::vector<rollout::stage>& stages = now.planned.stages;
  const bool is_promoted = now.state == rollout::phase::promoted && now.reason.empty();
  const std::size_t reached = is_promoted ? stages.size() : now.stage_index;
  for (std::size_t i = before.stage_index + 1; i < reached && now.planned.bake_ms >= 500; ++i)
    if (i != now.stage_index && !stages[i].is_pause())
      tell(fmt::format(
          "stage {} ({}) was skipped, because it adds no safe canary. The leader and the voters that "
          "the majority needs get the values only at 100%",
          i, rollout::stage_text(stages[i])));
}

void end_rollout(cluster& in, const invocation& asked, std::uint64_t id) {
  const bool promote = asked.is("rollout promote");
  const std::string actor = actor_of(asked);
  if (const char* const wrong = detail::wrong_note(actor, "")) wrong_usage(wrong);
  result<rollout::status> ended = only_rollout(in.ask(control::end_rollout{id, promote, actor}));
  if (ended.error().code == errc::bad_value) throw command_error(exit_code::no, ended.error().what);
  const rollout::status one = value_of(std::move(ended));
  const bool as_asked = (one.state == rollout::phase::promoted) == promote;
  if (asked.has("json"))
    print(rollout_view(one, true));
  else if (as_asked)
    print(rollout_outcome(one) + '\n');
  if (as_asked) return;
  throw command_error(exit_code::no,
                      promote ? "the rollout can't be promoted: " + rollout_outcome(one)
                              : fmt::format("it is too late to abort: {}. To undo the change, use `confman "
                                            "history` and `confman rollback`",
                                            rollout_outcome(one)));
}

}  // namespace

result<rollout::status> start_rollout(cluster& in, const transaction& t, const rollout::plan& planned) {
  std::random_device random;
  const std::uint64_t token = (std::uint64_t{random()} << 32 | random()) | 1;
  result<rollout::status> started = only_rollout(in.ask(control::start_rollout{t.encoded(), planned, token}));
  if (!started.error().what.starts_with("a stage has a label without a name")) return started;
  return failure(errc::format_unsupported,
                 "the member runs release 0.3.0, which has no pause in --stages: upgrade all members, or "
                 "remove that stage");
}

rollout::status run_trial(cluster& in, const invocation& asked, const transaction& t) {
  result<rollout::status> started = start_rollout(in, t, {.trial_only = true});
  if (!started) {
    // Whatever has become of the trial, it changes no key.
    const exit_code code = exit_code_of(started.error().code);
    const std::string& why = started.error().what;
    throw command_error(
        code == exit_code::unknown ? exit_code::not_done : code,
        fmt::format("the processes can't check the change: {}. Nothing was changed; --force skips that check",
                    why));
  }
  rollout::status one = *std::move(started);
  // The leader ends a trial after 5 s, unless the cluster loses its leader.
  const auto deadline = std::chrono::steady_clock::now() + 5s + asked.time("timeout").value_or(10s);
  for (auto pause = 5ms; !rollout::has_ended(one.state); pause = std::min(2 * pause, 50ms)) {
    std::this_thread::sleep_for(pause);
    result<rollout::status> now = only_rollout(in.ask(control::list_rollouts{one.id}));
    if (!now && !may_pass(now.error())) throw command_error(now.error());
    if (now) one = *std::move(now);
    if (rollout::has_ended(one.state) || std::chrono::steady_clock::now() < deadline) continue;
    one.state = rollout::phase::unanswered;
    one.reason = "the cluster has not ended the trial in time";
  }
  return one;
}

std::string rollout_commands(const invocation& asked, const rollout::status& one) {
  return fmt::format(
      "Watch it with `confman rollout {0} --watch{1}`, or end it with `confman rollout abort {0}{1}`", one.id,
      repeated_flags(asked, command_usage{}.all_flags()));
}

rollout::status watch_rollout(cluster& in, const invocation& asked, rollout::status one) {
  constexpr auto longest_outage = 10min;
  const std::string commands = rollout_commands(asked, one);
  const tell_if_interrupted farewell(fmt::format("rollout {} continues. {}", one.id, commands));
  auto answered = std::chrono::steady_clock::now(), told = answered;
  std::string shown;
  bool new_stage = true, in_outage = false;
  auto may_exist = answered;  // Since this time, the cluster has only said that there is no such rollout.
  while (!rollout::has_ended(one.state) && !rollout::is_paused(one)) {
    // The counts of a large cohort change all the time.
    if (std::string line = rollout_progress(one); line != shown && (new_stage || answered - told >= 2s)) {
      tell(shown = std::move(line));
      told = answered;
    }
    std::this_thread::sleep_for(one.stage_index == 0 ? 25ms : 200ms);
    result<rollout::status> next = only_rollout(in.ask(control::list_rollouts{one.id}));
    const auto now = std::chrono::steady_clock::now();
    const bool is_unknown = next.error().code == errc::bad_option;
    if (!is_unknown) may_exist = now;
    // A new cluster gives out the same ids again.
    if (next ? next->started_at != one.started_at : now - may_exist > asked.time("timeout").value_or(10s))
      throw command_error(exit_code::unknown,
                          fmt::format("the cluster no longer knows rollout {}, probably because it was "
                                      "restored or bootstrapped again. Read the keys, and repeat the change "
                                      "if they lack it",
                                      one.id));
    if (!next && (!may_pass(next.error()) || now - answered > longest_outage))
      throw command_error(exit_code::unknown, fmt::format("can't watch rollout {} any longer: {}. {}", one.id,
                                                          next.error().what, commands));
    if (is_unknown) continue;
    if (!next && !in_outage) tell("confman: waiting for the cluster: " + next.error().what);
    in_outage = !next;
    if (!next) continue;
    answered = now;
    tell_skipped(one, *next);
    new_stage = next->stage_index != one.stage_index || next->state != one.state;
    one = *std::move(next);
  }
  return one;
}

void run_rollout(const invocation& asked) {
  const bool json = asked.has("json"), all = asked.arguments.empty();
  const std::uint64_t id = all ? 0 : checked_number(asked.arguments[0], "a rollout's ID");
  if (all && asked.has("watch")) wrong_usage("--watch needs the ID of a rollout: see `confman rollout`");
  cluster in(asked);
  require_upgrade(in, "`confman rollout`");
  if (all) {
    const control::rollout_list list = value_of(in.ask(control::list_rollouts{}));
    print(rollouts_view(list.rollouts, json));
    if (list.truncated) tell("older rollouts are left out");
    return;
  }
  result<rollout::status> found =
      id == 0 ? failure(errc::bad_option) : only_rollout(in.ask(control::list_rollouts{id}));
  if (found.error().code == errc::bad_option)
    throw command_error(exit_code::no,
                        fmt::format("there is no rollout {}: `confman rollout` lists the recent ones", id));
  rollout::status one = value_of(std::move(found));
  const bool continues = asked.is("rollout continue");
  if (!asked.is("rollout") && !continues) return end_rollout(in, asked, id);
  // A restart during the pause may have ended the rollout, which the outcome below reports.
  if (continues && !rollout::has_ended(one.state)) {
    if (!rollout::is_at_pause(one))
      throw command_error(exit_code::no,
                          fmt::format("rollout {0} is not at a pause: {1}. `confman rollout {0} --watch` "
                                      "waits for the next one",
                                      id, rollout_progress(one)));
    one = value_of(only_rollout(in.ask(control::continue_rollout{id, one.stage_index})));
  }
  if (continues ? asked.has("detach") && !rollout::has_ended(one.state) : !asked.has("watch"))
    return print(rollout_view(one, json));
  one = watch_rollout(in, asked, std::move(one));
  const exit_code code = rollout_exit_code(one);
  if (json || code == exit_code::done) print(json ? rollout_view(one, true) : rollout_outcome(one) + '\n');
  if (code != exit_code::done) throw command_error(code, rollout_outcome(one));
}

}  // namespace confman::cli
