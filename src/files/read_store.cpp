// This file reads the output of `etcdctl get -w json` and `consul kv export`. Both are JSON with values in
// base64. etcd also encodes its keys.
#include <fmt/format.h>
#include "confman/detail/base/base64.hpp"

#if __has_include(<cereal/external/rapidjson/reader.h>)
#include <cereal/external/rapidjson/reader.h>
#else
#include <rapidjson/reader.h>
#endif

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <map>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "line_formats.hpp"

namespace confman::files::detail {
namespace {

[[nodiscard]] const node* field_of(const node& object, std::string_view name) {
  const auto found = std::ranges::find(object.items, name, &node::name);
  return found == object.items.end() ? nullptr : &*found;
}

[[nodiscard]] bool has_only_fields(const node& object, std::initializer_list<std::string_view> names) {
  return std::ranges::all_of(
      object.items, [&](const node& item) { return std::ranges::find(names, item.name) != names.end(); });
}

// Both stores omit most fields that are zero. `etcdctl --hex` writes some numbers as hexadecimal text.
[[nodiscard]] bool is_field_set(const node& object, std::string_view name) {
  const node* const field = field_of(object, name);
  return field != nullptr && field->is != node::kind::nothing && !field->text.empty() && field->text != "0" &&
         field->text != "0x0" && field->text != "false";
}

// Passes the entries of a listing to a function one at a time, so that its memory does not grow with their
// number. It stops at the first list or map that neither store writes.
class listing_parser : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, listing_parser> {
 public:
  listing_parser(const source& from, std::function<void(const node&)> visit)
      : in_(from.text().c_str()), visit_(std::move(visit)) {}

  [[nodiscard]] rapidjson::ParseResult parse() {
    constexpr unsigned flags = rapidjson::kParseIterativeFlag | rapidjson::kParseNumbersAsStringsFlag |
                               rapidjson::kParseCommentsFlag | rapidjson::kParseTrailingCommasFlag;
    return rapidjson::Reader().Parse<flags>(in_, *this);
  }
  // Returns the document without its entries, as far as it has been read.
  [[nodiscard]] node take_root() {
    if (open_.size() > 1 && open_.back().is == node::kind::map) open_.pop_back();  // It is incomplete.
    while (!open_.empty()) (void)close();
    return std::move(root_);
  }

  bool Null() { return add(begun(node::kind::nothing)); }
  bool Bool(bool yes) { return add(begun(node::kind::literal, yes ? "true" : "false")); }
  bool RawNumber(const char* text, unsigned size, bool) {
    return add(begun(node::kind::literal, {text, size}));
  }
  bool String(const char* text, unsigned size, bool) { return add(begun(node::kind::text, {text, size})); }
  bool Key(const char* text, unsigned size, bool) {
    constexpr std::size_t max_fields = 32;
    name_ = lower_case({text, size});  // Consul's HTTP API has the same fields as its export, with capitals.
    return open_.back().items.size() < max_fields;
  }
  bool StartObject() { return open(node::kind::map, "header"); }
  bool StartArray() { return open(node::kind::list, "kvs"); }
  bool EndObject(unsigned) { return close(); }
  bool EndArray(unsigned) { return close(); }

 private:
  [[nodiscard]] node begun(node::kind is, std::string_view text = {}) {
    node value{is, in_.Tell()};
    value.name = std::exchange(name_, {});
    value.text = text;
    return value;
  }

  // `field` is the name that a value of this kind has in etcd's answer.
  [[nodiscard]] bool open(node::kind is, std::string_view field) {
    const bool fits = open_.empty() || (open_.size() == 1 && name_ == field) ||
                      (is == node::kind::map && open_.back().is == node::kind::list);
    if (fits) open_.push_back(begun(is));
    return fits;
  }

  [[nodiscard]] bool close() {
    node value = std::move(open_.back());
    open_.pop_back();
    return add(std::move(value));
  }

  [[nodiscard]] bool add(node value) {
    if (open_.empty())
      root_ = std::move(value);
    else if (open_.back().is == node::kind::list)
      visit_(value);
    else
      open_.back().items.push_back(std::move(value));
    return true;
  }

  rapidjson::StringStream in_;
  std::function<void(const node&)> visit_;
  node root_;
  std::vector<node> open_;
  std::string name_;
};

[[nodiscard]] bool is_consul_entry(const node& item) {
  const node* const flags = field_of(item, "flags");
  return field_of(item, "key") != nullptr && flags != nullptr && flags->is == node::kind::literal &&
         has_only_fields(item, {"key", "flags", "value", "namespace", "partition", "session", "createindex",
                                "modifyindex", "lockindex"});
}

// A listing_outline is what a first pass over the file finds.
struct listing_outline {
  listing_outline(const source& from, std::size_t max_keys) {
    listing_parser parser(from, [&](const node& item) {
      if (entries++ == max_keys) excess_at = item.at;
      has_values = has_values || field_of(item, "value") != nullptr;
      only_consul_entries = only_consul_entries && is_consul_entry(item);
    });
    parsed = parser.parse();
    root = parser.take_root();
  }

