#include "json.hpp"

#include <rapidjson/encodings.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/writer.h>

#include <cereal/external/base64.hpp>

namespace confmand {

namespace {

// How many bytes at the front are UTF-8.
std::size_t utf8_length(std::string_view bytes) {
  rapidjson::MemoryStream in(bytes.data(), bytes.size());
  std::size_t good = 0;
  for (unsigned character = 0; good < bytes.size() && rapidjson::UTF8<>::Decode(in, &character);)
    good = in.Tell();
  return good;
}

std::string as_utf8(std::string_view bytes) {
  std::string text;
  for (;;) {
    const std::size_t good = utf8_length(bytes);
    text += bytes.substr(0, good);
    if (good == bytes.size()) return text;
    text += "\xef\xbf\xbd";
    bytes.remove_prefix(good + 1);
  }
}

}  // namespace

bool is_utf8(std::string_view bytes) {
  return utf8_length(bytes) == bytes.size();
}

std::string base64(std::string_view bytes) {
  return cereal::base64::encode(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

struct json_writer::state {
  // An output stream of RapidJSON.
  struct text_stream {
    using Ch = char;
    void Put(char c) { text += c; }
    void Flush() {}

    std::string text;
  };

  text_stream out;
  rapidjson::Writer<text_stream> writer{out};
  bool is_object = true;

  void text(std::string_view utf8) {
    writer.String(utf8.empty() ? "" : utf8.data(), static_cast<rapidjson::SizeType>(utf8.size()));
  }
  // The next value gets this name.
  rapidjson::Writer<text_stream>& named(std::string_view name) {
    if (is_object) text(name);
    return writer;
  }
};

json_writer::json_writer(char open) : state_(std::make_unique<state>()) {
  state_->is_object = open == '{';
  state_->is_object ? state_->writer.StartObject() : state_->writer.StartArray();
}

json_writer::~json_writer() = default;

json_writer& json_writer::string(std::string_view name, std::string_view value) {
  state_->named(name);
  state_->text(as_utf8(value));
  return *this;
}

json_writer& json_writer::number(std::string_view name, std::uint64_t value) {
  state_->named(name).Uint64(value);
  return *this;
}

json_writer& json_writer::number(std::string_view name, std::int64_t value) {
  state_->named(name).Int64(value);
  return *this;
}

json_writer& json_writer::boolean(std::string_view name, bool value) {
  state_->named(name).Bool(value);
  return *this;
}

json_writer& json_writer::raw(std::string_view name, std::string_view json) {
  state_->named(name).RawValue(json.data(), json.size(), rapidjson::kObjectType);
  return *this;
}

json_writer& json_writer::bytes(std::string_view name, std::string_view value) {
  if (!is_utf8(value)) return string(std::string(name) + "_base64", base64(value));
  state_->named(name);
  state_->text(value);
  return *this;
}

std::size_t json_writer::size() const noexcept {
  return state_->out.text.size();
}

std::string json_writer::finish() {
  state_->is_object ? state_->writer.EndObject() : state_->writer.EndArray();
  return std::move(state_->out.text);
}

json_writer& value_in_json(json_writer& json, std::string_view value) {
  if (value.size() <= largest_value_in_json) return json.bytes("value", value);
  return json.number("value_bytes", static_cast<std::uint64_t>(value.size()));
}

json_writer& truncated_in_json(json_writer& json, std::string_view value, std::size_t most) {
  std::string_view front = value.substr(0, most);
  if (const std::size_t whole = utf8_length(front); front.size() < value.size() && front.size() - whole < 4)
    front = front.substr(0, whole);
  return json.bytes("value", front).number("value_bytes", static_cast<std::uint64_t>(value.size()));
}

}  // namespace confmand
