// These C functions declare, read and follow settings.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <type_traits>
#include <variant>

#include "running_node.hpp"

using namespace confman::detail::c_api;

struct confman_setting {
  struct follower {
    explicit follower(const confman_setting& of) : gate(std::make_shared<callback_gate>(of.gate)) {}

    const std::shared_ptr<callback_gate> gate;
    confman::subscription active;
  };

  template <class T, class... Arguments>
  explicit confman_setting(std::in_place_type_t<T> type, Arguments&&... arguments)
      : value(type, std::forward<Arguments>(arguments)...) {}

  std::variant<confman::setting<std::int64_t>, confman::setting<double>, confman::setting<bool>,
               confman::setting<std::chrono::milliseconds>, confman::setting<std::string>>
      value;
  // It is the parent of each follower's gate, because a callback that has replaced itself may still run.
  const std::shared_ptr<callback_gate> gate = std::make_shared<callback_gate>();
  // Running calls share the handle, because a callback may free it even before confman_follow() returns.
  std::shared_ptr<confman_setting> self;
  std::mutex mutex;  // It guards `self` and `following`.
  std::shared_ptr<follower> following;
};

namespace {

template <class T>
confman::setting_rules<T> whole_range(std::int64_t min, std::int64_t max) {
  confman::setting_rules<T> rules;
  if (min != INT64_MIN) rules.min = T(min);
  if (max != INT64_MAX) rules.max = T(max);
  return rules;
}

// initial() returns the default, and may throw.
template <class T, class Initial>
confman_setting* declare_setting(const char* function, const char* key, Initial initial,
                                 confman::setting_rules<T> rules, const char* description,
                                 const confman_setting_options* options) noexcept {
  confman_setting* handle = nullptr;
  (void)attempt(function, [&] {
    const confman_setting_options given = struct_argument(options, "confman_setting_options");
    rules.description = description;
    rules.environment = given.environment;
    rules.secret = given.secret != 0;
    rules.staged = given.staged != 0;
    const auto made = std::make_shared<confman_setting>(
        std::in_place_type<confman::setting<T>>,
        given.group != nullptr ? *given.group->group : confman::settings::of_process(),
        confman::setting_key::declared(required(key, "key"), function, 0), initial(), rules);
    made->self = made;
    handle = made.get();
  });
  return handle;
}

// A caller cannot tell the 0 that it gets from a value, so the mistake must show elsewhere.
[[gnu::cold, gnu::noinline]] void refuse_read(const char* function, const confman_setting* setting) noexcept {
  static std::atomic<bool> told{false};
  const uncancellable throughout;
  (void)set_last_error(
      function, CONFMAN_ERR_BAD_OPTION,
      setting == nullptr ? "the setting is null, so the result is 0: declare it before you read it"
                         : "the setting has another type, so the result is 0: use the function of its type");
  if (!told.exchange(true)) (void)std::fprintf(stderr, "confman: warning: %s\n", confman_last_error());
}

template <class T>
const confman::setting<T>* typed_setting(const char* function, const confman_setting* setting) noexcept {
  if (setting != nullptr)
    if (const auto* const typed = std::get_if<confman::setting<T>>(&setting->value)) return typed;
  refuse_read(function, setting);
  return nullptr;
}

template <class T>
T read_setting(const char* function, const confman_setting* setting) noexcept {
  const confman::setting<T>* const typed = typed_setting<T>(function, setting);
  return typed != nullptr ? **typed : T();
}

void end_following(const confman_setting& of,
                   const std::shared_ptr<confman_setting::follower>& old) noexcept {
  if (old) {
    const auto cancel = [old] { old->active.cancel(); };
    // A subscription waits for its running call even if that call is waiting for this thread.
    old->gate->close_and_wait() && !callback_gate::has_lost_thread() ? cancel() : in_background(cancel);
  }
  (void)of.gate->wait();
}

}  // namespace

