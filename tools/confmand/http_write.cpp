// Writing keys, and the sessions that give a repeated write one effect.
#include <utility>

#include "confman/detail/config_map/control_access.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

using confman::errc;
using confman::write_result;

// The io_context itself copies or compares a value up to this size, and looks so many revisions back.
constexpr std::size_t quick_bytes = 256 << 10, quick_revisions = 1000;
// Others may write the key in between, each time another one: give up some time.
constexpr int max_attempts = 16;

template <class Step>
auto after_write(const call& c, Step step) {
  return guarded<std::error_code, write_result>(c, std::move(step));
}

}  // namespace

struct http_api::write_job {
  call c;
  std::string key;
  condition wanted;
  std::optional<confman::once> token;
  std::optional<note> noted;
  check_wishes wishes;
  catalog::verdict found{};
  std::optional<problem> refusal{};
  int attempts = 0;

  [[nodiscard]] bool puts() const { return c->req.method == "PUT"; }
  confman::transaction& add_to(confman::transaction& t) const {
    if (noted) t.note(noted->actor, noted->comment);
    return puts() ? t.put(key, c->req.body) : t.erase(key);
  }
  // The write expects the key's revision of the moment, and is tried again if that has passed. A transaction
  // doesn't tell the revision that it replaced, so a write with a note needs that, too.
  [[nodiscard]] bool follows_key() const { return !wanted.only_revision() && (noted || !wanted.empty()); }
};

void http_api::write(const route& r, const call& c) {
  // The map copies a value before it queues the write, so this holds until a result arrives.
  c->may_have_written = false;
  const request& req = c->req;
  allow_parameters(req, {"redirect", "actor", "comment", "force", "now", "dry_run", "skip_trial"});
  check_key(r.key);
  if (flag_parameter(req, "redirect") && redirected(c, store_.status())) return;
  const job w = std::make_shared<write_job>(
      write_job{c, r.key, wanted_condition(req), wanted_once(req), note_of(req), wanted_checks(req)});
  if (w->noted && w->token)
    throw bad_request(
        "actor= can't be combined with an Idempotency-Key: omit one of them. With actor=, use If-Match to "
        "make retries safe");
  if (w->follows_key() && w->token)
    throw bad_request(
        "this condition can't be combined with an Idempotency-Key, because a retry might compare against a "
        "different revision. Send If-Match with one revision, or send If-None-Match: *");
  if (!store_.member() && !w->token)  // The member that gets the check catches up by itself.
    return w->wishes.force ? write_validated(w) : validate_write(w, store_.catalogs(), false);
  if (own_member().ready() && !w->wishes.dry_run) {
    if (w->wishes.force) return write_validated(w);
    if (auto all = store_.catalogs(); !all->may_cover(w->key))
      return validate_write(w, std::move(all), false);
  }
  // A member that has just started may not have the catalogs yet, and one that lags would check a setting
  // against old values, so the validation follows a linearizable read.
  const auto caught_up = [this, w](std::error_code error, bool decided) {
    check_read_barrier(w->c, true, error);
    if (w->wishes.force) return write_validated(w);
    validate_write(w, store_.catalogs(), decided && !w->wishes.dry_run);
  };
  confman::detail::control_access::is_decided(own_member(), w->token.value_or(confman::once{}),
                                              guarded<std::error_code, bool>(c, caught_up));
}

// A write that is `decided` is the retry of one that was applied, perhaps before a catalog or another key
// changed. Submitting it only repeats the first answer.
void http_api::validate_write(const job& w, std::shared_ptr<const catalog::catalog_set> catalogs,
                              bool decided) {
  const auto check = [this, w, all = std::move(catalogs)] {
    catalog::change one{w->key};
    if (w->puts()) one.value = w->c->req.body;
    try {
      w->found = checks_.check(*all, one, w->wishes);
    } catch (const problem& refusal) {
      w->refusal = refusal;
    }
  };
  const auto checked = [this, w, decided] {
    if (decided) return write_validated(w);
    if (w->refusal) throw problem(*w->refusal);
    if (!w->found.needs_trial || w->wishes.skip_trial) return write_validated(w);
    confman::transaction t;
    checks_.trial(w->c, w->add_to(t), w->found, [this, w](const catalog::verdict& found) {
      w->found = found;
      write_validated(w);
    });
  };
  if (w->c->req.body.size() > quick_bytes) return workers_.run(w->c, check, checked);
  check();
  checked();
}

void http_api::write_validated(const job& w) {
  if (!w->wishes.dry_run)
    return w->follows_key() ? write_at_current(w) : attempt(w, w->wanted.only_revision());
  if (confman::transaction t; w->noted && t.note(w->noted->actor, w->noted->comment).erase(w->key).problem())
    throw problem_with_text(t.problem());
  const auto entry = store_.get(w->key).entry;
  write_result now;
  now.previous_revision = entry ? entry->modify_revision() : 0;
  if (!w->wanted.allows(now.previous_revision)) return answer_write(w, errc::compare_failed, now);
  send_dry_run(w->c, w->found);
}

// Goes on as if an attempt had failed and told the key's revision.
void http_api::write_at_current(const job& w) {
  when_fresh(w->c, {true, std::nullopt}, [this, w] {
    const found_value now = store_.get(w->key);
    write_result found;
    found.at = now.at;
    found.previous_revision = now.entry ? now.entry->modify_revision() : 0;
    attempted(w, errc::compare_failed, found);
  });
}

