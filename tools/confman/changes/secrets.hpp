// Tables and plans hide the values of secret settings. No I/O.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "confman/transaction.hpp"
#include "keys/model.hpp"

namespace confman::cli {

inline constexpr std::string_view hidden_value = "(secret)";

class secret_keys {
 public:
  secret_keys() = default;
  explicit secret_keys(const std::vector<std::string>& keys) : keys_(keys.begin(), keys.end()) {}

  void add(const secret_keys& more) { keys_.insert(more.keys_.begin(), more.keys_.end()); }

  // Returns whether `key` is a secret setting, or a field below one.
  [[nodiscard]] bool covers(std::string_view key) const;
  // Sets key_change::secret where it applies.
  [[nodiscard]] std::vector<key_change> marked(std::vector<key_change> changes) const;
  // Returns `t` with hidden_value in place of each secret value that it writes or expects.
  [[nodiscard]] transaction masked(const transaction& t) const;

 private:
  std::set<std::string, std::less<>> keys_;
};

// Returns whether `key` is the key `setting`, or a field below it.
[[nodiscard]] inline bool belongs_to(std::string_view key, std::string_view setting) {
  return key.starts_with(setting) && (key.size() == setting.size() || key[setting.size()] == '/');
}

}  // namespace confman::cli