  // The file has a list or map that neither store writes, or too many fields.
  [[nodiscard]] bool has_other_shape() const { return parsed.Code() == rapidjson::kParseErrorTermination; }

  node root;
  rapidjson::ParseResult parsed;
  std::size_t entries = 0;
  std::optional<std::size_t> excess_at;  // This is the offset of the first entry beyond `max_keys`.
  bool has_values = false;
  bool only_consul_entries = true;
};

// Consul's export omits sessions, but its client library marks locks and semaphores with these flags.
[[nodiscard]] bool is_consul_lock(const node& item) {
  const node* const flags = field_of(item, "flags");
  return flags != nullptr && (flags->text == "3304740253564472344" || flags->text == "16210313421097356768");
}

// A key must be UTF-8 for an export, so other bytes are escaped as key_part() escapes NUL.
[[nodiscard]] std::string with_escaped_bytes(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if ((c & 0x80) != 0 || c == '%' || c == '\0')
      text += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    else
      text += c;
  }
  return text;
}

class store_reader {
 public:
  store_reader(const source& from, const document_options& options, key_collector& keys)
      : from_(from), options_(options), keys_(keys) {}

  void read_etcd() {
    const node& root = outline_.root;
    check_outline(field_of(root, "header") != nullptr, "etcdctl get --prefix PREFIX -w json");
    if (is_field_set(root, "more"))
      from_.problem(field_of(root, "more")->at,
                    "etcd has more keys than this file lists: run etcdctl again without --limit");
    if (options_.dialect.empty() && !outline_.has_values) {
      from_.problem(root.at, worded("no key has a value: run etcdctl again without --keys-only. If all "
                                    "values are empty, set [[file.format|the option `format`]] to etcd and "
                                    "[[file.dialect|the option `dialect`]] to empty-values"));
    }
    (void)listing_parser(from_, [&](const node& item) {
      const std::optional<std::string> key = bytes_of(item, "key");
      if (key && key->empty()) report_entry(item);
      if (key && !key->empty()) add(*key, item, is_field_set(item, "lease") ? "a lease" : "");
    }).parse();
    finish();
  }

  void read_consul() {
    check_outline(outline_.root.is == node::kind::list, "consul kv export PREFIX");
    (void)listing_parser(from_, [&](const node& item) {
      const node* const key = field_of(item, "key");
      if (key == nullptr || key->is != node::kind::text || key->text.empty()) return report_entry(item);
      if (is_consul_lock(item)) return add(key->text, item, "a lock");
      if (is_field_set(item, "flags"))
        from_.note(item.at, fmt::format("the flags of {} are left out, because confman's keys have none",
                                        confman::detail::quoted(key->text)));
      add(key->text, item, is_field_set(item, "session") ? "a session" : "");
    }).parse();
    finish();
  }

 private:
  // `fits` says whether the file begins as the output of `command` does.
  void check_outline(bool fits, std::string_view command) const {
    const rapidjson::ParseResult& parsed = outline_.parsed;
    if (!fits || outline_.has_other_shape())
      from_.refuse(0, worded_format("this is not the output of `{}`: use that command, or correct "
                                    "[[file.format|the option `format`]]",
                                    command));
    if (parsed.Code() == rapidjson::kParseErrorDocumentRootNotSingular)
      from_.refuse(
          parsed.Offset(),
          fmt::format("more text follows the output of `{}`: import each output separately", command));
    if (parsed.IsError())
      from_.refuse(parsed.Offset(),
                   fmt::format("the JSON is incomplete or damaged here: run `{}` again", command));
    if (outline_.entries == 0)
      from_.refuse(0, fmt::format("the export has no keys: check the prefix, and run `{}` again", command));
    if (outline_.excess_at) refuse_too_many(from_, *outline_.excess_at, options_.reading.max_keys);
  }

  void report_entry(const node& item) const {
    from_.problem(item.at, "this entry has no key: export the keys again, and do not edit the file");
  }

  // A field that is missing or null is empty.
  [[nodiscard]] std::optional<std::string> bytes_of(const node& item, std::string_view name) const {
    const node* const field = field_of(item, name);
    if (field == nullptr || field->is == node::kind::nothing) return std::string();
    std::optional<std::string> bytes = field->is == node::kind::text
                                           ? confman::detail::from_base64(field->text, /*lenient=*/true)
                                           : std::nullopt;
    if (!bytes)
      from_.problem(
          field->at,
          fmt::format("this {} is not base64: export the keys again, and do not edit the file", name));
    return bytes;
  }

