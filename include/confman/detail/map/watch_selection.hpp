// The keys and prefixes that a watch selects.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// The keys of one watch, as parts in the order of their texts. No key belongs to two of them, so that a
// change is told once.
class watch_selection {
 public:
  struct part {
    std::string text;
    bool one_key = false;  // exactly this one, not all that begin with it
    friend bool operator==(const part&, const part&) = default;
  };

  explicit watch_selection(std::string_view prefix) { parts_.push_back({std::string(prefix), false}); }
  // Precondition: check() finds nothing.
  explicit watch_selection(const watch_options& what) {
    for (const std::string& prefix : what.prefixes) parts_.push_back({prefix, false});
    for (const std::string& key : what.keys) parts_.push_back({key, true});
    // Where a text is prefix and key, the prefix comes first, and has the key as well.
    std::sort(parts_.begin(), parts_.end(), [](const part& a, const part& b) {
      return std::tie(a.text, a.one_key) < std::tie(b.text, b.one_key);
    });
    std::vector<part> all;
    for (part& next : parts_)
      if (all.empty() || !has(all.back(), next.text)) all.push_back(std::move(next));
    parts_ = std::move(all);
  }

  // Why there can't be such a watch.
  [[nodiscard]] static failure check(const watch_options& what) {
    if (what.keys.empty() && what.prefixes.empty())
      return {
          errc::bad_option,
          "this watch selects no keys: set watch_options::keys or prefixes; the prefix / selects all keys"};
    for (const std::vector<std::string>* const texts : {&what.keys, &what.prefixes})
      for (const std::string& text : *texts)
        if (failure refused = validate_key(text)) return refused;
    return {};
  }

  [[nodiscard]] const std::vector<part>& parts() const noexcept { return parts_; }
  // The part that comes last before a key is the only one that can have it.
  [[nodiscard]] bool contains(std::string_view key) const noexcept {
    const auto behind = std::upper_bound(parts_.begin(), parts_.end(), key,
                                         [](std::string_view k, const part& p) { return k < p.text; });
    return behind != parts_.begin() && has(*std::prev(behind), key);
  }
  // For messages.
  [[nodiscard]] std::string text() const {
    const std::size_t others = parts_.size() - 1;
    return detail::quoted(parts_.front().text) +
           (others == 0 ? "" : " and " + std::to_string(others) + " more");
  }
  friend bool operator==(const watch_selection&, const watch_selection&) = default;

 private:
  [[nodiscard]] static bool has(const part& p, std::string_view key) noexcept {
    return p.one_key ? key == p.text : key.starts_with(p.text);
  }

  std::vector<part> parts_;
};

}  // namespace confman::detail
