// Where settings get their values from: one `settings` for each map that is followed, or for a test.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/settings/shared.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

class settings_registry;
class settings_binding;

}  // namespace detail

// What a setting's value comes from. A later one wins over those before it.
enum class setting_layer : std::uint8_t {
  initial,      // the default that the program gives it
  replicated,   // the map, or settings::set()
  environment,  // the variable that its rules name
  overridden,   // a setting_override in this process
};

// Why a setting has its value.
struct explanation {
  std::string value;  // as one would write it; "(secret)" if the setting is secret
  setting_layer layer = setting_layer::initial;
  std::uint64_t revision = 0;  // of the map, if the value is from there
  std::string refused;         // what the key holds now, and why it isn't in force; "" if all is well
};

// Settings that follow one map, or none. Lifetime: settings may outlive it, and keep their last values.
// Thread safety: all functions may be called from any thread.
class settings {
 public:
  // Has no settings yet, and follows no map.
  CONFMAN_DECL settings();
  settings(const settings&) = delete;
  settings& operator=(const settings&) = delete;
  CONFMAN_DECL ~settings();

  // The one that settings belong to where none is named. Never destroyed. A plugin may have one of its own:
  // give it a `settings&`. One that was built with another minor version of confman always has.
  [[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL static settings& of_process();

  // Gives the settings of that key a value without a map, for tests; also those that are made later. Calls
  // their followers before it returns. Errors: key_*; bad_value: a setting can't read the text or its rules
  // refuse it, and it keeps its value; bad_option: these settings follow a map.
  CONFMAN_DECL failure set(std::string_view key, std::string_view text);

  // Whether the settings of that key would take this text; changes nothing. For values on their way into the
  // map, from a file or a form. `key` is the one that the program declares, without the directory of
  // attach(). Errors: key_*; bad_value: a setting can't read the text, or its rules refuse it; bad_option: no
  // setting has that key now.
  [[nodiscard]] CONFMAN_DECL failure check(std::string_view key, std::string_view text) const;

  // The key of each setting that there is now, with what its explain() says; sorted by key. Declarations of
  // one key that contradict each other have an element each.
  [[nodiscard]] CONFMAN_DECL std::vector<std::pair<std::string, explanation>> explain() const;

  // What is wrong now, a sentence each: refused values, keys that can't exist, and declarations of one key
  // that contradict each other, with file and line. Empty in a healthy program.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> problems() const;

 private:
  friend class detail::settings_binding;
  std::shared_ptr<detail::settings_registry> registry_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
