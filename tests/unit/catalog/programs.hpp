// The tests of catalogs share these types of settings, and a way to make catalogs of them.
#pragma once

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/settings/typed_value.hpp"
#include "confman/transaction.hpp"
#include "unit/map/entries.hpp"

namespace catalog_test {

namespace catalog = confman::detail::catalog;
using confman::detail::program_catalog;
using confman::detail::setting_declaration;
using std::chrono::milliseconds;

template <class T>
struct named {
  const char* name;
  T& value;
};
template <class T>
named<T> field(const char* name, T& value) {
  return {name, value};
}

enum class level : std::int8_t { debug = -3, warning = 7, loud = 9 };
constexpr auto setting_names(level) {
  return std::array{std::pair{"debug", level::debug}, std::pair{"warn", level::warning},
                    std::pair{"warning", level::warning}, std::pair{"WARN", level::loud}};
}

struct host {
  std::string name;
  std::uint16_t port = 80;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(field("name", name), field("port", port));
  }
};

struct quota {
  int rate = 5;
  milliseconds window{1000};
  host primary{};
  std::vector<host> hosts{};
  std::vector<level> levels{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(field("rate", rate), field("window", window), field("primary", primary), field("hosts", hosts),
            field("levels", levels));
  }
};

struct tree {
  int weight = 0;
  std::vector<tree> children{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(field("weight", weight), field("children", children));
  }
};

// It stands for the types of nlohmann/json, which are slow to compile.
struct document {
  std::string json = "{}";
};

}  // namespace catalog_test

template <>
struct confman::detail::json_form<catalog_test::document> {
  static void read(std::string_view text, catalog_test::document& to) {
    if (!text.starts_with('{')) throw std::runtime_error("it is no object");
    to.json = text;
  }
  static std::string write(const catalog_test::document& from) { return from.json; }
};

namespace catalog_test {

// Returns what the registry would publish for this declaration.
template <class T>
setting_declaration declared(std::string_view key, T initial, const confman::setting_rules<T>& rules = {}) {
  confman::detail::typed_value<T> value(std::move(initial), rules);
  confman::detail::declaration what{};
  what.description = rules.description;
  what.staged = rules.staged;
  value.annotate(what);
  setting_declaration all = value.describe();
  all.key = key;
  all.secret = rules.secret;
  all.environment = rules.environment ? rules.environment : "";
  return all;
}

inline catalog::entry entry_of(const program_catalog& program) {
  const auto parsed = catalog::parse_entry(confman::detail::catalog_json(program));
  REQUIRE_MESSAGE(parsed, (parsed ? "" : parsed.error().what));
  return *parsed;
}

inline catalog::catalog_set set_of(const std::vector<program_catalog>& programs) {
  std::vector<catalog::entry> all;
  all.reserve(programs.size());
  for (const program_catalog& one : programs) all.push_back(entry_of(one));
  return catalog::catalog_set(std::move(all));
}

inline program_catalog billing() {
  return {"billing",
          "2.4.1",
          {"/billing/"},
          {declared("/billing/timeout", milliseconds(250),
                    {.min = milliseconds(1), .environment = "TIMEOUT", .description = "Wait for\nthe bank"}),
           declared("/billing/quota", quota{}), declared("/billing/login", host{"hunter2"}, {.secret = true}),
           declared("/billing/workers", 4, {.min = 1, .max = 64, .staged = true}),
           declared("/billing/routes", document{}), declared("/shared/level", level::debug)}};
}

// A test_map is a map in format 3 that publishes each change at once.
struct test_map {
  confman::detail::map_state state;

  test_map() {
    confman::detail::command_view raise = map_test::command(confman::detail::command_kind::raise_format, {});
    raise.format = 3;
    REQUIRE(!run(raise));
  }
  std::error_code commit(const confman::transaction& t) {
    REQUIRE_MESSAGE(!t.problem(), t.problem().what);
    const std::string items = t.encoded();
    return run(map_test::command(confman::detail::command_kind::transaction, {}, items));
  }
  void put(std::string_view key, std::string_view value) {
    REQUIRE(!run(map_test::command(confman::detail::command_kind::put, key, value)));
  }
  void erase(std::string_view key) {
    REQUIRE(!run(map_test::command(confman::detail::command_kind::erase, key)));
  }
  [[nodiscard]] confman::map_snapshot now() const { return state.snapshot(); }

 private:
  std::error_code run(const confman::detail::command_view& command) {
    const auto answer = state.apply(map_test::make_entry(state.applied().index.value() + 1, command));
    state.publish();
    return answer.code;
  }
};

inline bool has_text(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

}  // namespace catalog_test
