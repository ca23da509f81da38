// Imports as transactions.
#include "confman/files/import_transaction.hpp"

#include <doctest/doctest.h>

#include <string>

#include "unit/map/entries.hpp"

using namespace confman::files;

TEST_CASE("an import happens as a whole, and over nobody's newer values") {
  confman::detail::map_state map;
  const auto commit = [&](const confman::transaction& t) {
    REQUIRE_MESSAGE(!t.problem(), t.problem().what);
    const auto done = map_test::apply(map, confman::detail::command_kind::transaction, {}, t.encoded());
    map.publish();
    return done.code;
  };
  for (const char* key : {"/p/a", "/p/b", "/p/c", "/q"}) map_test::put(map, key, "1");
  map.publish();
  const file_tree wanted{{{"/p/a", "1"}, {"/p/b", "2"}, {"/p/d", "3"}}, "/p"};
  const auto changes = import_changes(map.read(), wanted, missing_keys::erase);
  const confman::transaction import = import_transaction(changes);

  // Whichever of the keys another writer was at, nothing is imported.
  for (const char* key : {"/p/b", "/p/c", "/p/d"}) {
    confman::detail::map_state newer;
    for (const char* old : {"/p/a", "/p/b", "/p/c", "/q"}) map_test::put(newer, old, "1");
    map_test::put(newer, key, "theirs");
    const auto refused =
        map_test::apply(newer, confman::detail::command_kind::transaction, {}, import.encoded());
    CHECK(refused.code == confman::errc::compare_failed);
    newer.publish();
    CHECK(map_test::value_of(newer, key) == "theirs");
  }
  CHECK_FALSE(commit(import));
  CHECK(import_changes(map.read(), wanted, missing_keys::erase).empty());
  CHECK(map.read().size() == 4);  // "/q" stays
}

TEST_CASE("an import writes an empty value, and doesn't take it for a missing one") {
  confman::detail::map_state map;
  map_test::put(map, "/p/a", "1");
  map.publish();
  const file_tree wanted{{{"/p/a", ""}, {"/p/b", ""}}, "/p"};
  const confman::transaction import =
      import_transaction(import_changes(map.read(), wanted, missing_keys::erase));
  CHECK_FALSE(map_test::apply(map, confman::detail::command_kind::transaction, {}, import.encoded()).code);
  map.publish();
  CHECK(map.read().size() == 2);
  CHECK(import_changes(map.read(), wanted, missing_keys::erase).empty());
}

TEST_CASE("an import that no transaction can hold says so") {
  CHECK(import_transaction({}).problem().what.find("empty") != std::string::npos);
  std::vector<import_change> many;
  for (std::size_t i = 0; i < confman::max_transaction_items / 2; ++i)
    many.push_back({"/" + std::to_string(i), std::nullopt, "x", 0});
  CHECK_FALSE(import_transaction(many).problem());
  many.push_back({"/more", std::nullopt, "x", 0});
  CHECK(import_transaction(many).problem().code == confman::errc::bad_option);
}
