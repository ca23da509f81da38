// These classes attach a map to `settings`. A change passes from the watch of attached_settings through
// settings_binding::take() and settings_registry::replicate() to setting_value::show(), which publishes it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/error.hpp"

namespace confman {
class settings;
}

namespace confman::detail {

class settings_registry;
class setting_value;
class followed_call;

// A map, as settings see it.
class settings_source {
 public:
  // The source at one revision.
  class moment {
   public:
    moment() = default;
    moment(const moment&) = delete;
    moment& operator=(const moment&) = delete;
    virtual ~moment() = default;
    // False: there is no such key. `text` is valid as long as this.
    [[nodiscard]] virtual bool find(std::string_view key, std::string_view& text,
                                    std::uint64_t& revision) const = 0;
    [[nodiscard]] virtual std::uint64_t revision() const = 0;
  };

  settings_source() = default;
  settings_source(const settings_source&) = delete;
  settings_source& operator=(const settings_source&) = delete;
  virtual ~settings_source() = default;
  // The newest one. Revisions never go back. Called on any thread; must not call the settings.
  [[nodiscard]] virtual std::unique_ptr<moment> now() const = 0;
  // A key's changes, oldest first, as far back as this member remembers. Some may be newer than now().
  [[nodiscard]] virtual std::vector<change> history(std::string_view key) const = 0;
  // The key of the map that a setting's key stands for.
  [[nodiscard]] virtual std::string whole_key(std::string_view key) const = 0;
  // Why no such key can be there, as validate_key() says it, or nothing.
  [[nodiscard]] virtual failure validate(std::string_view key) const = 0;
  // Something is wrong with a setting: told once. Called on any thread; must not call the settings.
  virtual void tell(const std::string& problem) const = 0;
};

// Calls of followers that are due.
using setting_calls = std::vector<std::shared_ptr<followed_call>>;

// Keeps a source attached to settings, which may be destroyed before. Thread safety: any thread, but for
// attach().
class settings_binding {
 public:
  // Errors: bad_option, they follow another source.
  [[nodiscard]] CONFMAN_DECL failure attach(const settings& to, const settings_source& source);
  // Gives all settings the values of now, in one go. From then on they belong to the source. call() what it
  // returns.
  [[nodiscard]] CONFMAN_DECL setting_calls take_all();
  // For a source that may lag behind what the settings know already: gives them only the values that are
  // newer than their own, until take_all().
  [[nodiscard]] CONFMAN_DECL setting_calls take_newer();
  // As take_all() for the settings of these keys, if there are any.
  [[nodiscard]] CONFMAN_DECL setting_calls take(const std::vector<std::string_view>& keys);
  CONFMAN_DECL static void call(const setting_calls& due);
  // The settings keep their last values. The source isn't asked any more when this returns.
  CONFMAN_DECL void end() noexcept;
  // Whether it was attached to the settings of that value.
  [[nodiscard]] CONFMAN_DECL bool leads_to(const setting_value& value) const noexcept;
  ~settings_binding() { end(); }

  settings_binding() = default;
  settings_binding(const settings_binding&) = delete;
  settings_binding& operator=(const settings_binding&) = delete;

  [[nodiscard]] CONFMAN_DECL static settings_registry& registry_of(const settings& which) noexcept;
  // A setting of settings::of_process() that follows nothing, as a sentence for people; "" if there is none.
  [[nodiscard]] CONFMAN_DECL static std::string unattached_warning();

 private:
  std::shared_ptr<settings_registry> registry_;
  const settings_source* source_ = nullptr;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
