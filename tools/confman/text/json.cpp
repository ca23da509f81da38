#include "text/json.hpp"

#include <fmt/format.h>

#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {

json_line& json_line::texts(std::string_view name, const std::vector<std::string>& values) {
  array(name);
  for (const std::string& value : values) text({}, value);
  return end();
}

json_line& json_line::ids(std::string_view name, const std::vector<node_id>& values) {
  array(name);
  for (const node_id id : values) number({}, id.value());
  return end();
}

json_line& json_line::time(std::string_view name, std::int64_t microseconds) {
  return microseconds != 0 ? text(name, utc_time(microseconds)) : number(name, std::nullopt);
}

json_line& json_line::bytes(std::string_view name, std::optional<std::string_view> value) {
  return value ? after(json_.bytes(name, *value)) : number(name, std::nullopt);
}

json_line& json_line::origin(const cli::origin& made) {
  if (made.partition) number("partition", *made.partition);
  number("revision", made.revision).time("time", made.time);
  return text("actor", made.actor).text("comment", made.comment);
}

json_line& json_line::timeline(timeline_id id) {
  // Many JSON parsers round numbers of 64 bits.
  return id ? text("timeline", in_hex(id.value())) : number("timeline", std::nullopt);
}

std::string json_line::finish() {
  const std::string whole = json_.finish();
  // RapidJSON escapes only what JSON demands, which is less than a terminal needs.
  std::string_view rest = whole;
  std::string out;
  out.reserve(rest.size() + 1);
  while (!rest.empty()) {
    const utf8_character c = decode_utf8(rest);
    if (acts_on_terminals(c.code))
      out += fmt::format("\\u{:04x}", static_cast<unsigned>(c.code));
    else
      out += rest.substr(0, c.bytes);
    rest.remove_prefix(c.bytes);
  }
  return out += '\n';
}

}  // namespace confman::cli
