#include "write_checks.hpp"

#include <algorithm>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <utility>
#include <vector>

#include "confman/detail/config_map/control_access.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

// The leader ends an unanswered trial sooner. This limit applies if there is no leader.
constexpr std::chrono::seconds longest_trial{15};
constexpr std::chrono::milliseconds trial_poll_interval{25};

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

std::shared_ptr<const catalog::catalog_set> write_checks::catalogs() {
  const std::lock_guard lock(mutex_);
  return store_.refresh(map_.read());
}

catalog::verdict write_checks::check(const catalog::catalog_set& all, const catalog::change& one,
                                     const check_wishes& wishes) {
  catalog::check_options options = options_for(wishes);
  options.warnings = true;  // The response to a real write has them too.
  return accepted(catalog::check_changes(all, {&one, 1}, map_.read(), options));
}

catalog::verdict write_checks::check(const confman::transaction& t, const check_wishes& wishes) {
  if (const confman::failure wrong = t.problem()) throw problem_with_text(wrong);
  if (wishes.force) return {};
  const auto all = catalogs();
  return accepted(catalog::check_transaction(*all, t.encoded(), map_.snapshot(), options_for(wishes)));
}

class write_checks::running_trial : public std::enable_shared_from_this<running_trial> {
 public:
  running_trial(write_checks& owner, call c, std::string items, catalog::verdict found, continuation next)
      : map_(owner.map_),
        call_(std::move(c)),
        items_(std::move(items)),
        found_(std::move(found)),
        next_(std::move(next)),
        timer_(owner.io_) {}

  // Starts the trial, or asks for its state if it has started.
  void ask() {
    using confman::detail::control_access;
    auto done =
        guarded<const answer&>(call_, [self = shared_from_this()](const answer& got) { self->take(got); });
    if (id_ != 0) return control_access::ask(map_, control::list_rollouts{id_}, {}, std::move(done));
    control_access::ask(map_, control::start_rollout{items_, {.trial_only = true}}, {}, std::move(done));
  }

 private:
  using answer = confman::result<control::rollout_list>;

  void take(const answer& got) {
    const std::error_code error = got.error().code;
    // The trial's own outcome may be unknown, but the key has certainly not been written.
    if (error == confman::errc::outcome_unknown || error == confman::errc::timed_out)
      throw trial_unanswered("the cluster did not start the trial in time");
    // A member is busy for some seconds after its start, until it has heard from all processes.
    if (error == confman::errc::busy) return ask_later(10 * trial_poll_interval, got.error().what);
    if (error == confman::errc::bad_option)
      throw problem_with_text({error, got.error().what + "; or skip the checks with force=1"});
    if (!got) throw problem_with_text(got.error());
    const rollout::status& now = got->rollouts.at(0);
    id_ = now.id;
    has_ended(now.state) ? finish(now) : ask_later(trial_poll_interval, "the trial did not end in time");
  }

  void ask_later(std::chrono::milliseconds pause, const std::string& why) {
    if (std::chrono::steady_clock::now() > deadline_) throw trial_unanswered(why);
    timer_.expires_after(pause);
    timer_.async_wait([self = shared_from_this()](std::error_code) { self->ask(); });
  }

  void finish(const rollout::status& ended) {
    const bool refused = ended.state == rollout::phase::refused;
    if (!refused && ended.state != rollout::phase::accepted) throw trial_unanswered(ended.reason);
    if (refused || !ended.reason.empty())
      (refused ? found_.refusals : found_.warnings)
          .push_back({catalog::finding_kind::bad_value,
                      ended.changes.size() == 1 ? ended.changes.front().key : "", ended.reason});
    found_.needs_trial = false;
    next_(accepted(std::move(found_)));
  }

  confman::config_map& map_;
  const call call_;
  const std::string items_;
  std::uint64_t id_ = 0;
  catalog::verdict found_;
  const continuation next_;
  asio::steady_timer timer_;
  const std::chrono::steady_clock::time_point deadline_ = std::chrono::steady_clock::now() + longest_trial;
};

void write_checks::trial(const call& c, const confman::transaction& t, catalog::verdict found,
                         continuation next) {
  if (const confman::failure wrong = t.problem()) throw problem_with_text(wrong);
  std::make_shared<running_trial>(*this, c, t.encoded(), std::move(found), std::move(next))->ask();
}

confman::transaction marked_as_forced(const confman::transaction& t) {
  if (const confman::failure wrong = t.problem()) throw problem_with_text(wrong);
  auto marked = confman::detail::control_access::forced(t);
  if (!marked) throw problem_with_text(marked.error());
  return *std::move(marked);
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
