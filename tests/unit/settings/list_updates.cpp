// An update leaves unknown fields on their own list element, or it fails. It neither moves nor drops them.
#include <doctest/doctest.h>

#include <algorithm>
#include <cereal/cereal.hpp>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/settings/json_update.hpp"
#include "confman/setting.hpp"

namespace {

struct server {
  std::string host{};
  int load = 1;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(host), CEREAL_NVP(load));
  }
};
using servers = std::vector<server>;

const std::string refused = "(refused)";

// The tests write JSON with single quotes.
std::string swap_quotes(std::string text) {
  for (char& c : text) c = c == '\'' ? '"' : c == '"' ? '\'' : c;
  return text;
}

template <class T, class Use>
auto with_writer(Use use) {
  confman::settings all;
  auto& value = confman::detail::declare<T>(all, "/key", T(), {});
  const confman::detail::setting_writer<T> writer(value);
  confman::detail::release(value);
  return use(writer);
}

template <class T = servers, class Change>
std::string after_update(const std::string& stored, Change change) {
  const auto next =
      with_writer<T>([&](const auto& writer) { return writer.update(swap_quotes(stored), change); });
  if (next) return next->what() == confman::edit::action::keep ? stored : swap_quotes(next->value());
  CHECK(next.error().code == confman::errc::bad_value);
  CHECK_MESSAGE(next.error().what.find("'/key' was not updated") != std::string::npos, next.error().what);
  return refused;
}

// The program read `before` and wants `after`. The field 'x' is unknown wherever `stored` has it.
std::string merged(const std::string& stored, const std::string& before, const std::string& after) {
  const auto next =
      confman::detail::update_json(swap_quotes(stored), swap_quotes(before), swap_quotes(after), false);
  return next.ambiguous.empty() ? swap_quotes(next.text) : refused;
}

const std::string two = "[{'host': 'a', 'x': 1}, {'host': 'b'}]";

}  // namespace

TEST_CASE("a new list element does not inherit the unknown fields of a removed one") {
  CHECK(after_update(two, [](servers& all) {
          all = {all[1], {"c", 1}};
        }) == "[{'host': 'b'}, {'host': 'c', 'load': 1}]");
  CHECK(after_update(two, [](servers& all) {
          all[0] = {"c", 5};
        }) == "[{'host': 'c', 'load': 5}, {'host': 'b'}]");
}

TEST_CASE("an edited list element keeps its unknown fields while others are added, removed or reordered") {
  CHECK(after_update(two, [](servers& all) {
          all = {{"c", 1}, {"a", 2}, all[1]};
        }) == "[{'host': 'c', 'load': 1}, {'host': 'a', 'x': 1, 'load': 2}, {'host': 'b'}]");
  CHECK(after_update(two, [](servers& all) { all = {{"a", 2}}; }) == "[{'host': 'a', 'x': 1, 'load': 2}]");
  CHECK(after_update(two, [](servers& all) {
          all = {{"b", 2}, {"a", 3}};
        }) == "[{'host': 'b', 'load': 2}, {'host': 'a', 'x': 1, 'load': 3}]");
}

TEST_CASE("an update fails if it can be either an edit or a replacement of an element with unknown fields") {
  CHECK(after_update(two, [](servers& all) { all[0].host = "c"; }) == refused);
  CHECK(after_update(two, [](servers& all) { all = {{"a", 2}, {"a", 3}, all[1]}; }) == refused);
  CHECK(after_update("[{'host': 'a', 'load': 7, 'x': 1}, {'host': 'b'}]", [](servers& all) {
          all = {all[1], {"z", 7}};
        }) == refused);
  CHECK(after_update(two, [](servers& all) { all[1].host = "c"; }) ==
        "[{'host': 'a', 'x': 1}, {'host': 'c'}]");
  // Either field may be the key.
  CHECK(merged("[{'zone': 'eu', 'host': 'a', 'x': 1}]", "[{'zone': 'eu', 'host': 'a'}]",
               "[{'zone': 'eu', 'host': 'c'}]") == refused);
  CHECK(merged("[{'id': 1, 'zone': 'eu', 'x': 1}]", "[{'id': 1, 'zone': 'eu'}]",
               "[{'id': 2, 'zone': 'eu'}]") == refused);
  CHECK(merged("[{'host': 'a', 'wait': '1s', 'x': 1}]", "[{'host': 'a', 'wait': '1s'}]",
               "[{'host': 'a', 'wait': '2s'}]") == "[{'host': 'a', 'wait': '2s', 'x': 1}]");
}

TEST_CASE("elements without names are followed only if the change has one explanation") {
  const std::string stored = "[{'n': 1}, {'n': 2, 'x': 1}]", before = "[{'n': 1}, {'n': 2}]";
  CHECK(merged(stored, before, "[{'n': 2}, {'n': 3}]") == refused);
  CHECK(merged(stored, before, "[{'n': 1}, {'n': 3}]") == refused);
  CHECK(merged(stored, before, "[{'n': 2}]") == "[{'n': 2, 'x': 1}]");
  CHECK(merged(stored, before, "[{'n': 1}]") == "[{'n': 1}]");
}

TEST_CASE("duplicates that differ in unknown fields keep their order, or the update fails") {
  const std::string twins = "[{'host': 'a', 'x': 1}, {'host': 'a'}, {'host': 'b'}]";
  CHECK(after_update(twins, [](servers& all) { all.erase(all.begin()); }) == refused);
  CHECK(after_update(twins, [](servers& all) { all[0].load = 2; }) == refused);
  CHECK(after_update(twins, [](servers& all) { std::reverse(all.begin(), all.end()); }) == refused);
  CHECK(after_update(twins, [](servers& all) {
          all.insert(all.begin(), {"c", 2});
        }) == "[{'host': 'c', 'load': 2}, {'host': 'a', 'x': 1}, {'host': 'a'}, {'host': 'b'}]");
  CHECK(after_update(twins, [](servers& all) { all = {all[2]}; }) == "[{'host': 'b'}]");
  CHECK(after_update("[{'host': 'b'}, {'host': 'a', 'x': 1}]", [](servers& all) { all[0] = all[1]; }) ==
        "[{'host': 'a'}, {'host': 'a', 'x': 1}]");
}

