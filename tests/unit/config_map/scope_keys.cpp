// The keys of a scope, without a map.
#include <doctest/doctest.h>

#include <string>

#include "confman/api/map/limits.hpp"
#include "confman/detail/config_map/scope_keys.hpp"

using namespace confman;
using namespace confman::detail;
using detail::scope_keys;

TEST_CASE("a key in a scope stands behind the prefix, whether that ends with a slash or not") {
  for (const char* const prefix : {"/prod/billing", "/prod/billing/"}) {
    const scope_keys keys(prefix);
    CHECK(keys.whole("/rate") == "/prod/billing/rate");
    CHECK(keys.whole("/") == "/prod/billing/");
    CHECK(keys.whole_prefix("") == "/prod/billing/");  // not those of /prod/billing2
    CHECK(keys.whole_prefix("/r") == "/prod/billing/r");
    CHECK(std::string("/prod/billing/rate").substr(keys.hidden()) == "/rate");
  }
  CHECK(scope_keys("/").whole("/rate") == "/rate");
  CHECK(scope_keys("//").whole("/rate") == "//rate");  // a key like any other
}

TEST_CASE("what is no key isn't one in a scope either, and a prefix that is none makes none") {
  const scope_keys keys("/prod");
  CHECK(validate_key(keys.whole("")).code == errc::key_empty);
  CHECK(validate_key(keys.whole("rate")).code == errc::key_not_a_path);  // not /prodrate
  CHECK(keys.whole_prefix("rate") == "rate");
  CHECK(validate_key(scope_keys("/" + std::string(500, 'p')).whole("/" + std::string(20, 'k'))).code ==
        errc::key_too_long);
  for (const char* const prefix : {"", "prod", "prod/"}) {
    const scope_keys none(prefix);
    CHECK(validate_key(none.whole("/rate")).code == errc::key_not_a_path);
    CHECK(validate_key(none.whole_prefix("")).code == errc::key_not_a_path);  // and so lists nothing
    CHECK(validate_key(none.whole_prefix("/")).code == errc::key_not_a_path);
  }
}

TEST_CASE("a transaction in a scope is the same one, with whole keys") {
  const auto fill = [](transaction& t, transaction& other, const std::string& below) {
    t.expect(below + "/a", 7).expect_present(below + "/b").expect_value(below + "/c", "v");
    t.put(below + "/a", "1").erase(below + "/b").erase_below(below + "/old/").note("me", "why");
    other.put(below + "/a", "2").note("you", "");
    t.otherwise(other).otherwise(transaction());
  };
  transaction relative, whole, of_relative, of_whole;
  fill(relative, of_relative, "");
  fill(whole, of_whole, "/prod");
  CHECK(scope_keys("/prod").whole(relative).encoded() == whole.encoded());
  CHECK(scope_keys("/prod").whole(relative).size() == whole.size());
}

TEST_CASE("a transaction that can't be committed says why in a scope, too") {
  const scope_keys keys("/prod");
  CHECK(keys.whole(transaction()).problem().code == errc::bad_option);
  transaction no_path;
  no_path.put("rate", "1");
  CHECK(keys.whole(no_path).problem().code == errc::key_not_a_path);
  transaction beside;
  beside.erase_below("/old");
  CHECK(keys.whole(beside).problem().what.find("ends in '/'") != std::string::npos);
  transaction long_key, other;
  other.put("/" + std::string(510, 'k'), "1");
  long_key.put("/a", "1").otherwise(other);
  CHECK_FALSE(long_key.problem());
  CHECK(keys.whole(long_key).problem().code == errc::key_too_long);
  CHECK(keys.whole(long_key).problem().what.find("'/prod/kkk") != std::string::npos);
}

TEST_CASE("a lock that a transaction expects keeps its key in a scope") {
  struct some_lock {
    std::uint64_t fence() const { return 1; }
    bool still_held() const { return true; }
    std::string_view key() const { return "/l/place"; }
    std::uint64_t revision() const { return 7; }
  };
  transaction locked, t;
  locked.expect(some_lock()).put("/a", "1");
  t.expect("/l/place", 8).otherwise(locked);
  transaction whole_locked, whole;
  whole_locked.expect("/l/place", 7).put("/prod/a", "1");
  whole.expect("/prod/l/place", 8).otherwise(whole_locked);
  CHECK(scope_keys("/prod").whole(locked).encoded() == whole_locked.encoded());
  CHECK(scope_keys("/prod").whole(t).encoded() == whole.encoded());
}
