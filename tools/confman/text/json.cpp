#include "text/json.hpp"

#include <fmt/format.h>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>

#include <cereal/external/base64.hpp>

#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

std::string to_base64(std::string_view bytes) {
  return cereal::base64::encode(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

}  // namespace

struct json_line::state {
  rapidjson::StringBuffer buffer;
  rapidjson::Writer<rapidjson::StringBuffer> writer{buffer};
  std::string open;  // the brackets

  void string(std::string_view s) {
    writer.String(s.empty() ? "" : s.data(), static_cast<rapidjson::SizeType>(s.size()));
  }
  void text(std::string_view s) { is_utf8(s) ? string(s) : string(printable(s)); }
};

json_line::json_line() : state_(std::make_unique<state>()) {
  object();
}
json_line::~json_line() = default;

json_line& json_line::object() {
  state_->writer.StartObject();
  state_->open += '{';
  return *this;
}

json_line& json_line::object(std::string_view name) {
  state_->text(name);
  return object();
}

json_line& json_line::array(std::string_view name) {
  state_->string(name);
  state_->writer.StartArray();
  state_->open += '[';
  return *this;
}

json_line& json_line::end() {
  state_->open.back() == '{' ? state_->writer.EndObject() : state_->writer.EndArray();
  state_->open.pop_back();
  return *this;
}

json_line& json_line::number(std::string_view name, std::optional<std::uint64_t> value) {
  state_->string(name);
  value ? state_->writer.Uint64(*value) : state_->writer.Null();
  return *this;
}

json_line& json_line::boolean(std::string_view name, bool value) {
  state_->string(name);
  state_->writer.Bool(value);
  return *this;
}

json_line& json_line::text(std::string_view name, std::string_view value) {
  state_->text(name);
  state_->text(value);
  return *this;
}

json_line& json_line::texts(std::string_view name, const std::vector<std::string>& values) {
  array(name);
  for (const std::string& value : values) state_->text(value);
  return end();
}

json_line& json_line::ids(std::string_view name, const std::vector<node_id>& values) {
  array(name);
  for (const node_id id : values) state_->writer.Uint64(id.value());
  return end();
}

json_line& json_line::time(std::string_view name, std::int64_t microseconds) {
  return microseconds != 0 ? text(name, utc_time(microseconds)) : number(name, std::nullopt);
}

json_line& json_line::bytes(std::string_view name, std::optional<std::string_view> value) {
  if (!value) return number(name, std::nullopt);
  return is_utf8(*value) ? text(name, *value) : text(std::string(name) + "_base64", to_base64(*value));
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
  while (!state_->open.empty()) end();
  // RapidJSON escapes only what JSON demands, which is less than a terminal needs.
  std::string_view rest(state_->buffer.GetString(), state_->buffer.GetSize());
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

std::optional<std::string> from_base64(const std::string& text) {
  // The decoder stops in silence at what it doesn't know.
  std::string bytes = cereal::base64::decode(text);
  if (to_base64(bytes) != text) return std::nullopt;
  return bytes;
}

}  // namespace confman::cli
