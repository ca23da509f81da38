// A candidate is the change that a rollout gives to some processes before it writes the keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace confman::detail {

// This says what a process's declarations do with a key. A later enumerator takes precedence.
enum class key_reading : std::uint8_t { undeclared, shadowed, followed };

struct candidate_key {
  std::string key;                     // This is the whole key in the map.
  std::optional<std::string> value{};  // It is empty if the rollout erases the key.
  std::uint64_t base_revision = 0;     // The key must still have this revision; 0 means that it is absent.

  friend bool operator==(const candidate_key&, const candidate_key&) = default;
};

// Settings take all keys of a candidate that they declare, or none.
struct setting_candidate {
  std::uint64_t rollout = 0;  // It is never 0.
  std::vector<candidate_key> keys{};

  friend bool operator==(const setting_candidate&, const setting_candidate&) = default;
};

}  // namespace confman::detail
