// setting_writer produces the text that a program writes under the key of a setting.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/settings/setting_value.hpp"
#include "confman/edit.hpp"
#include "confman/error.hpp"
#include "confman/settings/typed_value.hpp"

namespace confman::detail {

// Keeps what it needs of the setting, which may be gone before it. Thread safety: as const objects.
template <class T>
class setting_writer {
 public:
  explicit setting_writer(const typed_value<T>& of) : of_(keep(of)) {}

  // `value` as text that the setting reads back. Errors: bad_value, the rules refuse it.
  [[nodiscard]] result<std::string> text(const T& value) const {
    std::string own, why;
    (void)try_to_write(value, own, why);
    setting_value::content ignored;
    if (failure refused = why.empty() ? read_text_of(*of_, own, ignored) : refuse_text_of(*of_, own, why))
      return refused;
    return own;
  }

  // What text() gave, for a key that has the text `now`: without losing fields that this program doesn't
  // know.
  [[nodiscard]] edit put(std::optional<std::string_view> now, const std::string& fresh) const {
    if (!now || !has_fields<T>()) return edit::put(fresh);
    setting_value::content seen;
    const bool readable = !read_text_of(*of_, *now, seen);
    return edit::put(*renew_text_of(*of_, *now, readable ? of_->text(*seen) : "", fresh, true));
  }

  // The same for what change(T&) makes of `now`, or of the default. Errors: bad_value, either of them is
  // refused; without calling it, if `now` is. Also bad_value if unknown fields would be lost.
  // `from_keys` is the value of the keys below the key, if any. It replaces the default as the starting
  // point, and the result then names all fields.
  template <class Change>
  [[nodiscard]] result<edit> update(std::optional<std::string_view> now, Change& change,
                                    const setting_value::content& from_keys = nullptr) const {
    setting_value::content seen = from_keys ? from_keys : of_->initial();
    if (now)
      if (failure refused = read_text_of(*of_, *now, seen)) return refused;
    T value = typed_value<T>::value_of(*seen);
    change(value);
    result<std::string> fresh = text(value);
    if (!fresh) return fresh.error();
    const std::string before = of_->text(*seen);
    if (*fresh == before) return edit::keep();
    if (from_keys && !now) return edit::put(*std::move(fresh));
    if constexpr (has_fields<T>()) {
      result<std::string> merged = renew_text_of(*of_, now.value_or("{}"), before, *fresh, false);
      if (!merged) return merged.error();
      return edit::put(*std::move(merged));
    } else {
      return edit::put(*std::move(fresh));
    }
  }

 private:
  std::shared_ptr<const setting_value> of_;
};

}  // namespace confman::detail
