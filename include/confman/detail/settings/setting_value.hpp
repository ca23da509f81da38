// settings_registry handles the values of all setting types through this interface.
#pragma once

#include <atomic>
#include <cstdint>
#include <exception>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/settings/pins.hpp"
#include "confman/detail/settings/shared.hpp"
#include "confman/detail/settings/type_description.hpp"
#include "confman/error.hpp"
#include "confman/settings/setting_key.hpp"
#include "confman/settings/value_text.hpp"

namespace confman {

class settings;
struct explanation;

namespace detail {

// Inside a catch block: the text of the user's exception, which may be of any type.
[[nodiscard]] CONFMAN_DECL std::string what_was_thrown();

// Returns the result of work(). After an exception it returns false, and sets `why` to `what` and the
// exception's text. The library catches on behalf of templates, which may be compiled without exceptions.
CONFMAN_DECL bool run_user_code(const visitor_ref<>& work, const char* what, std::string& why);

class setting_value;

// How a setting asks for its value.
struct declaration {
  const void* type;  // one address for each T
  const char* environment;
  bool secret;
  const char* description;
  bool staged;
  void* details;  // its default and rules
  bool (*is_like)(const setting_value& there, const void* details);
  std::unique_ptr<setting_value> (*make)(void* details);
};

// Settings with the same key, type and default share this object. The registry calls all its functions under
// the lock. Functions that run the user's code do not propagate its exceptions.
class setting_value {
 public:
  using content = std::shared_ptr<const pinnable>;

  setting_value() = default;
  setting_value(const setting_value&) = delete;
  setting_value& operator=(const setting_value&) = delete;
  virtual ~setting_value() = default;

  [[nodiscard]] virtual content initial() const noexcept = 0;
  // Parses `text`. Null: it can't be read or the rules refuse it, and `why` has the reason.
  [[nodiscard]] virtual content read(std::string_view text, std::string& why, text_origin origin) const = 0;
  [[nodiscard]] content read(std::string_view text, std::string& why) const {
    return read(text, why, text_origin::stored);
  }
  // Returns whether the type is a struct, a map or a JSON value, which the keys below its key can supply.
  [[nodiscard]] virtual bool takes_keys() const noexcept = 0;
  // Parses the keys below the setting's key, as read() parses its text. Precondition: takes_keys().
  [[nodiscard]] virtual content read_keys(std::span<const field_key> keys, std::string& why) const = 0;
  // These return the parts of `text` or `keys` that were ignored when `value` was read from them.
  [[nodiscard]] virtual std::vector<unknown_field> unknown_fields(const pinnable& value,
                                                                  std::string_view text) const = 0;
  [[nodiscard]] virtual std::vector<unknown_field> unknown_fields(const pinnable& value,
                                                                  std::span<const field_key> keys) const = 0;
  // Why the rules refuse `value`; "" if they allow it.
  [[nodiscard]] virtual std::string refuse(const pinnable& value) const = 0;
  [[nodiscard]] virtual std::string text(const pinnable& value) const = 0;
  // Whether they are equal; false also if they can't be compared.
  [[nodiscard]] virtual bool same(const pinnable& one, const pinnable& other) const = 0;
  // Readers get this one from now on.
  virtual void show(const pinnable& value) noexcept = 0;
  // No layer holds it any more, and readers don't find it.
  virtual void give_up(content old) noexcept = 0;

  // Copies the description and `staged` from a declaration that uses this value. The first description wins,
  // and one staged declaration is enough. Returns whether that changes describe().
  bool annotate(const declaration& what) {
    const bool describes = description_.empty() && what.description != nullptr && *what.description != '\0';
    if (describes) description_ = what.description;
    const bool stages = what.staged && !staged_;
    staged_ = staged_ || what.staged;
    return describes || stages;
  }
  // Returns the declaration for a catalog. The registry must add `key`, `environment` and `secret`. It runs
  // the type's serialize() or to_json() on a copy of the default.
  [[nodiscard]] setting_declaration describe() const {
    setting_declaration all;
    all.description = description_;
    all.staged = staged_;
    const auto fill = [&] { return describe_type(all), true; };
    // The type remains opaque unless only the default's text has failed.
    if (std::string ignored; !run_user_code(visitor_ref<>(fill), "", ignored)) all.initial.reset();
    return all;
  }

