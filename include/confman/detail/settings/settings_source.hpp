// These classes attach a map to `settings`. A change passes from the watch of attached_settings through
// settings_binding::take() and settings_registry::replicate() to setting_value::show(), which publishes it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/detail/settings/callback_queue.hpp"
#include "confman/detail/settings/candidate.hpp"
#include "confman/detail/settings/settings_report.hpp"
#include "confman/error.hpp"

namespace confman {
class settings;
}

namespace confman::detail {

class settings_registry;
class setting_value;
class followed_call;
class pinnable;
struct field_key;
struct setting_declaration;

// A key has this record until a write replaces or erases it.
struct key_version {
  static constexpr std::uint64_t current = std::numeric_limits<std::uint64_t>::max();

  map_entry entry;                // It has the whole key.
  std::uint64_t until = current;  // This is the revision of that write.
};

// An update of the settings waits for running callbacks through this interface, which tests replace. The
// registry calls all functions under its lock.
class callback_clock {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  callback_clock() = default;
  callback_clock(const callback_clock&) = delete;
  callback_clock& operator=(const callback_clock&) = delete;
  virtual ~callback_clock() = default;
  [[nodiscard]] virtual time_point now() const = 0;
  // Releases `lock` until `until` or the next wake(). It may return earlier.
  virtual void wait(std::unique_lock<std::recursive_mutex>& lock, time_point until) = 0;
  virtual void wake() noexcept = 0;
};

// A map, as settings see it.
class settings_source {
 public:
  // The source at one revision.
  class moment {
   public:
    using key_visitor =
        std::function<bool(std::string_view path, std::string_view text, std::uint64_t revision)>;

    moment() = default;
    moment(const moment&) = delete;
    moment& operator=(const moment&) = delete;
    virtual ~moment() = default;
    // False: there is no such key. `text` is valid as long as this.
    [[nodiscard]] virtual bool find(std::string_view key, std::string_view& text,
                                    std::uint64_t& revision) const = 0;
    // Visits the keys below `key` in order, until `visit` returns false. `path` is the part after the slash
    // that follows `key`. The views are valid as long as this object.
    virtual void for_each_below(std::string_view key, const key_visitor& visit) const = 0;
    [[nodiscard]] virtual std::uint64_t revision() const = 0;
    // Returns the current records and the durable last known good records of `key`, and with `fields` also
    // of the keys below it, in any order.
    [[nodiscard]] virtual std::vector<key_version> versions(std::string_view /*key*/, bool /*fields*/) const {
      return {};
    }
  };

  settings_source() = default;
  settings_source(const settings_source&) = delete;
  settings_source& operator=(const settings_source&) = delete;
  virtual ~settings_source() = default;
  // The newest one. Revisions never go back. Called on any thread; must not call the settings.
  [[nodiscard]] virtual std::unique_ptr<moment> now() const = 0;
  // Returns the source at an earlier revision, or null if that revision is no longer known.
  [[nodiscard]] virtual std::unique_ptr<moment> at(std::uint64_t /*revision*/) const { return nullptr; }
  // A key's changes, oldest first, as far back as this member remembers. Some may be newer than now().
  [[nodiscard]] virtual std::vector<change> history(std::string_view key) const = 0;
  // The key of the map that a setting's key stands for.
  [[nodiscard]] virtual std::string whole_key(std::string_view key) const = 0;
  // Returns why the source can never have this key, or no failure.
  [[nodiscard]] virtual failure validate(std::string_view key) const = 0;
  // Something is wrong with a setting: told once. Called on any thread; must not call the settings.
  virtual void tell(const std::string& problem) const = 0;
  // Without a clock, updates do not wait for callbacks, and no callback counts as hung.
  [[nodiscard]] virtual callback_clock* clock() const noexcept { return nullptr; }
  // Returns whether the source runs only in the parent of this forked process.
  [[nodiscard]] virtual bool forked() const noexcept { return false; }

  // The registry calls these under its lock, so they must not call the settings.

