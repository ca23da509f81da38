// Live settings are typed values that follow the map and are cheap to read from any thread. Application code
// needs only this header; the code that creates the map connects it with config_map::attach().
//
//   confman::setting<std::chrono::milliseconds> timeout{"/billing/timeout", 250ms};
//   use(*timeout);
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "confman/detail/settings/setting_writer.hpp"
#include "confman/settings/setting_key.hpp"
#include "confman/settings/settings.hpp"
#include "confman/settings/subscription.hpp"
#include "confman/settings/typed_value.hpp"

namespace confman {

namespace detail {

// Gives each element of `read` the content of the same element of `values`; see confman::read_together().
CONFMAN_DECL void read_together(std::span<const setting_value* const> values,
                                std::span<setting_value::content> read);

// Calls `f` with the value of a setting.
template <class T, class F, bool deferred>
class typed_follower final : public setting_follower {
 public:
  typed_follower(const typed_value<T>& value, F own) : value_(value), f_(std::move(own)) {}
  void call() override {
    if constexpr (is_atomic<T>) {
      const T now = value_.load();
      f_(now);
    } else {
      const std::shared_ptr<const T> now = value_.share();
      f_(*now);
    }
  }
  [[nodiscard]] bool is_deferred() const noexcept override { return deferred; }

 private:
  const typed_value<T>& value_;
  F f_;
};

// Works like setting::follow(), but after the first call only run_deferred() calls `f`.
template <template <class> class Setting, class T, class F>
[[nodiscard]] subscription follow_deferred(const Setting<T>& which, F f) {
  return follow(which.value(), std::make_unique<typed_follower<T, F, true>>(which.value(), std::move(f)));
}

}  // namespace detail

// `setting->` returns this guard, which keeps the value unchanged for one expression, even if the setting
// changes or the expression ends on another thread. Thread safety: one thread may use it at a time. Lifetime:
// it lasts until the end of the expression, and the setting must outlive it.
template <class T>
class pinned {
 public:
  explicit pinned(const detail::typed_value<T>& value) noexcept : pin_(value.exposed_place()) {}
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

// A setting is a value that the program declares and that others can change at run time. It has its default
// until the map provides a value. settings/value_text.hpp lists the supported types and their text formats,
// and setting_rules adds constraints. If a text cannot be parsed or breaks the rules, the last valid value
// stays in effect; settings::problems() and explain() give the reason. If the key of a struct or a map does
// not exist, the setting reads its fields from the keys below that key, as a file import writes them.
//
// Lifetime: a setting works before a map is attached and after the map is destroyed. Thread safety: all
// functions except the constructors and the destructor may be called from any thread. Reading a small value
// (trivially copyable, of 1, 2, 4 or 8 bytes) never blocks. Reading another may wait briefly for a lock, on a
// thread's first such read or while the thread pins 8 other values. Each `*setting` and `setting->` reads
// again, so copy the value if two uses must agree, and use read_together() for related settings.
template <class T>
class setting {
  static_assert(
      detail::is_setting_type<T>(),
      "a setting is a number, bool, std::string, std::chrono::duration of whole numbers, "
      "confman::bytes, a path, an enum with setting_names(), a struct with serialize(), a vector or map of "
      "these, or what confman/settings/nlohmann.hpp adds");

 public:
  using value_type = T;

  // Declares a setting in settings::of_process(). Throws std::bad_alloc, or what copying a T throws.
  setting(const setting_key& key, T initial, const setting_rules<T>& rules = {})
      : setting(settings::of_process(), key, std::move(initial), rules) {}
  // Declares a setting in `of`. Throws std::bad_alloc, or what copying a T throws.
  setting(settings& of, const setting_key& key, T initial, const setting_rules<T>& rules = {})
      : handle_(detail::declare(of, key, std::move(initial), rules)) {}
  setting(const setting&) = delete;
  setting& operator=(const setting&) = delete;
  ~setting() = default;

