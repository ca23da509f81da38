// This class builds what --json prints.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "../../common/json_writer.hpp"
#include "confman/api/core/ids.hpp"
#include "keys/model.hpp"
#include "text/text.hpp"

namespace confman::cli {

// One object on one line. Names are given inside objects, and left out inside arrays.
class json_line {
 public:
  json_line& object(std::string_view name = {}) { return after(json_.begin(name, '{')); }
  json_line& array(std::string_view name) { return after(json_.begin(name, '[')); }
  json_line& end() { return after(json_.end()); }

  json_line& number(std::string_view name, std::optional<std::uint64_t> value) {
    return after(value ? json_.number(name, *value) : json_.raw(name, "null"));
  }
  json_line& boolean(std::string_view name, bool value) { return after(json_.boolean(name, value)); }
  json_line& text(std::string_view name, std::string_view value) { return after(json_.string(name, value)); }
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
  json_line& after(const tools::json_writer& /*written*/) { return *this; }

  tools::json_writer json_{'{', printable};
};

}  // namespace confman::cli