extern "C" {

confman_setting* confman_declare_int(const char* key, int64_t initial, int64_t min, int64_t max,
                                     const char* description, const confman_setting_options* options) {
  return declare_setting(
      __func__, key, [initial] { return initial; }, whole_range<std::int64_t>(min, max), description,
      options);
}

confman_setting* confman_declare_double(const char* key, double initial, double min, double max,
                                        const char* description, const confman_setting_options* options) {
  confman::setting_rules<double> rules;
  if (std::isfinite(min)) rules.min = min;
  if (std::isfinite(max)) rules.max = max;
  return declare_setting(
      __func__, key, [initial] { return initial; }, rules, description, options);
}

confman_setting* confman_declare_duration(const char* key, int64_t initial_ms, int64_t min_ms, int64_t max_ms,
                                          const char* description, const confman_setting_options* options) {
  return declare_setting(
      __func__, key, [initial_ms] { return std::chrono::milliseconds(initial_ms); },
      whole_range<std::chrono::milliseconds>(min_ms, max_ms), description, options);
}

confman_setting* confman_declare_bool(const char* key, int initial, const char* description,
                                      const confman_setting_options* options) {
  return declare_setting<bool>(
      __func__, key, [initial] { return initial != 0; }, {}, description, options);
}

confman_setting* confman_declare_string(const char* key, const char* initial, const char* description,
                                        const confman_setting_options* options) {
  return declare_setting<std::string>(
      __func__, key, [initial] { return std::string(required(initial, "initial")); }, {}, description,
      options);
}

int64_t confman_read_int(const confman_setting* setting) {
  return read_setting<std::int64_t>(__func__, setting);
}

double confman_read_double(const confman_setting* setting) {
  return read_setting<double>(__func__, setting);
}

int64_t confman_read_duration_ms(const confman_setting* setting) {
  return read_setting<std::chrono::milliseconds>(__func__, setting).count();
}

int confman_read_bool(const confman_setting* setting) {
  return read_setting<bool>(__func__, setting) ? 1 : 0;
}

size_t confman_read_string(const confman_setting* setting, char* buffer, size_t capacity) {
  const confman::setting<std::string>* const typed = typed_setting<std::string>(__func__, setting);
  const auto copy = [&](std::string_view text) {
    if (buffer != nullptr && capacity != 0) buffer[text.copy(buffer, capacity - 1)] = '\0';
    return text.size();
  };
  return typed != nullptr ? copy(*typed->share()) : copy("");
}

int confman_follow(confman_setting* setting, confman_change_callback on_change, void* user) {
  return attempt(__func__, [&] {
    required(setting, "setting");
    const auto fresh = on_change != nullptr ? std::make_shared<confman_setting::follower>(*setting) : nullptr;
    std::unique_lock lock(setting->mutex);
    const std::shared_ptr<confman_setting> shared = setting->self;
    if (!shared) return;  // Another callback is freeing it.
    const std::shared_ptr<confman_setting::follower> old = std::exchange(setting->following, fresh);
    lock.unlock();
    end_following(*shared, old);
    if (!fresh) return;

    // The library may destroy this function under its own locks, where it must not destroy the setting.
    const auto call = [weak = std::weak_ptr(shared), gate = fresh->gate, on_change, user](const auto&) {
      if (const std::shared_ptr<confman_setting> own = weak.lock())
        gate->pass([&] { on_change(user, own.get()); });
    };
    confman::subscription active =
        std::visit([&](const auto& typed) { return typed.follow(call); }, shared->value);
    lock.lock();
    if (shared->following == fresh) fresh->active = std::move(active);
    lock.unlock();
  });
}

void confman_setting_free(confman_setting* setting) {
  if (setting == nullptr) return;
  const uncancellable throughout;
  std::unique_lock lock(setting->mutex);
  const std::shared_ptr<confman_setting> last = std::move(setting->self);
  const std::shared_ptr<confman_setting::follower> old = std::move(setting->following);
  lock.unlock();
  setting->gate->close();
  end_following(*setting, old);
}

confman_settings* confman_settings_new() {
  return new_handle<confman_settings>(__func__);
}

void confman_settings_free(confman_settings* group) {
  delete group;
}

}  // extern "C"
