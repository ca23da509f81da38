// Live settings: typed values that follow the map, and that any thread reads for next to nothing. All that
// application code includes; the map itself is attached where it is made, see config_map::attach().
//
//   confman::setting<std::chrono::milliseconds> timeout{"/billing/timeout", 250ms};
//   use(*timeout);
#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "confman/detail/settings/setting_writer.hpp"
#include "confman/settings/setting_key.hpp"
#include "confman/settings/settings.hpp"
#include "confman/settings/subscription.hpp"
#include "confman/settings/typed_value.hpp"

namespace confman {

// A value in place, for one expression: what `setting->` gives. The value stays as it is meanwhile, also if
// the setting changes, or if the expression ends on another thread. Threads: one at a time. Lifetime: until
// the end of that expression; the setting must outlive it.
template <class T>
class pinned {
 public:
  explicit pinned(const detail::typed_value<T>& value) noexcept : pin_(value.place()) {}
  [[nodiscard]] const T* operator->() const noexcept {
    return &detail::typed_value<T>::value_of(*pin_.get());
  }

 private:
  const detail::pin pin_;
};
template <class T>
requires detail::is_atomic<T>
class pinned<T> {
 public:
  explicit pinned(const detail::typed_value<T>& value) noexcept : value_(value.load()) {}
  pinned(const pinned&) = delete;
  pinned& operator=(const pinned&) = delete;
  [[nodiscard]] const T* operator->() const noexcept { return &value_; }

 private:
  const T value_;
};

// A value that this program declares, and others change while it runs: its default, until the map has another
// one. settings/value_text.hpp lists the types, and how each is written; setting_rules, in
// settings/typed_value.hpp, what may be asked of a value. A text that isn't one, or that the rules refuse,
// leaves the last good value in force; settings::problems() and explain() say why.
//
// Lifetime: it works before there is a map, and after it. Thread safety: all functions but constructor and
// destructor may be called from any thread. Reading a small value never blocks; a larger one may wait for a
// lock that is held briefly, when it is the thread's first one or when the thread has 8 others in place. Each
// `*setting` and `setting->` reads anew: read once into a const where two uses must agree, and keep values
// that belong together in one struct.
template <class T>
class setting {
  static_assert(
      detail::is_setting_type<T>(),
      "a setting is a number, bool, std::string, std::chrono::duration of whole numbers, "
      "confman::bytes, an enum with setting_names(), a struct with serialize(), a vector of these, or what "
      "confman/settings/nlohmann.hpp adds");

 public:
  using value_type = T;

  // Of settings::of_process(). Throws std::bad_alloc, and what copying a T throws.
  setting(const setting_key& key, T initial, const setting_rules<T>& rules = {})
      : setting(settings::of_process(), key, std::move(initial), rules) {}
  // The same, but of these settings.
  setting(settings& of, const setting_key& key, T initial, const setting_rules<T>& rules = {})
      : value_(&detail::declare(of, key, std::move(initial), rules)) {}
  setting(const setting&) = delete;
  setting& operator=(const setting&) = delete;
  ~setting() { detail::release(*value_); }

  // A copy of the value. May throw only where copying a T may.
  [[nodiscard]] T operator*() const noexcept(detail::is_atomic<T>) {
    if constexpr (detail::is_atomic<T>)
      return value().load();
    else
      return *pinned<T>(value()).operator->();
  }
  // A part of the value, without a copy: `quota->rate`. Not for a reference that outlives the expression, nor
  // for a loop over a part. Write `for (auto& h : (*quota).hosts)` instead.
  [[nodiscard]] pinned<T> operator->() const noexcept { return pinned<T>(value()); }
  // The value as it is now, for as long as you like, without a copy unless it is small.
  [[nodiscard]] std::shared_ptr<const T> share() const {
    if constexpr (detail::is_atomic<T>) {
      return std::make_shared<const T>(value().load());
    } else {
      return value().share();
    }
  }

  // Calls f(const T&) with the value now, before it returns, and with the newest one after each change, one
  // call at a time: where the map's callbacks run; in settings::set(); with a setting_override on its thread.
  // What the first call throws is passed on; later ones should throw nothing, settings::problems() tells.
  template <class F>
  [[nodiscard]] subscription follow(F f) const {
    class caller final : public detail::setting_follower {
     public:
      caller(const detail::typed_value<T>& value, F own) : value_(value), f_(std::move(own)) {}
      void call() override {
        if constexpr (detail::is_atomic<T>) {
          const T now = value_.load();
          f_(now);
        } else {
          const std::shared_ptr<const T> now = value_.share();
          f_(*now);
        }
      }

     private:
      const detail::typed_value<T>& value_;
      F f_;
    };
    return detail::follow(value(), std::make_unique<caller>(value(), std::move(f)));
  }

  // The value as text, and where it is from.
  [[nodiscard]] explanation explain() const { return detail::explain(value()); }

 private:
  template <class>
  friend class setting_override;
  template <class>
  friend class live_settings;  // of a map, which writes it

  [[nodiscard]] detail::typed_value<T>& value() const noexcept {
    if (value_ == nullptr) [[unlikely]]
      detail::read_too_early();
    return *value_;
  }

  detail::typed_value<T>* value_;  // null before the constructor of a global has run
};

setting(const setting_key&, const char*)->setting<std::string>;
setting(const setting_key&, const char*, const setting_rules<std::string>&)->setting<std::string>;
setting(settings&, const setting_key&, const char*)->setting<std::string>;
setting(settings&, const setting_key&, const char*, const setting_rules<std::string>&)->setting<std::string>;

// Gives a setting another value in this process until the scope ends, whatever the map says and its rules
// allow: for tests. Of several the youngest one wins. Threads: any thread may make one; all see its value.
// Lifetime: the setting may be destroyed before.
template <class T>
class [[nodiscard]] setting_override {
 public:
  // The setting has `value` from now on, and its followers are called with it. Give the override a name: a
  // temporary one ends at once, of which g++ warns only if the constructor is nodiscard, too.
  [[nodiscard]] setting_override(const setting<T>& which, std::type_identity_t<T> value)
      : value_(which.value()) {
    detail::begin_override(value_, this,
                           std::make_shared<const detail::setting_content<T>>(std::move(value)));
  }
  setting_override(const setting_override&) = delete;
  setting_override& operator=(const setting_override&) = delete;
  ~setting_override() { detail::end_override(value_, this); }

 private:
  detail::typed_value<T>& value_;
};

}  // namespace confman
