// Transactions: what they refuse, what their bytes may be, and that they do what a simple model does.
#include <doctest/doctest.h>

#include <map>
#include <ostream>
#include <random>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/transaction.hpp"
#include "unit/map/commit.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

commit_result explained(const transaction& t, const apply_result& answer) {
  return confman::detail::explain_commit(t.encoded(), answer.code, answer, {});
}

template <class T>
concept chains_on_temporaries = requires(T t) {
  std::move(t).put("/a", "1");
};
static_assert(!chains_on_temporaries<transaction>, "a transaction has a name, so that nothing dangles");

}  // namespace

TEST_CASE("a transaction changes many keys in one revision, or none") {
  map_state map;
  const std::uint64_t rate = put(map, "/billing/rate", "1").revision;
  put(map, "/billing/old", "x");
  transaction t;
  t.expect("/billing/rate", rate).put("/billing/rate", "3").put("/billing/burst", "9").erase("/billing/old");
  const apply_result done = commit_published(map, t);
  CHECK_FALSE(done.code);
  CHECK(value_of(map, "/billing/rate") == "3");
  CHECK(value_of(map, "/billing/old") == "(absent)");
  CHECK(map.get("/billing/rate")->modify_revision() == done.revision);
  CHECK(map.get("/billing/burst")->modify_revision() == done.revision);
  CHECK(map.read().size() == 2);

  const apply_result again = commit_published(map, t);
  CHECK(again.code == errc::compare_failed);
  CHECK(map.get("/billing/burst")->modify_revision() == done.revision);
  const commit_result why = explained(t, again);
  CHECK(why.failed == 0);
  CHECK(why.failed_key == "/billing/rate");
  CHECK(why.what ==
        "expectation 0 of the transaction doesn't hold: '/billing/rate' isn't at revision 1 any more: read "
        "it again, and retry with its new revision");
}

TEST_CASE("expectations are checked before anything is changed, each kind by itself") {
  map_state map;
  put(map, "/a", "1");
  const auto holds = [&](const auto& expecting) {
    transaction t;
    t.put("/a", "2").erase("/a").put("/b", "2");  // seen by no expectation
    expecting(t);
    t.put("/a", "1").erase("/b");
    return !commit(map, t).code;
  };
  CHECK(holds([](transaction& t) { t.expect_value("/a", "1").expect("/b", 0).expect_present("/a"); }));
  CHECK_FALSE(holds([](transaction& t) { t.expect_value("/a", "2"); }));
  CHECK_FALSE(holds([](transaction& t) { t.expect_value("/b", ""); }));
  CHECK_FALSE(holds([](transaction& t) { t.expect("/a", 0); }));
  CHECK_FALSE(holds([](transaction& t) { t.expect("/b", 1); }));
  CHECK_FALSE(holds([](transaction& t) { t.expect_present("/b"); }));
}

TEST_CASE("the first branch whose expectations hold is applied, and the answer says which") {
  map_state map;
  put(map, "/owner", "me");
  transaction last, second, first;
  last.put("/branch", "2");
  second.expect_value("/owner", "you").put("/branch", "1").otherwise(last);
  first.expect_present("/owner").expect("/owner", 77).put("/branch", "0").otherwise(second);
  const apply_result done = commit_published(map, first);
  CHECK_FALSE(done.code);
  CHECK(value_of(map, "/branch") == "2");
  const commit_result what = explained(first, done);
  CHECK(what.branch == 2);
  CHECK(what.failed == 1);
  CHECK(what.failed_key == "/owner");
  CHECK(what.what.empty());
}

TEST_CASE("erase_below erases a directory, and what the transaction put there before") {
  map_state map;
  for (const char* key : {"/billing/a", "/billing/b/c", "/billing2/x", "/billing"}) put(map, key);
  transaction t;
  t.put("/billing/new", "gone").erase_below("/billing/").put("/billing/a", "again");
  CHECK_FALSE(commit_published(map, t).code);
  CHECK(map.read().size() == 3);
  CHECK(value_of(map, "/billing/a") == "again");
  CHECK(map.get("/billing/a")->create_revision() == 1);
  CHECK(value_of(map, "/billing2/x") == "v");

  transaction wrong;
  wrong.erase_below("/billing").put("/a", "1");
  CHECK(wrong.problem().code == errc::bad_option);
  CHECK(wrong.problem().what.find("ends in '/'") != std::string::npos);
}

