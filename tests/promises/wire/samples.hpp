// A sample is one message with a value in every field. The samples of several protocols share these parts.
#pragma once

#include <confman/api/map/change.hpp>
#include <confman/detail/fleet/link.hpp>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace wire {

using namespace confman;
using namespace confman::detail;

struct sample {
  std::string name;
  std::string bytes;  // Today's code encodes the message like this.
  // Decodes the bytes, and encodes the result again. It returns the error message if decoding fails.
  std::function<std::string(std::string_view)> recode;
  // A later release may append fields to the message, or lengthen arrays anywhere in it.
  enum class growth { none, at_the_end, anywhere } may_grow = growth::none;
};
using growth = sample::growth;

inline constexpr version position{term_t(5), log_index(40)};
inline constexpr timeline_id timeline(0x1122334455667788);

inline map_entry noted_entry(std::string_view key, std::string_view value) {
  const map_entry note = map_entry::adopt(record::create("ann", "a reason", {}, 1));
  const record::origin from{.create_revision = 31,
                            .at = position,
                            .key_version = 3,
                            .timestamp = 1'700'000'000'000'018,
                            .author = node_id(2),
                            .note = &*note,
                            .owner = 29};
  return map_entry::adopt(record::create(key, value, from, 1));
}

inline std::vector<change> put_and_erase() {
  return {{change_kind::put, position, noted_entry("/a", "new")},
          {change_kind::erase, {term_t(5), log_index(41)}, noted_entry("/b", "old"), noted_entry("", "")}};
}

inline fleet::process_row process_row() {
  using fleet::candidate_state, fleet::exception_kind;
  return {.id = 50,
          .sequence = 51,
          .name = "host-7",
          .labels = {{"zone", "eu"}},
          .member = 2,
          .catalog = 52,
          .first_revision = 53,
          .handled = 54,
          .unhealthy = "errors",
          .exceptions = {{"/a", exception_kind::refused, 55, "too large"},
                         {"/b", exception_kind::environment},
                         {"/c", exception_kind::overridden},
                         {"/d", exception_kind::callback_failed}},
          .more_exceptions = 56,
          .candidates = {{57, 58, candidate_state::accepted, true, "slow", false},
                         {59, 60, candidate_state::refused, false, "", true},
                         {61, 62, candidate_state::in_use},
                         {63, 64, candidate_state::dropped},
                         {65, 66, candidate_state::applying}},
          .left = true};
}

inline fleet::report fleet_report() {
  using fleet::presence;
  return {70, fleet::batch{.after = 71,
                           .through = 72,
                           .more = true,
                           .below = {73, true, false},
                           .rows = {{process_row(), presence::live, true, 74, false, "/app/", 75, 76, false},
                                    {.row = {.id = 77}, .state = presence::left, .binding = true},
                                    {.row = {.id = 78}, .state = presence::lost, .own = true},
                                    {.row = {.id = 79}, .state = presence::unknown}},
                           .piece = fleet::catalog_piece{50, 52, 80, 8, "a piece"}}};
}

inline fleet::receipt fleet_receipt() {
  return {81, 82, {{50, 83}}};
}

}  // namespace wire
