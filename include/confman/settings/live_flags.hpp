// The adapters for gflags and Abseil flags share these parts. Include gflags.hpp or absl_flags.hpp instead.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/setting.hpp"

namespace confman {

// These options select flags by their names, without the leading dashes.
struct live_flag_options {
  std::vector<std::string> only{};    // If it is not empty, only these flags become settings.
  std::vector<std::string> secret{};  // These flags get setting_rules::secret.
};

namespace detail {

// A flag_setting owns the setting of one flag, and the subscription that writes the flag.
struct flag_setting {
  virtual ~flag_setting() = default;
  subscription follows;
};

template <class T>
struct typed_flag_setting final : flag_setting {
  typed_flag_setting(const setting_key& key, T initial, const setting_rules<T>& rules)
      : value(key, std::move(initial), rules) {}
  ~typed_flag_setting() override { follows.cancel(); }

  setting<T> value;
};

// A flag's key is the directory and the flag's name.
[[nodiscard]] inline std::string flag_of_key(std::string_view key) {
  return std::string(key.substr(key.rfind('/') + 1));
}

// It decides which flags become settings, and declares those.
class flag_selection {
 public:
  // exists(name) returns whether the program has that flag. A misspelt name could otherwise reveal a secret.
  template <class Exists>
  flag_selection(std::string_view directory, const live_flag_options& options, const Exists& exists)
      : directory_(directory), options_(options) {
    if (!directory_.ends_with('/')) directory_ += '/';
    if (!directory.starts_with('/'))
      throw_for_value({errc::bad_option, "the directory of the flags is " + detail::quoted(directory) +
                                             ": begin it with '/', as in /billing/"});
    for (const std::vector<std::string>* const names : {&options.only, &options.secret})
      for (const std::string& name : *names)
        if (!exists(name))
          throw_for_value({errc::bad_option, "live_flag_options names the flag " + detail::quoted(name) +
                                                 ", which this program lacks: correct the name"});
  }

  // The flags that control the parser itself are no settings. Nor are those with which glog runs a program
  // or chooses its files, because the permission to change a setting must not extend to that.
  [[nodiscard]] bool includes(const std::string& name) const {
    if (!options_.only.empty()) return has(options_.only, name);
    return !is_one_of_words(name,
                            "flagfile fromenv tryfromenv undefok version help helpfull helpshort helpon "
                            "helpmatch helppackage helpxml tab_completion_columns tab_completion_word "
                            "logmailer alsologtoemail logemaillevel log_dir log_link logfile_mode");
  }

  // Messages name `file` as the place of the declaration.
  template <class T>
  [[nodiscard]] std::unique_ptr<typed_flag_setting<T>> declare(const std::string& name,
                                                               const std::string& file,
                                                               const std::string& help, T initial,
                                                               setting_rules<T> rules) const {
    rules.secret = has(options_.secret, name);
    rules.description = help.c_str();
    return std::make_unique<typed_flag_setting<T>>(setting_key::declared(directory_ + name, file.c_str(), 0),
                                                   std::move(initial), rules);
  }

 private:
  [[nodiscard]] static bool has(const std::vector<std::string>& names, const std::string& name) {
    return std::find(names.begin(), names.end(), name) != names.end();
  }

  std::string directory_;
  const live_flag_options& options_;
};

}  // namespace detail

}  // namespace confman
