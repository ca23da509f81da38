// Two member_controls share one map, and exchange their rows in virtual time.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <chrono>
#include <deque>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/control/answer_to.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/setting.hpp"
#include "unit/map/system.hpp"

namespace control_test {

using namespace confman;
using namespace confman::detail;
using namespace confman::detail::control;
using namespace std::chrono_literals;
using fleet::exception_kind;

struct limits {
  int rate = 1, burst = 2;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

std::string billing_catalog(const std::string& version = "1") {
  settings group;
  const setting<int> workers{group, "/billing/workers", 4, {.min = 1, .environment = "CONFMAN_TEST_UNSET"}};
  const setting<int> pin{group, "/billing/pin", 0, {.secret = true, .staged = true}};
  const setting<limits> quota{group, "/billing/quota", {}};
  return group.catalog({.program = "billing", .version = version, .closed = {"/billing/"}});
}

rights role_for(const std::string& read, const std::string& write) {
  return {[read](std::string_view key) { return key.starts_with(read); },
          [write](std::string_view key) { return key.starts_with(write); }, false, false, "ann"};
}

std::string put_items(std::string_view key, std::string_view value) {
  transaction t;
  return t.put(key, value).encoded();
}

bool has(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

class two_members {
 public:
  class member final : public control_owner {
   public:
    member(two_members& all, std::uint64_t id) : all_(all), id_(id), control(*this, id_, id) {}

    [[nodiscard]] instant now() const override { return all_.time; }
    [[nodiscard]] std::int64_t wall_time() const override { return all_.time.count(); }
    [[nodiscard]] map_snapshot snapshot() const override { return all_.map.snapshot(); }
    [[nodiscard]] node_status status() const override {
      node_status s;
      s.id = id_;
      s.leader = node_id(1);
      s.term = term_t(1);
      s.members.incoming = {{node_id(1), {}}, {node_id(2), {}}};
      s.members.incoming.resize(all_.size);
      return s;
    }
    [[nodiscard]] cluster_id cluster() const override { return cluster_id(7); }
    [[nodiscard]] timeline_id timeline() const override { return timeline_id(8); }
    [[nodiscard]] bool sends_rows(node_id) const override { return true; }
    void commit(const transaction& t, completion done) override {
      all_.later.emplace_back([this, t, done] {
        if (++all_.commits > all_.commits_fail_after) return done(failure(all_.commit_error), 0);
        const apply_result answer = map_test::commit_published(all_.map, t);
        for (member& each : all_.members) each.control.on_change();
        done(answer.code ? failure(answer.code, "the commit failed") : failure(), answer.revision);
      });
    }
    void barrier(std::uint64_t, completion done) override {
      all_.later.emplace_back([done] { done({}, 0); });
    }
    void send(node_id peer, std::string bytes) override {
      all_.later.emplace_back([this, peer, bytes] { all_.at(peer.value()).on_peer(id_, bytes); });
    }
    void report(event what) override { all_.events.push_back(what.what); }

   private:
    two_members& all_;
    const node_id id_;

   public:
    member_control control;
  };

  // Member 1 leads. Member 2 runs billing, and its table takes the readers' rows.
  explicit two_members(bool upgraded = true) {
    members.emplace_back(*this, 1).control.on_change();
    members.emplace_back(*this, 2).control.on_change();
    at(2).on_own_row({.id = 2, .sequence = 1, .name = "two", .member = 2, .catalog = hash},
                     std::make_shared<const std::string>(json));
    if (upgraded) REQUIRE(ask(upgrade{}));
    pass(5s);
  }

  member_control& at(std::uint64_t id) { return members[id - 1].control; }

  void pass(fleet::duration span) {
    for (const instant end = time + span; time < end; time += 10ms) {
      if (origin_ != 0) at(2).rows().hear(origin_, time);
      for (member& each : members)
        if (each.control.next_time() <= time) each.control.on_time();
      for (; !later.empty(); later.pop_front()) later.front()();
    }
  }

  // The request and its answer pass through their encodings.
  template <class Request>
  result<typename Request::answer> ask(Request asked, const rights& who = {}) {
    result<answer> got = failure(errc::timed_out, "there was no answer");
    at(1).handle(*decode_request(encode(request(std::move(asked)))), who,
                 [&got](result<answer> whole) { got = whole ? decode_answer(encode(*whole)) : whole; });
    pass(10ms);
    return answer_to<Request>(std::move(got));
  }

  void report(fleet::process_row row, fleet::known_process known = {}) {
    if (origin_ == 0) origin_ = at(2).rows().open(false, time);
    row.sequence = ++sequence_;
    row.name = "host-" + std::to_string(row.id);
    row.catalog = hash;
    row.first_revision = 1;
    known.row = std::make_shared<const fleet::process_row>(std::move(row));
    REQUIRE(at(2).rows().take(origin_, known, false));
  }

  std::uint64_t put(std::string_view key, std::string_view value) {
    map_test::put(map, key, value);
    map.publish();
    return map.snapshot().revision();
  }

  const std::string json = billing_catalog();
  const fleet::catalog_hash hash = hash_of_catalog(json);
  map_state map;
  std::size_t size = 2;  // The membership has the first members.
  instant time = 1h;
  int commits = 0;
  int commits_fail_after = std::numeric_limits<int>::max();
  errc commit_error = errc::storage_failed;
  std::deque<std::function<void()>> later;
  std::vector<std::string> events;
  std::deque<member> members;

 private:
  fleet::origin_id origin_ = 0;
  std::uint64_t sequence_ = 0;
};

const process_group& group_in(const key_usage& usage, value_source source) {
  static const process_group none;
  for (const process_group& group : usage.groups)
    if (group.source == source) return group;
  return none;
}

TEST_CASE(
    "control: nothing is stored or sent before the upgrade, and a member's catalog is stored after it") {
  two_members c(false);
  CHECK(c.map.snapshot().revision() == 0);
  CHECK(c.at(1).next_time() == instant::max());
  CHECK_FALSE(c.ask(list_catalogs{})->upgraded);
  CHECK(c.ask(add_catalog{c.json}).error().code == errc::format_unsupported);
  CHECK(c.ask(upgrade{}, role_for("/", "/")).error().code == errc::not_allowed);
  CHECK_FALSE(c.at(2).own_catalog_settled());

  const std::uint64_t upgraded_at = c.ask(upgrade{})->revision;
  CHECK(c.ask(upgrade{})->revision >= upgraded_at);
  c.pass(200ms);
  CHECK(c.at(2).own_catalog_settled());
  // The table may still lack rows, so nobody can wait for all processes.
  CHECK(c.ask(summarize_fleet{.revision = 1}).error().code == errc::busy);
  c.pass(5s);
  const catalog_list list = *c.ask(list_catalogs{});
  REQUIRE(list.catalogs.size() == 1);
  CHECK((list.catalogs[0].program == "billing" && list.catalogs[0].processes == 1));
  const std::uint64_t idle = c.map.snapshot().revision();
  c.pass(30s);
  CHECK(c.map.snapshot().revision() == idle);
  CHECK(c.ask(summarize_fleet{.revision = 1})->unreported == 1);
}

TEST_CASE("control: answers say when processes may be missing, and no catalog is forgotten meanwhile") {
  two_members c(false);
  CHECK(c.ask(summarize_fleet{})->complete);
  REQUIRE(c.ask(upgrade{}));
  REQUIRE(c.ask(add_catalog{billing_catalog("2")}));
  for (const bool complete : {false, true}) {
    CHECK(c.ask(summarize_fleet{})->complete == complete);
    CHECK(c.ask(list_processes{})->complete == complete);
    CHECK(c.ask(list_catalogs{})->complete == complete);
    CHECK((c.ask(forget_catalogs{"billing", "2"}).error().code == errc::busy) == !complete);
    c.pass(5s);
  }
}

TEST_CASE("control: a secret outlasts its catalog, unless another catalog declares the key as plain") {
  two_members c;
  const auto vault = [](bool secret) {
    settings group;
    const setting<int> code{group, "/vault/code", 0, {.secret = secret}};
    return group.catalog({.program = "vault"});
  };
  REQUIRE(c.ask(add_catalog{vault(true)}));
  c.put("/vault/code", "1234");
  REQUIRE(c.ask(forget_catalogs{"vault"}));
  CHECK(c.ask(list_secrets{"/vault/"})->keys == std::vector<std::string>{"/vault/code"});
  CHECK(c.ask(list_secrets{"/vault/"}, role_for("/other/", "/"))->keys.empty());
  REQUIRE(c.ask(add_catalog{vault(false)}));
  CHECK(c.ask(list_secrets{"/vault/"})->keys.empty());
}

TEST_CASE("control: catalogs are added and forgotten by those who may declare their keys") {
  two_members c;
  const std::string next = billing_catalog("2");
  rights declarer = role_for("/search/", "/");
  CHECK(c.ask(add_catalog{next}, declarer).error().code == errc::not_allowed);
  declarer.declare = true;
  CHECK(has(c.ask(add_catalog{next}, declarer).error().what, "may not read"));
  CHECK(c.ask(add_catalog{"{"}).error().code == errc::bad_value);
  REQUIRE(c.ask(add_catalog{next}));
  REQUIRE(c.ask(add_catalog{next}));
  CHECK(c.ask(list_catalogs{})->catalogs.size() == 2);

  CHECK(has(c.ask(get_catalog{c.hash})->json, "/billing/workers"));
  CHECK_FALSE(has(c.ask(get_catalog{c.hash}, declarer)->json, "/billing/"));
  CHECK(c.ask(list_secrets{"/"})->keys == std::vector<std::string>{"/billing/pin"});
  CHECK(c.ask(list_secrets{"/"}, declarer)->keys.empty());

  CHECK(has(c.ask(forget_catalogs{"billing"}).error().what, "still running"));
  CHECK(c.ask(forget_catalogs{"billing", "2"}, declarer).error().code == errc::not_allowed);
  CHECK(c.ask(forget_catalogs{"billing", "2"})->revision != 0);
  CHECK(c.ask(forget_catalogs{"billing", "2"})->revision == 0);
  CHECK(c.ask(list_catalogs{})->catalogs.size() == 1);
}

TEST_CASE("control: a request that fails after its first commit does not say that nothing was done") {
  two_members c;
  for (const char* const version : {"1", "2"})
    REQUIRE(c.ask(add_catalog{catalog_json({.program = "vault", .version = version})}));
  c.commits_fail_after = c.commits + 1;
  CHECK(c.ask(forget_catalogs{"vault"}).error().code == errc::outcome_unknown);
  CHECK(c.ask(list_catalogs{})->catalogs.size() == 2);
  CHECK(c.ask(forget_catalogs{"vault"}).error().code == errc::storage_failed);
  c.commit_error = errc::compare_failed;
  const failure contended = c.ask(forget_catalogs{"vault"}).error();
  CHECK((contended.code == errc::busy && has(contended.what, "other changes kept interfering")));
}

TEST_CASE("control: a process's malformed catalog is reported, and not stored") {
  two_members c;
  c.at(1).on_own_row({.id = 1, .sequence = 1, .member = 1, .catalog = 99},
                     std::make_shared<const std::string>("{"));
  c.pass(5s);
  CHECK(has(c.events.at(0), "catalog is not stored, so its settings are not validated"));
  const failure absent = c.ask(get_catalog{99}).error();
  CHECK((absent.code == errc::bad_option && has(absent.what, "list them again")));
}

TEST_CASE("control: a verdict depends on no value that the caller may not read") {
  two_members c;
  c.put("/billing/pin", "1234");
  c.put("/billing/quota/burst", "hunter2");
  write_validator validator;
  const auto check = [&](std::string_view key, std::string_view value, const rights& who) {
    const failure one = validator.check(c.map.snapshot(), key, value, skipped_checks::none, who);
    CHECK(one.what ==
          validator.check_items(c.map.snapshot(), put_items(key, value), skipped_checks::none, who).what);
    return one;
  };
  const rights blind = role_for("/other/", "/");
  CHECK_FALSE(check("/billing/pin", "1234", {}));
  CHECK(check("/billing/pin", "1234", blind).what == check("/billing/pin", "1235", blind).what);
  CHECK_FALSE(has(check("/billing/quota/rate", "5", blind).what, "hunter2"));
  CHECK(check("/billing/workers", "0", blind).code == errc::bad_value);
  CHECK(has(check("/billing/wrokers", "2", {}).what, "/billing/workers"));
  CHECK_FALSE(has(check("/billing/wrokers", "2", blind).what, "/billing/workers"));

  transaction erasing, pruning, announcing, second;
  erasing.erase("/billing/pin");
  pruning.put("/billing/workers", "2").erase_below("/billing/");
  announcing.owned_by(5).put("/billing/workers", "2").otherwise(second.put("/billing/host", "up"));
  CHECK(validator.check(c.map.snapshot(), "/billing/pin", std::nullopt, skipped_checks::none, blind));
  CHECK(validator.check_items(c.map.snapshot(), erasing.encoded(), skipped_checks::none, blind));
  CHECK(validator.check_items(c.map.snapshot(), pruning.encoded(), skipped_checks::none, blind));
  CHECK_FALSE(validator.check_items(c.map.snapshot(), announcing.encoded(), skipped_checks::none, blind));

  CHECK(check("/billing/pin", "1", {}));
  CHECK_FALSE(validator.check(c.map.snapshot(), "/billing/pin", "1", skipped_checks::staging, {}));
  CHECK(validator.check(c.map.snapshot(), "/billing/pin", "x", skipped_checks::staging, {}));
  const verdict forced = *c.ask(check_change{put_items("/billing/workers", "x"), skipped_checks::all});
  CHECK((forced.refusals.empty() && forced.declared == std::vector<std::string>{"/billing/workers"}));
  CHECK(c.ask(check_change{put_items("/billing/workers", "x")})->refusals.size() == 1);
  CHECK(c.ask(check_change{put_items("/billing/workers", "2")}, role_for("/", "/other/")).error().code ==
        errc::not_allowed);
}

TEST_CASE("control: every member groups the processes by the value in force") {
  two_members c;
  const std::string key = "/billing/workers";
  const std::uint64_t good = c.put(key, "8"), last = c.put(key, "9");
  for (fleet::process_id id = 10; id < 20; ++id) c.report({.id = id, .handled = last + id});
  c.report({.id = 20, .handled = last, .exceptions = {{key, exception_kind::refused, good, "it is odd"}}});
  c.report({.id = 21, .handled = good, .exceptions = {{key, exception_kind::environment, 0, "WORKERS"}}});
  // These two had trouble with the earlier value, and have not handled the last one.
  c.report({.id = 22, .handled = good, .exceptions = {{key, exception_kind::refused, 0, "it is even"}}});
  c.report(
      {.id = 23, .handled = good, .exceptions = {{key, exception_kind::callback_failed, good, "threw"}}});
  c.report(
      {.id = 24, .handled = good, .exceptions = {{key, exception_kind::callback_failed, last, "hangs"}}});
  c.report({.id = 25, .handled = last, .more_exceptions = 1});
  c.report({.id = 26, .handled = last}, {.state = fleet::presence::lost, .absent_since = c.time - 20s});
  c.report({.id = 27, .handled = last, .left = true},
           {.state = fleet::presence::left, .absent_since = c.time});
  c.report({.id = 28, .exceptions = {{key, exception_kind::refused, 0, "it lies"}}}, {.binding = false});
  c.report({.id = 29, .exceptions = {{key, exception_kind::refused, 0, "it lies"}}}, {.prefix = "/other/"});
  c.pass(1s);

  const fleet_summary summary = *c.ask(summarize_fleet{.keys = {key, "/undeclared"}});
  REQUIRE(summary.keys.size() == 1);
  const key_usage& usage = summary.keys[0];
  CHECK(usage.split);
  CHECK(
      (usage.groups[0].processes == 10 && usage.groups[0].value == "9" && usage.groups[0].names.size() == 5));
  const process_group& refused = group_in(usage, value_source::refused);
  CHECK((refused.processes == 1 && refused.value == "8" && refused.reason == "it is odd"));
  CHECK(group_in(usage, value_source::pending).processes == 3);  // Member 2 is one of them.
  for (const value_source source :
       {value_source::environment, value_source::failed, value_source::unlisted, value_source::unreachable})
    CHECK(group_in(usage, source).processes == 1);
  CHECK((summary.lost == 1 && summary.left == 1 && summary.unreported == 2));
  CHECK(group_in(c.ask(summarize_fleet{.keys = {key}, .absent_ms = 5000})->keys[0], value_source::unreachable)
            .processes == 0);

  CHECK(c.ask(summarize_fleet{.prefix = "/"})->keys.size() == 3);
  CHECK(c.ask(summarize_fleet{.prefix = "/", .only_problems = true})->keys.size() == 1);
  CHECK(c.ask(summarize_fleet{.prefix = "/"}, role_for("/billing/q", "/"))->keys.size() == 1);
  CHECK(c.at(1).measure().split_keys == 1);
  CHECK(c.at(1).measure().refusing == c.at(2).measure().refusing);
  const process_page page = *c.ask(list_processes{}, role_for("/other/", "/"));
  CHECK(page.processes.size() == 21);
  for (const listed_process& one : page.processes) CHECK(one.status.row.exceptions.empty());
}

TEST_CASE("control: a wait for an erase counts the processes that have not handled it") {
  two_members c;
  c.report({.id = 10, .handled = c.put("/billing/pin", "1234")});
  c.pass(1s);
  CHECK(group_in(c.ask(summarize_fleet{.keys = {"/billing/pin"}})->keys[0], value_source::key).value ==
        "(secret)");
  const std::uint64_t erased = map_test::erase(c.map, "/billing/pin").revision;
  c.map.publish();
  const key_usage usage = c.ask(summarize_fleet{.keys = {"/billing/pin"}, .revision = erased})->keys[0];
  CHECK(group_in(usage, value_source::pending).processes == 2);
}

TEST_CASE("control: a member that is removed has left, and is not lost") {
  two_members c;
  c.size = 1;
  c.pass(20s);
  const fleet_summary summary = *c.ask(summarize_fleet{});
  CHECK((summary.left == 1 && summary.lost == 0 && summary.live == 0));
}

TEST_CASE("control: the list of processes has pages") {
  two_members c;
  for (fleet::process_id id = 10; id < 1009; ++id) c.report({.id = id});
  c.pass(2s);
  std::size_t seen = 0, pages = 0;
  for (process_page page{.truncated = true}; page.truncated; ++pages) {
    page = *c.ask(list_processes{"/billing/quota/rate", seen == 0 ? 0 : page.processes.back().status.row.id});
    seen += page.processes.size();
  }
  CHECK((seen == 1000 && pages > 1));
}

TEST_CASE("control: the controller pauses before it repeats a step that the log has refused") {
  two_members c;
  c.report({.id = 10});
  c.pass(1s);
  REQUIRE(c.ask(start_rollout{put_items("/billing/workers", "2"), {*rollout::parse_stages("1")}, 5}));
  c.commits_fail_after = 0;
  c.commits = 0;
  c.pass(10s);
  CHECK((c.commits >= 2 && c.commits <= 6));
}

TEST_CASE("control: a rollout is validated, starts once, and ends only for a role that may write its keys") {
  two_members c;
  c.report({.id = 10});
  c.pass(1s);
  const rights ann = role_for("/", "/billing/");
  start_rollout start{put_items("/billing/workers", "0"), {*rollout::parse_stages("1")}, 5};
  CHECK(c.ask(start, ann).error().code == errc::bad_value);
  start.items = put_items("/billing/workers", "2");
  CHECK(c.ask(start, role_for("/", "/other/")).error().code == errc::not_allowed);
  const rollout::status started = c.ask(start, ann)->rollouts.at(0);
  CHECK((started.actor == "ann" && started.state == rollout::phase::running));
  CHECK(c.ask(start, ann)->rollouts.at(0).id == started.id);
  CHECK(c.ask(list_rollouts{})->rollouts.size() == 1);
  CHECK(c.at(2).measure().running_rollouts == 1);

  CHECK(c.ask(list_rollouts{}, role_for("/other/", "/other/"))->rollouts.empty());
  CHECK(c.ask(list_rollouts{started.id}, role_for("/other/", "/"))->rollouts.at(0).changes.at(0).value ==
        "(hidden)");
  CHECK(c.ask(end_rollout{started.id, true}, role_for("/", "/other/")).error().code == errc::not_allowed);
  CHECK(c.ask(end_rollout{started.id, true}, ann)->rollouts.at(0).state == rollout::phase::promoted);
  CHECK(c.ask(end_rollout{started.id, false}, ann)->rollouts.at(0).state == rollout::phase::promoted);
  CHECK(map_test::value_of(c.map, "/billing/workers") == "2");
  CHECK(c.ask(end_rollout{started.id + 1}).error().code == errc::bad_option);

  c.put("/billing/workers", "3");
  CHECK(c.ask(control::purge_history{"/billing/workers"}, ann).error().code == errc::not_allowed);
  CHECK_FALSE(kept_versions(c.map.snapshot(), "/billing/workers").empty());
  REQUIRE(c.ask(control::purge_history{"/billing/workers"}));
  CHECK(kept_versions(c.map.snapshot(), "/billing/workers").empty());
}

TEST_CASE("control: a truncated or extended request is refused, and an extended answer is read") {
  const std::string bytes = encode(request(summarize_fleet{.prefix = "/a", .keys = {"/b"}}));
  for (std::size_t size = 0; size < bytes.size(); ++size) CHECK_FALSE(decode_request(bytes.substr(0, size)));
  CHECK_FALSE(decode_request(bytes + "x"));
  CHECK_FALSE(decode_request("\x7f"));
  CHECK(std::get<done>(*decode_answer(encode(answer(done{5})) + "x")).revision == 5);
  const failure other = answer_to<list_catalogs>(answer(done{5})).error();
  CHECK((other.code == errc::bad_frame && has(other.what, "another kind of request")));
}

}  // namespace control_test