  // Returns a copy of the value. It throws only if copying a T throws.
  [[nodiscard]] T operator*() const noexcept(detail::is_atomic<T>) {
    if constexpr (detail::is_atomic<T>)
      return read().load();
    else
      return detail::typed_value<T>::value_of(*detail::pin(read().place()).get());
  }
  // Accesses a member of the value without a copy: `quota->rate`, or `for (auto& h : quota->hosts)`. After a
  // change, the earlier value stays valid for 1,024 changes or 1 MiB of text, and at least until the next
  // change. A small value lasts only for the expression. Use share() to keep a reference for longer.
  [[nodiscard]] pinned<T> operator->() const noexcept { return pinned<T>(read()); }
  // Returns the current value in a pointer that you may keep indefinitely. Only a small value is copied.
  [[nodiscard]] std::shared_ptr<const T> share() const {
    if constexpr (detail::is_atomic<T>) {
      return std::make_shared<const T>(read().load());
    } else {
      return read().share();
    }
  }

  // Calls f(const T&) with the current value before it returns, and with the newest value after each change.
  // Calls never overlap. They run where the map's callbacks run, inside settings::set(), or on the thread
  // that creates or destroys a setting_override. An exception from the first call propagates to the caller.
  // Later calls should not throw; settings::problems() reports it if they do.
  //
  // The map changes no setting of the group during a call, so `f` sees all of a transaction or none of it. A
  // call that lasts 2 s counts as hung, and is reported. The values then change again, and the other
  // callbacks run concurrently with it: on a spare thread if the map has its own callback thread, and
  // otherwise on any free thread of the map's executor. If the map has a change that the settings have not
  // taken yet, follow() may wait for a running callback until that counts as hung.
  template <class F>
  [[nodiscard]] subscription follow(F f) const {
    return detail::follow(value(),
                          std::make_unique<detail::typed_follower<T, F, false>>(value(), std::move(f)));
  }

  // Returns the current value as text, and the layer that it comes from.
  [[nodiscard]] explanation explain() const { return detail::explain(value()); }

 private:
  template <class>
  friend class setting_override;
  template <class>
  friend class live_settings;  // A map's put() and update() write the setting.
  template <template <class> class Setting, class U, class F>
  friend subscription detail::follow_deferred(const Setting<U>& which, F f);
  template <class... Values>
  friend std::tuple<Values...> read_together(const setting<Values>&... which);

  [[nodiscard]] detail::typed_value<T>& value() const noexcept {
    return static_cast<detail::typed_value<T>&>(handle_.get());
  }
  [[nodiscard]] const detail::typed_value<T>& read() const noexcept {
    return static_cast<const detail::typed_value<T>&>(handle_.read());
  }

  detail::setting_handle handle_;
};

setting(const setting_key&, const char*)->setting<std::string>;
setting(const setting_key&, const char*, const setting_rules<std::string>&)->setting<std::string>;
setting(settings&, const setting_key&, const char*)->setting<std::string>;
setting(settings&, const setting_key&, const char*, const setting_rules<std::string>&)->setting<std::string>;

// Returns copies of several settings' values, all from one revision of the map:
//
//   const auto [host, port] = confman::read_together(host_setting, port_setting);
//
// Overrides, environment variables and the last valid value after a rejection apply as usual. Settings of
// different `settings` objects may come from different revisions. Any thread may call it. Unlike `*setting`,
// it takes a lock that all settings share. Throws std::bad_alloc, or what copying a value throws.
template <class... Values>
[[nodiscard]] std::tuple<Values...> read_together(const setting<Values>&... which) {
  const std::array<const detail::setting_value*, sizeof...(Values)> values{&which.read()...};
  std::array<detail::setting_value::content, sizeof...(Values)> read;
  detail::read_together(values, read);
  return std::apply(
      [](const auto&... one) {
        return std::tuple<Values...>(detail::typed_value<Values>::value_of(*one)...);
      },
      read);
}

// A setting_override overrides a setting in this process until the scope ends, regardless of the map and of
// the setting's rules. It is meant for tests. The most recent override wins. Thread safety: any thread may
// create one, and all threads see its value. Lifetime: the setting may be destroyed before the override.
template <class T>
class [[nodiscard]] setting_override {
 public:
  // Gives the setting `value` and calls its callbacks. Name the override, because a temporary ends at once.
  // The constructor is nodiscard so that g++ warns about that mistake.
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
