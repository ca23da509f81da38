#include "change_list.hpp"

#include <rapidjson/document.h>
#include <rapidjson/error/en.h>

#include <optional>
#include <set>
#include <string>

#include "confman/detail/base/base64.hpp"
#include "http_request.hpp"
#include "json.hpp"
#include "problem.hpp"

namespace confmand {

namespace {

constexpr std::size_t max_change_list_bytes = 2 << 20;

problem bad_change_list(const std::string& why) {
  return bad_request(why +
                     R"(: send {"changes": [{"key": "/a", "value": "text"}, {"key": "/b", "erase": true}]})");
}

// Reads a string that is called NAME or NAME_base64.
std::string bytes_in(std::string_view name, const rapidjson::Value& value) {
  if (!value.IsString()) throw bad_change_list(std::string(name) + " is not a JSON string");
  std::string text(value.GetString(), value.GetStringLength());
  if (!name.ends_with("_base64")) return text;
  std::optional<std::string> bytes = confman::detail::from_base64(text);
  if (!bytes) throw bad_request(std::string(name) + " is not base64 with padding");
  return *std::move(bytes);
}

// Returns the key.
std::string add_listed_change(confman::transaction& t, const rapidjson::Value& change) {
  if (!change.IsObject()) throw bad_change_list("a change is not a JSON object");
  std::optional<std::string> key, value;
  std::optional<std::uint64_t> revision;
  std::optional<bool> erases;
  for (auto field = change.MemberBegin(); field != change.MemberEnd(); ++field) {
    const std::string_view name(field->name.GetString(), field->name.GetStringLength());
    if (!key && (name == "key" || name == "key_base64"))
      key = bytes_in(name, field->value);
    else if (!value && (name == "value" || name == "value_base64"))
      value = bytes_in(name, field->value);
    else if (!revision && name == "revision" && field->value.IsUint64())
      revision = field->value.GetUint64();
    else if (!erases && name == "erase" && field->value.IsBool())
      erases = field->value.GetBool();
    else
      throw bad_change_list("the field '" + std::string(name.substr(0, 64)) +
                            "' of a change is unknown, repeated or of the wrong type");
  }
  if (!key || erases.value_or(false) == value.has_value())
    throw bad_change_list("each change needs a key, and either a value or erase");
  check_key(*key);
  if (revision) t.expect(*key, *revision);
  value ? t.put(*key, *value) : t.erase(*key);
  return *key;
}

}  // namespace

confman::transaction parse_change_list(std::string_view body) {
  if (body.size() > max_change_list_bytes)
    throw problem_of_status(413, "the list of changes is larger than 2 MiB: split it into several requests");
  if (body.empty()) throw bad_change_list("the body is empty");
  // The parser would take a NUL for the end, and ignore the rest.
  if (body.find('\0') != std::string_view::npos) throw bad_change_list("the body has a NUL byte");
  rapidjson::Document document;
  document.Parse<rapidjson::kParseIterativeFlag | rapidjson::kParseValidateEncodingFlag>(body.data(),
                                                                                         body.size());
  if (document.HasParseError())
    throw bad_change_list("the body is not JSON at byte " + std::to_string(document.GetErrorOffset()) + " (" +
                          rapidjson::GetParseError_En(document.GetParseError()) + ")");
  if (!document.IsObject() || document.MemberCount() != 1 || !document.HasMember("changes") ||
      !document["changes"].IsArray() || document["changes"].Empty())
    throw bad_change_list("the body must have a list of changes, and nothing else");
  confman::transaction t;
  std::set<std::string> keys;
  for (const rapidjson::Value& change : document["changes"].GetArray())
    if (const auto [key, is_new] = keys.insert(add_listed_change(t, change)); !is_new)
      throw bad_request("the key '" + *key + "' appears twice: keep one change");
  return t;
}

}  // namespace confmand
