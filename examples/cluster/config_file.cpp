#include "config_file.hpp"

#include <toml++/toml.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

namespace demo {

namespace {

using confman::errc;
using confman::failure;

constexpr std::size_t max_file_bytes = 1 << 20;
// toml++ makes a table for each dot of a name, however many, and takes the stack for each.
constexpr std::ptrdiff_t max_dots = 4000;

confman::result<std::string> read_file(const std::string& path) {
  const auto bad = [&](const std::string& why) {
    return failure(errc::bad_option, "--config " + path + ": " + why);
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"), std::fclose);
  if (!file) return bad("can't read it: " + std::generic_category().message(errno));
  std::string text(max_file_bytes + 1, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  if (std::ferror(file.get())) return bad("can't read it: " + std::generic_category().message(errno));
  if (text.size() > max_file_bytes) return bad("it is larger than 1 MiB: is this the right file?");
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return bad("it is UTF-16: save it as UTF-8");
  if (std::count(text.begin(), text.end(), '.') > max_dots)
    return bad("it has more than " + std::to_string(max_dots) +
               " dots ('.'), too many for a configuration file: is this the right file?");
  return text;
}

std::string place(const std::string& path, const toml::source_region& source) {
  return path + ", line " + std::to_string(source.begin.line) + ": ";
}

class flattener {
 public:
  explicit flattener(const std::string& path) : path_(path) {}

  std::vector<given_flag> flags;

  // [tls] ca = ... is --tls-ca, and [role] ops = ... is --role ops=...
  void add(const toml::table& table, const std::string& before) {
    for (const auto& [key, node] : table) {
      std::string name(key.str());
      const std::string where = place(path_, node.source());
      if (before == "--role-" || before == "--roles-") {
        flags.push_back({"--role", name + "=" + text_of(node), where});
        continue;
      }
      std::replace(name.begin(), name.end(), '_', '-');
      const std::string flag = before + name;
      const bool by_id = flag == "--members" || flag == "--http-peers" || flag == "--priority";
      if (flag.size() > 64) refuse(node, "this name is too long to be a flag; --help lists the flags");
      if (flags.size() > 1000)
        refuse(node, "the file has more entries than confmand has flags: is this the right file?");
      const auto same = [&flag](const given_flag& other) { return other.flag == flag; };
      if (flag != "--role" && std::any_of(flags.begin(), flags.end(), same))
        refuse(node, flag +
                         " appears twice: remove one entry (tls-ca, tls_ca, and ca under [tls], for example, "
                         "all set the same flag)");
      if (node.is_table() && !by_id)
        add(*node.as_table(), flag + "-");
      else
        flags.push_back({flag, text_of(node), where});
    }
  }

 private:
  // Lists and tables become what a flag takes: "a,b" and "1=a,2=b".
  [[nodiscard]] std::string text_of(const toml::node& node) const {
    if (const auto* text = node.as_string()) return text->get();
    if (const auto* number = node.as_integer()) return std::to_string(number->get());
    if (const auto* truth = node.as_boolean()) return truth->get() ? "true" : "false";
    std::string list;
    if (const auto* items = node.as_array()) {
      for (const toml::node& item : *items) list += "," + text_of(item);
    } else if (const auto* table = node.as_table()) {
      for (const auto& [id, item] : *table) {
        if (!std::all_of(id.str().begin(), id.str().end(), [](char c) { return c >= '0' && c <= '9'; }))
          refuse(item, "'" + std::string(id.str()) +
                           "' is not a member id (a number). If it is a separate setting, move it above the "
                           "[table] headings: TOML assigns each line to the preceding heading");
        list += "," + std::string(id.str()) + "=" + text_of(item);
      }
    } else {
      refuse(node,
             "no flag accepts a floating-point number, date or time: write a whole number, true, false, or "
             "text in double quotes");
    }
    return list.empty() ? list : list.substr(1);
  }

  [[noreturn]] void refuse(const toml::node& node, const std::string& why) const {
    throw confman::failure_exception({errc::bad_option, place(path_, node.source()) + why});
  }

  const std::string& path_;
};

}  // namespace

confman::result<std::vector<given_flag>> read_config_file(const std::string& path) {
  const confman::result<std::string> text = read_file(path);
  if (!text) return text.error();
  try {
    flattener all(path);
    all.add(toml::parse(*text), "--");
    return all.flags;
  } catch (const toml::parse_error& e) {
    return failure(errc::bad_option,
                   place(path, e.source()) + std::string(e.description()) +
                       ". The file must be TOML: write NAME = VALUE, use each name once, put text and "
                       "addresses in double quotes (http = \"127.0.0.1:8401\"), and begin comments with #");
  } catch (const confman::failure_exception& e) {
    return failure(e.code(), e.what());
  }
}

}  // namespace demo