  // One more key, or one fewer, has a value that a setting refuses.
  virtual void count_refusal(bool /*begins*/) const noexcept {}
  // settings_binding::report() may have changed. It is called only after begin_reports().
  virtual void changed() const noexcept {}
};

// Calls of followers that are due.
using setting_calls = std::vector<std::shared_ptr<followed_call>>;

// Keeps a source attached to settings, which may be destroyed before. Thread safety: any thread, but for
// attach(). The take functions block for up to hung_callback_limit while another thread is in a callback.
class settings_binding {
 public:
  // Errors: bad_option, they follow another source.
  [[nodiscard]] CONFMAN_DECL failure attach(const settings& to, const settings_source& source);
  // Gives all settings the values of now, in one go. From then on they belong to the source. call() what it
  // returns. `after_gap` is false if take() will still be given all changes.
  [[nodiscard]] CONFMAN_DECL setting_calls take_all(bool after_gap = true);
  // For a source that may lag behind what the settings know already: gives them only the values that are
  // newer than their own, until take_all().
  [[nodiscard]] CONFMAN_DECL setting_calls take_newer();
  // Applies the changes of `keys`, which are all changes up to the revision `through`. If the source is
  // already further, all other settings advance too, so that they never show half of a transaction.
  [[nodiscard]] CONFMAN_DECL setting_calls
  take(const std::vector<std::string_view>& keys,
       std::uint64_t through = std::numeric_limits<std::uint64_t>::max());
  CONFMAN_DECL static void call(const setting_calls& due);
  // Reports the callback as hung, if it is still running.
  CONFMAN_DECL static void report_hung(const followed_call& call);
  // The settings keep their last values, but give up candidates, which makes the returned calls due. The
  // source isn't asked any more when this returns.
  CONFMAN_DECL setting_calls end() noexcept;
  // Whether it was attached to the settings of that value.
  [[nodiscard]] CONFMAN_DECL bool leads_to(const setting_value& value) const noexcept;
  ~settings_binding() { end(); }

  // --- These functions serve a process that names its program. They need a successful attach().

  // From now on the settings remember each declaration with a literal key, also after its setting is gone.
  CONFMAN_DECL void begin_reports();
  [[nodiscard]] CONFMAN_DECL settings_report report() const;
  // Returns the declarations whose keys the source can have. Their keys are whole.
  [[nodiscard]] CONFMAN_DECL std::vector<setting_declaration> declarations() const;
  [[nodiscard]] CONFMAN_DECL key_reading reading_of(std::string_view whole_key) const;
  // Returns why a setting would refuse `candidate`, or "" if none would. The text has no secret. A trial is
  // checked without the candidates in use, and also fails at a misspelt field.
  [[nodiscard]] CONFMAN_DECL std::string check(const setting_candidate& candidate, bool is_trial) const;
  // Runs the `check` functions on the values in force, and returns the first refusal or "".
  [[nodiscard]] CONFMAN_DECL std::string check_again() const;
  // Replaces the candidates in use, and takes the source's newest values in the same step. A candidate ends
  // by itself in the step that takes a change of one of its keys. Refused keys search for their last known
  // good value again. It blocks like the take functions.
  [[nodiscard]] CONFMAN_DECL setting_calls use(const std::vector<setting_candidate>& candidates);

  settings_binding() = default;
  settings_binding(const settings_binding&) = delete;
  settings_binding& operator=(const settings_binding&) = delete;

  [[nodiscard]] CONFMAN_DECL static settings_registry& registry_of(const settings& which) noexcept;
  // While a map runs, settings that were never attached are a problem. `check` is called under the registry's
  // lock if there may be one: at once, and for each later declaration in settings::of_process().
  CONFMAN_DECL static void map_started(const void* map, std::function<void()> check);
  CONFMAN_DECL static void map_ended(const void* map) noexcept;
  // Returns a warning about a setting that was never attached, or "" if there is none. It examines only
  // settings::of_process(), unless `of_any_object` is true.
  [[nodiscard]] CONFMAN_DECL static std::string unattached_warning(bool of_any_object);

 private:
  std::shared_ptr<settings_registry> registry_;
  const settings_source* source_ = nullptr;
};

// Parses the keys below a setting's key into `read`, as read_text_of() parses a text. Errors: bad_value.
[[nodiscard]] CONFMAN_DECL failure read_keys_of(const setting_value& value, std::span<const field_key> keys,
                                                std::shared_ptr<const pinnable>& read);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