TEST_CASE("nested lists follow the same rules, and a move to another list fails") {
  using groups = std::vector<servers>;
  const std::string stored = "[" + two + ", [{'host': 'c'}]]";
  CHECK(after_update<groups>(stored, [](groups& all) {
          all[0] = {all[0][1], {"a", 2}};
        }) == "[[{'host': 'b'}, {'host': 'a', 'x': 1, 'load': 2}], [{'host': 'c'}]]");
  CHECK(after_update<groups>(stored, [](groups& all) { std::swap(all[0][0], all[1][0]); }) == refused);
  CHECK(merged("[{'name': 'p', 'to': [{'host': 'a', 'x': 1}]}, {'name': 'q', 'to': []}]",
               "[{'name': 'p', 'to': [{'host': 'a'}]}, {'name': 'q', 'to': []}]",
               "[{'name': 'p', 'to': [{'host': 'b'}, {'host': 'a'}]}]") ==
        "[{'name': 'p', 'to': [{'host': 'b'}, {'host': 'a', 'x': 1}]}]");
  CHECK(merged("{'on': [{'host': 'a', 'x': 1}], 'off': []}", "{'on': [{'host': 'a'}], 'off': []}",
               "{'on': [], 'off': [{'host': 'a'}]}") == refused);
  CHECK(merged("{'old': {'host': 'a', 'x': 1}}", "{'old': {'host': 'a'}}", "{'new': {'host': 'a'}}") ==
        refused);
}

TEST_CASE("an update fails if the program has read a list with unknown fields in another order") {
  CHECK(merged("[{'host': 'b', 'x': 1}, {'host': 'a'}]", "[{'host': 'a'}, {'host': 'b'}]",
               "[{'host': 'a'}]") == refused);
}

TEST_CASE("an update fails if elements exchange a text, and another field may be their key") {
  const std::string stored = "[{'mode': 'primary', 'port': 1, 'x': 1}, {'mode': 'backup', 'port': 2}]",
                    before = "[{'mode': 'primary', 'port': 1}, {'mode': 'backup', 'port': 2}]";
  CHECK(merged(stored, before, "[{'mode': 'backup', 'port': 1}, {'mode': 'primary', 'port': 2}]") == refused);
  CHECK(merged(stored, before, "[{'mode': 'primary', 'port': 2}]") == refused);
  CHECK(merged(stored, before, "[{'mode': 'primary', 'port': 3}, {'mode': 'backup', 'port': 2}]") ==
        "[{'mode': 'primary', 'port': 3, 'x': 1}, {'mode': 'backup', 'port': 2}]");
}

TEST_CASE("an element that the update does not touch keeps a value that the program has read as another") {
  CHECK(merged("[{'host': 'a', 'mode': 'draining'}, {'host': 'b', 'mode': 'on', 'load': 1}]",
               "[{'host': 'a', 'mode': 'off'}, {'host': 'b', 'mode': 'on', 'load': 1}]",
               "[{'host': 'a', 'mode': 'off'}, {'host': 'b', 'mode': 'on', 'load': 2}]") ==
        "[{'host': 'a', 'mode': 'draining'}, {'host': 'b', 'mode': 'on', 'load': 2}]");
}

TEST_CASE("a put replaces the elements that it can't identify, and moves no unknown field") {
  const auto put = [](const servers& value) {
    return with_writer<servers>([&](const auto& writer) {
      return swap_quotes(writer.put(swap_quotes(two), *writer.text(value)).value());
    });
  };
  CHECK(put({{"c", 1}, {"b", 1}}) == "[{'host': 'c', 'load': 1}, {'host': 'b', 'load': 1}]");
  CHECK(put({{"a", 2}}) == "[{'host': 'a', 'x': 1, 'load': 2}]");
}

TEST_CASE("after any mix of edits, insertions, removals and moves, each host has its own unknown field") {
  std::uint32_t state = 5;
  const auto below = [&](std::size_t bound) { return ((state = state * 1664525 + 1013904223) >> 8) % bound; };
  int succeeded = 0;
  for (int round = 0; round < 500; ++round) {
    std::string stored;
    for (const std::string host : {"a", "b", "c", "d"})
      stored += ", {'host': '" + host + "', 'x': '" + host + "', 'load': " + std::to_string(below(4)) + "}";
    stored.replace(0, 2, "[").append("]");
    servers wanted;
    const std::string next = after_update(stored, [&](servers& all) {
      for (const char* fresh : {"e", "f", "g"}) {
        const std::size_t at = below(all.size()), what = below(4);
        const auto place = all.begin() + static_cast<std::ptrdiff_t>(at);
        if (what == 0) place->load = static_cast<int>(below(4));
        if (what == 1) all.erase(place);
        if (what == 2) all.insert(place, {fresh, static_cast<int>(below(4))});
        if (what == 3) std::swap(*place, all.front());
      }
      wanted = all;
    });
    if (next == refused) continue;
    ++succeeded;
    for (const server& one : wanted) {
      const std::string follows = one.host < "e" ? "'x': '" + one.host + "'" : "'load'";
      REQUIRE_MESSAGE(next.find("'host': '" + one.host + "', " + follows) != std::string::npos, next);
    }
  }
  CHECK(succeeded > 400);
}
