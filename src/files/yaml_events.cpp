#include "yaml_events.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

namespace confman::files::detail {
namespace {

[[noreturn]] void refuse_yaml_option(const document_options& options, std::string_view what) {
  const std::string& name = options.reading.name;
  throw refusal(failure(errc::bad_option, fmt::format("{}{}{}", name, name.empty() ? "" : ": ", what)));
}

// Returns a complete tag in a form that needs no %TAG directive.
[[nodiscard]] std::string written_yaml_tag(std::string_view tag) {
  constexpr std::string_view standard = "tag:yaml.org,2002:";
  const bool is_standard = tag.starts_with(standard) && tag != standard;
  const bool verbatim = !is_standard && !tag.starts_with('!');
  std::string written = is_standard ? "!!" : verbatim ? "!<" : "!";
  const std::string_view allowed = verbatim ? "-_;/?:@&=+$.~*'(),![]" : "-_;/?:@&=+$.~*'()";
  for (const char c : tag.substr(is_standard ? standard.size() : verbatim ? 0 : 1)) {
    if (is_letter(c) || is_digit(c) || allowed.find(c) != std::string_view::npos)
      written += c;
    else
      written += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return verbatim ? written + '>' : written;
}

// The standard, Docker Compose, CloudFormation, MkDocs and PyYAML use these tags without a value.
[[nodiscard]] bool needs_no_value(std::string_view tag) {
  constexpr std::string_view known[] = {"!",      "!!str",     "!!null",  "!!binary",
                                        "!reset", "!override", "!GetAZs", "!relative"};
  return tag.starts_with("!!python/") || std::ranges::find(known, tag) != std::end(known);
}

// Records the events of one document, with aliases resolved to the events that they repeat.
class yaml_recorder {
 public:
  yaml_recorder(const source& from, const read_options& options) : from_(from), options_(options) {}

  void add(const yaml_item& item) {
    yaml_event next{item.is, item.plain, tag_of(item), item.at};
    if (item.is == yaml_part::scalar) {
      add_text(next, item.text, remember(item.anchor));
    } else if (item.is == yaml_part::alias) {
      resolve(next, item.anchor);
    } else if (item.is == yaml_part::end) {
      end();
    } else {
      begin(next, remember(item.anchor));
    }
    events_.all.push_back(next);
  }

  [[nodiscard]] yaml_events finish() { return std::move(events_); }

 private:
  // What a part of the file holds once its aliases are expanded.
  struct expansion {
    std::size_t items = 0;
    std::size_t bytes = 0;
  };
  struct anchor {
    std::size_t event = 0;
    std::optional<expansion> size{};  // It is missing until the marked part has ended.
  };
  struct open_part {
    std::size_t event = 0;
    expansion before{};
    anchor* marked = nullptr;
    bool at_name = false;
    std::size_t path_bytes = 0;
    std::size_t name_bytes = 0;  // of the current member of a map
  };

  void add_text(yaml_event& scalar, std::string_view text, anchor* marked) {
    scalar.target = events_.texts.size();
    scalar.size = text.size();
    events_.texts += text;
    const std::size_t bytes = text.size() + tag_bytes(scalar);
    count(scalar, {1, bytes});
    // In a list, a control character becomes an escape of six bytes. Only repetitions are charged for that.
    const auto control = [](char c) {
      return (static_cast<unsigned char>(c) < ' ' && c != '\n' && c != '\t') || c == '\x7f';
    };
    const std::size_t escapes =
        5 * static_cast<std::size_t>(std::count_if(text.begin(), text.end(), control));
    escapes_ += escapes;
    if (marked) marked->size = {1, bytes + escapes};
  }

  void begin(const yaml_event& first, anchor* marked) {
    const expansion before{total_.items, total_.bytes + escapes_};
    count(first, {1, tag_bytes(first)});
    const std::size_t path_bytes = open_.empty() ? 0 : open_.back().path_bytes + open_.back().name_bytes + 1;
    open_.push_back({events_.all.size(), before, marked, first.is == yaml_part::map, path_bytes});
  }

  void end() {
    const open_part& part = open_.back();
    events_.all[part.event].target = events_.all.size() + 1;
    // A part inside this one may have taken over the anchor's name.
    if (part.marked && part.marked->event == part.event)
      part.marked->size = {total_.items - part.before.items, total_.bytes + escapes_ - part.before.bytes};
    open_.pop_back();
  }

  anchor* remember(std::string_view name) {
    if (name.empty()) return nullptr;
    return &(anchors_[std::string(name)] = {events_.all.size()});
  }

  void resolve(yaml_event& alias, std::string_view name) {
    const auto found = anchors_.find(name);
    const std::optional<expansion> size = found == anchors_.end() ? std::nullopt : found->second.size;
    if (size) {
      alias.target = found->second.event;
      aliases_ = true;
      return count(alias, *size);
    }
    from_.problem(alias.at, found == anchors_.end()
                                ? "text that begins with * needs quotes: this is an alias, but no such "
                                  "anchor is defined before it"
                                : "this alias is recursive: move it out of the value that it refers to");
    // An empty map is valid as a value and after <<, so it causes no further problems.
    alias.is = yaml_part::map;
    begin(alias, nullptr);
    events_.all.push_back(alias);
    end();
    alias = {yaml_part::end};
  }

  void count(const yaml_event& next, expansion more) {
    if (!open_.empty()) {
      open_part& parent = open_.back();
      const yaml_event& named = next.is == yaml_part::alias ? events_.all[next.target] : next;
      if (!parent.at_name) ++events_.all[parent.event].size;
      if (parent.at_name && named.is == yaml_part::scalar) {
        more.items = 0;
        parent.name_bytes = named.size;
        paths_.add(parent.path_bytes + named.size, next.at);
      }
      parent.at_name = !parent.at_name && events_.all[parent.event].is == yaml_part::map;
    }
    if (more.items > options_.max_keys - total_.items) {
      if (!aliases_) refuse_too_many(from_, next.at, options_.max_keys);
      refuse_expansion(next.at, options_.max_keys, "keys and list items", "max_keys",
                       std::errc::value_too_large);
    }
    if (more.bytes > options_.max_bytes - total_.bytes)
      refuse_expansion(next.at, options_.max_bytes, "bytes of text", "max_bytes", std::errc::file_too_large);
    total_.items += more.items;
    total_.bytes += more.bytes;
  }

  [[noreturn]] void refuse_expansion(std::size_t at, std::size_t limit, std::string_view unit,
                                     std::string_view option, std::errc code) const {
    from_.refuse(at,
                 worded_format("with its aliases expanded, the file has more than {} {}: use fewer aliases "
                               "or split the file[[cpp_only|, or raise the option `{}`]]",
                               limit, unit, option),
                 code);
  }

  [[nodiscard]] std::uint32_t tag_of(const yaml_item& item) {
    if (item.tag.empty()) return 0;
    const auto [known, added] =
        tag_numbers_.try_emplace(written_yaml_tag(item.tag), static_cast<std::uint32_t>(events_.tags.size()));
    const std::string& tag = known->first;
    if (added) events_.tags.push_back(tag);
    if (from_.strict() && tag != "!" && tag != usual_yaml_tag(item.is)) {
      from_.refuse(item.at,
                   "this tag requests a type conversion that only some YAML parsers support: write the "
                   "text itself, without the tag, or put quotes around text that begins with !");
    }
    return known->second;
  }

  // A strict source keeps no tags.
  [[nodiscard]] std::size_t tag_bytes(const yaml_event& event) const {
    return from_.strict() ? 0 : events_.tags[event.tag].size();
  }

  const source& from_;
  const read_options& options_;
  yaml_events events_;
  std::vector<open_part> open_;
  std::map<std::string, anchor, std::less<>> anchors_;
  std::map<std::string, std::uint32_t> tag_numbers_;
  expansion total_;
  path_budget paths_{from_};
  std::size_t escapes_ = 0;
  bool aliases_ = false;
};

// Counts the documents of a file, and records the chosen one. Empty documents do not count, because a stray
// --- at either end of a file makes one.
class yaml_chooser {
 public:
  yaml_chooser(const source& from, const document_options& options)
      : from_(from), options_(options), recorder_(from, options.reading) {}

  void add(const yaml_item& item) {
    if (item.is == yaml_part::document) {
      if (from_.strict() && start_)
        from_.refuse(item.at, "a second document begins here: put each document into a file of its own");
      start_ = item.at;
      declared_ = item.text;
      at_root_ = true;
      return;
    }
    if (std::exchange(at_root_, false)) {
      if (item.plain && item.text.empty() && item.tag.empty()) return;
      if (++count_ <= listed) starts_.push_back(start_.value_or(0));
      if (count_ == chosen()) version_ = declared_;
    }
    if (count_ != chosen()) return;
    check_for_lost_text(item);
    recorder_.add(item);
  }

  [[nodiscard]] yaml_events finish() {
    if (chosen() == 0 || chosen() > std::max<std::size_t>(count_, 1)) {
      refuse_yaml_option(
          options_, worded_format("[[file.document|the option `document`]] is {}, but the file has {} that "
                                  "{} not empty: choose a number from 1 to {}",
                                  chosen(), count_ == 1 ? "1 document" : fmt::format("{} documents", count_),
                                  count_ == 1 ? "is" : "are", std::max<std::size_t>(count_, 1)));
    }
    if (count_ > 1 && !options_.document) {
      std::string lines;
      for (const std::size_t at : starts_)
        lines += fmt::format("{}{}", lines.empty() ? "" : ", ", from_.line_of(at));
      from_.problem(starts_[1],
                    worded_format("the file has {0} documents, which begin in lines {1}{2}: set "
                                  "[[file.document|the option `document`]] to a number from 1 to {0}",
                                  count_, lines, count_ > listed ? " and so on" : ""));
    }
    for (const auto& [name, at] : unused_null_anchors_) report_lost_text(at, "an anchor", '&');
    for (const auto& [name, at] : unused_text_anchors_)
      from_.note(at, "this anchor is never used: put quotes around the value if the & is part of its text");
    yaml_events events = recorder_.finish();
    events.version = version_;
    return events;
  }

 private:
  static constexpr std::size_t listed = 10;

  [[nodiscard]] std::size_t chosen() const { return options_.document.value_or(1); }

  // An unquoted password that begins with ! or & is valid YAML for an empty value. No message may therefore
  // quote a tag, an anchor or an alias.
  void check_for_lost_text(const yaml_item& item) {
    if (item.is == yaml_part::alias) {
      unused_null_anchors_.erase(std::string(item.anchor));
      unused_text_anchors_.erase(std::string(item.anchor));
    }
    if (item.is != yaml_part::scalar || from_.strict()) return;
    if (!item.anchor.empty() && item.plain)
      (item.text.empty() ? unused_null_anchors_ : unused_text_anchors_).emplace(item.anchor, item.at);
    if (item.plain && item.text.empty() && !item.tag.empty() && !needs_no_value(written_yaml_tag(item.tag)))
      report_lost_text(item.at, "a tag", '!');
  }

  void report_lost_text(std::size_t at, std::string_view what, char first) const {
    const std::string text =
        fmt::format("this is {} without a value: put quotes around text that begins with {}", what, first);
    if (!options_.dialect.empty()) return from_.note(at, text);
    from_.problem(
        at,
        text +
            worded(
                ". If the empty value is intended, set [[file.dialect|the option `dialect`]] to 1.1 or 1.2"));
  }

  const source& from_;
  const document_options& options_;
  yaml_recorder recorder_;
  std::map<std::string, std::size_t> unused_null_anchors_, unused_text_anchors_;  // with their offsets
  std::optional<std::size_t> start_;                                              // of the current document
  std::string declared_;             // the version of the current document
  std::string version_;              // the version of the chosen document
  std::vector<std::size_t> starts_;  // of the documents that a message lists
  std::size_t count_ = 0;
  bool at_root_ = false;
};

}  // namespace

yaml_events read_yaml_events(const source& from, const document_options& options) {
  if (!options.dialect.empty() && options.dialect != "1.1" && options.dialect != "1.2") {
    refuse_yaml_option(
        options,
        worded_format("YAML has no dialect {}: set [[file.dialect|the option `dialect`]] to 1.1 or 1.2",
                      confman::detail::quoted(options.dialect)));
  }
  auto chooser = std::make_unique<yaml_chooser>(from, options);
  parse_yaml(
      from, options.dialect, [&](const yaml_item& item) { chooser->add(item); },
      [&] { chooser = std::make_unique<yaml_chooser>(from, options); });
  return chooser->finish();
}

}  // namespace confman::files::detail
