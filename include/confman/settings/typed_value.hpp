// This header defines the rules for a setting, and the typed storage from which threads read its value.
#pragma once

#include <atomic>
#include <bit>
#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/detail/settings/pins.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/settings/value_text.hpp"

namespace confman {

namespace detail {

// no_limit replaces T as the type of `min` and `max` if T has no order.
class no_limit {
  no_limit() = default;
};
template <class T>
using limit_of = std::conditional_t<a_scalar<T> && !std::is_enum_v<T> && !std::same_as<T, bool>, T, no_limit>;

}  // namespace detail

// The rules constrain a setting's values, and say whether it is secret or has an environment variable.
template <class T>
struct setting_rules {
  // These limits are inclusive. They are available for numbers, durations, bytes and strings.
  std::optional<detail::limit_of<T>> min{}, max{};
  // This validator returns the reason for rejecting a value, or "" to accept it. It may be a function, or a
  // lambda without captures that returns std::string. It is called on any thread, one call at a time, and
  // must not wait for other threads.
  std::string (*check)(const T&) = nullptr;
  // The environment variable with this name takes precedence over the map. It is read when the setting is
  // constructed, unless an identical declaration is already in use.
  const char* environment = nullptr;
  // This flag hides the value, the default and refused texts in events, errors, explain() and problems(). The
  // texts of `check`, of parsers and of exceptions are hidden too, because they may quote the value. One
  // secret declaration hides the key for all settings of the same `settings` object. The map still stores the
  // value as it is, and get() returns it.
  bool secret = false;
  // This text says what the setting is for. The catalog shows it as one line of at most 1 KiB. The setting's
  // constructor copies it.
  const char* description = nullptr;
  // If the program publishes its catalog, members refuse a client's change of this setting unless it is made
  // by a rollout, or explicitly skips that check.
  bool staged = false;
  // This validator works like `check`, and also receives the setting's key. One function can therefore serve
  // many settings that are declared at run time.
  std::string (*check_with_key)(std::string_view key, const T&) = nullptr;
};

namespace detail {

// Returns false, and the reason in `why`, if the type's own code throws.
template <class T>
[[nodiscard]] bool try_to_write(const T& value, std::string& text, std::string& why) {
  const auto write = [&] { return text = write_text(value), true; };
  return run_user_code(visitor_ref<>(write), "serializing the value failed: ", why);
}

// A setting_content holds the value of one layer.
template <class T>
struct setting_content final : pinnable {
  explicit setting_content(T v) : value(std::move(v)) {}
  T value;
};

// This trait tells whether one atomic word can hold a T. std::atomic<T> is avoided, because clang 14 does not
// assume that a struct in it is aligned, and emits a library call.
template <class T>
inline constexpr bool is_atomic = std::is_trivially_copyable_v<T>&& std::copy_constructible<T> &&
                                  (sizeof(T) == 1 || sizeof(T) == 2 || sizeof(T) == 4 || sizeof(T) == 8);
template <class T>
using word_for =
    std::conditional_t<sizeof(T) == 8, std::uint64_t,
                       std::conditional_t<sizeof(T) == 4, std::uint32_t,
                                          std::conditional_t<sizeof(T) == 2, std::uint16_t, std::uint8_t>>>;

// A typed_value stores a small value in one atomic word. Other values stay in place, and reading threads pin
// them.
template <class T>
class typed_value final : public setting_value {
 public:
  static constexpr bool is_small = is_atomic<T>;

  typed_value(T initial, const setting_rules<T>& rules)
      : initial_(make_content(std::move(initial))),
        rules_{.min = rules.min,
               .max = rules.max,
               .check = rules.check,
               .check_with_key = rules.check_with_key} {
    typed_value::show(*initial_);
  }
  // Other threads may still be reading the default.
  ~typed_value() override { give_up(std::move(initial_)); }

  [[nodiscard]] T load() const noexcept requires is_small {
    return std::bit_cast<T>(now_.load(std::memory_order_acquire));
  }
  [[nodiscard]] const pin_slot& place() const noexcept requires(!is_small) { return now_; }
  // Use this form if the application gets a reference to the pinned value.
  [[nodiscard]] const pin_slot& exposed_place() const noexcept requires(!is_small) {
    replaced_.expose();
    return now_;
  }
  [[nodiscard]] std::shared_ptr<const T> share() const noexcept requires(!is_small) {
    const pin now(now_);
    return {now.get()->shared_from_this(), &value_of(*now.get())};
  }
  [[nodiscard]] static const T& value_of(const pinnable& value) noexcept {
    return static_cast<const setting_content<T>&>(value).value;
  }

  // Returns whether a declaration can share this value. The registry compares the environment variables.
  [[nodiscard]] bool is_declared(const T& initial, const setting_rules<T>& rules) const {
    if (rules.check != rules_.check || rules.check_with_key != rules_.check_with_key) return false;
    if constexpr (!std::same_as<limit_of<T>, no_limit>)
      if (!same_limit(rules.min, rules_.min) || !same_limit(rules.max, rules_.max)) return false;
    return same_value(initial, value_of(*initial_));
  }

