#include "files/dump.hpp"

#include <fmt/format.h>
#include <rapidjson/document.h>
#include <rapidjson/error/en.h>

#include <map>
#include <sstream>

#include "confman/api/map/limits.hpp"
#include "confman/detail/base/base64.hpp"
#include "exit_code.hpp"
#include "text/json.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

std::string bytes_in(const rapidjson::Value& line, const std::string& name) {
  const auto plain = line.FindMember(name.c_str()), coded = line.FindMember((name + "_base64").c_str());
  if ((plain == line.MemberEnd()) == (coded == line.MemberEnd()))
    wrong_usage(fmt::format("the line needs exactly one of the fields \"{0}\" and \"{0}_base64\"", name));
  const rapidjson::Value& value = (plain != line.MemberEnd() ? plain : coded)->value;
  if (!value.IsString()) wrong_usage(fmt::format("\"{}\" must be a string: put it in double quotes", name));
  std::string text(value.GetString(), value.GetStringLength());
  if (plain != line.MemberEnd()) return text;
  std::optional<std::string> bytes = detail::from_base64(text);
  if (!bytes) wrong_usage(fmt::format("\"{}_base64\" isn't base64", name));
  return *std::move(bytes);
}

// RapidJSON needs up to 24 bytes for each bracket and comma, and a dump's lines have only a few.
void refuse_many_values(std::string_view line) {
  constexpr std::size_t most = 1000;
  if (line.size() <= most) return;
  std::size_t values = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    if (c == '\\') ++i;
    if (c == '"') in_string = !in_string;
    if (!in_string && (c == '[' || c == '{' || c == ',') && ++values > most)
      wrong_usage(fmt::format(
          "the line has more than {} JSON values: write one key and its value on each line, both as strings",
          most));
  }
}

bool is_utf16_dump(std::string_view text) {
  if (!text.starts_with("\xff\xfe")) return false;
  std::string head(text.substr(2, 64));
  std::erase(head, '\0');
  return head.starts_with("{\"confman_dump\"");
}

class dump_reader {
 public:
  // `ends_file` says that no line break follows the text.
  void read(std::string_view text, bool ends_file) {
    refuse_many_values(text);
    rapidjson::Document line;
    line.Parse<rapidjson::kParseIterativeFlag | rapidjson::kParseValidateEncodingFlag>(text.data(),
                                                                                       text.size());
    if (line.HasParseError() && ends_file && !ended_ && !text.ends_with('}'))
      wrong_usage("the dump was cut off in this line: export it again");
    if (line.HasParseError())
      wrong_usage(fmt::format("not JSON at byte {}: {} A dump has one object on each line",
                              line.GetErrorOffset() + 1, rapidjson::GetParseError_En(line.GetParseError())));
    if (!line.IsObject())
      wrong_usage("the line is not a JSON object: a dump has one JSON object on each line");
    if (ended_) wrong_usage("more data follows the end of the dump: import one dump at a time");
    if (directory_.empty()) return read_head(line);
    ended_ = line.HasMember("end");
    if (ended_) return read_details(line);
    std::string key = bytes_in(line, "key"), value = bytes_in(line, "value");
    if (line.MemberCount() != 2) wrong_usage("the line has extra fields: keep only one key and its value");
    require_success(validate_key(key));
    if (!key.starts_with(directory_))
      wrong_usage(fmt::format("{} isn't below {}, the directory that the dump's first line specifies",
                              word(key), word(directory_)));
    if (!entries_.emplace(key, std::move(value)).second)
      wrong_usage(word(key) + " appears twice: remove one");
  }

  files::file_tree finish(dump_details* details) {
    if (!ended_)
      wrong_usage("the dump was cut off: its last line, {\"end\":true}, is missing. Export it again");
    if (details) *details = std::move(details_);
    files::file_tree tree{{}, directory_};
    tree.entries.reserve(entries_.size());
    while (!entries_.empty()) {
      auto entry = entries_.extract(entries_.begin());
      tree.entries.push_back({std::move(entry.key()), std::move(entry.mapped())});
    }
    return tree;
  }

 private:
  void read_head(const rapidjson::Value& line) {
    const auto version = line.FindMember("confman_dump");
    if (version == line.MemberEnd())
      wrong_usage("this isn't a dump that `confman export` wrote: specify the file's format with --format");
    if (!version->value.IsInt() || version->value.GetInt() != 1)
      wrong_usage("a newer confman has written this dump: import it with that version");
    directory_ = bytes_in(line, "directory");
    if (!directory_.starts_with('/') || !directory_.ends_with('/'))
      wrong_usage("the field \"directory\" must begin and end with a /, such as \"/app/\"");
    require_success(validate_key(directory_));
  }

  void read_details(const rapidjson::Value& line) {
    if (line.HasMember("layouts") || line.HasMember("layouts_base64"))
      details_.layouts = bytes_in(line, "layouts");
    if (!line.HasMember("secrets") && !line.HasMember("secrets_base64")) return;
    std::istringstream paths(bytes_in(line, "secrets"));
    for (std::string path; std::getline(paths, path, '\0');) details_.secrets.push_back(path);
  }

  std::string directory_;
  std::map<std::string, std::string> entries_;
  dump_details details_;
  bool ended_ = false;
};

}  // namespace

std::string to_dump(const files::file_tree& tree, const dump_details& details) {
  std::string all = json_line().number("confman_dump", 1).bytes("directory", tree.prefix).finish();
  for (const files::file_entry& entry : tree.entries)
    all += json_line().bytes("key", entry.key).bytes("value", entry.value).finish();
  json_line last;
  last.boolean("end", true);
  if (details.layouts) last.bytes("layouts", *details.layouts);
  std::string paths;
  for (const std::string& path : details.secrets) (paths += path) += '\0';
  if (!paths.empty()) last.bytes("secrets", paths);
  return all += last.finish();
}

bool is_dump(std::string_view text) {
  if (is_utf16_dump(text)) return true;
  text = without_mark(text);
  text.remove_prefix(std::min(text.find_first_not_of("{ \t\r\n"), text.size()));
  return text.starts_with("\"confman_dump\"");
}

result<files::file_tree> from_dump(std::string_view text, std::string_view name, dump_details* details) {
  // Windows PowerShell decodes a program's output in the console's code page, so converting back is not safe.
  if (is_utf16_dump(text))
    return failure(
        errc::bad_option,
        fmt::format("{}: this dump was converted to UTF-16, as by > in PowerShell, which can change "
                    "its values: export it again with --output",
                    name));
  dump_reader reader;
  std::size_t number = 0;
  try {
    for (text = without_mark(text); !text.empty();) {
      ++number;
      const std::size_t left = text.size();
      const std::string_view line = take_line(text);
      if (line.find_first_not_of(" \t") != std::string_view::npos) reader.read(line, line.size() == left);
    }
    return reader.finish(details);
  } catch (const command_error& error) {
    return failure(errc::bad_option, fmt::format("{}:{}: {}", name, number, error.what()));
  }
}

}  // namespace confman::cli
