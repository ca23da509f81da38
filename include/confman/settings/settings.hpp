// A `settings` object supplies the values of a group of settings. Use one for each map, or for each test.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/base/asio_check.hpp"
#include "confman/detail/settings/shared.hpp"
#include "confman/error.hpp"
#include "confman/settings/process_options.hpp"

namespace confman {

namespace detail {

class settings_registry;
class settings_binding;

}  // namespace detail

// A layer is the origin of a setting's value. A later layer takes precedence over the earlier ones.
enum class setting_layer : std::uint8_t {
  initial,      // The value is the default in the declaration.
  replicated,   // The value comes from the map or from one of its rollouts, or from settings::set().
  environment,  // The value comes from the environment variable that setting_rules names.
  overridden,   // The value comes from a setting_override in this process.
};

// An explanation describes a setting's current value and its origin. While the setting uses a rollout's
// candidate, the layer is `replicated`, the revision is 0, and the text ends with " (candidate of rollout
// N)".
struct explanation {
  std::string value;  // The value appears as text, or as "(secret)" if the setting is secret.
  setting_layer layer = setting_layer::initial;
  std::uint64_t revision = 0;  // If the value comes from the map, its newest key has this revision.
  std::string refused;         // It gives the key's current text and why it was rejected, or else is "".
};

// A `settings` object groups the settings that follow one map, or no map. Lifetime: the settings may outlive
// this object, and then keep their last values. Thread safety: all functions may be called from any thread.
class settings {
 public:
  // Creates an empty group that is not attached to a map.
  CONFMAN_DECL settings();
  settings(const settings&) = delete;
  settings& operator=(const settings&) = delete;
  CONFMAN_DECL ~settings();

  // Returns the default group, which is never destroyed. On Linux, a module that only declares and reads
  // settings gets the main program's group, if both link the same compiled confman. Such a module is never
  // unloaded. Any other plugin may get a separate instance, so pass it a `settings&`.
  [[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL static settings& of_process();

  // Sets the text of `key` without a map, for tests. The key may be a field below a struct's key. The text
  // also applies to settings that are declared later. Callbacks run before it returns. Errors: key_*;
  // bad_value if a setting cannot parse the text or its rules reject it, in which case that setting keeps its
  // value; bad_option if the group is attached to a map.
  CONFMAN_DECL failure set(std::string_view key, std::string_view text);

  // Checks whether the settings of `key` would accept `text`, and changes nothing. Use it before you write a
  // value from a file or a form to the map. `key` is the declared key, without the directory of attach().
  // Errors: key_*; bad_value if a setting cannot parse the text or its rules reject it; bad_option if no
  // current setting would read that key, or if the text has a misspelt field. A field's key is checked
  // together with the other current fields.
  [[nodiscard]] CONFMAN_DECL failure check(std::string_view key, std::string_view text) const;

  // Returns the key and the explanation of each current setting, sorted by key. Conflicting declarations of
  // one key have one element each.
  [[nodiscard]] CONFMAN_DECL std::vector<std::pair<std::string, explanation>> explain() const;

  // Returns one message for each current problem, with the file and line of the declaration. Problems include
  // a rejected value, a setting that can never receive a value, a misspelt field, an ignored key below a
  // setting's key, a hung callback, conflicting declarations, and a map that runs only in the parent of this
  // forked process. The result is empty in a healthy program.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> problems() const;

  // Returns the catalog of the current settings as JSON, for `confman settings check` in a build pipeline. It
  // omits dynamic keys. If a map reports the process, it also has the settings that have existed since
  // attach(). `below` is the directory of attach(), such as "/prod/". By default it is the directory to which
  // the group is attached, or else "/". Throws failure_exception with bad_option if `process` names no
  // program or an argument is invalid, and with value_too_large beyond 16,384 settings or 4 MiB.
  [[nodiscard]] CONFMAN_DECL std::string catalog(const process_options& process,
                                                 std::string_view below = {}) const;

 private:
  friend class detail::settings_binding;
  std::shared_ptr<detail::settings_registry> registry_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
