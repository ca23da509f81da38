// A `settings` object describes its state to the process's reporter with these types.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace confman::detail {

struct settings_report {
  // If a key has several causes, the first one is reported.
  enum class cause : std::uint8_t { refused, callback_failed, overridden, environment };

  // This declared setting does not simply follow its key.
  struct deviation {
    std::string key;  // This is the whole key in the map.
    cause kind = cause::refused;
    std::uint64_t revision = 0;  // The map's value with this revision is in force; 0 means that none is.
    std::string reason{};
    std::uint64_t refused_at = 0;  // The refused value has this revision.
  };
  // This candidate is not simply in use.
  struct obstacle {
    std::uint64_t rollout = 0;
    std::string failure{};    // If it is empty, the candidate has not failed.
    bool superseded = false;  // The settings have given it up, because a write has changed one of its keys.
    bool is_slow = false;     // The failure is a callback that has not returned yet.
  };

  bool follows = false;  // The settings have taken the map's values. Otherwise the other fields are empty.
  bool busy = false;     // The report may change without settings_source::changed().
  std::uint64_t declarations = 0;  // This number grows whenever the declarations change.
  std::uint64_t changed_at = 0;    // No declared key has changed after this revision, as far as they know.
  std::uint64_t settled_at =
      0;  // They have all changes up to this revision, and the callbacks have returned.
  std::vector<deviation> deviations{};  // They are sorted by key.
  std::vector<obstacle> obstacles{};
};

}  // namespace confman::detail