  // The registry's record of this value, which owns this object.
  struct kept_value* kept = nullptr;
  std::atomic<bool> was_read{false};  // Any thread may set it.

  [[nodiscard]] virtual bool has_check() const noexcept = 0;

 private:
  // Sets the type, the default, the limits and has_check.
  virtual void describe_type(setting_declaration& all) const = 0;

  std::string description_;
  bool staged_ = false;
};

// The value for that key and declaration: one that is there, or a new one. release() it. Throws
// std::bad_alloc.
[[nodiscard]] CONFMAN_DECL setting_value& declare(settings& in, const setting_key& key,
                                                  const declaration& what);
CONFMAN_DECL void release(setting_value& value) noexcept;
[[nodiscard]] CONFMAN_DECL explanation explain(const setting_value& value);
// As the program names it: valid as long as the value.
[[nodiscard]] CONFMAN_DECL std::string_view key_of(const setting_value& value) noexcept;

// Keeps its default and its rules, though no setting may use it any more.
[[nodiscard]] CONFMAN_DECL std::shared_ptr<const setting_value> keep(const setting_value& value);
// Parses `text` into `read` as the settings of `value` would, without changing them. Errors: bad_value.
[[nodiscard]] CONFMAN_DECL failure read_text_of(const setting_value& value, std::string_view text,
                                                setting_value::content& read);
// The text `now` with as few changes as make its settings read `fresh` from it: see update_json().
// Errors, only if `whole` is false: bad_value, because fields that this program doesn't know would be lost.
[[nodiscard]] CONFMAN_DECL result<std::string> renew_text_of(const setting_value& value, std::string_view now,
                                                             std::string_view before,
                                                             const std::string& fresh, bool whole);
// The failure that says why not.
[[nodiscard]] CONFMAN_DECL failure refuse_text_of(const setting_value& value, std::string_view text,
                                                  const std::string& why);

// From now on `value` has this one, until end_override() with the same `id`. Calls the followers.
CONFMAN_DECL void begin_override(setting_value& value, const void* id, setting_value::content with);
CONFMAN_DECL void end_override(setting_value& value, const void* id) noexcept;

// Ends the process with a message, because a setting was used before its constructor ran.
[[noreturn, gnu::cold]] CONFMAN_DECL void read_too_early() noexcept;

// A setting reaches its value through this object. One test of a pointer finds a setting that is not
// constructed yet, its first read, and the first read after divert_reads(). Thread safety: any thread may
// call get() and read().
class setting_handle {
 public:
  CONFMAN_DECL explicit setting_handle(setting_value& value);
  setting_handle(const setting_handle&) = delete;
  setting_handle& operator=(const setting_handle&) = delete;
  // Releases the value.
  CONFMAN_DECL ~setting_handle();

  [[nodiscard]] setting_value& get() const noexcept {
    if (value_ == nullptr) read_too_early();
    return *value_;
  }
  // Use this form if the application gets the current value.
  [[nodiscard]] setting_value& read() const noexcept {
    setting_value* const found = current_.load(std::memory_order_relaxed);
    if (found == nullptr) [[unlikely]]
      return read_slowly();
    return *found;
  }
  // The next read of any setting calls `tell`, once. Precondition: The process has one thread, as after
  // fork().
  CONFMAN_DECL static void divert_reads(void (*tell)() noexcept) noexcept;

 private:
  [[nodiscard, gnu::cold]] CONFMAN_DECL setting_value& read_slowly() const noexcept;

  [[CONFMAN_SHARED]] static inline constinit setting_handle* first_ =
      nullptr;  // registry_mutex() guards the list.
  [[CONFMAN_SHARED]] static inline constinit std::atomic<void (*)() noexcept> on_read_{nullptr};
  mutable std::atomic<setting_value*> current_{nullptr};
  setting_value* const value_;  // It is null until the constructor of a global setting has run.
  mutable setting_handle *previous_ = nullptr, *next_ = nullptr;
};

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
