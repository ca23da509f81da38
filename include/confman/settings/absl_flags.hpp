// This header makes a program's Abseil flags live settings. Only this header needs Abseil (20220623 or
// later).
//
//   absl::ParseCommandLine(argc, argv);
//   confman::live_absl_flags flags("/billing/");  // --workers becomes /billing/workers
//   confman::node node("billing", confman::strict);
#pragma once

#if __has_include(<absl/flags/reflection.h>)

#include <absl/flags/commandlineflag.h>
#include <absl/flags/internal/private_handle_accessor.h>
#include <absl/flags/reflection.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/settings/live_flags.hpp"

namespace confman {

// Each flag becomes a setting of settings::of_process(), with the flag's type and help text. Its default is
// the flag's current value. A flag on the command line keeps that value, and is no setting. A flag that is
// neither a number, a bool nor a string is a text, which its AbslParseFlag() validates.
//
// Threads: absl::GetFlag() is thread-safe, so the flags change on the thread that runs the settings'
// callbacks, one at a time. The constructor and the start of a confman::node apply the values before they
// return. Lifetime: the flags keep their last values when this object is destroyed.
class live_absl_flags {
 public:
  // Declares the settings below `directory`. Call it after absl::ParseCommandLine(). Throws failure_exception
  // with bad_option if `directory` does not begin with '/', or if `options` names an unknown flag.
  [[nodiscard]] explicit live_absl_flags(std::string_view directory, const live_flag_options& options = {}) {
    const detail::flag_selection chosen(directory, options, [](const std::string& name) {
      return absl::FindCommandLineFlag(name) != nullptr;
    });
    for (const auto& [name, flag] : absl::GetAllFlags()) {
      if (flag->IsRetired() || access::IsSpecifiedOnCommandLine(*flag) || !chosen.includes(std::string(name)))
        continue;
      if (!add_as_one_of<bool, short, unsigned short, int, unsigned, long, unsigned long, long long,
                         unsigned long long, float, double, std::string>(chosen, *flag))
        add<std::string>(chosen, *flag, flag->CurrentValue(), {.check_with_key = validate});
    }
  }

 private:
  // Abseil has no public functions that validate a text, or tell where a flag's value comes from.
  using access = absl::flags_internal::PrivateHandleAccessor;

  static std::string validate(std::string_view key, const std::string& text) {
    const std::string name = detail::flag_of_key(key);
    if (access::ValidateInputValue(*absl::FindCommandLineFlag(name), text)) return {};
    return "the parser of --" + name + " refuses it";
  }

  static void write(absl::CommandLineFlag& flag, const std::string& text) {
    std::string why = "the flag is on the command line: construct live_absl_flags after ParseCommandLine()";
    if (access::IsSpecifiedOnCommandLine(flag) || !flag.ParseFrom(text, &why))
      detail::throw_for_value({errc::bad_value, why});
  }

  template <class... Types>
  bool add_as_one_of(const detail::flag_selection& chosen, absl::CommandLineFlag& flag) {
    return ((flag.IsOfType<Types>() && (add<Types>(chosen, flag, *flag.TryGet<Types>(), {}), true)) || ...);
  }

  template <class T>
  void add(const detail::flag_selection& chosen, absl::CommandLineFlag& flag, const T& initial,
           const setting_rules<T>& rules) {
    auto made = chosen.declare(std::string(flag.Name()), flag.Filename(), flag.Help(), initial, rules);
    const auto update = [&flag](const T& value) {
      const absl::optional<T> typed = flag.TryGet<T>();
      if (const std::string text = detail::write_text(value);
          typed ? *typed != value : flag.CurrentValue() != text)
        write(flag, text);
    };
    // The start of a node does not wait for callbacks, but it runs the deferred ones.
    made->follows = detail::follow_deferred(made->value, update);
    detail::count_as_used(made->follows);
    callbacks_.push_back(made->value.follow(update));
    flags_.push_back(std::move(made));
  }

  std::vector<std::unique_ptr<detail::flag_setting>> flags_;
  std::vector<subscription> callbacks_;
};

}  // namespace confman

#endif
