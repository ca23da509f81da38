// This header makes a program's gflags flags live settings. Only this header needs gflags (2.2 or later).
//
//   gflags::ParseCommandLineFlags(&argc, &argv, true);
//   confman::live_gflags flags("/billing/");  // --workers becomes /billing/workers
//   confman::node node("billing", confman::strict);
//   while (serve_next()) flags.apply();
#pragma once

#if __has_include(<gflags/gflags.h>)

#include <gflags/gflags.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "confman/settings/live_flags.hpp"

namespace confman {

// Each flag becomes a setting of settings::of_process(), with the flag's type, default, help text and
// validator. A flag that the command line or the program has set before keeps that value, and is no setting.
//
// A gflags flag is a plain global, so confman never writes it on a thread of its own. The server calls
// apply() at a safe point, or reads the flag through get(). Until then, `confman put --wait` and rollouts do
// not count the new value as used. The constructor, the start of a confman::node and node::after_fork() also
// apply the values, so they must precede the threads that read flags directly.
//
// Validators run on confman's threads, also for values that are never applied, so they must have no side
// effects. Thread safety: any thread may call apply() and get(). Lifetime: the flags keep their last values
// when this object is destroyed.
class live_gflags {
 public:
  // Declares the settings below `directory`. Throws failure_exception with bad_option if the command line has
  // not been parsed, if `directory` does not begin with '/', or if `options` names an unknown flag.
  [[nodiscard]] explicit live_gflags(std::string_view directory, const live_flag_options& options = {}) {
    if (GFLAGS_NAMESPACE::GetArgvs().empty())
      detail::throw_for_value({errc::bad_option,
                               "live_gflags cannot tell yet which flags the command line sets: construct it "
                               "after gflags::ParseCommandLineFlags(), or after gflags::SetArgv()"});
    std::vector<flag_info> all;
    GFLAGS_NAMESPACE::GetAllFlags(&all);
    const detail::flag_selection chosen(directory, options, [&](const std::string& name) {
      return std::any_of(all.begin(), all.end(), [&](const flag_info& flag) { return flag.name == name; });
    });
    for (const flag_info& flag : all) {
      if (!flag.is_default || !chosen.includes(flag.name)) continue;
      if (flag.type == "bool") add<bool>(chosen, flag);
      if (flag.type == "int32") add<std::int32_t>(chosen, flag);
      if (flag.type == "uint32") add<std::uint32_t>(chosen, flag);
      if (flag.type == "int64") add<std::int64_t>(chosen, flag);
      if (flag.type == "uint64") add<std::uint64_t>(chosen, flag);
      if (flag.type == "double") add<double>(chosen, flag);
      if (flag.type == "string") add<std::string>(chosen, flag);
    }
  }

  // Writes the pending values to their flags, all from one revision. No other thread may read those flags
  // directly meanwhile. Without pending values it costs about as much as an atomic load.
  void apply() const { detail::run_deferred(group_); }

  // Returns the newest value of a flag such as FLAGS_workers, even if that value is not applied. From the
  // first call on, the flag's values count as used at once. For a flag that is no setting, it returns `flag`.
  template <class T>
  [[nodiscard]] T get(const T& flag) const {
    const auto found = flags_.find(&flag);
    if (found == flags_.end()) return flag;
    const entry& own = found->second;
    if (!own.is_read.load(std::memory_order_relaxed) && !own.is_read.exchange(true))
      detail::count_as_used(own.live->follows);
    return *static_cast<const detail::typed_flag_setting<T>&>(*own.live).value;
  }

 private:
  using flag_info = GFLAGS_NAMESPACE::CommandLineFlagInfo;

  struct entry {
    std::unique_ptr<detail::flag_setting> live;
    mutable std::atomic<bool> is_read{false};
  };

  // gflags has no function that only validates. Changing the default validates too, and leaves the flag
  // itself alone once it has been set explicitly.
  template <class T>
  static std::string validate(std::string_view key, const T& value) {
    const auto set_default = [name = detail::flag_of_key(key)](const std::string& text) {
      return !GFLAGS_NAMESPACE::SetCommandLineOptionWithMode(name.c_str(), text.c_str(),
                                                             GFLAGS_NAMESPACE::SET_FLAGS_DEFAULT)
                  .empty();
    };
    flag_info flag;
    (void)GFLAGS_NAMESPACE::GetCommandLineFlagInfo(detail::flag_of_key(key).c_str(), &flag);
    if (!set_default(detail::write_text(value))) return "the validator of --" + flag.name + " refuses it";
    (void)set_default(flag.default_value);
    return {};
  }

  // gflags locks the flag for those who read it through its functions.
  static void write(const std::string& name, const std::string& text) {
    if (GFLAGS_NAMESPACE::SetCommandLineOption(name.c_str(), text.c_str()).empty())
      detail::throw_for_value({errc::bad_value, "the validator of --" + name + " refuses the value"});
  }

  template <class T>
  void add(const detail::flag_selection& chosen, const flag_info& flag) {
    const T& variable = *static_cast<const T*>(flag.flag_ptr);
    setting_rules<T> rules;
    if (flag.has_validator_fn) {
      write(flag.name, detail::write_text(variable));
      rules.check_with_key = validate<T>;
    }
    auto made = chosen.declare(flag.name, flag.filename, flag.description, variable, rules);
    made->follows = detail::follow_deferred(made->value, [name = flag.name, &variable](const T& value) {
      if (const std::string text = detail::write_text(value); text != detail::write_text(variable))
        write(name, text);
    });
    flags_[flag.flag_ptr].live = std::move(made);
  }

  settings& group_ = settings::of_process();
  std::unordered_map<const void*, entry> flags_;
};

}  // namespace confman

#endif
