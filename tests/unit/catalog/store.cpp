// These tests publish, pin and erase catalogs in a map.
#include <algorithm>
#include <random>
#include <set>

#include "confman/detail/catalog/store.hpp"
#include "confman/detail/map/system_state.hpp"
#include "unit/catalog/programs.hpp"

namespace catalog_test {
namespace {

using std::chrono::minutes;

catalog::entry release(const std::string& program, int version, const std::vector<std::string>& keys = {},
                       bool secret = false) {
  program_catalog made{program, std::to_string(version)};
  for (const std::string& key : keys) made.settings.push_back(declared(key, 0, {.secret = secret}));
  return entry_of(made);
}

catalog::entry pinned(catalog::entry one) {
  one.pinned = true;
  return one;
}

catalog::entry only_listed(catalog::entry one) {
  one.binding = false;
  return one;
}

struct stored_catalogs : test_map {
  catalog::store cache;

  // Returns "done", "nothing" or the error.
  std::string publish(const catalog::entry& wanted) {
    const auto made = cache.publish(now(), wanted);
    if (!made) return made.error().what;
    return apply(*made) ? "done" : "nothing";
  }
  bool apply(const std::optional<confman::transaction>& t) {
    if (t) REQUIRE(!commit(*t));
    return t.has_value();
  }
  bool forget(const catalog::entry& one) { return apply(cache.erase(now(), one.hash)); }
  std::string expire(minutes time, const std::set<catalog::catalog_hash>& in_use = {}) {
    for (int steps = 0; apply(cache.expire(now(), time, in_use)); ++steps) REQUIRE(steps < 20);
    return titles();
  }
  // A pinned catalog is marked with !, and one that is not binding with ?.
  std::string titles() {
    std::string all;
    for (const catalog::entry& one : cache.refresh(now())->entries())
      all += one.content->title() + (one.pinned ? "!;" : one.binding ? ";" : "?;");
    return all;
  }
  [[nodiscard]] std::string marks() const {
    std::string all;
    confman::detail::scan_system(now(), "D", [&](const confman::record& mark) {
      (((all += mark.key()) += '=') += mark.value()) += ';';
      return true;
    });
    return all;
  }
};

TEST_CASE_FIXTURE(stored_catalogs, "a key stays marked until its last catalog is erased") {
  const auto first = release("a", 1, {"/x", "/y"}), second = release("b", 1, {"/y", "/z"}, true);
  CHECK((publish(first) == "done" && publish(first) == "nothing"));
  CHECK(publish(second) == "done");
  CHECK(marks() == "Dx=p;Dy=s;Dz=s;");
  CHECK(now().size() == 0);
  CHECK((forget(second) && !forget(second)));
  CHECK(marks() == "Dx=p;Dy=p;");
  CHECK((forget(first) && marks().empty() && titles().empty()));
  CHECK(has_text(publish(release("", 1)), "names no program"));
}

TEST_CASE_FIXTURE(stored_catalogs, "a secret stays marked while it has a value") {
  const auto secrets = release("a", 1, {"/x", "/y"}, true);
  publish(secrets);
  publish(release("a", 2, {"/x"}));
  put("/x", "1");
  put("/y/field", "1");
  forget(secrets);
  expire(minutes(0));
  CHECK(marks() == "Dx=s;Dy=s;");
  erase("/x");
  erase("/y/field");
  expire(minutes(0));
  CHECK(marks() == "Dx=p;");
}

TEST_CASE_FIXTURE(stored_catalogs, "the parsed catalogs are reused") {
  const auto first = release("a", 1, {"/x"});
  publish(first);
  const auto before = cache.refresh(now());
  put("/x", "1");
  CHECK(cache.refresh(now()) == before);
  publish(release("a", 2));
  CHECK(cache.refresh(now()) != before);
  CHECK(cache.refresh(now())->entries()[0].content == before->entries()[0].content);
  CHECK(*catalog::store().refresh(now())->entries()[0].json == *first.json);
}

TEST_CASE_FIXTURE(stored_catalogs, "a catalog that is not binding marks nothing until it becomes binding") {
  const auto one = release("a", 1, {"/x"});
  publish(only_listed(one));
  CHECK((titles() == "a 1?;" && marks().empty() && cache.refresh(now())->keys().empty()));
  CHECK((publish(one) == "done" && publish(only_listed(one)) == "nothing"));
  CHECK((titles() == "a 1;" && marks() == "Dx=p;"));
}

TEST_CASE_FIXTURE(stored_catalogs, "catalogs expire after 10 minutes, except the one that ran last") {
  const auto old = release("a", 1), rolled_back = release("a", 2);
  for (const auto& one : {old, rolled_back, only_listed(release("a", 3)), release("b", 1)}) publish(one);
  expire(minutes(0), {old.hash, rolled_back.hash});
  expire(minutes(1), {old.hash});
  CHECK(expire(minutes(9)) == "a 1;a 2;a 3?;b 1;");
  SUBCASE("with the same leader") {
    CHECK(expire(minutes(60)) == "a 1;b 1;");
  }
  SUBCASE("with a new leader") {
    cache.restart_expiry();
    CHECK(expire(minutes(60)) == "a 1;a 2;a 3?;b 1;");
    CHECK(expire(minutes(70), {old.hash}) == "a 1;b 1;");
  }
}

TEST_CASE_FIXTURE(stored_catalogs, "a pin ends when that catalog or a later one of its program runs") {
  const auto running = release("a", 1), abandoned = release("a", 2), next = release("a", 3);
  for (const auto& one : {running, pinned(abandoned), pinned(next), pinned(release("a", 4))}) publish(one);
  expire(minutes(0), {running.hash});
  CHECK(publish(next) == "nothing");
  CHECK(expire(minutes(100)) == "a 1;a 2!;a 3!;a 4!;");
  CHECK(expire(minutes(101), {next.hash}) == "a 3;a 4!;");
}

TEST_CASE_FIXTURE(stored_catalogs, "a catalog that is not binding neither unpins nor replaces another one") {
  const auto untrusted = only_listed(release("a", 3));
  for (const auto& one : {release("a", 1), pinned(release("a", 2)), untrusted}) publish(one);
  expire(minutes(0), {untrusted.hash});
  CHECK(expire(minutes(60), {untrusted.hash}) == "a 1;a 2!;a 3?;");
}

TEST_CASE_FIXTURE(stored_catalogs, "the number of catalogs is limited") {
  for (int i = 0; i < 16; ++i) publish(only_listed(release("a", 100 + i)));
  CHECK(has_text(publish(only_listed(release("a", 99))), "its program has 16 catalogs"));
  for (int i = 0; i < 16; ++i) CHECK(publish(release("a", i)) == "done");
  CHECK(has_text(publish(release("a", 16)), "the catalog of a 16 cannot be stored: its program has 16"));
  for (int i = 16; i < 64; ++i) publish(only_listed(release(std::to_string(i), 0)));
  CHECK(has_text(publish(only_listed(release("b", 0))), "64 catalogs are not binding"));
  for (int i = 80; i < 256; ++i) publish(release(std::to_string(i), 0));
  CHECK(has_text(publish(release("b", 0)), "the cluster has 256 catalogs"));
  CHECK(publish(pinned(release("a", 0))) == "done");
}

TEST_CASE_FIXTURE(stored_catalogs,
                  "a large catalog is marked in several steps, and declared keys are limited") {
  using confman::detail::max_catalog_settings;
  const auto largest = [](std::size_t program) {
    std::vector<std::string> keys;
    keys.reserve(max_catalog_settings);
    for (std::size_t i = 0; i < max_catalog_settings; ++i)
      keys.push_back('/' + std::to_string(program * max_catalog_settings + i));
    return release(std::to_string(program), 1, keys);
  };
  CHECK(publish(largest(0)) == "done");
  for (int step = 0; step < 4; ++step) expire(minutes(0));
  const std::string all = marks();
  CHECK(static_cast<std::size_t>(std::count(all.begin(), all.end(), ';')) == max_catalog_settings);
  for (std::size_t program = 1; program < 8; ++program) CHECK(publish(largest(program)) == "done");
  CHECK(has_text(publish(release("b", 1, {"/more"})), "131073 keys, and the limit is 131072"));
}

TEST_CASE_FIXTURE(stored_catalogs,
                  "keys with much history are marked in several steps, but secrets at once") {
  constexpr int count = 280;  // Each gets 32 versions, so 256 of them fit into one step.
  program_catalog program{"a", "1"};
  for (int i = 0; i < count; ++i) program.settings.push_back(declared('/' + std::to_string(i), 0));
  program.settings.push_back(declared("/new", 0));
  program.settings.push_back(declared("/secret", 0, {.secret = true}));
  for (int version = 0; version <= 32; ++version) {
    confman::transaction t;
    for (int i = 0; i < count; ++i) t.put('/' + std::to_string(i), "1");
    apply(t.put("/secret", "1").note("alice", ""));
  }
  const auto marked = [this] {
    const std::string all = marks();
    return std::count(all.begin(), all.end(), ';');
  };
  const auto one = entry_of(program);
  publish(one);
  CHECK((marked() == 257 && has_text(marks(), "Dnew=p;Dsecret=s;")));
  expire(minutes(0));
  CHECK(marked() == count + 2);
  forget(one);
  CHECK(marked() == count - 256 + 1);
  expire(minutes(0));
  CHECK(marks() == "Dsecret=s;");
}

TEST_CASE_FIXTURE(stored_catalogs, "members that publish and erase from stale views keep the marks right") {
  const catalog::entry all[] = {release("a", 1, {"/x"}), release("a", 2, {"/x", "/y"}),
                                release("b", 1, {"/y"}, true)};
  catalog::store members[3];
  std::vector<confman::map_snapshot> views(3, now());
  std::mt19937 random(19);
  int conflicts = 0, successes = 0;
  for (int round = 0; round < 300; ++round) {
    const std::size_t member = random() % 3;
    const catalog::entry& one = all[random() % 3];
    if (random() % 2 == 0) views[member] = now();
    const std::optional<confman::transaction> t = random() % 2 == 0
                                                      ? *members[member].publish(views[member], one)
                                                      : members[member].erase(views[member], one.hash);
    if (t) ++(commit(*t) ? conflicts : successes);
    const std::string stored = titles();
    const bool x = has_text(stored, "a "), y = has_text(stored, "a 2"), secret = has_text(stored, "b 1");
    REQUIRE(marks() == std::string(x ? "Dx=p;" : "") + (secret ? "Dy=s;" : y ? "Dy=p;" : ""));
  }
  CHECK((conflicts > 20 && successes > 20));
}

}  // namespace
}  // namespace catalog_test