  // `owner` names what would erase or release the key when its client ends, or is empty.
  void add(std::string_view key, const node& item, std::string_view owner) {
    const std::string shown = confman::detail::quoted(key);
    if (!owner.empty())
      return from_.note(item.at, fmt::format("{} is left out, because it belongs to {}", shown, owner));
    std::optional<std::string> value = bytes_of(item, "value");
    if (!value) return;
    const bool folder = key.ends_with('/') && value->empty();
    if (key.starts_with('/')) key.remove_prefix(1);
    if (folder && key.empty()) return;
    if (folder) key.remove_suffix(1);
    layout_entry entry{
        {}, folder ? spelling::empty_map : spelling::inferred, parts_of_path(key.substr(0, max_key_bytes))};
    for (std::string& name : entry.names)
      if (!is_utf8(name)) name = with_escaped_bytes(name);
    entry.path = path_of_names(entry.names);
    if (directory_name(options_.reading.prefix).size() + entry.path.size() > max_key_bytes) {
      return from_.problem(item.at, fmt::format("the key {} would have more than {} bytes: rename it in the "
                                                "store, or export a prefix without it",
                                                shown, max_key_bytes));
    }
    if (entry.names == parts_of_path(entry.path)) entry.names.clear();
    if (folder) return folders_.push_back(std::move(entry));
    if (entry.path != key)
      from_.note(item.at, fmt::format("{} has an empty part or bytes that are not text, so its path is {}",
                                      shown, confman::detail::quoted(entry.path)));
    if (!is_utf8(*value))
      from_.note(item.at, fmt::format("the value of {} is binary: it is imported unchanged, but can't be "
                                      "exported to a configuration file",
                                      shown));
    if (const auto [other, fresh] = originals_.try_emplace(entry.path, shown); !fresh) {
      return from_.problem(item.at,
                           fmt::format("{} and {} would be the same key: export them separately, and "
                                       "import them into different directories",
                                       other->second, shown));
    }
    keys_.add(entry.path, item.at, *std::move(value));
    if (!entry.names.empty()) keys_.spell(std::move(entry));
  }

  // Users who export the prefix /a/ tend to name /a/ again as the target.
  void note_repeated_prefix() const {
    const std::string prefix = directory_name(options_.reading.prefix), path = prefix.substr(1);
    if (path.empty() || originals_.empty() || !originals_.begin()->first.starts_with(path) ||
        !originals_.rbegin()->first.starts_with(path))
      return;
    from_.note(0, fmt::format("all keys already begin with {}, so they go below {}: to keep their paths, "
                              "import them into /",
                              confman::detail::quoted(prefix), confman::detail::quoted(prefix + path)));
  }

  void finish() {
    note_repeated_prefix();
    // Only a folder without keys needs a layout entry.
    for (layout_entry& folder : folders_) {
      const std::string directory = folder.path + '/';
      const auto next = originals_.lower_bound(directory);
      if (originals_.contains(folder.path) ||
          (next != originals_.end() && next->first.starts_with(directory)))
        continue;
      keys_.spell(std::move(folder));
    }
  }

  const source& from_;
  const document_options& options_;
  key_collector& keys_;
  listing_outline outline_{from_, options_.reading.max_keys};
  std::map<std::string, std::string> originals_;  // It maps each path to the store's key, in quotes.
  std::vector<layout_entry> folders_;
};

}  // namespace

std::optional<file_format> store_of_export(const source& from) {
  const listing_outline outline(from, 0);
  const node& root = outline.root;
  if (root.is == node::kind::list && outline.entries != 0 && outline.only_consul_entries &&
      !outline.has_other_shape())
    return file_format::consul;
  const node* const header = field_of(root, "header");
  if (header == nullptr || field_of(*header, "revision") == nullptr) return std::nullopt;
  // The answers to etcd's other requests have the same header, and are refused with the right command.
  const bool full_header =
      field_of(*header, "cluster_id") != nullptr && field_of(*header, "raft_term") != nullptr;
  const bool listing = field_of(root, "kvs") != nullptr && !outline.has_other_shape() &&
                       has_only_fields(root, {"header", "kvs", "more", "count"});
  if (full_header || listing) return file_format::etcd;
  return std::nullopt;
}

void read_store(const source& from, file_format format, const document_options& options,
                key_collector& keys) {
  store_reader reader(from, options, keys);
  if (format == file_format::etcd)
    reader.read_etcd();
  else
    reader.read_consul();
}

}  // namespace confman::files::detail