TEST_CASE("a directory of too many keys is refused as a whole, on every member alike") {
  map_state map;
  for (std::size_t i = 0; i < max_transaction_keys; ++i) put(map, "/d/" + std::to_string(i));
  transaction most, more;
  more.put("/one", "more").erase_below("/d/");
  const apply_result refused = commit_published(map, more);
  CHECK(refused.code == errc::bad_option);
  CHECK(explained(more, refused).what.find("more than 4096 keys") != std::string::npos);
  CHECK(map.read().size() == max_transaction_keys);
  most.erase_below("/d/");
  CHECK_FALSE(commit_published(map, most).code);
  CHECK(map.read().size() == 0);
}

TEST_CASE("what can't be committed is refused early, and the text says why") {
  transaction empty, key, value, many, branches, large;
  CHECK(empty.problem().code == errc::bad_option);
  key.put("/good", "1").put("bad", "1").put("", "2");
  CHECK(key.problem().code == errc::key_not_a_path);
  value.put("/a", std::string(max_transaction_bytes + 1, 'v'));
  CHECK(value.problem().code == errc::value_too_large);
  for (std::size_t i = 0; i <= max_transaction_items; ++i) {
    CHECK_FALSE((many.problem() && i != 0));
    many.erase("/a");
  }
  CHECK(many.problem().what.find("4097 expectations and changes") != std::string::npos);
  branches.put("/a", "1");
  for (int i = 0; i < 5; ++i) branches.otherwise(branches);  // 2, 4, 8, 16, 32
  CHECK(branches.problem().what.find("32 branches") != std::string::npos);
  for (int i = 0; i < 17; ++i) large.put("/a", std::string(1 << 20, 'v'));
  CHECK(large.problem().what.find("at most 16777216") != std::string::npos);
  transaction outer;
  outer.put("/a", "1").otherwise(key);
  CHECK(outer.problem().code == errc::key_not_a_path);
}

TEST_CASE("bytes that are no transaction are bad_command, whatever they are") {
  transaction t, other;
  other.erase_below("/d/").erase("/x");
  t.expect("/a", 5).expect_value("/b", "v").put("/c", "w").otherwise(other);
  const std::string good = t.encoded();
  const shared_bytes whole = encode(committing(good));
  const auto back = decode(whole);
  REQUIRE(back);
  CHECK(*back == committing(good));
  CHECK(decode(whole, 1).error().code == errc::format_unsupported);
  std::size_t refused = 0;
  for (std::size_t size = 0; size < good.size(); ++size)
    if (const auto cut = decode(encode(committing(good.substr(0, size)))); !cut) {
      CHECK(cut.error().code == errc::bad_command);
      ++refused;
    }
  CHECK(refused >= good.size() - 6);  // the ends of items are good ones
  std::minstd_rand random(1);
  map_state map;
  for (int i = 0; i < 20'000; ++i) {
    std::string bytes(whole.view());
    for (int n = 0; n < 3; ++n) bytes[random() % bytes.size()] = static_cast<char>(random());
    entry e = make_entry(next_index(map), committing(good));
    e.payload = shared_bytes::copy(bytes);
    const apply_result answer = map.apply(e);
    if (answer.code == errc::format_unsupported) continue;
    map.publish();
  }
}

TEST_CASE("a watch gets a transaction in one batch, whatever its buffer") {
  map_state map;
  const watch_limits small{.max_changes = 2, .max_bytes = 2000};  // the first alone fits
  const auto watch = map.watches().add("/w/", std::nullopt, small, {});
  REQUIRE(watch);
  transaction t;
  for (int i = 0; i < 50; ++i) t.put("/w/" + std::to_string(i), std::string(1000, 'v'));
  t.put("/w/1", "last").put("/elsewhere", "1");
  const std::uint64_t revision = commit_published(map, t).revision;
  const change_batch batch = map.watches().take(*watch, 1);
  CHECK_FALSE(batch.error);
  CHECK(batch.changes.size() == 50);
  CHECK(batch.first == revision);
  CHECK(batch.last == revision);
  // The next one is more than the watch takes while that one waits.
  commit(map, t), commit(map, t);
  map.publish();
  CHECK(map.watches().take(*watch, 1).changes.size() == 50);
  CHECK(map.watches().take(*watch, 1).error.code == errc::watch_lagged);
}

