// What a client is told when something fails: RFC 9457 problem details.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/error.hpp"

namespace confmand {

// Thrown by the handlers, written by their connection.
struct problem {
  int status = 500;
  std::string code;    // stable, for programs; also the end of the type's URN
  std::string title;   // the same for every problem of that code
  std::string detail;  // what happened this time and what to do
  int retry_after_seconds = 0;
  std::uint64_t leader = 0;                       // who could do it; 0: nobody else is known to
  std::optional<std::uint64_t> current_revision;  // of a failed comparison; 0: there is no such key
  std::string refusals;                           // This JSON array says why validation has failed.
};

// The library's error as an HTTP answer. `detail` is added to what the code says.
[[nodiscard]] problem problem_of(std::error_code error, std::string_view detail = {});
// The same with the library's own sentence, where it has one.
[[nodiscard]] problem problem_with_text(const confman::failure& error);

// Converts the error of a request about rollouts or the fleet. There, format_unsupported is no server error.
[[nodiscard]] problem problem_of_control(const confman::failure& error);

// Ones that this program finds itself.
[[nodiscard]] problem not_ready(std::string detail);
[[nodiscard]] problem out_of_memory(bool may_have_written);
[[nodiscard]] problem bad_request(std::string detail);
// With the code and the title that are usual for this status.
[[nodiscard]] problem problem_of_status(int status, std::string detail);

// With a code of its own. A 503 says to come again in a second.
[[nodiscard]] problem own_problem(int status, std::string code, std::string title, std::string detail);

// A revision as the tag of a value.
[[nodiscard]] std::string etag_of(std::uint64_t revision);

[[nodiscard]] std::string to_json(const problem& p, std::string_view instance);

}  // namespace confmand
