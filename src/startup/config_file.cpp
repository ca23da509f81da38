#include "config_file.hpp"

#if defined(CONFMAN_NODE_HAS_TOML)

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>

#include "../files/document.hpp"
#include "confman/detail/platform/path.hpp"

namespace confman::detail::startup {

namespace {

using toml_node = files::detail::node;

constexpr std::size_t max_file_bytes = 1 << 20;
constexpr std::size_t max_file_items = 10'000;

// The file may be a pipe, as in --config <(render).
std::string text_of_file(const given_option& config) {
  const std::string where = config.source + " " + config.value + ": ";
  std::ifstream file(*to_path(config.value), std::ios::binary);
  std::string text(max_file_bytes + 1, '\0');
  if (!file || file.read(text.data(), std::ssize(text)).bad()) {
    const int cause = errno;
    refuse(where + "can't read it: " + std::generic_category().message(cause));
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > max_file_bytes) refuse(where + "it is larger than 1 MiB: is this the right file?");
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    refuse(where + "it is UTF-16: save it as UTF-8");
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  return text;
}

class flattener {
 public:
  flattener(const std::string& path, const files::detail::source& text) : path_(path), text_(text) {}

  std::vector<given_option> found;

  // `ca` under [tls] is tls-ca, and `ops` under [role] is role = "ops=...".
  void add(const toml_node& table, const std::string& before) {
    for (const toml_node& item : table.items) {
      if (before == "role-" || before == "roles-") {
        found.push_back({"role", item.name + "=" + text_of(item, true), place_of(item), option_layer::file});
        continue;
      }
      const std::string name = with_dashes(before + item.name);
      const auto same = [&name](const given_option& other) { return other.name == name; };
      if (found.size() > 1000)
        refuse(place_of(item) + "the file has more entries than there are options: is this the right file?");
      if (name != "role" && std::any_of(found.begin(), found.end(), same))
        refuse(place_of(item) + detail::quoted(name) +
               " appears twice: remove one entry (tls-ca, tls_ca, and ca under [tls], for example, all set "
               "the same option)");
      const bool by_id = name == "members" || name == "http-peers" || name == "priority";
      if (item.is == toml_node::kind::map && !by_id && name != "labels")
        add(item, name + "-");
      else
        found.push_back({name, text_of(item, name != "labels"), place_of(item), option_layer::file});
    }
  }

 private:
  [[nodiscard]] std::string place_of(const toml_node& item) const {
    return path_ + ", line " + std::to_string(text_.line_of(item.at)) + ": ";
  }

  // Lists and tables become what a flag takes: "a,b" and "1=a,2=b".
  [[nodiscard]] std::string text_of(const toml_node& value, bool by_id) const {
    const bool is_table = value.is == toml_node::kind::map;
    if (!is_table && value.is != toml_node::kind::list) return scalar(value);
    std::string list;
    for (const toml_node& item : value.items) {
      if (is_table && by_id && !std::all_of(item.name.begin(), item.name.end(), files::detail::is_digit))
        refuse(place_of(item) + detail::quoted(item.name) +
               " is not a member id (a number). If it is a separate setting, move it above the [table] "
               "headings: TOML assigns each line to the preceding heading");
      list += (is_table ? "," + item.name + "=" : ",") + text_of(item, by_id);
    }
    return list.empty() ? list : list.substr(1);
  }

  [[nodiscard]] std::string scalar(const toml_node& value) const {
    const bool is_string = value.is == toml_node::kind::text && value.as != files::detail::spelling::bare;
    if (is_string || value.text == "true" || value.text == "false") return value.text;
    if (value.is == toml_node::kind::text ||
        value.text.find_first_not_of("+-0123456789") != std::string::npos)
      refuse(place_of(value) +
             "no option accepts a floating-point number, date or time: write a whole number, true, false, or "
             "text in double quotes");
    return value.text.substr(value.text.starts_with('+') ? 1 : 0);
  }

  const std::string& path_;
  const files::detail::source& text_;
};

}  // namespace

std::vector<given_option> read_config_file(const given_option& config) {
  files::detail::findings lenient;  // With it, 0x10 is a number.
  const files::detail::source text("", text_of_file(config), &lenient);
  try {
    flattener all(config.value, text);
    all.add(files::detail::read_toml(text, {.max_keys = max_file_items}), "");
    return std::move(all.found);
  } catch (const files::detail::refusal& refused) {
    if (refused.error.code == std::errc::value_too_large)
      refuse(config.value +
             ": a name is too long or has too many dots, or there are too many values for a configuration "
             "file: is this the right file?");
    refuse(
        config.value + ", " + refused.error.what +
        ". The file must be TOML: write NAME = VALUE, use each name once, put text and addresses in double "
        "quotes (listen = \"0.0.0.0:7401\"), and begin comments with #");
  }
}

}  // namespace confman::detail::startup

#else

namespace confman::detail::startup {

std::vector<given_option> read_config_file(const given_option& config) {
  refuse(config.source +
         " names a file, but this confman was built without configuration files: build it with "
         "-DCONFMAN_FILES=ON, or use flags or environment variables");
}

}  // namespace confman::detail::startup

#endif
