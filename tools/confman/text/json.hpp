// What --json prints. RapidJSON does the work, and stays in json.cpp, since it is slow to compile.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "keys/model.hpp"

namespace confman::cli {

// One object on one line. Names are given inside objects, and left out inside arrays.
class json_line {
 public:
  json_line();
  ~json_line();

  json_line& object();
  json_line& object(std::string_view name);
  json_line& array(std::string_view name);
  json_line& end();  // of the innermost object or array

  json_line& number(std::string_view name, std::optional<std::uint64_t> value);  // nothing: null
  json_line& boolean(std::string_view name, bool value);
  json_line& text(std::string_view name, std::string_view value);
  json_line& texts(std::string_view name, const std::vector<std::string>& values);
  json_line& ids(std::string_view name, const std::vector<node_id>& values);
  json_line& time(std::string_view name, std::int64_t microseconds);  // since 1970; 0: null
  // JSON has no strings that aren't UTF-8: those go into the member NAME_base64 instead. Nothing: null.
  json_line& bytes(std::string_view name, std::optional<std::string_view> value);
  json_line& origin(const cli::origin& made);
  json_line& timeline(timeline_id id);  // 0: null

  // Ends what is open. The text ends with a line end, and has nothing else that acts on terminals.
  [[nodiscard]] std::string finish();

 private:
  struct state;
  std::unique_ptr<state> state_;
};

// Nothing if the text isn't base64 with padding.
[[nodiscard]] std::optional<std::string> from_base64(const std::string& text);

}  // namespace confman::cli