  [[nodiscard]] content initial() const noexcept override { return initial_; }
  using setting_value::read;
  [[nodiscard]] content read(std::string_view text, std::string& why, text_origin origin) const override {
    return parse(text.size(), why, [&](T& value) { return read_text(text, value, why, origin); });
  }
  [[nodiscard]] bool takes_keys() const noexcept override { return detail::takes_keys<T>(); }
  [[nodiscard]] content read_keys(std::span<const field_key> keys, std::string& why) const override {
    if constexpr (detail::takes_keys<T>()) {
      std::size_t size = 0;
      for (const field_key& key : keys) size += key.path.size() + key.text.size();
      return parse(size, why, [&](T& value) { return detail::read_keys(keys, value, why); });
    } else {
      return initial_;
    }
  }
  [[nodiscard]] std::vector<unknown_field> unknown_fields(const pinnable& value,
                                                          std::string_view given) const override {
    return has_fields<T>() ? unknown_fields_of(given, text(value)) : std::vector<unknown_field>();
  }
  [[nodiscard]] std::vector<unknown_field> unknown_fields(const pinnable& value,
                                                          std::span<const field_key> keys) const override {
    return unknown_fields_of(keys, detail::takes_keys<T>() ? text(value) : "{}");
  }
  [[nodiscard]] std::string refuse(const pinnable& value) const override {
    const T& v = value_of(value);
    if constexpr (!std::same_as<limit_of<T>, no_limit>) {
      if (rules_.min && v < *rules_.min) return "the minimum is " + write_text<T>(*rules_.min);
      if (rules_.max && *rules_.max < v) return "the maximum is " + write_text<T>(*rules_.max);
    }
    std::string why;
    const auto check = [&] {
      if (rules_.check) why = rules_.check(v);
      if (rules_.check_with_key && why.empty()) why = rules_.check_with_key(key_of(*this), v);
      return true;
    };
    (void)run_user_code(visitor_ref<>(check), "validating the value failed: ", why);
    return why;
  }
  [[nodiscard]] std::string text(const pinnable& value) const override {
    std::string own, why;
    return try_to_write(value_of(value), own, why) ? own : '(' + why + ')';
  }
  [[nodiscard]] bool same(const pinnable& one, const pinnable& other) const override {
    return same_value(value_of(one), value_of(other));
  }
  void show(const pinnable& value) noexcept override {
    if constexpr (is_small)
      now_.store(std::bit_cast<word_for<T>>(value_of(value)), std::memory_order_release);
    else
      now_.store(&value, std::memory_order_seq_cst);
  }
  void give_up(content old) noexcept override {
    if constexpr (!is_small)
      if (old) replaced_.add(std::move(old));
  }

 private:
  using place_type = std::conditional_t<is_small, std::atomic<word_for<T>>, pin_slot>;

  [[nodiscard]] bool has_check() const noexcept override { return rules_.check || rules_.check_with_key; }
  void describe_type(setting_declaration& all) const override {
    all.has_check = has_check();
    if constexpr (!std::same_as<limit_of<T>, no_limit>) {
      if (rules_.min) all.min = write_text<T>(*rules_.min);
      if (rules_.max) all.max = write_text<T>(*rules_.max);
    }
    T copy = value_of(*initial_);
    typed_target<T> target(copy);
    all.type = describe_target(target);
    all.initial = write_text(value_of(*initial_));
  }

  // All callers share this function, because each form of make_shared is slow to compile.
  [[nodiscard]] static std::shared_ptr<setting_content<T>> make_content(T value) {
    return std::make_shared<setting_content<T>>(std::move(value));
  }

  // Calls fill(T&) with a copy of the default, and applies the rules to the result.
  template <class Fill>
  [[nodiscard]] content parse(std::size_t text_bytes, std::string& why, const Fill& fill) const {
    std::shared_ptr<setting_content<T>> fresh;
    const auto make = [&] {
      fresh = make_content(value_of(*initial_));
      fresh->text_bytes = text_bytes;
      return fill(fresh->value) && (why = refuse(*fresh)).empty();
    };
    return run_user_code(visitor_ref<>(make), "parsing the value failed: ", why) ? fresh : nullptr;
  }

  // Compares structs and vectors by their text, because they may lack operator==.
  [[nodiscard]] static bool same_value(const T& one, const T& other) {
    if constexpr (a_real<T>) {
      using bits = word_for<T>;  // A NaN is not equal to itself.
      return one == other || std::bit_cast<bits>(one) == std::bit_cast<bits>(other);
    } else if constexpr (a_scalar<T>) {
      return one == other;
    } else {
      std::string first, second, why;
      return try_to_write(one, first, why) && try_to_write(other, second, why) && first == second;
    }
  }

  [[nodiscard]] static bool same_limit(const std::optional<T>& one, const std::optional<T>& other) {
    return one && other ? same_value(*one, *other) : one.has_value() == other.has_value();
  }

  place_type now_{};  // Reading threads load this field, so it comes first.
  replaced_values replaced_;
  content initial_;
  const setting_rules<T> rules_;  // It omits `environment`, because that pointer may dangle.
};

// The address of this variable identifies T, even across plugins.
template <class T>
[[CONFMAN_SHARED]] inline constexpr char type_mark = 0;

template <class T>
[[nodiscard]] typed_value<T>& declare(settings& in, const setting_key& key, T&& initial,
                                      const setting_rules<T>& rules) {
  struct details {
    T& initial;
    const setting_rules<T>& rules;
  } own{initial, rules};
  const declaration what{
      &type_mark<T>,
      rules.environment,
      rules.secret,
      rules.description,
      rules.staged,
      &own,
      [](const setting_value& there, const void* d) {
        const auto& wanted = *static_cast<const details*>(d);
        return static_cast<const typed_value<T>&>(there).is_declared(wanted.initial, wanted.rules);
      },
      [](void* d) -> std::unique_ptr<setting_value> {
        auto& wanted = *static_cast<details*>(d);
        // make_unique would compile another unique_ptr for each T.
        return std::unique_ptr<setting_value>(new typed_value<T>(std::move(wanted.initial), wanted.rules));
      }};
  return static_cast<typed_value<T>&>(declare(in, key, what));
}

}  // namespace detail

}  // namespace confman