void http_api::attempt(const job& w, std::optional<std::uint64_t> expected) {
  ++w->attempts;
  if (w->c->req.body.size() <= quick_bytes) return submit(w, expected);
  // The map copies the value before the call returns. Its callback comes on the io_context all the same.
  workers_.run(
      w->c, [this, w, expected] { submit(w, expected); }, [] {});
}

void http_api::submit(const job& w, std::optional<std::uint64_t> expected) {
  if (w->noted) return submit_noted(w, expected.value_or(0));
  key_write what{w->key, std::nullopt, expected, w->token.value_or(confman::once{})};
  if (w->puts()) what.value = w->c->req.body;
  auto done = after_write(w->c, [this, w](std::error_code error, const write_result& result) {
    w->c->may_have_written = true;
    attempted(w, error, result);
  });
  store_.write(what, skipped_by(w->wishes), std::move(done));
}

void http_api::submit_noted(const job& w, std::uint64_t expected) {
  confman::transaction t;
  w->add_to(t.expect(w->key, expected));
  const auto committed = [this, w, expected](std::error_code error, const confman::commit_result& done) {
    w->c->may_have_written = true;
    if (error == errc::compare_failed) return write_at_current(w);
    if (error) throw problem_with_text({error, done.what});
    answer_write(w, {}, {{}, done.at, done.revision, expected, expected != 0});
  };
  store_.commit(t, skipped_by(w->wishes), guarded<std::error_code, confman::commit_result>(w->c, committed));
}

void http_api::attempted(const job& w, std::error_code error, const write_result& result) {
  const bool differs = error == errc::compare_failed;
  if (differs && w->follows_key() && w->wanted.allows(result.previous_revision)) {
    if (w->attempts == max_attempts)
      throw problem_with_text(
          {errc::busy, "concurrent writes kept changing this key, so nothing was written; retry later"});
    return attempt(w, result.previous_revision);
  }
  if (!w->token || (error && !differs)) return answer_write(w, error, result);
  // If the wait fails, the check knows less; the write's outcome is certain anyway.
  store_.read_barrier(confman::at_least(result.at),
                      guarded<std::error_code>(w->c, [this, w, error, result](std::error_code) {
                        check_repeated(w, error, result);
                      }));
}

void http_api::check_repeated(const job& w, std::error_code error, const write_result& result) {
  const auto check = [this, w, error, result] {
    asked_write asked{w->key, std::nullopt, w->wanted.only_revision()};
    if (w->puts()) asked.value = w->c->req.body;
    if (repeated_ && repeated_->answers_another(asked, !error, result))
      throw own_problem(422, "idempotency_key_reused", "The Idempotency-Key belongs to another request",
                        "Idempotency-Key: " + w->c->req.header("Idempotency-Key") +
                            " was already used at revision " + std::to_string(result.at.index.value()) +
                            " with another method, key, value or condition. This request was not applied: "
                            "use the next sequence number");
  };
  const auto answer = [w, error, result] { answer_write(w, error, result); };
  if (w->c->req.body.size() > quick_bytes ||
      store_.at().index.value() > result.at.index.value() + quick_revisions)
    return workers_.run(w->c, check, answer);
  check();
  answer();
}

void http_api::answer_write(const job& w, std::error_code error, const write_result& result) {
  response& res = w->c->res;
  if (result.at.index) set_version(res, result.at);
  if (error) {
    problem p = problem_of(error);
    if (error == errc::compare_failed) p.current_revision = result.previous_revision;
    throw problem(std::move(p));
  }
  if (w->puts()) res.headers["ETag"] = etag_of(result.revision);
  if (w->puts() && !result.existed) res.status = 201;
  json_writer json;
  json.bytes("key", w->key).number("revision", result.revision).string("version", to_string(result.at));
  json.number("previous_revision", result.previous_revision).boolean("existed", result.existed);
  send_json(w->c, warnings_in_json(json, w->found));
}

// --- sessions ---

void http_api::open_session(const call& c) {
  allow_parameters(c->req, {"ttl_ms"});
  const std::uint64_t time_to_live = number_parameter(c->req, "ttl_ms").value_or(60'000);
  if (time_to_live == 0 || time_to_live > confman::max_session_ttl_ms)
    throw bad_request("ttl_ms=" + std::to_string(time_to_live) + " must be from 1 to " +
                      std::to_string(confman::max_session_ttl_ms));
  require_condition(c->req, false);
  auto done = after_write(c, [c, time_to_live](std::error_code error, const write_result& opened) {
    if (error) throw problem_of(error);
    c->res.status = 201;
    c->res.headers["Location"] = "/v1/sessions/" + std::to_string(opened.revision);
    set_version(c->res, opened.at);
    send_json(c, json_writer().number("session", opened.revision).number("ttl_ms", time_to_live));
  });
  own_member().async_open_session(std::chrono::milliseconds(time_to_live), std::move(done));
}

void http_api::use_session(const route& r, const call& c) {
  allow_parameters(c->req, {});
  if (r.id == 0) throw bad_request("0 is not a valid session id: open a session with POST /v1/sessions");
  require_condition(c->req, false);
  const bool keeps = c->req.method == "POST";
  auto done = after_write(c, [c, id = r.id, keeps](std::error_code error, const write_result& result) {
    if (error) throw problem_of(error);
    set_version(c->res, result.at);
    send_json(c, json_writer().number("session", id).boolean("open", keeps));
  });
  if (keeps) return own_member().async_keep_session(r.id, std::move(done));
  own_member().async_close_session(r.id, std::move(done));
}

}  // namespace confmand
