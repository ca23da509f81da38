#include "json_writer.hpp"

#include <rapidjson/writer.h>

#include "confman/detail/base/base64.hpp"
#include "confman/detail/base/utf8.hpp"

namespace confman::tools {

std::string as_utf8(std::string_view bytes) {
  std::string text;
  for (;;) {
    const std::size_t good = detail::utf8_length(bytes);
    text += bytes.substr(0, good);
    if (good == bytes.size()) return text;
    text += "\xef\xbf\xbd";
    bytes.remove_prefix(good + 1);
  }
}

struct json_writer::state {
  // NOLINTBEGIN(readability-identifier-naming): RapidJSON requires these names of a stream.
  struct text_stream {
    using Ch = char;
    void Put(char c) { text += c; }
    static void Flush() {}

    std::string text;
  };
  // NOLINTEND(readability-identifier-naming)

  text_stream out;
  rapidjson::Writer<text_stream> writer{out};
  std::string brackets;  // These are still open.
  std::string (*repair)(std::string_view) = nullptr;

  void utf8(std::string_view value) {
    writer.String(value.empty() ? "" : value.data(), static_cast<rapidjson::SizeType>(value.size()));
  }
  void text(std::string_view value) { detail::is_utf8(value) ? utf8(value) : utf8(repair(value)); }
  state& named(std::string_view name) {
    if (brackets.ends_with('{')) text(name);
    return *this;
  }
};

json_writer::json_writer(char bracket, std::string (*repair)(std::string_view))
    : state_(std::make_unique<state>()) {
  state_->repair = repair;
  begin({}, bracket);
}

json_writer::~json_writer() = default;

json_writer& json_writer::begin(std::string_view name, char bracket) {
  state_->named(name).brackets += bracket;
  bracket == '{' ? state_->writer.StartObject() : state_->writer.StartArray();
  return *this;
}

json_writer& json_writer::end() {
  state_->brackets.back() == '{' ? state_->writer.EndObject() : state_->writer.EndArray();
  state_->brackets.pop_back();
  return *this;
}

json_writer& json_writer::string(std::string_view name, std::string_view value) {
  state_->named(name).text(value);
  return *this;
}

json_writer& json_writer::bytes(std::string_view name, std::string_view value) {
  if (!detail::is_utf8(value)) return string(std::string(name) + "_base64", detail::to_base64(value));
  state_->named(name).utf8(value);
  return *this;
}

json_writer& json_writer::raw(std::string_view name, std::string_view json) {
  state_->named(name).writer.RawValue(json.data(), json.size(), rapidjson::kObjectType);
  return *this;
}

std::size_t json_writer::size() const noexcept {
  return state_->out.text.size();
}

std::string json_writer::finish() {
  while (!state_->brackets.empty()) end();
  return std::move(state_->out.text);
}

}  // namespace confman::tools
