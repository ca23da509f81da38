// toml++ builds the whole document before anyone can count it. Two bytes of a name such as a.a.a... make a
// table of 250 bytes, and destroying such tables overflows the stack. So the limits are checked on the text.
#include <algorithm>
#include <charconv>
#include <deque>
#include <map>

#include "document.hpp"

namespace confman::files::detail {
namespace {

// It counts the tables, arrays and other values of valid TOML exactly. It skips what is not valid, since
// toml++ stops there and reports it.
class toml_counter {
 public:
  toml_counter(const source& from, std::size_t max_items)
      : from_(from), text_(from.text()), max_items_(max_items) {}

  void count() {
    const place root{add(0), 0};
    place table = root;
    if (text_.starts_with("\ufeff")) at_ = 3;  // toml++ skips a second byte-order mark.
    while (skip_space(), at_ < text_.size()) {
      const std::size_t begin = at_;
      if (take('['))
        table = header(root);
      else
        assignment(table);
      if (at_ == begin) ++at_;
    }
  }

 private:
  struct place {
    std::size_t table = 0;  // the number that add() gave it
    std::size_t depth = 0;
    std::size_t path_bytes = 0;
  };

  std::size_t add(std::size_t depth) {
    if (depth > max_file_depth) refuse_too_deep(from_, at_);
    if (++items_ > max_items_) refuse_too_many(from_, at_, max_items_);
    return items_;
  }

  // Returns the number of the table `name` in `parent`, and counts that table if it is new.
  std::size_t& table_in(const place& parent, std::string_view name) {
    const auto [found, added] = tables_.try_emplace({parent.table, name});
    if (added) found->second = add(parent.depth + 1);
    return found->second;
  }

  // Reads a dotted key and returns its last part. `parent` becomes the table that holds that part.
  std::string_view key(place& parent) {
    std::string_view last = name();
    for (; take('.'); last = name())
      parent = {table_in(parent, last), parent.depth + 1, parent.path_bytes + last.size() + 1};
    return last;
  }

  place header(place parent) {
    const bool array = take('[');
    const std::string_view last = key(parent);
    std::size_t& table = table_in(parent, last);
    if (array) table = add(parent.depth + 2);  // Later headers refer to the newest element.
    while (take(']')) continue;
    return {table, parent.depth + 1, parent.path_bytes + last.size() + 1};
  }

  void assignment(place parent) {
    const std::size_t name_bytes = key(parent).size();
    if (!take('=')) return;
    paths_.add(parent.path_bytes + name_bytes, at_);
    value(parent.depth + 1, parent.path_bytes + name_bytes + 1);
  }

  void value(std::size_t depth, std::size_t path_bytes) {
    skip_space();
    const place self{add(depth), depth, path_bytes};
    const bool table = take('{');
    if (!table && !take('[')) {
      (void)(at_quote() ? string() : up_to(",]}#\n"));
      return;
    }
    while (!take(']') && !take('}') && at_ < text_.size()) {
      const std::size_t begin = at_;
      if (table)
        assignment(self);
      else
        value(depth + 1, path_bytes);
      if (!take(',') && at_ == begin) ++at_;
    }
  }

  // The same name can be written without quotes, in quotes, and with escapes.
  std::string_view name() {
    skip_space();
    if (!at_quote()) return up_to(" \t\n.=,[]{}#\"'");
    const bool escapes = text_[at_] == '"';
    const std::string_view written = string();
    if (!escapes || written.find('\\') == std::string_view::npos) return written;
    return unescaped_.emplace_back(without_escapes(written));
  }

  static std::string without_escapes(std::string_view text) {
    constexpr std::string_view letters = "btnfr", characters = "\b\t\n\f\r";
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i) {
      if (text[i] != '\\' || i + 1 == text.size()) {
        out += text[i];
      } else if (const char what = text[++i]; what == 'u' || what == 'U') {
        const std::string_view digits = text.substr(i + 1, what == 'u' ? 4 : 8);
        std::uint32_t code = 0;
        std::from_chars(digits.data(), digits.data() + digits.size(), code, 16);
        append_utf8(out, std::min<char32_t>(code, 0x10ffff));
        i += digits.size();
      } else {
        const std::size_t known = letters.find(what);
        out += known == std::string_view::npos ? what : characters[known];
      }
    }
    return out;
  }

  // Skips a string of any kind, and returns what is between its quotes.
  std::string_view string() {
    const char quote = text_[at_];
    const bool lines = text_.substr(at_, 3) == (quote == '"' ? "\"\"\"" : "'''");
    const std::string_view quotes = text_.substr(at_, lines ? 3 : 1);
    const std::size_t begin = at_ + quotes.size();
    std::size_t end = begin;
    while (end < text_.size() && !text_.substr(end).starts_with(quotes) && (lines || text_[end] != '\n'))
      end += quote == '"' && text_[end] == '\\' ? 2u : 1u;
    at_ = std::min(end + quotes.size(), text_.size());
    // Up to two quotes before the closing ones belong to the string.
    for (int more = 0; lines && more < 2 && at_ < text_.size() && text_[at_] == quote; ++more) ++at_;
    return text_.substr(begin, end - begin);
  }

  std::string_view up_to(std::string_view ends) {
    const std::size_t begin = at_;
    at_ = std::min(text_.find_first_of(ends, at_), text_.size());
    return text_.substr(begin, at_ - begin);
  }

  // Skips blanks, line ends and comments.
  void skip_space() {
    while (at_ < text_.size()) {
      if (text_[at_] == '#')
        (void)up_to("\n");
      else if (is_blank(text_[at_]) || text_[at_] == '\n')
        ++at_;
      else
        return;
    }
  }

  bool take(char c) {
    skip_space();
    if (at_ == text_.size() || text_[at_] != c) return false;
    ++at_;
    return true;
  }

  [[nodiscard]] bool at_quote() const {
    return at_ < text_.size() && (text_[at_] == '"' || text_[at_] == '\'');
  }

  const source& from_;
  std::string_view text_;
  std::size_t max_items_;
  std::size_t at_ = 0;
  std::size_t items_ = 0;
  path_budget paths_{from_};
  std::map<std::pair<std::size_t, std::string_view>, std::size_t> tables_;  // by parent and name
  std::deque<std::string> unescaped_;                                       // `tables_` points into these.
};

}  // namespace

void check_toml_limits(const source& from, std::size_t max_items) {
  toml_counter(from, max_items).count();
}

}  // namespace confman::files::detail