TEST_CASE("in a session a transaction happens once, and its answer is kept") {
  map_state map;
  const std::uint64_t session = open_session(map);
  put(map, "/n", "0");
  transaction t;
  t.expect("/n", 1).put("/n", "1");
  const std::string items = t.encoded();
  const auto refused = map_test::apply(map, in_session(committing(items), session, 1));
  CHECK(refused.code == errc::compare_failed);
  CHECK(encode(map_test::apply(map, in_session(committing(items), session, 1))) == encode(refused));
  transaction good;
  good.expect("/n", 2).put("/n", "1");
  const std::string good_items = good.encoded();
  const auto done = map_test::apply(map, in_session(committing(good_items), session, 2));
  CHECK_FALSE(done.code);
  map.publish();
  map_state other;
  adopt(other, save(map));
  for (map_state* const each : {&map, &other}) {
    const auto again = map_test::apply(*each, in_session(committing(good_items), session, 2));
    CHECK(again.replayed);
    CHECK(encode(again) == encode(done));
    each->publish();
    CHECK(each->get("/n")->key_version() == 2);
  }
}

TEST_CASE("a transaction too large for one entry arrives as an upload") {
  map_state map;
  const std::string value = pattern(300'000);
  transaction t;
  t.put("/large", value).put("/small", "1").expect("/large", 0);
  const std::string items = t.encoded();
  command_view last = committing({});
  last.upload = 7;
  last.key = "/";
  CHECK(map_test::apply(map, last).code == errc::upload_expired);
  for (int round = 0; round < 2; ++round) {  // the second is refused
    REQUIRE(upload(map, 7, "/", items));
    CHECK(map.memory().uploads == 1);
    const auto answer = map_test::apply(map, last);
    CHECK(answer.code == (round == 0 ? std::error_code() : make_error_code(errc::compare_failed)));
    CHECK(map.memory().uploads == 0);
    CHECK(map.memory().upload_bytes == 0);
  }
  map.publish();
  CHECK(value_of(map, "/large") == value);
  const std::string nonsense = pattern(1000);
  REQUIRE(upload(map, 7, "/", nonsense));
  CHECK(map_test::apply(map, last).code == errc::bad_command);
  map.publish();
  CHECK(map.read().size() == 2);
}

namespace {

struct modelled {
  std::string value;
  std::uint64_t created = 0, modified = 0;
  bool operator==(const modelled&) const = default;
};
using model = std::map<std::string, modelled>;

// One branch, built for both sides at once.
struct random_branch {
  random_branch(std::minstd_rand& random, const model& now, std::uint64_t revision) {
    const auto key = [&] { return keys[random() % std::size(keys)]; };
    const auto known = [&](const std::string& k) {
      const auto found = now.find(k);
      return found == now.end() ? modelled() : found->second;
    };
    for (auto n = random() % 3; n != 0; --n) {
      const std::string k = key();
      const modelled is = known(k);
      const bool good = random() % 4 != 0;
      switch (random() % 3) {
        case 0:
          t.expect(k, good ? is.modified : is.modified + 1);
          holds = holds && good;
          break;
        case 1:
          t.expect_present(k);
          holds = holds && is.modified != 0;
          break;
        default:
          t.expect_value(k, good ? is.value : is.value + "x");
          holds = holds && good && is.modified != 0;
      }
    }
    after = now;
    for (auto n = random() % 6; n != 0; --n) {
      const std::string k = key();
      switch (random() % 5) {
        case 0:
          t.erase(k);
          after.erase(k);
          break;
        case 1: {
          const std::string directory = random() % 2 != 0 ? "/a/" : "/a/b/";
          t.erase_below(directory);
          std::erase_if(after, [&](const auto& each) { return each.first.rfind(directory, 0) == 0; });
          break;
        }
        default: {
          const std::string value(random() % 400, static_cast<char>('a' + random() % 26));
          t.put(k, value);
          const std::uint64_t created = known(k).created;
          after[k] = {value, created != 0 ? created : revision, revision};
        }
      }
    }
  }

  static constexpr const char* keys[] = {"/a",     "/a/", "/a/1", "/a/2", "/a/b/1",
                                         "/a/b/2", "/ab", "/b",   "/b/1"};
  transaction t;
  bool holds = true;
  model after;
};

}  // namespace

TEST_CASE("random transactions do what a simple map does, on replicas that take snapshots in between") {
  std::minstd_rand random(20);
  map_state one, two;
  model expected;
  std::size_t applied = 0, refused = 0, elsewhere = 0;
  for (int round = 0; round < 6000; ++round) {
    const std::uint64_t revision = next_index(one);
    random_branch main(random, expected, revision), other(random, expected, revision);
    const bool two_branches = random() % 2 != 0;
    transaction t = main.t;
    if (two_branches) t.otherwise(other.t);
    if (t.problem()) continue;
    const entry e = make_entry(revision, committing(t.encoded()));
    const apply_result answer = one.apply(e);
    CHECK(two.apply(e) == answer);
    const bool second = !main.holds && two_branches && other.holds;
    REQUIRE(answer.code ==
            (main.holds || second ? std::error_code() : make_error_code(errc::compare_failed)));
    REQUIRE(explained(t, answer).branch == (second ? 1 : 0));
    REQUIRE(explained(t, answer).failed.has_value() == !main.holds);
    if (main.holds) expected = main.after;
    if (second) expected = other.after;
    ++(second ? elsewhere : main.holds ? applied : refused);
    if (random() % 3 != 0) continue;  // several entries of one batch
    one.publish(), two.publish();
    model is;
    one.read().for_each_prefix("", [&](const record& r) {
      is[std::string(r.key())] = {std::string(r.value()), r.create_revision(), r.modify_revision()};
      return true;
    });
    REQUIRE(is == expected);
    if (random() % 20 == 0) adopt(two, save(one));
    REQUIRE(one.read().replica_hash() == two.read().replica_hash());
  }
  one.publish(), two.publish();
  CHECK(save(one) == save(two));
  CHECK(applied > 1000);
  CHECK(refused > 300);
  CHECK(elsewhere > 300);
}

TEST_CASE("the map can be read as it was between two transactions, never within one") {
  // The history is kept in portions of 128 changes, and its bound falls into the middle of a transaction.
  map_state map(history_limits{0, 0, 96 << 10});
  std::map<std::uint64_t, std::uint64_t> hashes;  // by revision
  for (int round = 0; round < 8; ++round) {
    transaction t;
    if (round % 3 == 2) t.erase_below("/many/");
    for (int i = 0; i < 150; ++i) t.put("/many/" + std::to_string(i * (round + 1)), std::to_string(round));
    const apply_result done = commit_published(map, t);
    REQUIRE_FALSE(done.code);
    hashes[done.revision] = map.read().state_hash();
  }
  std::size_t found = 0;
  for (const auto& [revision, hash] : hashes) {
    const result<map_snapshot> then = map.at(revision);
    CHECK(static_cast<bool>(then) == (revision >= map.oldest_revision()));
    if (!then) continue;
    ++found;
    CHECK(then->state_hash() == hash);
  }
  CHECK(found >= 2);
  CHECK(found < hashes.size());
  CHECK(map.history("/many/0").back().entry.value() == "7");
}

TEST_CASE("a transaction may not look at the same keys again and again") {
  map_state map;
  for (int i = 0; i < 4000; ++i) put(map, "/d/" + std::to_string(i), "x");
  transaction once, often;
  once.erase_below("/d/");
  for (int i = 0; i < 4000; ++i) often.erase_below("/d/");
  CHECK(commit_published(map, often).code == errc::bad_option);
  CHECK(map.read().size() == 4000);
  CHECK_FALSE(commit_published(map, once).code);
  CHECK(map.read().size() == 0);
}
